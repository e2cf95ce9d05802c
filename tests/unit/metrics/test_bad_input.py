"""Degenerate input, such as one frame or an unknown frame rate, gives an undefined score with a reason."""

import numpy as np
import pytest
import torch

from metrics.aggregation.drift import DRIFTS, why_undefined
from metrics.alignment.clip import ClipScore
from metrics.api import AssumedFps, StyledPrompt
from metrics.appearance.exposure import Exposure
from metrics.continuity.seams import Seams
from metrics.errors import SettingError
from metrics.features.base import VideoFacts
from metrics.features.clip import ClipFeatures
from metrics.features.flow_statistics import FlowStatistics
from metrics.features.frame_statistics import FrameStatistics
from metrics.flow.api import FlowPairs
from metrics.motion.mawe import Mawe
from metrics.scoring import VideoScorer
from metrics.vbench.consistency import BackgroundConsistency, SubjectConsistency
from metrics.vbench.dynamic_degree import DynamicDegree
from metrics.vbench.long import BackgroundConsistencyLong, SubjectConsistencyLong
from metrics.vbench.quality import AestheticQuality
from tests.support.small_metrics import RAFT, small_metrics

FPS, SEAMS, NUM_FRAMES = 8.0, (8,), 20
SCORED_FRAME_BY_FRAME = {"clip", "aesthetic_quality", "imaging_quality", "appearance_style"}


