"""`VideoScorer`: scores do not depend on chunking, features are shared, and windows match shorter videos."""

import dataclasses
import itertools
import json

import numpy as np
import open_clip
import pytest
import torch
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from PIL import Image
from safetensors.torch import save_file

from metrics.alignment.clip import ClipScore
from metrics.api import AssumedFps, PromptSchedule, Score, mean_or_none, metric
from metrics.continuity.scuts import SceneCuts
from metrics.continuity.seams import Seams
from metrics.errors import SettingError, WeightsError
from metrics.features.clip import ClipFeatures
from metrics.features.frame_statistics import FRAME_COLUMNS, FrameStatistics
from metrics.features.networks import DinoFeatures, MusiqScores
from metrics.flow.raft import RAFT_MINI, build_raft, save_raft
from metrics.motion.mawe import Mawe, MaweScript
from metrics.motion.stillness import Stillness
from metrics.runtime.weights import read_tensors
from metrics.scoring import VideoScorer
from metrics.stability.stable_time import StableTime
from metrics.stability.stagnation import Stagnation
from metrics.vbench.flickering import Flickering
from metrics.vbench.long import BackgroundConsistencyLong, SubjectConsistencyLong
from metrics.vbench.text import AppearanceStyle, OverallConsistency
from tests.conftest import REPOSITORY
from tests.support.small_metrics import CLIP, ENCODER

TINY_CLIP = {
    "embed_dim": 16,
    "vision_cfg": {"image_size": 32, "layers": 1, "width": 32, "head_width": 16, "patch_size": 16},
    "text_cfg": {"context_length": 16, "vocab_size": 49408, "width": 16, "heads": 1, "layers": 1},
}


def make_random_walk(num_frames, height=64, width=64, seed=0):
    """Frames of a texture under a wandering window, with one exact duplicate and one cut."""
    rng = np.random.default_rng(seed)
    texture = rng.integers(0, 256, (40, 40, 3), dtype=np.uint8).repeat(4, 0).repeat(4, 1)
    y, x = np.cumsum(rng.integers(0, 3, (2, num_frames)), axis=1) % 90
    frames = np.stack([texture[j : j + height, i : i + width] for j, i in zip(y, x, strict=True)])
    if num_frames > 6:
        frames[4] = frames[3]
        frames[6:] = 255 - frames[6:]
    return frames


@pytest.fixture(scope="module")
def weights(tmp_path_factory):
    folder = tmp_path_factory.mktemp("weights")
    torch.manual_seed(0)
    save_raft(build_raft(RAFT_MINI), RAFT_MINI, folder / "raft")
    (folder / "clip").mkdir()
    (folder / "clip" / "open_clip_config.json").write_text(json.dumps({"model_cfg": TINY_CLIP, "preprocess_cfg": {}}))
    model = open_clip.model.CLIP(**TINY_CLIP)
    state = {name: tensor.contiguous() for name, tensor in model.state_dict().items()}
    save_file(state, folder / "clip" / "open_clip_model.safetensors")
    return folder


@pytest.fixture(scope="module")
def all_metrics(weights):
    flow = {"flow": "mini", "size": 64, "flow_weights": str(weights / "raft")}
    clip = str(weights / "clip")
    return {
        "mawe": Mawe(**flow),
        "script": MaweScript(flow="dis", size=0),
        "scuts": SceneCuts(),
        "clip": ClipScore(weights=clip),
        "seams": Seams(**flow, clip_weights=clip),
        "stillness": Stillness(**flow),
    }


def compute_scores(metrics, frames, cuts=(), seams=(8,)):
    scorer = VideoScorer(metrics, "a texture", fps=8.0)
    edges = [0, *sorted(set(cuts)), len(frames)]
    for start, stop in itertools.pairwise(edges):
        if stop > start:
            scorer.update(frames[start:stop])
    return scorer.compute(seams)


@pytest.mark.slow
@settings(max_examples=5, suppress_health_check=[HealthCheck.too_slow, HealthCheck.function_scoped_fixture])
@given(st.integers(2, 18), st.lists(st.integers(1, 17), max_size=6))
def test_scores_do_not_depend_on_chunking(all_metrics, num_frames, cuts):
    frames = make_random_walk(num_frames)
    whole = compute_scores(all_metrics, frames)
    assert compute_scores(all_metrics, frames, [c for c in cuts if c < num_frames]) == whole


