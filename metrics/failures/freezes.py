"""Find freezes: brief ones, which are breaks, and lasting ones, which are failures.

Both start from the frozen frame pairs of `stillness`. A quiet scene has such pairs too, above all after compression.
It is told from a freeze by the series `local_change`, unless a moving video stops almost completely: an on-screen timer
may then keep running. Results of releases up to 0.7.0 lack that series, and are judged by their frozen pairs alone.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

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

MIN_FREEZE_PAIRS = 3
"""The fewest frozen frame pairs that count as a break, at any frame rate."""

MIN_MOVING_FRACTION = 0.25
"""Motion stops abruptly if this fraction of the last second's frame pairs were not frozen. Others may be repeats."""

STANDSTILL_RATIO = 25.0
"""A video counts as stopped if its mean frame difference drops by this factor. Clean videos reach up to 18."""


def find_freezes(series: SeriesByMetric, fps: float) -> Iterator[Finding]:
    """Yield the start of every freeze that follows motion."""
    motion = _read_motion(series, fps)
    if motion is None:
        return
    min_length = max(MIN_FREEZE_PAIRS, round(FROZEN_SECONDS * fps))
    for start, stop in motion.list_frozen_runs():
        length = stop - start
        if length < min_length or not motion.follows_motion(start):
            continue
        is_quiet_scene = motion.keeps_moving_locally(start, stop) and not motion.comes_to_standstill(start)
        if not is_quiet_scene:
            yield Finding(start + 1, "freeze", length / min_length, "stillness", float(length), "frames")


def find_lasting_freeze(series: SeriesByMetric, fps: float, first_pair: int = 0) -> int | None:
    """Return the first frozen frame pair of the first lasting freeze. Pairs before `first_pair` do not count."""
    motion = _read_motion(series, fps)
    if motion is None:
        return None
    for start in motion.list_lasting_starts(first_pair):
        if motion.comes_to_standstill(start) or motion.stops_everywhere(start, is_opening=start == first_pair):
            return start
    return None


def can_rule_out_freeze(series: SeriesByMetric, seconds: float) -> bool:
    """Return whether a video of this duration is known not to be frozen if it has no lasting freeze.

    A short video can be frozen for half of its duration without a lasting freeze, so something must move in it.
    """
    if seconds >= 2 * FREEZE_SECONDS:
        return True
    local_change = read_series(series, "stillness", LOCAL_CHANGE)
    return local_change is not None and bool(np.median(local_change) > ROUNDING_CHANGE)


def _read_motion(series: SeriesByMetric, fps: float) -> _Motion | None:
    frozen = read_series(series, "stillness", "frozen")
    if frozen is None:
        return None
    difference = read_series(series, "stillness", "difference")
    local_change = read_series(series, "stillness", LOCAL_CHANGE)
    return _Motion(frozen == 1, difference, local_change, fps)


@dataclass(frozen=True)
class _Motion:
    """The series of `stillness` for one video. In the methods, `start` and `stop` are indices of frame pairs.

    Attributes:
        is_frozen: [pairs] Whether the two frames are nearly the same.
        difference: [pairs] Their mean absolute difference, in gray levels.
        local_change: [frames] The largest change of any small area since one second earlier, in gray levels.
        fps: The frame rate.
    """

    is_frozen: NDArray[np.bool_]
    difference: Array | None
    local_change: Array | None
    fps: float

    @property
    def lag(self) -> int:
        """The number of frames in one second. `local_change` describes a freeze only this long after its start."""
        return count_lag_frames(self.fps)

    @property
    def lasting_pairs(self) -> int:
        """The length of the shortest lasting freeze."""
        return max(2, round(FREEZE_SECONDS * self.fps))

    def list_frozen_runs(self) -> list[tuple[int, int]]:
        """Return the (start, stop) of every run of frozen pairs."""
        changes_state = np.diff(self.is_frozen, prepend=False, append=False)
        edges = np.flatnonzero(changes_state).tolist()  # Starts and stops alternate.
        return list(zip(edges[::2], edges[1::2], strict=True))

    def list_lasting_starts(self, first_pair: int) -> list[int]:
        """Return the frozen pairs from `first_pair` on that begin `FREEZE_SECONDS` of nearly all frozen pairs."""
        if len(self.is_frozen) < self.lasting_pairs:
            return []
        frozen_fractions = sliding_window_view(self.is_frozen, self.lasting_pairs).mean(axis=1)
        stays_frozen = frozen_fractions >= MIN_FROZEN_FRACTION
        starts = np.flatnonzero(stays_frozen & self.is_frozen[: len(stays_frozen)])
        return list(starts[starts >= first_pair].tolist())

    def follows_motion(self, start: int) -> bool:
        """Return whether at most half of the pairs just before `start` are frozen."""
        before = self.is_frozen[max(0, start - NEIGHBORHOOD) : start]
        return len(before) > 0 and bool(before.mean() <= 0.5)

    def keeps_moving_locally(self, start: int, stop: int) -> bool:
        """Return whether some small area visibly moves during most of a run of frozen pairs."""
        if self.local_change is None:
            return False
        changes = self.local_change[start + self.lag : stop + 1]
        return len(changes) > 0 and bool(np.median(changes) >= VISIBLE_CHANGE)

    def comes_to_standstill(self, start: int) -> bool:
        """Return whether the video moves in the second before `start`, and loses nearly all of its motion there."""
        if self.difference is None or not self._was_moving(start):
            return False
        motion_before = self.difference[max(0, start - self.lag) : start].sum() / self.lag
        motion_after = self.difference[start : start + self.lasting_pairs].mean()
        return bool(motion_before >= STANDSTILL_RATIO * motion_after)

    def stops_everywhere(self, start: int, *, is_opening: bool) -> bool:
        """Return whether the frozen pairs from `start` on are a freeze, and not a pause in a quiet scene."""
        if self.local_change is None:  # Older results are judged by their frozen pairs alone.
            return True
        later_changes = self.local_change[start + self.lag :]
        changes = later_changes[: self._count_local_changes(FREEZE_SECONDS)]
        something_moves = changes[0] >= VISIBLE_CHANGE or np.median(changes) >= VISIBLE_CHANGE
        if something_moves:
            return False

        opens_with_still_image = is_opening and changes.max() <= ROUNDING_CHANGE
        stops_abruptly = self._was_moving(start) and self.local_change[start] >= VISIBLE_CHANGE
        if opens_with_still_image or stops_abruptly:
            return True

        # Motion that dies down gradually must stay away for longer, or for the whole of a shorter video.
        is_long_enough = is_opening or start + QUIET_FREEZE_SECONDS * self.fps <= len(self.is_frozen)
        quiet_changes = later_changes[: self._count_local_changes(QUIET_FREEZE_SECONDS)]
        return bool(is_long_enough and quiet_changes.max() < VISIBLE_CHANGE)

    def _was_moving(self, start: int) -> bool:
        """Return whether enough pairs in the second before `start` are not frozen."""
        num_moving = np.count_nonzero(~self.is_frozen[max(0, start - self.lag) : start])
        return bool(num_moving / self.lag >= MIN_MOVING_FRACTION)

    def _count_local_changes(self, seconds: float) -> int:
        """Return how many values of `local_change` compare two frames within a freeze of this duration, at least 1."""
        return max(1, round(seconds * self.fps) - self.lag + 1)
