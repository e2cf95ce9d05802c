"""The headline of a report: which models hold up, which fail, when and how, and then how certain that is."""

from __future__ import annotations

import math
from collections.abc import Sequence

import pandas as pd

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.dataframes.comparisons import significant_pairs
from bench.analysis.ranking.marks import list_wins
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
    rows = [row for row in rows if row.block == "systems"]
    models = [model for model in models if model.row.block == "systems"]
    if len(models) == 1:
        lines = _describe_only_model(models[0])
        remarks = _describe_forgetting(models)
        for row in rows:
            if row.broken and row.method != models[0].row.method:
                remarks.append(f"{describe_broken(row)}.")
        remarks.extend(describe_unranked(rows))
        lines.append(" ".join(remarks))
    else:
        flawless = [model for model in models if _is_flawless(model)]
        lines = [
            _describe_flawless(flawless, total=len(rows)) if flawless else _describe_longest(models),
            describe_failures(rows, models),
            _describe_certainty(rows, models, columns, comparisons),
        ]
    return tuple(line for line in lines if line)


def _is_flawless(model: ModelStability) -> bool:
    # A model that is unranked for frozen videos would hold up trivially. `describe_failures` names it.
    return model.outcome is Outcome.HOLDS and not model.is_static and not model.row.broken


def describe_failures(rows: Sequence[TableRow], models: Sequence[ModelStability]) -> str:
    """Return one line that names every model with broken or degraded videos, and every model that is not ranked."""
    clauses = [describe_broken(row) for row in rows if row.broken and row.block == "systems"]
    degrading = [model for model in models if model.degraded and model.row.block == "systems"]
    # The worst model comes first: most of its videos degrade, and they do so earliest.
    degrading.sort(key=lambda model: (model.outcome is not Outcome.DEGRADES, model.typical_seconds))
    if len(degrading) <= MAX_DESCRIBED:
        clauses.extend(map(describe_degradation, degrading))
    else:
        worst, *others = degrading
        counts = [f"{model.row.title} ({len(model.degraded)} of {len(model.videos)})" for model in others]
        clauses.append(describe_degradation(worst))
        clauses.append(f"{join_words(counts)} also degrade")

    sentences = []
    if clauses:
        sentences.append("; ".join(clauses) + ".")
    sentences.extend(_describe_forgetting(models))
    sentences.extend(describe_unranked(rows))
    return " ".join(sentences)


def _describe_forgetting(models: Sequence[ModelStability]) -> list[str]:
    """Return a sentence on the videos that lose their subject without degrading, if there are any."""
    counts = []
    for model in models:
        videos = model.videos.values()
        forgetful = sum(video.subject_onset is not None and video.onset is None for video in videos)
        if forgetful and model.row.block == "systems":
            counts.append(f"{model.row.title} ({forgetful} of {len(videos)})")
    if not counts:
        return []
    return [f"Without degrading, the subject or scene changes in videos of {join_words(counts, most=MAX_NAMED)}."]


def _describe_only_model(model: ModelStability) -> list[str]:
    """Return the findings on a model that has nothing to be compared with."""
    if len(model.videos) == 1 and model.row.ok == 1:
        (video,) = model.videos.values()
        return [describe_video(video, model.row.title)]
    clauses = []
    if model.row.broken:
        clauses.append(describe_broken(model.row))
    if model.degraded:
        clauses.append(describe_degradation(model))
    if not clauses:
        return [_describe_flawless([model], total=1)]
    lines = ["; ".join(clauses) + "."]

    # Without a median, the first line already gives the count, the onsets and a kind that all degraded videos share.
    count = len(model.degraded)
    kinds_vary = len(model.kinds) > 1 or any(videos != count for videos in model.kinds.values())
    if model.degraded and (model.median_seconds is not None or kinds_vary):
        verb = pluralize(count, "degrades", "degrade")
        onsets = format_time_range([video.stable_seconds for video in model.degraded])
        kinds = parenthesize([describe_kinds(model)])
        lines.append(f"{count} of its {len(model.videos)} videos {verb}, after {onsets}{kinds}.")
    return lines


def _name_models(models: Sequence[ModelStability]) -> str:
    titles = [model.row.title for model in models]
    if len(titles) <= MAX_NAMED:
        return join_words(titles)
    return join_words(titles, most=MAX_NAMED - 1)


