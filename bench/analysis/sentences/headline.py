"""The headline of a report: which models hold up, which fail, when and how, and then how certain that is."""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import islice

import pandas as pd

from bench._system.console import join_words
from bench.analysis.dataframes.comparisons import significant_pairs
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import ModelStability, is_comparable
from bench.analysis.sentences.footnotes import LOWER_BOUND
from bench.analysis.sentences.outcomes import (
    describe_broken,
    describe_degradation,
    describe_kinds,
    describe_video,
    format_length,
    format_time_range,
    parenthesize,
)
from bench.analysis.sentences.ranking import describe_tested_prompts, describe_unranked, plan_prompts
from bench.analysis.temporal.stability import Outcome
from bench.analysis.titles import display_title
from metrics.api import MetricInfo
from metrics.stability import ONSET_METRICS

MAX_NAMED = 4
"""Maximum number of models that a clause lists by name. Failing models are always all named."""

MAX_DESCRIBED = 2
"""Maximum number of degrading models that each get a clause. With more, only the first to fail gets one."""


def write_headline(
    rows: Sequence[TableRow], models: Sequence[ModelStability], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> tuple[str, ...]:
    """Return up to three lines: the models that hold up, those that fail, and the certainty of the differences.

    Args:
        rows: The rows of the table.
        models: The stability of every model, longest-lasting first. Trivial baselines and upper bounds are ignored.
        columns: The columns of the table.
        comparisons: The paired tests on these columns.
    """
    models = [model for model in models if model.row.block == "systems"]
    if len(models) == 1:
        unscored = [row for row in rows if row.broken and row.block == "systems" and row.method != models[0].row.method]
        remarks = " ".join([*(f"{describe_broken(row)}." for row in unscored), *describe_unranked(rows)])
        return tuple(filter(None, (*_describe_only_model(models[0]), remarks)))
    # A model that is unranked for frozen videos would hold up trivially. `describe_failures` names it.
    flawless = [m for m in models if m.outcome is Outcome.HOLDS and not m.is_static and not m.row.broken]
    total = sum(row.block == "systems" for row in rows)
    lines = [
        _describe_flawless(flawless, total) if flawless else _describe_longest(models),
        describe_failures(rows, models),
        _describe_certainty(models, columns, comparisons),
    ]
    return tuple(filter(None, lines))


def describe_failures(rows: Sequence[TableRow], models: Sequence[ModelStability]) -> str:
    """Return one line that names every model with broken or degraded videos, and every model that is not ranked."""
    clauses = [describe_broken(row) for row in rows if row.broken and row.block == "systems"]
    degrading = [model for model in models if model.degraded and model.row.block == "systems"]
    degrading.sort(key=lambda model: (model.outcome is not Outcome.DEGRADES, model.typical_seconds))
    described = degrading if len(degrading) <= MAX_DESCRIBED else degrading[:1]
    clauses += map(describe_degradation, described)
    if others := degrading[len(described) :]:
        counts = [f"{model.row.title} ({len(model.degraded)} of {len(model.videos)})" for model in others]
        clauses.append(f"{join_words(counts)} also degrade")
    failures = [f"{'; '.join(clauses)}."] if clauses else []
    return " ".join([*failures, *describe_unranked(rows)])


def _describe_only_model(model: ModelStability) -> list[str]:
    """Return the findings on a model that has nothing to be compared with."""
    if len(model.videos) == 1 == model.row.ok:
        return [describe_video(next(iter(model.videos.values())), model.row.title)]
    clauses = [describe_broken(model.row)] if model.row.broken else []
    if not model.degraded:
        return [f"{clauses[0]}." if clauses else _describe_flawless([model], 1)]
    clauses.append(describe_degradation(model))
    count = len(model.degraded)
    onsets = format_time_range([video.stable_seconds for video in model.degraded])
    subject = f"{count} of its {len(model.videos)} videos {'degrades' if count == 1 else 'degrade'}"
    is_news = model.median_seconds is not None or [*model.kinds.values()] not in ([], [count])
    details = f"{subject}, after {onsets}{parenthesize([describe_kinds(model)])}."
    return [f"{'; '.join(clauses)}.", details if is_news else ""]


def _name_models(models: Sequence[ModelStability]) -> str:
    titles = [model.row.title for model in models]
    if len(titles) > MAX_NAMED:
        titles = [*titles[: MAX_NAMED - 1], f"{len(titles) - MAX_NAMED + 1} more"]
    return join_words(titles)


def _describe_flawless(models: Sequence[ModelStability], total: int) -> str:
    """Name the models that have no degraded video."""
    subject = _name_models(models)
    if len(models) == total > 1:
        subject = "Both models" if total == 2 else f"All {total} models"
    elif len(models) > MAX_NAMED and not all(is_comparable(model.row) for model in models):
        subject = f"{len(models)} of {total} models"  # To name only some of them would rank them.
    lengths = [seconds for model in models for seconds in model.lengths]
    is_one_length = format_length([min(lengths)]) == format_length([max(lengths)])
    duration = f"for all {format_length(lengths)}" if is_one_length else f"to the end ({format_length(lengths)})"
    reservations = [
        _count_by_model(models, [model.borderline for model in models], "borderline"),
        _count_by_model(models, [m.row.ok + m.row.failed - len(m.videos) for m in models], "not scored"),
    ]
    verb = "holds" if len(models) == 1 else "hold"
    return f"{subject} {verb} up {duration}{parenthesize(reservations)}{_describe_stagnation(models)}."


def _count_by_model(models: Sequence[ModelStability], counts: Sequence[int], state: str) -> str:
    """Return a clause such as "2 videos of A are borderline", or "" if all counts are 0."""
    affected = [model for model, count in zip(models, counts, strict=True) if count]
    if not affected:
        return ""
    owners = f" of {_name_models(affected)}" if len(models) > 1 else ""
    return f"1 video{owners} is {state}" if sum(counts) == 1 else f"{sum(counts)} videos{owners} are {state}"


def _describe_stagnation(models: Sequence[ModelStability]) -> str:
    """Return a clause about the models that hold up, but that stagnate in at least half of their videos."""
    stagnating = [model for model in models if model.mostly_stagnates]
    if not stagnating:
        return ""
    stagnant = sum(model.stagnant for model in stagnating)
    total = sum(model.checked_for_stagnation for model in stagnating)
    amount = "all" if stagnant == total else "half" if 2 * stagnant == total else "most"
    if len(stagnating) == len(models):
        return f", though {amount} of {'its' if len(models) == 1 else 'their'} videos hardly change"
    subject = _name_models(stagnating) if len(stagnating) <= 2 else f"{len(stagnating)} of them"
    verb, pronoun = ("changes", "its") if len(stagnating) == 1 else ("change", "their")
    extent = "" if stagnant == total else f" in {amount} of {pronoun} videos"
    return f", though {subject} hardly {verb}{extent}"


def _describe_longest(models: Sequence[ModelStability]) -> str:
    """Return a sentence stating that no model holds up. It names the longest-lasting model if that is comparable."""
    failing = [model for model in models if model.onsets]
    if not failing:
        return ""
    opening = "No model holds up" if len(failing) == len(models) else "No ranked model holds up"
    if any(model.outcome is Outcome.MOSTLY_HOLDS for model in failing):
        opening += " in every video"
    ranked = [model for model in failing if model.row.ranked and is_comparable(model.row)]
    if len(ranked) < 2 or not all(ranked[0].outlasts(other) for other in ranked[1:]):
        return f"{opening}."
    best = ranked[0]
    mean = f"{LOWER_BOUND} " * best.is_censored + format_time_range([best.restricted_mean.seconds])
    return f"{opening}; {best.row.title} lasts longest, {mean} on average."


def _describe_certainty(
    models: Sequence[ModelStability], columns: Sequence[MetricInfo], all_comparisons: pd.DataFrame
) -> str:
    """Describe the significant differences in stable time or, if there are none, in degradation."""
    comparisons = all_comparisons[all_comparisons["metric"].isin(ONSET_METRICS)]
    tested = comparisons[comparisons["prompts"] > 0]
    if not tested["difference"].any():
        return ""
    titles = {model.row.method: model.row.title for model in models}
    by_name = {column.name: column for column in columns}
    for metric in ONSET_METRICS:
        pairs = comparisons[comparisons["metric"] == metric]
        if len(significant_pairs(pairs)):
            return _describe_significant_pairs(pairs, by_name[metric], titles)
    if not any(model.onsets for model in models):
        return ""  # No video degrades, so the headline claims no difference that needs a test.
    tests = int(tested.groupby("metric").size().max())
    if tests < comparisons.groupby("metric").size().max():
        num_pairs = math.comb(len(models), 2)
        return (
            f"The models have different prompts, so this is not a ranking: only {tests} of {num_pairs} pairs of models "
            f"can be tested, and no difference is statistically significant."
        )
    subject = "the difference is" if tests == 1 else "these differences are"
    finding = f"With {describe_tested_prompts(tested)}, {subject} not statistically significant."
    onset_columns = [by_name[metric] for metric in ONSET_METRICS if metric in by_name]
    return " ".join(
        [finding, *islice(plan_prompts([model.row for model in models], onset_columns, all_comparisons), 1)]
    )


def _describe_significant_pairs(pairs: pd.DataFrame, column: MetricInfo, titles: dict[str, str]) -> str:
    significant = significant_pairs(pairs)
    quantity = display_title(column).lower()
    prompts = f"With {describe_tested_prompts(significant)}"
    if len(significant) == len(pairs):
        subject = "the difference" if len(pairs) == 1 else "every difference"
        return f"{prompts}, {subject} in {quantity} is statistically significant."
    beaten: dict[str, list[str]] = {}
    for pair in significant.itertuples():
        first_wins = (pair.difference > 0) == (column.better == "higher")
        winner, loser = (pair.first, pair.second) if first_wins else (pair.second, pair.first)
        beaten.setdefault(winner, []).append(titles[loser])
    leader = max((method for method in titles if method in beaten), key=lambda method: len(beaten[method]))
    losers = join_words(beaten[leader]) if len(beaten[leader]) <= MAX_NAMED else f"{len(beaten[leader])} models"
    return f"{prompts}, {titles[leader]} is significantly better than {losers} in {quantity}."
