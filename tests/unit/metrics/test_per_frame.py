"""The `PerFrame` and `PerPair` base classes for simple metrics."""

from dataclasses import dataclass
from functools import partial

import numpy as np
import pytest

from metrics import MetricError, PerFrame, PerPair, metric, score_frames
from metrics.aggregation.drift import DRIFTS, window_value
from metrics.aggregation.pair_windows import align_window


@metric(name="grey", title="Grey", unit="0..255", better="lower", version="1")
@dataclass
class MeanGray(PerFrame):
    """Mean gray level, undefined for black frames. The metric records its batch sizes."""

    gain: float = 1.0

    def __post_init__(self):
        self.batch_sizes = []

    def measure(self, frames):
        self.batch_sizes.append(len(frames))
        gray = self.gain * frames.mean(axis=(1, 2, 3))
        return np.where(gray > 0, gray, np.nan)


def make_flat_video(levels):
    return np.broadcast_to(np.array(levels, np.uint8)[:, None, None, None], (len(levels), 8, 8, 3))


def score_in_pieces(metric, frames, pieces=1):
    accumulator = metric.begin("", 10.0)
    for part in np.array_split(frames, pieces):
        accumulator.update(part)
    return accumulator.compute()


def test_subclass_gets_series_windows_and_drift():
    metric, levels = MeanGray(gain=2.0), list(range(1, 41))
    score = score_frames(make_flat_video(levels), fps=10, metrics=[metric])["grey"]
    assert score.series == {"value": [2.0 * level for level in levels]}
    assert score.value == metric.window(score.series, 0, 40) == 41
    assert [metric.window(score.series, start, start + 20) for start in (0, 20)] == [21, 61]
    assert DRIFTS["start_end_15"].read(partial(window_value, metric, score.series), 40, 10.0) == 68


@pytest.mark.parametrize("pieces", [1, 3, 35])
def test_batch_size_does_not_depend_on_chunking(pieces):
    metric = MeanGray()
    assert score_in_pieces(metric, make_flat_video(range(1, 36)), pieces).value == 18
    assert metric.batch_sizes == [16, 16, 3]


def test_undefined_score_has_a_reason():
    assert "no frames" in score_in_pieces(MeanGray(), make_flat_video([])).reason
    black = score_in_pieces(MeanGray(), make_flat_video([0, 0]))
    assert (black.value, black.reason) == (None, "no frame has a finite value")


def test_score_and_windows_leave_out_undefined_frames():
    score = score_in_pieces(MeanGray(), make_flat_video([0, 0, 4, 0, 5, 9]))
    assert (score.value, score.parts) == (6, {"undefined_frames": 3})
    assert score.series == {"value": [None, None, 4, None, 5, 9]}
    assert [MeanGray().window(score.series, start, start + 2) for start in (0, 2, 4, 6)] == [None, 4, 7, None]


def test_wrong_result_shape_is_rejected(monkeypatch):
    monkeypatch.setattr(MeanGray, "measure", lambda self, frames: frames.mean())
    with pytest.raises(MetricError, match=r"grey: `measure` must return one value per frame, .* \[\] for 2 frames"):
        score_in_pieces(MeanGray(), make_flat_video([1, 2]))


@metric(name="change", title="Change", unit="0..255", better="lower", version="1")
@dataclass
class Change(PerPair):
    """Signed change of the gray level, undefined after a black frame. The metric records its pairs and erases them."""

    def __post_init__(self):
        self.batches = []

    def measure(self, previous, current):
        before = previous.mean(axis=(1, 2, 3))
        previous[:] = 0
        after = current.mean(axis=(1, 2, 3))
        current[:] = 0
        self.batches.append(list(zip(before, after, strict=True)))
        return np.where(before > 0, after - before, np.nan)


@pytest.mark.parametrize("pieces", [1, 2, 5, 40])
@pytest.mark.parametrize(("length", "batch_sizes"), [(2, [1]), (16, [15]), (17, [15, 1]), (35, [15, 16, 3])])
def test_every_pair_is_measured_once_however_the_frames_arrive(length, batch_sizes, pieces):
    metric = Change()
    score = score_in_pieces(metric, make_flat_video(range(1, length + 1)).copy(), pieces)
    assert [pair for batch in metric.batches for pair in batch] == [(level, level + 1) for level in range(1, length)]
    assert [len(batch) for batch in metric.batches] == batch_sizes
    assert (score.value, score.series) == (1, {"value": [1] * (length - 1)})


def test_jumps_between_batches_reach_the_score_the_windows_and_the_curve():
    metric = Change()
    scores = score_frames(make_flat_video([10] * 16 + [42] * 16 + [57] * 16), fps=8, metrics=[metric])
    series = scores["change"].series
    assert scores["change"].value == metric.window(series, 0, 48) == 1
    assert [metric.window(series, 0, stop) for stop in (1, 16, 17)] == [None, 0, 2]
    assert metric.window(series, *align_window(metric, series, 16, 32)) == 2
    curve = scores.over_time("change")
    assert curve[curve["value"] > 0][["frame", "value"]].values.tolist() == [[15, 32], [31, 15]]


def test_pair_metric_keeps_no_frame_of_the_previous_video():
    metric = Change()
    assert [score_in_pieces(metric, make_flat_video(levels).copy()).value for levels in ([1, 2], [9, 12])] == [1, 3]


def test_undefined_pairs_are_left_out_or_give_a_reason():
    score = score_in_pieces(Change(), make_flat_video([0, 4, 10]).copy())
    assert (score.value, score.parts) == (6, {"undefined_pairs": 1})
    assert score_in_pieces(Change(), make_flat_video([0, 4]).copy()).reason == "no pair of frames has a finite value"
    assert score_in_pieces(Change(), make_flat_video([4]).copy()).reason == "the video has fewer than two frames"


def test_wrong_number_of_pair_values_is_rejected(monkeypatch):
    monkeypatch.setattr(Change, "measure", lambda self, previous, current: np.zeros(len(current) + 1))
    with pytest.raises(MetricError, match=r"one value per pair, .* \[3\] for 2 pairs"):
        score_in_pieces(Change(), make_flat_video([1, 2, 3]))
