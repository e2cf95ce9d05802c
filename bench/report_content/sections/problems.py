"""List the videos and scores that have no result, for the table "Missing results" of the report.

Videos that lack the same result for the same reason share an entry. For example, two failed videos and one undefined
score of a model give:

    MissingResult("ours", "video", "failed", "out of memory"): ["p001", "p002, seed 1"]
    MissingResult("ours", "mawe", "undefined", "nothing moves"): ["p003"]
"""

from collections.abc import Iterator
from typing import NamedTuple

from bench.analysis.temporal.windows import column_name, column_reading
from bench.report_content.sections.report import Report
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.aggregation.drift import DRIFTS, why_undefined


class MissingResult(NamedTuple):
    """A result that a model lacks. `item` is "video", or the name of a table column."""

    method: str
    item: str
    status: str
    reason: str


def list_missing_results(report: Report) -> dict[MissingResult, list[str]]:
    """Return the prompts for which each result is missing."""
    prompts: dict[MissingResult, list[str]] = {}
    for record in report.results.sources.records:
        prompt = f"{record.prompt.id}, seed {record.seed}" if record.seed else record.prompt.id
        for missing in _find_missing_results(record, report):
            prompts.setdefault(missing, []).append(prompt)
    return prompts


def _find_missing_results(record: Record, report: Report) -> Iterator[MissingResult]:
    if record.status != "ok":
        yield MissingResult(record.method, "video", record.status, record.reason)
        return
    undefined_columns = {column for column, value in report.values[record.key].items() if value is None}
    reading = column_reading(report.drift.info.name) if report.drift else report.reading
    for metric, score in record.scores.items():
        if score.value is None:
            status = "undefined" if score.status == "ok" else score.status
            yield MissingResult(record.method, metric, status, score.reason)
        # In a table of drifts, a video can have a score but be too short for the drift's windows.
        column = column_name(metric, reading)
        if reading in DRIFTS and column in undefined_columns:
            cause = why_undefined(DRIFTS[reading], record.num_frames, stated_rate(record))
            reason = f"{metric} has no drift by {reading}: {cause}"
            yield MissingResult(record.method, column, "undefined", reason)
