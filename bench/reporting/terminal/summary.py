"""The short table that `run` and `report` print, with the same headline as the page. It needs no legend."""

from __future__ import annotations

from collections.abc import Sequence

from bench.analysis.leaderboard.report import Report, build_short_report
from bench.analysis.leaderboard.segments import build_segment_tables
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.sources import gather
from bench.analysis.results import Results
from bench.analysis.sentences.outcomes import parenthesize
from bench.analysis.titles import display_title
from bench.reporting.tables.display import arrange_for_display, select_scored_columns
from bench.reporting.tables.formatting import REFERENCE_TITLES, format_header, format_score, format_value
from bench.reporting.terminal.text_table import format_text_table
from bench.store.store import Store
from metrics.api import MetricInfo
from metrics.registry import BUILT_IN

TERMINAL_TABLE_FILE = "table1.txt"
"""File name of the table in the folder of a report."""

MAX_TERMINAL_COLUMNS = 8
"""Number of metrics that fit side by side in a terminal. The page shows all metrics."""


def format_run_summary(store: Store) -> str:
    """Return the table of everything in a results folder."""
    return format_summary(build_short_report(Results(gather([store]))))


def format_summary(report: Report) -> str:
    """Return the caveats, the table with its notes, and the headline, or "" if there is no metric or no video."""
    report = arrange_for_display(report)
    metrics = _choose_columns(select_scored_columns(report))
    if not metrics or not any(row.ok for row in report.rows):
        return ""
    visible_metrics = metrics[:MAX_TERMINAL_COLUMNS]
    columns = [
        ("model", *(row.title for row in report.rows)),
        *((format_header(metric), *(_format_score(row, metric) for row in report.rows)) for metric in visible_metrics),
        *_count_videos(report.rows),
    ]
    notes = _write_notes(report, visible_metrics)
    if any(notes):
        columns.append(("", *notes))
    lines = [*report.caveats, format_text_table(list(zip(*columns, strict=True)))]
    if hidden := len(metrics) - len(visible_metrics):
        lines.append(f"{hidden} more {'metric is' if hidden == 1 else 'metrics are'} in the report.")
    lines += [*report.unscored_notes, report.detector]
    blocks = ("\n".join(filter(None, lines)), _format_segments(report), "\n".join(report.headline))
    return "\n\n".join(filter(None, blocks))


def _format_segments(report: Report) -> str:
    """Return the first table per prompt segment, or "" if no prompt changes or no series were read."""
    table = next(iter(build_segment_tables(report.results)), None)
    if table is None:
        return ""
    rows = [
        (row.title, *(format_value(summary.mean, table.metric.unit) for summary in table.means[row.method]))
        for row in report.rows
        if row.ok
    ]
    return format_text_table([(f"{display_title(table.metric)} per prompt", *table.headers), *rows])


def _choose_columns(columns: Sequence[MetricInfo]) -> list[MetricInfo]:
    """Return the ranking metrics and the plugin metrics. Built-in diagnostics appear only if there are no others."""
    chosen = [column for column in columns if column.better != "neither" or column.name not in BUILT_IN]
    return chosen or list(columns)


def _format_score(row: TableRow, column: MetricInfo) -> str:
    cell = format_score(row, column)
    return " ".join(filter(None, (cell.bound, cell.number, f"({cell.count})" if cell.count else "")))


def _count_videos(rows: Sequence[TableRow]) -> list[tuple[str, ...]]:
    """Return the columns that count videos, omitting uninformative ones. `excluded` is failed plus skipped."""
    counts = {}
    if len({row.ok for row in rows}) > 1:
        counts["n"] = [row.ok for row in rows]
    if any(row.failed + row.skipped for row in rows):
        counts["excluded"] = [row.failed + row.skipped for row in rows]
    if any(row.pending for row in rows):
        counts["pending"] = [row.pending for row in rows]
    return [(title, *map(str, values)) for title, values in counts.items()]


def _write_notes(report: Report, columns: Sequence[MetricInfo]) -> list[str]:
    """Return the last column: each model's outcome, and the reason if it is not ranked or not compared."""
    outcomes = {
        method: verdict + parenthesize([detail.text for detail in details])
        for method, (verdict, details) in report.outcomes.items()
        if report.leads_with_stability
    }
    notes = []
    for row in report.rows:
        parts = [outcomes.get(row.method), REFERENCE_TITLES.get(row.block)]
        if row.own_start:
            parts.append("own first frames")
        if row.unranked and row.ok:
            parts.append(f"not ranked: {row.unranked}")
        elif titles := [
            column.title for column in columns if row.scores[column.name].n and not row.is_compared_on(column.name)
        ]:
            parts.append(f"not compared on {', '.join(titles)}")
        notes.append("; ".join(filter(None, parts)))
    return notes
