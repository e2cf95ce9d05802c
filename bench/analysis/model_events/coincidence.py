"""Test whether independent samples have points at the same position more often than by chance.

Each point in turn is the anchor, and the other samples are counted if they have a point near it. Chance is the density
of each sample's points in a wider neighborhood, so a failure that only becomes more frequent over time does not count.
The count then has a Poisson binomial distribution. Its p-value is Bonferroni-corrected for the number of anchors.

Example:
    >>> samples = [Sample(np.array([other, 500]), np.ones(900, bool)) for other in (40, 170, 260, 810)]
    >>> find_coincidences(samples, tolerance=1, radius=lambda position: 160, level=0.05)
    [500]
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

Positions = NDArray[np.int64]
"""Ascending positions on an axis that counts frames."""

MIN_SAMPLES = 3
MIN_FRACTION = 0.25
"""A coincidence involves at least this many samples, and this fraction of those that were observed at its position."""

MIN_EXCESS = 2.0
"""It also involves this multiple of the expected number. Among many samples, a slight excess would be significant."""


class Sample(NamedTuple):
    """Some points on an axis, and for each position of the axis whether a point would have been seen there."""

    points: Positions
    is_observed: NDArray[np.bool_]


def find_coincidences(
    samples: Sequence[Sample], tolerance: int, radius: Callable[[int], int], level: float
) -> list[int]:
    """Return the positions at which significantly many samples have a point, the most frequent first.

    Args:
        samples: Independent samples, on axes of the same length.
        tolerance: The largest distance at which a point coincides with the anchor.
        radius: Returns the radius of the neighborhood that defines chance at a position.
        level: The largest allowed probability of any false result.
    """
    is_observed = np.array([sample.is_observed for sample in samples])
    length = is_observed.shape[1]
    is_hit = np.array([mark_surroundings(sample.points, tolerance, length) for sample in samples]) & is_observed
    counts = is_hit.sum(axis=0)
    is_frequent = counts >= np.maximum(MIN_SAMPLES, MIN_FRACTION * is_observed.sum(axis=0))
    points = np.concatenate([sample.points for sample in samples])
    anchors = np.unique(points[is_frequent[points]]).tolist()

    found: list[int] = []
    for anchor in sorted(anchors, key=lambda anchor: -counts[anchor]):
        if any(abs(anchor - other) <= 2 * tolerance for other in found):
            continue
        is_other = is_observed[:, anchor].copy()
        owner = next(index for index, sample in enumerate(samples) if anchor in sample.points)
        is_other[owner] = False
        nearby = slice(max(0, anchor - radius(anchor)), anchor + radius(anchor) + 1)
        chances = is_hit[is_other, nearby].sum(axis=1) / is_observed[is_other, nearby].sum(axis=1)
        hits = int(counts[anchor]) - 1
        if hits >= MIN_EXCESS * chances.sum() and len(points) * _compute_tail_probability(chances, hits) <= level:
            found.append(anchor)
    return found


def mark_surroundings(points: Positions | Sequence[int], distance: int, length: int) -> NDArray[np.bool_]:
    """Return for each of `length` positions whether it is within `distance` of a point."""
    is_near = np.zeros(length, bool)
    for point in points:
        is_near[max(0, point - distance) : point + distance + 1] = True
    return is_near


def _compute_tail_probability(chances: NDArray[np.float64], successes: int) -> float:
    """Return the probability of at least this many successes in independent trials.

    Example:
        >>> _compute_tail_probability(np.array([0.5, 0.5, 0.25]), 2)
        0.375
    """
    distribution = np.ones(1)
    for chance in chances:
        distribution = np.convolve(distribution, [1 - chance, chance])
    return float(distribution[successes:].sum())
