"""Name the ways in which the videos of the new version fail, and fail the gate if most of them fail in a new way.

The time to failure alone would miss a version that loops after the time at which the old one degrades.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from bench._system.console import join_words
from bench.analysis.exclusion_rules.flags import detect_static
from bench.analysis.results import Results
from bench.analysis.stats.joint_test import PairedScores
from bench.gate import runs
from bench.gate.metric_comparison import MetricComparison, compare_counts
from bench.gate.verdicts import compare_scores, is_collapse
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.failures.rules import BROKEN, FAILURE_KINDS
from metrics.failures.time_to_failure import TIME_TO_FAILURE, read_checks
from metrics.stability import DEGRADATION

COUNTED_KINDS = tuple(kind for kind in FAILURE_KINDS if kind not in (BROKEN, DEGRADATION))
"""Broken and degraded videos have rules of their own."""

FROZEN_VIDEOS = MetricInfo("frozen_videos", "Frozen videos", "% of videos", "lower", "1", large_loss=20.0)
"""The limit of a large loss is that of the time to failure."""

VideoPair = tuple[Record, Record]


def compare_failure_counts(results: Results) -> list[MetricComparison]:
    """Return a row with the numbers of affected videos for each kind of failure that amounts to a collapse."""
    checks = [(pair, read_checks(pair[0].scores[TIME_TO_FAILURE.name])) for pair in _list_checked_pairs(results)]
    comparisons = []
    for kind in COUNTED_KINDS:
        pairs = [pair for pair, old_checks in checks if kind in old_checks]
        newly_failed = sum(has_failure(new, kind) and not has_failure(old, kind) for old, new in pairs)
        if is_collapse(newly_failed, len(pairs)):
            comparisons.append(_count_failures(pairs, kind, newly_failed))
    return comparisons


def compare_frozen_videos(results: Results, *, counts_freezes: bool) -> list[MetricComparison]:
    """Return a row if the new version has more frozen videos, which score well on most metrics. It is tested alone.

    An old video that was never checked counts as moving, unless it is the same file as the new one. With
    `counts_freezes`, a video that is frozen only for a stretch counts too, unless the time to failure covers that.
    """
    pairs = runs.pair_finished_videos(results)
    old = np.array([_is_still(old) or (new.is_frozen and runs.is_same_file(old, new)) for old, new in pairs])
    new = np.array([new.is_frozen or (_is_still(new) and _is_still(old)) for old, new in pairs])
    for index, pair in enumerate(pairs):
        if counts_freezes and _needs_frozen_spans(pair):
            old[index] |= bool(pair[0].frozen_spans)
            new[index] |= bool(pair[1].frozen_spans)
    if new.sum() <= old.sum():
        return []
    _, prompts = np.unique([video.prompt_key for video, _ in pairs], return_inverse=True)
    return compare_scores([PairedScores(FROZEN_VIDEOS, 100.0 * old, 100.0 * new)], prompts.tolist())


def _needs_frozen_spans(pair: VideoPair) -> bool:
    """Return whether only the check of the content has looked for a freeze in both videos."""
    is_timed = all("freeze" in read_checks(video.scores.get(TIME_TO_FAILURE.name)) for video in pair)
    return not is_timed and all(video.frozen_spans is not None for video in pair)


def _is_still(video: Record) -> bool:
    return detect_static(video) in ("frozen", "nearly static")


def describe_causes(results: Results) -> str:
    """Return why new videos fail earlier than the old ones, such as "loop in 7 and freeze in 1 of 12 videos", or ""."""
    pairs = _list_checked_pairs(results)
    causes = Counter[str]()
    for old, new in pairs:
        old_score = old.scores[TIME_TO_FAILURE.name]
        new_score = new.scores[TIME_TO_FAILURE.name]
        cause = str(new_score.parts["cause"])
        if cause and new_score.value is not None and new_score.value < (old_score.value or 0.0):
            causes[FAILURE_KINDS[cause].noun] += 1
    if not causes:
        return ""
    counts = join_words([f"{noun} in {count}" for noun, count in causes.most_common()])
    return f"{counts} of {len(pairs)} videos"


def _list_checked_pairs(results: Results) -> list[VideoPair]:
    pairs = runs.pair_videos(results)
    return [pair for pair in pairs if all(read_checks(video.scores.get(TIME_TO_FAILURE.name)) for video in pair)]


def has_failure(video: Record, kind: str) -> bool:
    """Return whether a video has this kind of failure at any time, even after another one."""
    score = video.scores.get(TIME_TO_FAILURE.name)
    return score is not None and kind in score.parts


def _count_failures(pairs: Sequence[VideoPair], kind: str, newly_failed: int) -> MetricComparison:
    failure = FAILURE_KINDS[kind]
    old_count = sum(has_failure(old, kind) for old, _ in pairs)
    new_count = sum(has_failure(new, kind) for _, new in pairs)
    prompts = len({old.prompt_key for old, _ in pairs})
    metric = MetricInfo(f"{kind}_videos", failure.noun.capitalize(), "videos", "lower", "1")
    row = compare_counts(metric, old_count, new_count, videos=len(pairs), prompts=prompts)
    reason = f"in {newly_failed} of {len(pairs)} pairs, the new video {failure.verb}, unlike the old one"
    return replace(row, failures=(reason,), verdict="worse")
