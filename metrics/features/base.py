"""Features of the frames that several metrics share, computed once per video.

Optical flow and CLIP image features dominate the cost of scoring, and several metrics need them. A metric that shares
nothing only needs to implement `metrics.api.Metric`.

A feature goes through three stages, each with its own lifetime:

1. A `Feature` holds only settings, such as the name of a network. Equal features are computed once.
2. `Feature.load()` returns a `LoadedFeature`, which holds the network. It serves all videos.
3. `LoadedFeature.begin()` returns a `FeaturePass`, which holds the state of one video. It receives the frames, and
   returns named arrays at the end.

A metric subclasses `FeatureReader`. It lists its features, and computes its score from their arrays.

Example: a metric that reads one feature. This feature has no network, so it is its own `LoadedFeature`.
    >>> from dataclasses import dataclass
    >>> @dataclass(frozen=True)
    ... class GrayLevel:
    ...     def identity(self, prompt):
    ...         return "gray level, version 1"
    ...     def load(self):
    ...         return self
    ...     def begin(self, prompt):
    ...         return GrayLevelPass()
    >>> class GrayLevelPass:
    ...     def __init__(self):
    ...         self.levels = []
    ...     def update(self, frames):
    ...         self.levels += [frame.mean() for frame in frames]
    ...     def arrays(self):
    ...         return {"levels": np.array(self.levels)}
    >>> class Brightness(FeatureReader):
    ...     def features(self):
    ...         return (GrayLevel(),)
    ...     def read(self, tables, video):
    ...         levels = tables[GrayLevel()]["levels"]
    ...         return Score(float(levels.mean()))
    ...     def window(self, series, start, stop):
    ...         return None
    >>> accumulator = Brightness().begin("", fps=8.0)
    >>> accumulator.update(np.full((2, 4, 4, 3), 7, np.uint8))
    >>> accumulator.compute().value
    7.0
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any, ClassVar, Protocol, runtime_checkable

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames, MetricInfo, Score, Series
from metrics.features.buffers import DeviceRows
from metrics.features.preprocessing import AnyFrames, Chunk, choose_frames_device, upload
from metrics.runtime.precision import torch_defaults

if TYPE_CHECKING:
    from torch import Tensor

Arrays = Mapping[str, NDArray[Any]]
"""Named arrays that a pass returns for a video, small enough to cache on disk."""

SERIES_REVISION = "series_revision"
"""The name of a metric's attribute, and of an entry of its `parts`, that rises when a release adds series.

