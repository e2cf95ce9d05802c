"""Overall consistency and appearance style with random and toy weights."""

import copy
import json
import pickle

import numpy as np
import pytest
import torch

from generators.weights import resolve_weights
from metrics.alignment.clip import ClipScore
from metrics.api import PromptSchedule, StyledPrompt
from metrics.errors import WeightsError
from metrics.features import viclip
from metrics.features.base import VideoInputs
from metrics.features.networks import ViClipFeatures
from metrics.features.viclip import ViClip, ViClipConfig, sample_frame_indices
from metrics.scoring import VideoScorer
from metrics.vbench.text import AppearanceStyle, OverallConsistency
from tests.parity.seeded import fill_seeded_weights

CLIP = str(resolve_weights("mini:clip_score"))
SIZES = {"width": 28, "layers": 1, "heads": 2, "text_width": 8, "text_layers": 1, "text_heads": 2, "features": 12}


@pytest.fixture(scope="module")
def checkpoint(tmp_path_factory):
    """A tiny checkpoint in the official format, with its sizes in config.json."""
    folder = tmp_path_factory.mktemp("viclip")
    torch.save(
        {"model": fill_seeded_weights(ViClip(ViClipConfig(**SIZES)), "viclip").state_dict()}, folder / "released.pth"
    )
    (folder / "config.json").write_text(json.dumps(SIZES | {"model_type": "of someone else"}))
    return str(folder / "released.pth")


def make_moving_frames(num_frames):
    texture = np.random.default_rng(0).integers(0, 256, (24, 48, 3), dtype=np.uint8).repeat(4, 0).repeat(4, 1)
    return np.stack([texture[:64, 2 * i : 2 * i + 80] for i in range(num_frames)])


def compute_scores(metrics, prompt, frames, chunk=7):
    scorer = VideoScorer(metrics, prompt, fps=8.0)
    for start in range(0, len(frames), chunk):
        scorer.update(frames[start : start + chunk])
    return scorer.compute(), scorer.tables


def test_score_does_not_depend_on_chunking_or_spooling(checkpoint, monkeypatch):
    metric, frames = OverallConsistency(checkpoint), make_moving_frames(20)
    whole = compute_scores({"it": metric}, "a red ball", frames)[0]["it"]
    assert -1 < whole.value < 1
    monkeypatch.setattr(viclip, "MAX_BUFFERED_FRAMES", 3)
    assert compute_scores({"it": metric}, "a red ball", frames, 3)[0]["it"] == whole
    sampled = frames[sample_frame_indices(20)]
    assert compute_scores({"it": metric}, "a red ball", sampled)[0]["it"].value == whole.value
    assert compute_scores({"it": metric}, "a red ball", frames[::-1])[0]["it"].value != whole.value


def test_buffered_frames_are_spooled_to_disk(checkpoint, monkeypatch):
    monkeypatch.setattr(viclip, "MAX_BUFFERED_FRAMES", 3)
    running = ViClipFeatures(checkpoint).load().begin("")
    running.update(make_moving_frames(2))
    assert len(running._held) == 1
    running.update(make_moving_frames(1))
    assert not running._held
    assert not running._waiting._rolled
    running.update(make_moving_frames(3))
    assert not running._held
    assert running._waiting._rolled


def test_one_scoring_prompt_is_enough_for_a_video_with_switches(checkpoint):
    assert not OverallConsistency(checkpoint).lacks_input(VideoInputs(PromptSchedule("rain", (), (), [4]), 8.0))


@pytest.mark.parametrize(
    ("prompt", "words"),
    [
        (" ", "needs a prompt"),
        ("一条鲨鱼", "trained on English"),
        (PromptSchedule("rain", ((4, "sunshine"),)), "changes during the video"),
    ],
)
def test_overall_consistency_needs_exactly_one_english_prompt(checkpoint, prompt, words):
    metric = OverallConsistency(checkpoint)
    score = compute_scores({"it": metric}, prompt, make_moving_frames(9))[0]["it"]
    assert score.value is None
    assert metric.window(score.series, 0, 9) is None
    assert words in score.reason


def test_prompt_longer_than_thirty_tokens_is_marked(checkpoint):
    parts = [
        compute_scores({"it": OverallConsistency(checkpoint)}, " ".join(["ball"] * words), make_moving_frames(2))[0][
            "it"
        ].parts
        for words in (30, 31)
    ]
    assert [part["prompt_truncated"] for part in parts] == [False, True]


def test_appearance_style_shares_features_with_the_clip_score():
    metrics = {"clip": ClipScore(weights=CLIP), "style": AppearanceStyle(weights=CLIP)}
    prompt = StyledPrompt("a red disc, in watercolour", "watercolour")
    result, tables = compute_scores(metrics, prompt, make_moving_frames(5))
    assert len(tables) == 1
    assert result["clip"] == compute_scores({"clip": metrics["clip"]}, str(prompt), make_moving_frames(5))[0]["clip"]
    assert result["style"].parts == {"style": "watercolour"}
    assert result["style"].value == pytest.approx(np.mean(result["style"].series["score"]))


def test_without_a_style_there_is_no_appearance_style():
    score = compute_scores({"it": AppearanceStyle(weights=CLIP)}, "a red disc", make_moving_frames(3))[0]["it"]
    assert score.value is None
    assert "`style`" in score.reason


def test_style_is_part_of_the_cache_key_and_survives_copying():
    text = StyledPrompt("a boat", "Van Gogh style")
    (feature,) = AppearanceStyle(weights=CLIP).features()
    names = {feature.identity(prompt) for prompt in ("a boat", text, StyledPrompt("a boat", "by Hokusai"))}
    assert len(names) == 3
    for duplicate in (copy.deepcopy(text), pickle.loads(pickle.dumps(text))):
        assert (duplicate, duplicate.style) == (text, text.style)


@pytest.mark.usefixtures("without_downloaded_weights")
def test_missing_weights_are_reported_before_the_first_frame():
    with pytest.raises(WeightsError, match="fetch overall_consistency"):
        OverallConsistency().begin("a boat", 8.0)
