"""Base classes for metrics that average a value over frames or over pairs of frames.

A subclass of `PerFrame` or `PerPair` only implements `measure`.

Example:
    >>> from metrics import PerFrame, metric
    >>> @metric(name="brightness", title="Brightness", unit="0..255", better="neither", version="1")
    ... class Brightness(PerFrame):
    ...     '''Mean gray level of all pixels.'''
    ...     def measure(self, frames):
    ...         return frames.mean(axis=(1, 2, 3))
    >>> accumulator = Brightness().begin("a prompt", fps=10.0)
    >>> accumulator.update(np.stack([np.full((4, 4, 3), level, np.uint8) for level in (10, 20, 60)]))
    >>> score = accumulator.compute()
    >>> score.value, score.series, Brightness().window(score.series, 0, 2)
    (30.0, {'value': [10.0, 20.0, 60.0]}, 15.0)
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from types import MappingProxyType
from typing import Any, ClassVar

import numpy as np
from numpy.typing import ArrayLike, NDArray

from metrics.api import Accumulator, Frames, Metric, MetricInfo, Part, Score, Series, row_means
from metrics.errors import MetricError
from metrics.features.base import FrameBuffer, to_json_list
from metrics.features.buffers import FrameRows
from metrics.packed_series import to_array

FRAMES_PER_BATCH = 16
"""Batch size of `measure`. It is fixed because a model's rounding can depend on the batch size."""

Columns = Mapping[str, NDArray[np.float64]]
"""The series of several videos by name, each of shape [videos, values]. Undefined values are NaN."""

NO_PARTS: Mapping[str, Part] = MappingProxyType({})


class WindowedMetric(ABC):
    """Base class that implements `Metric.window` in terms of the vectorized `windows`."""

    info: ClassVar[MetricInfo]

    @abstractmethod
    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        """Compute each video's score on frames start <= i < stop. Undefined scores are NaN."""

    def window(self, series: Series, start: int, stop: int) -> float | None:
        columns = {name: to_array(series, name)[None] for name in series}
        value = float(self.windows(columns, start, stop)[0])
        return value if np.isfinite(value) else None


