"""The headline of a table with few columns: the leader of each metric, and whether its lead is significant."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

import pandas as pd

from bench._system.console import pluralize
from bench.analysis.dataframes.comparisons import has_too_few_prompts
from bench.analysis.ranking.marks import Ranking, rank_models
from bench.analysis.ranking.rows import TableRow
from bench.analysis.sentences.names import format_metric_list, format_model_list
from bench.analysis.sentences.ranking import (
    beats_every_model,
    describe_baseline_wins,
    describe_ranking,
    describe_tested_prompts,
)
from metrics.api import MetricInfo

NO_LEADER = "no model leads"


def describe_leaders(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> Iterator[str]:
    """Yield a line on the leaders, and a line on trivial baselines that beat them.

    A lead is significant if the leader is significantly better than every other ranked model.
    """
    rankings = {column: rank_models(rows, column, comparisons) for column in columns}
    if not any(ranking.best for ranking in rankings.values()):
        yield from describe_ranking(rows, columns, comparisons)  # It explains why no model leads.
        return
    sentences = (_name_leaders(rows, rankings), _describe_significance(rankings, comparisons))
    yield " ".join(sentence for sentence in sentences if sentence)
    yield from describe_baseline_wins(rows, rankings)


def _name_leaders(rows: Sequence[TableRow], rankings: Mapping[MetricInfo, Ranking]) -> str:
    titles = {row.method: row.title for row in rows}
    columns_by_claim: dict[str, list[MetricInfo]] = {}
    for column, ranking in rankings.items():
        if ranking.order:
            columns_by_claim.setdefault(_state_lead(ranking, titles), []).append(column)
    clauses = [f"{claim} on {format_metric_list(columns)}" for claim, columns in columns_by_claim.items()]
    sentence = "; ".join(clauses) + "."
    if _has_better_unranked_model(rows, rankings):
        return f"Among the ranked models, {sentence}"
    if sentence.startswith(NO_LEADER):
        return sentence.replace(NO_LEADER, NO_LEADER.capitalize(), 1)
    return sentence


def _state_lead(ranking: Ranking, titles: Mapping[str, str]) -> str:
    leaders = [titles[method] for method in ranking.best]
    if not leaders or len(leaders) == len(ranking.order):
        return NO_LEADER
    return f"{format_model_list(leaders)} {pluralize(len(leaders), 'leads', 'share the lead')}"


def _has_better_unranked_model(rows: Sequence[TableRow], rankings: Mapping[MetricInfo, Ranking]) -> bool:
    models = [row for row in rows if row.block == "systems"]
    return any(beats_every_model(row, column, ranking) for row in models for column, ranking in rankings.items())


def _describe_significance(rankings: Mapping[MetricInfo, Ranking], comparisons: pd.DataFrame) -> str:
    """Return a sentence on the metrics that have a single leader, or "" if there are none."""
    led = [column for column, ranking in rankings.items() if len(ranking.best) == 1]
    if not led:
        return ""
    tests = comparisons[comparisons["metric"].isin([column.name for column in led])]
    significant = [column for column in led if _beats_all_others(rankings[column])]
    if not significant:
        finding = "no lead can be" if has_too_few_prompts(comparisons) else "no lead is"
    elif len(significant) == len(rankings):
        finding = "every lead is"
    else:
        noun, verb = ("lead", "is") if len(significant) == 1 else ("leads", "are")
        finding = f"only the {noun} on {format_metric_list(significant)} {verb}"
    scope = " against every other model" if any(len(rankings[column].order) > 2 for column in led) else ""
    return f"With {describe_tested_prompts(tests)}, {finding} statistically significant{scope}."


def _beats_all_others(ranking: Ranking) -> bool:
    leader, *others = ranking.methods
    return {*others} <= {*ranking.beats.get(leader, ())}
