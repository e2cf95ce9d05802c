"""Features of the frames that several metrics share, computed once per video.

Optical flow and CLIP image features cost more than everything else together, and several metrics read them. Such a
metric lists the features it needs; metrics that list equal features share one `FeaturePass`, which sees the frames once
and returns a dictionary of arrays. A metric that shares nothing implements `metrics.api.Metric` alone.

Example: a metric that reads one feature.
    >>> from dataclasses import dataclass
    >>> @dataclass(frozen=True)
    ... class Grey:
    ...     '''Mean grey level of every frame.'''
    ...     def identity(self, prompt): return "grey 1"
    ...     def load(self): return self
    ...     def begin(self, prompt): return GreyPass()
    >>> class GreyPass:
    ...     def __init__(self): self.levels = []
    ...     def update(self, frames): self.levels += [float(f.mean()) for f in frames]
    ...     def arrays(self): return {"grey": np.array(self.levels)}
    >>> @dataclass
    ... class Brightness(FeatureReader):
    ...     def features(self): return (Grey(),)
    ...     def read(self, tables, video): return Score(float(tables[Grey()]["grey"].mean()))
    ...     def window(self, series, start, stop): return None
    >>> accumulator = Brightness().begin("", fps=8.0)
    >>> accumulator.update(np.full((2, 4, 4, 3), 7, np.uint8))
    >>> accumulator.compute().value
    7.0
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, ClassVar, Protocol, runtime_checkable

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames, MetricInfo, Score, Series
from metrics.features.buffers import DeviceRows

if TYPE_CHECKING:
    from torch import Tensor

__all__ = [
    "Arrays",
    "Feature",
    "FeaturePass",
    "FeatureReader",
    "FrameBuffer",
    "FramePass",
    "Loaded",
    "LoadedFeature",
    "PreparingPass",
    "TrackReader",
    "TrackSource",
    "VideoFacts",
    "iter_batches",
    "to_json_list",
]

Arrays = Mapping[str, NDArray[Any]]
"""Named arrays that a pass returns for a video, small enough to cache on disk."""


class FeaturePass(Protocol):
    """State of one feature on one video; fresh per video."""

    def update(self, frames: Frames) -> None:
        """Takes the next frames. How a video is cut into calls never changes a bit of the arrays."""
        ...

    def arrays(self) -> Arrays:
        """Returns the arrays of all frames; called once, after the last `update`."""
        ...


class PreparingPass(ABC):
    """A pass of which some work needs no network: other threads do that while the networks of other frames run."""

    @abstractmethod
    def prepare(self, frames: Frames) -> Any:
        """Returns what `take` needs of the next frames; called in order, in any thread, and changes no frame."""

    @abstractmethod
    def take(self, prepared: Any) -> None:
        """Takes what `prepare` returned, in the same order."""

    def update(self, frames: Frames) -> None:
        self.take(self.prepare(frames))


class FramePass(PreparingPass):
    """What a network gives for every frame of one video, as one array.

    Frames go through it in batches of one size, always: networks may round by how many there are.

    Args:
        name: of the array.
        run: returns the rows of a prepared batch.
        batch: frames in each but the last one.
        empty: shape of the array of a video without frames.
        prepared: the part of the work that other threads can do; frames in, what `run` takes out.
    """

    def __init__(
        self,
        name: str,
        run: Callable[[Any], Tensor],
        batch: int,
        empty: tuple[int, ...] = (0,),
        prepared: Callable[[Frames], Any] = np.asarray,
    ) -> None:
        self._name, self._run, self._empty, self._prepared = name, run, empty, prepared
        self._buffer, self._rows = FrameBuffer(batch), DeviceRows()

    def prepare(self, frames: Frames) -> list[Any]:
        return [self._prepared(batch) for batch in self._buffer.push(frames)]

    def take(self, prepared: Iterable[Any]) -> None:
        for batch in prepared:
            self._rows.append(self._run(batch))

    def arrays(self) -> Arrays:
        self.take(map(self._prepared, self._buffer.rest()))
        return {self._name: self._rows.array(self._empty)}


class LoadedFeature(Protocol):
    """A loaded feature."""

    def begin(self, prompt: str) -> FeaturePass:
        """Returns a fresh pass for one video."""
        ...


class Loaded:
    """A loaded feature, given what begins a pass."""

    def __init__(self, start: Callable[[str], FeaturePass]) -> None:
        self._start = start

    def begin(self, prompt: str) -> FeaturePass:
        return self._start(prompt)


class Feature(Protocol):
    """Settings of something computed from the frames: frozen and hashable, so that equal settings are one feature."""

    def identity(self, prompt: str) -> str:
        """Returns everything but the frames that its arrays depend on, as one line: their name in the cache."""
        ...

    def load(self) -> LoadedFeature:
        """Returns the loaded network; slow, and called once per metric at most."""
        ...


@dataclass(frozen=True)
class VideoFacts:
    """Description of a video besides its frames; `seams` as for `metrics.api.Accumulator.compute`."""

    prompt: str
    fps: float
    num_frames: int
    seams: tuple[int, ...] = ()


class FeatureReader(ABC):
    """A metric whose score is read from passes alone; `begin` makes it an ordinary `Metric`."""

    info: ClassVar[MetricInfo]

    @cached_property
    def _networks(self) -> dict[Feature, LoadedFeature]:
        """Loaded networks by feature; empty until the first video."""
        return {}

    @abstractmethod
    def features(self) -> tuple[Feature, ...]:
        """Returns the features this metric reads."""

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        """Returns the features to compute for a video with this frame rate. Override it to sample frames by time."""
        return self.features()

    @abstractmethod
    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        """Returns the score, given the arrays of every feature."""

    @abstractmethod
    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Returns the value on frames start <= i < stop; see `Metric.window`."""

    def open(self, feature: Feature, prompt: str) -> FeaturePass:
        """Returns a fresh pass of one of the metric's features, loading its network the first time."""
        if feature not in self._networks:
            self._networks[feature] = feature.load()
        return self._networks[feature].begin(prompt)

    def begin(self, prompt: str, fps: float) -> _StandaloneAccumulator:
        """Returns a fresh accumulator that computes its own passes; see `Metric.begin`."""
        return _StandaloneAccumulator(self, prompt, fps)


