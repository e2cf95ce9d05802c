"""Find where a series starts to drift, by fitting a ramp: a line that is flat up to some frame and then rises or falls.

Example:
    >>> fit_ramp(np.array([0.0] * 10 + [1.0, 2.0, 3.0, 4.0, 5.0, 6.0]))
    (10, 6.0, 1.0)
"""

from __future__ import annotations

import math
from functools import lru_cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from bench.analysis.stats.intervals import Array

AR1_COEFFICIENT = 0.9
"""The assumed frame-to-frame autocorrelation of the fluctuations that object and camera motion cause."""

SUSTAINED_RAMPS = (1.0, 0.5)
"""Candidate ramp lengths, as fractions of the distance from the onset to the end. The line is flat afterwards."""

SATURATING_RAMPS = (1.0, 0.8, 0.6, 0.4, 0.2)
"""Candidate ramp lengths for changes that level off early, such as an image that becomes fully blurred."""

MIN_RAMP_POINTS = 4
"""The minimum length of a ramp."""

MAX_POINTS = 400
"""Longer series are reduced to at most this many points by averaging adjacent frames."""


def fit_ramp(values: Array, lengths: tuple[float, ...] = SUSTAINED_RAMPS) -> tuple[int, float, float]:
    """Fit a ramp to a series, and return its onset frame, its total change, and the fraction of variance explained.

    Motion affects many consecutive values, so the fit uses generalized least squares with AR(1) errors.
    """
    stride = 1 + (len(values) - 1) // MAX_POINTS
    points = values[: len(values) // stride * stride].reshape(-1, stride).mean(axis=1)
    centered = points - points.mean()
    total_variance = float(centered @ centered)
    if not total_variance:
        return 0, 0.0, 0.0
    ramps = _candidate_ramps(len(points), lengths)
    slopes = ramps.innovations @ _ar1_innovations(points) / ramps.sums_of_squares
    best = int((slopes**2 * ramps.sums_of_squares).argmax())
    ramp = ramps.values[best] - ramps.values[best].mean()
    explained = float(ramp @ centered) ** 2 / float(ramp @ ramp) / total_variance
    change = float(slopes[best] * ramps.values[best, -1])
    return stride * int(ramps.onsets[best]), round(change, 9), round(explained, 9)


class _Ramps(NamedTuple):
    """Candidate ramps of slope 1: their onsets, values, AR(1) innovations, and the innovations' sums of squares."""

    onsets: NDArray[np.int64]
    values: Array
    innovations: Array
    sums_of_squares: Array


@lru_cache(maxsize=4)
def _candidate_ramps(num_points: int, lengths: tuple[float, ...]) -> _Ramps:
    onsets = np.arange(num_points - MIN_RAMP_POINTS)
    rising = np.maximum(0, np.arange(num_points) - onsets[:, None] + 1).astype(np.float64)
    points_to_end = num_points - onsets[:, None]
    heights = [np.maximum(MIN_RAMP_POINTS, fraction * points_to_end) for fraction in lengths]
    values = np.concatenate([np.minimum(rising, height) for height in heights])
    level = _ar1_innovations(np.ones(num_points))
    innovations = _ar1_innovations(values)
    innovations -= np.outer(innovations @ level, level) / (level @ level)  # project out the intercept
    return _Ramps(np.tile(onsets, len(lengths)), values, innovations, (innovations**2).sum(axis=1))


def _ar1_innovations(values: Array) -> Array:
    """Return the AR(1) innovations along the last axis (the Prais-Winsten transform)."""
    innovations = values.copy()
    innovations[..., 1:] -= AR1_COEFFICIENT * values[..., :-1]
    innovations[..., 0] *= math.sqrt(1 - AR1_COEFFICIENT**2)
    return innovations


def fit_change(onset: int, values: Array) -> float:
    """Return the total change of the least-squares ramp that starts at a given frame."""
    ramp = np.maximum(0, np.arange(len(values)) - onset + 1.0)
    ramp -= ramp.mean()
    return float(ramp @ values / (ramp @ ramp)) * (len(values) - onset)


def step_r_squared(values: Array) -> float:
    """Return the fraction of variance that the best single step between two levels explains."""
    centered = values - values.mean()
    before = np.arange(1, len(values))
    sums = centered.cumsum()[:-1]
    return float((sums**2 / before / (1 - before / len(values))).max() / (centered @ centered))
