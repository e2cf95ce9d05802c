"""Say which kinds of failure the time to failure covers, if the stored scores do not allow all of them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from bench._system.console import join_words
from bench.analysis.metric_names import TIME_TO_FAILURE
from bench.store.records import Record
from metrics.failures.rules import FAILURE_KINDS
from metrics.failures.time_to_failure import read_checks


def describe_checks(records: Sequence[Record]) -> str:
    """Name the checks that count and those that do not. "" if all count, or if there is no time to failure."""
    checked = [record for record in records if read_checks(record.scores.get(TIME_TO_FAILURE.name))]
    if not checked:
        return ""
    checks = read_checks(checked[0].scores[TIME_TO_FAILURE.name])  # They are the same for every video.
    missing = [name for name in FAILURE_KINDS if name not in checks]
    if not missing:
        return ""
    return (
        f"Time to failure counts only {_name_kinds(checks)}. "
        f"To check every video for {_name_kinds(missing)}, score the videos again with the default metrics."
    )


def _name_kinds(names: Iterable[str]) -> str:
    return join_words([FAILURE_KINDS[name].noun for name in names])
