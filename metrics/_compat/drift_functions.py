"""Functions that `metrics.aggregation.drift` and `metrics.curves` had before 0.3.0."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

from metrics.aggregation.drift import (
    DRIFTS,
    END_SECONDS,
    PREFIX_LENGTHS,
    VDE_CHUNKS,
    WindowValue,
    theil_sen,
    window_value,
)
from metrics.api import Metric, Series

start_end_15 = DRIFTS["start_end_15"].read
first_last_5s = DRIFTS["first_last_5s"].read
std_2s = DRIFTS["std_2s"].read
std_2s_sample = DRIFTS["std_2s_sample"].read
helios_8_frames = DRIFTS["helios_8_frames"].read


def chunk_values(window: WindowValue, num_frames: int) -> list[float | None]:
    """Return the values of ten equal chunks. Frames beyond the tenth chunk are ignored."""
    width = num_frames // VDE_CHUNKS
    return [window(index * width, (index + 1) * width) for index in range(VDE_CHUNKS)] if width else []


def segment_values(window: WindowValue, num_frames: int, starts: Sequence[int]) -> list[float | None]:
    """Return the value of every segment, given the first frame of each."""
    edges = [*(start for start in starts if start < num_frames), num_frames]
    return [window(start, stop) for start, stop in pairwise(edges)]


@dataclass(frozen=True)
class Point:
    """The score of the frames `start <= i < stop`, or None if it is undefined."""

    start: int
    stop: int
    value: float | None


@dataclass(frozen=True)
class Ends:
    """The scores of the beginning and the end of a video."""

    first: Point
    last: Point

    @property
    def change(self) -> float | None:
        """The last score minus the first, or None if either is undefined."""
        if self.first.value is None or self.last.value is None:
            return None
        return self.last.value - self.first.value


def _score_range(metric: Metric, series: Series, start: int, stop: int) -> Point:
    return Point(start, stop, window_value(metric, series, start, stop))


def sliding(metric: Metric, series: Series, num_frames: int, width: int, step: int) -> list[Point]:
    """Return the score of every window of `width` frames, with a stride of `step` frames."""
    return [_score_range(metric, series, start, start + width) for start in range(0, num_frames - width + 1, step)]


def prefixes(metric: Metric, series: Series, num_frames: int, stops: Sequence[int] = PREFIX_LENGTHS) -> list[Point]:
    """Return the score of the first `stop` frames, for every stop within the video."""
    return [_score_range(metric, series, 0, stop) for stop in stops if stop <= num_frames]


def first_against_last(
    metric: Metric, series: Series, num_frames: int, fps: float, seconds: float = END_SECONDS
) -> Ends | None:
    """Return the scores of the first and the last seconds, or None if the two would overlap."""
    width = round(seconds * fps)
    if width < 1 or 2 * width > num_frames:
        return None
    return Ends(_score_range(metric, series, 0, width), _score_range(metric, series, num_frames - width, num_frames))


def trend(points: Sequence[Point]) -> float | None:
    """Return the Theil-Sen slope of the scores per frame, or None with fewer than two scores."""
    defined = [((point.start + point.stop) / 2, point.value) for point in points if point.value is not None]
    return theil_sen([center for center, _ in defined], [value for _, value in defined])
