"""Reads scores of windows of frames out of stored series: prefixes, sliding windows, both ends, segments and drifts.

Nothing is scored again. Videos of one method and length are read together, so that a metric that offers `windows`
answers for all of them at once; any other metric is asked video by video.

Example:
    >>> prefix_lengths(240, 240)
    (30, 60, 90, 120, 140, 160, 180, 200, 220, 240)
    >>> prefix_lengths(48, 48)
    (6, 12, 18, 24, 28, 32, 36, 40, 44, 48)
    >>> prefix_lengths(58, 1440)
    (7, 14, 22, 29, 36, 44, 51, 58, 120, 140, 160, 180, 200, 220, 240, 440, 640, 840, 1040, 1240, 1440)
"""

from __future__ import annotations

import dataclasses
import math
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np

from bench.analysis.stats.intervals import Array
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from metrics.aggregation.drift import (
    DRIFTS,
    PREFIX_LENGTHS,
    WindowValue,
    frames_of_5s,
    segment_starts,
    theil_sen,
    window_value,
)
from metrics.api import Metric, Series, SupportsBatchedWindows
from metrics.per_frame import WindowedMetric

SLIDING_FRAMES = 16
"""Length of the sliding window in frames: one chunk of most methods."""

SLIDING_STEP = 4
"""Step of the sliding window in frames."""

VIDEO, VBENCH = "video", "vbench"
"""Readings of whole videos: the score, and the score on VBench's final scale."""

READINGS = (
    *(VIDEO, VBENCH, "prefix", "sliding", "own", "first", "last", "change", "slope", "segment", "seam"),
    *("span", "second", *DRIFTS),
)
"""All readings, in the order of the table."""

SPANS = ((0.0, 2.0), (2.0, 5.0), (5.0, 10.0))
"""Windows in seconds in which videos are compared with those of a reference run."""

DIFFERENCES = ("change", "slope", *DRIFTS)
"""Readings that are no level of a metric, but how far it moves."""


def column_name(metric: str, reading: str) -> str:
    """Returns the name of a column of the table: `mawe`, or `mawe@std_2s` where it shows another reading."""
    return metric if reading == VIDEO else f"{metric}@{reading}"


def column_metric(column: str) -> str:
    """Returns the metric that a column of the table shows."""
    return column.partition("@")[0]


def column_reading(column: str) -> str:
    """Returns the reading that a column of the table shows."""
    return column.partition("@")[2] or VIDEO


class Window(NamedTuple):
    """A window of frames: its number within its reading, its first frame, and the frame after its last one."""

    number: int
    start: int
    stop: int


class Layout(NamedTuple):
    """Everything that decides which windows of a video are read.

    Attributes:
        num_frames: length of the video.
        fps: stated frames per second; 0 where unknown.
        shared: frames of the shared first chunk.
        segments: first frame of every segment.
    """

    num_frames: int
    fps: float
    shared: int
    segments: tuple[int, ...]


Reading = tuple[str, Sequence[Window], Array]
"""Name, windows, and the values [windows, videos]; NaN where undefined."""


def video_layout(record: Record, shared: int) -> Layout:
    """Returns the layout of a video.

    Its segments begin where its text changes; with one text, every ten seconds, as papers with changing prompts do.
    """
    rate = stated_rate(record)
    changes = [change.at for change in record.prompt.changes if change.at < record.num_frames]
    starts = [0, *changes] if record.prompt.changes else segment_starts(record.num_frames, rate)
    return Layout(record.num_frames, rate, shared, tuple(starts))


def prefix_lengths(shortest: int, longest: int) -> tuple[int, ...]:
    """Returns the lengths at which curves have points, from an eighth of the shortest video to the end of the longest.

    Eighths of the shortest one lead to the lengths of the published curves.
    """
    published = _published_lengths(longest)
    eighths = {max(2, round(shortest * part / 8)) for part in range(1, 9)}
    return (*sorted(length for length in eighths if length < published[0]), *published)


def _published_lengths(num_frames: int) -> tuple[int, ...]:
    """Returns the paper's prefix lengths that fit into a video, in proportion if it is short, and beyond if it is long.

    Fewer than two of the paper's windows make no curve; the same fractions of the video's length (1/2 to 1) then do.
    Behind the paper's longest window as many even steps as the paper's lead to the end of the video.
    """
    longest, steps = PREFIX_LENGTHS[-1], len(PREFIX_LENGTHS) - 1
    if num_frames > longest:
        beyond = {round(longest + (num_frames - longest) * step / steps) for step in range(1, steps + 1)}
        return (*PREFIX_LENGTHS, *sorted(beyond - {longest}))
    fitting = tuple(n for n in PREFIX_LENGTHS if n <= num_frames)
    if len(fitting) >= 2:
        return fitting
    return tuple(sorted({max(2, round(n * num_frames / longest)) for n in PREFIX_LENGTHS}))


def restore_metric(score: StoredScore, cls: type[Any]) -> Metric:
    """Returns a metric with the settings that a score was computed with; nothing is loaded.

    Stored settings may say more than the class has fields for (fingerprints); the rest keeps its default.
    """
    names = {field.name for field in dataclasses.fields(cls) if field.init}
    metric: Metric = cls(**{name: value for name, value in score.settings.items() if name in names})
    return metric


def is_complete(series: Series) -> bool:
    """Returns whether every value of a video's series is defined."""
    return not any(None in values for values in series.values())


