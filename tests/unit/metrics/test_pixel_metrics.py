"""Sensitivity, blind spots and undefined cases of exposure, flickering, collapse and repetition."""

import cv2
import numpy as np
import pytest
import torch

from metrics.aggregation.drift import DRIFTS
from metrics.appearance.exposure import FRAME_STATISTICS, Exposure
from metrics.continuity.repetition import Repetition, SinkCollapse
from metrics.errors import SettingError
from metrics.features.cache import CachedFeatures, FeatureCache
from metrics.features.frame_statistics import FrameStatistics, frame_columns
from metrics.flow.api import FlowPairs
from metrics.scoring import VideoScorer
from metrics.vbench.flickering import Flickering

METRICS = {"exposure": Exposure(), "flickering": Flickering(), "collapse": SinkCollapse(), "repetition": Repetition()}


def compute_scores(frames, chunk=64):
    scorer = VideoScorer(METRICS, "", fps=10.0)
    for start in range(0, len(frames), chunk):
        scorer.update(frames[start : start + chunk])
    return scorer.compute()


def make_pan(num_frames, step=2, side=48):
    """A window that moves over a smooth texture."""
    coarse = np.random.default_rng(0).integers(40, 215, (30, 200, 3)).astype(np.uint8)
    texture = coarse.repeat(4, 0).repeat(4, 1)
    return np.stack([texture[10 : 10 + side, step * i : step * i + side] for i in range(num_frames)])


MOVING = make_pan(100)


@pytest.mark.parametrize("chunk", [1, 7, 100])
def test_scores_do_not_depend_on_chunking(chunk):
    assert compute_scores(MOVING, chunk) == compute_scores(MOVING, 33)


def test_exposure_detects_brightening_but_not_a_temporary_change():
    ramp = np.linspace(0, 60, 100)[:, None, None, None]
    bright = np.clip(MOVING + ramp, 0, 255).astype(np.uint8)
    dip = np.clip(MOVING + 60 * np.sin(np.linspace(0, np.pi, 100))[:, None, None, None] ** 8, 0, 255).astype(np.uint8)
    clean, brightened, dipped = (compute_scores(frames)["exposure"] for frames in (MOVING, bright, dip))
    assert brightened.value > clean.value + 15
    assert brightened.parts["luma_change"] > 0.15
    assert dipped.value == pytest.approx(clean.value, abs=1)


def test_frozen_video_has_perfect_flickering_and_no_repetition():
    frozen = compute_scores(np.repeat(MOVING[:1], 100, axis=0))
    assert frozen["flickering"].value == 1
    assert frozen["collapse"].value == 0
    assert frozen["repetition"].value == 0
    assert frozen["exposure"].value == pytest.approx(0, abs=1e-9)


def test_return_to_the_first_frames_is_a_collapse_at_that_frame():
    collapsed = MOVING.copy()
    collapsed[60:70] = MOVING[:10]
    result = compute_scores(collapsed)["collapse"]
    assert result.value == pytest.approx(100)
    assert result.parts["frame"] == 60
    assert compute_scores(MOVING)["collapse"].value < 60


def test_a_loop_is_found_at_its_period():
    loop = np.concatenate([MOVING[:25]] * 4)
    result = compute_scores(loop)["repetition"]
    assert result.value == pytest.approx(100)
    assert result.parts["lag"] == 25
    assert result.parts["distance"] == 0
    assert result.parts["farthest"] > 5


@pytest.mark.slow
def test_a_loop_longer_than_a_minute_is_found():
    noise = np.random.default_rng(1).integers(0, 256, (650, 16, 16, 3), dtype=np.uint8)
    result = compute_scores(np.concatenate([noise, noise]))["repetition"]
    assert result.value > 99
    assert result.parts["lag"] == 650


@pytest.mark.slow
def test_slow_fade_is_not_repetition():
    fade = np.arange(240, dtype=np.uint8)[:, None, None, None] * np.ones((1, 16, 16, 3), np.uint8)
    assert compute_scores(fade)["repetition"].value == 0
    assert compute_scores(fade)["collapse"].value == 0


def test_single_flickering_pixel_is_not_repetition():
    frozen = np.full((40, 16, 16, 3), 90, np.uint8)
    frozen[20, 3, 4, 1] += 1
    result = compute_scores(frozen)
    assert result["collapse"].value < 5
    assert result["repetition"].value < 5


@pytest.mark.parametrize("num_frames", [1, 2, 8])
def test_short_videos_have_either_a_value_or_a_reason(num_frames):
    result = compute_scores(MOVING[:num_frames])
    for name, score in result.items():
        assert (score.value is None) == bool(score.reason), name
    if num_frames == 1:
        assert all(score.value is None for score in result.values())


def test_black_frames_score_zero():
    black = compute_scores(np.zeros((40, 32, 32, 3), np.uint8))
    assert black["exposure"].value == pytest.approx(0, abs=1e-9)
    assert black["collapse"].value == 0


def test_prefix_window_matches_the_truncated_video():
    whole, prefix = compute_scores(MOVING), compute_scores(MOVING[:50])
    for name in ("exposure", "flickering", "collapse"):
        assert METRICS[name].window(whole[name].series, 0, 50) == pytest.approx(prefix[name].value, rel=1e-6), name
        assert METRICS[name].window(whole[name].series, 0, 100) == whole[name].value
    assert METRICS["repetition"].window(whole["repetition"].series, 0, 50) is None


