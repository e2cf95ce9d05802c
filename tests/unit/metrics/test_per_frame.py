"""A metric whose author only measures frames."""

from dataclasses import dataclass

import numpy as np
import pytest

from metrics import MetricError, PerFrame, metric, score_frames
from metrics.aggregation.drift import DRIFTS, bind_window


@metric(name="grey", title="Grey", unit="0..255", better="lower", version="1")
@dataclass
class Grey(PerFrame):
    """Mean grey level, undefined for black frames; it notes how many frames it sees together."""

    gain: float = 1.0

    def __post_init__(self):
        self.together = []

    def measure(self, frames):
        self.together.append(len(frames))
        grey = self.gain * frames.mean(axis=(1, 2, 3))
        return np.where(grey > 0, grey, np.nan)


def video(levels):
    return np.broadcast_to(np.array(levels, np.uint8)[:, None, None, None], (len(levels), 8, 8, 3))


def scored(metric, frames, pieces=1):
    accumulator = metric.begin("", 10.0)
    for part in np.array_split(frames, pieces):
        accumulator.update(part)
    return accumulator.compute()


def test_it_has_a_series_windows_curves_and_drift():
    metric, levels = Grey(gain=2.0), list(range(1, 41))
    score = score_frames(video(levels), fps=10, metrics=[metric])["grey"]
    assert score.series == {"value": [2.0 * level for level in levels]}
    assert score.value == metric.window(score.series, 0, 40) == 41
    assert [metric.window(score.series, start, start + 20) for start in (0, 20)] == [21, 61]
    assert DRIFTS["start_end_15"].read(bind_window(metric, score.series), 40, 10.0) == 68


@pytest.mark.parametrize("pieces", [1, 3, 35])
def test_it_sees_as_many_frames_at_once_however_a_video_is_cut(pieces):
    metric = Grey()
    assert scored(metric, video(range(1, 36)), pieces).value == 18
    assert metric.together == [16, 16, 3]


def test_it_says_why_there_is_no_value():
    assert "no frames" in scored(Grey(), video([])).reason
    black = scored(Grey(), video([0, 5, 5]))
    assert (black.value, black.series) == (None, {"value": [None, 5.0, 5.0]})
    assert "some frames" in black.reason
    assert Grey().window(black.series, 1, 3) == 5


def test_numbers_of_another_shape_are_refused(monkeypatch):
    monkeypatch.setattr(Grey, "measure", lambda self, frames: frames.mean())
    with pytest.raises(MetricError, match=r"grey: `measure` must return one value per frame, .* \[\] for 2 frames"):
        scored(Grey(), video([1, 2]))
