"""Rank the models on each metric, and mark the best means in the table.

Example:
    >>> is_same_mean(0.1 + 0.2, 0.3), is_same_mean(0.3, 0.31)
    (True, False)
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import pandas as pd

from bench.analysis.metric_names import GUARD_METRICS, is_stable_time
from bench.analysis.ranking.rows import BLOCKS, TableRow
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from metrics.api import MetricInfo

MAX_TIED_FRACTION = 0.5
"""If a larger fraction of the ranked models shares the best mean, none is marked as best."""


@dataclass(frozen=True)
class Ranking:
    """The ranking of the models on one metric.

    Attributes:
        order: (method, mean) pairs, best first.
        best: The methods that share the best mean. Empty if that mean could be due to easier prompts: the best model
            must share prompts with every other model, and be at least as good on them.
        beats: For each method, the methods that it beats significantly on their shared prompts.
    """

    order: Sequence[tuple[str, float]]
    best: Sequence[str]
    beats: Mapping[str, Sequence[str]]

    @property
    def stands_out(self) -> bool:
        """True if the best mean is shared by few enough models to name them."""
        return 0 < len(self.best) <= MAX_TIED_FRACTION * len(self.order)

    @property
    def leader(self) -> str:
        """The method to name as the winner.

        Among the methods that beat another method, it has the best mean or the most wins.
        """
        return max(self.beats, key=lambda method: (method in self.best, len(self.beats[method])))

    @property
    def unbeaten(self) -> set[str]:
        """The methods that no other method beats significantly."""
        return {method for method, _ in self.order}.difference(*self.beats.values())


def rank_models(rows: Sequence[TableRow], column: MetricInfo, comparisons: pd.DataFrame) -> Ranking:
    """Rank the models on one column. The ranking is empty for a diagnostic metric."""
    sign = {"higher": 1.0, "lower": -1.0}.get(column.better, 0.0)
    ranked = [row for row in rows if sign and row.ranked and row.is_comparable(column.name)]
    means = [(row.method, mean) for row in ranked if (mean := row.scores[column.name].mean) is not None]
    order = sorted(means, key=lambda pair: -sign * pair[1])
    leads: dict[tuple[str, str], float] = {}
    beats: dict[str, list[str]] = {}
    tests = (comparisons[name].tolist() for name in ("metric", "first", "second", "difference", "p_holm"))
    for metric, first, second, difference, p_holm in zip(*tests, strict=True):
        if metric != column.name:
            continue
        lead = sign * difference
        leads |= {(first, second): lead, (second, first): -lead}
        if p_holm < SIGNIFICANCE_LEVEL:
            winner, loser = (first, second) if lead > 0 else (second, first)
            beats.setdefault(winner, []).append(loser)
    best = [method for method, mean in order if is_same_mean(mean, order[0][1])]
    others = [method for method, _ in order[len(best) :]]
    margins = [leads.get((winner, other), math.nan) for winner in best for other in others]
    # A higher mean stable time may only reflect longer videos, so the model must also lead in the paired comparison.
    is_sure = all(margin > 0 if is_stable_time(column) else margin >= 0 for margin in margins)
    return Ranking(order, best if len(order) > 1 and is_sure else [], beats)


def mark_best(rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame) -> list[TableRow]:
    """Return the rows with the best and second-best means marked, and with their statistical ties to the best.

    Equal means share a mark. A column in which no model stands out gets no marks.
    """
    marks: dict[str, dict[str, str]] = {row.method: {} for row in rows}
    tied: dict[str, set[str]] = {row.method: set() for row in rows}
    beaten: dict[str, set[str]] = {row.method: set() for row in rows}
    for column in columns:
        ranking = rank_models(rows, column, comparisons)
        if not ranking.stands_out:
            continue
        rest = ranking.order[len(ranking.best) :]
        for method in ranking.best:
            marks[method][column.name] = "best"
        for method, mean in rest:
            if is_same_mean(mean, rest[0][1]):
                marks[method][column.name] = "second"
            if not all(method in ranking.beats.get(winner, ()) for winner in ranking.best):
                tied[method].add(column.name)
            elif column.name not in GUARD_METRICS:
                beaten[method].add(column.name)
    return [
        replace(row, marks=marks[row.method], tied=frozenset(tied[row.method]), beaten=frozenset(beaten[row.method]))
        for row in rows
    ]


def is_same_mean(first: float, second: float) -> bool:
    """Return whether two means are equal up to floating-point rounding."""
    return math.isclose(first, second, rel_tol=1e-9, abs_tol=1e-12)


def sort_rows(rows: Sequence[TableRow], column: MetricInfo) -> list[TableRow]:
    """Sort the rows within each block by a column, best first. Rows without a comparable mean come last."""
    sign = -1.0 if column.better == "higher" else 1.0

    def key(row: TableRow) -> tuple[int, bool, float]:
        mean = row.scores[column.name].mean if row.is_compared_on(column.name) else None
        return BLOCKS.index(row.block), mean is None, sign * (mean or 0.0)

    return sorted(rows, key=key)
