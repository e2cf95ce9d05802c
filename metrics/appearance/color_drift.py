"""Colour drift: how much of the first frame's hues the last frame still has.

Example: a flat red that turns green, and one that stays.
    >>> red, green = np.zeros((2, 1, 8, 8, 3), np.uint8)
    >>> red[..., 0] = green[..., 1] = 255
    >>> for last in (green, red):
    ...     accumulator = ColourDrift().begin("", 8.0)
    ...     accumulator.update(np.concatenate([red, last]))
    ...     print(accumulator.compute().value)
    0.0
    100.0
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames, Part, Score, metric
from metrics.features.base import listed
from metrics.per_frame import Columns, WindowedMetric

__all__ = ["NUM_HUES", "ColorDrift", "histogram_overlap", "hue_histogram"]

NUM_HUES = 180
"""Hues that OpenCV tells apart in 8-bit pictures, two degrees each."""


@metric(
    name="color_drift",
    title="Colours kept",
    unit="% of the first frame's hues",
    better="higher",
    version="1",
    definition="How much the hues of the last frame overlap with those of the first.",
    reads="",
)
@dataclass
class ColorDrift(WindowedMetric):
    """100 (1 - L1 / 2) of the hue histograms of the first and the last frame.

    Hues are counted without smoothing, and grey counts as red: a flat colour that turns by four degrees scores 0, and
    exposure, saturation and all that happens in between are not seen. `parts` holds the floor below which nothing can
    be said: `neighbours`, the median of the same number between consecutive frames.

    Series: `from_first`, the L1 distance of each frame's histogram to that of the first frame.

    Source: In-Distribution-Forcing/ID-Forcing fe8aa4b, `eval/color_drift.py`.
    """

    def begin(self, prompt: str, fps: float) -> _HueAccumulator:
        return _HueAccumulator(self)

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        """Returns the value up to a frame of each video; NaN for a window that does not begin with the video."""
        distances = series["from_first"]
        if start or not 0 < stop <= distances.shape[1]:
            return np.full(len(distances), np.nan)
        return histogram_overlap(distances[:, stop - 1])


class _HueAccumulator:
    """Hue histograms of one video; only the first and the newest are kept."""

    def __init__(self, metric: ColorDrift) -> None:
        self._metric = metric
        self._first: NDArray[np.float64] | None = None
        self._newest: NDArray[np.float64] | None = None
        self._from_first: list[float] = []
        self._steps: list[float] = []

    def update(self, frames: Frames) -> None:
        for frame in frames:
            hues = hue_histogram(frame)
            if self._first is None or self._newest is None:
                self._first = self._newest = hues
            else:
                self._steps.append(float(np.abs(hues - self._newest).sum()))
            self._from_first.append(float(np.abs(hues - self._first).sum()))
            self._newest = hues

    def compute(self, seams: Sequence[int] = ()) -> Score:
        steps = np.array(self._steps or [0.0])
        parts: dict[str, Part] = {
            "neighbours": float(np.median(histogram_overlap(steps))),
            "frames": len(self._from_first),
        }
        series = {"from_first": listed(np.array(self._from_first))}
        value = self._metric.window(series, 0, len(self._from_first))
        return Score(value, parts, series, "" if value is not None else "the video has no frames")


def histogram_overlap(distances: NDArray[np.float64]) -> NDArray[np.float64]:
    """Returns how much two histograms have in common, in percent, given their L1 distances."""
    return 100 * (1 - distances / 2)


def hue_histogram(frame: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Returns the share of each hue in a frame, [HUES]."""
    import cv2

    hues = cv2.cvtColor(frame, cv2.COLOR_RGB2HSV)[..., 0]
    return np.asarray(np.bincount(hues.ravel(), minlength=NUM_HUES) / hues.size, dtype=np.float64)
