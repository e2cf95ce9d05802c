"""Fail the gate if the new version shows a fault under different prompts, such as a pause at each join.

Such a fault is too faint to shorten the time to failure of any single video.
"""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from bench.analysis.model_events.coincidence import measure_coincidence
from bench.analysis.model_events.fault_kinds import BREAKS
from bench.analysis.model_events.model_videos import Video, VideoStack, collect_videos
from bench.analysis.model_events.pooling import FAINT_FRACTION, ModelEvent, group_videos, pool_events
from bench.analysis.results import Results
from bench.gate.metric_comparison import MetricComparison, compare_counts
from bench.gate.runs import NEW, OLD
from bench.report_content.sentences.event_descriptions import name_event
from metrics.api import MetricInfo


def compare_model_events(results: Results) -> list[MetricComparison]:
    """Return a row with the numbers of affected videos for each kind of fault that only the new version shows."""
    # The versions are collected separately, because the frames that they share are no first chunk.
    return compare_videos(collect_videos(results, [OLD]), collect_videos(results, [NEW]))


def compare_videos(old_videos: Sequence[Video], new_videos: Sequence[Video]) -> list[MetricComparison]:
    """Compare the videos of the prompts that both versions have. Breaks, such as resets, have rows of their own."""
    prompts = {video.prompt for video in old_videos} & {video.prompt for video in new_videos}
    new_events = pool_events([video for video in new_videos if video.prompt in prompts])
    new_events = [event for event in new_events if event.fault not in BREAKS]
    if not new_events:
        return []
    old_group = max(group_videos([video for video in old_videos if video.prompt in prompts]), key=len)
    old_events = pool_events(old_group)
    old_stack = VideoStack.of(old_group)
    rows: dict[str, MetricComparison] = {}
    for event in new_events:
        min_size = FAINT_FRACTION * event.size
        has_moved = any(old.fault is event.fault and old.size >= min_size for old in old_events)
        affected, total = _count_affected(old_stack, event, min_size)
        if total and not has_moved and affected / total < event.videos / event.total / 2:
            rows.setdefault(event.fault.name, _describe_event(event, affected, len(prompts)))
    return list(rows.values())


def _count_affected(stack: VideoStack, event: ModelEvent, min_size: float) -> tuple[int, int]:
    """Return how many videos show a fault at the times of an event, and how many could show it.

    A fault near the visible size can be a finding in only one of two equal versions, so this needs no significance.
    """
    if event.fault.signals[0] not in stack.signals:
        return 0, 0
    scale = stack.fps / (event.fps or stack.fps)
    width = max(1, round(event.width * scale))
    starts = np.rint(np.array(event.frames) * scale).astype(np.int64) - event.fault.locate_onset(width)
    frames = np.tile(starts, (len(stack.videos), 1))
    found = measure_coincidence(stack.measure(event.fault, width), frames, stack.prompts, min_size, radius=0)
    return found.videos, found.total


def _describe_event(event: ModelEvent, old_count: int, prompts: int) -> MetricComparison:
    title = event.fault.name.replace("_", " ").capitalize()
    metric = MetricInfo(f"{event.fault.name}_at_joins", title, "videos", "lower", "1")
    row = compare_counts(metric, old_count, event.videos, videos=event.total, prompts=prompts)
    failure = f"the new version {name_event(event)} in {event.videos} of {event.total} videos, unlike the old one"
    return replace(row, failures=(failure,), verdict="worse", cause=name_event(event))
