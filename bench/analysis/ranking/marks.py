"""Rank the models once per column. Every mark, sentence and data file reads that `Ranking`."""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import combinations, product
from typing import Literal

import pandas as pd

from bench.analysis.dataframes.comparisons import count_fewest_prompts, significant_pairs
from bench.analysis.exclusion_rules.rules import get_rule
from bench.analysis.exclusions import Exclusion, Level, find_obstacle
from bench.analysis.metric_names import is_survival_time
from bench.analysis.ranking.digits import is_same_mean, round_value, widen_decimals
from bench.analysis.ranking.rows import BLOCKS, TableRow
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from metrics.api import MetricInfo


@dataclass(frozen=True)
class Ranking:
    """The ranking of the models in one column.

    Attributes:
        column: The column.
        order: (method, mean) pairs, best first.
        best: The methods that share the best mean. Empty if that mean could be due to easier prompts: the best model
            must share enough prompts with every other model, and be at least as good on them.
        beats: For each method, the methods that it beats significantly on their shared prompts.
        left_out: The models that have videos, but are not in `order`. No sentence may claim a win over them.
        exclusions: For each ranked method that cannot win or lead, its highest exclusion. If a method with the best
            mean cannot win, no model is marked.
    """

    column: MetricInfo
    order: Sequence[tuple[str, float]] = ()
    best: Sequence[str] = ()
    beats: Mapping[str, Sequence[str]] = field(default_factory=dict)
    left_out: Sequence[str] = ()
    exclusions: Mapping[str, Exclusion] = field(default_factory=dict)

    @property
    def methods(self) -> list[str]:
        """The ranked methods, best first."""
        return [method for method, _ in self.order]

    @cached_property
    def places(self) -> dict[str, int]:
        """One more than the number of better means, by method. Empty without a best mean."""
        means = [mean for _, mean in self.order] if self.best else []
        return {
            method: 1 + sum(is_better_mean(self.column, other, mean) for other in means)
            for method, mean in zip(self.methods, means, strict=False)
        }

    def can_win(self, *methods: str) -> bool:
        """Return whether each of some methods may be marked."""
        return all(self.exclusions[own].level < Level.CANNOT_WIN for own in methods if own in self.exclusions)

    def get_mark(self, method: str) -> Literal["best", "second", ""]:
        """Return whether a model has the best or the second-best mean, significant or not. The last place has none."""
        place = self.places.get(method)
        if place == max(self.places.values(), default=0) or not self.can_win(method, *self.best):
            return ""
        return "best" if place == 1 else "second" if place == 2 else ""

    @cached_property
    def top(self) -> list[str]:
        """The methods that cannot be told apart from the best one. Without a best one, those that no other beats."""
        rivals = self.best or self.methods
        return [method for method in self.methods if self._loses_to(method).isdisjoint(rivals)]

    @property
    def leaders(self) -> list[str]:
        """The methods that share the lead. Empty unless the best method is significantly better than another one."""
        excluded = self.exclusions.keys()
        if not self.best or len(self.top) == len(self.order) or not excluded.isdisjoint(self.best):
            return []
        return [method for method in self.top if method not in excluded]

    def shares_lead(self, method: str) -> bool:
        """Return whether a model is among the leaders without having the best mean."""
        return method in self.leaders and method not in self.best

    def is_tied(self, method: str) -> bool:
        """Return whether a model is not significantly worse than a marked best one, even if nobody leads."""
        is_close = method in self.top and method not in self.best
        return is_close and self.can_win(method) and any(map(self.get_mark, self.best))

    def differ(self, first: str, second: str) -> bool:
        """Return whether the difference between two methods is significant."""
        return first in self._loses_to(second) or second in self._loses_to(first)

    def _loses_to(self, method: str) -> set[str]:
        return {winner for winner, losers in self.beats.items() if method in losers}


def rank_columns(
    rows: Sequence[TableRow],
    columns: Sequence[MetricInfo],
    comparisons: pd.DataFrame,
    as_printed: Collection[MetricInfo] = (),
) -> dict[str, Ranking]:
    """Return the ranking of each column, by name. The variants below the rule of Table 1 do not compete.

    Args:
        rows: The rows of the table.
        columns: Its columns.
        comparisons: The paired tests.
        as_printed: The columns in which means that look equal share their place. The others need `separate_marks`.
    """
    competitors = [round_as_printed(row, as_printed) for row in rows if not row.is_variant_below_rule]
    return {column.name: rank_models(competitors, column, comparisons) for column in columns}


