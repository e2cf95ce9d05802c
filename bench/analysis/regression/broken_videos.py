"""Fail the gate on videos that are broken only in the new version. One is enough; no significance is needed."""

from __future__ import annotations

from dataclasses import replace

from bench.analysis.broken import list_broken_videos
from bench.analysis.regression import runs
from bench.analysis.regression.metric_comparison import MetricComparison, Verdict, compare_counts
from bench.analysis.results import Results
from bench.store.records import Record
from metrics.api import MetricInfo

BROKEN_VIDEOS = MetricInfo(
    "broken_videos", "Broken videos", "videos", "lower", "1", "The number of videos that are broken from their start."
)

UNCHECKED_BASELINE = (
    "An earlier release did not check the old videos. If they are broken too, score them in a new folder"
)


def compare_broken_videos(results: Results) -> MetricComparison | None:
    """Return the numbers of broken videos as a comparison, or None if neither version has any."""
    old, new = (runs.version_videos(results, side) for side in runs.SIDES)
    old_broken = {key for key, video in old.items() if video.broken or _is_same_broken_file(video, new.get(key))}
    new_broken = {key: video for key, video in new.items() if video.broken}
    if not old_broken and not new_broken:
        return None
    added = {key: video for key, video in new_broken.items() if key not in old_broken}
    failures = []
    if added:
        failure = f"broken only in the new version: {list_broken_videos([*added.values()])}"
        if any(old[key].status == "ok" and old[key].broken is None for key in added if key in old):
            failure += f". {UNCHECKED_BASELINE}"
        failures.append(failure)
    pairs = runs.pair_videos(results)
    has_repairs = any(old_video.broken and new_video.broken == "" for old_video, new_video in pairs)
    verdict: Verdict
    if added:
        verdict = "worse"
    elif has_repairs:
        verdict = "better"
    else:
        verdict = "equal"
    prompts = len({old_video.prompt_key for old_video, _ in pairs})
    row = compare_counts(BROKEN_VIDEOS, len(old_broken), len(new_broken), videos=len(pairs), prompts=prompts)
    return replace(row, failures=tuple(failures), verdict=verdict)


def _is_same_broken_file(old: Record, new: Record | None) -> bool:
    """Return whether a new broken video has the same content as an old one, which may never have been checked."""
    return new is not None and bool(new.broken and new.video_sha256) and new.video_sha256 == old.video_sha256
