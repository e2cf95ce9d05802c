"""Describe the rankings in words: who leads, how certain that is, and how many prompts would decide it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

import pandas as pd

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.dataframes.comparisons import has_too_few_prompts, significant_pairs
from bench.analysis.metric_names import GUARD_METRICS
from bench.analysis.ranking.flags import (
    FlagKind,
)
from bench.analysis.ranking.marks import Ranking, is_better_mean, rank_models
from bench.analysis.ranking.rows import TableRow
from bench.analysis.sentences.names import MAX_NAMED_MODELS, format_metric_list, format_model_list
from bench.analysis.stats.sample_size import describe_prompts_needed
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from bench.analysis.titles import display_title
from metrics.api import MetricInfo

MAX_LEADERS = 2
"""With more distinct leaders than this, the headline says that no model leads on every metric."""


def describe_ranking(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> Iterator[str]:
    """Yield the main results, most important first: who leads, how certain that is, and warnings about the metrics."""
    ranked_columns = [column for column in columns if column.better != "neither"]
    if columns and not ranked_columns:
        yield "These metrics are diagnostic: they rank nothing."
        return
    titles = {row.method: row.title for row in rows}
    rankings = {column: rank_models(rows, column, comparisons) for column in ranked_columns}
    contests = _select_contests(rankings)
    ranked_titles = [titles[method] for method in _list_ranked_methods(rankings)]
    if len(ranked_titles) > 1:
        yield from _describe_lead(rows, contests, titles)
        yield from _describe_lack_of_significance(rows, columns, comparisons)
        yield from _describe_guard_failures(rankings, titles)
    elif not any(row.unranked and row.ok for row in rows):
        yield from _explain_no_ranking(rows, ranked_titles)
    yield from describe_baseline_wins(rows, contests)


def _select_contests(rankings: Mapping[MetricInfo, Ranking]) -> dict[MetricInfo, Ranking]:
    """Return the rankings that can have a winner, which leaves out the guard metrics."""
    return {column: ranking for column, ranking in rankings.items() if column.name not in GUARD_METRICS}


def _list_ranked_methods(rankings: Mapping[MetricInfo, Ranking]) -> list[str]:
    """Return the methods that appear in at least one ranking."""
    methods = []
    for ranking in rankings.values():
        methods += ranking.methods
    return list(dict.fromkeys(methods))


def _describe_lack_of_significance(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> Iterator[str]:
    """Yield a line if no difference on these columns is significant."""
    tests = comparisons[comparisons["metric"].isin([column.name for column in columns])]
    if len(significant_pairs(tests)):
        return
    ranked_columns = [column for column in columns if column.better != "neither"]
    if tests["difference"].any():
        verb = "can be" if has_too_few_prompts(comparisons) else "is"
        finding = f"With {describe_tested_prompts(tests)}, no difference {verb} statistically significant."
        first_plan = next(plan_prompts(rows, columns, comparisons), "")
        yield f"{finding} {first_plan}".rstrip()
    elif all(column.name in GUARD_METRICS for column in ranked_columns):  # Otherwise the lead line names the ties.
        yield f"The models do not differ on {format_metric_list(ranked_columns)}."


def describe_each_metric(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> Iterator[str]:
    """Yield the significant differences on every column, for which the headline has no room."""
    titles = {row.method: row.title for row in rows}
    rankings = {column: rank_models(rows, column, comparisons) for column in columns}
    for _, sentence in _describe_wins(_select_contests(rankings), titles):
        yield sentence
    yield from _describe_guard_failures(rankings, titles)


def plan_prompts(rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame) -> Iterator[str]:
    """Yield, for each column, how many prompts it takes to tell the best model from the next, if that is still open.

    The pair with the smallest p-value would give a number that is too low, because it is the luckiest of many pairs.
    """
    titles = {row.method: row.title for row in rows}
    for column in columns:
        if column.name in GUARD_METRICS:
            continue
        tests = {}
        for test in comparisons[comparisons["metric"] == column.name].itertuples():
            tests[test.first, test.second] = test
            tests[test.second, test.first] = test
        methods = rank_models(rows, column, comparisons).methods
        for runner_up in methods[1:]:
            test = tests.get((methods[0], runner_up))
            if test is None or not test.prompts or not test.difference:
                continue
            estimate = describe_prompts_needed(test.difference, test.std, test.prompts, test.equivalent_tests)
            if estimate and test.p_adjusted >= SIGNIFICANCE_LEVEL:
                models = f"{titles[methods[0]]} and {titles[runner_up]}"
                yield f"For {models} on {display_title(column)}, 80% power takes {estimate}."
            break  # Only the first model that differs from the best one counts.


def describe_unranked(rows: Sequence[TableRow]) -> Iterator[str]:
    """Yield which models are not ranked because their videos are frozen or loop."""
    reasons: dict[str, list[str]] = {}
    for row in rows:
        for flag in row.flags:
            if flag.kind is FlagKind.STATIC and flag.unranked and row.block == "systems":
                reasons.setdefault(flag.unranked, []).append(row.title)
    for reason, titles in reasons.items():
        yield f"{join_words(titles)} {pluralize(len(titles), 'is', 'are')} not ranked: {reason}."


def describe_tested_prompts(comparisons: pd.DataFrame) -> str:
    """Return the number of prompts behind some paired tests, which is a range if it differs between pairs of models.

    Example:
        >>> tests = pd.DataFrame({"first": "a", "second": ["b", "c", "d"], "prompts": [6, 2, 0]})
        >>> describe_tested_prompts(tests[:1]), describe_tested_prompts(tests)
        ('6 prompts', '0 to 6 shared prompts per pair of models')
    """
    per_pair = comparisons.groupby(["first", "second"])["prompts"].max()
    fewest = per_pair.min()
    most = per_pair.max()
    if fewest == most:
        return count_noun(most, "prompt")
    return f"{fewest} to {most} shared prompts per pair of models"


def _describe_lead(
    rows: Sequence[TableRow], rankings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]
) -> Iterator[str]:
    """Yield at most one line on who leads: the clearest win of each leader or, without any win, the best means."""
    clearest_wins: dict[str, str] = {}
    for leader, sentence in _describe_wins(rankings, titles):
        clearest_wins.setdefault(leader, sentence)
    if len(clearest_wins) > MAX_LEADERS:
        line = _describe_split_lead(rows, rankings)
    elif clearest_wins:
        line = " ".join(clearest_wins.values())
    else:
        line = _describe_best_means(rankings, titles) or _describe_ties(rankings)
    if line:
        yield line


def _describe_split_lead(rows: Sequence[TableRow], rankings: Mapping[MetricInfo, Ranking]) -> str:
    """Say that different models lead on different metrics, and name any model that is unbeaten on the first few.

    Only models with the full number of videos are named, because a model with fewer videos is harder to beat.
    """
    max_videos = max(row.ok for row in rows if row.ranked)
    unbeaten = [row for row in rows if row.ok == max_videos]
    columns = []
    for column, ranking in rankings.items():
        if not ranking.beats or ranking.is_outscored:
            continue
        still_unbeaten = [row for row in unbeaten if row.method in ranking.unbeaten]
        if not still_unbeaten:
            break
        unbeaten = still_unbeaten
        columns.append(column)
    if len(columns) < 2 or len(unbeaten) > MAX_NAMED_MODELS:
        return "No model leads on every metric."
    names = join_words([row.title for row in unbeaten], "or")
    metrics = format_metric_list(columns)
    return f"No model leads on every metric, but on {metrics} none is significantly better than {names}."


def _describe_wins(rankings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield each leading method with a sentence on whom it beats, clearest first. Equal results share a sentence."""
    num_models = len(_list_ranked_methods(rankings))
    columns_by_claim: dict[tuple[str, str], list[MetricInfo]] = {}
    beaten_fractions: dict[tuple[str, str], float] = {}
    for column, ranking in rankings.items():
        if not ranking.beats:
            continue
        leader = ranking.leader
        beaten = [titles[method] for method in ranking.beats[leader]]
        others = [titles[method] for method in ranking.methods if method != leader and method not in ranking.best]
        noun = "others" if len(ranking.order) == num_models else "others with a score"
        if ranking.is_outscored:
            noun = "comparable models"
        claim = (leader, _format_opponents(beaten, others, noun))
        columns_by_claim.setdefault(claim, []).append(column)
        beaten_fractions[claim] = len(beaten) / len(ranking.order)

    for claim in sorted(columns_by_claim, key=lambda claim: -beaten_fractions[claim]):
        leader, opponents = claim
        metrics = format_metric_list(columns_by_claim[claim])
        yield leader, f"On {metrics}, {titles[leader]} is significantly better than {opponents}."


