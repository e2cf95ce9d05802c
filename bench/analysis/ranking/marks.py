"""Rank the models on each metric, and mark the leaders. Models that cannot be told apart share the lead.

Example:
    >>> is_same_mean(0.1 + 0.2, 0.3), is_same_mean(0.3, 0.31)
    (True, False)
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product

import pandas as pd

from bench.analysis.dataframes.comparisons import count_fewest_prompts, significant_pairs
from bench.analysis.metric_names import GUARD_METRICS, is_survival_time
from bench.analysis.ranking.rows import BLOCKS, TableRow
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
        is_outscored: Whether a model that cannot be compared has a better mean than all of these methods. No
            sentence may then call one of them the best.
        untested: The methods that share too few prompts with any other for a difference to be significant.
    """

    order: Sequence[tuple[str, float]]
    best: Sequence[str]
    beats: Mapping[str, Sequence[str]]
    is_outscored: bool = False
    untested: Collection[str] = ()

    @property
    def methods(self) -> list[str]:
        """The ranked methods, best first."""
        return [method for method, _ in self.order]

    @property
    def stands_out(self) -> bool:
        """True if the best mean is shared by few enough models to name them."""
        return 0 < len(self.best) <= MAX_TIED_FRACTION * len(self.order)

    @property
    def top(self) -> list[str]:
        """The methods that cannot be told apart from the best one. Without a best one, those that no other beats."""
        top = []
        has_beaten_method = False
        for method in self.methods:
            if self._is_beaten(method):
                has_beaten_method = True
            elif not (has_beaten_method and method in self.untested):  # Too few videos must not earn the lead.
                top.append(method)
        return top

    def _is_beaten(self, method: str) -> bool:
        """Return whether a method loses to every best method that can be tested or, without one, to any method."""
        winners = self._loses_to(method)
        return bool(winners) and winners >= {*self.best}.difference(self.untested)

    @property
    def leaders(self) -> list[str]:
        """The methods that share the lead. Empty unless the best method is significantly better than another one."""
        return self.top if self.best and len(self.top) < len(self.order) else []

    def differ(self, first: str, second: str) -> bool:
        """Return whether the difference between two methods is significant."""
        return first in self._loses_to(second) or second in self._loses_to(first)

    def _loses_to(self, method: str) -> set[str]:
        return {winner for winner, losers in self.beats.items() if method in losers}


def rank_models(rows: Sequence[TableRow], column: MetricInfo, comparisons: pd.DataFrame) -> Ranking:
    """Rank the models on one column. The ranking is empty for a diagnostic metric, or one that the table lacks."""
    if column.better == "neither" or not all(column.name in row.scores for row in rows):
        return Ranking([], [], {})
    order = []
    for row in rows:
        mean = row.scores[column.name].mean
        if mean is not None and row.ranked and row.is_comparable(column.name):
            order.append((row.method, mean))
    order.sort(key=lambda pair: pair[1], reverse=column.better == "higher")

    tests = comparisons[comparisons["metric"] == column.name]
    best = [method for method, mean in order if is_same_mean(mean, order[0][1])]
    others = [method for method, _ in order[len(best) :]]
    if len(order) < 2 or not _leads_on_shared_prompts(best, others, column, tests):
        best = []
    is_outscored = bool(order) and _is_outscored(order[0][1], rows, column)
    return Ranking(order, best, _list_wins(column, tests), is_outscored, _list_untested(order, tests))


def _list_untested(order: Sequence[tuple[str, float]], tests: pd.DataFrame) -> list[str]:
    conclusive = tests[tests["prompts"] >= count_fewest_prompts(tests)]
    tested = {*conclusive["first"], *conclusive["second"]}
    return [method for method, _ in order if method not in tested]


def _is_outscored(best_mean: float, rows: Sequence[TableRow], column: MetricInfo) -> bool:
    left_out = [row for row in rows if row.block == "systems" and not row.is_compared_on(column.name)]
    means = [row.scores[column.name].mean for row in left_out]
    return any(mean is not None and is_better_mean(column, mean, best_mean) for mean in means)


def is_better_mean(column: MetricInfo, mean: float, other: float) -> bool:
    """Return whether a mean is better than another one, by more than floating-point rounding."""
    if is_same_mean(mean, other):
        return False
    return mean > other if column.better == "higher" else mean < other


def _list_wins(column: MetricInfo, tests: pd.DataFrame) -> dict[str, list[str]]:
    """Return the methods that each method beats significantly, given the comparisons on one column."""
    wins: dict[str, list[str]] = {}
    for first, second, lead in _list_leads(column, significant_pairs(tests)):
        if lead > 0:
            wins.setdefault(first, []).append(second)
        else:
            wins.setdefault(second, []).append(first)
    return wins


def _list_leads(column: MetricInfo, tests: pd.DataFrame) -> Iterator[tuple[str, str, float]]:
    """Yield the two methods of each comparison, and by how much the first is better on their shared prompts."""
    sign = 1.0 if column.better == "higher" else -1.0
    for first, second, difference in zip(tests["first"], tests["second"], tests["difference"], strict=True):
        yield first, second, sign * difference


def _leads_on_shared_prompts(
    best: Sequence[str], others: Sequence[str], column: MetricInfo, tests: pd.DataFrame
) -> bool:
    """Return whether the models with the best mean share prompts with all others, and are no worse on them."""
    leads = {}
    for first, second, lead in _list_leads(column, tests):
        leads[first, second] = lead
        leads[second, first] = -lead
    margins = [leads.get(pair, math.nan) for pair in product(best, others)]
    if is_survival_time(column):  # A higher mean may only reflect longer videos, so a tie is not enough.
        return all(margin > 0 for margin in margins)
    return all(margin >= 0 for margin in margins)


def mark_best(rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame) -> list[TableRow]:
    """Return the rows with the columns in which they lead, and with the marks of the data files. See `TableRow`."""
    leads: dict[str, set[str]] = defaultdict(set)
    marks: dict[str, dict[str, str]] = defaultdict(dict)
    tied: dict[str, set[str]] = defaultdict(set)
    for column in columns:
        ranking = rank_models(rows, column, comparisons)
        if column.name not in GUARD_METRICS:
            for method in ranking.leaders:
                leads[method].add(column.name)
        if not ranking.stands_out:
            continue
        _, second_best_mean = ranking.order[len(ranking.best)]
        for method, mean in ranking.order:
            if method in ranking.best:
                marks[method][column.name] = "best"
            elif is_same_mean(mean, second_best_mean):
                marks[method][column.name] = "second"
        for method in {*ranking.top} - {*ranking.best}:
            tied[method].add(column.name)
    return [
        replace(row, leads=frozenset(leads[row.method]), marks=marks[row.method], tied=frozenset(tied[row.method]))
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
