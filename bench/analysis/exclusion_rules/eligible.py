"""The rules on models that are not ranked, because their videos are useless, missing or mixed. See `rules`."""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from statistics import fmean

from bench._system.console import abbreviate, escape_text
from bench.analysis.broken import has_own_error
from bench.analysis.exclusion_rules.comparable import MAX_NAMED
from bench.analysis.exclusion_rules.contest import Contest, Match, list_columns
from bench.analysis.exclusion_rules.coverage import MAX_MISSING_FRACTION, Coverage, count_unscored, measure_coverage
from bench.analysis.exclusion_rules.flags import (
    Flag,
    find_broken_flag,
    find_lost_flag,
    find_static_flag,
    ignores_changes,
)
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.edited_files import format_run_command, list_later_edits
from bench.analysis.records.mismatches import find_isolated_models
from bench.identity.mixtures import describe_mixed_videos
from bench.inputs.result_files.imports import PARTLY_REPLACED, RENAMED_DIMENSIONS, is_imported
from bench.store.records import Record

MIN_USELESS_FRACTION = 0.5
"""Fraction of frozen, looping or broken videos at which a model is no longer ranked, so that it cannot win by them."""

MIN_FROZEN_FLICKERING = 0.999
"""VBench's Flickering if adjacent frames differ by a quarter of a gray level, the limit of `stillness`."""

SHARED_PROMPTS_ADVICE = "pass `--prompts shared` to `report` to compare all models on the prompts that they share"


def find_frozen_results(contest: Contest) -> Iterator[Match]:
    """Match the models whose imported results show frozen videos: no clip is dynamic, and no frame changes.

    A calm model has few dynamic clips too, but a lower Flickering.
    """
    imported = contest.sources.imported if contest.sources else None
    for method, videos in contest.finished.items():
        means = imported.means.get(method, {}) if imported else {}
        is_smooth = _read_imported_mean(means, videos, "temporal_flickering") >= MIN_FROZEN_FLICKERING
        has_own_flag = is_smooth and _is_widespread(find_static_flag(videos))
        if is_smooth and not has_own_flag and _read_imported_mean(means, videos, "dynamic_degree") == 0:
            yield Match([method], "its videos are frozen, because no clip is dynamic and Flickering is nearly perfect")


def _read_imported_mean(means: Mapping[str, float], finished: Sequence[Record], dimension: str) -> float:
    """Return the mean that a model's result files state. A bundle has only the scores of the videos."""
    scores = [record.scores.get(RENAMED_DIMENSIONS.get(dimension, dimension)) for record in finished]
    values = [score.value or 0.0 for score in scores if score is not None and is_imported(score)]
    return means.get(dimension, fmean(values) if values else math.nan)


def find_broken_models(contest: Contest) -> Iterator[Match]:
    """Match the models that have many broken videos."""
    return _match_widespread(contest.finished, find_broken_flag)


def find_static_models(contest: Contest) -> Iterator[Match]:
    """Match the models that have many frozen or looping videos, or moving stills."""
    return _match_widespread(contest.finished, find_static_flag)


def find_failing_models(contest: Contest) -> Iterator[Match]:
    """Match the models that have lost many videos, some of them through an error."""
    return _match_widespread(contest.by_method, find_lost_flag)


def _match_widespread(
    videos: Mapping[str, Sequence[Record]], find_flag: Callable[[Sequence[Record]], Flag | None]
) -> Iterator[Match]:
    for method, own in videos.items():
        flag = find_flag(own)
        if flag is not None and _is_widespread(flag):
            yield Match([method], flag.clause)


def _is_widespread(flag: Flag | None) -> bool:
    return flag is not None and flag.fraction >= MIN_USELESS_FRACTION


def find_pending_models(contest: Contest) -> Iterator[Match]:
    """Match the models that share no prompt and seed with another one yet."""
    if any(contest.pending.values()):
        yield Match(find_isolated_models(contest.records), "videos are pending")


def find_unfinished_models(contest: Contest) -> Iterator[Match]:
    """Match the models that lack many of the prompts that most models have."""
    for method, (present, usual) in _measure_coverage(contest).rows.items():
        yield Match([method], f"it has only {present} of {usual} prompts", advice=[SHARED_PROMPTS_ADVICE])


