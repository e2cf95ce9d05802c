"""Build the `scores` DataFrame, from which all means, tests and curves are computed.

A row is the score of one metric on one window of frames of one video. The kind of window is called a reading:

    video  metric  reading  window  start  stop  value
    0      clip    video    0       0      0     31.2   the stored score of the whole video
    0      clip    prefix   0       0      30    32.0   the first 30 frames
    0      clip    sliding  1       4      20    31.7   the second sliding window

Columns:

- video: the index of the video's record.
- prompt: a number for its prompt. Confidence intervals and tests treat each prompt as one sample.
- prompt_seed: a number for its prompt and seed. Tests pair the videos of two models that have the same number.
- method, metric: their names.
- reading: one of `bench.analysis.temporal.windows.READINGS`.
- window, start, stop: the index of the window within the reading, and its frame range. All are 0 for a whole video.
- value: the score, or NaN if it is undefined. Lost videos are penalized; see `bench.analysis.broken`.
- measured: the score without this penalty.
- lost: whether the video is lost, or its undefined score was replaced.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Any

import numpy as np
import pandas as pd

from bench._system.grouping import group_by
from bench.analysis.broken import find_lost_videos, is_undefined, penalize_lost
from bench.analysis.dataframes.score_blocks import ScoreBlock, join_blocks
from bench.analysis.dataframes.window_scores import describe_unreadable_series, score_time_windows, score_windows
from bench.analysis.exclusions import Exclusion
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.clip_counts import ResultFileRecord
from bench.analysis.temporal.windows import VBENCH, VIDEO, WINDOW_READINGS, Window
from bench.analysis.titles import display_title
from bench.errors import PluginError, wrap_errors
from bench.inputs.result_files.imports import is_imported
from bench.store.records import Record, StoredScore
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo
from metrics.vbench.scale import RANGES, final_scale

SEAMS = "seams"
"""The metric behind the reading "seam". Its series are `seam` (first frame after a boundary) and `contrast`."""


def build_scores_table(
    records: Sequence[Record],
    metrics: Sequence[MetricInfo],
    classes: Mapping[str, type[Any]],
    count_shared_frames: Callable[[Record], int],
    readings: Collection[str] = WINDOW_READINGS,
    exclusions: Sequence[Exclusion] = (),
) -> tuple[pd.DataFrame, tuple[str, ...]]:
    """Return the `scores` DataFrame, and notes on metrics whose stored series cannot be read.

    Args:
        records: The records of the run, after `fail_if_broken`. Only finished and lost videos get rows.
        metrics: The metrics of the run.
        classes: Metric classes by name, needed to compute scores over time. Empty for whole-video scores only.
        count_shared_frames: A function that returns the length of a video's shared first chunk.
        readings: The readings to compute from the series. The stored values are always included.
        exclusions: The exclusions of the table, which limit the penalty for lost videos.
    """
    names = [metric.name for metric in metrics]
    blocks = [_score_whole_videos(records, name, VIDEO, lambda _metric, score: score.value) for name in names]
    blocks += [_score_whole_videos(records, name, VBENCH, _scale_like_vbench) for name in names if name in RANGES]
    blocks += _score_seams(records)
    blocks += _list_clip_drifts(records, names, readings)

    notes = []
    for metric in metrics:
        metric_class = classes.get(metric.name)
        if metric_class is None or metric.better == "neither":  # A diagnostic metric has no scores over time.
            continue
        notes += describe_unreadable_series(records, metric_class.info)
        if not readings:
            continue
        try:
            with wrap_errors(PluginError, f"metric {metric.name} on its own series"):
                blocks += list(score_windows(records, metric.name, metric_class, count_shared_frames, readings))
        except PluginError as error:
            notes.append(f"No scores over time for {without_backticks(display_title(metric_class.info))}: {error}.")

    blocks += _fill_in_lost(blocks, records, exclusions)
    scores = join_blocks(blocks, records, [*names, SEAMS])
    return penalize_lost(scores, records, metrics, exclusions), tuple(notes)


def build_curve_scores_table(
    records: Sequence[Record],
    metric: MetricInfo,
    metric_class: type[Any],
    windows: Mapping[int, Sequence[Window]],
    exclusions: Sequence[Exclusion],
) -> pd.DataFrame:
    """Return the whole-video rows of the `scores` DataFrame for one metric, restricted to consecutive time windows.

    The same videos count as in a table: one without a score has none in any window, and a lost one is penalized.

    Args:
        records: The records of the run.
        metric: The metric.
        metric_class: Its class.
        windows: The windows of each finished video, by the index of its record. Equal numbers mean the same time.
        exclusions: The exclusions of the table.

    Raises:
        PluginError: The metric fails on its own series.
    """
    blocks = []
    with wrap_errors(PluginError, f"metric {metric.name} on its own series"):
        for video, video_windows in windows.items():
            values = score_time_windows(records[video].scores.get(metric.name), metric_class, video_windows)
            blocks.append(ScoreBlock(metric.name, "segment", [video], video_windows, values))
    blocks += _fill_in_lost(blocks, records, exclusions)
    return penalize_lost(join_blocks(blocks, records, [metric.name]), records, [metric], exclusions)


def _fill_in_lost(
    blocks: Sequence[ScoreBlock], records: Sequence[Record], exclusions: Sequence[Exclusion]
) -> list[ScoreBlock]:
    """Return blocks without values for the windows that a lost video lacks, and that its model's longest video has."""
    lost = set(find_lost_videos(records, exclusions))
    filled = []
    for metric, metric_blocks in group_by(blocks, lambda block: block.metric).items():
        videos = [video for video, record in enumerate(records) if video in lost or is_undefined(record, metric)]
        for reading, alike in group_by(metric_blocks if videos else [], lambda block: block.reading).items():
            windows = {video: block.windows for block in alike for video in block.videos}
            by_length = sorted(windows.items(), key=lambda item: len(item[1]))
            longest = {records[video].method: own for video, own in by_length}
            for video in videos:
                numbers = {window.number for window in windows.get(video, ())}
                missing = [window for window in longest.get(records[video].method, ()) if window.number not in numbers]
                filled.append(ScoreBlock(metric, reading, [video], missing, np.full((len(missing), 1), np.nan)))
    return filled


