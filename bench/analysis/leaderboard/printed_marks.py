"""Keep a marked mean from looking equal to the mean of a rival without that mark."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import combinations

import pandas as pd

from bench.analysis.leaderboard.places import select_competitors
from bench.analysis.metric_names import is_derived_formula
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.ranking.precision import widen_decimals
from bench.analysis.ranking.rows import TableRow
from metrics.api import MetricInfo


def match_marks_and_digits(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> tuple[TableRow, ...]:
    """Return the rows with as many decimals as their marks need.

    The columns of Table 1 keep their decimals, because that table ranks the printed means. Instead, the other tables
    print all of its joint winners in bold.
    """
    has_table_1 = any(row.is_in_table_1 for row in rows)
    decimals, winners = {}, {}
    for column in columns:
        if not any(_get_printed_mark(row, column.name) for row in rows):
            continue
        if has_table_1 and (column.name in TABLE_1 or is_derived_formula(column)):
            places = select_competitors(rows, column, comparisons)
            winners[column.name] = {method for method in places.losses if places.get_place(method) == 1}
        else:
            decimals[column.name] = _separate_marks(rows, column.name)
    matched = []
    for row in rows:
        first_places = frozenset(name for name, methods in winners.items() if row.method in methods)
        matched.append(replace(row, decimals={**row.decimals, **decimals}, first_places=first_places))
    return tuple(matched)


def _separate_marks(rows: Sequence[TableRow], column: str) -> int:
    """Return the decimals at which models with different marks have different means."""
    pairs = []
    for row, rival in combinations([row for row in rows if row.is_model], 2):
        mean, rival_mean = row.scores[column].mean, rival.scores[column].mean
        marks_differ = _get_printed_mark(row, column) != _get_printed_mark(rival, column)
        if marks_differ and mean is not None and rival_mean is not None:
            pairs.append((mean, rival_mean))
    return widen_decimals(rows[0].decimals[column], pairs)


def _get_printed_mark(row: TableRow, column: str) -> str:
    if row.is_in_table_1:
        return row.marks.get(column, "")
    return "best" if column in row.leads else ""
