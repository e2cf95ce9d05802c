"""Scores and reports for the tests of ranks, flags, verdicts and notes."""

from collections.abc import Sequence
from dataclasses import replace

from bench.analysis.exclusions import Cause, Exclusion, Level
from bench.analysis.ranking.rows import TableRow
from bench.report_content.sections.report import Report
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.support.reports import make_report, report_from_scores


def find_row(data: Report, method: str) -> TableRow:
    return next(row for row in data.rows if row.method == method)


GROUPS = {"still": "floor", "pan": "floor", "truth": "ceiling"}
FAR = {
    "svd": [50.0 + i for i in range(12)],
    "seine": [10.0 + i for i in range(12)],
    "opensora": [10.2 + i + (-1) ** i for i in range(12)],
    "pan": [1.0] * 12,
    "truth": [0.5] * 12,
}


def with_metrics(data: Report, further: dict[str, dict[str, Sequence[float]]]) -> Report:
    """Build findings with additional lower-is-better metrics, from values by metric and method."""
    columns = tuple(MetricInfo(name, name.title(), "px", "lower", "1") for name in further)
    records = [
        replace(
            r,
            scores={
                **r.scores,
                **{
                    name: StoredScore(own[r.method][int(r.prompt.id[1:])], version="1") for name, own in further.items()
                },
            },
        )
        for r in data.results.records
    ]
    return make_report(replace(data.info, metrics=(*data.columns, *columns)), records)


def with_other_settings(**changes: object) -> Report:
    """Three models and a trivial baseline. SEINE and the baseline differ as given by `changes`, and score best."""
    data = report_from_scores(
        {"svd": [5.0] * 8, "opensora": [6.0] * 8, "seine": [0.5] * 8, "pan": [0.1] * 8}, GROUPS, checked=True
    )
    info, records = data.info, list(data.results.records)
    settings: dict[str, object] = {"flow": "mini", "size": 128}
    score = {r.key: replace(r.scores["mawe"], settings=settings) for r in records}
    records = [replace(r, height=64, width=64, scores={**r.scores, "mawe": score[r.key]}) for r in records]
    for number, r in enumerate(records):
        if r.method in ("seine", "pan"):
            other = replace(score[r.key], settings={**settings, **{k: v for k, v in changes.items() if k == "size"}})
            frames = {name: value for name, value in changes.items() if name != "size"}
            records[number] = replace(r, scores={**r.scores, "mawe": other}, **frames)  # type: ignore[arg-type]
    return make_report(info, records, sort="mawe")


def exclude(method, cause=Cause.OTHER_SETTINGS, level=Level.NOT_COMPARED, columns=None, reason=""):
    """Return the value of `TableRow.exclusions` for one exclusion."""
    return (Exclusion(cause, level, frozenset([method]), reason, columns and frozenset(columns)),)


def list_uncompared(row):
    """Return the columns of a row in which it is not compared."""
    return {column for column in row.scores if not row.is_compared_on(column)}
