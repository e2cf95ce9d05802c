"""Add the column `time_to_failure` to the records of a table. `bench.analysis.temporal.failures` has its rules.

The column is never stored, because it depends on the table: it counts only the checks that every video allows.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace

from bench.analysis.metric_names import TIME_TO_FAILURE
from bench.analysis.records.sources import Sources
from bench.analysis.temporal.breaks import CUT_DETECTORS, checkable_kinds, drop_newer_series
from bench.analysis.temporal.failures import (
    FAILURE_KINDS,
    ScoredVideo,
    find_degradation_metric,
    list_checks,
    score_time_to_failure,
)
from bench.analysis.temporal.switches import Switches
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo
from metrics.stability import DEGRADATION

MAIN_CHECKS = (DEGRADATION, "reset")
"""A table has the column only if some video allows one of these checks. Videos that lack that check get no value."""


def with_time_to_failure(sources: Sources) -> Sources:
    """Return the sources with the column, if their scores allow it. Select and shorten the videos first."""
    metrics, records = add_time_to_failure(sources.info.metrics, sources.records)
    return replace(sources, info=replace(sources.info, metrics=metrics), records=records)


def add_time_to_failure(
    metrics: Sequence[MetricInfo], records: Sequence[Record]
) -> tuple[tuple[MetricInfo, ...], tuple[Record, ...]]:
    """Return the metrics and records with the column. They are unchanged if they have it, or a plugin of that name."""
    name = TIME_TO_FAILURE.name
    if any(metric.name == name for metric in metrics) or any(name in record.scores for record in records):
        return tuple(metrics), tuple(records)
    videos = _read_videos(records)
    checks_by_video = {index: list_checks(video) for index, video in videos.items()}
    possible_checks = {check for checks in checks_by_video.values() for check in checks}
    main_check = next((check for check in MAIN_CHECKS if check in possible_checks), None)
    if main_check is None:
        return tuple(metrics), tuple(records)

    checked = {index: video for index, video in videos.items() if main_check in checks_by_video[index]}
    shared_checks = [*FAILURE_KINDS]
    for index, video in checked.items():
        if not video.is_broken:
            shared_checks = [check for check in shared_checks if check in checks_by_video[index]]

    extended = list(records)
    for index, record in enumerate(records):
        if index in checked:
            score = _score_record(record, checked[index], shared_checks)
            extended[index] = replace(record, scores={**record.scores, name: score})
    return (*metrics, TIME_TO_FAILURE), tuple(extended)


def _read_videos(records: Sequence[Record]) -> dict[int, ScoredVideo]:
    """Return the finished videos that have a frame rate, by index, with scores that the same rules can judge."""
    finished = {index: record for index, record in enumerate(records) if record.status == "ok" and stated_rate(record)}
    unshared = {name for name in CUT_DETECTORS if any(name not in record.scores for record in finished.values())}
    mixes_releases = len({checkable_kinds(record.scores) for record in finished.values()}) > 1
    videos = {}
    for index, record in finished.items():
        scores = {name: score for name, score in record.scores.items() if name not in unshared}
        if mixes_releases and "collapse" in scores:  # Newer series find more resets, which would favor older results.
            scores["collapse"] = drop_newer_series(scores)["collapse"]
        videos[index] = ScoredVideo(
            scores=scores,
            num_frames=record.num_frames,
            fps=stated_rate(record),
            is_broken=bool(record.broken),
            switches=Switches.of(record),
            shared_frames=record.seams[0] if record.start and record.seams else 0,
        )
    return videos


def _score_record(record: Record, video: ScoredVideo, checks: Collection[str]) -> StoredScore:
    """Return a video's score with the version and settings of its degradation, so that both are comparable alike."""
    metric = find_degradation_metric(record.scores)
    template = record.scores[metric] if metric else StoredScore(None, version=TIME_TO_FAILURE.version)
    return template.with_score(score_time_to_failure(video, checks))
