"""Scores a video by several metrics in one pass; features that they share are computed once."""

from __future__ import annotations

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
from metrics.features.base import Arrays, Feature, FeaturePass, FeatureReader, PreparingPass, VideoFacts

__all__ = ["PREPROCESSING_THREADS", "PreparedInputs", "VideoScorer"]

PreparedInputs = Mapping[Feature, Future[Any]]
"""Work of other threads on the frames of one chunk, by feature."""

PREPROCESSING_THREADS = 2
"""Threads that prepare frames: as many as keep up with one that decodes them."""


class VideoScorer:
    """Scores one video by several metrics; loads the weights of those that are used for the first time.

    Args:
        metrics: by the name their scores are returned under.
        prompt: text the video was made from; may be empty.

    Attributes:
        seconds: wall time per metric so far. A shared feature counts for the first metric that reads it; what other
            threads prepare, for as long as it is waited for.
        tables: the arrays of every feature, once `compute` has run; those put here before `add` are not computed.
        failed: metrics that take no further part: those whose errors `step` has caught.
    """

    def __init__(self, metrics: Mapping[str, Metric], prompt: str, fps: float) -> None:
        self.seconds: dict[str, float] = defaultdict(float)
        self.failed: set[str] = set()
        self.tables: dict[Feature, Arrays] = {}
        self._prompt, self._fps, self._num_frames = prompt, fps, 0
        self._metrics: dict[str, Metric] = {}
        self._accumulators: dict[str, Accumulator] = {}
        self._passes: dict[Feature, FeaturePass] = {}
        self._readers: dict[Feature, list[str]] = defaultdict(list)
        for name, metric in metrics.items():
            self.add(name, metric)

    def add(self, name: str, metric: Metric) -> None:
        """Adds a metric before the first frames; one that raises here, for want of weights perhaps, is left out."""
        with self.step(name), explain_missing_packages(name):
            if isinstance(metric, FeatureReader):
                features = [feature for feature in metric.features_at(self._fps) if feature not in self.tables]
                new = [feature for feature in features if feature not in self._passes]
                self._passes |= {feature: metric.open(feature, self._prompt) for feature in new}
                for feature in features:
                    self._readers[feature].append(name)
            else:
                self._accumulators[name] = metric.begin(self._prompt, self._fps)
            self._metrics[name] = metric

    def add_all(self, metrics: Mapping[str, Metric | WeightsError]) -> dict[str, Score]:
        """Adds the metrics whose weights are here, and returns an undefined score of each other one.

        An error stands in place of a metric whose weights are known to be missing; it is raised where all lack theirs.
        """
        lacking: dict[str, WeightsError] = {}
        for name, metric in metrics.items():
            try:
                if isinstance(metric, WeightsError):
                    raise metric
                self.add(name, metric)
            except WeightsError as error:
                lacking[name] = error
        if lacking and len(lacking) == len(metrics):
            raise lacking.popitem()[1]
        return {name: Score(None, reason=str(error)) for name, error in lacking.items()}

    def read(self, chunks: Iterator[Frames]) -> int:
        """Takes all frames of a video, which other threads decode and prepare a chunk ahead; returns their number."""
        with closing(read_ahead(self._prepare_ahead(chunks))) as ready:
            for frames, prepared in ready:
                self.update(frames, prepared)
        return self._num_frames

    def _prepare_ahead(self, chunks: Iterator[Frames]) -> Iterator[tuple[Frames, PreparedInputs]]:
        """Yields each chunk with what is being prepared of it; that begins once the chunk before is prepared."""
        passes = {feature: pass_ for feature, pass_ in self._passes.items() if isinstance(pass_, PreparingPass)}
        begun: PreparedInputs = {}
        with ThreadPoolExecutor(PREPROCESSING_THREADS) as helpers:
            for frames in map(np.ascontiguousarray, chunks):
                wait(begun.values())
                begun = {feature: helpers.submit(pass_.prepare, frames) for feature, pass_ in passes.items()}
                yield frames, begun

    def update(self, frames: Frames, prepared: PreparedInputs | None = None) -> None:
        """Takes the next frames."""
        self._num_frames += len(frames)
        frames = np.ascontiguousarray(frames)
        for feature, pass_ in self._active_passes():
            with self.step(*self._readers[feature]):
                if prepared and isinstance(pass_, PreparingPass):
                    pass_.take(prepared[feature].result())
                else:
                    pass_.update(frames)
        for name, accumulator in self._accumulators.items():
            if name not in self.failed:
                with self.step(name):
                    # Other metrics read the same frames, so an accumulator that might modify them gets a copy.
                    accumulator.update(frames if getattr(accumulator, "preserves_frames", False) else frames.copy())

    def compute(self, seams: Sequence[int] = ()) -> dict[str, Score]:
        """Returns the score of every metric; called once, see `metrics.api.Accumulator.compute`."""
        for feature, pass_ in self._active_passes():
            with self.step(*self._readers[feature]):
                self.tables[feature] = pass_.arrays()
        video = VideoFacts(self._prompt, self._fps, self._num_frames, tuple(seams))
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
        """Runs code of a metric, or of a feature that several read, and counts its time for the first of them.

        A subclass may catch what it raises, and add these metrics to `failed`: the others go on.
        """
        begin = time.perf_counter()
        try:
            yield
        finally:
            self.seconds[names[0]] += time.perf_counter() - begin

    def _active_passes(self) -> Iterator[tuple[Feature, FeaturePass]]:
        """Yields the features that a metric still reads."""
        return ((f, pass_) for f, pass_ in self._passes.items() if not self.failed.issuperset(self._readers[f]))
