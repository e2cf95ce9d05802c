"""The sentence under Table 1. It names the models that no other model significantly beats in any column."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

import pandas as pd

from bench._system.console import join_words, pluralize
from bench.analysis.dataframes.comparisons import count_fewest_prompts, has_too_few_prompts
from bench.analysis.metric_names import GUARD_METRICS
from bench.analysis.ranking.marks import rank_models, select_tests
from bench.analysis.ranking.rows import TableRow
from bench.analysis.scorecard.card import ScorecardRow
from bench.analysis.sentences.names import format_metric_list, format_model_list
from metrics.api import MetricInfo


def write_answer(rows: Sequence[ScorecardRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame) -> str:
    """Return one sentence on which models are best in these columns, or on why none can be named.

    Only ranked models whose videos move compete, because a frozen or looping video scores well on all three metrics of
    the paper. The variants below the rule do not compete either. The sentence names each of these groups that
    would change it.
    """
    groups: dict[str, list[TableRow]] = defaultdict(list)
    for row in rows:
        is_unranked_variant = row.model.is_variant_below_rule and not row.model.ranked
        if row.model.block == "systems" and row.model.ok and not is_unranked_variant:
            groups[_name_excluded_group(row)].append(row.model)
    contenders = groups.pop("", [])

    claim = _name_best_models(contenders, columns, comparisons)
    not_counted = []
    for name, excluded in groups.items():
        if _name_best_models([*contenders, *excluded], columns, comparisons) != claim:
            not_counted.append(name)
    return f"{claim} (not counting {join_words(not_counted)})." if not_counted else f"{claim}."


def _name_excluded_group(row: ScorecardRow) -> str:
    """Return the group of models that do not compete to which a model belongs, or "" if it competes."""
    if row.model.is_variant_below_rule:
        return "variants"
    if not row.model.ranked:
        return "unranked models"
    if row.stability is not None and row.stability.mostly_stands_still:
        return "models whose videos mostly stand still or repeat"
    return ""


def _name_best_models(models: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame) -> str:
    """Return the claim about some competing models, without a period."""
    if not models:
        return "No best model: there are no models to compare"
    if len(models) == 1:
        return f"No best model: there is nothing to compare {models[0].title} with"

    shared_tests = select_tests(comparisons[comparisons["prompts"] > 0], models)
    tests = {}
    for column in columns:
        column_tests = shared_tests[shared_tests["metric"] == column.name]
        if len(column_tests) and column.name not in GUARD_METRICS:
            tests[column.name] = column_tests
    if not tests:
        return "No best model: the scores of the models cannot be compared"

    decisive = [column for column in columns if column.name in tests and not has_too_few_prompts(tests[column.name])]
    if not decisive:
        needed = min(map(count_fewest_prompts, tests.values()))
        return f"Too few prompts to name a best model: the tests need at least {needed} per model"
    return _name_unbeaten(models, decisive, shared_tests)


def _name_unbeaten(models: Sequence[TableRow], columns: Sequence[MetricInfo], tests: pd.DataFrame) -> str:
    """Return the claim about columns in which a difference can be significant.

    A model that lacks a test in some column is never called best, because it had no chance to lose there.
    """
    rankings = [rank_models(models, column, tests) for column in columns]
    beaten = {loser for ranking in rankings for losers in ranking.beats.values() for loser in losers}
    unbeaten = [row for row in models if row.method not in beaten]
    best = [row for row in unbeaten if all(row.method in ranking.methods for ranking in rankings)]
    untested = [row.title for row in unbeaten if row not in best]

    metrics = format_metric_list(columns, "or")
    if not beaten:
        claim = f"No best model: none significantly beats another on {metrics}"
    elif not best:
        claim = f"No best model: each is significantly beaten on {metrics}"
    else:
        heading = pluralize(len(best), "Best model", "Best models")
        only_ones = pluralize(len(best), "the only one", "the only ones")
        names = join_words([row.counted_title for row in best])
        claim = f"{heading}: {names}, {only_ones} that no other model significantly beats on {metrics}"
    if not untested:
        return claim
    lack = f"{pluralize(len(untested), 'has', 'have')} too few comparable scores"
    if beaten:
        return f"{claim}, apart from {format_model_list(untested)}, which {lack}"
    return f"{claim}, and {format_model_list(untested)} {lack}"
