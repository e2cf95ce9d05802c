"""Detect where a per-frame series leaves its level and keeps moving in one direction."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np
import pandas as pd

from bench._compat.changepoint import SATURATING_RAMPS, SUSTAINED_RAMPS, fit_change, fit_ramp, step_r_squared
from bench.analysis.stats.intervals import Array
from metrics.failures.findings import ASSUMED_FPS, NEIGHBORHOOD, Finding, Kind, SeriesByMetric, read_series

MIN_FRAMES = 24
"""Minimum video length in frames for detecting trends. A single movement can fill a shorter video."""

MIN_EXPLAINED = 0.75
"""The fraction of a series' variance that the fitted ramp must explain."""

MIN_CONFIRMED = 0.6
"""The fraction of a trend that a second series must confirm, such as the same series before its jumps were removed."""

MANY_JUMPS = 5
"""With at least this many jumps, the steps at the jumps are not removed from a series.

Removing so many steps could create or hide a trend.
"""

STEADY_SECONDS = 5.0
"""The video duration below which the threshold of a rule is raised proportionally.

In a short video, a single movement looks like a slow trend.
"""


@dataclass(frozen=True)
class DriftRule:
    """A series in which a trend indicates a break.

    Attributes:
        kind: The kind of break.
        metric: The metric that stores the series.
        series: The name of the series.
        least: The smallest change that counts in a video of `STEADY_SECONDS` or more.
        scale: The factor that converts the series to `unit`.
        unit: The unit of the change.
        worse: The sign of a harmful change, or 0 if both directions count.
        relative: Whether to measure the change in doublings instead of differences.
        mean: For a series that accumulates errors from frame to frame, the name of a series that must confirm it.
        unless: The name of a more informative series that replaces this one where it is stored.
        saturates: Whether the series soon levels off, as the edge width of a completely blurred image does.
        gradual: Whether to ignore a change that a single step explains better, such as a dissolve.
        within_scene: Whether to ignore a trend that starts at a jump.
    """

    kind: Kind
    metric: str
    series: str
    least: float
    scale: float
    unit: str
    worse: Literal[-1, 0, 1] = 0
    relative: bool = False
    mean: str = ""
    unless: str = ""
    saturates: bool = False
    gradual: bool = False
    within_scene: bool = False


def find_trend(rule: DriftRule, series: SeriesByMetric, fps: float, jumps: Sequence[int]) -> Finding | None:
    """Return where the series of a rule starts to drift, or None if it does not."""
    stored = read_series(series, rule.metric, rule.series)
    if stored is None or len(stored) < MIN_FRAMES or not np.isfinite(stored).all():
        return None
    values = np.log2(stored) if rule.relative else rule.scale * stored
    level = _suppress_jumps(values, jumps)
    may_level_off = rule.saturates or len(jumps) >= MANY_JUMPS
    onset, change, explained = fit_ramp(level, SATURATING_RAMPS if may_level_off else SUSTAINED_RAMPS)
    threshold = rule.least * max(1.0, STEADY_SECONDS * (fps or ASSUMED_FPS) / len(values))
    if abs(change) < threshold or explained < MIN_EXPLAINED or change * rule.worse < 0:
        return None
    if is_reset_by_jumps(onset, change, values, jumps) or (rule.within_scene and is_near_jump(onset, jumps)):
        return None
    if rule.gradual and explained < step_r_squared(level):
        return None
    mean = read_series(series, rule.metric, rule.mean)
    if mean is not None and fit_change(onset, _suppress_jumps(rule.scale * mean, jumps)) / change < MIN_CONFIRMED:
        return None
    return Finding(onset, rule.kind, abs(change) / threshold, rule.metric, change, rule.unit)


def is_near_jump(frame: int, jumps: Sequence[int]) -> bool:
    """Return whether a frame is in the surroundings of a jump."""
    return any(abs(frame - jump) <= NEIGHBORHOOD for jump in jumps)


def is_reset_by_jumps(onset: int, change: float, values: Array, jumps: Sequence[int]) -> bool:
    """Return whether a trend exists only because the steps at several jumps were removed.

    If every chunk loses a little and the next chunk starts afresh, removing the steps makes these losses add up.
    """
    return len(jumps) > 1 and fit_change(onset, values) / change < MIN_CONFIRMED


def remove_steps(values: Array, jumps: Sequence[int]) -> Array:
    """Shift a series after each jump so that it continues at its previous level. One outlier at a jump is ignored."""
    level = values.copy()
    for frame in jumps:
        if 0 < frame < len(level):
            level[frame:] -= np.median(level[frame : frame + 3]) - np.median(level[max(0, frame - 3) : frame])
    return level


def _suppress_jumps(values: Array, jumps: Sequence[int]) -> Array:
    """Remove the steps at a few jumps. With many jumps, return the running median over a twelfth of the series."""
    if len(jumps) < MANY_JUMPS:
        return remove_steps(values, jumps)
    odd_width = len(values) // 12 | 1
    return np.asarray(pd.Series(values).rolling(odd_width, min_periods=1, center=True).median())