def find_unfinished_metrics(contest: Contest) -> Iterator[Match]:
    """Match the other models in the metrics for which they lack many of these prompts."""
    for method, metrics in _measure_coverage(contest).metrics.items():
        yield Match([method], "too many prompts have no score", list_columns(metrics), [SHARED_PROMPTS_ADVICE])


def _measure_coverage(contest: Contest) -> Coverage:
    return measure_coverage([record for record in contest.list_compared() if contest.is_model(record.method)])


def find_unfinished_plans(contest: Contest) -> Iterator[Match]:
    """Match the models that lack many of the videos or scores that their own command planned."""
    unscored = count_unscored(contest.records)
    advice = ["repeat its `run` or `score` command"]
    for method, records in contest.by_method.items():
        planned = len(records) + contest.pending.get(method, 0)
        present = sum(record.status == "ok" or has_own_error(record) for record in records)
        most_missing = MAX_MISSING_FRACTION * planned
        if planned - present > most_missing:
            yield Match([method], f"it has only {present} of its {planned} videos", advice=advice)
        elif metrics := [name for name, count in unscored[method].items() if planned - present + count > most_missing]:
            yield Match([method], "too many videos have no score", list_columns(metrics), advice)


def find_mixed_models(contest: Contest) -> Iterator[Match]:
    """Match the rows whose means do not describe one version of a model."""
    for method, records in contest.by_method.items():
        if mixture := explain_mixture(records):
            yield Match([method], mixture)


def explain_mixture(records: Sequence[Record]) -> str:
    """Return a clause if a model's means do not describe one version of it, and otherwise ""."""
    if describe_mixed_videos(records):
        return "its videos come from several versions"
    if any(PARTLY_REPLACED in score.parts for record in records for score in record.scores.values()):
        return "its result files are not one evaluation of this model"
    return ""


def find_changed_models(contest: Contest) -> Iterator[Match]:
    """Match the models whose videos were regenerated after scoring. `report` and the gate refuse them instead."""
    videos = contest.sources.outdated_videos if contest.sources else ()
    methods = {video.row.method for video in videos}
    yield Match(methods, "its videos have changed since they were scored", advice=["score them again"])


def find_models_before_edits(contest: Contest) -> Iterator[Match]:
    """Match each model with the rivals that were generated after an edit of a file that both use."""
    if contest.sources is not None and contest.sources.accepts_changes:
        return
    rows = {method: own for method, own in contest.finished.items() if any(video.edited_files for video in own)}
    for method, videos in rows.items():
        edits = {other: list(list_later_edits(videos, rows[other])) for other in rows if other != method}
        if files := sorted({name for names in edits.values() for name in names}):
            reason = f"was generated before {without_backticks(escape_text(abbreviate(files, MAX_NAMED)))} changed"
            rivals = [other for other, names in edits.items() if names]
            yield Match([method], reason, advice=_advise_on_edits(contest, videos), rivals=rivals)


def _advise_on_edits(contest: Contest, videos: Sequence[Record]) -> list[str]:
    advice = ["if the edit is the experiment, pass `--accept-changes` to `report` or `compare`"]
    places = [contest.sources.places[video.key] for video in videos] if contest.sources else []
    if places and (command := format_run_command(places[0][0], [record for _, record in places])):
        rerun = f"to generate it again, run `{command} --redo all`"
        return [f"{rerun}; if the edit changes no frame, run `{command} --accept-changes`; {advice[0]}"]
    rerun = "to generate it again, repeat its command with `--redo all`"
    return [f"{rerun}; if the edit changes no frame, repeat it with `--accept-changes`; {advice[0]}"]


def find_ignored_prompt_changes(contest: Contest) -> Iterator[Match]:
    """Match the models that ignore prompt changes, beside one that follows them. They have an easier task."""
    infos = {method: contest.method_infos[method] for method in contest.by_method if method in contest.method_infos}
    if any(info.follows_prompts and contest.is_model(method) for method, info in infos.items()):
        ignoring = [method for method, info in infos.items() if ignores_changes(info, contest.by_method[method])]
        yield Match(ignoring, "it ignores prompt changes")
