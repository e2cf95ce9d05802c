"""Rank the models on each metric, and mark the leaders. Models that cannot be told apart share the lead."""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations, product

import pandas as pd

from bench.analysis.dataframes.comparisons import count_fewest_prompts, significant_pairs
from bench.analysis.metric_names import GUARD_METRICS, is_survival_time
from bench.analysis.ranking.precision import is_same_mean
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
            must share enough prompts with every other model, and be at least as good on them.
        beats: For each method, the methods that it beats significantly on their shared prompts.
        left_out: The models that have videos, but are not in `order`. No sentence may claim a win over them.
        untested: Those of `left_out` that share too few prompts with every other model for a test. If that is true of
            all models, they stay in `order`, and none beats another.
    """

    order: Sequence[tuple[str, float]]
    best: Sequence[str]
    beats: Mapping[str, Sequence[str]]
    left_out: Sequence[str] = ()
    untested: Sequence[str] = ()

    @property
    def methods(self) -> list[str]:
        """The ranked methods, best first."""
        return [method for method, _ in self.order]

    @property
    def stands_out(self) -> bool:
        """True if the best mean is shared by few enough models to name them."""
        return 0 < len(self.best) <= MAX_TIED_FRACTION * len(self.order)

    @property
    def second_best(self) -> list[str]:
        """The methods that share the second-best mean. A tie for the best mean leaves no second best."""
        if len(self.best) != 1:
            return []
        _, second_mean = self.order[1]
        return [method for method, mean in self.order[1:] if is_same_mean(mean, second_mean)]

    @property
    def top(self) -> list[str]:
        """The methods that cannot be told apart from the best one. Without a best one, those that no other beats."""
        rivals = self.best or self.methods
        return [method for method in self.methods if self._loses_to(method).isdisjoint(rivals)]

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

    tests = select_tests(comparisons[comparisons["metric"] == column.name], rows)
    conclusive = tests[tests["prompts"] >= count_fewest_prompts(tests)]
    untested = []
    if len(conclusive):  # A model must not lead because it has too few videos to lose.
        tests = conclusive
        tested = {*tests["first"], *tests["second"]}
        untested = [method for method, _ in order if method not in tested]
        order = [(method, mean) for method, mean in order if method in tested]

    best = [method for method, mean in order if is_same_mean(mean, order[0][1])]
    others = [method for method, _ in order[len(best) :]]
    if len(order) < 2 or not _leads_on_shared_prompts(best, others, column, tests):
        best = []
    left_out = [row.method for row in rows if row.is_model and row.ok and row.method not in dict(order)]
    return Ranking(order, best, _list_wins(column, tests), left_out, untested)


def select_tests(comparisons: pd.DataFrame, rows: Sequence[TableRow]) -> pd.DataFrame:
    """Return the comparisons in which both models are among these rows."""
    methods = [row.method for row in rows]
    return comparisons[comparisons["first"].isin(methods) & comparisons["second"].isin(methods)]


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
    """Return whether the models with the best mean have a test against all others, and are no worse in any."""
    leads = {}
    for first, second, lead in _list_leads(column, tests):
        leads[first, second] = lead
        leads[second, first] = -lead
    if any(pair not in leads for pair in combinations(best, 2)):
        return False
    margins = [leads.get(pair, math.nan) for pair in product(best, others)]
    if is_survival_time(column):  # A higher mean may only reflect longer videos, so a tie is not enough.
        return all(margin > 0 for margin in margins)
    return all(margin >= 0 for margin in margins)


def mark_best(rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame) -> list[TableRow]:
    """Return the rows with the columns in which they lead, and with their marks. See `TableRow`."""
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
        for method in ranking.best:
            marks[method][column.name] = "best"
        for method in ranking.second_best:
            marks[method][column.name] = "second"
        for method in {*ranking.top} - {*ranking.best}:
            tied[method].add(column.name)
    return [
        replace(row, leads=frozenset(leads[row.method]), marks=marks[row.method], tied=frozenset(tied[row.method]))
        for row in rows
    ]


def sort_rows(rows: Sequence[TableRow], column: MetricInfo) -> list[TableRow]:
    """Sort the rows within each block by a column, best first. Rows without a comparable mean come last."""
    sign = -1.0 if column.better == "higher" else 1.0

    def key(row: TableRow) -> tuple[int, bool, float]:
        mean = row.scores[column.name].mean if row.is_compared_on(column.name) else None
        return BLOCKS.index(row.block), mean is None, sign * (mean or 0.0)

    return sorted(rows, key=key)