def window_each_video(metric: Metric, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
    """Compute `windows` with one call of `window` per video, for series that cannot be processed as a batch."""
    videos = zip(*(column.tolist() for column in series.values()), strict=True)
    scores = [metric.window(dict(zip(series, video, strict=True)), start, stop) for video in videos]
    return np.array(scores, dtype=np.float64)


class SeriesMean(WindowedMetric):
    """Base class for a metric whose score is the mean of one series.

    Attributes:
        column: The name of the series.
        compares: Frames per value: 1, or 2 if value i describes the pair of frames i and i + 1.
        too_short: The reason reported when the series is empty.
        undefined: The reason reported when the series contains undefined values.
    """

    column: ClassVar[str] = "value"
    compares: ClassVar[int] = 1
    too_short: ClassVar[str] = "the video has no frames"
    undefined: ClassVar[str] = "some frames have no finite value"

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        """Convert the mean of the series to the score. The default is the identity."""
        return mean

    def _average_rows(self, values: NDArray[np.float64]) -> NDArray[np.float64]:
        return row_means(values)

    def inside(self, start: int, stop: int) -> slice:
        """Return the slice of the series that covers frames start <= i < stop."""
        return slice(start, max(stop - self.compares + 1, start))

    def get_pair_distance(self, series: Series) -> int:
        """Return the distance from the first to the last frame of one value. See `metrics.aggregation.pair_windows`."""
        return self.compares - 1

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        return self.scaled(self._average_rows(series[self.column][:, self.inside(start, stop)]))

    def scored(self, values: NDArray[Any], parts: Mapping[str, Part] = NO_PARTS) -> Score:
        """Build a video's score from its complete series."""
        series = to_json_list(values)
        value = float(self.scaled(self._average_rows(np.array([series], dtype=np.float64)))[0])
        if np.isfinite(value):
            return Score(value, dict(parts), {self.column: series})
        return Score(None, dict(parts), {self.column: series}, self.undefined if series else self.too_short)


class _DefinedMean(SeriesMean):
    """A mean that leaves out undefined values, and counts them in the part that `_undefined_part` names."""

    _undefined_part: ClassVar[str]

    def scored(self, values: NDArray[Any], parts: Mapping[str, Part] = NO_PARTS) -> Score:
        if num_undefined := int(np.count_nonzero(~np.isfinite(values))):
            parts = {**parts, self._undefined_part: num_undefined}
        return super().scored(values, parts)

    def _average_rows(self, values: NDArray[np.float64]) -> NDArray[np.float64]:
        is_defined = np.isfinite(values)
        with np.errstate(invalid="ignore"):  # A row without values gives NaN.
            return np.asarray(np.where(is_defined, values, 0.0).sum(axis=1) / is_defined.sum(axis=1))


@dataclass
class PerFrame(_DefinedMean):
    """Base class for a metric that measures each frame independently and averages the results.

    `measure` gets a video in batches of 16 frames, and the last batch may be shorter. A frame's value must not depend
    on the other frames of its batch. To compare neighboring frames, use `PerPair`.

    The score and its windows leave out frames without a finite value. The part `undefined_frames` counts them.
    A subclass with settings must also be a dataclass. Load models in a `functools.cached_property`.
    """

    undefined = "no frame has a finite value"
    _undefined_part = "undefined_frames"

    @abstractmethod
    def measure(self, frames: Frames) -> ArrayLike:
        """Return one value per frame, shape [T], for uint8 RGB frames [T, H, W, 3]. Use NaN for undefined values."""

    def begin(self, prompt: str, fps: float) -> PerFrameAccumulator:
        return PerFrameAccumulator(self)


@dataclass
class PerPair(_DefinedMean):
    """Base class for a metric that compares each frame with the previous one and averages the results.

    `measure` gets every pair of neighboring frames exactly once, in batches of up to 16 pairs. Value i of the series
    describes frames i and i + 1. A pair's value must not depend on the other pairs of its batch.

    The score and its windows leave out pairs without a finite value. The part `undefined_pairs` counts them.
    Settings and models work as for `PerFrame`.
    """

    compares = 2
    too_short = "the video has fewer than two frames"
    undefined = "no pair of frames has a finite value"
    _undefined_part = "undefined_pairs"

    @abstractmethod
    def measure(self, previous: Frames, current: Frames) -> ArrayLike:
        """Return one value per pair, shape [T]. Use NaN for undefined values.

        Args:
            previous: The earlier frame of each pair, as uint8 RGB [T, H, W, 3].
            current: The later frame of each pair, in the same format. `current[i]` follows `previous[i]`.
        """

    def begin(self, prompt: str, fps: float) -> Accumulator:
        return _PerPairAccumulator(self)


class BatchAccumulator[MetricT: SeriesMean](ABC):
    """An accumulator that measures the frames in batches of a fixed size, however they arrive."""

    def __init__(self, metric: MetricT) -> None:
        self._metric = metric
        self._buffer = FrameBuffer(FRAMES_PER_BATCH)
        self._values = FrameRows(np.float64)

    def update(self, frames: Frames) -> None:
        self._measure(self._buffer.push(frames))

    def compute(self, seams: Sequence[int] = ()) -> Score:
        self._measure(self._buffer.rest())
        return self._metric.scored(self._values.array((0,)))

    @abstractmethod
    def _measure(self, batches: Sequence[Frames]) -> None:
        """Measure the next batches of the video, and pass each result to `_append`."""

    def _append(self, result: ArrayLike, count: int, noun: str) -> None:
        values = np.asarray(result)
        if values.shape != (count,):
            raise MetricError(
                f"{self._metric.info.name}: `measure` must return one value per {noun}, but returned shape "
                f"{list(values.shape)} for {count} {noun}s"
            )
        self._values.append(values)


class PerFrameAccumulator(BatchAccumulator[PerFrame]):
    """The accumulator of a `PerFrame` metric. It measures the frames in batches of a fixed size."""

    def _measure(self, batches: Sequence[Frames]) -> None:
        for frames in batches:
            self._append(self._metric.measure(frames), len(frames), "frame")


class _PerPairAccumulator(BatchAccumulator[PerPair]):
    """The accumulator of a `PerPair` metric. It keeps the last frame of each batch for the first pair of the next."""

    def __init__(self, metric: PerPair) -> None:
        super().__init__(metric)
        self._last_frame: Frames | None = None

    def _measure(self, batches: Sequence[Frames]) -> None:
        for batch in batches:
            frames = batch if self._last_frame is None else np.concatenate([self._last_frame, batch])
            # `measure` may write into its arguments, so they share no memory with each other or with the kept frame.
            self._last_frame = frames[-1:].copy()
            previous, current = frames[:-1].copy(), frames[1:]
            if len(current):
                self._append(self._metric.measure(previous, current), len(current), "pair")


def measure_in_batches(accumulator: BatchAccumulator[Any], frames: Frames, size: int) -> NDArray[np.float64]:
    """Return the values that a new accumulator gives a whole video with another batch size."""
    accumulator._buffer = FrameBuffer(size)
    accumulator.update(frames.copy())
    accumulator.compute()
    return accumulator._values.array((0,))
