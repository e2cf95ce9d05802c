"""The warnings above the results table, without which its numbers would be misread."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from bench._system.console import count_noun
from bench._system.grouping import group_by
from bench.analysis.broken import (
    HOW_BROKEN_VIDEOS_COUNT,
    HOW_LOST_VIDEOS_COUNT,
    describe_broken_videos,
    describe_lost_videos,
    describe_suspect_videos,
)
from bench.analysis.exclusion_rules.comparable import describe_other_formats
from bench.analysis.exclusion_rules.flags import detect_static, is_too_short_to_check
from bench.analysis.exclusion_rules.winners import MAWE_COLUMNS
from bench.analysis.exclusions import OTHER_FORMATS, Cause, Exclusion, Level
from bench.analysis.inline_code import without_backticks
from bench.analysis.metric_names import GUARD_METRICS, STILLNESS
from bench.analysis.ranking.rows import TableRow
from bench.analysis.temporal.windows import column_metric
from bench.config.prompt import Prompt
from bench.formats.conversions import describe_converted_videos, describe_stretched_videos
from bench.identity.mixtures import describe_mixed_videos
from bench.inputs.result_files.imports import is_measured
from bench.inputs.toy_vocabulary import find_unknown_words
from bench.report_content.sentences.notes import Note, make_remarks, make_warnings, pair_warnings
from bench.report_content.sentences.phrases import format_metric_list, format_model_list
from bench.report_content.sentences.scope import uses_toy_network
from bench.report_content.sentences.substitutes import describe_substitutes
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.cards import metrics_with_trait
from metrics.motion.moving_stills import count_required_frames

WON_BY_FROZEN_VIDEOS = frozenset(metrics_with_trait("won_by_frozen"))
"""Metrics on which a frozen video scores well, on any scale."""


class _Obstacle(NamedTuple):
    """The reason why some models cannot be compared, and its remedies. All are clauses without a period."""

    finding: str
    advice: list[str]


def warn_of_unknown_words(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]
) -> Iterator[Note]:
    """Yield a warning if toy models, or the toy network of a column, have read words that they were not trained on."""
    toy_models = {row.method for row in rows if row.is_toy}
    with_toy_start = {row.method for row in rows if row.has_toy_videos}
    text_metrics = [column_metric(column.name) for column in columns if "prompt" in column.inputs]
    prompts = {}
    for record in records:
        is_toy_video = record.method in toy_models or (record.method in with_toy_start and bool(record.start))
        scores = [record.scores[metric] for metric in text_metrics if metric in record.scores]
        settings = [score.settings for score in scores if is_measured(score)]
        if record.status == "ok" and is_toy_video:
            prompts[record.prompt_key] = record.prompt
        elif record.status == "ok" and uses_toy_network(settings):
            translation = Prompt(record.prompt.id, record.prompt.score_prompt)
            prompts.setdefault(record.prompt_key, translation if translation.text else record.prompt)
    unknown = find_unknown_words(prompts.values())
    if unknown.num_prompts:
        subject = count_noun(unknown.num_prompts, "prompt has", "prompts have")
        start = f"{subject} words outside the vocabulary of the toy networks"
        end = "which know only drawn shapes."
        text = f"{start} ({without_backticks(unknown.examples)}), {end}"
        yield Note(text, is_warning=True, caption=f"{start}, {end}")  # pdfLaTeX rejects many scripts.


def warn_about_scores(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]
) -> Iterator[Note]:
    """Yield the warnings on converted, broken or incomparable videos, skipped checks, and substitute networks."""
    models = [row for row in rows if row.is_model and row.ok]
    methods = {row.method for row in models}
    finished = [record for record in records if record.status == "ok" and record.method in methods]
    for describe in (describe_mixed_videos, describe_stretched_videos):
        yield from pair_warnings(map(without_backticks, describe(records)), describe(records, advise=False))
    yield from make_warnings(*map(without_backticks, describe_converted_videos(records)), in_caption=True)

    if broken := " ".join(describe_broken_videos(records)):
        yield Note(broken, is_warning=True, caption=HOW_BROKEN_VIDEOS_COUNT)
    if lost := " ".join(describe_lost_videos(records, list_exclusions(rows))):
        yield Note(lost, is_warning=True, caption=HOW_LOST_VIDEOS_COUNT)
    yield from make_warnings(" ".join(describe_suspect_videos(records)))

    if len(models) > 1:
        obstacles = [
            *_describe_uncompared_rows(models),
            *_describe_excluded_columns(models, columns, finished),
            *_describe_separated_pairs(models, columns),
        ]
        yield from _format_obstacles(obstacles)
    yield from _warn_of_skipped_checks(models, columns, finished)
    yield from _advise_on_openings(models)

    yield from make_warnings(*describe_substitutes(columns, finished), in_caption=True)


def _select_scored(records: Sequence[Record], column: MetricInfo) -> list[Record]:
    """Return the videos that have a value for the metric of a column."""
    metric = column_metric(column.name)
    return [record for record in records if metric in record.scores and record.scores[metric].value is not None]


def _format_obstacles(obstacles: Sequence[_Obstacle]) -> Iterator[Note]:
    """Yield a sentence for each obstacle. Each piece of advice is given only once."""
    given: set[str] = set()
    for obstacle in obstacles:
        new_advice = [suggestion for suggestion in obstacle.advice if suggestion not in given]
        given.update(new_advice)
        advice = f"; {', and '.join(new_advice)}" if new_advice else ""
        yield Note(f"{obstacle.finding}{advice}.", is_warning=True, caption=f"{obstacle.finding}.")


def _advise_on_openings(models: Sequence[TableRow]) -> Iterator[Note]:
    """Yield how the external models that may continue the shared first chunk can show it."""
    doubtful = group_by((row for row in models if row.has_doubtful_start), lambda row: row.opening)
    titles = {
        opening: format_model_list([without_backticks(row.title) for row in doubtful[opening]]) for opening in doubtful
    }
    if "last frame" in titles:
        yield from make_warnings(
            f"Videos of {titles['last frame']} begin with only the last frame of the shared first chunk. Prepend the "
            "chunk from `export --first-chunks` in place of that frame, and score them again."
        )
    if "unchecked" in titles:
        yield from make_remarks(
            f"Videos of {titles['unchecked']} were not compared with the shared first chunk. `score` does that if its "
            "`--out` has the chunk of their prompt and seed."
        )


def _warn_of_skipped_checks(
    models: Sequence[TableRow], columns: Sequence[MetricInfo], finished: Sequence[Record]
) -> Iterator[Note]:
    """Yield warnings if a static video could pass or win, because it is too short or lacks the score to expose it."""
    contests = columns if len(models) > 1 else ()
    ranks_mawe = any(_select_scored(finished, column) for column in contests if column.name in MAWE_COLUMNS)
    unchecked = {record.method for record in finished if STILLNESS not in record.scores}
    short = list(filter(is_too_short_to_check, finished))
    if short and (ranks_mawe or len(unchecked) < len(models)):
        seconds = max(count_required_frames(record.fps) / record.fps for record in short)
        owners = _name_owners(models, {record.method for record in short})
        warning = f"Videos{owners} under {seconds:.2g} s are too short to rule out moving stills and loops."
        yield from make_warnings(warning, in_caption=True)

    if ranks_mawe and (methods := {row.method for row in models if row.is_excluded_for(Cause.UNCHECKED_CUTS)}):
        warning = f"Videos{_name_owners(models, methods)} were not checked for cuts, which can lower MAWE."
        yield Note(f"{warning} Add `scuts` to `--metrics`.", is_warning=True, caption=warning)

    won_by_frozen = [column for column in contests if column.name in WON_BY_FROZEN_VIDEOS]
    if won_by_frozen and any(detect_static(record) is None for record in finished):
        metrics = format_metric_list(won_by_frozen)
        warning = f"The videos were not checked for frozen frames, and a frozen video scores well on {metrics}."
    elif ranks_mawe and unchecked and len(short) < len(finished):
        warning = f"Videos{_name_owners(models, unchecked)} were not checked for stills and loops."
    else:
        return
    yield Note(f"{warning} Add `stillness` to `--metrics`.", is_warning=True, caption=warning)


def _name_owners(models: Sequence[TableRow], methods: Collection[str]) -> str:
    """Return a phrase such as " of A and B", or "" if `methods` has all models."""
    titles = [row.title for row in models if row.method in methods]
    return f" of {format_model_list(titles)}" if len(titles) < len(models) else ""


def _describe_uncompared_rows(models: Sequence[TableRow]) -> Iterator[_Obstacle]:
    """Yield which models cannot be compared at all and why, with advice. If fewer than two remain, all are named."""
    excluded = [row for row in models if not row.is_compared_on(None)]
    if not excluded:
        return
    exclusions = [own for own in list_exclusions(excluded) if own.level is Level.NOT_COMPARED and own.covers(None)]
    reasons = []
    for exclusion in exclusions:
        is_about_all = exclusion.methods >= {row.method for row in excluded}
        reasons.append(exclusion.reason if is_about_all else exclusion.reason.replace("they ", "some of them ", 1))
    if len(models) - len(excluded) < 2:
        titles = [row.title for row in models]
        verdict = "cannot be compared"
    else:
        titles = [row.title for row in excluded]
        verdict = "cannot be compared with the other models"
    yield _Obstacle(f"{format_model_list(titles)} {verdict}: {', and '.join(reasons)}", _list_advice(exclusions))


def _describe_excluded_columns(
    models: Sequence[TableRow], columns: Sequence[MetricInfo], finished: Sequence[Record]
) -> Iterator[_Obstacle]:
    """Yield which models are not compared or tested in which columns, with advice. Formats share one sentence."""
    rows = [row for row in models if row.is_compared_on(None)]
    partial = [own for own in list_exclusions(rows) if own.level >= Level.NOT_TESTED and own.columns is not None]
    groups = group_by(partial, lambda own: OTHER_FORMATS if own.cause in OTHER_FORMATS else (own.cause, own.methods))
    for group in groups.values():
        methods = {row.method for row in rows} & {method for exclusion in group for method in exclusion.methods}
        videos = [record for record in finished if record.method in methods]
        ranked = [column for column in columns if column.better != "neither" and _select_scored(videos, column)]
        affected = [column for column in ranked if any(exclusion.covers(column.name) for exclusion in group)]
        if not affected:
            continue
        reason, advice = group[0].reason, _list_advice(group)
        if group[0].cause in OTHER_FORMATS:
            reason = describe_other_formats([exclusion.label for exclusion in group])
            if all(column.name in GUARD_METRICS for column in affected):  # These never decide on a winner.
                advice = []
        titles = format_model_list([row.title for row in rows if row.method in methods])
        yield _Obstacle(f"{titles} cannot be compared on {format_metric_list(affected)}: {reason}", advice)


def _describe_separated_pairs(models: Sequence[TableRow], columns: Sequence[MetricInfo]) -> Iterator[_Obstacle]:
    """Yield which models are not tested against certain others, in all columns or in some."""
    for exclusion in list_exclusions(models):
        affected = [column for column in columns if exclusion.covers(column.name)]
        if affected and any(row.method in exclusion.rivals for row in models):
            titles = {row.method: row.title for row in models}
            yield _Obstacle(_describe_separation(exclusion, titles, affected), list(exclusion.advice))


def _describe_separation(exclusion: Exclusion, titles: Mapping[str, str], columns: Sequence[MetricInfo]) -> str:
    """Return a clause on an exclusion that has rivals, given the titles by method and the affected columns."""
    subject, rivals = (
        format_model_list([without_backticks(title) for method, title in titles.items() if method in methods])
        for methods in (exclusion.methods, exclusion.rivals)
    )
    where = "" if exclusion.columns is None else f" in {format_metric_list(columns)}"
    return f"{subject} {exclusion.reason}, so it gets no mark{where}, and no verdict against {rivals}"


def list_exclusions(rows: Sequence[TableRow]) -> list[Exclusion]:
    """Return the distinct exclusions of some rows, in the order of their rules."""
    exclusions = dict.fromkeys(exclusion for row in rows for exclusion in row.exclusions)
    return sorted(exclusions, key=lambda exclusion: exclusion.cause.value)


def _list_advice(exclusions: Sequence[Exclusion]) -> list[str]:
    return list(dict.fromkeys(advice for exclusion in exclusions for advice in exclusion.advice))
