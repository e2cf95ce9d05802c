"""Add the column `time_to_failure` to the records of a table. `bench.analysis.loader` does so for every command.

`metrics.failures` finds the failures of each video. The column is never stored, because it depends on the table: it
counts only the checks that every video allows. It describes whole videos, until `common_duration` caps their times.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TypeVar

from bench._system.console import count_noun, join_words
from bench.analysis.records.comparison_scores import list_versions
from bench.analysis.records.sources import Sources
from bench.analysis.records.variants import MAX_NAMED_MODELS, describe_mixed_variants
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo, Score
from metrics.failures.rules import BROKEN, FAILURE_KINDS, Failures, ScoredVideo, find_degradation_metric, find_failures
from metrics.failures.switches import Switches
from metrics.failures.time_to_failure import MAIN_CHECKS, TIME_TO_FAILURE, read_checks, score_failures
from metrics.stability import DEGRADATION, ONSET_METRICS

T = TypeVar("T")

LIMITS_CHECKS = "limits_checks"
"""A part of the score of a video that lacks a check or a series which other videos of the table have."""

DIFFERS_ALONE = "differs_alone"
"""A part of the score of a video that has another time or cause by its own checks than by those of the table."""


def add_time_to_failure(
    metrics: Sequence[MetricInfo],
    records: Sequence[Record],
    *,
    paired: bool = False,
    load_series: Callable[[Record], Record] = lambda record: record,
) -> tuple[tuple[MetricInfo, ...], tuple[Record, ...]]:
    """Return the metrics and records with the column, if their scores allow it.

    They are unchanged if they already have the column, or a plugin of that name.

    Args:
        metrics: The columns of the table.
        records: All videos of the table.
        paired: Whether the table compares two versions video by video. Degradation then counts only if every video has
            the same version of that score, so that the other checks still work with a baseline that has an older one.
        load_series: Returns a record with its series, if `records` lack them. Only one such record is held at a time.
    """
    name = TIME_TO_FAILURE.name
    if any(metric.name == name for metric in metrics) or any(name in record.scores for record in records):
        return tuple(metrics), tuple(records)
    ignored_metrics = ONSET_METRICS if paired and not _share_one_detector(records) else ()
    scores = _score_by_shared_rules(records, lambda record: _without_scores(load_series(record), ignored_metrics))
    if not scores:
        return tuple(metrics), tuple(records)

    extended = list(records)
    for index, score in scores.items():
        record = records[index]
        stored = _select_template(_without_scores(record, ignored_metrics)).with_score(score)
        extended[index] = replace(record, scores={**record.scores, name: stored})
    return (*metrics, TIME_TO_FAILURE), tuple(extended)


def read_shared_checks(records: Iterable[Record]) -> tuple[str, ...]:
    """Return the kinds of failure that the column counts, which are the same for every video. Empty without it."""
    return next(filter(None, (read_checks(record.scores.get(TIME_TO_FAILURE.name)) for record in records)), ())


def cap_time_to_failure(whole: Record, num_frames: int) -> dict[str, StoredScore]:
    """Return the column's score, if the video has one, for a table that compares only its first frames.

    A later failure keeps its cause and its frame. A later degradation also keeps its `kinds` and its `severity`, which
    the other scores of the first frames no longer show.
    """
    score = whole.scores.get(TIME_TO_FAILURE.name)
    if score is None or score.value is None or not read_checks(score):
        return {}
    parts = dict(score.parts)
    detector = find_degradation_metric(whole.scores)
    if detector and parts["cause"] == DEGRADATION:
        parts["kinds"] = whole.scores[detector].parts.get("kinds")
        parts["severity"] = whole.scores[detector].value if detector == DEGRADATION else None
    seconds = min(score.value, num_frames / stated_rate(whole))
    return {TIME_TO_FAILURE.name: replace(score, value=seconds, parts=parts)}


def _without_scores(record: Record, metrics: Collection[str]) -> Record:
    """Return a record without the scores of these metrics."""
    return replace(record, scores={name: score for name, score in record.scores.items() if name not in metrics})


def _share_one_detector(records: Sequence[Record]) -> bool:
    """Return whether every finished video was checked for degradation, with one version of the metric."""
    finished = [record for record in records if record.status == "ok"]
    all_are_scored = all(find_degradation_metric(record.scores) for record in finished)
    return all_are_scored and all(len(list_versions(finished, name)) <= 1 for name in ONSET_METRICS)


def _score_by_shared_rules(records: Sequence[Record], load: Callable[[Record], Record]) -> dict[int, Score]:
    """Return the scores of the videos that get a value, by index, from the checks and series that all of them have."""
    failures = {}
    for index, record in enumerate(records):
        if record.status == "ok" and stated_rate(record):
            video = to_scored_video(load(record))
            if any(FAILURE_KINDS[check].can_check(video) for check in MAIN_CHECKS):  # No other video gets a value.
                failures[index] = find_failures(video)
    own_failures = _select_by_main_check(failures)

    intact = {index: found for index, found in own_failures.items() if BROKEN not in found.first_frames}
    unshared_series = _list_unshared([found.optional_series for found in intact.values()])
    unshared_checks = _list_unshared([found.checked for found in intact.values()])
    shared_failures = dict(own_failures)
    for index, found in intact.items():
        if found.optional_series & unshared_series:
            shared_failures[index] = find_failures(to_scored_video(load(records[index]), unshared_series))
    checks = [check for check in FAILURE_KINDS if all(check in shared_failures[index].checked for index in intact)]

    scores = {}
    for index, own in own_failures.items():
        score = score_failures(shared_failures[index], checks)
        alone = score_failures(own)
        parts = dict(score.parts)
        if (score.value, score.parts["cause"]) != (alone.value, alone.parts["cause"]):
            parts[DIFFERS_ALONE] = True
        if index in intact and (unshared_series - own.optional_series or unshared_checks - {*own.checked}):
            parts[LIMITS_CHECKS] = True
        scores[index] = replace(score, parts=parts)
    return scores


def _list_unshared(groups: Sequence[Collection[T]]) -> set[T]:
    """Return the items that some of the groups have, but not all."""
    items = {item for group in groups for item in group}
    return {item for item in items if not all(item in group for group in groups)}


def _select_by_main_check(failures: Mapping[int, Failures]) -> dict[int, Failures]:
    """Keep the videos that allow the first of `MAIN_CHECKS` that any of them allows."""
    for check in MAIN_CHECKS:
        if selected := {index: found for index, found in failures.items() if check in found.checked}:
            return selected
    return {}


def to_scored_video(record: Record, ignored_series: Collection[tuple[str, str]] = ()) -> ScoredVideo:
    """Convert a record to the input of `find_failures`."""
    return ScoredVideo(
        scores=record.scores,
        num_frames=record.num_frames,
        fps=stated_rate(record),
        is_broken=bool(record.broken),
        switches=Switches.of(record),
        shared_frames=record.seams[0] if record.start and record.seams else 0,
        ignored_series=ignored_series,
    )


def _select_template(record: Record) -> StoredScore:
    """Return the score whose version and settings the column takes, so that it is comparable where degradation is."""
    metric = find_degradation_metric(record.scores)
    return record.scores[metric] if metric else StoredScore(None, version=TIME_TO_FAILURE.version)


def list_limiting_scores(sources: Sources) -> list[str]:
    """Return the notes on scores because of which some videos get other checks than they would get alone."""
    stored_records = []  # These still have their own variant of the detector.
    for record in sources.records:
        _, stored = sources.places.get(record.key, (None, record))  # A study's records are in no folder.
        stored_records.append(replace(stored, title=record.title))
    notes = [_describe_changed_times(sources.records), describe_mixed_variants(stored_records)]
    return [note for note in notes if note]


def _describe_changed_times(records: Sequence[Record]) -> str:
    """Name the models whose scores change the time to failure of other videos. "" if they change none."""
    limiting = _list_titles_with_part(records, LIMITS_CHECKS)
    changed = _list_titles_with_part(records, DIFFERS_ALONE)
    if not limiting or not changed:
        return ""
    outdated = join_words([*dict.fromkeys(limiting)])
    affected = join_words([*dict.fromkeys(changed)], most=MAX_NAMED_MODELS)
    return (
        f"All videos get the same checks, so the older or incomplete scores of {outdated} change the time to failure "
        f"of {count_noun(len(changed), 'video')} of {affected}. Score {outdated} again, into a new folder."
    )


def _list_titles_with_part(records: Sequence[Record], part: str) -> list[str]:
    """Return the model of each video whose time to failure has this part."""
    name = TIME_TO_FAILURE.name
    return [record.title for record in records if name in record.scores and record.scores[name].parts.get(part)]