Scores of an earlier revision are computed again when a command is repeated. Unlike scores of an earlier version, they
remain comparable until then.
"""

MIN_GPU_BATCH = 16
"""The smallest batch of a `FramePass` on a GPU."""


# The three stages of a feature


class Feature(Protocol):
    """Stage 1: the settings. They must be immutable and hashable, so that equal features are computed once."""

    def identity(self, prompt: str) -> str:
        """Return the cache key: one line that lists everything the arrays depend on, except the frames."""

    def load(self) -> LoadedFeature:
        """Load the network. This is slow, and is called at most once per metric."""


class LoadedFeature(Protocol):
    """Stage 2: the loaded network, which all videos share."""

    def begin(self, prompt: str) -> FeaturePass:
        """Return a fresh pass for one video."""


class FeaturePass(Protocol):
    """Stage 3: the computation on one video. Each video gets a new pass."""

    def update(self, frames: Frames) -> None:
        """Process the next frames. The result must be bit-identical however the video is split into calls."""

    def arrays(self) -> Arrays:
        """Return the arrays of all frames; called once, after the last `update`."""


@runtime_checkable
class ChecksAvailability(Protocol):
    """A feature that can tell without loading its network whether `load` would fail."""

    def is_unavailable(self) -> bool:
        """Return whether the feature needs a package or weights that this machine does not have."""


def is_unavailable(feature: Feature) -> bool:
    """Return whether a feature is known to lack its weights or a package."""
    return isinstance(feature, ChecksAvailability) and feature.is_unavailable()


# Metrics that read features


@dataclass(frozen=True)
class VideoInputs:
    """The inputs of a metric that are known before the first frame.

    Attributes:
        may_have_seams: False if it is already certain that no chunk boundaries will be declared.
    """

    prompt: str
    fps: float
    may_have_seams: bool = True


@dataclass(frozen=True)
class VideoFacts:
    """The metadata of a video. See `metrics.api.Accumulator.compute` for `seams`.

    In `shared`, a metric can leave results that it derived from the video's features, for other metrics to reuse.
    """

    prompt: str
    fps: float
    num_frames: int
    seams: tuple[int, ...] = ()
    shared: dict[object, Any] = field(default_factory=dict, init=False, repr=False, compare=False)

    @property
    def inputs(self) -> VideoInputs:
        """The argument of `FeatureReader.lacks_input` for this video."""
        return VideoInputs(self.prompt, self.fps, bool(self.seams))


class FeatureReader(ABC):
    """Base class of metrics that are computed from shared features. `begin` implements the `Metric` protocol."""

    info: ClassVar[MetricInfo]

    @cached_property
    def _networks(self) -> dict[Feature, LoadedFeature]:
        """Loaded networks by feature; empty until the first video."""
        return {}

    @abstractmethod
    def features(self) -> tuple[Feature, ...]:
        """Return the features this metric reads."""

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        """Return the features to compute for a video with this frame rate. Override it to sample frames by time."""
        return self.features()

    def lacks_input(self, inputs: VideoInputs) -> bool:
        """Return whether the score is undefined for any frames, as a CLIP score is without a prompt."""
        return False

    def select_features(self, inputs: VideoInputs) -> tuple[Feature, ...]:
        """Return the features to open for a video.

        A metric that lacks an input computes nothing. It keeps only its unavailable features, because opening one
        raises the error that names the missing weights.
        """
        features = self.features_at(inputs.fps)
        return tuple(filter(is_unavailable, features)) if self.lacks_input(inputs) else features

    @abstractmethod
    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        """Return the score. `tables` holds the arrays of each of the metric's features, unless it lacks an input."""

    @abstractmethod
    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Return the value on frames start <= i < stop; see `Metric.window`."""

    def open(self, feature: Feature, prompt: str) -> FeaturePass:
        """Return a fresh pass of one of the metric's features, loading its network the first time."""
        if feature not in self._networks:
            self._networks[feature] = feature.load()
        return self._networks[feature].begin(prompt)

    def begin(self, prompt: str, fps: float) -> _StandaloneAccumulator:
        """Return a fresh accumulator that computes its own passes; see `Metric.begin`."""
        return _StandaloneAccumulator(self, prompt, fps)


class _StandaloneAccumulator:
    """The accumulator of a metric that is used alone. `metrics.scoring.VideoScorer` shares the passes instead."""

    @torch_defaults()
    def __init__(self, metric: FeatureReader, prompt: str, fps: float) -> None:
        self._metric = metric
        self._prompt = prompt
        self._fps = fps
        self._num_frames = 0
        features = dict.fromkeys(metric.select_features(VideoInputs(prompt, fps)))
        self._passes = {feature: metric.open(feature, prompt) for feature in features}

    @torch_defaults()
    def update(self, frames: Frames) -> None:
        if not len(frames):
            return
        self._num_frames += len(frames)
        chunk = Chunk(np.ascontiguousarray(frames))
        for feature_pass in self._passes.values():
            chunk.feed(feature_pass)

    @torch_defaults()
    def compute(self, seams: Sequence[int] = ()) -> Score:
        tables = {feature: feature_pass.arrays() for feature, feature_pass in self._passes.items()}
        return self._metric.read(tables, VideoFacts(self._prompt, self._fps, self._num_frames, tuple(seams)))


# Optional helpers for writing a feature


class Loaded:
    """A ready-made `LoadedFeature`, so that a feature needs no class of its own for stage 2.

    `Feature.load` typically loads a network, and returns `Loaded(lambda prompt: MyPass(network))`.

    Args:
        start: Creates the pass for a video, given its prompt.
    """

    def __init__(self, start: Callable[[str], FeaturePass]) -> None:
        self._start = start

    def begin(self, prompt: str) -> FeaturePass:
        return self._start(prompt)


