"""Mean scores per prompt segment, for runs whose prompts change."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import median_low

from bench.analysis.dataframes.summary import index_summaries
from bench.analysis.results import Results
from bench.analysis.stats.intervals import NO_SUMMARY, Summary
from bench.analysis.temporal.windows import column_name, video_layout
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.failures.switches import CUT_TOLERANCE_SECONDS, Switches
from metrics.stability import DEGRADATION

SEGMENT_METRICS = ("clip", DEGRADATION)
"""The metrics that get a table per segment. If a run has neither, its first metric with such scores gets one."""


@dataclass(frozen=True)
class SegmentTable:
    """One metric's mean in each segment.

    Attributes:
        metric: The metric.
        headers: The time range of each segment, or its number if the videos switch at different times.
        means: The summary of each segment, by method.
    """

    metric: MetricInfo
    headers: tuple[str, ...]
    means: Mapping[str, tuple[Summary, ...]]


def build_segment_tables(results: Results) -> list[SegmentTable]:
    """Return the tables per segment, or an empty list if no video has a prompt switch."""
    finished = [record for record in results.records if record.status == "ok"]
    if not any(Switches.of(record).frames for record in finished):
        return []
    means = index_summaries(results.summary_with(["segment"]), ["segment"])
    scored = {column for (column, _, _), summary in means.items() if summary.n}
    metrics = {metric.name: metric for metric in results.info.metrics if column_name(metric.name, "segment") in scored}
    headers = _name_segments(finished)
    names = [name for name in SEGMENT_METRICS if name in metrics]
    if not names:
        names = list(metrics)[:1]
    tables = []
    for name in names:
        column = column_name(name, "segment")
        by_method = {}
        for method in results.info.methods:
            by_method[method] = tuple(means.get((column, method, number), NO_SUMMARY) for number in range(len(headers)))
        tables.append(SegmentTable(metrics[name], headers, by_method))
    return tables


def _name_segments(records: Sequence[Record]) -> tuple[str, ...]:
    edges = {_list_segment_seconds(record) for record in records}
    starts = {seconds[:-1] for seconds in edges}
    if len(starts) > 1 or not all(map(stated_rate, records)):
        num_segments = max(map(len, starts))
        return tuple(f"Segment {number + 1}" for number in range(num_segments))
    longest = max(edges)
    return tuple(f"{start:g}–{stop:g} s" for start, stop in pairwise(longest))


def _list_segment_seconds(record: Record) -> tuple[float, ...]:
    """Return the start of each segment and the end of the video, rounded to a tenth of a second."""
    return tuple(round(frame / record.fps, 1) for frame in (*video_layout(record, 0).segments, record.num_frames))


def find_common_switches(records: Sequence[Record]) -> list[float]:
    """Return the times in seconds at which the prompt changes in more than half of the finished videos.

    Generators round the same schedule to different frames, so nearby switches count as one, at their median time.
    """
    finished = [record for record in records if record.status == "ok"]
    times_by_number: dict[int, list[float]] = {}  # the times of all first switches, of all second ones, and so on
    for record in finished:
        for number, frame in enumerate(Switches.of(record).frames):
            times_by_number.setdefault(number, []).append(frame / record.fps)
    common = []
    for times in times_by_number.values():
        middle = median_low(times)
        num_nearby = sum(abs(time - middle) <= CUT_TOLERANCE_SECONDS for time in times)
        if 2 * num_nearby > len(finished):
            common.append(middle)
    return common
