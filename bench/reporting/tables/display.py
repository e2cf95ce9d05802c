"""Arrange a report for the page, for papers and for figures: its titles, its order and its main columns."""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from bench._system.console import to_one_line
from bench._system.shortening import shorten_titles
from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.analysis.ranking.rows import has_any_mean
from bench.analysis.titles import with_display_title
from bench.report_content.sections.main_columns import omit_diagnostics
from bench.report_content.sections.report import MainTable, Report
from metrics.api import MetricInfo
from metrics.cards import apply_card

MAX_MAIN_COLUMNS = 8
"""Number of metrics that fit side by side on a laptop screen."""

MAX_TITLE_LENGTH = 72
"""A figure abbreviates a title with more characters, and wraps shorter ones."""


def arrange_for_display(report: Report) -> Report:
    """Return the report with descriptive titles, and with the models in the order of its scorecard."""
    columns = [with_display_title(column) for column in order_columns(report)]
    rows = report.ordered_rows
    methods = [row.method for row in rows]
    stability = sorted(report.stability, key=lambda model: methods.index(model.row.method))
    return replace(report, columns=tuple(columns), rows=rows, stability=tuple(stability), original=report)


def order_columns(report: Report) -> list[MetricInfo]:
    """Return the columns as people read them. A scorecard's start with the time to failure, unless the user chose."""
    if report.main_table is MainTable.STABILITY and not report.has_column_order:
        return sorted(report.columns, key=lambda column: (column in report.drift_columns, _get_column_position(column)))
    return list(report.columns)


def arrange_for_figures(report: Report) -> Report:
    """Return the report with the order and the titles that the figures show."""
    return with_distinct_titles(label_toy_models(arrange_for_display(report)))


def label_toy_models(report: Report) -> Report:
    """Prefix the titles of toy models with "toy", because figures and tables get shared on their own."""
    rows = (replace(row, title=f"toy {row.title}") if row.is_toy else row for row in report.rows)
    return replace(report, rows=tuple(rows), original=report)


def with_distinct_titles(report: Report) -> Report:
    """Return the report with titles that fit into a figure. Models with the same title also get their names."""
    titles = [to_one_line(row.title) for row in report.rows]
    counts = Counter(titles)
    for index, row in enumerate(report.rows):
        if counts[titles[index]] > 1:
            titles[index] += f" [{row.method}]"
    short_titles = shorten_titles(titles, MAX_TITLE_LENGTH)
    rows = [replace(row, title=title) for row, title in zip(report.rows, short_titles, strict=True)]
    return replace(report, rows=tuple(rows))


def _get_column_position(column: MetricInfo) -> float:
    position = apply_card(column).position
    return math.inf if position is None else position


def select_scored_columns(report: Report) -> tuple[MetricInfo, ...]:
    """Return the columns in which at least one model has a value, or all columns if there is no such column."""
    scored = tuple(column for column in report.columns if has_any_mean(report.rows, column))
    return scored or report.columns


def split_columns(report: Report) -> tuple[Sequence[MetricInfo], Sequence[MetricInfo]]:
    """Return the scored columns of the main table, and the others. Columns that the user chose stay together."""
    scored = select_scored_columns(report)
    main = list(scored)
    if report.has_column_order:
        return main, ()
    if report.main_table is MainTable.TABLE_1:
        main = [column for column in scored if column.name in TABLE_1]
    elif len(scored) > MAX_MAIN_COLUMNS:
        main = omit_diagnostics(scored)
    return main, [column for column in scored if column not in main]