@pytest.fixture(scope="module")
def metrics(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("metrics.features.musiq.LONG_SIDES", (56, 96))  # MUSIQ would take most of the time.
        yield small_metrics(tmp_path_factory.mktemp("judges"))


def make_moving_frames(num_frames, side=64):
    texture = np.random.default_rng(0).integers(0, 256, (24, 48, 3), dtype=np.uint8).repeat(8, 0).repeat(8, 1)
    return np.stack([texture[:side, 2 * i : 2 * i + side] for i in range(num_frames)])


def collect_undefined_reasons(metrics, frames, fps=FPS):
    """Return the reasons of the metrics that have no value; all others have a finite one and no reason."""
    scorer = VideoScorer(metrics, StyledPrompt("a red disc in watercolour", "watercolour"), fps)
    scorer.update(frames)
    scores = scorer.compute([seam for seam in SEAMS if seam < len(frames)])
    reasons = {}
    for name, score in scores.items():
        whole = metrics[name].window(score.series, 0, len(frames))
        if score.value is None:
            assert score.reason, f"{name} does not say why it has no value"
            assert whole is None or len(frames) < 2, name
            reasons[name] = score.reason
        else:
            assert np.isfinite(score.value), name
            assert score.reason == "", name
            assert whole == pytest.approx(score.value), name
    return reasons


@pytest.mark.slow
def test_valid_frames_give_a_value_for_every_metric(metrics):
    assert collect_undefined_reasons(metrics, make_moving_frames(NUM_FRAMES)) == {}


@pytest.mark.slow
def test_single_frame_is_scored_only_by_per_frame_metrics(metrics):
    reasons = collect_undefined_reasons(metrics, make_moving_frames(1))
    assert set(metrics) - set(reasons) == SCORED_FRAME_BY_FRAME | {"overall_consistency"}
    assert "boundaries" in reasons.pop("seams")
    assert "at least 11 frames" in reasons.pop("repetition")
    for name, reason in reasons.items():
        assert "two" in reason or "2 frames" in reason, name


@pytest.mark.slow
def test_time_based_metrics_are_undefined_without_a_frame_rate(metrics):
    reasons = collect_undefined_reasons(metrics, make_moving_frames(NUM_FRAMES), AssumedFps(10.0))
    vbench = {"dynamic_degree", "subject_consistency_long", "background_consistency_long"}
    assert set(reasons) == vbench | {"stable_time"}
    for name, reason in reasons.items():
        assert "states no frame rate" in reason, name


def test_exposure_has_no_slope_without_a_rate():
    accumulators = [Exposure().begin("", fps) for fps in (10.0, AssumedFps(10.0))]
    for accumulator in accumulators:
        accumulator.update(make_moving_frames(NUM_FRAMES))
    stated, assumed = (accumulator.compute() for accumulator in accumulators)
    assert assumed.value == stated.value
    assert stated.parts["luma_per_10s"] is not None
    assert assumed.parts["luma_per_10s"] is None


@pytest.mark.slow
def test_mawe_is_undefined_for_black_frames(metrics):
    reasons = collect_undefined_reasons(metrics, np.zeros((NUM_FRAMES, 64, 64, 3), np.uint8))
    assert set(reasons) == {"mawe", "mawe_script"}
    assert "no motion" in reasons["mawe"]


@pytest.mark.slow
def test_small_frames_have_no_dynamic_degree(metrics):
    reasons = collect_undefined_reasons(metrics, make_moving_frames(NUM_FRAMES, side=16))
    assert set(reasons) == {"dynamic_degree"}
    assert "too small" in reasons["dynamic_degree"]


def test_frames_too_small_for_optical_flow_are_rejected():
    for flow, weights, message in (("dis", "", "at least 12 pixels"), ("mini", RAFT, "at least 64 pixels")):
        scorer = VideoScorer({"mawe": Mawe(flow=flow, flow_weights=weights, size=0)}, "", FPS)
        with pytest.raises(SettingError, match=message):
            scorer.update(make_moving_frames(8, side=8))


def make_feature_tables(image):
    """Return the feature tables of a 30-frame video with these CLIP features."""
    rng = np.random.default_rng(0)
    pairs = {name: rng.random(29) for name in ("warp_error", "flow_change")}
    return {
        FlowStatistics(flow="dis", size=0): pairs,
        FrameStatistics("colour"): {"colour": rng.random((30, 3))},
        FrameStatistics("difference"): {"difference": rng.random(29)},
        ClipFeatures(weights="unread"): {
            "image": image,
            "text": np.ones(4, np.float32),
            "truncated": np.array([False]),
            "activation": np.array(["QuickGELU"]),
        },
    }


def pair_with_features(metric, image):
    """Return the metric and a feature table that holds these image features."""
    (feature,) = metric.features()
    return metric, {feature: {"image": image}}


@pytest.mark.parametrize("silent", [[3], range(30)], ids=["one frame", "all frames"])
def test_zero_image_features_give_undefined_scores(tmp_path, silent):
    image = np.random.default_rng(0).random((30, 4)).astype(np.float32)
    image[list(silent)] = 0
    torch.save(torch.nn.Linear(4, 1).state_dict(), tmp_path / "head.pth")
    cases = [
        (ClipScore(weights="unread"), make_feature_tables(image)),
        (Seams(flow="dis", size=0, clip_weights="unread"), make_feature_tables(image)),
        pair_with_features(SubjectConsistency(weights="unread"), image),
        pair_with_features(SubjectConsistencyLong(weights="unread", between="dino"), image),
        pair_with_features(BackgroundConsistency(weights="unread"), image),
        pair_with_features(BackgroundConsistencyLong(weights="unread"), image),
        pair_with_features(AestheticQuality(weights="unread", head=str(tmp_path / "head.pth")), image),
    ]
    for metric, tables in cases:
        for seams in ((), SEAMS):
            score = metric.read(tables, VideoFacts("a red disc", FPS, 30, seams))
            assert score.value is None, metric.info.name
            assert "zero length" in score.reason, metric.info.name


def test_zero_text_features_give_an_undefined_clip_score():
    tables = make_feature_tables(np.ones((30, 4), np.float32))
    tables[ClipFeatures(weights="unread")]["text"][:] = 0
    score = ClipScore(weights="unread").read(tables, VideoFacts("a red disc", FPS, 30))
    assert score.value is None
    assert "zero length" in score.reason


def declining_value(start, stop):
    return 50.0 - (start + stop) / 8


@pytest.mark.parametrize("name", DRIFTS)
def test_drift_is_defined_for_valid_videos_and_explained_otherwise(name):
    definition = DRIFTS[name]
    assert definition.read(declining_value, 100, 10.0) is not None
    for num_frames in (0, 1):
        assert definition.read(declining_value, num_frames, 10.0) is None
        assert (
            why_undefined(definition, num_frames, 10.0)
            == f"a video of {num_frames} frames is too short for this definition"
        )
    without_rate = definition.read(declining_value, 100, 0.0)
    assert (without_rate is None) == definition.in_seconds
    if definition.in_seconds:
        assert "no frame rate" in why_undefined(definition, 100, 0.0)
    # The first quarter is undefined. Theil-Sen uses the remaining values; all other definitions need every window.
    late = definition.read(lambda start, stop: None if start < 25 else 1.0, 100, 10.0)
    assert (late is None) == (name != "slope_10s")
    assert "undefined on one of the compared windows" in why_undefined(definition, 100, 10.0)


def test_time_based_drift_definitions_are_marked():
    assert {name for name, d in DRIFTS.items() if d.in_seconds} == {
        "first_last_5s",
        "std_2s",
        "std_2s_sample",
        "slope_10s",
    }


def test_window_must_contain_both_frames_of_a_sampled_pair() -> None:
    series = {"top5": [6.0], "frame": [0.0], "step": [3.0], "threshold": [6.0]}  # frames 0 and 3
    assert [DynamicDegree().window(series, 0, stop) for stop in (2, 3, 4)] == [None, None, 1.0]


class NanFlowModel:
    """A flow model whose output contains a NaN."""

    smallest_side, device = 8, "cpu"

    def stream(self, fills_batches=True):
        return self

    def push(self, frames):
        flow = torch.zeros(1, 2, *frames.shape[-2:])
        flow[0, 0, 0, 0] = torch.nan
        yield FlowPairs(frames, frames, flow)

    def flush(self):
        return iter(())


def test_flow_that_is_not_finite_gives_no_dynamic_degree(monkeypatch):
    monkeypatch.setattr(DynamicDegree, "network", NanFlowModel())
    scorer = VideoScorer({"it": DynamicDegree()}, "", 8.0)
    scorer.update(make_moving_frames(4))
    result = scorer.compute()["it"]
    assert result.value is None
    assert "not finite" in result.reason
    assert None in result.series["top5"]
    assert "dynamic" not in result.parts


def test_flow_that_is_not_finite_gives_no_seams():
    metric = Seams(flow="dis", size=64, clip_model="")
    scorer = VideoScorer({"it": metric}, "", 8.0)
    scorer.update(make_moving_frames(32))
    assert scorer.compute((16,))["it"].value is not None
    tables = {feature: dict(arrays) for feature, arrays in scorer.tables.items()}
    flow = next(arrays for arrays in tables.values() if "flow_change" in arrays)
    flow["motion"] = np.append(flow["motion"][:-1], np.float32("nan"))
    result = metric.read(tables, VideoFacts("", 8.0, 32, (16,)))
    assert result.value is None
    assert "not finite" in result.reason
