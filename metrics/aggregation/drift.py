"""Published definitions of drift: how much a metric changes between the start and the end of a video.

Each definition compares the results of `Metric.window` on parts of the video. It therefore works with any metric, and
no frame is scored twice. Most of the papers released no code, so each definition has a descriptive name and documents
its blind spots.

Example: a value that decreases by 1 per second, in a video of 20 seconds at 10 fps.
    >>> falling = lambda start, stop: -0.1 * (start + stop - 1) / 2
    >>> round(DRIFTS["start_end_15"].read(falling, 200, 10.0), 6)
    17.0
    >>> round(DRIFTS["slope_10s"].read(falling, 200, 10.0), 6)
    -10.0
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from math import inf, isfinite, isnan, log, nan
from types import MappingProxyType
from typing import Literal

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.aggregation.helios import eight_frames_at_both_ends
from metrics.api import Metric, Series

PREFIX_LENGTHS = (120, 140, 160, 180, 200, 220, 240)
"""Prefix lengths in frames. Source: StreamingT2V (arXiv:2403.14773 v2), stability curves; its table uses 240."""

MAX_SLOPE_POINTS = 1000
"""Maximum number of points in a slope fit. Memory use is quadratic in the number of points."""

WindowValue = Callable[[int, int], float | None]
"""A function of (start, stop) that returns one video's value on frames start <= i < stop, or None if undefined."""

END_FRACTION = 0.15
"""Fraction of the frames compared at each end. Source: FramePack (arXiv:2504.12626), equation 7."""

END_SECONDS = 5.0
"""Duration compared at each end. Source: Rolling Forcing (arXiv:2509.25161), tables 1 and 2."""

WINDOW_SECONDS = 2.0
"""Window length for the standard deviation. Source: Reward Forcing (arXiv:2512.04678), section 4."""

SEGMENT_SECONDS = 10.0
"""Length of a segment that has its own prompt. Source: LongLive (arXiv:2509.22622), section 4.3."""

VDE_CHUNKS = 10
"""Number of chunks in the video drift error. Source: LV-Bench in alibaba-damo-academy/Inferix, `LV-Bench/vde.py`."""


@dataclass(frozen=True)
class DriftDefinition:
    """A definition of drift.

    Attributes:
        name: Identifier in tables, in files and on the command line.
        title: Display name.
        better: "lower" if smaller means steadier. "neither" for a signed slope, whose good direction depends on the
            metric.
        blind: A sentence about the failures that this definition does not detect.
        source: The paper or code that defines it.
        read: A function of (window, num_frames, fps) that returns one video's drift, or None if it is undefined. `fps`
            is 0 if unknown.
        in_seconds: Whether the compared windows are defined in seconds, and therefore need a frame rate.
    """

    name: str
    title: str
    better: Literal["lower", "neither"]
    blind: str
    source: str
    read: Callable[[WindowValue, int, float], float | None]
    in_seconds: bool = False


def window_value(metric: Metric, series: Series, start: int, stop: int) -> float | None:
    """Return the metric's score on frames start <= i < stop, or None if it is undefined or not finite."""
    value = metric.window(series, start, stop)
    return value if value is not None and isfinite(value) else None


