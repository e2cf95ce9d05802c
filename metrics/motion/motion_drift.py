"""Motion drift: whether a video that moves in its first seconds still moves in its last ones.

Example: it moved at first and stands at the end.
    >>> MotionDrift().window({"moves": [1.0, 0.0], "ends": [0.0, 240.0]}, 0, 240)
    0.0
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from metrics.api import AssumedFps, Frames, Part, Score, Series, metric
from metrics.vbench.dynamic_degree import DynamicDegree, VBenchFlow

__all__ = ["MotionDrift"]


@metric(
    name="motion_drift",
    title="Motion kept",
    unit="% of videos",
    better="higher",
    version="1",
    definition="Share of videos that do not stop moving: 0 for one that moves in its first 5 s and not in its last.",
    reads="fps",
)
@dataclass
class MotionDrift(VBenchFlow):
    """100 for a video whose motion lasts, 0 for one that moves in its first seconds and stands in its last ones.

    Both ends are judged as VBench judges a video, by the dynamic degree. A video that stands from the beginning has no
    motion to lose and scores 100: read the metric beside the share of videos that move at first, `first_moves`. The
    newest seconds are held in memory, since nobody knows when a video ends.

    Series: `moves`, 1 or 0 for the first and the last end; `ends`, the first frame and the one after the last.

    Attributes:
        seconds: length of either end; in a video of less than two of them, they overlap.

    Source: In-Distribution-Forcing/ID-Forcing fe8aa4b, `eval/motion_drift.py`.
    """

    seconds: float = 5.0

    @cached_property
    def degree(self) -> DynamicDegree:
        """The measure of both ends."""
        return DynamicDegree(self.flow, self.flow_weights, self.flow_precision, self.device)

    def begin(self, prompt: str, fps: float) -> _EndsAccumulator:
        return _EndsAccumulator(self, fps)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Returns the value of the whole video; None for a part of it, whose ends were not judged."""
        if not series["moves"] or [start, stop] != series["ends"]:
            return None
        first, last = series["moves"]
        return 0.0 if first and not last else 100.0


class _EndsAccumulator:
    """The first seconds of a video, judged as they come, and the newest ones."""

    def __init__(self, metric: MotionDrift, fps: float) -> None:
        self._metric, self._fps, self._count = metric, fps, 0
        self._length = max(1, round(metric.seconds * fps))
        self._first = metric.degree.begin("", fps)
        self._newest: deque[NDArray[np.uint8]] = deque(maxlen=self._length)

    def update(self, frames: Frames) -> None:
        if len(opening := frames[: max(0, self._length - self._count)]):
            self._first.update(opening)
        self._newest.extend(frame.copy() for frame in frames[-self._length :])
        self._count += len(frames)

    def compute(self, seams: Sequence[int] = ()) -> Score:
        last = self._metric.degree.begin("", self._fps)
        for frame in self._newest:
            last.update(frame[None])
        scores = self._first.compute(), last.compute()
        answers = [score.parts.get("dynamic") for score in scores]
        if None in answers or isinstance(self._fps, AssumedFps):
            reason = next((score.reason for score in scores if score.reason), "")
            return Score(None, {}, {"moves": [], "ends": []}, reason)
        parts: dict[str, Part] = {
            "first_moves": answers[0],
            "last_moves": answers[1],
            "frames_at_each_end": self._length,
        }
        series = {"moves": [float(bool(answer)) for answer in answers], "ends": [0.0, float(self._count)]}
        return Score(self._metric.window(series, 0, self._count), parts, series)
