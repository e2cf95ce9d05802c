"""The headline of a report: which models hold up, which fail, when and how, and then how certain that is."""

from __future__ import annotations

from collections.abc import Sequence

import pandas as pd

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import ModelStability, is_comparable
from bench.analysis.sentences.certainty import describe_certainty
from bench.analysis.sentences.doubts import describe_courses, describe_false_alarms, describe_possibly_flawless
from bench.analysis.sentences.footnotes import LOWER_BOUND
from bench.analysis.sentences.outcomes import (
    describe_broken,
    describe_causes,
    describe_failure,
    describe_uncounted,
    describe_video,
    format_length,
    format_onsets,
    format_time_range,
    only_degrades,
    parenthesize,
)
from bench.analysis.sentences.ranking import describe_unranked
from bench.analysis.temporal.stability import Outcome
from metrics.api import MetricInfo
from metrics.failures.rules import FAILURE_KINDS

MAX_NAMED = 4
"""Maximum number of models that a clause lists by name. Failing models are always all named."""

MAX_DESCRIBED = 2
"""Maximum number of failing models that each get a clause. With more, only the first to fail gets one."""


def write_headline(
    rows: Sequence[TableRow],
    models: Sequence[ModelStability],
    columns: Sequence[MetricInfo],
    comparisons: pd.DataFrame,
    losses: Sequence[str],
) -> tuple[str, ...]:
    """Return up to three lines: the models that hold up, those that fail, and the certainty of the differences.

    Args:
        rows: The rows of the table.
        models: The stability of every model, longest-lasting first. Trivial baselines and upper bounds are ignored.
        columns: The columns of the table.
        comparisons: The paired tests on these columns.
        losses: Sentences on what the leading models lack.
    """
    rows = [row for row in rows if row.block == "systems"]
    models = [model for model in models if model.row.block == "systems"]
    if len(models) == 1:
        lines = _describe_only_model(models[0])
        remarks = [*_describe_uncounted(models), *_describe_forgetting(models)]
        for row in rows:
            if row.broken and row.method != models[0].row.method:
                remarks.append(f"{describe_broken(row)}.")
        remarks.extend(describe_unranked(rows))
        lines.append(" ".join(remarks))
    else:
        best = _describe_best(models, total=len(rows))
        paragraphs = [
            [*best[:1], *_describe_stagnant_models(models)],
            [*best[1:], describe_failures(rows, models, skip_possibly_flawless=True)],
            [describe_certainty(rows, models, columns, comparisons), *losses],
        ]
        lines = [" ".join(filter(None, sentences)) for sentences in paragraphs]
    return tuple(line for line in lines if line)


def _describe_best(models: Sequence[ModelStability], total: int) -> list[str]:
    """Return sentences on the models that hold up or may do so, or else on the one that lasts longest."""
    flawless = [model for model in models if model.holds_up]
    possibly_flawless = describe_possibly_flawless(models)
    if flawless:
        return [_describe_flawless(flawless, total), *possibly_flawless]
    if not any(model.onsets for model in models):
        return []
    longest = _describe_longest(models)
    if possibly_flawless:
        return [f"{longest}.", *possibly_flawless] if longest else possibly_flawless
    opening = "No model holds up"
    if any(model.outcome is Outcome.MOSTLY_HOLDS for model in models):
        opening += " in every video"
    return [f"{opening}; {longest}." if longest else f"{opening}."]


def _describe_stagnant_models(models: Sequence[ModelStability]) -> list[str]:
    """Return a sentence on the models that stagnate where others move, and that might otherwise seem good."""
    lasting = [model for model in models if model.outcome is not Outcome.DEGRADES or model is models[0]]
    stagnant = [model for model in lasting if model.moving_rivals and not model.is_static]
    if not stagnant:
        return []
    counts = [f"{model.row.title} ({model.stagnant} of {model.checked_for_stagnation})" for model in stagnant]
    common_rivals = [
        title for title in stagnant[0].moving_rivals if all(title in model.moving_rivals for model in stagnant)
    ]
    rival = f"{common_rivals[0]} moves" if len(common_rivals) == 1 else "other models move"
    return [f"Videos of {join_words(counts)} hardly change, although {rival} on the same prompts."]


