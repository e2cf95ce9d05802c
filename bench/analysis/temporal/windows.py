"""Compute scores on windows of frames from stored series: prefixes, sliding windows, both ends, segments and drifts.

No video is scored again. Videos with the same layout are processed as one batch if the metric implements `windows`, and
one by one otherwise. A kind of window is called a reading.

Example:
    >>> prefix_lengths(240, 240)
    (30, 60, 90, 120, 140, 160, 180, 200, 220, 240)
    >>> prefix_lengths(48, 48)
    (6, 12, 18, 24, 28, 32, 36, 40, 44, 48)
    >>> prefix_lengths(58, 1440)
    (7, 14, 22, 29, 36, 44, 51, 58, 120, 140, 160, 180, 200, 220, 240, 440, 640, 840, 1040, 1240, 1440)
"""

import dataclasses
import math
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np

from bench.analysis.stats.intervals import Array
from bench.config.plugin import strip_file_hash
from bench.config.settings import drop_hidden_defaults, instantiate
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from generators.supervision.redaction import restore_hidden
from metrics.aggregation.drift import (
    DRIFTS,
    PREFIX_LENGTHS,
    WindowValue,
    frames_of_5s,
    segment_starts,
    theil_sen,
    window_value,
)
from metrics.aggregation.pair_windows import align_window, compares_with_start
from metrics.api import Metric, MetricInfo, Series, SupportsBatchedWindows
from metrics.packed_series import to_array
from metrics.per_frame import WindowedMetric

SLIDING_FRAMES = 16
"""The length of the sliding window in frames, which is one chunk of most models."""

SLIDING_STEP = 4
"""The stride of the sliding window in frames."""

VIDEO, VBENCH = "video", "vbench"
"""The whole-video readings: the plain score, and the score on VBench's final scale."""

READINGS = (
    *(VIDEO, VBENCH, "prefix", "sliding", "own", "first", "last", "change", "slope", "segment", "seam"),
    *("span", "second", *DRIFTS),
)
"""All readings, in table order."""

WINDOW_READINGS = frozenset(READINGS) - {VIDEO, VBENCH, "seam"}
"""The readings that a metric computes from its series. The others are stored values."""

SPANS = ((0.0, 2.0), (2.0, 5.0), (5.0, 10.0))
"""The time windows, in seconds, in which videos are compared with their reference videos."""

DIFFERENCES = ("change", "slope", *DRIFTS)
"""Readings that measure the change of a metric instead of its value."""


def column_name(metric: str, reading: str) -> str:
    """Return the name of a table column, such as `mawe`, or `mawe@std_2s` for another reading."""
    return metric if reading == VIDEO else f"{metric}@{reading}"


def column_metric(column: str) -> str:
    """Return the metric of a table column."""
    return column.partition("@")[0]


def column_reading(column: str) -> str:
    """Return the reading of a table column."""
    return column.partition("@")[2] or VIDEO


class Window(NamedTuple):
    """A range of frames, start <= i < stop, with its index within its reading."""

    number: int
    start: int
    stop: int


class Layout(NamedTuple):
    """The properties of a video that determine its windows.

    Attributes:
        num_frames: The length of the video.
        fps: The stated frame rate, or 0 if it is unknown.
        shared: The length of the shared first chunk in frames.
        segments: The first frame of every segment.
    """

    num_frames: int
    fps: float
    shared: int
    segments: tuple[int, ...]


Reading = tuple[str, Sequence[Window], Array]
"""A reading's name, its windows, and its values of shape [windows, videos] with NaN where undefined."""


def video_layout(record: Record, shared: int) -> Layout:
    """Return the layout of a video.

    Segments start at prompt changes. With a single prompt they start every ten seconds, as in papers on prompt
    switching.
    """
    rate = stated_rate(record)
    changes = [change.at for change in record.prompt.changes if change.at < record.num_frames]
    starts = [0, *changes] if record.prompt.changes else segment_starts(record.num_frames, rate)
    return Layout(record.num_frames, rate, shared, tuple(starts))


def prefix_lengths(shortest: int, longest: int) -> tuple[int, ...]:
    """Return the prefix lengths at which curves have points.

    These are multiples of an eighth of the shortest video, followed by the lengths of the published curves.
    """
    published = _published_lengths(longest)
    eighths = {max(2, round(shortest * part / 8)) for part in range(1, 9)}
    return (*sorted(length for length in eighths if length < published[0]), *published)


