"""Describe the rankings in words: who leads, how certain that is, and how many prompts would decide it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice

import pandas as pd

from bench._system.console import join_words
from bench.analysis.dataframes.comparisons import holm_family_size, significant_pairs
from bench.analysis.metric_names import GUARD_METRICS
from bench.analysis.ranking.flags import (
    FlagKind,
)
from bench.analysis.ranking.marks import Ranking, is_same_mean, rank_models
from bench.analysis.ranking.rows import TableRow
from bench.analysis.sentences.names import MAX_NAMED_MODELS, format_metric_list, format_model_list
from bench.analysis.stats.sample_size import describe_prompts_needed
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, fewest_prompts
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
    contests = {column: ranking for column, ranking in rankings.items() if column.name not in GUARD_METRICS}
    ranked = list(dict.fromkeys(titles[method] for ranking in rankings.values() for method, _ in ranking.order))
    if len(ranked) > 1:
        yield from _describe_lead(rows, contests, titles)
        tests = comparisons[comparisons["metric"].isin([column.name for column in columns])]
        if tests["difference"].any() and not len(significant_pairs(tests)):
            verb = "can be" if has_too_few_prompts(comparisons) else "is"
            finding = f"With {describe_tested_prompts(tests)}, no difference {verb} statistically significant."
            yield " ".join([finding, *islice(plan_prompts(rows, columns, comparisons), 1)])
        elif not contests and not len(significant_pairs(tests)):
            yield f"The models do not differ on {format_metric_list(ranked_columns)}."
        yield from _describe_guard_failures(rankings, titles)
    elif not any(row.unranked and row.ok for row in rows):
        yield from _explain_no_ranking(rows, ranked)
    yield from _describe_baseline_wins(rows, contests)


def describe_each_metric(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> Iterator[str]:
    """Yield the significant differences on every column, for which the headline has no room."""
    titles = {row.method: row.title for row in rows}
    rankings = {column: rank_models(rows, column, comparisons) for column in columns}
    contests = {column: ranking for column, ranking in rankings.items() if column.name not in GUARD_METRICS}
    yield from (sentence for _, sentence in _describe_wins(contests, titles))
    yield from _describe_guard_failures(rankings, titles)


def has_too_few_prompts(comparisons: pd.DataFrame) -> bool:
    """Return whether no difference can be significant, however large it is."""
    tests, _ = holm_family_size(comparisons)
    return int(comparisons["prompts"].max()) < fewest_prompts(tests)


def plan_prompts(rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame) -> Iterator[str]:
    """Yield, for each column, how many prompts it takes to tell the best model from the next, if that is still open.

    The pair with the smallest p-value would give a number that is too low, because it is the luckiest of many pairs.
    """
    titles = {row.method: row.title for row in rows}
    tests, _ = holm_family_size(comparisons)
    for column in (column for column in columns if column.name not in GUARD_METRICS):
        pairs = {
            frozenset((t.first, t.second)): t for t in comparisons[comparisons["metric"] == column.name].itertuples()
        }
        order = [method for method, _ in rank_models(rows, column, comparisons).order]
        for method in order[1:]:
            test = pairs.get(frozenset((order[0], method)))
            if test is None or not test.prompts or not test.difference:
                continue
            estimate = describe_prompts_needed(test.difference, test.std, test.prompts, tests)
            if estimate and test.p_holm >= SIGNIFICANCE_LEVEL:
                models = f"{titles[order[0]]} and {titles[method]}"
                yield f"For {models} on {display_title(column)}, 80% power takes {estimate}."
            break


def describe_unranked(rows: Sequence[TableRow]) -> Iterator[str]:
    """Yield which models are not ranked because their videos are frozen or loop."""
    reasons: dict[str, list[str]] = {}
    for row in rows:
        for flag in row.flags:
            if flag.kind is FlagKind.STATIC and flag.unranked and row.block == "systems":
                reasons.setdefault(flag.unranked, []).append(row.title)
    for reason, titles in reasons.items():
        yield f"{join_words(titles)} {'is' if len(titles) == 1 else 'are'} not ranked: {reason}."


def describe_tested_prompts(comparisons: pd.DataFrame) -> str:
    """Return the number of prompts behind some paired tests, which is a range if it differs between pairs of models.

    Example:
        >>> tests = pd.DataFrame({"first": "a", "second": ["b", "c", "d"], "prompts": [6, 2, 0]})
        >>> describe_tested_prompts(tests[:1]), describe_tested_prompts(tests)
        ('6 prompts', '0 to 6 shared prompts per pair of models')
    """
    per_pair = comparisons.groupby(["first", "second"])["prompts"].max()
    fewest, most = per_pair.min(), per_pair.max()
    return (
        f"{most} prompt{'s' * int(most != 1)}"
        if fewest == most
        else f"{fewest} to {most} shared prompts per pair of models"
    )


def _describe_lead(
    rows: Sequence[TableRow], rankings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]
) -> Iterator[str]:
    """Yield at most one line on who leads: the clearest win of each leader or, without any win, the best means."""
    clearest_wins: dict[str, str] = {}
    for leader, sentence in _describe_wins(rankings, titles):
        clearest_wins.setdefault(leader, sentence)
    if len(clearest_wins) > MAX_LEADERS:
        yield _describe_split_lead(rows, {column: ranking for column, ranking in rankings.items() if ranking.beats})
    elif line := " ".join(clearest_wins.values()) or _describe_best_means(rankings, titles) or _describe_ties(rankings):
        yield line


def _describe_split_lead(rows: Sequence[TableRow], decided: Mapping[MetricInfo, Ranking]) -> str:
    """Say that different models lead on different metrics, and name any model that is unbeaten on the first few.

    Only models with the full number of videos are named, because a model with fewer videos is harder to beat.
    """
    max_videos = max(row.ok for row in rows if row.ranked)
    unbeaten = [row for row in rows if row.ok == max_videos]
    columns = list[MetricInfo]()
    for column, ranking in decided.items():
        if not (remaining := [row for row in unbeaten if row.method in ranking.unbeaten]):
            break
        unbeaten = remaining
        columns.append(column)
    names = join_words([row.title for row in unbeaten], "or")
    exception = f", but on {format_metric_list(columns)} none is significantly better than {names}"
    is_notable = len(columns) > 1 and len(unbeaten) <= MAX_NAMED_MODELS
    return f"No model leads on every metric{exception if is_notable else ''}."


def _describe_wins(rankings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield each leading method with a sentence on whom it beats, clearest first. Equal results share a sentence."""
    claims: dict[tuple[str, str], list[MetricInfo]] = {}
    fractions: dict[tuple[str, str], float] = {}
    models = {method for ranking in rankings.values() for method, _ in ranking.order}
    for column, ranking in rankings.items():
        if not ranking.beats:
            continue
        beaten = [titles[method] for method in ranking.beats[ranking.leader]]
        others = [titles[method] for method, _ in ranking.order if method not in (ranking.leader, *ranking.best)]
        opponents = _format_opponents(
            beaten, others, "others" if len(ranking.order) == len(models) else "others with a score"
        )
        claims.setdefault((ranking.leader, opponents), []).append(column)
        fractions[ranking.leader, opponents] = len(beaten) / len(ranking.order)
    for leader, opponents in sorted(claims, key=lambda claim: -fractions[claim]):
        metrics = format_metric_list(claims[leader, opponents])
        yield leader, f"On {metrics}, {titles[leader]} is significantly better than {opponents}."


