"""The values of a metric over time, computed from a video's series, and their plot."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import TYPE_CHECKING

import numpy as np
import pandas as pd

from metrics.aggregation.pair_windows import align_window, compares_with_start
from metrics.api import Metric, MetricInfo, Series
from metrics.cards import load_cards
from metrics.errors import SettingError
from metrics.per_frame import SeriesMean
from metrics.stability.stable_time import StableTime

if TYPE_CHECKING:
    from matplotlib.axes import Axes

WINDOW_FRAMES = 16
"""Frames per point for a metric that has no value per frame or per sample."""

ARROWS = {"lower": " ↓", "higher": " ↑", "neither": ""}


def compute_curve(metric: Metric, series: Series, num_frames: int, fps: float) -> pd.DataFrame:
    """Return the columns frame, seconds and value, with one row per sample. See `VideoScores.over_time`.

    Raises:
        SettingError: The metric is a time itself.
    """
    if isinstance(metric, StableTime):
        raise SettingError(
            f"{metric.info.name} describes a whole video. Its values over time are those of degradation."
        )
    points: Mapping[int, float | None] = {}
    for candidate in _list_candidates(metric, series, num_frames):
        points = max(points, candidate, key=_count_values)
        if _count_values(points) > 1:
            break
    return tabulate_curve(points, fps)


def compute_survived_time(seconds: float | None, num_frames: int, fps: float) -> pd.DataFrame:
    """Return the curve of a time to failure: the seconds that a video has lasted by the end of each frame.

    Example:
        >>> compute_survived_time(1.0, num_frames=4, fps=2.0)["value"].tolist()
        [0.5, 1.0, 1.0, 1.0]
    """
    if seconds is None:
        return tabulate_curve({}, fps)
    return tabulate_curve({frame: min((frame + 1) / fps, seconds) for frame in range(num_frames)}, fps)


def tabulate_curve(points: Mapping[int, float | None], fps: float) -> pd.DataFrame:
    """Return values by frame as a table with the columns frame, seconds and value."""
    frames = np.array(list(points), np.int64)
    return pd.DataFrame({"frame": frames, "seconds": frames / fps, "value": np.array(list(points.values()), float)})


def _list_candidates(metric: Metric, series: Series, num_frames: int) -> Iterator[Mapping[int, float | None]]:
    """Yield the values by frame at each resolution that the metric may support, the finest first."""
    if not series:
        return
    if isinstance(metric, SeriesMean):
        columns = {name: np.array([values], float) for name, values in series.items()}
        starts = range(num_frames - metric.compares + 1)
        yield {start: float(metric.windows(columns, start, start + metric.compares)[0]) for start in starts}
    sampled = [int(frame) for frame in series.get("frame", ()) if frame is not None]
    yield {start: metric.window(series, start, stop) for start, stop in pairwise([*sampled, num_frames])}
    starts = range(0, num_frames - WINDOW_FRAMES + 1, WINDOW_FRAMES)
    windows = [*pairwise([*starts, num_frames])]  # The last window also gets the remaining frames.
    if not compares_with_start(metric):
        yield {start: metric.window(series, *align_window(metric, series, start, stop)) for start, stop in windows}
    yield {stop - 1: metric.window(series, 0, stop) for _, stop in windows}  # for comparisons with the first frame


def _count_values(points: Mapping[int, float | None]) -> int:
    return int(np.isfinite(np.array(list(points.values()), float)).sum())


def align_curves(curves: Sequence[pd.DataFrame]) -> pd.DataFrame:
    """Return a table with one column per curve, interpolated at the seconds at which any curve has a sample."""
    table = pd.concat([curve.set_index("seconds")["value"] for curve in curves], axis=1, ignore_index=True)
    return table.sort_index().interpolate(method="index", limit_area="inside")


def plot_curves(curves: Mapping[str, Sequence[pd.DataFrame]], info: MetricInfo, ax: Axes | None) -> Axes:
    """Plot one line per label: the mean of its videos' curves, which may be sampled at different times."""
    if ax is None:
        from matplotlib import pyplot as plt

        _, ax = plt.subplots(layout="constrained")
    for label, videos in curves.items():
        mean = align_curves(videos).mean(axis=1)
        ax.plot(mean.index, mean.to_numpy(), label=label.replace("$", r"\$"))
    ax.set_xlabel("time (s)")
    card = load_cards().get(info.name)
    title = info.title if card is None else card.display_title
    ax.set_ylabel(f"{title}{ARROWS[info.better]} ({info.unit})")
    if any(curves):
        ax.legend(loc="upper left", bbox_to_anchor=(1, 1), frameon=False)
    return ax
