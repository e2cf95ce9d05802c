"""Metrics that are a mean over frames: whoever writes one measures frames, and everything else follows.

Example:
    >>> from metrics import PerFrame, metric
    >>> @metric(name="brightness", title="Brightness", unit="0..255", better="neither", version="1")
    ... class Brightness(PerFrame):
    ...     '''Mean grey level of all pixels.'''
    ...     def measure(self, frames):
    ...         return frames.mean(axis=(1, 2, 3))
    >>> accumulator = Brightness().begin("a prompt", fps=10.0)
    >>> accumulator.update(np.stack([np.full((4, 4, 3), level, np.uint8) for level in (10, 20, 60)]))
    >>> score = accumulator.compute()
    >>> score.value, score.series, Brightness().window(score.series, 0, 2)
    (30.0, {'value': [10.0, 20.0, 60.0]}, 15.0)
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from types import MappingProxyType
from typing import Any, ClassVar

import numpy as np
from numpy.typing import ArrayLike, NDArray

from metrics.api import Frames, MetricInfo, Part, Score, Series, row_means
from metrics.errors import MetricError
from metrics.features.base import FrameBuffer, listed
from metrics.features.buffers import FrameRows

__all__ = ["FRAMES_PER_BATCH", "NO_PARTS", "Columns", "PerFrame", "PerFrameAccumulator", "SeriesMean", "WindowedMetric"]

FRAMES_PER_BATCH = 16
"""Frames that `measure` sees together, always but at the end of a video: a network may round by how many there are."""

Columns = Mapping[str, NDArray[np.float64]]
"""The series of several videos by name, [videos, values]; NaN where undefined."""

NO_PARTS: Mapping[str, Part] = MappingProxyType({})


class WindowedMetric(ABC):
    """A metric that says what any stretch of a video scores, of many videos at once."""

    info: ClassVar[MetricInfo]

    @abstractmethod
    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        """Returns the value of each video on frames start <= i < stop, NaN where it has none."""

    def window(self, series: Series, start: int, stop: int) -> float | None:
        columns = {name: np.array([values], dtype=np.float64) for name, values in series.items()}
        value = float(self.windows(columns, start, stop)[0])
        return value if np.isfinite(value) else None


class SeriesMean(WindowedMetric):
    """A metric that is the mean of one series.

    Attributes:
        column: name of the series.
        compares: frames that one value of the series is about: 1, or 2 where value i belongs to frames i and i + 1.
        too_short: why a video without any value has no score.
        undefined: why one has none where some value is undefined.
    """

    column: ClassVar[str] = "value"
    compares: ClassVar[int] = 1
    too_short: ClassVar[str] = "the video has no frames"
    undefined: ClassVar[str] = "some frames have no finite value"

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        """Returns the score, given the mean of the series."""
        return mean

    def inside(self, start: int, stop: int) -> slice:
        """Returns the part of the series that belongs to frames start <= i < stop."""
        return slice(start, max(stop - self.compares + 1, start))

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        return self.scaled(row_means(series[self.column][:, self.inside(start, stop)]))

    def scored(self, values: NDArray[Any], parts: Mapping[str, Part] = NO_PARTS) -> Score:
        """Returns the score of a video, given its whole series."""
        series = listed(values)
        value = float(self.scaled(row_means(np.array([series], dtype=np.float64)))[0])
        if np.isfinite(value):
            return Score(value, parts, {self.column: series})
        return Score(None, parts, {self.column: series}, self.undefined if series else self.too_short)


@dataclass
class PerFrame(SeriesMean):
    """A metric that measures each frame by itself, and is the mean of that.

    A subclass with settings is a dataclass, too; what it loads belongs into a `functools.cached_property`.
    """

    @abstractmethod
    def measure(self, frames: Frames) -> ArrayLike:
        """Returns a number for each frame [T], NaN for one without; `frames` are uint8 [T, H, W, 3], RGB."""

    def begin(self, prompt: str, fps: float) -> PerFrameAccumulator:
        return PerFrameAccumulator(self)


class PerFrameAccumulator:
    """A metric's numbers of one video."""

    def __init__(self, metric: PerFrame) -> None:
        self._metric, self._buffer, self._values = metric, FrameBuffer(FRAMES_PER_BATCH), FrameRows(np.float64)

    def update(self, frames: Frames) -> None:
        self._measure(self._buffer.push(frames))

    def compute(self, seams: Sequence[int] = ()) -> Score:
        self._measure(self._buffer.rest())
        return self._metric.scored(self._values.array((0,)))

    def _measure(self, batches: Sequence[Frames]) -> None:
        for frames in batches:
            values = np.asarray(self._metric.measure(frames))
            if values.shape != (len(frames),):
                name, shape = self._metric.info.name, list(values.shape)
                raise MetricError(f"{name}: `measure` gave numbers of shape {shape} for {len(frames)} frames: one each")
            self._values.append(values)