def _describe_guard_failures(rankings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]) -> Iterator[str]:
    """Yield the significantly worst model on each guard metric.

    A guard metric only detects a failure, such as a frozen video, so no winner is named.
    """
    for column, ranking in rankings.items():
        if column.name not in GUARD_METRICS or not ranking.beats:
            continue
        losers = [method for method in ranking.methods if method not in ranking.unbeaten]
        worst = losers[-1]
        better = [titles[method] for method, beaten in ranking.beats.items() if worst in beaten]
        num_others = len(ranking.order) - 1
        opponents = better[0] if num_others == 1 else f"{len(better)} of {num_others} others"
        yield f"On {display_title(column)}, {titles[worst]} is significantly worse than {opponents}."


def _describe_best_means(rankings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]) -> str:
    """Name the models with the best means, unless they are many. "" if no model stands out on any metric."""
    columns = [column for column, ranking in rankings.items() if ranking.stands_out and not ranking.is_outscored]
    if not columns:
        return ""
    columns_by_leaders: dict[tuple[str, ...], list[MetricInfo]] = {}
    for column in columns:
        leaders = tuple(titles[method] for method in rankings[column].best)
        columns_by_leaders.setdefault(leaders, []).append(column)

    largest_group = max(map(len, columns_by_leaders))
    if len(columns_by_leaders) > MAX_LEADERS or largest_group > MAX_NAMED_MODELS:
        always_best = sorted(set.intersection(*map(set, columns_by_leaders)))
        if not always_best:
            return "No model has the best mean on every metric."
        return f"The best means on {format_metric_list(columns)} include those of {format_model_list(always_best)}."

    clauses = []
    for leaders, led_columns in columns_by_leaders.items():
        verb = pluralize(len(leaders), "has", "have")
        clauses.append(f"{join_words(leaders)} {verb} the best mean on {format_metric_list(led_columns)}")
    return "; ".join(clauses) + "."


