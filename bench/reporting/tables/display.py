"""Arrange a report for the page and the terminal. Data files keep the stored titles and row order."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from bench.analysis.leaderboard.columns import GUARD_METRICS, STABILITY_METRICS, STABLE_TIME, display_title
from bench.analysis.leaderboard.flags import Flag
from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.rows import BLOCKS, TableRow


def arrange_for_display(report: Report) -> Report:
    """Return the report with descriptive titles and, unless an order is given, the longest-lasting models first."""
    columns = [replace(column, title=display_title(column)) for column in report.columns]
    if report.leads_with_stability and not report.has_column_order:
        column_order = {name: position for position, name in enumerate(STABILITY_METRICS)}
        columns.sort(key=lambda column: column_order.get(column.name, len(column_order)))
    rows = [_drop_guard_marks(row) for row in report.rows]
    if report.leads_with_stability and not report.has_row_order and STABLE_TIME in {c.name for c in columns}:
        row_order = {model.row.method: position for position, model in enumerate(report.stability)}
        rows.sort(key=lambda row: (BLOCKS.index(row.block), row_order.get(row.method, len(row_order))))
    return replace(report, columns=tuple(columns), rows=tuple(rows))


def find_shared_flags(rows: Sequence[TableRow]) -> list[Flag]:
    """Return the flags that every model with videos has. A table states these once instead of in every row."""
    first, *others = [row.flags for row in rows if row.ok] or [()]
    return [flag for flag in first if others and all(flag in flags for flags in others)]


def _drop_guard_marks(row: TableRow) -> TableRow:
    marks = {column: mark for column, mark in row.marks.items() if column not in GUARD_METRICS}
    return replace(row, marks=marks, tied=row.tied - GUARD_METRICS)