def _published_lengths(num_frames: int) -> tuple[int, ...]:
    """Adapt the prefix lengths of the StreamingT2V paper to a video.

    If fewer than two of them fit, the same fractions (1/2 to 1) of the video's length are used. For a video that is
    longer than the paper's, the same number of evenly spaced points is added up to its end.
    """
    longest = PREFIX_LENGTHS[-1]
    steps = len(PREFIX_LENGTHS) - 1
    if num_frames > longest:
        beyond = {round(longest + (num_frames - longest) * step / steps) for step in range(1, steps + 1)}
        return (*PREFIX_LENGTHS, *sorted(beyond - {longest}))
    fitting = tuple(n for n in PREFIX_LENGTHS if n <= num_frames)
    if len(fitting) >= 2:
        return fitting
    return tuple(sorted({max(2, round(n * num_frames / longest)) for n in PREFIX_LENGTHS}))


def restore_metric(score: StoredScore, cls: type[Any]) -> Metric:
    """Create a metric with the settings of a stored score, without loading weights.

    Stored settings that are not fields of the class, such as fingerprints, are ignored.
    """
    names = {field.name for field in dataclasses.fields(cls) if field.init}
    settings = drop_hidden_defaults(cls, score.settings)
    settings = restore_hidden(settings, known=list(score.series))  # A setting may name the series to read.
    metric: Metric = instantiate(cls, {name: value for name, value in settings.items() if name in names})
    return metric


def can_read_series(info: MetricInfo, score: StoredScore) -> bool:
    """Return whether a score's series come from a compatible version of the metric.

    The hash that a plugin file appends to its version is ignored.
    """
    return strip_file_hash(score.version) in (info.version, *info.same_series)


class WindowReader:
    """A cache of one metric's scores on windows of several videos.

    Args:
        metric: The metric, with the settings of the stored scores.
        series: The stored series of each video. They must have the same lengths.
        all_defined: True if no series has undefined values, so that any metric can read them as a batch.
        upper_limit: Scores at or above this value count as undefined.
    """

    def __init__(
        self, metric: Metric, series: Sequence[Series], *, all_defined: bool, upper_limit: float = math.inf
    ) -> None:
        self._metric = metric
        self._series = series
        self._upper_limit = upper_limit
        self._batched_metric: SupportsBatchedWindows | None = None
        self._columns: dict[str, Array] = {}
        can_read_batch = all_defined or isinstance(metric, WindowedMetric)  # `WindowedMetric` handles NaN.
        if can_read_batch and isinstance(metric, SupportsBatchedWindows) and _offers_windows(metric):
            self._batched_metric = metric
            for name in series[0]:
                self._columns[name] = np.array([to_array(video, name) for video in series])
        else:
            self._series = [dict(video) for video in series]
        self._array_cache: dict[tuple[int, int], Array] = {}
        self._list_cache: dict[tuple[int, int], list[float | None]] = {}

    def values(self, start: int, stop: int) -> Array:
        """Return each video's score on the frames start <= i < stop, with NaN where it is undefined."""
        scores = self._array_cache.get((start, stop))
        if scores is None:
            if self._batched_metric is not None:
                scores = self._batched_metric.windows(self._columns, start, stop)
            else:
                one_by_one = [window_value(self._metric, series, start, stop) for series in self._series]
                scores = np.array(one_by_one, dtype=np.float64)
            is_defined = np.isfinite(scores) & (scores < self._upper_limit)
            scores = np.where(is_defined, scores, np.nan)
            self._array_cache[start, stop] = scores
        return scores

    def read(self, windows: Sequence[Window]) -> Array:
        """Return the scores on several windows, with shape [windows, videos]."""
        rows = [self.values(window.start, window.stop) for window in windows]
        return np.array(rows).reshape(len(windows), len(self._series))

    def read_over_time(self, windows: Sequence[Window]) -> Array:
        """Like `read`, but a frame pair and a cut belong to the window of their later frame."""
        aligned = []
        for number, start, stop in windows:
            aligned.append(Window(number, *align_window(self._metric, self._series[0], start, stop)))
        return self.read(aligned)

    def read_curve(self, windows: Sequence[Window]) -> Array:
        """Like `read_over_time`, but a metric that measures a change compares each window with the video's start."""
        if compares_with_start(self._metric):
            return self.read([window._replace(start=0) for window in windows])
        return self.read_over_time(windows)

    def for_video(self, index: int) -> WindowValue:
        """Return a function that gives one video's score on any window, as drift definitions expect."""

        def value(start: int, stop: int) -> float | None:
            scores = self._list_cache.get((start, stop))
            if scores is None:
                scores = [None if math.isnan(score) else score for score in self.values(start, stop).tolist()]
                self._list_cache[start, stop] = scores
            return scores[index]

        return value


