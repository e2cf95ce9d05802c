"""Fits lines that are level up to some frame and then go on one way, to see where a series begins to drift.

Example:
    >>> bent_line(np.array([0.0] * 10 + [1.0, 2.0, 3.0, 4.0, 5.0, 6.0]))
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
"""Share of what moving objects and cameras do to a series that is still there in the next frame."""

SUSTAINED_RAMPS = (1.0, 0.5)
"""Shares of the way from its bend to the end after which a line may become level again."""

SATURATING_RAMPS = (1.0, 0.8, 0.6, 0.4, 0.2)
"""The same for what soon changes no further, as a picture that is blurred completely."""

MIN_RAMP_POINTS = 4
"""Frames that a line goes on at least."""

MAX_POINTS = 400
"""Points of a series to which lines are fitted; of longer videos, each is the mean of neighbouring frames."""


def fit_ramp(values: Array, lengths: tuple[float, ...] = SUSTAINED_RAMPS) -> tuple[int, float, float]:
    """Returns where a line that is level up to some frame bends, its change from there, and the variance it explains.

    It may become level again before the end. What moves in the picture lifts many values in a row, so that line fits
    best which follows them from frame to frame: generalised least squares with errors of first order.
    """
    every = 1 + (len(values) - 1) // MAX_POINTS
    points = values[: len(values) // every * every].reshape(-1, every).mean(axis=1)
    centred = points - points.mean()
    spread = float(centred @ centred)
    if not spread:
        return 0, 0.0, 0.0
    lines = _candidate_ramps(len(points), lengths)
    slopes = lines.news @ _ar1_innovations(points) / lines.sizes
    best = int((slopes**2 * lines.sizes).argmax())
    line = lines.values[best] - lines.values[best].mean()
    explained = float(line @ centred) ** 2 / float(line @ line) / spread
    change = float(slopes[best] * lines.values[best, -1])
    return every * int(lines.bends[best]), round(change, 9), round(explained, 9)


class _Ramps(NamedTuple):
    """Lines of slope 1 on trial: where they bend, their values, what is new in each value, and its sum of squares."""

    bends: NDArray[np.int64]
    values: Array
    news: Array
    sizes: Array


@lru_cache(maxsize=4)
def _candidate_ramps(num_points: int, lengths: tuple[float, ...]) -> _Ramps:
    bends = np.arange(num_points - MIN_RAMP_POINTS)
    rising = np.maximum(0, np.arange(num_points) - bends[:, None] + 1).astype(np.float64)
    values = np.concatenate(
        [np.minimum(rising, np.maximum(MIN_RAMP_POINTS, share * (num_points - bends[:, None]))) for share in lengths]
    )
    level = _ar1_innovations(np.ones(num_points))
    news = _ar1_innovations(values)
    news -= np.outer(news @ level, level) / (level @ level)  # every line may begin at any level
    return _Ramps(np.tile(bends, len(lengths)), values, news, (news**2).sum(axis=1))


def _ar1_innovations(values: Array) -> Array:
    """Returns by how much each value differs from what the one before lets expect, along the last axis."""
    news = values.copy()
    news[..., 1:] -= AR1_COEFFICIENT * values[..., :-1]
    news[..., 0] *= math.sqrt(1 - AR1_COEFFICIENT**2)
    return news


def fit_change(bend: int, values: Array) -> float:
    """Returns the change of the line that bends at a frame and lies closest to the values."""
    ramp = np.maximum(0, np.arange(len(values)) - bend + 1.0)
    ramp -= ramp.mean()
    return float(ramp @ values / (ramp @ ramp)) * (len(values) - bend)


def step_r_squared(values: Array) -> float:
    """Returns the largest share of the variance that two levels explain, one up to some frame and one from it on."""
    centred = values - values.mean()
    before = np.arange(1, len(values))
    sums = centred.cumsum()[:-1]
    return float((sums**2 / before / (1 - before / len(values))).max() / (centred @ centred))
