"""Find the interval at which an event recurs.

Example: the flash at frame 252 was missed, and the one at frame 100 has another cause.
    >>> period = find_period(np.array([72, 100, 132, 192, 312, 372]), num_frames=400, tolerance=1)
    >>> period.length, period.frames.tolist()
    (60.0, [72, 132, 192, 312, 372])
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from bench.analysis.model_events.coincidence import MIN_EXCESS, Positions

MIN_INTERVALS = 2
MIN_COVERED_FRACTION = 1 / 3
"""A period separates at least this many pairs of events, whose intervals cover this fraction of the video."""

MIN_RECURRING_FRACTION = 0.5
"""At least this fraction of the events is followed by another one after a period."""

MAX_EVENTS_PER_PERIOD = 3


class Period(NamedTuple):
    """The mean interval in frames, and the frames of the events that keep it."""

    length: float
    frames: Positions


def find_period(frames: Positions, num_frames: int, tolerance: int) -> Period | None:
    """Return the shortest period of the events at these frames, or None. Intervals may vary by `tolerance` frames."""
    if len(frames) <= MIN_INTERVALS:
        return None
    steps = range(1, MAX_EVENTS_PER_PERIOD + 1)
    starts = np.concatenate([frames[:-step] for step in steps])
    stops = np.concatenate([frames[step:] for step in steps])
    intervals = stops - starts

    chance = (2 * tolerance + 1) * len(frames) / (frames[-1] - frames[0])
    min_fraction = max(MIN_RECURRING_FRACTION, MIN_EXCESS * chance)
    min_count = max(MIN_INTERVALS, min_fraction * (len(frames) - 1))
    candidates = np.unique(intervals)
    first, stop = np.searchsorted(np.sort(intervals), [candidates - tolerance, candidates + tolerance + 1])
    for candidate in candidates[stop - first >= min_count]:
        is_match = np.abs(intervals - candidate) <= tolerance
        count = len(np.unique(starts[is_match]))
        if count >= min_count and count * candidate >= MIN_COVERED_FRACTION * num_frames:
            # The shortest candidate can lie at the edge of the matching intervals.
            is_match = np.abs(intervals - np.median(intervals[is_match])) <= tolerance
            length = _round_length(intervals[is_match], tolerance)
            if _share_a_phase(starts[is_match], length, tolerance):
                return Period(length, np.union1d(starts[is_match], stops[is_match]))
    return None


def _share_a_phase(frames: Positions, length: float, tolerance: int) -> bool:
    """Return whether two of the frames are whole periods apart.

    Among the joins of short chunks, two unrelated pairs are easily the same distance apart.
    """
    distances = np.subtract.outer(frames, frames)
    num_periods = np.round(distances / length)
    is_in_phase = np.abs(distances - num_periods * length) <= tolerance * num_periods
    return bool((is_in_phase & (num_periods > 0)).any())


def _round_length(intervals: Positions, tolerance: int) -> float:
    """Return the mean interval in whole frames, unless the rounding adds up to more than the events may deviate."""
    mean = float(intervals.mean())
    return mean if abs(mean - round(mean)) * len(intervals) > 2 * tolerance else float(round(mean))