@pytest.mark.slow
def test_caller_may_reuse_its_frame_buffer(all_metrics):
    frames = make_random_walk(18)
    scorer, buffer = VideoScorer(all_metrics, "a texture", fps=8.0), np.empty_like(frames[:4])
    for start in range(0, 18, 4):
        count = len(frames[start : start + 4])
        buffer[:count] = frames[start : start + 4]
        scorer.update(buffer[:count])
    assert scorer.compute((8,)) == compute_scores(all_metrics, frames)


@pytest.mark.slow
def test_metric_gives_the_same_score_alone_and_with_others(all_metrics):
    frames = make_random_walk(10)
    together = compute_scores(all_metrics, frames)
    for name, one in all_metrics.items():
        accumulator = one.begin("a texture", fps=8.0)
        accumulator.update(frames)
        assert accumulator.compute((8,)) == together[name], name


def test_flow_and_clip_features_are_computed_once(all_metrics, monkeypatch):
    opened = []
    for one in all_metrics.values():
        if isinstance(one, SceneCuts):
            continue
        original = one.open
        monkeypatch.setattr(
            one, "open", lambda source, prompt, original=original: opened.append(source) or original(source, prompt)
        )
    compute_scores(all_metrics, make_random_walk(9))
    assert len(opened) == len(set(opened)) == 8  # mini flow, dis flow, clip, rigid motion, four frame statistics


def test_only_requested_frame_statistics_are_computed():
    frames = make_random_walk(9)
    together = FrameStatistics().load().begin("")
    together.update(frames)
    columns = together.arrays()
    on_request = ("gray", "extended_detail")
    assert list(columns) == [name for name in FRAME_COLUMNS if name not in on_request]
    for name, column in columns.items():
        alone = FrameStatistics(name).load().begin("")
        for start in (0, 4, 5):
            alone.update(frames[start : {0: 4, 4: 5}.get(start)])
        assert list(alone.arrays()) == [name]
        np.testing.assert_array_equal(alone.arrays()[name], column)
    assert Flickering().features() == (FrameStatistics("difference"),)


def test_series_are_json_serializable_and_reproduce_the_score(all_metrics):
    frames = make_random_walk(10)
    for name, score in compute_scores(all_metrics, frames).items():
        assert json.loads(json.dumps(dict(score.series))) == dict(score.series), name
        json.dumps(dict(score.parts))
        assert all_metrics[name].window(score.series, 0, len(frames)) == score.value, name


@pytest.mark.slow
@pytest.mark.parametrize("name", ["script", "scuts", "stillness"])
def test_a_prefix_window_is_the_score_of_the_shorter_video(all_metrics, name):
    one, frames = all_metrics[name], make_random_walk(22)
    series = compute_scores({name: one}, frames)[name].series
    for stop in (2, 8, 9, 15):
        assert one.window(series, 0, stop) == pytest.approx(compute_scores({name: one}, frames[:stop])[name].value)


def test_score_repr_omits_the_series():
    score = Score(1.5, {"frames": 2}, {"luma": [0.1, 0.2]})
    assert str(score) == "Score(value=1.5, parts={'frames': 2}, reason='')"


def test_third_party_metric_needs_no_features_or_weights():
    @metric(name="red", title="Red", unit="0..255", better="neither", version="1")
    @dataclasses.dataclass
    class Red:
        def begin(self, prompt, fps):
            return RedSum(self)

        def window(self, series, start, stop):
            return mean_or_none(series["red"][start:stop])

    class RedSum:
        def __init__(self, owner):
            self.owner, self.red = owner, []

        def update(self, frames):
            self.red += frames[..., 0].mean(axis=(1, 2)).tolist()

        def compute(self, seams=()):
            return Score(self.owner.window({"red": self.red}, 0, len(self.red)), {}, {"red": self.red})

    scorer = VideoScorer({"red": Red()}, "", 8.0)
    scorer.update(np.full((3, 8, 8, 3), 9, np.uint8))
    assert scorer.compute()["red"].value == 9.0
    assert scorer.seconds["red"] > 0


def test_a_frozen_video_has_no_mawe_and_says_why():
    score = compute_scores({"mawe": Mawe(flow="dis", size=0)}, make_random_walk(1).repeat(5, axis=0))["mawe"]
    assert score.value is None
    assert score.reason == "4 of 4 frame pairs have no motion to divide by"
    assert score.parts["zero_motion_pairs"] == score.parts["zero_error_pairs"] == 4


def test_single_frame_gives_undefined_scores_with_reasons(all_metrics):
    for name, score in compute_scores(all_metrics, make_random_walk(1)).items():
        if name in ("mawe", "script", "stillness"):
            assert score.value is None, name
            assert "two" in score.reason


