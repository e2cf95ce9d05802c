"""The answer of Table 1. It names the model with the best mean rank, which a reader can check from the table.

A warning follows if that model has broken, static or looping videos, little motion (`FAR_LESS_MOTION`), or
many stagnant videos (`_is_remarkable_stagnation`). A stagnant video hardly changes for several seconds.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from statistics import median

import numpy as np

from bench._system.console import join_words, pluralize
from bench._system.grouping import group_by
from bench.analysis.dataframes.comparisons import paired_values, prompt_codes
from bench.analysis.exclusion_rules.flags import detect_static
from bench.analysis.ranking.marks import Ranking, get_sign, is_better_mean
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability_order import STATIC_CAUSES
from bench.analysis.results import Results
from bench.analysis.stats.mean_rank import average_ranks, survives_resampling
from bench.analysis.titles import display_title
from bench.report_content.scorecard.card import ScorecardRow
from bench.report_content.scorecard.motion_comparison import compare_flow, compare_with_others
from bench.report_content.sentences.phrases import format_ordinal
from metrics.stability import STAGNATION

FAR_LESS_MOTION = 0.5
"""The answer warns of a leader that has at most this fraction of the motion of the other competing models."""

MIN_SURPLUS_FRACTION, MIN_SURPLUS_VIDEOS = 0.25, 2
"""The answer warns if a leader's stagnant videos exceed the others' median by this fraction and this number."""

STAGNANT = "stagnant"

ANSWERS = {
    True: "{leader} leads. It has the best mean rank {places}, and other prompts are unlikely to change that.",
    False: "No clear winner. {leader} has the best mean rank {places}, but other prompts could change that.",
    None: "No clear winner. {leader} has the best mean rank {places}, but on too few prompts.",
}
"""The answer for a single leader, by the result of `survives_resampling`."""

DOUBTED_ANSWER = "No clear winner. {leader} has the best mean rank {places}, but {doubt}."


def write_answer(rows: Sequence[ScorecardRow], columns: Sequence[Ranking], results: Results) -> str:
    """Say which model has the best mean rank in these columns and how far to trust that, or why none can be named.

    A model that lacks a score keeps its places in the other columns, but gets no mean rank.
    """
    models = [row.model for row in rows if row.model.is_model and row.model.ok]
    models.sort(key=lambda model: (model.title, model.method))
    competitors = [model for model in models if not _name_excluded_group(model)]
    if len(competitors) < 2:
        fact = f"is nothing to compare {competitors[0].title} with" if competitors else "are no models to compare"
        return f"No best model: there {fact}{_format_uncounted(map(_name_excluded_group, models))}."

    columns = [own if own.can_win(*own.best) else replace(own, best=()) for own in columns]
    scored = [ranking for ranking in columns if any(model.scores[ranking.column.name].n for model in competitors)]
    counted = [ranking for ranking in scored if ranking.places]
    contenders = [model for model in competitors if not _list_gaps(model, scored)]
    if not counted or len(contenders) < 2:
        return "No best model: the models have too few comparable scores."

    losses = [[ranking.places.get(model.method, np.nan) for ranking in counted] for model in competitors]
    ranks = dict(zip([model.method for model in competitors], average_ranks(np.array(losses)), strict=True))
    best_rank = min(ranks[model.method] for model in contenders)
    leaders = [model for model in contenders if ranks[model.method] == best_rank]

    stronger = [model for model in models if any(_outscores(model, leader, counted) for leader in leaders)]
    uncounted = [_name_excluded_group(model) for model in stronger]
    uncounted += [
        f"{display_title(ranking.column)} (no comparable best mean)" for ranking in scored if not ranking.places
    ]
    exceptions = _format_uncounted(uncounted)
    if len(leaders) == 1:
        (leader,) = leaders
        own_places = ", ".join(_format_place(ranking, leader.method) for ranking in counted)
        template = ANSWERS[_test_lead(leader, competitors, counted, results)]
        doubt = next((own.exclusions[leader.method].reason for own in counted if leader.method in own.exclusions), "")
        if template == ANSWERS[True] and doubt:
            template = DOUBTED_ANSWER
        answer = template.format(leader=leader.title, places=f"({own_places}){exceptions}", doubt=doubt)
    else:
        answer = f"No clear winner. {_describe_tie(leaders, counted, best_rank)}{exceptions}."
    caveats = [*qualify_leaders(leaders, contenders, rows, results), *_describe_gaps(competitors, scored)]
    return " ".join([answer, *caveats])


def _format_place(ranking: Ranking, method: str) -> str:
    """Return a phrase such as "joint 1st in SCuts"."""
    place = ranking.places[method]
    phrase = f"{format_ordinal(place)} in {display_title(ranking.column)}"
    return f"joint {phrase}" if list(ranking.places.values()).count(place) > 1 else phrase


def _name_excluded_group(model: TableRow) -> str:
    """Return the group of models that do not compete to which a model belongs, or "" if it competes."""
    if model.is_variant_below_rule:
        return "variants"
    return "" if model.ranked else "unranked models"


def _format_uncounted(phrases: Iterable[str]) -> str:
    distinct = sorted(set(filter(None, phrases)))
    return f", not counting {' or '.join(distinct)}" if distinct else ""


def _outscores(model: TableRow, leader: TableRow, columns: Sequence[Ranking]) -> bool:
    """Return whether a model is better than a leader in more columns than it is worse."""
    balance = 0
    for column in (ranking.column for ranking in columns):
        mean, leading_mean = model.scores[column.name].mean, leader.scores[column.name].mean
        if mean is not None and leading_mean is not None:
            balance += is_better_mean(column, mean, leading_mean) - is_better_mean(column, leading_mean, mean)
    return balance > 0


def _list_gaps(model: TableRow, columns: Sequence[Ranking]) -> list[str]:
    """Return the titles of the columns in which a model has no score, or in which only other models have places."""
    gaps = []
    for ranking in columns:
        is_left_out = bool(ranking.places) and model.method not in ranking.places
        if is_left_out or not model.scores[ranking.column.name].n:
            gaps.append(display_title(ranking.column))
    return gaps


def _describe_gaps(models: Sequence[TableRow], columns: Sequence[Ranking]) -> Iterator[str]:
    """Yield a sentence on the models without a mean rank, for each set of columns in which they have no place."""
    for gaps, group in group_by(models, lambda model: tuple(_list_gaps(model, columns))).items():
        if gaps:
            subject = f"{join_words([model.title for model in group])} {pluralize(len(group), 'has', 'have')}"
            yield f"{subject} no mean rank: too few comparable scores for a place in {join_words(gaps, 'or')}."


def _describe_tie(leaders: Sequence[TableRow], columns: Sequence[Ranking], mean_rank: float) -> str:
    titles = join_words([display_title(ranking.column) for ranking in columns])
    names = join_words([leader.title for leader in leaders])
    return f"{names} share the best mean rank ({mean_rank:.3g}) in {titles}"


def _test_lead(
    leader: TableRow, models: Sequence[TableRow], columns: Sequence[Ranking], results: Results
) -> bool | None:
    """Apply `survives_resampling` to the scores of the models' videos, in the columns in which they have places."""
    methods = [model.method for model in models]
    scores = results.scores_with(())
    losses = []
    for ranking in columns:
        values = get_sign(ranking.column) * paired_values(scores, ranking.column.name, methods)
        values[[method not in ranking.places for method in methods]] = np.nan
        losses.append(values)
    return survives_resampling(np.stack(losses, axis=1), prompt_codes(scores), methods.index(leader.method))


