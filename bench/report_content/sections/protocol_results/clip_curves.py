"""The stability curves of a protocol's imported columns, from the scores of VBench-Long's clips."""

import math
from collections.abc import Iterable, Mapping
from dataclasses import replace
from itertools import pairwise

import numpy as np
import pandas as pd

from bench._system.console import escape_text, join_words, log_message
from bench._system.grouping import group_by
from bench.analysis.dataframes.score_blocks import ScoreBlock, join_blocks
from bench.analysis.results import Results
from bench.analysis.temporal.windows import Window
from bench.inputs.result_files.clip_times import TimedClips, describe_untimed_videos, time_clips
from bench.inputs.result_files.reader import get_video_scale
from bench.report_content.sections.protocol_results.values import ColumnValues
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sections.stability_curves import ScoredWindows, WindowCurves, summarize_windows
from metrics.api import MetricInfo

MAX_POINTS = 16
"""A curve with more clips than this has several clips per point."""


def build_clip_curves(report: Report, seconds: float | None = None) -> WindowCurves | None:
    """Return the curves of the columns whose clips have times, or None if there are none.

    A curve covers the same videos as the table's mean, except for those without times, which a note names.

    Args:
        report: The report.
        seconds: The length that the user stated for videos that are known only from result files.
    """
    results, table = report.results, report.protocol
    if results.sources.imported is None or table is None or report.main_table is not MainTable.PROTOCOL:
        return None
    imported = replace(results.sources.imported, records=tuple(results.records))
    untimed = describe_untimed_videos(imported)
    for sentence in untimed:
        log_message(f"note: {escape_text(sentence)}")

    timed = time_clips(imported, seconds)
    models = {row.method: row.columns for row in table.rows}
    drawn = [row.method for row in report.curve_rows if row.method in models]
    shown: dict[MetricInfo, dict[int, TimedClips]] = {}
    num_videos: dict[tuple[str, str], int] = {}
    tables = []
    for name in filter(timed.__contains__, table.columns):
        columns = {method: models[method][name] for method in drawn if name in models[method]}
        videos = _select_videos(results, columns.values(), timed[name])
        if any(len(clips.values) > 1 for clips in videos.values()):
            title = table.columns[name].title.removesuffix(f", {report.reading}")  # Curves show scores, not drifts.
            metric = MetricInfo(name, title, "", "higher", "1")
            shown[metric] = videos
            tables.append(summarize_windows(results, _score_windows(results, metric, videos)))
            num_videos |= {(method, name): values.num_videos for method, values in columns.items()}
    if not tables:
        return None
    points = pd.concat(tables, ignore_index=True)
    points = points.sort_values("method", key=lambda names: names.map(drawn.index), kind="stable", ignore_index=True)
    scales = {metric.name: table.protocol.full / get_video_scale(metric.name) for metric in shown}
    return WindowCurves(list(shown), points, num_videos, scales, [*_describe_clips(shown), *untimed])


def _select_videos(
    results: Results, columns: Iterable[ColumnValues], clips: Mapping[str, TimedClips]
) -> dict[int, TimedClips]:
    """Return the clips of the videos behind some imported means, by the index of their record."""
    keys = {video: results.records[video].key for values in columns if values.is_imported for video in values.by_video}
    return {video: clips[key] for video, key in keys.items() if key in clips and clips[key].values}


def _score_windows(results: Results, metric: MetricInfo, videos: Mapping[int, TimedClips]) -> ScoredWindows:
    """Return each video's mean in windows of whole clips. A model's last window ends with its longest video."""
    clip_seconds = max(clips.clip_seconds for clips in videos.values())
    longest = max(clips.end_seconds for clips in videos.values())
    width = clip_seconds * math.ceil(longest / clip_seconds / MAX_POINTS)
    edges, blocks = {}, []
    for method, own in group_by(videos, lambda video: results.records[video].method).items():
        end = max(videos[video].end_seconds for video in own)
        edges[method] = [*np.arange(0, end, width).tolist(), end]
        means = [
            [videos[video].average(start, min(stop, videos[video].end_seconds)) for video in own]
            for start, stop in pairwise(edges[method])
        ]
        windows = [Window(number, 0, 0) for number in range(len(means))]
        blocks.append(ScoreBlock(metric.name, "segment", own, windows, np.array(means, dtype=np.float64)))
    return ScoredWindows(metric, edges, join_blocks(blocks, results.records, [metric.name]))


def _describe_clips(shown: Mapping[MetricInfo, Mapping[int, TimedClips]]) -> list[str]:
    """Return the sentences that say which clips the points cover."""
    lengths = {metric.title: {clips.clip_seconds for clips in videos.values()} for metric, videos in shown.items()}
    groups = group_by(lengths, lambda title: join_words([f"{length:g} s" for length in sorted(lengths[title])], "or"))
    usual, *others = sorted(groups, key=lambda length: -len(groups[length]))
    exceptions = "".join(f", or of {length} for {join_words(groups[length])}" for length in others)
    sentences = [f"Each point averages whole clips of {usual}{exceptions}."]
    if any(clips.video_seconds is None for videos in shown.values() for clips in videos.values()):
        sentences.append("A video's last clip is left out, because it can overlap its predecessor.")
    return sentences
