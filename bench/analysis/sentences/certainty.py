"""The last line of the headline: which differences in how long the models last are statistically significant."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence, Set

import pandas as pd

from bench._system.console import join_words, pluralize
from bench.analysis.dataframes.comparisons import significant_pairs
from bench.analysis.metric_names import HEADLINE_METRICS, TIME_TO_FAILURE
from bench.analysis.ranking.marks import list_wins
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import ModelStability
from bench.analysis.sentences.ranking import describe_tested_prompts, plan_prompts
from bench.analysis.titles import display_title
from metrics.api import MetricInfo

MAX_NAMED = 4
"""Maximum number of winners, and of their opponents, that are listed by name."""

MAX_CLAUSES = 2
"""Maximum number of groups of winners. The page lists every test."""


def describe_certainty(
    rows: Sequence[TableRow],
    models: Sequence[ModelStability],
    columns: Sequence[MetricInfo],
    all_comparisons: pd.DataFrame,
) -> str:
    """Describe the significant differences in the first of `HEADLINE_METRICS` that has any."""
    comparisons = all_comparisons[all_comparisons["metric"].isin(HEADLINE_METRICS)]
    tested = comparisons[comparisons["prompts"] > 0]
    if not tested["difference"].any():
        return ""
    titles = {model.row.method: model.row.title for model in models}
    titles |= {row.method: row.title for row in rows}  # Videos without a frame rate have degradation, but no onset.
    by_name = {column.name: column for column in columns}
    stagnant = {model.row.method for model in models if model.moving_rivals}
    for metric in HEADLINE_METRICS:
        pairs = comparisons[comparisons["metric"] == metric]
        if len(significant_pairs(pairs)):
            return _describe_significant_pairs(pairs, by_name[metric], titles, stagnant)
    if not any(model.onsets for model in models):
        return ""  # No video fails, so the headline claims no difference that needs a test.
    tests = int(tested.groupby("metric").size().max())
    has_untested_pairs = tests < comparisons.groupby("metric").size().max()
    if has_untested_pairs:
        num_pairs = math.comb(len(models), 2)
        return (
            f"The models have different prompts, so this is not a ranking: only {tests} of {num_pairs} pairs of models "
            f"can be tested, and no difference is statistically significant."
        )
    subject = pluralize(tests, "the difference is", "these differences are")
    finding = f"With {describe_tested_prompts(tested)}, {subject} not statistically significant."
    onset_columns = [by_name[metric] for metric in HEADLINE_METRICS if metric in by_name]
    first_plan = next(plan_prompts([model.row for model in models], onset_columns, all_comparisons), "")
    return f"{finding} {first_plan}".rstrip()


def _describe_significant_pairs(
    pairs: pd.DataFrame, column: MetricInfo, titles: Mapping[str, str], stagnant: Set[str]
) -> str:
    """Name the models that are significantly better than others. The `stagnant` methods are never called better."""
    significant = significant_pairs(pairs)
    quantity = display_title(column).lower()
    prompts = f"With {describe_tested_prompts(significant)}"
    wins = list_wins(column, pairs)
    if wins.keys() <= stagnant:
        return f"{prompts}, the significant differences in {quantity} favor only videos that hardly change."
    if len(significant) == len(pairs) and column.name == TIME_TO_FAILURE.name:  # The other lines give the direction.
        subject = pluralize(len(pairs), "the difference", "every difference")
        return f"{prompts}, {subject} in {quantity} is statistically significant."

    winners_by_opponents: dict[tuple[str, ...], list[str]] = {}
    for method, title in titles.items():
        if method in wins and method not in stagnant:
            opponents = tuple(titles[other] for other in titles if other in wins[method])
            winners_by_opponents.setdefault(opponents, []).append(title)
    clauses = []
    for opponents in sorted(winners_by_opponents, key=len, reverse=True)[:MAX_CLAUSES]:
        winners = winners_by_opponents[opponents]
        subject = f"{join_words(winners, most=MAX_NAMED)} {pluralize(len(winners), 'is', 'are')}"
        losers = join_words(opponents) if len(opponents) <= MAX_NAMED else f"{len(opponents)} models"
        clauses.append(f"{subject} significantly better than {losers}")
    clauses[0] += f" in {quantity}"
    return f"{prompts}, {'; '.join(clauses)}."