@runtime_checkable
class TrackSource(Protocol):
    """A loaded feature as release 0.1.0 (d6e5b39) knew it: its pass is a track."""

    def track(self, prompt: str) -> FeaturePass:
        """Returns a fresh track for one video."""
        ...


class TrackReader(FeatureReader):
    """A metric that was written for release 0.1.0 (d6e5b39), where features were called sources."""

    @abstractmethod
    def sources(self) -> tuple[Feature, ...]:
        """Returns the features this metric reads."""

    def features(self) -> tuple[Feature, ...]:
        return self.sources()

    def open(self, feature: Feature, prompt: str) -> FeaturePass:
        if feature not in self._networks:
            self._networks[feature] = feature.load()
        loaded = self._networks[feature]
        return loaded.track(prompt) if isinstance(loaded, TrackSource) else loaded.begin(prompt)


class _StandaloneAccumulator:
    """Accumulator of a metric that is scored alone."""

    def __init__(self, metric: FeatureReader, prompt: str, fps: float) -> None:
        self._metric, self._prompt, self._fps, self._num_frames = metric, prompt, fps, 0
        self._passes = {feature: metric.open(feature, prompt) for feature in dict.fromkeys(metric.features_at(fps))}

    def update(self, frames: Frames) -> None:
        self._num_frames += len(frames)
        for pass_ in self._passes.values():
            pass_.update(frames)

    def compute(self, seams: Sequence[int] = ()) -> Score:
        tables = {feature: pass_.arrays() for feature, pass_ in self._passes.items()}
        return self._metric.read(tables, VideoFacts(self._prompt, self._fps, self._num_frames, tuple(seams)))


class FrameBuffer:
    """Cuts a stream of frames of any chunking into batches of one size, so that results do not depend on the chunks."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._held: list[Frames] = []
        self._count = 0

    def push(self, frames: Frames) -> list[Frames]:
        """Returns the full batches [size, H, W, 3] that these frames complete, in order; keeps a copy of the rest."""
        batches = []
        while len(frames):
            taken = frames[: self._size - self._count]
            self._held.append(taken)
            self._count += len(taken)
            frames = frames[len(taken) :]
            if self._count == self._size:
                batches.append(self._join())
        if self._held:
            self._held[-1] = self._held[-1].copy()
        return batches

    def rest(self) -> list[Frames]:
        """Returns the last, shorter batch, if there is one."""
        return [self._join()] if self._held else []

    def _join(self) -> Frames:
        batch = self._held[0] if len(self._held) == 1 else np.concatenate(self._held)
        self._held, self._count = [], 0
        return batch


def iter_batches(chunks: Iterable[Frames], size: int) -> Iterator[Frames]:
    """Yields a stream of frames of any chunking in batches of one size; the last one may be shorter."""
    buffer = FrameBuffer(size)
    for frames in chunks:
        yield from buffer.push(frames)
    yield from buffer.rest()


def to_json_list(values: NDArray[Any]) -> list[float | None]:
    """Returns a plain list of the numbers, None where one is not finite."""
    return [float(v) if np.isfinite(v) else None for v in values]
