"""Score a video against its reference video, to measure how far a modified model deviates from the original.

Both videos are read from the store. Each score records which reference video it was computed against, so that it is
computed again when that video changes. `bench.inputs.references` decides which videos are pairs.
"""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import CancelledError
from contextlib import closing
from dataclasses import replace
from typing import NamedTuple

from bench._system.console import log_message
from bench.config.catalog import Catalog
from bench.config.settings import construct, require_secrets, score_settings, with_local_weights
from bench.errors import BenchError, MetricFailure, TransientStorageError, format_traceback, wrap_errors
from bench.execution.contracts import validate_score
from bench.execution.scorer import MISSING_WEIGHTS_ERRORS
from bench.failures.causes import find_cause
from bench.identity.plugin import Identity
from bench.inputs.references import VideoIdentity, match_all_models
from bench.planning.grid import Grid
from bench.planning.task import Outcome, Task
from bench.store.cell import Cell
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from bench.store.store import Store
from generators.api import Frames
from metrics.api import AssumedFps, Score
from metrics.errors import explain_missing_packages
from metrics.reference.fidelity import Fidelity, Reference

NO_PARTNER = "none"
"""The value of `StoredScore.reference` if the reference model has no finished video to compare with."""


class DecodedVideo(NamedTuple):
    """A video's record, and its frames in chunks."""

    record: Record
    chunks: Generator[Frames, None, None]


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
        for name in set(names) - self._metrics.keys() - self._skip_reasons.keys():
            cls = self._catalog.metrics[name].cls
            identity = self._identities[name] = Identity(cls, self._grid.metrics[name])
            for warning in identity.start():
                log_message(f"warning: {warning}")
            try:
                settings = with_local_weights(name, self._grid.metrics[name], self._grid.profile.run.weights_dir)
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
        self.load(task.stale)
        save_scores(task.cell, self.score(record, task, threading.Event()), self._store)
        return Outcome(task, "ok")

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
        for name in names:
            empty = self.empty_score(name, reference_identity(reference), conversion)
            if name in self._skip_reasons:
                scores[name] = replace(empty, status="skipped", reason=self._skip_reasons[name])
                continue
            video = DecodedVideo(record, _until_stopped(self._store.frames(record, conversion), stop))
            reference_video = DecodedVideo(reference, self._store.frames(reference, conversion))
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


def _until_stopped(chunks: Generator[Frames, None, None], stop: threading.Event) -> Generator[Frames, None, None]:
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


def reference_identity(reference: Record) -> str:
    """Return `StoredScore.reference` for a score against this video."""
    revision = f" {reference.reader_revision}" if reference.reader_revision else ""
    return f"{reference.key} {reference.video_sha256}{revision}"


def compare(metric: Fidelity, video: DecodedVideo, reference: DecodedVideo) -> Score:
    """Score a video against its reference. Reading stops early if the videos turn out not to be comparable."""
    record, chunks = video
    reference_record, reference_chunks = reference
    fps = stated_rate(record) or AssumedFps(record.fps)
    reference_fps = stated_rate(reference_record) or None
    with closing(chunks), closing(reference_chunks):
        accumulator = metric.beside(Reference(reference_chunks, reference_fps), fps)  # `begin`, with a given reference
        for chunk in chunks:
            accumulator.update(chunk)
            if accumulator.refused:
                break
        return accumulator.compute()


def describe_uncompared(records: Iterable[Record], reference: str) -> Iterator[str]:
    """Explain why videos have no fidelity score although a reference is set. Yield one note per model and reason."""
    counts = Counter(
        (record.title, reason)
        for record in records
        for reason in {
            score.reason
            for score in record.scores.values()
            if score.reference and score.status == "ok" and score.value is None
        }
    )
    for (title, reason), count in sorted(counts.items()):
        videos = "1 video is" if count == 1 else f"{count} videos are"
        yield f"{title}: {videos} not compared with {reference}: {reason}."


def drop_outdated_scores(records: Sequence[Record], reference: str) -> tuple[list[Record], list[str]]:
    """Remove scores against reference videos that were since replaced, and return a note per affected model."""
    if not reference:
        return list(records), []
    current = {"", NO_PARTNER, *map(reference_identity, records)}
    outdated = {
        record.key for record in records if any(stored.reference not in current for stored in record.scores.values())
    }
    finished = [VideoIdentity.from_record(record) for record in records if record.status == "ok"]
    outdated &= match_all_models(finished, reference).keys()
    cleaned = [
        replace(record, scores={name: score for name, score in record.scores.items() if score.reference in current})
        if record.key in outdated
        else record
        for record in records
    ]
    titles = dict.fromkeys(record.title for record in records if record.key in outdated)
    advice = "Run `score` or `run` again with --reference"
    return cleaned, [
        f"{title}: scores against replaced videos of {reference} are omitted. {advice}." for title in titles
    ]