def _offers_windows(metric: Metric) -> bool:
    """Return whether the class that defines `window` also defines `windows`. A subclass may override only one."""
    owner = next(cls for cls in type(metric).__mro__ if "window" in vars(cls))
    return "windows" in vars(owner)


def read_windows(
    reader: WindowReader, videos: int, layout: Layout, prefixes: Sequence[int], readings: Collection[str]
) -> Iterator[Reading]:
    """Yield the requested readings of a group of videos with the same layout.

    - "prefix": the first n frames.
    - "sliding": windows of `SLIDING_FRAMES` frames.
    - "own": all frames after the shared first chunk.
    - "first", "last", "change": the first and last 5 s, and their difference.
    - "slope": the trend of the sliding windows, per 100 frames.
    - "segment": each segment of the layout.
    - Each drift definition in `metrics.aggregation.drift.DRIFTS`, under its name.

    In sliding windows and in segments, a frame pair and a cut belong to the windows of their later frame.

    Args:
        reader: The reader of the metric.
        videos: The number of videos.
        layout: Their layout.
        prefixes: The prefix lengths in frames. Prefixes longer than the videos are undefined.
        readings: The names of the readings to compute.
    """
    frames = layout.num_frames
    whole = [Window(0, 0, frames)]
    missing = np.full(videos, np.nan)
    starts = range(0, frames - SLIDING_FRAMES + 1, SLIDING_STEP)
    sliding = [Window(number, start, start + SLIDING_FRAMES) for number, start in enumerate(starts)]
    edges = pairwise([*layout.segments, frames])
    segments = [Window(number, start, stop) for number, (start, stop) in enumerate(edges)]

    if "prefix" in readings:
        prefix_windows = [Window(number, 0, stop) for number, stop in enumerate(prefixes)]
        prefix_values = [reader.values(0, stop) if stop <= frames else missing for stop in prefixes]
        yield "prefix", prefix_windows, np.array(prefix_values)
    if "sliding" in readings:
        yield "sliding", sliding, reader.read_curve(sliding)
    if "own" in readings:
        own = [Window(0, layout.shared, frames)]
        yield "own", own, reader.read(own)
    if any(name in readings for name in ("first", "last", "change")):
        yield from _read_ends(reader, layout, missing)
    if "slope" in readings:
        middles = np.array(starts) + SLIDING_FRAMES / 2
        yield "slope", whole, _fit_slopes(middles, reader.read_over_time(sliding))[None]
    if "segment" in readings:
        yield "segment", segments, reader.read_over_time(segments)
    for name, definition in DRIFTS.items():
        if name in readings:
            drifts = [definition.read(reader.for_video(index), frames, layout.fps) for index in range(videos)]
            yield name, whole, np.array([drifts], dtype=np.float64)


def first_seconds(reader: WindowReader, frames: int, fps: float) -> Iterator[Reading]:
    """Yield the extra readings of a reference metric: "span" for each of `SPANS`, and "second" for every second."""
    every_second = list(pairwise(range(math.ceil(frames / fps) + 1)))
    for name, spans in (("span", SPANS), ("second", every_second)):
        windows = []
        for number, (start_seconds, stop_seconds) in enumerate(spans):
            start = round(start_seconds * fps)
            stop = min(frames, round(stop_seconds * fps))
            if start < stop:
                windows.append(Window(number, start, stop))
        if windows:
            yield name, windows, reader.read(windows)


def _read_ends(reader: WindowReader, layout: Layout, missing: Array) -> Iterator[Reading]:
    """Yield the first and the last 5 s and their difference. They are undefined for a video that is too short.

    If a video has a value at only one end, that value is dropped. It would otherwise shift one mean and look like a
    change.
    """
    frames = layout.num_frames
    width = frames_of_5s(frames, layout.fps) or 0
    first = last = missing
    if width:
        first = reader.values(0, width)
        last = reader.values(frames - width, frames)
    change = last - first
    has_both_ends = np.isfinite(change)
    yield "first", [Window(0, 0, width)], np.where(has_both_ends, first, np.nan)[None]
    yield "last", [Window(0, frames - width, frames)], np.where(has_both_ends, last, np.nan)[None]
    yield "change", [Window(0, 0, frames)], change[None]


def _fit_slopes(middles: Array, sliding_values: Array) -> Array:
    """Return each video's Theil-Sen slope per 100 frames, or NaN if it has fewer than two values."""
    slopes = []
    for values in sliding_values.T:
        is_finite = np.isfinite(values)
        slope = theil_sen(middles[is_finite].tolist(), values[is_finite].tolist())
        slopes.append(math.nan if slope is None else 100.0 * slope)
    return np.array(slopes)