def _pair_differences(values: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return one difference per unordered pair of values. Subtracting rotations is faster than indexing the pairs."""
    count = len(values)
    rotations = sliding_window_view(np.concatenate([values, values]), count)[1 : count // 2 + 1]
    differences: NDArray[np.float64] = (rotations - values).ravel()
    return differences[: count * (count - 1) // 2]  # A rotation by exactly half has every pair twice.


def theil_sen(x: Sequence[float], y: Sequence[float]) -> float | None:
    """Compute the Theil-Sen slope: the median slope over all pairs of points. Return None if all x are equal.

    The estimate tolerates up to 29 % outliers. Inputs longer than `MAX_SLOPE_POINTS` are subsampled evenly, because all
    pairs of an hour-long video would not fit in memory.

    Example:
        >>> theil_sen([0, 1, 2, 3], [0.0, 2.0, 400.0, 6.0])
        2.0

    Source: Sen, Estimates of the regression coefficient based on Kendall's tau, J. Am. Stat. Assoc. 63 (1968).
    """
    stride = -(-len(x) // MAX_SLOPE_POINTS) or 1
    xs, ys = np.asarray(x[::stride], dtype=np.float64), np.asarray(y[::stride], dtype=np.float64)
    rises, runs = _pair_differences(ys), _pair_differences(xs)
    if not runs.all():
        rises, runs = rises[runs != 0], runs[runs != 0]
    if not len(runs):
        return None
    slopes = np.divide(rises, runs, out=rises)
    slopes.sort()  # This is faster than `np.median`, and puts NaN last.
    median = (slopes[(len(slopes) - 1) // 2] + slopes[len(slopes) // 2]) / 2
    return nan if isnan(slopes[-1]) else float(median) + 0.0  # Adding 0.0 turns -0.0 into 0.0.


def why_undefined(definition: DriftDefinition, num_frames: int, fps: float) -> str:
    """Return a short explanation of why a video has no drift under this definition. `fps` is 0 if unknown.

    Example:
        >>> why_undefined(DRIFTS["std_2s"], 30, 10.0)
        'a video of 30 frames is too short for this definition'
    """
    if definition.in_seconds and not fps > 0:
        return "this definition uses seconds, but the video states no frame rate"
    if definition.read(lambda start, stop: 1.0, num_frames, fps) is None:
        return f"a video of {num_frames} frames is too short for this definition"
    return "the metric is undefined on one of the compared windows, or is 0 on the first window"


def edge_length(num_frames: int) -> int:
    """Return the number of frames in 15 % of a video, rounded down but at least 1."""
    return max(1, int(END_FRACTION * num_frames))


def frames_of_5s(num_frames: int, fps: float) -> int | None:
    """Return the number of frames in 5 s, or None if the video is shorter or its frame rate is unknown (0)."""
    width = round(END_SECONDS * fps)
    return width if 1 <= width <= num_frames and num_frames >= 2 else None


def slope_10s(window: WindowValue, num_frames: int, fps: float) -> float | None:
    """Compute the Theil-Sen slope of the values on 2 s windows, per 10 s. Return None with fewer than two values."""
    values = [window(*bounds) for bounds in _windows_of_2s(num_frames, fps)]
    points = [(i, value) for i, value in enumerate(values) if value is not None]
    slope = theil_sen([i for i, _ in points], [value for _, value in points])
    return (
        None if slope is None else 10.0 * slope * fps / round(WINDOW_SECONDS * fps)
    )  # window lengths are rounded to whole frames


def vde(scores: Sequence[float], weights: Literal["linear", "log"] = "linear") -> float:
    """Compute the video drift error (VDE) of per-chunk scores exactly as published. Return inf if the first score is 0.

    The weights decrease over time, contrary to LV-Bench's README, and are not normalized. The same error therefore
    costs nine times as much in the second of ten chunks as in the last, and more chunks give a larger result.

    Args:
        weights: "linear" gives chunk i of N (counted from 1) the weight N - i + 1. "log" uses the logarithm of that.

    Example:
        >>> vde([0.5, 0.25, 0.5]), vde([0.5, 0.5, 0.25])
        (1.0, 0.5)

    Source: LV-Bench in alibaba-damo-academy/Inferix, `LV-Bench/vde.py:17-46,201`.
    """
    n = len(scores)
    first = scores[0]
    if not first:
        return inf
    factors = [float(n - i + 1) for i in range(2, n + 1)]
    if weights == "log":
        factors = [log(factor) for factor in factors]
    return sum(factor * abs(score - first) / first for factor, score in zip(factors, scores[1:], strict=True))


def vde_even(scores: Sequence[float]) -> float:
    """Compute the mean relative difference between each later chunk's score and the first chunk's score.

    This is our variant of `vde`. All chunks have equal weight, and the scale does not depend on the number of chunks.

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
    select_windows: Callable[[int, float], list[tuple[int, int]]], reduce: Callable[[Sequence[float]], float]
) -> Callable[[WindowValue, int, float], float | None]:
    """Build a `DriftDefinition.read` function that evaluates some windows and reduces their values to one number.

    The function returns None if any window is undefined.

    Args:
        select_windows: Maps (num_frames, fps) to a list of (start, stop) windows.
        reduce: Maps the windows' values to the drift, or to infinity if the drift is undefined.
    """

    def read(window: WindowValue, num_frames: int, fps: float) -> float | None:
        values = [window(*bounds) for bounds in select_windows(num_frames, fps)]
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
    """Return consecutive 2 s windows. An incomplete last window is dropped."""
    width = round(WINDOW_SECONDS * fps)
    return [(start, start + width) for start in range(0, num_frames - width + 1, width)] if width else []


