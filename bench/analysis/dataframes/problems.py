"""List the videos and scores that have no result, with the reasons."""

from __future__ import annotations

from collections.abc import Iterator

from bench.analysis.leaderboard.report import Report
from bench.analysis.temporal.windows import column_name
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.aggregation.drift import DRIFTS, why_undefined


def list_missing_results(report: Report) -> dict[tuple[str, str, str, str], list[str]]:
    """Return the prompts without a result, grouped by (method, "video" or column name, status, reason)."""
    missing: dict[tuple[str, str, str, str], list[str]] = {}
    for record in report.results.sources.records:
        prompt = f"{record.prompt.id}, seed {record.seed}" if record.seed else record.prompt.id
        for item, status, reason in _missing_results(record, report):
            missing.setdefault((record.method, item, status, reason), []).append(prompt)
    return missing


def _missing_results(record: Record, report: Report) -> Iterator[tuple[str, str, str]]:
    if record.status != "ok":
        yield "video", record.status, record.reason
        return
    values = report.values[record.key]
    reading = report.reading
    for name, score in record.scores.items():
        if score.value is None:
            yield name, "undefined" if score.status == "ok" else score.status, score.reason
        if reading in DRIFTS and values.get(column := column_name(name, reading), 0.0) is None:
            undefined_reason = why_undefined(DRIFTS[reading], record.num_frames, stated_rate(record))
            yield column, "undefined", f"{name} has no drift by {reading}: {undefined_reason}"
