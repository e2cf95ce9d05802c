"""Subject consistency from a few frames per video, which is enough to detect a change of the subject."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

import cv2
import numpy as np

from metrics.api import Accumulator, Frames, Metric, MetricInfo, Score, Series
from metrics.features.base import to_json_list
from metrics.features.networks import DinoFeatures
from metrics.vbench.consistency import SubjectConsistency

MAX_SAMPLES = 24
"""Maximum number of evenly spaced frames that the network processes.

At least half as many are used, plus the last frame.
"""

MAX_SIDE = 256
"""Length of the shorter side to which sampled frames are downscaled, so that they take little memory."""


class CroppedSubjectConsistency(SubjectConsistency):
    """Subject consistency with DINOv2's own preprocessing, an antialiased center crop, instead of VBench's."""

    def _feature(self) -> DinoFeatures:
        return DinoFeatures(self.weights, self.device, preprocess="long")


@dataclass
class SubsampledSubjectConsistency:
    """Run a subject consistency metric on a few frames, and interpolate its series to all frames."""

    metric: Metric
    info: ClassVar[MetricInfo] = SubjectConsistency.info

    def begin(self, prompt: str, fps: float) -> Accumulator:
        """Return a fresh accumulator for one video."""
        return _SampledAccumulator(self.metric.begin(prompt, fps))

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Return the value of the metric on a range of frames."""
        return self.metric.window(series, start, stop)


class _SampledAccumulator:
    """Keep evenly spaced frames of a video of unknown length, by doubling the stride whenever there are too many."""

    def __init__(self, accumulator: Accumulator) -> None:
        self._accumulator = accumulator
        self._samples: dict[int, Frames] = {}
        self._last: dict[int, Frames] = {}
        self._stride = 1
        self._num_frames = 0

    def update(self, frames: Frames) -> None:
        for index, frame in enumerate(frames, start=self._num_frames):
            if index % self._stride == 0:
                self._samples[index] = _shrink(frame)
            if len(self._samples) > MAX_SAMPLES:
                self._stride *= 2
                self._samples = {at: sample for at, sample in self._samples.items() if at % self._stride == 0}
        self._num_frames += len(frames)
        self._last = {self._num_frames - 1: frames[-1].copy()}

    def compute(self, seams: Sequence[int] = ()) -> Score:
        samples = self._samples | {index: _shrink(frame) for index, frame in self._last.items()}
        if samples:
            self._accumulator.update(np.stack(list(samples.values())))
        score = self._accumulator.compute()
        series = {name: interpolate_series(values, list(samples)) for name, values in score.series.items()}
        if len(samples) > 1:  # the similarity to the first frame starts at 1
            similarity = np.array([1.0, *score.series["first"]], dtype=np.float64)
            series["first"] = to_json_list(np.interp(np.arange(1, self._num_frames), list(samples), similarity))
        return replace(score, series=series)


def interpolate_series(values: Sequence[float | None], indices: Sequence[int]) -> list[float | None]:
    """Expand a consistency series from the sampled frames at `indices` to all frames. Both omit the first frame.

    Example:
        >>> interpolate_series([1.0, 0.0], [0, 2, 4])
        [1.0, 1.0, 0.5, 0.0]
    """
    if not len(values):
        return []
    return to_json_list(np.interp(np.arange(1, indices[-1] + 1), indices[1:], np.array(values, dtype=np.float64)))


def _shrink(frame: Frames) -> Frames:
    scale = MAX_SIDE / min(frame.shape[:2])
    if scale >= 1:
        return frame.copy()
    return np.asarray(cv2.resize(frame, None, fx=scale, fy=scale, interpolation=cv2.INTER_AREA), np.uint8)
