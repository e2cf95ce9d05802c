"""Keep a marked mean from looking equal to the mean of a rival without that mark.

Three fields of `TableRow` can make a mean bold:

- `leads`, in a report without Table 1: the model has or shares a significant lead.
- `marks`, in a report with Table 1: its exact mean is the best.
- `first_places`, in the columns of Table 1: its rounded mean is the best, or ties with the best.
"""

from collections.abc import Sequence
from dataclasses import replace
from itertools import combinations

import pandas as pd

from bench.analysis.leaderboard.places import select_competitors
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
    table_1_columns = []
    if any(row.is_in_table_1 for row in rows):
        table_1_columns = [column for column in columns if column.name in TABLE_1]
    other_columns = [column for column in columns if column not in table_1_columns]
    return _add_first_places(_add_decimals(rows, other_columns), table_1_columns, comparisons)


def _add_decimals(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> list[TableRow]:
    marked = [column.name for column in columns if any(_get_printed_mark(row, column.name) for row in rows)]
    decimals = {name: _separate_marks(rows, name) for name in marked}
    return [replace(row, decimals={**row.decimals, **decimals}) for row in rows]


def _add_first_places(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> tuple[TableRow, ...]:
    first_places: dict[str, set[str]] = {row.method: set() for row in rows}
    for column in columns:
        places = select_competitors(rows, column, comparisons)
        for method in places.losses:
            if places.get_place(method) == 1:
                first_places[method].add(column.name)
    return tuple(replace(row, first_places=frozenset(first_places[row.method])) for row in rows)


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
