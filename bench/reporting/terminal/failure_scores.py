"""Add the time to failure to the output of `score`, without holding the series of all videos in memory."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from bench.analysis.metric_names import TIME_TO_FAILURE
from bench.analysis.records.time_to_failure import add_time_to_failure
from bench.analysis.temporal.failures import read_checks
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo


def with_failure_scores(
    records: Sequence[Record], metrics: Sequence[MetricInfo], read_full_records: Callable[[], Iterable[Record]]
) -> tuple[Sequence[Record], Sequence[MetricInfo]]:
    """Return the records and the metrics with the time to failure as the first metric, if the scores allow it.

    Args:
        records: The records, which need no series.
        metrics: The metrics to print.
        read_full_records: Yields the same records with their series.
    """
    name = TIME_TO_FAILURE.name
    if any(name in record.scores for record in records):  # A plugin has this name.
        return records, metrics
    scores = {}
    examples = {}  # One video for each combination of checks and metrics.
    for record in read_full_records():
        scores[record.key] = _score_among(record, ())
        if record.status == "ok" and not record.broken:
            examples[read_checks(scores[record.key]), frozenset(record.scores)] = record
    if not any(scores.values()):
        return records, metrics
    if len(examples) > 1:  # As in a report, only the checks that all videos allow count.
        scores = {record.key: _score_among(record, examples.values()) for record in read_full_records()}
    extended = []
    for record in records:
        score = scores.get(record.key)
        extended.append(record if score is None else replace(record, scores={**record.scores, name: score}))
    return extended, (TIME_TO_FAILURE, *metrics)


def _score_among(record: Record, others: Iterable[Record]) -> StoredScore | None:
    """Return the time to failure that a video has in a table with some other videos."""
    _, extended = add_time_to_failure((), (record, *others))
    return extended[0].scores.get(TIME_TO_FAILURE.name)
