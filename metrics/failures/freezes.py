"""Find freezes: brief ones, which are breaks, and lasting ones, which are failures.

Both start from the frozen frame pairs of `stillness`. A quiet scene has such pairs too, above all after compression.
It is told from a freeze by the series `local_change`, unless a moving video stops almost completely: an on-screen timer
may then keep running. Results of releases up to 0.7.0 lack that series, and are judged by their frozen pairs alone.
"""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.failures.findings import NEIGHBORHOOD, Array, Finding, SeriesByMetric, read_series
from metrics.motion.local_change import LOCAL_CHANGE, count_lag_frames

FROZEN_SECONDS = 0.4
"""The shortest freeze that counts as a break."""

FREEZE_SECONDS = 4.0
"""The shortest freeze that is a failure. Generated videos of calm scenes pause for up to 3 s."""

QUIET_FREEZE_SECONDS = 15.0
"""The same if the motion does not stop abruptly. In footage of fixed cameras, nothing moves for up to 11 s."""

MIN_FROZEN_FRACTION = 0.9
"""The fraction of frame pairs that are frozen during a freeze. A keyframe changes even a frozen picture slightly."""

VISIBLE_CHANGE = 5
"""The `local_change`, in gray levels, from which something moves. Compression changes a frozen picture by less."""

ROUNDING_CHANGE = 1
"""The largest `local_change` between two copies of one picture."""

MIN_MOVING_FRACTION = 0.25
"""Motion stops abruptly if this fraction of the last second's frame pairs were not frozen. Others may be repeats."""

STANDSTILL_RATIO = 25.0
"""A video counts as stopped if its mean frame difference drops by this factor. Clean videos reach up to 18."""


def find_freezes(series: SeriesByMetric, fps: float) -> Iterator[Finding]:
    """Yield the start of every freeze that follows motion."""
    frozen = read_series(series, "stillness", "frozen")
    if frozen is None:
        return
    is_frozen = frozen == 1
    difference = read_series(series, "stillness", "difference")
    local_change = read_series(series, "stillness", LOCAL_CHANGE)
    min_frames = max(3, round(FROZEN_SECONDS * fps))
    edges = np.flatnonzero(np.diff(np.concatenate([[0.0], frozen, [0.0]])))
    for start, stop in zip(edges[::2].tolist(), edges[1::2].tolist(), strict=True):
        length = stop - start
        if start == 0 or length < min_frames:
            continue
        was_mostly_frozen = frozen[max(0, start - NEIGHBORHOOD) : start].mean() > 0.5
        changes = np.zeros(0) if local_change is None else local_change[start + count_lag_frames(fps) : stop + 1]
        keeps_moving = len(changes) > 0 and np.median(changes) >= VISIBLE_CHANGE
        if not was_mostly_frozen and (not keeps_moving or _comes_to_standstill(start, is_frozen, difference, fps)):
            yield Finding(start + 1, "freeze", length / min_frames, "stillness", float(length), "frames")


def find_lasting_freeze(series: SeriesByMetric, fps: float, first_pair: int = 0) -> int | None:
    """Return the first frozen frame pair of the first lasting freeze. Pairs before `first_pair` do not count."""
    frozen = read_series(series, "stillness", "frozen")
    window = max(2, round(FREEZE_SECONDS * fps))
    if frozen is None or len(frozen) < window:
        return None
    is_frozen = frozen == 1
    fractions = sliding_window_view(is_frozen, window).mean(axis=1)
    starts = np.flatnonzero((fractions >= MIN_FROZEN_FRACTION) & is_frozen[: len(fractions)])
    difference = read_series(series, "stillness", "difference")
    local_change = read_series(series, "stillness", LOCAL_CHANGE)
    for start in starts[starts >= first_pair].tolist():
        if local_change is None or _comes_to_standstill(start, is_frozen, difference, fps):
            return int(start)
        if _nothing_moves(start, is_frozen, local_change, fps, first_pair):
            return int(start)
    return None


def can_rule_out_freeze(series: SeriesByMetric, seconds: float) -> bool:
    """Return whether a video of this duration is known not to be frozen if it has no lasting freeze.

    A short video can be frozen for half of its duration without a lasting freeze, so something must move in it.
    """
    if seconds >= 2 * FREEZE_SECONDS:
        return True
    local_change = read_series(series, "stillness", LOCAL_CHANGE)
    return local_change is not None and bool(np.median(local_change) > ROUNDING_CHANGE)


def _comes_to_standstill(start: int, is_frozen: NDArray[np.bool_], difference: Array | None, fps: float) -> bool:
    """Return whether the video moves in the second before a frozen pair, and loses nearly all of its motion there."""
    if difference is None or not _was_moving(start, is_frozen, fps):
        return False
    lag = count_lag_frames(fps)
    motion_before = difference[max(0, start - lag) : start].sum() / lag
    motion_after = difference[start : start + max(2, round(FREEZE_SECONDS * fps))].mean()
    return bool(motion_before >= STANDSTILL_RATIO * motion_after)


def _was_moving(start: int, is_frozen: NDArray[np.bool_], fps: float) -> bool:
    lag = count_lag_frames(fps)
    return bool(np.count_nonzero(~is_frozen[max(0, start - lag) : start]) / lag >= MIN_MOVING_FRACTION)


def _nothing_moves(start: int, is_frozen: NDArray[np.bool_], local_change: Array, fps: float, first_pair: int) -> bool:
    """Return whether the frozen pairs from `start` on are a freeze, and not a pause in a quiet scene."""
    lag = count_lag_frames(fps)

    def read_changes(seconds: float) -> Array:
        return local_change[start + lag : start + max(lag, round(seconds * fps)) + 1]

    changes = read_changes(FREEZE_SECONDS)
    if changes[0] >= VISIBLE_CHANGE or np.median(changes) >= VISIBLE_CHANGE:
        return False
    is_opening = start == first_pair
    if is_opening and changes.max() <= ROUNDING_CHANGE:
        return True
    if _was_moving(start, is_frozen, fps) and local_change[start] >= VISIBLE_CHANGE:
        return True
    is_long_enough = is_opening or start + QUIET_FREEZE_SECONDS * fps <= len(is_frozen)
    return bool(is_long_enough and read_changes(QUIET_FREEZE_SECONDS).max() < VISIBLE_CHANGE)
