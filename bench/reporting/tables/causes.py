"""Name the cause of a time to failure in a table cell."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from bench.analysis.temporal.stability import read_record_stability
from bench.store.records import Record
from metrics.failures.rules import FAILURE_KINDS


def name_first_failure(record: Record) -> str:
    """Return the kind of a video's first failure, such as "reset", or "" if none was found."""
    video = read_record_stability(record) if record.status == "ok" else None
    if video is None or not video.cause:
        return ""
    return FAILURE_KINDS[video.cause].noun


def count_first_failures(records: Iterable[Record]) -> list[str]:
    """Return a phrase such as "reset in 9" for each kind of first failure in some videos, the most frequent first."""
    counts = Counter(filter(None, map(name_first_failure, records)))
    return [f"{cause} in {count}" for cause, count in counts.most_common()]
