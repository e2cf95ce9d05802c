"""The numbers of Table 1's curves and of its drift column: the table's means, restricted to time windows.

A frame pair or a cut belongs to the window of its later frame. As in the table, an unscored video is left out,
and a lost video is no better than the worst intact one. For intact videos of one length, the windows add up to the
table's mean, except for MAWE, which is a ratio of means.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import pairwise
from statistics import median_low, mode
from typing import NamedTuple

import numpy as np
import pandas as pd

from bench.analysis.dataframes.score_rows import build_curve_scores_table
from bench.analysis.dataframes.summary import summarize_scores
from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.analysis.ranking.rows import TableRow
from bench.analysis.results import Results
from bench.analysis.temporal.windows import Window
from bench.errors import PluginError
from bench.report_content.sections.timelines import choose_axis_end, list_durations
from bench.store.records import Record
from metrics.api import MetricInfo

COLUMNS = ("method", "metric", "start_seconds", "stop_seconds", "mean", "low", "high", "videos")
"""`low` and `high` bound the 95% confidence interval. `videos` counts the videos that have a value in the window."""

CUT_METRIC = "scuts"
"""The metric whose counts become cuts per minute, because the windows differ in length."""

DRIFT_METRIC = "clip"
"""The metric of Table 1's drift column. CLIP falls when a video drifts away from its prompt."""

WINDOWS_BY_VIDEOS = {1: 3, 10: 4, 30: 6}
"""The number of windows after the first chunk, by the least number of videos per model. Few videos make them noisy."""

WINDOW_FACTORS = {"clip": 2}
"""CLIP gets twice as many windows, because it varies far less within a video."""

MIN_WINDOW_FRAMES = 8


def select_curve_rows(rows: Sequence[TableRow], highlight: str = "") -> list[TableRow]:
    """Return the rows that get a curve: the ranked models and the highlighted one. If none is ranked, all do."""
    with_videos = [row for row in rows if row.ok]
    if not any(row.ranked for row in with_videos):
        return with_videos
    return [row for row in with_videos if row.ranked or row.method == highlight]


@dataclass(frozen=True, eq=False)
class WindowCurves:
    """The content of `curves.pdf`.

    Attributes:
        metrics: The metric of each panel.
        points: The means in the metrics' own units, with the columns `COLUMNS`.
        num_videos: The number of videos behind the table's mean, by method and metric.
        scales: The factor from a metric's unit to the table's unit, by name. The default is 1.
        notes: Further sentences for the caption.
    """

    metrics: Sequence[MetricInfo]
    points: pd.DataFrame
    num_videos: Mapping[tuple[str, str], int]
    scales: Mapping[str, float] = field(default_factory=dict)
    notes: Sequence[str] = ()

    def tabulate_drawn(self) -> pd.DataFrame:
        """Return the points in the table's units. The column `is_partial` marks those that lack some videos."""
        points = self.points
        scales = [self.scales.get(name, 1.0) for name in points["metric"]]
        expected = [self.num_videos[key] for key in zip(points["method"], points["metric"], strict=True)]
        scaled = {name: points[name] * scales for name in ("mean", "low", "high")}
        return points.assign(**scaled, is_partial=points["videos"] < expected)