class WindowReader:
    """Scores of one metric on windows of several videos; each window is read once.

    Args:
        metric: with the settings of the scores.
        series: of each video.
        together: True if all series are complete; they are of the same lengths.
        below: scores from this one on count as undefined.
    """

    def __init__(self, metric: Metric, series: Sequence[Series], *, together: bool, below: float = math.inf) -> None:
        self._metric, self._series, self._below = metric, series, below
        self._columns = {}
        if (together or isinstance(metric, WindowedMetric)) and _offers_windows(
            metric
        ):  # ours read undefined values, too
            self._columns = {name: np.array([s[name] for s in series], dtype=np.float64) for name in series[0]}
        self._known: dict[tuple[int, int], Array] = {}
        self._listed: dict[tuple[int, int], list[float | None]] = {}

    def values(self, start: int, stop: int) -> Array:
        """Returns the score of frames start <= i < stop of each video; NaN where it is undefined."""
        found = self._known.get((start, stop))
        if found is None:
            if self._columns and isinstance(self._metric, SupportsBatchedWindows):
                found = self._metric.windows(self._columns, start, stop)
            else:
                one_by_one = [window_value(self._metric, series, start, stop) for series in self._series]
                found = np.array(one_by_one, dtype=np.float64)
            found = self._known[start, stop] = np.where(np.isfinite(found) & (found < self._below), found, np.nan)
        return found

    def of_video(self, index: int) -> WindowValue:
        """Returns the score of one video on any window, as the definitions of drift read it."""

        def value(start: int, stop: int) -> float | None:
            found = self._listed.get((start, stop))
            if found is None:
                found = [None if math.isnan(score) else score for score in self.values(start, stop).tolist()]
                self._listed[start, stop] = found
            return found[index]

        return value


def _offers_windows(metric: Metric) -> bool:
    """Returns whether `windows` belongs to the metric's own `window`: a subclass may have changed only one of them."""
    owner = next(cls for cls in type(metric).__mro__ if "window" in vars(cls))
    return "windows" in vars(owner)


def read_windows(reader: WindowReader, videos: int, layout: Layout, prefixes: Sequence[int]) -> Iterator[Reading]:
    """Yields every reading of the videos of one layout.

    "prefix": the first n frames; "sliding": windows of `SLIDING_FRAMES`; "own": all but the shared first chunk; "first",
    "last" and "change": both ends and their difference; "slope": per 100 frames, through the sliding windows;
    "segment"; and each definition of `metrics.aggregation.drift.DRIFTS` by its name.

    Args:
        reader: of the metric.
        videos: their number.
        layout: which they share.
        prefixes: lengths in frames; longer ones than the videos are undefined.
    """
    frames = layout.num_frames
    whole = [Window(0, 0, frames)]
    heads = [Window(number, 0, stop) for number, stop in enumerate(prefixes)]
    missing = np.full(videos, np.nan)
    yield "prefix", heads, np.array([reader.values(0, w.stop) if w.stop <= frames else missing for w in heads])
    starts = range(0, frames - SLIDING_FRAMES + 1, SLIDING_STEP)
    sliding = [Window(number, start, start + SLIDING_FRAMES) for number, start in enumerate(starts)]
    local = np.array([reader.values(w.start, w.stop) for w in sliding]).reshape(len(sliding), videos)
    yield "sliding", sliding, local
    yield "own", [Window(0, layout.shared, frames)], reader.values(layout.shared, frames)[None]
    yield from _read_ends(reader, layout, missing)
    yield "slope", whole, _fit_slopes(np.array(starts) + SLIDING_FRAMES / 2, local)[None]
    edges = [*layout.segments, frames]
    parts = [Window(number, *edges[number : number + 2]) for number in range(len(layout.segments))]
    yield "segment", parts, np.array([reader.values(w.start, w.stop) for w in parts]).reshape(len(parts), videos)
    for name, definition in DRIFTS.items():
        drifts = [definition.read(reader.of_video(index), frames, layout.fps) for index in range(videos)]
        yield name, whole, np.array([drifts], dtype=np.float64)


def first_seconds(reader: WindowReader, frames: int, fps: float) -> Iterator[Reading]:
    """Yields the readings of a metric that compares with a reference: "span", each of `SPANS`, and every "second"."""
    for name, spans in (("span", SPANS), ("second", pairwise(range(math.ceil(frames / fps) + 1)))):
        edges = ((round(start * fps), min(frames, round(stop * fps))) for start, stop in spans)
        if windows := [Window(number, start, stop) for number, (start, stop) in enumerate(edges) if start < stop]:
            yield name, windows, np.array([reader.values(w.start, w.stop) for w in windows])


def _read_ends(reader: WindowReader, layout: Layout, missing: Array) -> Iterator[Reading]:
    """Yields the first and the last 5 s and their change, undefined where the video is shorter.

    A video with a value at one end only has none at either: it would move one mean and look like a change.
    """
    width = frames_of_5s(layout.num_frames, layout.fps)
    windows = (Window(0, 0, width or 0), Window(0, layout.num_frames - (width or 0), layout.num_frames))
    first, last = (reader.values(w.start, w.stop) if width else missing for w in windows)
    change = last - first
    both = np.isfinite(change)
    for name, window, values in zip(("first", "last"), windows, (first, last), strict=True):
        yield name, [window], np.where(both, values, np.nan)[None]
    yield "change", [Window(0, 0, layout.num_frames)], change[None]


def _fit_slopes(middles: Array, local: Array) -> Array:
    """Returns the Theil-Sen slope of each video per 100 frames; NaN with fewer than two values."""
    slopes = []
    for values in local.T:
        known = np.isfinite(values)
        slope = theil_sen(middles[known].tolist(), values[known].tolist())
        slopes.append(math.nan if slope is None else 100.0 * slope)
    return np.array(slopes)
