"""Color drift: the overlap between the hue histograms of the first and the last frame.

Example: a red video that turns green, and one that stays red.
    >>> red, green = np.zeros((2, 1, 8, 8, 3), np.uint8)
    >>> red[..., 0] = green[..., 1] = 255
    >>> for last in (green, red):
    ...     accumulator = ColorDrift().begin("", 8.0)
    ...     accumulator.update(np.concatenate([red, last]))
    ...     print(accumulator.compute().value)
    0.0
    100.0
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames, Part, Score, metric
from metrics.features.base import to_json_list
from metrics.per_frame import Columns, WindowedMetric
from metrics.runtime.opencv import cv2

NUM_HUES = 180
"""Number of hues in OpenCV's 8-bit HSV format. Each covers two degrees."""


@metric(
    name="color_drift",
    title="Colours kept",
    unit="% of the first frame's hues",
    better="higher",
    version="1",
    definition="Overlap between the hue histograms of the first and the last frame.",
    reads="",
)
@dataclass
class ColorDrift(WindowedMetric):
    """100 * (1 - L1 / 2), where L1 is the distance between the hue histograms of the first and the last frame.

    The histograms are not smoothed, and gray counts as red. A uniform color whose hue shifts by four degrees scores 0.
    Exposure, saturation and all intermediate frames are ignored. `parts["neighbours"]` shows the noise level: it is the
    median overlap between consecutive frames.

    Series: `from_first`, the L1 distance between each frame's histogram and the first frame's.

    Source: In-Distribution-Forcing/ID-Forcing fe8aa4b, `eval/color_drift.py`.
    """

    compares_with_start: ClassVar[bool] = True

    def begin(self, prompt: str, fps: float) -> _HueAccumulator:
        return _HueAccumulator(self)

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        """Compute each video's score up to frame `stop`. It is NaN for a window that does not start at frame 0."""
        distances = series["from_first"]
        if start or not 0 < stop <= distances.shape[1]:
            return np.full(len(distances), np.nan)
        return histogram_overlap(distances[:, stop - 1])


class _HueAccumulator:
    """The histogram distances of one video. Only the first and the latest histogram are kept."""

    def __init__(self, metric: ColorDrift) -> None:
        self._metric = metric
        self._first: NDArray[np.float64] | None = None
        self._latest: NDArray[np.float64] | None = None
        self._from_first: list[float] = []
        self._from_previous: list[float] = []

    def update(self, frames: Frames) -> None:
        for frame in frames:
            hues = hue_histogram(frame)
            if self._first is None or self._latest is None:
                self._first = self._latest = hues
            else:
                self._from_previous.append(float(np.abs(hues - self._latest).sum()))
            self._from_first.append(float(np.abs(hues - self._first).sum()))
            self._latest = hues

    def compute(self, seams: Sequence[int] = ()) -> Score:
        steps = np.array(self._from_previous or [0.0])
        parts: dict[str, Part] = {
            "neighbours": float(np.median(histogram_overlap(steps))),
            "frames": len(self._from_first),
        }
        series = {"from_first": to_json_list(np.array(self._from_first))}
        value = self._metric.window(series, 0, len(self._from_first))
        return Score(value, parts, series, "" if value is not None else "the video has no frames")


def histogram_overlap(distances: NDArray[np.float64]) -> NDArray[np.float64]:
    """Convert L1 distances between normalized histograms to their overlap in percent."""
    return 100 * (1 - distances / 2)


def hue_histogram(frame: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the fraction of a frame's pixels that have each hue, shape [NUM_HUES]."""
    hues = cv2.cvtColor(frame, cv2.COLOR_RGB2HSV)[..., 0]
    return np.asarray(np.bincount(hues.ravel(), minlength=NUM_HUES) / hues.size, dtype=np.float64)
