"""Drift: how far a metric moves between the beginning and the end of a video, by every published definition.

A definition compares values of the metric's `window` on parts of the video, so it works with every metric, and no frame
is scored again. Most of the papers publish no code: each definition has a name that describes it, and lists the faults
that it does not detect.

Example: a quantity that falls by one a second, in a video of 20 seconds at 10 frames a second.
    >>> falling = lambda start, stop: -0.1 * (start + stop - 1) / 2
    >>> round(DRIFTS["start_end_15"].read(falling, 200, 10.0), 6)
    17.0
    >>> round(DRIFTS["slope_10s"].read(falling, 200, 10.0), 6)
    -10.0
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from math import inf, isfinite, log
from types import MappingProxyType
from typing import Literal

import numpy as np
from numpy.typing import NDArray

from metrics.aggregation.helios import eight_frames_at_both_ends
from metrics.api import Metric, Series

__all__ = [
    "DRIFTS",
    "END_FRACTION",
    "END_SECONDS",
    "MAX_SLOPE_POINTS",
    "PREFIX_LENGTHS",
    "SEGMENT_SECONDS",
    "VDE_CHUNKS",
    "WINDOW_SECONDS",
    "DriftDefinition",
    "WindowValue",
    "bind_window",
    "edge_length",
    "first_and_last_5s",
    "frames_of_5s",
    "segment_starts",
    "slope_10s",
    "theil_sen",
    "vde",
    "vde_even",
    "why_undefined",
    "window_value",
]

PREFIX_LENGTHS = (120, 140, 160, 180, 200, 220, 240)
"""Frames of the growing prefixes. Source: StreamingT2V (arXiv:2403.14773 v2), stability curves, and its table's 240."""

MAX_SLOPE_POINTS = 1000
"""Largest number of points that a slope is fitted to: memory grows with its square."""

WindowValue = Callable[[int, int], float | None]
"""Value of a quantity on frames start <= i < stop of one video, None where it is undefined there."""

END_FRACTION = 0.15
"""Share of the frames at either end. Source: FramePack (arXiv:2504.12626), equation 7."""

END_SECONDS = 5.0
"""Length of either end. Source: Rolling Forcing (arXiv:2509.25161), tables 1 and 2."""

WINDOW_SECONDS = 2.0
"""Length of a window of the standard deviation. Source: Reward Forcing (arXiv:2512.04678), section 4."""

SEGMENT_SECONDS = 10.0
"""Length of a segment with a prompt of its own. Source: LongLive (arXiv:2509.22622), section 4.3."""

VDE_CHUNKS = 10
"""Equal chunks of the video drift error. Source: LV-Bench in alibaba-damo-academy/Inferix, `LV-Bench/vde.py`."""


@dataclass(frozen=True)
class DriftDefinition:
    """A definition of drift.

    Attributes:
        name: identifier in tables, files and on the command line.
        title: for people.
        better: "lower" is steadier; "neither" for a signed slope, whose good direction is the metric's.
        blind: faults that it does not detect, in a sentence.
        source: the paper or code that defines it.
        read: the drift of one video from (window, frames, frames per second; 0 if unknown), None where it is
            undefined.
        in_seconds: whether the stretches it compares are so many seconds long.
    """

    name: str
    title: str
    better: Literal["lower", "neither"]
    blind: str
    source: str
    read: Callable[[WindowValue, int, float], float | None]
    in_seconds: bool = False


def window_value(metric: Metric, series: Series, start: int, stop: int) -> float | None:
    """Returns the metric's value on frames start <= i < stop, None where it is undefined, NaN or infinite."""
    value = metric.window(series, start, stop)
    return value if value is not None and isfinite(value) else None


@lru_cache(maxsize=4)  # one length after the other, thousands of times
def _pair_indices(points: int) -> tuple[NDArray[np.int64], NDArray[np.int64]]:
    """Returns both places of every pair of points."""
    first, second = np.triu_indices(points, k=1)
    return first, second


