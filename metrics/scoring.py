"""Scoring of a video with several metrics in one pass. Features that metrics share are computed once."""

import time
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import closing, contextmanager
from typing import Any

import numpy as np

from metrics.api import Accumulator, Frames, Metric, Score
from metrics.decoding.prefetch import read_ahead
from metrics.errors import WeightsError, explain_missing_packages
from metrics.features.base import (
    Arrays,
    Feature,
    FeaturePass,
    FeatureReader,
    PreparingPass,
    SharesWork,
    VideoFacts,
    VideoInputs,
)
from metrics.features.preprocessing import Chunk, get_frames_device
from metrics.runtime.precision import torch_defaults
from metrics.runtime.threads import count_cores

PreparedInputs = Mapping[Feature, Future[Any]]
"""The pending preprocessing results for one chunk of frames, by feature."""

PREPROCESSING_THREADS = 2
"""Maximum number of threads that preprocess frames. Two keep up with one decoding thread."""


class VideoScorer:
    """A scorer that runs several metrics on one video. Metrics load their weights on first use.

    Args:
        metrics: The metrics, by the name under which their scores are returned.
        prompt: The video's prompt. May be empty.
        fps: The video's frame rate.
        may_have_seams: False if `compute` will get no seams, so that nothing is computed for a metric that needs them.

    Attributes:
        seconds: Wall time per metric so far. A shared feature is charged to the first metric that uses it.
            Preprocessing in other threads counts only for the time spent waiting on it.
        tables: The arrays of each feature, filled by `compute`. Features inserted before `add` are not recomputed.
        failed: The metrics that are skipped from now on, because a subclass's `step` caught their error.
    """

    def __init__(self, metrics: Mapping[str, Metric], prompt: str, fps: float, *, may_have_seams: bool = True) -> None:
        self.seconds: dict[str, float] = defaultdict(float)
        self.failed: set[str] = set()
        self.tables: dict[Feature, Arrays] = {}
        self._inputs = VideoInputs(prompt, fps, may_have_seams)
        self._num_frames = 0
        self._metrics: dict[str, Metric] = {}
        self._accumulators: dict[str, Accumulator] = {}
        self._passes: dict[Feature, FeaturePass] = {}
        self._readers: dict[Feature, list[str]] = defaultdict(list)
        self._shared: dict[object, Any] = {}
        for name, metric in metrics.items():
            self.add(name, metric)

    def add(self, name: str, metric: Metric) -> None:
        """Add a metric before the first frame. A metric that raises, as for missing weights, is not added."""
        with self.step(name), explain_missing_packages(name):
            if isinstance(metric, FeatureReader):
                features = [feature for feature in metric.select_features(self._inputs) if feature not in self.tables]
                new = [feature for feature in features if feature not in self._passes]
                self._passes |= {feature: metric.open(feature, self._inputs.prompt) for feature in new}
                for feature in features:
                    self._readers[feature].append(name)
            else:
                self._accumulators[name] = metric.begin(self._inputs.prompt, self._inputs.fps)
            self._metrics[name] = metric
        for consumer in (*self._passes.values(), *self._accumulators.values()):
            if isinstance(consumer, SharesWork):
                consumer.share(self._shared)

    def add_all(self, metrics: Mapping[str, Metric | WeightsError]) -> dict[str, Score]:
        """Add the metrics whose weights are available, and return an undefined score for each of the others.

        Args:
            metrics: Metrics by name. A `WeightsError` takes the place of a metric whose weights are known to be
                missing.

        Raises:
            WeightsError: If the weights of all metrics are missing.
        """
        errors: dict[str, WeightsError] = {}
        for name, metric in metrics.items():
            try:
                if isinstance(metric, WeightsError):
                    raise metric
                self.add(name, metric)
            except WeightsError as error:
                errors[name] = error
        if errors and len(errors) == len(metrics):
            raise errors.popitem()[1]
        return {name: Score(None, reason=str(error)) for name, error in errors.items()}

    def read(self, chunks: Iterator[Frames]) -> int:
        """Process a whole video and return its frame count. Other threads decode and preprocess one chunk ahead."""
        with torch_defaults(), closing(read_ahead(self._prepare_ahead(chunks))) as ready:
            for frames, prepared in ready:
                self.update(frames, prepared)
        return self._num_frames

    def _prepare_ahead(self, chunks: Iterator[Frames]) -> Iterator[tuple[Frames, PreparedInputs]]:
        """Yield each chunk with its pending preprocessing, which starts once the previous chunk's has finished."""
        passes = {
            feature: pass_
            for feature, pass_ in self._passes.items()
            if isinstance(pass_, PreparingPass) and not get_frames_device(pass_)
        }
        pending: PreparedInputs = {}
        threads = max(1, min(PREPROCESSING_THREADS, count_cores() - 1))  # One core decodes.
        with ThreadPoolExecutor(threads) as executor:
            for frames in map(np.ascontiguousarray, chunks):
                wait(pending.values())
                pending = {feature: executor.submit(pass_.prepare, frames) for feature, pass_ in passes.items()}
                yield frames, pending

    def update(self, frames: Frames, prepared: PreparedInputs | None = None) -> None:
        """Process the next frames, using their preprocessing results if `prepared` is given."""
        if not len(frames):
            return
        self._num_frames += len(frames)
        chunk = Chunk(np.ascontiguousarray(frames))
        for feature, pass_ in self._active_passes():
            with self.step(*self._readers[feature]):
                if prepared and feature in prepared and isinstance(pass_, PreparingPass):
                    pass_.take(prepared[feature].result())
                else:
                    chunk.feed(pass_)
        for name, accumulator in self._accumulators.items():
            if name not in self.failed:
                with self.step(name):
                    if getattr(accumulator, "preserves_frames", False):
                        chunk.feed(accumulator)
                    else:  # Other metrics read the same frames.
                        accumulator.update(frames.copy())

    def compute(self, seams: Sequence[int] = ()) -> dict[str, Score]:
        """Return the score of every metric. Call this once. See `metrics.api.Accumulator.compute`."""
        for feature, pass_ in self._active_passes():
            with self.step(*self._readers[feature]):
                self.tables[feature] = pass_.arrays()
        video = VideoFacts(self._inputs.prompt, self._inputs.fps, self._num_frames, tuple(seams))
        scores = {}
        for name, metric in self._metrics.items():
            if name in self.failed:
                continue
            with self.step(name):
                if isinstance(metric, FeatureReader):
                    scores[name] = metric.read(self.tables, video)
                else:
                    scores[name] = self._accumulators[name].compute(seams)
        return scores

    @contextmanager
    def step(self, *names: str) -> Iterator[None]:
        """Wrap the work of a metric, or of a feature that several metrics share, and charge its time to the first.

        A subclass can catch exceptions here and add `names` to `failed`. The remaining metrics then continue.
        """
        start = time.perf_counter()
        try:
            with torch_defaults():
                yield
        finally:
            self.seconds[names[0]] += time.perf_counter() - start

    def _active_passes(self) -> Iterator[tuple[Feature, FeaturePass]]:
        """Yield the features that are needed by at least one metric that has not failed, with their passes."""
        return ((f, pass_) for f, pass_ in self._passes.items() if not self.failed.issuperset(self._readers[f]))
