"""Fail the gate on pairs in which only the new video is broken. One is enough; no significance is needed."""

from dataclasses import replace

from bench.analysis.broken import list_broken_videos
from bench.analysis.results import Results
from bench.gate import runs
from bench.gate.metric_comparison import MetricComparison, Verdict, compare_counts
from metrics.api import MetricInfo

BROKEN_VIDEOS = MetricInfo(
    "broken_videos", "Broken videos", "videos", "lower", "1", "The number of videos that are broken from their start."
)

UNCHECKED_BASELINE = "The old videos were not checked. If they are broken too, score them in a new folder"

HOW_BROKEN_PAIRS_COUNT = "If both videos of a pair are broken, both get the worse of their two scores."


def compare_broken_videos(results: Results) -> MetricComparison | None:
    """Return the numbers of broken videos among the pairs as a comparison, or None if there are none."""
    pairs = runs.pair_finished_videos(results)
    old_broken = [old for old, new in pairs if old.broken or (new.broken and runs.is_same_file(old, new))]
    new_broken = [new for _, new in pairs if new.broken]
    if not old_broken and not new_broken:
        return None
    added = [(old, new) for old, new in pairs if new.broken and not old.broken and not runs.is_same_file(old, new)]
    failures = []
    if added:
        failure = f"broken only in the new version: {list_broken_videos([new for _, new in added])}"
        if any(old.broken is None for old, _ in added):
            failure += f". {UNCHECKED_BASELINE}"
        failures.append(failure)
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


def describe_unpaired_broken_videos(results: Results) -> list[str]:
    """Return a note for each version that has broken videos without a finished partner."""
    paired = {video.key for pair in runs.pair_finished_videos(results) for video in pair}
    notes = []
    for side in runs.SIDES:
        broken = [video for video in results.finished(side) if video.broken and video.key not in paired]
        if broken:
            version = runs.version_title(results, side)
            notes.append(f"{version}: broken, but not judged for lack of a partner: {list_broken_videos(broken)}.")
    return notes
