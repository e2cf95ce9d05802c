"""Test whether videos show a fault at the same frames more often than by chance.

A video's chance is the fraction of its nearby frames that show the fault, so a fault that only becomes more frequent
over time does not count. The prompt is the unit, because all videos of a prompt may show what that prompt asks for.

Example: four videos show a fault at frame 500, and each at one other frame.
    >>> sizes = np.zeros((4, 900), np.float32)
    >>> sizes[:, 500] = sizes[range(4), [40, 170, 260, 810]] = 1.0
    >>> found = measure_coincidence(sizes, np.full((4, 1), 500), np.arange(4), min_size=1.0, radius=50)
    >>> found.videos, f"{np.exp(found.log_p):.0e}"
    (4, '1e-08')
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from bench.analysis.model_events.signals import Matrix

Positions = NDArray[np.int64]

NO_FRAME = -1
"""Fills the row of a video that has fewer positions than another one."""

MIN_EXCESS = 2.0
"""A coincidence involves this multiple of the expected number. Among many videos, a slight excess is significant."""


class Coincidence(NamedTuple):
    """The evidence for a fault at some frames.

    Attributes:
        log_p: An upper bound for the log probability of so many visible faults by chance.
        size: The median size of the visible faults.
        prompts: The number of prompts with a visible fault.
        affected: The rows of the videos that show the fault at half of their observed positions, and at two if they
            have several.
        total: The number of videos with an observed position.
    """

    log_p: float
    size: float
    prompts: int
    affected: Sequence[int]
    total: int

    @property
    def videos(self) -> int:
        """The number of affected videos."""
        return len(self.affected)


def read_sizes(sizes: Matrix, frames: Positions) -> Matrix:
    """Return the sizes at the given frames of each video, with NaN for a frame that does not exist."""
    exists = (frames >= 0) & (frames < sizes.shape[1])
    return np.where(exists, np.take_along_axis(sizes, np.where(exists, frames, 0), axis=1), np.float32(np.nan))


def measure_coincidence(
    sizes: Matrix, frames: Positions, prompts: Positions, min_size: float, radius: int
) -> Coincidence:
    """Measure how unusual the sizes at some frames are.

    Args:
        sizes: The size of a fault at each frame of each video, or NaN if it was not observed.
        frames: The frames to test, with a row per video.
        prompts: The index of each video's prompt.
        min_size: The smallest visible size.
        radius: The number of frames on either side that define chance.
    """
    found = read_sizes(sizes, frames)
    is_observed = ~np.isnan(found)
    is_visible = found >= min_size
    if not is_visible.any():
        return Coincidence(0.0, 0.0, 0, (), int(is_observed.any(axis=1).sum()))

    is_as_large = sizes >= found[is_visible].min()
    num_nearby = np.maximum(1, _count_nearby(~np.isnan(sizes), frames, radius))
    chances = is_observed * _count_nearby(is_as_large, frames, radius) / num_nearby
    weights = 1 / np.bincount(prompts)[prompts, None]
    trials, hits, expected = (float((weights * values).sum()) for values in (chances > 0, is_visible, chances))
    num_observed = is_observed.sum(axis=1)
    min_visible = np.maximum(num_observed / 2, np.clip(num_observed, 1, 2))
    return Coincidence(
        log_p=_bound_log_probability(trials, hits, expected) if hits >= MIN_EXCESS * expected else 0.0,
        size=float(np.median(found[is_visible])),
        prompts=len(np.unique(prompts[is_visible.any(axis=1)])),
        affected=np.flatnonzero(is_visible.sum(axis=1) >= min_visible).tolist(),
        total=int(is_observed.any(axis=1).sum()),
    )


def _count_nearby(is_marked: NDArray[np.bool_], frames: Positions, radius: int) -> NDArray[np.int32]:
    """Count the marks around each frame. Near either end of the videos, the window moves inward."""
    length = is_marked.shape[1]
    counts = np.zeros((len(is_marked), length + 1), np.int32)
    np.cumsum(is_marked, axis=1, out=counts[:, 1:])
    starts = np.clip(frames - radius, 0, max(0, length - 2 * radius - 1))
    stops = np.minimum(starts + 2 * radius + 1, length)
    nearby: NDArray[np.int32] = np.take_along_axis(counts, stops, axis=1) - np.take_along_axis(counts, starts, axis=1)
    return nearby


def _bound_log_probability(trials: float, hits: float, expected: float) -> float:
    """Return the Chernoff-Hoeffding bound for the log probability of this many hits in independent trials.

    Example:
        >>> round(float(np.exp(_bound_log_probability(trials=3, hits=3, expected=1.5))), 3)
        0.125
    """
    exponent = hits * np.log(hits / expected)
    if trials > hits:
        exponent += (trials - hits) * np.log((trials - hits) / (trials - expected))
    return float(-exponent)