def _vde_windows(num_frames: int, fps: float) -> list[tuple[int, int]]:
    width = num_frames // VDE_CHUNKS
    return [(i * width, (i + 1) * width) for i in range(VDE_CHUNKS)] if width else []


def _difference_of_halves(values: Sequence[float]) -> float:
    """Return the absolute difference between the means of the first and the second half of `values`."""
    half = len(values) // 2
    return abs(float(np.mean(values[half:]) - np.mean(values[:half])))


def _standard_deviation(values: Sequence[float], ddof: Literal[0, 1] = 0) -> float:
    """Return the standard deviation with n - ddof in the denominator, or inf for a single value."""
    return float(np.std(values, ddof=ddof)) if len(values) > 1 else inf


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
                "Rolling Forcing (arXiv:2509.25161), tables 1 and 2; it does not say if differences are absolute.",
                _make_drift_reader(_ends_of_5s, _difference_of_halves),
                in_seconds=True,
            ),
            DriftDefinition(
                "std_2s",
                "standard deviation of 2 s windows (n)",
                "lower",
                "Direction and order: a steady decline and random fluctuation get the same score.",
                "Reward Forcing (arXiv:2512.04678), section 4; it does not specify n or n - 1.",
                _make_drift_reader(_windows_of_2s, _standard_deviation),
                in_seconds=True,
            ),
            DriftDefinition(
                "std_2s_sample",
                "standard deviation of 2 s windows (n - 1)",
                "lower",
                "Direction and order: a steady decline and random fluctuation get the same score.",
                "Reward Forcing (arXiv:2512.04678), section 4, with n - 1.",
                _make_drift_reader(_windows_of_2s, lambda values: _standard_deviation(values, 1)),
                in_seconds=True,
            ),
            DriftDefinition(
                "vde",
                "video drift error, as published",
                "lower",
                "Late degradation: the second of ten chunks has nine times the weight of the last, so a late collapse "
                "barely counts. The weights are not normalized, so more chunks give a larger value.",
                "LV-Bench in alibaba-damo-academy/Inferix, `LV-Bench/vde.py`, linear weights.",
                _make_drift_reader(_vde_windows, vde),
            ),
            DriftDefinition(
                "vde_log",
                "video drift error, logarithmic weights",
                "lower",
                "Anything in the last chunk, because its weight is ln 1 = 0.",
                "LV-Bench in alibaba-damo-academy/Inferix, `LV-Bench/vde.py`, logarithmic weights.",
                _make_drift_reader(_vde_windows, lambda scores: vde(scores, "log")),
            ),
            DriftDefinition(
                "vde_even",
                "video drift error, even weights",
                "lower",
                "The timing of degradation, and any degradation that is already present in the first chunk.",
                "Ours: the published error with even weights, divided by their sum.",
                _make_drift_reader(_vde_windows, vde_even),
            ),
            DriftDefinition(
                "helios_8_frames",
                "HeliosBench's eight frames at either end",
                "lower",
                _MISSES_DIP + " It uses only eight frames per end, so flicker can look like drift.",
                "HeliosBench in PKU-YuanGroup/Helios, `eval/utils/utils.py:190-248`.",
                _make_drift_reader(_helios_frames, _difference_of_halves),
            ),
            DriftDefinition(
                "slope_10s",
                "Theil-Sen slope per 10 s",
                "neither",
                "Degradation in less than a third of the windows, unless it is severe.",
                "Ours: median slope between all pairs of 2 s windows (Sen 1968).",
                slope_10s,
                in_seconds=True,
            ),
        )
    }
)
"""All definitions of drift by name, in display order."""