@dataclass(frozen=True, eq=False)
class StabilityCurves:
    """The curves of the rows of Table 1. They are computed on first use, because `run` prints only the drift.

    Attributes:
        results: The records and their DataFrames.
        rows: The rows of the table.
        highlight: A method that gets a curve even if it is not ranked. It does not affect the windows.
    """

    results: Results
    rows: Sequence[TableRow]
    highlight: str = ""

    @cached_property
    def points(self) -> pd.DataFrame:
        """`curves-over-time.csv`: the points of the figure, with the columns `COLUMNS`."""
        points = self.summarize()
        rows = select_curve_rows(self.rows, self.highlight)
        positions = {row.method: position for position, row in enumerate(rows)}
        drawn = points[points["method"].isin(positions)]
        return drawn.sort_values("method", key=lambda methods: methods.map(positions), kind="stable", ignore_index=True)

    def summarize(self) -> pd.DataFrame:
        """Return the curves of all rows, with the columns `COLUMNS`. Empty if the videos are too short."""
        tables = []
        for name in TABLE_1:
            windows = self._drift_windows if name == DRIFT_METRIC else self._score(name)
            if windows is not None:
                tables.append(summarize_windows(self.results, windows))
        return pd.concat(tables, ignore_index=True) if tables else pd.DataFrame(columns=[*COLUMNS])

    @cached_property
    def drifts(self) -> dict[str, tuple[float, ...]]:
        """Each model's means of `DRIFT_METRIC` after the shared first chunk, over its videos with two such windows.

        A video that ends early keeps its last value. The last mean minus the first is thus the mean of each video's own
        change, and never a difference between prompts.
        """
        if self._drift_windows is None:
            return {}
        _, edges, scores = self._drift_windows
        shared_seconds = find_shared_seconds(self.results)
        curves = {}
        for method, own_scores in scores.groupby("method", observed=True):
            values = own_scores.pivot(index="video", columns="window", values="value")
            own_windows = [window for window in values.columns if edges[str(method)][window] >= shared_seconds]
            values = values[own_windows].dropna(thresh=2)
            if len(values):
                curves[str(method)] = tuple(values.ffill(axis=1).bfill(axis=1).mean())
        return curves

    @cached_property
    def drift_window_seconds(self) -> list[float]:
        """The length of the first and of the last window of each curve in `drifts`. More videos get shorter windows."""
        if self._drift_windows is None:
            return []
        shared_seconds = find_shared_seconds(self.results)
        seconds = []
        for method in self.drifts:
            windows = pairwise(self._drift_windows.edges[method])
            lengths = [stop - start for start, stop in windows if start >= shared_seconds]
            seconds += [lengths[0], lengths[-1]]
        return seconds

    @cached_property
    def _drift_windows(self) -> ScoredWindows | None:
        return self._score(DRIFT_METRIC)

    def _score(self, name: str) -> ScoredWindows | None:
        """Return the scores of a metric in its windows, or None if it has no value in any."""
        num_videos = median_low([row.ok for row in select_curve_rows(self.rows)] or [1])
        num_windows = max(count for fewest, count in WINDOWS_BY_VIDEOS.items() if num_videos >= fewest)
        edges = choose_window_edges(self.results, num_windows * WINDOW_FACTORS.get(name, 1))
        metric = next((metric for metric in self.results.info.metrics if metric.name == name), None)
        if not edges or metric is None or name not in self.results.classes:
            return None
        try:
            windows = score_in_windows(self.results, metric, edges)
        except PluginError:  # `Results.series_errors` puts this error into the report's notes.
            return None
        return windows if windows.scores["value"].count() else None


class ScoredWindows(NamedTuple):
    """The rows of the `scores` DataFrame for one metric's time windows, with the result of `choose_window_edges`."""

    metric: MetricInfo
    edges: Mapping[str, Sequence[float]]
    scores: pd.DataFrame


def score_in_windows(results: Results, metric: MetricInfo, edges: Mapping[str, Sequence[float]]) -> ScoredWindows:
    """Score every finished video between the edges of its model, which are in seconds."""
    windows = {}
    for video, record in enumerate(results.records):
        if record.status == "ok" and record.fps:
            windows[video] = _list_windows(record, edges[record.method])
    scores = build_curve_scores_table(
        results.records, metric, results.classes[metric.name], windows, results.exclusions
    )
    return ScoredWindows(metric, edges, _drop_windows_of_broken_videos(scores, results.records))