def describe_failures(
    rows: Sequence[TableRow], models: Sequence[ModelStability], *, skip_possibly_flawless: bool = False
) -> str:
    """Return one line that names every model with broken or failed videos, and every model that is not ranked."""
    clauses = [describe_broken(row) for row in rows if row.broken and row.block == "systems"]
    failing = [model for model in models if model.failed and model.row.block == "systems"]
    if skip_possibly_flawless:
        failing = [model for model in failing if not model.may_hold_up]
    # The worst model comes first: most of its videos fail, and they do so earliest.
    failing.sort(key=lambda model: (model.outcome is not Outcome.DEGRADES, model.typical_seconds))
    if len(failing) <= MAX_DESCRIBED:
        clauses.extend(map(describe_failure, failing))
    else:
        clauses += [describe_failure(failing[0]), _list_other_failures(failing[1:])]

    sentences = []
    if clauses:
        sentences.append("; ".join(clauses) + ".")
    sentences += _describe_uncounted(models)
    sentences += describe_false_alarms(failing)
    sentences += describe_courses(models)
    sentences.extend(_describe_forgetting(models))
    sentences.extend(describe_unranked(rows))
    return " ".join(sentences)


def _list_other_failures(models: Sequence[ModelStability]) -> str:
    """Return a clause with the number of failed videos of each of several models, and their main cause."""
    all_degrade = all(map(only_degrades, models))
    counts = []
    for model in models:
        count = f"{len(model.failed)} of {len(model.videos)}"
        cause, videos = next(iter(model.causes.items()))
        if all_degrade:
            counts.append(f"{model.row.title} ({count})")
        elif videos == len(model.failed):
            counts.append(f"{model.row.title} ({count}; {FAILURE_KINDS[cause].noun})")
        else:
            counts.append(f"{model.row.title} ({count}; {FAILURE_KINDS[cause].noun} comes first in {videos})")
    return f"{join_words(counts)} also {'degrade' if all_degrade else 'fail'}"


def _describe_uncounted(models: Sequence[ModelStability]) -> list[str]:
    """Return a sentence on the failures that the time to failure leaves out, if there are any."""
    affected = [model for model in models if model.uncounted and model.row.block == "systems"]
    clauses = [f"{model.row.title} {describe_uncounted(model)}" for model in affected]
    if not clauses:
        return []
    return [f"{'; '.join(clauses)}. The time to failure leaves that out, because not every video was checked for it."]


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
    if len(model.videos) == 1 and model.row.ok == 1 and not model.uncounted:
        (video,) = model.videos.values()
        return [describe_video(video, model.row.title)]
    if model.may_hold_up:
        return [" ".join([*describe_possibly_flawless([model]), *describe_courses([model])])]
    clauses = []
    if model.row.broken:
        clauses.append(describe_broken(model.row))
    if model.failed:
        clauses.append(describe_failure(model))
    if not clauses:
        return [_describe_flawless([model], total=1)] if model.holds_up else []
    lines = ["; ".join(clauses) + "."]

    # Without a median, the first line already gives the count, the onsets and a kind that all failed videos share.
    count = len(model.failed)
    kinds_vary = only_degrades(model) and list(model.kinds.values()) not in ([], [count])
    if model.failed and (model.median_seconds is not None or kinds_vary):
        verb = pluralize(count, "degrades", "degrade") if only_degrades(model) else pluralize(count, "fails", "fail")
        kinds = parenthesize([describe_causes(model)]) if only_degrades(model) else ""
        lines.append(f"{count} of its {len(model.videos)} videos {verb}, {format_onsets(model)}{kinds}.")
    lines[-1] = " ".join([lines[-1], *describe_false_alarms([model]), *describe_courses([model])])
    return lines


def _name_models(models: Sequence[ModelStability]) -> str:
    titles = [model.row.title for model in models]
    if len(titles) <= MAX_NAMED:
        return join_words(titles)
    return join_words(titles, most=MAX_NAMED - 1)


def _describe_flawless(models: Sequence[ModelStability], total: int) -> str:
    """Name the models that have no failed video, out of `total` models."""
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
    """Return a clause on the longest-lasting model, or "" if any other row of the table has a claim to that."""
    ranked = [model for model in models if model.row.ranked and is_comparable(model.row)]
    if len(ranked) < 2:
        return ""
    best = ranked[0]
    leads_ranking = all(best.outlasts(other) for other in ranked[1:])
    leads_table = all(best.restricted_mean.seconds >= other.restricted_mean.seconds for other in models)
    if not (best.can_win and leads_ranking and leads_table):
        return ""
    mean = format_time_range([best.restricted_mean.seconds])
    if best.is_censored:
        mean = f"{LOWER_BOUND} {mean}"
    return f"{best.row.title} lasts longest, {mean} on average"