def _describe_ties(rankings: Mapping[MetricInfo, Ranking]) -> str:
    """Name the metrics on which most or all models share the best mean. "" if there are none."""
    ties: dict[str, list[MetricInfo]] = {}
    for column, ranking in rankings.items():
        if ranking.best and not ranking.is_outscored:
            quantifier = "all" if len(ranking.best) == len(ranking.order) else "most"
            ties.setdefault(quantifier, []).append(column)
    return " ".join(
        f"On {format_metric_list(columns)}, {quantifier} models have the same mean."
        for quantifier, columns in ties.items()
    )


def _format_opponents(beaten: Sequence[str], others: Sequence[str], noun: str) -> str:
    """Name the beaten models if there are few, or count them, such as "3 of 7 others". `noun` follows the count."""
    if len(others) <= MAX_NAMED_MODELS:
        return join_words(beaten)
    exceptions = [title for title in others if title not in beaten]
    if not exceptions:
        return f"all {len(others)} {noun}"
    if len(exceptions) <= MAX_NAMED_MODELS and len(exceptions) < len(beaten):
        return f"all {noun} but {join_words(exceptions)}"
    return f"{len(beaten)} of {len(others)} {noun}"


def _explain_no_ranking(rows: Sequence[TableRow], ranked: Sequence[str]) -> Iterator[str]:
    """Yield why there is no ranking, unless a caveat already explains it."""
    models = [row for row in rows if row.block == "systems"]
    if any(row.incomparable or row.is_incomparable for row in models):
        return
    if rows and not models:
        yield "Trivial baselines and the upper bound are references: none is ranked."
    elif ranked:
        yield f"{ranked[0]} is the only model with a score: there is nothing to compare it with."
    elif any(row.ok for row in models):
        yield "No model has a value in these columns; the details of the page say why."
    else:
        yield "No model has a score yet."


def describe_baseline_wins(rows: Sequence[TableRow], rankings: Mapping[MetricInfo, Ranking]) -> Iterator[str]:
    """Yield the metrics on which a trivial baseline beats every model, which shows that they can be gamed."""
    baselines = [row for row in rows if row.block == "floors"]
    won_columns = []
    winners = []
    for column, ranking in rankings.items():
        compared = [row for row in baselines if row.is_compared_on(column.name)]
        titles = [row.title for row in compared if beats_every_model(row, column, ranking)]
        if titles and not ranking.is_outscored:
            won_columns.append(column)
            winners += titles
    if won_columns:
        names = ", ".join(dict.fromkeys(winners))
        yield f"On {format_metric_list(won_columns)}, a trivial baseline ({names}) has a better mean than every model."


def beats_every_model(row: TableRow, column: MetricInfo, ranking: Ranking) -> bool:
    """Return whether a row has a better mean than every model in a ranking."""
    mean = row.scores[column.name].mean
    if mean is None or not ranking.order:
        return False
    _, best_mean = ranking.order[0]
    return is_better_mean(column, mean, best_mean)