def qualify_leaders(
    leaders: Sequence[TableRow], models: Sequence[TableRow], rows: Sequence[ScorecardRow], results: Results
) -> list[str]:
    """Return a sentence on the leaders that may owe their place to useless videos or to standing still, if any."""
    by_method = {row.model.method: row for row in rows}
    methods = {model.method for model in models}
    motions = {method: row.motion for method, row in by_method.items() if row.motion is not None}
    if not motions.keys() >= methods:
        motions = compare_flow(results.records, methods) or motions
    useless = {model.method: _count_useless_videos(by_method[model.method], results) for model in models}
    stagnation = {model.method: useless[model.method][STAGNANT] / model.ok for model in models}
    clauses = []
    for leader in leaders:
        caveats = []
        usual_fraction = median(fraction for method, fraction in stagnation.items() if method != leader.method)
        for kind, count in sorted(useless[leader.method].items()):
            if kind != STAGNANT or _is_remarkable_stagnation(count, leader.ok, usual_fraction):
                caveats.append(f"{count}/{leader.ok} {kind} videos")
        motion = compare_with_others(motions, leader.method, methods)
        if motion is not None and motion <= FAR_LESS_MOTION:
            caveats.append(f"{1 - motion:.0%} less motion than the others")
        if caveats:
            clauses.append(f"{leader.title} has {join_words(caveats)}")
    return [f"But {'; '.join(clauses)}."] if clauses else []


def _is_remarkable_stagnation(count: int, num_videos: int, usual_fraction: float) -> bool:
    """Return whether most of a model's videos are stagnant, or clearly more than is usual for these prompts."""
    is_majority = 2 * count > num_videos
    surplus = round(count - usual_fraction * num_videos, 6)
    is_unusual = surplus >= max(MIN_SURPLUS_VIDEOS, MIN_SURPLUS_FRACTION * num_videos)
    return is_majority or is_unusual


def _count_useless_videos(row: ScorecardRow, results: Results) -> Counter[str]:
    """Count a model's broken, static and stagnant videos by kind. A video counts once."""
    checked = row.stability.videos if row.stability is not None else {}
    static_keys = {key for key, video in checked.items() if video.cause in STATIC_CAUSES}
    counts: Counter[str] = Counter()
    for record in results.finished(row.model.method):
        stagnation = record.scores.get(STAGNATION)
        if record.broken:
            counts["broken"] += 1
        elif detect_static(record) or record.key in static_keys:
            counts["static or looping"] += 1
        elif stagnation is not None and stagnation.parts.get("onset_frame") is not None:
            counts[STAGNANT] += 1
    return counts
