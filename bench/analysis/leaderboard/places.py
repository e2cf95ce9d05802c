"""The places of the models in a column of Table 1. Both its marks and its sentence come from them."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import pandas as pd

from bench.analysis.ranking.marks import rank_models
from bench.analysis.ranking.precision import round_value
from bench.analysis.ranking.rows import TableRow
from bench.analysis.sentences.names import format_ordinal
from metrics.api import MetricInfo

MARKS_BY_PLACE = {1: "best", 2: "second"}


@dataclass(frozen=True)
class Places:
    """The competitors in one column.

    Attributes:
        column: The column.
        losses: Their means with the printed digits, by method, negated if higher is better. Empty if the column has no
            best mean. See `Ranking.best`.
    """

    column: MetricInfo
    losses: Mapping[str, float]

    def get_place(self, method: str) -> int:
        """Return one more than the number of better competitors."""
        return 1 + sum(loss < self.losses[method] for loss in self.losses.values())

    def format_place(self, method: str) -> str:
        """Return a phrase such as "joint 1st in SCuts"."""
        place = f"{format_ordinal(self.get_place(method))} in {self.column.title}"
        is_shared = list(self.losses.values()).count(self.losses[method]) > 1
        return f"joint {place}" if is_shared else place


def get_sign(column: MetricInfo) -> float:
    """Return the factor that turns a score into a loss, for which lower is better."""
    return -1.0 if column.better == "higher" else 1.0


def round_as_printed(row: TableRow, columns: Sequence[MetricInfo]) -> TableRow:
    """Return a row whose means in these columns have only their printed digits. Means that look equal must tie."""
    scores = dict(row.scores)
    for column in columns:
        summary = scores[column.name]
        if summary.mean is not None:
            scores[column.name] = replace(summary, mean=round_value(summary.mean, row.decimals.get(column.name, 0)))
    return replace(row, scores=scores)


def select_competitors(rows: Sequence[TableRow], column: MetricInfo, comparisons: pd.DataFrame) -> Places:
    """Return the places of the ranked models above the rule that have enough comparable scores in a column."""
    above_rule = [round_as_printed(row, [column]) for row in rows if not row.is_below_rule]
    ranking = rank_models(above_rule, column, comparisons)
    if not ranking.best:
        return Places(column, {})
    return Places(column, {method: get_sign(column) * mean for method, mean in ranking.order})


def mark_places(row: TableRow, columns: Sequence[Places]) -> TableRow:
    """Return a row with the marks of its places. These replace the marks of the exact means, which data files keep."""
    marks = dict(row.marks)
    for places in columns:
        marks.pop(places.column.name, None)
        if row.method in places.losses and (mark := MARKS_BY_PLACE.get(places.get_place(row.method))):
            marks[places.column.name] = mark
    return replace(row, marks=marks)