def rank_models(
    rows: Sequence[TableRow], column: MetricInfo, comparisons: pd.DataFrame, *, by_means: bool = False
) -> Ranking:
    """Rank the models in one column. With `by_means`, the best mean needs no test. A diagnostic has no order."""
    if column.better == "neither":
        return Ranking(column)

    order = []
    for row in rows:
        mean = row.scores[column.name].mean
        if mean is not None and row.is_ranked_on(column.name):
            order.append((row.method, mean))
    order.sort(key=lambda pair: pair[1], reverse=column.better == "higher")

    tests = select_tests(comparisons[comparisons["metric"] == column.name], rows)
    if not by_means and len(conclusive := tests[tests["prompts"] >= count_fewest_prompts(tests)]):
        tests = conclusive  # A model must not lead because it has too few videos to lose.
        tested = {*tests["first"], *tests["second"]}
        order = [(method, mean) for method, mean in order if method in tested]

    best = [method for method, mean in order if is_same_mean(mean, order[0][1])]
    others = [method for method, _ in order[len(best) :]]
    if len(order) < 2 or not (by_means or _leads_on_shared_prompts(best, others, column, tests)):
        best = []
    left_out = [row.method for row in rows if row.is_model and row.ok and row.method not in dict(order)]
    exclusions = _find_highest_exclusions(rows, column, dict(order))
    return Ranking(column, order, best, _list_wins(column, tests), left_out, exclusions)


def _find_highest_exclusions(
    rows: Sequence[TableRow], column: MetricInfo, ranked: Collection[str]
) -> dict[str, Exclusion]:
    """Return `Ranking.exclusions`. An exclusion beside certain rivals counts only if one of them is ranked."""
    highest = {}
    for row in rows:
        in_column = [own for own in row.exclusions if own.covers(column.name)]
        relevant = [own for own in in_column if not own.rivals or not own.rivals.isdisjoint(ranked)]
        if relevant and row.method in ranked:
            highest[row.method] = max(relevant, key=lambda exclusion: exclusion.level)
    return highest


def withhold_tests(comparisons: pd.DataFrame, rows: Sequence[TableRow]) -> pd.DataFrame:
    """Remove the p-values and intervals of the pairs that an exclusion separates. The other tests stay as they are."""
    exclusions = [exclusion for row in rows for exclusion in row.exclusions if exclusion.rivals]
    if not exclusions:
        return comparisons
    is_withheld = []
    for test in comparisons.itertuples():
        obstacle = find_obstacle(exclusions, (test.first, test.second), test.metric)
        is_significant = test.p_adjusted < SIGNIFICANCE_LEVEL
        is_withheld.append(obstacle is not None and (is_significant or not get_rule(obstacle).keeps_p_values))
    remaining = comparisons.copy()
    remaining.loc[is_withheld, ["low", "high", "p", "p_holm", "p_adjusted"]] = math.nan
    return remaining


def round_as_printed(row: TableRow, columns: Collection[MetricInfo]) -> TableRow:
    """Return a row whose means in these columns have only their printed digits."""
    scores = dict(row.scores)
    for column in columns:
        summary = scores[column.name]
        if summary.mean is not None:
            scores[column.name] = replace(summary, mean=round_value(summary.mean, row.decimals.get(column.name, 0)))
    return replace(row, scores=scores)


def separate_marks(rows: Sequence[TableRow], rankings: Mapping[str, Ranking]) -> tuple[TableRow, ...]:
    """Return the rows with as many decimals as it takes for means with different marks to look different."""
    decimals = dict(rows[0].decimals) if rows else {}
    for name, ranking in rankings.items():
        standings = [(mean, (ranking.get_mark(method), method in ranking.leaders)) for method, mean in ranking.order]
        pairs = [(mean, other) for (mean, own), (other, theirs) in combinations(standings, 2) if own != theirs]
        if pairs:
            decimals[name] = widen_decimals(decimals[name], pairs)
    return tuple(replace(row, decimals=decimals) for row in rows)


def get_sign(column: MetricInfo) -> float:
    """Return the factor that turns a score into a loss, for which lower is better."""
    return -1.0 if column.better == "higher" else 1.0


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


def sort_rows(rows: Sequence[TableRow], column: MetricInfo) -> list[TableRow]:
    """Sort the rows within each block by a column, best first. Rows without a comparable mean come last."""

    def key(row: TableRow) -> tuple[int, bool, float]:
        mean = row.scores[column.name].mean if row.is_compared_on(column.name) else None
        return BLOCKS.index(row.block), mean is None, get_sign(column) * (mean or 0.0)

    return sorted(rows, key=key)
