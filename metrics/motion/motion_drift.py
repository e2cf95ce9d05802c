"""Motion drift: a check that a video with motion in its first seconds still has motion in its last seconds.

Example: a video that moves at the start and is static at the end.
    >>> MotionDrift().window({"moves": [1.0, 0.0], "ends": [0.0, 240.0]}, 0, 240)
    0.0
"""

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from metrics.api import AssumedFps, Frames, Part, Score, Series, metric
from metrics.vbench.dynamic_degree import DynamicDegree, VBenchFlow


@metric(
    name="motion_drift",
    title="Motion kept",
    unit="% of videos",
    better="higher",
    version="1",
    definition="Percentage of videos that keep moving: a video scores 0 if its first 5 s move and its last 5 s do not.",
    reads="fps",
)
@dataclass
class MotionDrift(VBenchFlow):
    """0 for a video that moves in its first seconds and is static in its last seconds, otherwise 100.

    Each end is classified with VBench's dynamic degree. A video that is static from the start scores 100, so also check
    `parts["first_moves"]`. The latest frames are kept in memory, because a video's length is not known in advance.

    Series: `moves`, 1 or 0 for the start and for the end. `ends`, the video's frame range as [start, stop].

    Attributes:
        seconds: The duration of each end. The ends overlap in a video shorter than twice this duration.

    Source: In-Distribution-Forcing/ID-Forcing fe8aa4b, `eval/motion_drift.py`.
    """

    seconds: float = 5.0

    @cached_property
    def degree(self) -> DynamicDegree:
        """The dynamic degree metric that classifies both ends."""
        return DynamicDegree(self.flow, self.flow_weights, self.flow_precision, self.device)

    def begin(self, prompt: str, fps: float) -> _EndsAccumulator:
        return _EndsAccumulator(self, fps)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Return the score of the whole video, or None for any other window, whose ends were not classified."""
        if not series["moves"] or [start, stop] != series["ends"]:
            return None
        first, last = series["moves"]
        return 0.0 if first and not last else 100.0


class _EndsAccumulator:
    """An accumulator that scores the first seconds as they arrive and buffers the latest seconds."""

    def __init__(self, metric: MotionDrift, fps: float) -> None:
        self._metric = metric
        self._fps = fps
        self._num_frames = 0
        self._frames_per_end = max(1, round(metric.seconds * fps))
        self._first = metric.degree.begin("", fps)
        self._latest: deque[NDArray[np.uint8]] = deque(maxlen=self._frames_per_end)

    def update(self, frames: Frames) -> None:
        opening = frames[: max(0, self._frames_per_end - self._num_frames)]
        if len(opening):
            self._first.update(opening)
        self._latest.extend(frame.copy() for frame in frames[-self._frames_per_end :])
        self._num_frames += len(frames)

    def compute(self, seams: Sequence[int] = ()) -> Score:
        last = self._metric.degree.begin("", self._fps)
        for frame in self._latest:
            last.update(frame[None])
        scores = self._first.compute(), last.compute()
        is_dynamic = [score.parts.get("dynamic") for score in scores]
        if None in is_dynamic or isinstance(self._fps, AssumedFps):
            reason = next((score.reason for score in scores if score.reason), "")
            return Score(None, {}, {"moves": [], "ends": []}, reason)
        parts: dict[str, Part] = {
            "first_moves": is_dynamic[0],
            "last_moves": is_dynamic[1],
            "frames_at_each_end": self._frames_per_end,
        }
        series = {"moves": [float(bool(dynamic)) for dynamic in is_dynamic], "ends": [0.0, float(self._num_frames)]}
        return Score(self._metric.window(series, 0, self._num_frames), parts, series)
