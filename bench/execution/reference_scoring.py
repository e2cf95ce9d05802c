"""Score a video against its reference video, to measure how far a modified model deviates from the original.

Both videos are read from the store. Each score records which reference video it was computed against, so that it is
computed again when that video changes. `bench.inputs.reference_matching` decides which videos are pairs.
"""

import threading
from collections.abc import Generator, Iterable, Mapping
from concurrent.futures import CancelledError
from contextlib import closing
from dataclasses import replace
from functools import partial

from bench.config.catalog import Catalog
from bench.config.settings import construct, require_secrets, score_settings, with_local_weights
from bench.errors import (
    BenchError,
    MetricFailure,
    TransientStorageError,
    describe_exception,
    format_traceback,
    wrap_errors,
)
from bench.execution.scorer import MISSING_WEIGHTS_ERRORS
from bench.failures.causes import find_cause, has_broken_gpu_context
from bench.failures.policy import GPU_FAULTS
from bench.identity.plugin_files import Identity
from bench.inputs.reference_comparison import DecodedVideo, compare, read_aligned, reference_identity
from bench.planning.grid import Grid
from bench.planning.task import Outcome, Task
from bench.store.cell import Cell
from bench.store.records import Record, StoredScore
from bench.store.score_validation import validate_score
from bench.store.store import Store
from generators.api import Frames
from metrics.errors import explain_missing_packages
from metrics.reference.fidelity import Fidelity


class PairScorer:
    """Compares pairs of videos, and keeps the metrics loaded from one pair to the next."""

    def __init__(self, grid: Grid, catalog: Catalog, store: Store) -> None:
        self._grid = grid
        self._catalog = catalog
        self._store = store
        self._metrics: dict[str, Fidelity] = {}
        self._identities: dict[str, Identity] = {}
        self._skip_reasons: dict[str, str] = {}

    def load(self, names: Iterable[str]) -> None:
        """Load metrics with their networks. A metric whose weights are missing is skipped later."""
        weights_dir = self._grid.profile.run.weights_dir
        for name in set(names) - self._metrics.keys() - self._skip_reasons.keys():
            cls = self._catalog.metrics[name].cls
            identity = self._identities[name] = Identity(cls, self._grid.metrics[name], weights_dir)
            identity.start()
            try:
                settings = with_local_weights(name, self._grid.metrics[name], weights_dir)
                with identity.activate(), explain_missing_packages(name):
                    require_secrets(name, settings)
                    metric: Fidelity = construct(cls, settings, name)
                    metric.beside(None, 1.0)  # Starting a comparison loads the network.
                self._metrics[name] = metric
            except MISSING_WEIGHTS_ERRORS as missing:
                self._skip_reasons[name] = str(missing)

    def run(self, task: Task) -> Outcome:
        """Compare the pair of a task and store its scores."""
        record = self._store.find(task.cell)
        if record is None:
            return Outcome(task, "failed", "the video's record was deleted while the command ran")
        scores = self._load_and_score(record, task)
        save_scores(task.cell, scores, self._store)
        failures = tuple(filter(None, (score.find_failure() for score in scores.values())))
        return Outcome(task, "ok", scoring_failures=failures, breaks_worker=has_broken_gpu_context())

    def _load_and_score(self, record: Record, task: Task) -> dict[str, StoredScore]:
        """Return the scores of a pair. If the GPU has no room for a network, they fail, and another GPU can try."""
        assert task.reference is not None
        try:
            self.load(task.stale)
        except RuntimeError as error:
            if (cause := find_cause(error)) not in GPU_FAULTS:
                raise
            reference = reference_identity(task.reference)
            empty = {name: self.empty_score(name, reference) for name in task.stale}
            reason = describe_exception(error)
            return {name: replace(score, status="failed", reason=reason, cause=cause) for name, score in empty.items()}
        return self.score(record, task, threading.Event())

    def score(self, record: Record, task: Task, stop: threading.Event) -> dict[str, StoredScore]:
        """Score a pair with the metrics that `load` has loaded. Once `stop` is set, return only the finished scores."""
        reference = task.reference
        assert reference is not None
        with self._store.temporary_video(record), self._store.temporary_video(reference):
            return self._score_metrics(record, reference, task.stale, stop)

    def _score_metrics(
        self, record: Record, reference: Record, names: Iterable[str], stop: threading.Event
    ) -> dict[str, StoredScore]:
        scores = {}
        conversion = self._grid.profile.run.color_conversion if record.source or reference.source else "exact"
        read = partial(self._store.frames, color_conversion=conversion)
        for name in names:
            empty = self.empty_score(name, reference_identity(reference), conversion)
            if name in self._skip_reasons:
                scores[name] = replace(empty, status="skipped", reason=self._skip_reasons[name])
                continue
            video = DecodedVideo(record, _until_stopped(read_aligned(record, reference, read), stop))
            reference_video = DecodedVideo(reference, read(reference))
            try:
                with self._identities[name].activate(), wrap_errors(MetricFailure, name, passing=(CancelledError,)):
                    score = compare(self._metrics[name], video, reference_video)
                    scores[name] = empty.with_score(validate_score(score, name))
            except CancelledError:
                break
            except TransientStorageError:
                raise
            except BenchError as error:
                failed = replace(empty, status="failed", reason=str(error), traceback=format_traceback(error))
                scores[name] = replace(failed, cause=find_cause(error.__cause__))
            scores[name] = replace(scores[name], fingerprints=self._identities[name].get_fingerprints())
        return scores

    def empty_score(self, name: str, reference: str, color_conversion: str = "exact") -> StoredScore:
        """Return a score without a value, with the metric's version and settings."""
        metric = self._catalog.metrics[name]
        return StoredScore(
            None,
            version=metric.info.version,
            settings=score_settings(metric, self._grid.metrics[name], color_conversion),
            profile=self._grid.profile.name,
            reference=reference,
        )


def _until_stopped(chunks: Generator[Frames], stop: threading.Event) -> Generator[Frames]:
    """Yield chunks of frames, and raise CancelledError once `stop` is set."""
    with closing(chunks):
        for chunk in chunks:
            if stop.is_set():
                raise CancelledError
            yield chunk


def save_scores(cell: Cell, scores: Mapping[str, StoredScore], store: Store) -> None:
    """Add scores to the record of a video."""
    with store.lock(cell, wait=True):
        if scores and (record := store.find(cell)) is not None:
            store.save_changes(record.with_scores(scores), record)
