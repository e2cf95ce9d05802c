"""Arrange a report for the page, the terminal and papers. Data files keep the stored titles and row order."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace

from bench.analysis.leaderboard.columns import GUARD_METRICS, STABILITY_METRICS, STABLE_TIME, display_title
from bench.analysis.leaderboard.flags import Flag
from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.rows import BLOCKS, TableRow
from bench.analysis.temporal.stability import ModelStability
from metrics.api import MetricInfo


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


def order_survival_curves(report: Report) -> list[ModelStability]:
    """Return the models in the order of the survival chart, which is the user's order if there is one.

    The chart and the headline give each model's median onset, so the earliest median comes last. The score table is
    sorted by the mean instead, which one lasting video can raise considerably.
    """
    if report.has_row_order:
        positions = {row.method: position for position, row in enumerate(report.rows)}
        return sorted(report.stability, key=lambda model: positions[model.row.method])

    def rank(model: ModelStability) -> tuple[int, bool, float]:
        median = math.inf if model.median_seconds is None else model.median_seconds
        return BLOCKS.index(model.row.block), model.is_static, -median

    return sorted(report.stability, key=rank)


def select_scored_columns(report: Report) -> tuple[MetricInfo, ...]:
    """Return the columns in which at least one model has a value, or all columns if there is no such column."""
    rows = report.rows
    scored = tuple(column for column in report.columns if any(row.scores[column.name].mean is not None for row in rows))
    return scored or report.columns


def find_shared_flags(rows: Sequence[TableRow]) -> list[Flag]:
    """Return the flags that every model with videos has. A table states these once instead of in every row."""
    first, *others = [row.flags for row in rows if row.ok] or [()]
    return [flag for flag in first if others and all(flag in flags for flags in others)]


def find_lower_bounds(report: Report) -> set[str]:
    """Return the models whose mean stable time is a lower bound, because a video ends before it degrades."""
    return {model.row.method for model in report.stability if len(model.onsets) < len(model.videos)}


def _drop_guard_marks(row: TableRow) -> TableRow:
    marks = {column: mark for column, mark in row.marks.items() if column not in GUARD_METRICS}
    return replace(row, marks=marks, tied=row.tied - GUARD_METRICS)