class PreparingPass(ABC):
    """Base class of a `FeaturePass` that splits `update` into two steps, so that they can overlap.

    While `take` runs the network on one chunk, another thread can already `prepare` the next. A subclass also
    implements `arrays`.
    """

    @abstractmethod
    def prepare(self, frames: Frames) -> Any:
        """Preprocess the next frames for `take`, without modifying them. Called in order, from any thread."""

    @abstractmethod
    def take(self, prepared: Any) -> None:
        """Process a result of `prepare`. Results arrive in the order of the frames."""

    def update(self, frames: Frames) -> None:
        self.take(self.prepare(frames))


class FramePass(PreparingPass):
    """A ready-made `FeaturePass` that runs a network on every frame, and stacks the outputs into one array.

    The batch size is fixed, because it can affect a network's floating-point rounding.

    Args:
        name: The key of the output array.
        run: Maps a preprocessed batch to one row per frame.
        batch: The batch size. The last batch may be smaller.
        empty: The shape of the output for a video without frames.
        prepared: Preprocesses a batch of frames for `run`. It may be called from another thread.
        device: The device of the network. If it can prepare its own input, `prepared` receives tensors there.
    """

    def __init__(
        self,
        name: str,
        run: Callable[[Any], Tensor],
        batch: int,
        empty: tuple[int, ...] = (0,),
        prepared: Callable[[AnyFrames], Any] = lambda frames: frames,
        device: str = "",
    ) -> None:
        self.frames_device = choose_frames_device(device) if device else ""
        self._name = name
        self._run = run
        self._empty_shape = empty
        self._preprocess = prepared
        self._buffer = FrameBuffer(max(batch, MIN_GPU_BATCH) if self.frames_device else batch)
        self._rows = DeviceRows()

    def prepare(self, frames: AnyFrames) -> list[Any]:
        return [self._preprocess(batch) for batch in self._buffer.push(upload(frames, self.frames_device))]

    def take(self, prepared: Iterable[Any]) -> None:
        for batch in prepared:
            self._rows.append(self._run(batch))

    def finish(self) -> DeviceRows:
        self.take(self._preprocess(batch) for batch in self._buffer.rest())
        return self._rows

    def arrays(self) -> Arrays:
        return {self._name: self.finish().array(self._empty_shape)}


@runtime_checkable
class DefersFetching(Protocol):
    """A pass that can end without waiting for its GPU, so that the passes of many clips need only one transfer."""

    def finish(self) -> DeviceRows:
        """Process and release the buffered frames, and return the results. `arrays` may follow at any later time."""


@runtime_checkable
class SharesWork(Protocol):
    """A pass or accumulator with expensive intermediate results that other metrics of the same video can reuse."""

    def share(self, shared: dict[object, Any]) -> None:
        """Look up or register the intermediate results in a dictionary. Called before the first frame."""


class FrameBuffer:
    """Regroups a stream of frames into fixed-size batches, so that results do not depend on the chunk sizes."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._held: list[Any] = []
        self._count = 0

    def push(self, frames: AnyFrames) -> list[Any]:
        """Add frames and return the completed batches [size, H, W, 3]. Leftover frames are copied and buffered."""
        batches = []
        while len(frames):
            taken = frames[: self._size - self._count]
            self._held.append(taken)
            self._count += len(taken)
            frames = frames[len(taken) :]
            if self._count == self._size:
                batches.append(self._join())
        if self._held and isinstance(self._held[-1], np.ndarray):
            self._held[-1] = self._held[-1].copy()  # The caller may reuse its array.
        return batches

    def rest(self) -> list[Any]:
        """Return the last, shorter batch, if there is one."""
        return [self._join()] if self._held else []

    def _join(self) -> Any:
        held, self._held, self._count = self._held, [], 0
        if len(held) == 1:
            return held[0]
        if isinstance(held[0], np.ndarray):
            return np.concatenate(held)
        import torch

        return torch.cat(held)


def iter_batches(chunks: Iterable[Frames], size: int) -> Iterator[Frames]:
    """Regroup chunks of frames into batches of `size` frames. The last batch may be smaller."""
    buffer = FrameBuffer(size)
    for frames in chunks:
        yield from buffer.push(frames)
    yield from buffer.rest()


def to_json_list(values: NDArray[Any]) -> list[float | None]:
    """Convert an array to a list of floats, with None in place of NaN and infinity."""
    return [float(value) if np.isfinite(value) else None for value in values]
