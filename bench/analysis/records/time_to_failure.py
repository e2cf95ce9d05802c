"""Add the column `time_to_failure` to the records of a table. `bench.analysis.loader` does so for every command.

`metrics.failures` finds the failures of each whole video, by all checks that its own scores allow. A video that fewer
checks have passed must not seem to last longer, so it gets no time. The column is therefore never stored.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from bench._system.console import count_noun, join_words
from bench._system.containers import group_by
from bench.analysis.records.sources import Sources
from bench.analysis.records.variants import MAX_NAMED_MODELS, describe_mixed_variants
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo, Part
from metrics.failures.rules import FAILURE_KINDS, Failures, ScoredVideo, find_degradation_metric, find_failures
from metrics.failures.switches import Switches
from metrics.failures.time_to_failure import MAIN_CHECKS, TIME_TO_FAILURE, read_checks, score_failures
from metrics.stability import DEGRADATION


def add_time_to_failure(
    metrics: Sequence[MetricInfo],
    records: Sequence[Record],
    *,
    load_whole: Callable[[Record], Record] = lambda record: record,
) -> tuple[tuple[MetricInfo, ...], tuple[Record, ...]]:
    """Return the metrics and records with the column, if their scores allow it.

    They are unchanged if they already have the column, or a plugin of that name.

    Args:
        metrics: The columns of the table.
        records: All videos of the table.
        load_whole: Returns a record with all of its frames and series, if `records` lack some. Only one such record is
            held at a time.
    """
    name = TIME_TO_FAILURE.name
    if any(metric.name == name for metric in metrics) or any(name in record.scores for record in records):
        return tuple(metrics), tuple(records)
    scores = {}
    for index, record in enumerate(records):
        if record.status == "ok" and stated_rate(record) and (score := _score_video(record, load_whole(record))):
            scores[index] = score
    if not scores:
        return tuple(metrics), tuple(records)

    checks = max(map(read_checks, scores.values()), key=len)
    unchecked = {index: _list_missing_checks(score, checks) for index, score in scores.items()}
    timed_models = {
        method
        for method, indices in group_by(scores, lambda index: records[index].method).items()
        if not all(unchecked[index] for index in indices) or not any(scores[index].value for index in indices)
    }  # No further check could lower a time of 0.
    extended = list(records)
    for index, score in scores.items():
        record = records[index]
        # Dropping a single failed video would raise its model's mean.
        if unchecked[index] and not (score.parts["cause"] and record.method in timed_models):
            score = replace(score, value=None, reason=f"not checked for {join_words(unchecked[index])}")
        extended[index] = replace(record, scores={**record.scores, name: score})
    return (*metrics, TIME_TO_FAILURE), tuple(extended)


def _score_video(record: Record, whole: Record) -> StoredScore | None:
    """Return the time to failure within the frames of `record`, or None if the scores allow none of `MAIN_CHECKS`."""
    video = to_scored_video(whole)
    if not any(FAILURE_KINDS[check].can_check(video) for check in MAIN_CHECKS):
        return None
    found = find_failures(video)
    first_frames = {kind: frame for kind, frame in found.first_frames.items() if frame < record.num_frames}
    score = score_failures(Failures(first_frames, found.checked, record.num_frames, found.fps))
    if record.num_frames < whole.num_frames:
        score = replace(score, parts={**score.parts, **_describe_degradation(whole, score.parts["cause"])})
    return _select_template(whole).with_score(score)


def _list_missing_checks(score: StoredScore, checks: Iterable[str]) -> list[str]:
    """Name those of `checks` that a video lacks."""
    return [FAILURE_KINDS[check].noun for check in checks if check not in read_checks(score)]


def read_table_checks(records: Iterable[Record]) -> tuple[str, ...]:
    """Return the kinds of failure for which a video must be checked to get a time. Empty without the column."""
    return max((read_checks(record.scores.get(TIME_TO_FAILURE.name)) for record in records), key=len, default=())


def cap_time_to_failure(whole: Record, num_frames: int) -> dict[str, StoredScore]:
    """Return the column's score, if the video has one, for a table that compares only its first frames.

    A later failure keeps its cause and its frame.
    """
    score = whole.scores.get(TIME_TO_FAILURE.name)
    if score is None or not read_checks(score):
        return {}
    parts = {**_describe_degradation(whole, score.parts["cause"]), **score.parts}
    seconds = None if score.value is None else min(score.value, num_frames / stated_rate(whole))
    return {TIME_TO_FAILURE.name: replace(score, value=seconds, parts=parts)}


def _describe_degradation(whole: Record, cause: Part) -> dict[str, Part]:
    """Return the `kinds` and the `severity` of a degradation, which the scores of the first frames may not show."""
    detector = find_degradation_metric(whole.scores)
    if not detector or cause != DEGRADATION:
        return {}
    score = whole.scores[detector]
    return {"kinds": score.parts.get("kinds"), "severity": score.value if detector == DEGRADATION else None}


def to_scored_video(record: Record) -> ScoredVideo:
    """Convert a record to the input of `find_failures`."""
    return ScoredVideo(
        scores=record.scores,
        num_frames=record.num_frames,
        fps=stated_rate(record),
        is_broken=bool(record.broken),
        switches=Switches.of(record),
        shared_frames=record.first_generated_frame,
        frozen_from=record.frozen_spans[0][0] if record.frozen_spans and record.is_frozen else None,
    )


def _select_template(record: Record) -> StoredScore:
    """Return the score whose version and settings the column takes, so that it is comparable where degradation is."""
    metric = find_degradation_metric(record.scores)
    return record.scores[metric] if metric else StoredScore(None, version=TIME_TO_FAILURE.version)


def list_limiting_scores(sources: Sources) -> list[str]:
    """Return the notes on scores that allow fewer checks, or a simpler detector, than those of other videos."""
    stored_records = []  # These still have their own variant of the detector.
    for record in sources.records:
        _, stored = sources.places.get(record.key, (None, record))  # A study's records are in no folder.
        stored_records.append(replace(stored, title=record.title))
    notes = [*_describe_unchecked_videos(sources.records), describe_mixed_variants(stored_records)]
    return [note for note in notes if note]


def _describe_unchecked_videos(records: Sequence[Record]) -> list[str]:
    """Name the models whose videos get no time for lack of some checks, and count the failures found in them."""
    name = TIME_TO_FAILURE.name
    unchecked = [record for record in records if read_checks(record.scores.get(name))]
    unchecked = [record for record in unchecked if record.scores[name].value is None]
    notes = []
    for reason, videos in group_by(unchecked, lambda video: video.scores[name].reason).items():
        models = join_words([*dict.fromkeys(video.title for video in videos)], most=MAX_NAMED_MODELS)
        failed = sum(bool(video.scores[name].parts["cause"]) for video in videos)
        found = f" Other checks found a failure in {failed}." if failed else ""
        notes.append(
            f"No time to failure for {count_noun(len(videos), 'video')} of {models}: {reason}.{found} "
            "Score them with the default metrics, into a new folder."
        )
    return notes