def test_degenerate_pairs_are_reported_in_parts():
    from metrics.motion.mawe import _count_unusual_pairs, _summarize_pairs

    pairs = {
        "warp_error": np.float32([4, 4, 0, 0]),
        "motion": np.float32([1, 0.001, np.inf, 0]),
        "motion_squared": np.array([1, 1e-6, np.inf, 0]),
        "known": np.array([9, 9, 0, 9]),
        "cells": np.array([9]),
    }
    counts, readings = _count_unusual_pairs(pairs), _summarize_pairs(pairs, 1.0)
    assert counts == {
        "pairs": 4,
        "zero_motion_pairs": 1,
        "zero_error_pairs": 2,
        "nonfinite_pairs": 1,
        "unknown_pairs": 1,
        "known_fraction": 0.75,
    }
    assert readings["max_pair"] == 1
    assert readings["max_pair_ratio"] == pytest.approx(4000)
    assert readings["official"] is None


def test_clip_without_a_prompt_and_with_a_long_one(weights):
    one = ClipScore(weights=str(weights / "clip"))
    frames = make_random_walk(3)
    empty = VideoScorer({"clip": one}, " ", 8.0)
    empty.update(frames)
    score = empty.compute()["clip"]
    assert (score.value, bool(score.reason)) == (None, True)
    for words, truncated in ((14, False), (15, True), (30, True)):
        scorer = VideoScorer({"clip": one}, "cat " * words, 8.0)
        scorer.update(frames)
        assert scorer.compute()["clip"].parts["prompt_truncated"] is truncated


def test_truncation_is_detected_if_the_end_token_is_also_padding():
    """The tokenizer of the toy CLIP pads with its end token, like some pretrained ones."""
    weights = REPOSITORY / "generators" / "mini" / "weights" / "clip_score"
    network = ClipFeatures(weights=str(weights)).load()
    longest = network._tokenizer.context_length - 2
    assert [network.text("red " * words)[1] for words in (1, longest, longest + 1, 2 * longest)] == [
        False,
        False,
        True,
        True,
    ]


@pytest.mark.slow
def test_half_precision_towers_stay_close(weights):
    full, half = (ClipScore(weights=str(weights / "clip"), dtype=dtype) for dtype in ("float32", "bfloat16"))
    frames = make_random_walk(4)
    values = [compute_scores({"clip": one}, frames)["clip"].value for one in (full, half)]
    assert values[0] == pytest.approx(values[1], abs=0.2)  # 0.08 measured; another video differs by 1.9
    assert values[0] != values[1]


@pytest.mark.parametrize("mode", ["crop", "squash", "pad"])
def test_preprocessing_modes_take_wide_frames(weights, mode):
    one = ClipScore(weights=str(weights / "clip"), preprocess=mode)
    assert compute_scores({"clip": one}, make_random_walk(2, 50, 90))["clip"].value is not None


@pytest.mark.slow
@pytest.mark.parametrize(("resize_mode", "mode"), [("squash", "squash"), ("longest", "pad"), ("shortest", "crop")])
def test_preprocessing_defaults_to_the_models_training_setting(weights, tmp_path, resize_mode, mode):
    (tmp_path / "open_clip_model.safetensors").symlink_to(weights / "clip" / "open_clip_model.safetensors")
    described = {"model_cfg": TINY_CLIP, "preprocess_cfg": {"resize_mode": resize_mode}}
    (tmp_path / "open_clip_config.json").write_text(json.dumps(described))
    frames = make_random_walk(2, 50, 90)
    default, explicit = (
        compute_scores({"clip": ClipScore(weights=str(tmp_path), preprocess=p)}, frames)["clip"] for p in ("", mode)
    )
    assert default == explicit
    assert default.parts["preprocess"] == mode
    reference = open_clip.create_model_and_transforms(f"local-dir:{tmp_path}", require_pretrained=True)[2]
    network = ClipFeatures(weights=str(tmp_path)).load()
    assert torch.equal(network.prepare(frames)[0], reference(Image.fromarray(frames[0])))


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Mawe(coeff=0), "must be positive"),
        (lambda: SceneCuts(rule="0.5"), "'installed' or '0.6.2'"),
        (lambda: ClipScore(preprocess="stretch"), "'crop', 'squash', 'pad' or 'vbench'"),
        (lambda: ClipScore(dtype="int8"), "bfloat16"),
        (lambda: Mawe(flow="dis", size=-1).begin("", 8.0), "side length in pixels"),
    ],
)
def test_invalid_settings_are_rejected(make, message):
    with pytest.raises(SettingError, match=message):
        make()