def _describe_guard_failures(rankings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]) -> Iterator[str]:
    """Yield the significantly worst model on each guard metric.

    A guard metric only detects a failure, such as a frozen video, so no winner is named.
    """
    for column, ranking in rankings.items():
        if column.name not in GUARD_METRICS or not ranking.beats:
            continue
        worst = next(method for method, _ in reversed(ranking.order) if method not in ranking.unbeaten)
        better = [titles[method] for method, beaten in ranking.beats.items() if worst in beaten]
        opponents = better[0] if len(ranking.order) == 2 else f"{len(better)} of {len(ranking.order) - 1} others"
        yield f"On {display_title(column)}, {titles[worst]} is significantly worse than {opponents}."


def _describe_best_means(rankings: Mapping[MetricInfo, Ranking], titles: Mapping[str, str]) -> str:
    """Name the models with the best means, unless they are many. "" if no model stands out on any metric."""
    leads: dict[tuple[str, ...], list[MetricInfo]] = {}
    for column, ranking in rankings.items():
        if ranking.stands_out:
            leads.setdefault(tuple(titles[method] for method in ranking.best), []).append(column)
    if len(leads) > MAX_LEADERS or any(len(best) > MAX_NAMED_MODELS for best in leads):
        overall = set.intersection(*map(set, leads))
        if not overall:
            return "No model has the best mean on every metric."
        columns = [column for column, ranking in rankings.items() if ranking.stands_out]
        return f"The best means on {format_metric_list(columns)} include those of {format_model_list(sorted(overall))}."
    clauses = [
        f"{join_words(best)} {'has' if len(best) == 1 else 'have'} the best mean on {format_metric_list(columns)}"
        for best, columns in leads.items()
    ]
    return f"{'; '.join(clauses)}." if clauses else ""


def _describe_ties(rankings: Mapping[MetricInfo, Ranking]) -> str:
    """Name the metrics on which most or all models share the best mean. "" if there are none."""
    ties: dict[str, list[MetricInfo]] = {}
    for column, ranking in rankings.items():
        if ranking.best:
            ties.setdefault("all" if len(ranking.best) == len(ranking.order) else "most", []).append(column)
    return " ".join(
        f"On {format_metric_list(columns)}, {quantifier} models have the same mean."
        for quantifier, columns in ties.items()
    )


def _format_opponents(beaten: Sequence[str], others: Sequence[str], noun: str) -> str:
    """Name the beaten models if there are few, or count them, such as "3 of 7 others". `noun` follows the count."""
    if len(others) <= MAX_NAMED_MODELS:
        return join_words(beaten)
    rest = [title for title in others if title not in beaten]
    if len(rest) <= min(MAX_NAMED_MODELS, len(beaten) - 1):
        return f"all {len(others)} {noun}" if not rest else f"all {noun} but {join_words(rest)}"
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


def _describe_baseline_wins(rows: Sequence[TableRow], rankings: Mapping[MetricInfo, Ranking]) -> Iterator[str]:
    """Yield the metrics on which a trivial baseline beats every model, which shows that they can be gamed."""
    won_columns: dict[MetricInfo, None] = {}
    winners: dict[str, None] = {}
    for column, ranking in rankings.items():
        for row in (row for row in rows if row.block == "floors" and row.is_compared_on(column.name)):
            mean = row.scores[column.name].mean
            best = ranking.order[0][1] if ranking.order else None
            if mean is None or best is None or is_same_mean(mean, best):
                continue
            if (mean > best) == (column.better == "higher"):
                won_columns[column] = None
                winners[row.title] = None
    if won_columns:
        baselines = ", ".join(winners)
        metrics = format_metric_list([*won_columns])
        yield f"On {metrics}, a trivial baseline ({baselines}) has a better mean than every model."
