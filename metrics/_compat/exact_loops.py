"""The search for exact loops of releases up to 0.6.0. `metrics.continuity.replays` replaces it."""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from metrics.motion.stillness import MIN_LOOP_FRACTION, mean_differences

REPEAT_DIFFERENCE = 1.5
"""Largest mean absolute difference between the thumbnails of a frame and its repetition, in gray levels."""

MAX_LOOP_PERIOD = 600
"""Longest loop period to search for, in frames, since the cost is quadratic. `repetition` finds longer loops."""


def detect_loop(thumbnails: NDArray[np.uint8]) -> tuple[float, int | None]:
    """Return the fraction of frames that repeat an earlier frame, and the loop period (None if there is no loop).

    A frame counts as repeated only if it differs from the frame half a period earlier, so a frozen video is not a loop.
    The fraction is the maximum over all periods. The period is the shortest one that reaches 95 % of this maximum, or
    None if the fraction is below `MIN_LOOP_FRACTION`.

    Example:
        >>> levels = np.tile(np.arange(0, 80, 10, dtype=np.uint8), 3)
        >>> detect_loop(np.broadcast_to(levels[:, None, None, None], (24, 4, 4, 3)))
        (1.0, 8)
    """
    flattened = thumbnails.reshape(len(thumbnails), -1)
    fractions = [
        _repeated_fraction(flattened, period) for period in range(2, min(MAX_LOOP_PERIOD, len(flattened) // 2) + 1)
    ]
    best = max(fractions, default=0.0)
    if best < MIN_LOOP_FRACTION:
        return best, None
    return best, 2 + next(i for i, fraction in enumerate(fractions) if fraction >= 0.95 * best)


def _repeated_fraction(flattened: NDArray[np.uint8], period: int) -> float:
    """Return the fraction of the frames from index `period` on that repeat the frame one period earlier."""
    same = mean_differences(flattened[period:], flattened[:-period]) <= REPEAT_DIFFERENCE
    candidates = period + np.flatnonzero(same)
    if not len(candidates):
        return 0.0
    moved = mean_differences(flattened[candidates], flattened[candidates - period // 2]) > 2 * REPEAT_DIFFERENCE
    return int(moved.sum()) / len(same)