def test_missing_clip_folder_error_names_the_expected_files(tmp_path):
    with pytest.raises(WeightsError, match=r"open_clip_config\.json and open_clip_model\.safetensors"):
        ClipScore(weights=str(tmp_path / "nowhere")).begin("x", 8.0)


def test_missing_weights_error_names_the_fetch_command(tmp_path, monkeypatch):
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_OFFLINE", True)
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    with pytest.raises(
        WeightsError, match=r"openai is not on this machine\. Run `python -m bench fetch clip`, or pass"
    ):
        ClipScore().begin("x", 8.0)


@pytest.mark.parametrize(
    ("feature", "configuration"),
    [
        (lambda folder: ClipFeatures(weights=str(folder)), "open_clip_config.json"),
        (lambda folder: DinoFeatures(weights=str(folder)), "config.json"),
        (lambda folder: MusiqScores(weights=str(folder / "musiq.pth")), "config.json"),
    ],
)
def test_feature_identity_depends_on_the_model_config(tmp_path, feature, configuration):
    (tmp_path / configuration).write_text('{"heads": 6}')
    before = feature(tmp_path).identity("")
    (tmp_path / configuration).write_text('{"heads": 12}')
    assert feature(tmp_path).identity("") != before


@pytest.mark.parametrize(("name", "content"), [("a.safetensors", b"version https://git-lfs"), ("a.pth", b"")])
def test_invalid_weights_file_is_named_in_the_error(tmp_path, name, content):
    (tmp_path / name).write_bytes(content)
    with pytest.raises(WeightsError, match=f"{name} cannot be read as weights"):
        read_tensors(tmp_path / name)


def test_training_checkpoint_is_rejected(tmp_path):
    torch.save({"student": {"weight": torch.ones(1)}}, tmp_path / "a.pth")
    with pytest.raises(WeightsError, match="a training checkpoint"):
        read_tensors(tmp_path / "a.pth")


@pytest.mark.parametrize(
    ("create_metric", "prompt", "fps", "reason"),
    [
        (lambda: ClipScore(weights=CLIP), " ", 8.0, "needs a prompt"),
        (lambda: AppearanceStyle(weights=CLIP, clip_seconds=2), "a ball", 8.0, "has no style"),
        (lambda: OverallConsistency(weights=__file__, width=64), "", 8.0, "needs a prompt"),
        (lambda: OverallConsistency(weights=__file__), PromptSchedule("rain", ((2, "sun"),)), 8.0, "single prompt"),
        (lambda: SubjectConsistencyLong(weights=ENCODER), "", AssumedFps(8), "frame rate"),
        (lambda: BackgroundConsistencyLong(weights=CLIP), "", AssumedFps(8), "frame rate"),
        (Stagnation, "", AssumedFps(8), "frame rate"),
        (StableTime, "", AssumedFps(8), "frame rate"),
    ],
)
def test_a_metric_that_lacks_an_input_opens_no_feature(monkeypatch, create_metric, prompt, fps, reason):
    idle = create_metric()
    monkeypatch.setattr(idle, "open", lambda feature, prompt: pytest.fail(f"{feature} was opened"))
    scorer, alone = VideoScorer({"idle": idle}, prompt, fps), idle.begin(prompt, fps)
    scorer.update(make_random_walk(4))
    score = scorer.compute()["idle"]
    assert score == alone.compute()
    assert score.value is None
    assert reason in score.reason
    assert idle.window(score.series, 0, 4) is None


@pytest.mark.parametrize("shares_flow", [False, True])
def test_undeclared_seams_are_estimated_only_from_the_flow_of_another_metric(shares_flow):
    seams = Seams(flow="dis", size=32)
    others = {"mawe": Mawe(flow="dis", size=32)} if shares_flow else {}
    scorer = VideoScorer({"seams": seams, **others}, "", 8.0, may_have_seams=False)
    scorer.update(make_random_walk(8))
    score = scorer.compute()["seams"]
    assert (score.value, seams.flow_feature() in scorer.tables, "guess" in score.parts) == (None, *[shares_flow] * 2)


def test_missing_weights_are_named_even_without_a_prompt(tmp_path):
    with pytest.raises(WeightsError, match="no ViCLIP weights"):
        VideoScorer({"overall": OverallConsistency(weights=str(tmp_path / "absent.pth"), width=64)}, "", 8.0)