def _describe_flawless(models: Sequence[ModelStability], total: int) -> str:
    """Name the models that have no degraded video, out of `total` models."""
    if len(models) == total == 2:
        subject = "Both models"
    elif len(models) == total > 2:
        subject = f"All {total} models"
    elif len(models) > MAX_NAMED and not all(is_comparable(model.row) for model in models):
        subject = f"{len(models)} of {total} models"  # To name only some of them would rank them.
    else:
        subject = _name_models(models)

    lengths = []
    for model in models:
        lengths += model.lengths
    if format_length([min(lengths)]) == format_length([max(lengths)]):
        duration = f"for all {format_length(lengths)}"
    else:
        duration = f"to the end ({format_length(lengths)})"

    borderline = [model.borderline for model in models]
    unscored = [model.row.ok + model.row.failed - len(model.videos) for model in models]
    reservations = [_count_by_model(models, borderline, "borderline"), _count_by_model(models, unscored, "not scored")]
    verb = pluralize(len(models), "holds", "hold")
    return f"{subject} {verb} up {duration}{parenthesize(reservations)}{_describe_stagnation(models)}."


def _count_by_model(models: Sequence[ModelStability], counts: Sequence[int], state: str) -> str:
    """Return a clause such as "2 videos of A are borderline", or "" if all counts are 0."""
    total = sum(counts)
    if not total:
        return ""
    subject = count_noun(total, "video")
    if len(models) > 1:
        affected = [model for model, count in zip(models, counts, strict=True) if count]
        subject += f" of {_name_models(affected)}"
    return f"{subject} {pluralize(total, 'is', 'are')} {state}"


def _describe_stagnation(models: Sequence[ModelStability]) -> str:
    """Return a clause about the models that hold up, but that stagnate in at least half of their videos."""
    stagnating = [model for model in models if model.mostly_stagnates]
    if not stagnating:
        return ""
    stagnant = sum(model.stagnant for model in stagnating)
    total = sum(model.checked_for_stagnation for model in stagnating)
    if stagnant == total:
        amount = "all"
    elif 2 * stagnant == total:
        amount = "half"
    else:
        amount = "most"
    videos = f"{amount} of {pluralize(len(stagnating), 'its', 'their')} videos"
    if len(stagnating) == len(models):
        return f", though {videos} hardly change"

    subject = _name_models(stagnating) if len(stagnating) <= 2 else f"{len(stagnating)} of them"
    clause = f", though {subject} hardly {pluralize(len(stagnating), 'changes', 'change')}"
    if stagnant < total:
        clause += f" in {videos}"
    return clause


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
    mean = format_time_range([best.restricted_mean.seconds])
    if best.is_censored:
        mean = f"{LOWER_BOUND} {mean}"
    return f"{opening}; {best.row.title} lasts longest, {mean} on average."


def _describe_certainty(
    rows: Sequence[TableRow],
    models: Sequence[ModelStability],
    columns: Sequence[MetricInfo],
    all_comparisons: pd.DataFrame,
) -> str:
    """Describe the significant differences in stable time or, if there are none, in degradation."""
    comparisons = all_comparisons[all_comparisons["metric"].isin(ONSET_METRICS)]
    tested = comparisons[comparisons["prompts"] > 0]
    if not tested["difference"].any():
        return ""
    titles = {model.row.method: model.row.title for model in models}
    titles |= {row.method: row.title for row in rows}  # Videos without a frame rate have degradation, but no onset.
    by_name = {column.name: column for column in columns}
    for metric in ONSET_METRICS:
        pairs = comparisons[comparisons["metric"] == metric]
        if len(significant_pairs(pairs)):
            return _describe_significant_pairs(pairs, by_name[metric], titles)
    if not any(model.onsets for model in models):
        return ""  # No video degrades, so the headline claims no difference that needs a test.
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
    onset_columns = [by_name[metric] for metric in ONSET_METRICS if metric in by_name]
    first_plan = next(plan_prompts([model.row for model in models], onset_columns, all_comparisons), "")
    return f"{finding} {first_plan}".rstrip()


def _describe_significant_pairs(pairs: pd.DataFrame, column: MetricInfo, titles: dict[str, str]) -> str:
    significant = significant_pairs(pairs)
    quantity = display_title(column).lower()
    prompts = f"With {describe_tested_prompts(significant)}"
    if len(significant) == len(pairs):
        subject = pluralize(len(pairs), "the difference", "every difference")
        return f"{prompts}, {subject} in {quantity} is statistically significant."

    wins = list_wins(column, pairs)
    winners = [method for method in titles if method in wins]  # in the order of the models, which decides a tie
    leader = max(winners, key=lambda method: len(wins[method]))
    losers = [titles[method] for method in wins[leader]]
    opponents = join_words(losers) if len(losers) <= MAX_NAMED else f"{len(losers)} models"
    return f"{prompts}, {titles[leader]} is significantly better than {opponents} in {quantity}."
