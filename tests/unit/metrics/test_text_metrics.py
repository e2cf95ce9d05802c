"""Overall consistency and appearance style on drawn and miniature weights: texts, long videos, shared features."""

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
from metrics.features.networks import ViClipFeatures
from metrics.features.viclip import Sizes, ViClip, middle_frames
from metrics.scoring import VideoScorer
from metrics.vbench.text import AppearanceStyle, OverallConsistency
from tests.parity.seeded import fill

CLIP = str(resolve_weights("mini:clip_score"))
SIZES = {"width": 28, "layers": 1, "heads": 2, "text_width": 8, "text_layers": 1, "text_heads": 2, "features": 12}


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """A file of the released one's layout, with other sizes beside it."""
    folder = tmp_path_factory.mktemp("viclip")
    torch.save({"model": fill(ViClip(Sizes(**SIZES)), "viclip").state_dict()}, folder / "released.pth")
    (folder / "config.json").write_text(json.dumps(SIZES | {"model_type": "of someone else"}))
    return str(folder / "released.pth")


def moving(num_frames):
    texture = np.random.default_rng(0).integers(0, 256, (24, 48, 3), dtype=np.uint8).repeat(4, 0).repeat(4, 1)
    return np.stack([texture[:64, 2 * i : 2 * i + 80] for i in range(num_frames)])


def scores(metrics, prompt, frames, chunk=7):
    scorer = VideoScorer(metrics, prompt, fps=8.0)
    for start in range(0, len(frames), chunk):
        scorer.update(frames[start : start + chunk])
    return scorer.compute(), scorer.tables


def test_chunks_and_the_disk_change_nothing(released, monkeypatch):
    metric, frames = OverallConsistency(released), moving(20)
    whole = scores({"it": metric}, "a red ball", frames)[0]["it"]
    assert -1 < whole.value < 1
    monkeypatch.setattr(viclip, "HELD_FRAMES", 3)
    assert scores({"it": metric}, "a red ball", frames, 3)[0]["it"] == whole
    chosen = frames[middle_frames(20)]
    assert scores({"it": metric}, "a red ball", chosen)[0]["it"].value == whole.value
    assert scores({"it": metric}, "a red ball", frames[::-1])[0]["it"].value != whole.value


def test_waiting_frames_leave_the_memory(released, monkeypatch):
    monkeypatch.setattr(viclip, "HELD_FRAMES", 3)
    running = ViClipFeatures(released).load().begin("")
    running.update(moving(2))
    assert len(running._held) == 1
    running.update(moving(1))
    assert not running._held
    assert not running._waiting._rolled
    running.update(moving(3))
    assert not running._held
    assert running._waiting._rolled


@pytest.mark.parametrize(
    ("prompt", "words"), [(" ", "there is none"), (PromptSchedule("rain", ((4, "sunshine"),)), "changes on the way")]
)
def test_without_one_text_there_is_no_overall_consistency(released, prompt, words):
    metric = OverallConsistency(released)
    score = scores({"it": metric}, prompt, moving(9))[0]["it"]
    assert score.value is None
    assert metric.window(score.series, 0, 9) is None
    assert words in score.reason


def test_a_text_of_more_than_thirty_tokens_is_marked(released):
    parts = [
        scores({"it": OverallConsistency(released)}, " ".join(["ball"] * words), moving(2))[0]["it"].parts
        for words in (30, 31)
    ]
    assert [part["prompt_truncated"] for part in parts] == [False, True]


def test_the_style_shares_the_pass_of_the_clip_score():
    metrics = {"clip": ClipScore(weights=CLIP), "style": AppearanceStyle(weights=CLIP)}
    prompt = StyledPrompt("a red disc, in watercolour", "watercolour")
    found, tables = scores(metrics, prompt, moving(5))
    assert len(tables) == 1
    assert found["clip"] == scores({"clip": metrics["clip"]}, str(prompt), moving(5))[0]["clip"]
    assert found["style"].parts == {"style": "watercolour"}
    assert found["style"].value == pytest.approx(np.mean(found["style"].series["score"]))


def test_without_a_style_there_is_no_appearance_style():
    score = scores({"it": AppearanceStyle(weights=CLIP)}, "a red disc", moving(3))[0]["it"]
    assert score.value is None
    assert "`style`" in score.reason


def test_the_style_is_part_of_the_name_in_the_cache_and_survives_copies():
    text = StyledPrompt("a boat", "Van Gogh style")
    (feature,) = AppearanceStyle(weights=CLIP).features()
    names = {feature.identity(prompt) for prompt in ("a boat", text, StyledPrompt("a boat", "by Hokusai"))}
    assert len(names) == 3
    for again in (copy.deepcopy(text), pickle.loads(pickle.dumps(text))):
        assert (again, again.style) == (text, text.style)


def test_missing_weights_are_said_before_any_frame():
    with pytest.raises(WeightsError, match="fetch overall_consistency"):
        OverallConsistency().begin("a boat", 8.0)