def summarize_windows(results: Results, windows: ScoredWindows) -> pd.DataFrame:
    """Return each model's mean in each window in which it has a value, with the columns `COLUMNS`."""
    metric, edges, scores = windows
    summary = summarize_scores(scores, [metric]).dropna(subset=["mean"])
    places = list(zip(summary["method"], summary["window"], strict=True))
    if metric.name == CUT_METRIC:
        minutes = _average_minutes(scores, results.records).loc[places].to_numpy()
        summary = summary.assign(**{name: summary[name] / minutes for name in ("mean", "low", "high")})
    table = summary.assign(
        method=summary["method"].astype(str),
        metric=metric.name,
        start_seconds=[edges[method][window] for method, window in places],
        stop_seconds=[edges[method][window + 1] for method, window in places],
        videos=summary["n"],
    )
    return table[[*COLUMNS]]


def _list_windows(record: Record, edges: Sequence[float]) -> list[Window]:
    """Return the windows in which a video has frames."""
    frames = [min(round(seconds * record.fps), record.num_frames) for seconds in edges]
    return [Window(number, start, stop) for number, (start, stop) in enumerate(pairwise(frames)) if start < stop]


def _drop_windows_of_broken_videos(scores: pd.DataFrame, records: Sequence[Record]) -> pd.DataFrame:
    """Drop the windows after the end of all intact videos, where no score is left to penalize a broken one with."""
    intact_videos = [video for video, record in enumerate(records) if not record.broken]
    intact_windows = scores.loc[scores["video"].isin(intact_videos) & scores["value"].notna(), "window"]
    if intact_windows.empty:
        return scores
    return scores[scores["window"] <= intact_windows.max()]


def _average_minutes(scores: pd.DataFrame, records: Sequence[Record]) -> pd.Series[float]:
    """Return how long the counted videos last in a window on average, by method and window. Some may end within it."""
    counted = scores.dropna(subset=["value"])
    frame_rates = [records[video].fps if records[video].status == "ok" else np.nan for video in counted["video"]]
    minutes = (counted["stop"] - counted["start"]) / frame_rates / 60
    return minutes.groupby([counted["method"], counted["window"]], observed=True).mean()


def find_shared_seconds(results: Results) -> float:
    """Return the duration of the shared first chunk, or 0 if no video has one. Of several, it is the longest."""
    durations = [0.0]
    for record in results.records:
        if record.status == "ok" and record.fps:
            seams = (*record.seams, record.num_frames)  # A video that ends with the first chunk has no seam.
            durations.append(results.shared_frames(replace(record, seams=seams)) / record.fps)
    return max(durations)


def choose_window_edges(results: Results, num_windows: int) -> dict[str, list[float]]:
    """Return the seconds that divide each model's videos into windows, by method. Empty if fewer than two windows fit.

    The shared first chunk is one window, and at most `num_windows` of equal length follow. All models have the same
    edges, except that a model's last window ends with its longest video.
    """
    durations: dict[str, float] = {}
    for record in results.records:
        if record.status == "ok" and record.fps:
            durations[record.method] = max(durations.get(record.method, 0.0), record.num_frames / record.fps)
    if not durations:
        return {}
    fps = mode(record.fps for record in results.records if record.status == "ok" and record.fps)
    num_frames = round(choose_axis_end(list_durations(results)) * fps)
    if num_frames < 2 * MIN_WINDOW_FRAMES:
        return {}

    shared_seconds = find_shared_seconds(results)
    if round(shared_seconds * fps) >= num_frames:
        shared_seconds = 0.0
    shared_frames = round(shared_seconds * fps)
    own_frames = num_frames - shared_frames
    num_windows = max(1, min(num_windows, own_frames // MIN_WINDOW_FRAMES))
    window_frames = own_frames / num_windows
    stops = [round(shared_frames + window_frames * number) / fps for number in range(1, num_windows + 1)]

    edges = {}
    for method, duration in durations.items():
        chunk_edge = [shared_seconds] if 0 < shared_seconds < duration else []
        # A remainder of less than half a window would give a noisy point, so it extends the window before it.
        later_edges = [stop for stop in stops if round((duration - stop) * fps) >= window_frames / 2]
        edges[method] = [0.0, *chunk_edge, *later_edges, duration]
    return edges