def theil_sen(x: Sequence[float], y: Sequence[float]) -> float | None:
    """Returns the median of the slopes between all pairs of points, None where no two points differ in x.

    One outlier, such as a single exploded pair, does not move it; up to 29 % of the points may be arbitrary. Of more
    than `MAX_SLOPE_POINTS` points only every second, third, ... is taken: all pairs of an hour's would fill the memory.

    Example:
        >>> theil_sen([0, 1, 2, 3], [0.0, 2.0, 400.0, 6.0])
        2.0

    Source: Sen, Estimates of the regression coefficient based on Kendall's tau, J. Am. Stat. Assoc. 63 (1968).
    """
    every = -(-len(x) // MAX_SLOPE_POINTS) or 1
    xs, ys = np.asarray(x[::every], dtype=np.float64), np.asarray(y[::every], dtype=np.float64)
    i, j = _pair_indices(len(xs))
    distinct = xs[i] != xs[j]
    if not distinct.any():
        return None
    i, j = i[distinct], j[distinct]
    return float(np.median((ys[j] - ys[i]) / (xs[j] - xs[i])))


def why_undefined(definition: DriftDefinition, num_frames: int, fps: float) -> str:
    """Returns in a few words why a definition gives no drift for a video; an `fps` of 0 is unknown.

    Example:
        >>> why_undefined(DRIFTS["std_2s"], 30, 10.0)
        'a video of 30 frames is too short for it'
    """
    if definition.in_seconds and not fps > 0:
        return "it is counted in seconds, and the video states no frame rate"
    if definition.read(lambda start, stop: 1.0, num_frames, fps) is None:
        return f"a video of {num_frames} frames is too short for it"
    return "the metric has no value on a stretch that it compares, or is 0 on the first one"


def bind_window(metric: Metric, series: Series) -> WindowValue:
    """Returns a function of (start, stop) that gives the metric's value on these frames of a video."""
    return lambda start, stop: window_value(metric, series, start, stop)


def edge_length(num_frames: int) -> int:
    """Returns how many frames are 15 % of a video: rounded down, at least one."""
    return max(1, int(END_FRACTION * num_frames))


def frames_of_5s(num_frames: int, fps: float) -> int | None:
    """Returns how many frames are 5 s of a video, None where it is shorter or states no frame rate."""
    width = round(END_SECONDS * fps)
    return width if 1 <= width <= num_frames and num_frames >= 2 else None


def first_and_last_5s(window: WindowValue, num_frames: int, fps: float) -> tuple[float, float] | None:
    """Returns the values on the first 5 s and on the last 5 s of a video, None where one of them is undefined.

    Between 5 s and 10 s the two ends share frames, which makes the drift look smaller than it is; a video shorter than
    5 s has none.
    """
    values = [window(*end) for end in _ends_of_5s(num_frames, fps)]
    first, last = values or (None, None)
    return None if first is None or last is None else (first, last)


def slope_10s(window: WindowValue, num_frames: int, fps: float) -> float | None:
    """Returns the Theil-Sen slope through the values on windows of 2 s, per 10 s; None with fewer than two values."""
    values = [window(*stretch) for stretch in _windows_of_2s(num_frames, fps)]
    points = [(i, value) for i, value in enumerate(values) if value is not None]
    slope = theil_sen([i for i, _ in points], [value for _, value in points])
    return None if slope is None else 10.0 * slope * fps / round(WINDOW_SECONDS * fps)  # windows are whole frames


def vde(scores: Sequence[float], weights: Literal["linear", "log"] = "linear") -> float:
    """Returns the video drift error of chunk scores exactly as published, inf where the first score is 0.

    The weights fall with time, against what its README says, and are not divided by their sum: the same damage costs
    nine times as much in the second of ten chunks as in the last one, and more chunks give a larger number.

    Args:
        weights: "linear" is N - i + 1 for the i-th of N chunks, counted from one; "log" its natural logarithm.

    Example:
        >>> vde([0.5, 0.25, 0.5]), vde([0.5, 0.5, 0.25])
        (1.0, 0.5)

    Source: LV-Bench in alibaba-damo-academy/Inferix, `LV-Bench/vde.py:17-46,201`.
    """
    n, first = len(scores), scores[0]
    if not first:
        return inf
    factors = [float(n - i + 1) for i in range(2, n + 1)]
    if weights == "log":
        factors = [log(factor) for factor in factors]
    return sum(factor * abs(score - first) / first for factor, score in zip(factors, scores[1:], strict=True))


def vde_even(scores: Sequence[float]) -> float:
    """Returns the mean relative distance of the later chunks' scores to the first one's: every chunk weighs the same.

    Ours: the published error without its falling weights and on a scale that the number of chunks does not change.

    Example:
        >>> vde_even([0.5, 0.25, 0.5]) == vde_even([0.5, 0.5, 0.25]) == 0.25
        True
    """
    if len(scores) < 2:
        return 0.0
    if not scores[0]:
        return inf
    return float(np.mean([abs(score - scores[0]) for score in scores[1:]]) / abs(scores[0]))


def segment_starts(num_frames: int, fps: float, seconds: float = SEGMENT_SECONDS) -> list[int]:
    """Return the first frame of each segment of `seconds`, or an empty list if the frame rate is unknown (0)."""
    return list(range(0, num_frames, max(1, round(seconds * fps)))) if fps else []


def _make_drift_reader(
    stretches: Callable[[int, float], list[tuple[int, int]]], reduce: Callable[[Sequence[float]], float]
) -> Callable[[WindowValue, int, float], float | None]:
    """Returns the drift that is reduced from the values on some stretches; None where one of them is undefined.

    Args:
        stretches: from the length of a video in frames and its rate.
        reduce: from all their values; infinite where there is no drift.
    """

    def read(window: WindowValue, num_frames: int, fps: float) -> float | None:
        values = [window(*stretch) for stretch in stretches(num_frames, fps)]
        defined = [value for value in values if value is not None]
        drift = reduce(defined) if defined and len(defined) == len(values) else inf
        return drift if isfinite(drift) else None

    return read


def _ends_of_15_percent(num_frames: int, fps: float) -> list[tuple[int, int]]:
    width = edge_length(num_frames)
    return [(0, width), (num_frames - width, num_frames)] if num_frames > 1 else []


def _ends_of_5s(num_frames: int, fps: float) -> list[tuple[int, int]]:
    width = frames_of_5s(num_frames, fps)
    return [] if width is None else [(0, width), (num_frames - width, num_frames)]


def _helios_frames(num_frames: int, fps: float) -> list[tuple[int, int]]:
    first, last = eight_frames_at_both_ends(num_frames)
    return [(frame, frame + 1) for frame in (*first, *last)] if num_frames > 1 else []


def _windows_of_2s(num_frames: int, fps: float) -> list[tuple[int, int]]:
    """Returns one window after the other; a last, shorter one is left out."""
    width = round(WINDOW_SECONDS * fps)
    return [(start, start + width) for start in range(0, num_frames - width + 1, width)] if width else []


def _vde_windows(num_frames: int, fps: float) -> list[tuple[int, int]]:
    width = num_frames // VDE_CHUNKS
    return [(i * width, (i + 1) * width) for i in range(VDE_CHUNKS)] if width else []


def _difference_of_halves(values: Sequence[float]) -> float:
    """Returns the distance between the means of the first and of the second half."""
    half = len(values) // 2
    return abs(float(np.mean(values[half:]) - np.mean(values[:half])))


def _standard_deviation(values: Sequence[float], lost: Literal[0, 1] = 0) -> float:
    """Returns the standard deviation with n - lost in the denominator."""
    return float(np.std(values, ddof=lost)) if len(values) > 1 else inf


_MISSES_DIP = "A dip in the middle, and a video that is constantly bad."

DRIFTS: Mapping[str, DriftDefinition] = MappingProxyType(
    {
        definition.name: definition
        for definition in (
            DriftDefinition(
                "start_end_15",
                "first 15 % against last 15 %",
                "lower",
                _MISSES_DIP,
                "FramePack (arXiv:2504.12626), equation 7; HeliosBench (`eval/5`) uses the same frames.",
                _make_drift_reader(_ends_of_15_percent, _difference_of_halves),
            ),
            DriftDefinition(
                "first_last_5s",
                "first 5 s against last 5 s",
                "lower",
                _MISSES_DIP + " Ends overlap in videos under 10 s.",
                "Rolling Forcing (arXiv:2509.25161), tables 1 and 2; whether it is absolute per video is not said.",
                _make_drift_reader(_ends_of_5s, _difference_of_halves),
                in_seconds=True,
            ),
            DriftDefinition(
                "std_2s",
                "standard deviation of 2 s windows (n)",
                "lower",
                "Direction and order: a steady fall and random wobble score alike.",
                "Reward Forcing (arXiv:2512.04678), section 4; n or n - 1 is not said.",
                _make_drift_reader(_windows_of_2s, _standard_deviation),
                in_seconds=True,
            ),
            DriftDefinition(
                "std_2s_sample",
                "standard deviation of 2 s windows (n - 1)",
                "lower",
                "Direction and order: a steady fall and random wobble score alike.",
                "Reward Forcing (arXiv:2512.04678), section 4, with n - 1.",
                _make_drift_reader(_windows_of_2s, lambda values: _standard_deviation(values, 1)),
                in_seconds=True,
            ),
            DriftDefinition(
                "vde",
                "video drift error, as published",
                "lower",
                "Late damage: the second of ten chunks weighs nine times the last one, so early damage is what it "
                "punishes and a late collapse is nearly free. Not normalised: more chunks, larger number.",
                "LV-Bench in alibaba-damo-academy/Inferix, `LV-Bench/vde.py`, linear weights.",
                _make_drift_reader(_vde_windows, vde),
            ),
            DriftDefinition(
                "vde_log",
                "video drift error, logarithmic weights",
                "lower",
                "The last chunk altogether: its weight is ln 1 = 0.",
                "LV-Bench in alibaba-damo-academy/Inferix, `LV-Bench/vde.py`, logarithmic weights.",
                _make_drift_reader(_vde_windows, lambda scores: vde(scores, "log")),
            ),
            DriftDefinition(
                "vde_even",
                "video drift error, even weights",
                "lower",
                "When the damage happens; and all of it where the first chunk is already bad.",
                "Ours: the published error with even weights, divided by their sum.",
                _make_drift_reader(_vde_windows, vde_even),
            ),
            DriftDefinition(
                "helios_8_frames",
                "HeliosBench's eight frames at either end",
                "lower",
                _MISSES_DIP + " Eight frames an end, so flicker shows as drift.",
                "HeliosBench in PKU-YuanGroup/Helios, `eval/utils/utils.py:190-248`.",
                _make_drift_reader(_helios_frames, _difference_of_halves),
            ),
            DriftDefinition(
                "slope_10s",
                "Theil-Sen slope per 10 s",
                "neither",
                "Damage in less than a third of the windows, unless it is strong.",
                "Ours: median slope between all pairs of 2 s windows (Sen 1968).",
                slope_10s,
                in_seconds=True,
            ),
        )
    }
)
"""Every definition by name, in the order of tables."""