def _score_whole_videos(
    records: Sequence[Record], metric: str, reading: str, get_value: Callable[[str, StoredScore], float | None]
) -> ScoreBlock:
    """Return the stored score of every finished video, with NaN if it is undefined or not scored yet."""
    videos = []
    values = []
    for video, record in enumerate(records):
        if record.status == "ok":
            score = record.scores.get(metric)
            videos.append(video)
            values.append(None if score is None else get_value(metric, score))
    return ScoreBlock(metric, reading, videos, [Window(0, 0, 0)], np.array([values], dtype=np.float64))


def _scale_like_vbench(metric: str, score: StoredScore) -> float | None:
    """Normalize a score to 0..1 with VBench's constants. The dynamic degree becomes VBench's binary decision."""
    if score.value is None:
        return None
    if metric == "dynamic_degree":
        # An import from VBench-Long has the fraction of dynamic clips here.
        return final_scale(metric, float(score.parts.get("dynamic") or 0))
    return final_scale(metric, score.value)


def _list_clip_drifts(records: Sequence[Record], names: Sequence[str], readings: Collection[str]) -> list[ScoreBlock]:
    """Return the drifts that were computed from the clips in result files. The parts of imported scores have them."""
    blocks = []
    for name in names if DRIFTS.keys() & readings else ():
        parts = {}
        for video, record in enumerate(records):
            score = record.scores.get(name, StoredScore(None))
            if isinstance(record, ResultFileRecord) or is_imported(score):
                parts[video] = score.parts
        for drift in filter(DRIFTS.__contains__, readings):
            drifts = [own.get(drift) for own in parts.values()]
            if any(value is not None for value in drifts):
                values = np.array([drifts], dtype=np.float64)
                blocks.append(ScoreBlock(name, drift, list(parts), [Window(0, 0, 0)], values))
    return blocks


def _score_seams(records: Sequence[Record]) -> Iterator[ScoreBlock]:
    """Yield the contrast at every seam, in one block per group of videos with the same seams."""
    groups: dict[tuple[int, ...], list[int]] = {}
    for video, record in enumerate(records):
        score = record.scores.get(SEAMS)
        if record.status == "ok" and score is not None and score.value is not None and score.series:
            seams = tuple(int(seam or 0) for seam in score.series["seam"])
            groups.setdefault(seams, []).append(video)
    for seams, videos in groups.items():
        contrasts = np.array([records[video].scores[SEAMS].series["contrast"] for video in videos], dtype=np.float64)
        windows = [Window(seam, seam, seam + 1) for seam in seams]
        yield ScoreBlock(SEAMS, "seam", videos, windows, contrasts.reshape(len(videos), len(seams)).T)