def test_sink_frames_above_three_are_rejected():
    with pytest.raises(SettingError, match="1 to 3"):
        SinkCollapse(sink_frames=4)


def test_black_frames_have_a_value_or_a_reason():
    result = compute_scores(np.zeros((40, 32, 32, 3), np.uint8))
    for name, score in result.items():
        assert (score.value is None) == bool(score.reason), name
        assert score.value is None or np.isfinite(score.value), name
    assert result["flickering"].value == 1
    assert result["exposure"].value == 0


@pytest.mark.parametrize("name", DRIFTS)
@pytest.mark.parametrize(("num_frames", "fps"), [(1, 10.0), (40, 0.0), (40, 0.01)])
def test_drift_handles_one_frame_and_a_missing_frame_rate(name, num_frames, fps):
    drift = DRIFTS[name].read(lambda start, stop: float(stop - start) if stop > start else None, num_frames, fps)
    assert drift is None or np.isfinite(drift)


class ConstantFlowModel:
    """A fake flow model whose flow has the same length everywhere."""

    smallest_side, device = 16, "cpu"

    def __init__(self, length):
        self.length = length

    def stream(self, fills_batches=True):
        return self

    def push(self, frames):
        return self._pairs(frames)

    def _pairs(self, frames):
        flow = torch.zeros(len(frames), 2, *frames.shape[-2:])
        flow[:, 0] = self.length
        yield FlowPairs(frames, frames, flow)

    def flush(self):
        return iter(())


def score_with_static_filter(monkeypatch, frames, length):
    monkeypatch.setattr("metrics.flow.estimators.load_vbench_raft", lambda *settings: ConstantFlowModel(length))
    accumulator = Flickering(static_filter="mini").begin("", 10.0)
    accumulator.update(frames)
    return accumulator.compute()


def test_static_filter_accepts_only_static_videos(monkeypatch):
    side = 64  # 3 pixels at 256 are 0.75 here
    still, moving = (score_with_static_filter(monkeypatch, make_pan(20, side=side), length) for length in (0.7, 0.8))
    assert still.value == still.parts["unfiltered"] == Flickering().window(still.series, 0, 20)
    assert still.parts["static"] is True
    assert moving.value is None
    assert moving.parts["static"] is False
    assert "static filter" in moving.reason
    assert Flickering().window(moving.series, 0, 20) is None


def test_static_filter_is_undefined_for_small_frames(monkeypatch):
    score = score_with_static_filter(monkeypatch, np.zeros((4, 8, 8, 3), np.uint8), 0.0)
    assert score.value is None
    assert "too small" in score.reason


def add_border(frame):
    frame[-2:] = frame[:, -2:] = 0


def add_bars(frame):
    frame[:36] = frame[-36:] = 0


def add_caption(frame):
    cv2.putText(frame, "A caption for this video", (20, 220), cv2.FONT_HERSHEY_SIMPLEX, 0.8, (255, 255, 255), 2)


def measure_blur(sigma, overlay=None):
    """Return the salient edge width of a texture that is blurred, and then overlaid."""
    texture = np.random.default_rng(0).integers(60, 200, (48, 80, 3), np.uint8).repeat(5, 0).repeat(5, 1)
    frame = cv2.GaussianBlur(texture, (0, 0), sigma)
    if overlay:
        overlay(frame)
    scorer = VideoScorer({"exposure": Exposure()}, "", fps=10.0)
    scorer.update(frame[None])
    return scorer.compute()["exposure"].series["salient_edge_width"][0]


@pytest.mark.parametrize("overlay", [add_border, add_bars, add_caption])
def test_an_overlay_neither_hides_a_blur_nor_looks_like_one(overlay):
    assert measure_blur(2.0, overlay) > measure_blur(0.5, overlay) + 0.5
    for sigma in (0.5, 2.0):
        assert measure_blur(sigma, overlay) == pytest.approx(measure_blur(sigma), abs=0.1)  # the gate's limit


def test_exposure_does_not_read_cached_details_that_lack_an_edge_width(tmp_path):
    cache = FeatureCache(tmp_path)
    cache.put("video", "frame statistics 2 detail", {"detail": np.ones((100, 2))})
    cache.put("video", "frame statistics 2 extended_detail", {"extended_detail": np.ones((100, 3))})
    cache.put("video", "frame statistics 2 thumbnail", {"thumbnail": np.zeros((100, 16, 16, 3), np.uint8)})
    found = CachedFeatures(cache, "video", "").find({"exposure": Exposure()})
    assert [feature.column for feature in found] == ["thumbnail"]


@pytest.mark.parametrize("features", [Exposure().features(), tuple(map(FrameStatistics, FRAME_STATISTICS))])
def test_a_subclass_of_exposure_reads_the_offered_frame_statistics(features):
    class WithNoise(Exposure):
        def features(self):
            return features

        def read(self, tables, video):
            score = super().read(tables, video)
            _, noise = frame_columns(tables, *FRAME_STATISTICS)["detail"].T
            assert noise == pytest.approx(score.series["noise"], abs=1e-3)
            return score

    accumulator = WithNoise().begin("", 8.0)
    accumulator.update(np.random.default_rng(0).integers(0, 256, (16, 32, 32, 3), dtype=np.uint8))
    assert min(accumulator.compute().series["noise"]) > 10
