"""Mean scores per time window, in seconds, so that videos of different frame rates share one axis."""

import math
from collections.abc import Iterable

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from bench.analysis.dataframes.summary import STATISTIC_COLUMNS, summarize_scores
from bench.analysis.results import Results
from bench.analysis.stats.intervals import Array
from metrics.stability import STABLE_TIME

MAX_WINDOWS = 40
"""Maximum number of time windows on the time axis."""

MIN_VIDEOS_TO_CUT = 5
"""With fewer videos, none counts as unusually long."""

WINDOW_SECONDS = (0.5, 1.0, 2.0, 5.0, 10.0, 30.0)
"""The window lengths to choose from, in seconds. Longer windows are a whole number of minutes."""

COLUMNS = ("metric", "method", "start_seconds", "stop_seconds", *STATISTIC_COLUMNS)


def choose_axis_end(lengths: Iterable[float]) -> float:
    """Return the end of a time axis that videos of these lengths share, in the unit of the lengths.

    The axis normally covers the longest video. It ends earlier if a few videos (a tenth of them, or a single one) would
    squeeze all others into less than half of it.

    Example:
        >>> choose_axis_end([10, 30, 30, 50, 240]), choose_axis_end([10, 30, 30, 50, 90]), choose_axis_end([5, 60])
        (60.0, 90, 60)
    """
    ordered = sorted(lengths)
    if len(ordered) < MIN_VIDEOS_TO_CUT:
        return ordered[-1]
    usual = ordered[-1 - max(1, len(ordered) // 10)]
    if ordered[-1] > 2 * usual:
        return 1.2 * usual  # The margin shows where the other videos end.
    return ordered[-1]


def list_durations(results: Results) -> list[float]:
    """Return the duration of every finished video in seconds."""
    return [record.num_frames / record.fps for record in results.records if record.status == "ok" and record.fps]


def choose_window_seconds(length: float) -> float:
    """Return the shortest round window that divides a video of `length` seconds into at most `MAX_WINDOWS`.

    Example:
        >>> choose_window_seconds(15.0), choose_window_seconds(60.0), choose_window_seconds(3600.0)
        (0.5, 2.0, 120.0)
    """
    shortest = length / MAX_WINDOWS
    for seconds in WINDOW_SECONDS:
        if seconds >= shortest:
            return seconds
    return 60.0 * math.ceil(shortest / 60)


def summarize_time_windows(results: Results) -> pd.DataFrame:
    """Return one row per metric, model and time window, with the columns `COLUMNS`.

    A video's value in a time window is the mean of the sliding windows that are centered in it. `stable_time` is left
    out: within a window, it is only the window's length.
    """
    scores = results.scores
    sliding = scores[(scores["reading"] == "sliding") & (scores["metric"] != STABLE_TIME)]
    if sliding.empty:
        return pd.DataFrame(columns=[*COLUMNS])
    last_middle = float(_find_middles(sliding, results).max())
    width = choose_window_seconds(min(last_middle, choose_axis_end(list_durations(results))))
    return _summarize_bins(sliding, results, width)


def _get_frame_rates(scores: pd.DataFrame, results: Results) -> Array:
    """Return the frame rate of each row's video. One that ended in an error takes its model's."""
    usual = {record.method: record.fps for record in results.records if record.fps}
    rates = np.array([record.fps or usual.get(record.method) for record in results.records], dtype=np.float64)
    videos: NDArray[np.intp] = scores["video"].to_numpy()
    return rates[videos]


def _find_middles(sliding: pd.DataFrame, results: Results) -> Array:
    """Return the middle of each sliding window in seconds."""
    frames: Array = (sliding["start"] + sliding["stop"]).to_numpy() / 2
    return frames / _get_frame_rates(sliding, results)


def _summarize_bins(sliding: pd.DataFrame, results: Results, width: float) -> pd.DataFrame:
    """Average each video's sliding windows within time windows of `width` seconds, and summarize over the videos."""
    binned = sliding.assign(window=(_find_middles(sliding, results) // width).astype(np.int32))
    groups = binned.groupby(["metric", "method", "video", "prompt", "window"], observed=True)
    per_video = groups["value"].mean().reset_index()
    # Confidence intervals are too slow for sliding windows, but not for the few time windows.
    reading = pd.Categorical(["segment"] * len(per_video), dtype=sliding["reading"].dtype)
    scores = per_video.assign(reading=reading, start=0, stop=0)
    summary = summarize_scores(scores, results.info.metrics)
    timed = summary.assign(start_seconds=summary["window"] * width, stop_seconds=(summary["window"] + 1) * width)
    return timed[[*COLUMNS]]
