"""Add the column `time_to_failure` to the records of a table. `bench.analysis.loader` does so for every command.

`metrics.failures` finds the failures of each whole video, by all checks that its own scores allow. A video that has
passed fewer checks, or a weaker variant of `degradation`, must not seem to last longer, so it gets no time. The column
is therefore never stored.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from bench._system.console import count_noun, join_words
from bench._system.grouping import group_by
from bench.analysis.records.detector_labels import get_variant, rank_variant
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from generators.weights import fetch_command
from metrics.api import MetricInfo, Part
from metrics.failures.rules import FAILURE_KINDS, Failures, ScoredVideo, find_degradation_metric, find_failures
from metrics.failures.switches import Switches
from metrics.failures.time_to_failure import MAIN_CHECKS, TIME_TO_FAILURE, read_checks, score_failures
from metrics.stability import DEGRADATION
from metrics.stability.variants import BUNDLED, LABELS

MAX_NAMED_MODELS = 3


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

    standard = _find_most_checked(scores.values())
    unchecked = {index: _describe_missing_checks(score, standard) for index, score in scores.items()}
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
            score = replace(score, value=None, reason=unchecked[index])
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
    metric = find_degradation_metric(whole.scores)
    if metric is None:
        return StoredScore(None, version=TIME_TO_FAILURE.version).with_score(score)
    # The time is comparable where degradation is. The variant is no setting here, because it counts as a check.
    detector = whole.scores[metric]
    settings = {name: value for name, value in detector.settings.items() if name != "model"}
    score = replace(score, parts={**score.parts, "detector": get_variant(detector)})
    return replace(detector, settings=settings).with_score(score)


def _get_detector(time: StoredScore) -> str:
    """Return the variant of `degradation` on which a time rests, or "" if there is none."""
    return str(time.parts.get("detector", ""))


def _find_most_checked(scores: Iterable[StoredScore]) -> StoredScore:
    """Return the time that rests on the most checks, and among these on the best variant of `degradation`."""
    return max(scores, key=lambda score: (len(read_checks(score)), rank_variant(_get_detector(score))))


def _describe_missing_checks(score: StoredScore, standard: StoredScore) -> str:
    """Say which checks of `standard` a video lacks, or return "" if it has them all."""
    missing = [FAILURE_KINDS[check].noun for check in read_checks(standard) if check not in read_checks(score)]
    if missing:
        return f"not checked for {join_words(missing)}"
    variant = _get_detector(standard)
    is_weaker = rank_variant(_get_detector(score)) < rank_variant(variant)
    return f"not checked with the {LABELS[variant]} variant of degradation" if is_weaker else ""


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


def describe_unchecked_videos(records: Sequence[Record]) -> list[str]:
    """Name the models whose videos get no time for lack of some checks, and count the failures found in them."""
    name = TIME_TO_FAILURE.name
    checked = [record for record in records if read_checks(record.scores.get(name))]
    unchecked = [record for record in checked if record.scores[name].value is None]
    notes = []
    for reason, videos in group_by(unchecked, lambda video: video.scores[name].reason).items():
        models = join_words([*dict.fromkeys(video.title for video in videos)], most=MAX_NAMED_MODELS)
        failed = sum(bool(video.scores[name].parts["cause"]) for video in videos)
        found = f" Other checks found a failure in {failed}." if failed else ""
        advice = _advise_on_scoring(_get_detector(_find_most_checked(record.scores[name] for record in checked)))
        subject = f"{count_noun(len(videos), 'video')} of {models}"
        notes.append(f"No time to failure for {subject}: {reason}.{found} {advice}")
    return notes


def _advise_on_scoring(variant: str) -> str:
    """Say how to score videos so that they have all checks, with this variant of `degradation`."""
    if not variant:
        return "Score them into a new folder, with the default metrics."
    option = f"--set metrics.{DEGRADATION}.model={variant}"
    first_step = "Score" if variant in BUNDLED else f"Run `{fetch_command([DEGRADATION])} {option}`, and score"
    return f"{first_step} them into a new folder, with the default metrics and `{option}`."
