"""Find freezes. A brief freeze is reported as an event, and a lasting freeze makes the video fail.

Frame pair i consists of frames i and i + 1. The metric `stillness` marks a pair as frozen if its frames are nearly the
same. A quiet scene has such pairs too, especially after compression. A run of frozen pairs is therefore a freeze only
in one of two cases:

- No small area keeps moving, according to the series `local_change`.
- A moving video loses nearly all of its motion at once (a standstill). A small area, such as an on-screen timer, may
  then keep moving.

Scores that lack `local_change` are judged by their frozen pairs alone.
"""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.failures.break_types import NEIGHBORHOOD, Array, Finding, SeriesByMetric, read_series
from metrics.motion.local_change import LOCAL_CHANGE, count_lag_frames

MIN_EVENT_SECONDS = 0.4
"""The shortest freeze that is reported as an event."""

FREEZE_SECONDS = 4.0
"""The shortest freeze that is a failure. Generated videos of calm scenes pause for up to 3 s."""

QUIET_FREEZE_SECONDS = 15.0
"""If a video's motion fades gradually, the freeze after it must last this long to be a failure.

Real footage from fixed cameras shows no motion for up to 11 s.
"""

MIN_FROZEN_FRACTION = 0.9
"""At least this fraction of a lasting freeze's pairs are frozen. A keyframe changes even a frozen picture slightly."""

VISIBLE_CHANGE = 5
"""A `local_change` of at least this many gray levels is visible motion. Compression alone causes less."""

ROUNDING_CHANGE = 1
"""The largest `local_change` between two copies of one picture."""

MIN_FREEZE_PAIRS = 3
"""A freeze is reported as an event only if it has at least this many frozen pairs, at any frame rate."""

MIN_MOVING_FRACTION = 0.25
"""A video is moving if at least this fraction of the pairs in one second are not frozen.

The fraction is low, because a video that was converted to a higher frame rate repeats many frames.
"""

STANDSTILL_RATIO = 25.0
"""A video counts as stopped if its mean frame difference drops by this factor. Clean videos reach up to 18."""


def find_freezes(series: SeriesByMetric, fps: float) -> Iterator[Finding]:
    """Yield the start of every freeze that follows motion."""
    motion = _read_motion(series, fps)
    if motion is None:
        return
    min_length = max(MIN_FREEZE_PAIRS, round(MIN_EVENT_SECONDS * fps))
    for start, stop in motion.list_frozen_runs():
        length = stop - start
        if length < min_length or not motion.follows_motion(start):
            continue
        is_quiet_scene = motion.keeps_moving_locally(start, stop) and not motion.comes_to_standstill(start)
        if not is_quiet_scene:
            first_repeat = start + 1  # the second frame of the first frozen pair
            yield Finding(
                frame=first_repeat,
                kind="freeze",
                evidence=length / min_length,
                metric="stillness",
                size=float(length),
                unit="frames",
            )


def find_lasting_freeze(series: SeriesByMetric, fps: float, first_pair: int = 0) -> int | None:
    """Return the first frozen frame pair of the first lasting freeze. Pairs before `first_pair` do not count."""
    motion = _read_motion(series, fps)
    if motion is None:
        return None
    for start in motion.list_lasting_starts(first_pair):
        if motion.is_lasting_freeze(start, is_first_pair=start == first_pair):
            return start
    return None


def can_rule_out_freeze(series: SeriesByMetric, seconds: float) -> bool:
    """Return whether a video can be declared not frozen, after `find_lasting_freeze` has found nothing.

    That search misses freezes shorter than `FREEZE_SECONDS`. Such a freeze can fill most of a video that is shorter
    than twice `FREEZE_SECONDS`. Such a short video is declared not frozen only if most of its frames change.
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

    Pair `start` begins with frame `start`, so the same index also applies to a series with one value per frame.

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
    def one_second(self) -> int:
        """The number of frames in one second, which is how far `local_change` looks back."""
        return count_lag_frames(self.fps)

    @property
    def lasting_pairs(self) -> int:
        """The number of frame pairs in the shortest freeze that is a failure."""
        return max(2, round(FREEZE_SECONDS * self.fps))

    def list_frozen_runs(self) -> list[tuple[int, int]]:
        """Return the (start, stop) of every run of frozen pairs."""
        changes_state = np.diff(self.is_frozen, prepend=False, append=False)
        edges = np.flatnonzero(changes_state).tolist()  # Starts and stops alternate.
        return list(zip(edges[::2], edges[1::2], strict=True))

    def list_lasting_starts(self, first_pair: int) -> list[int]:
        """Return the pairs from `first_pair` on at which a lasting freeze may start.

        Such a pair is frozen, and so are nearly all pairs in the `FREEZE_SECONDS` that begin with it.
        """
        if len(self.is_frozen) < self.lasting_pairs:
            return []
        frozen_fractions = sliding_window_view(self.is_frozen, self.lasting_pairs).mean(axis=1)
        starts = np.flatnonzero(frozen_fractions >= MIN_FROZEN_FRACTION)  # Window i starts at pair i.
        starts = starts[self.is_frozen[starts] & (starts >= first_pair)]
        return list(starts.tolist())

    def follows_motion(self, start: int) -> bool:
        """Return whether at most half of the pairs just before `start` are frozen."""
        before = self.is_frozen[max(0, start - NEIGHBORHOOD) : start]
        return len(before) > 0 and bool(before.mean() <= 0.5)

    def keeps_moving_locally(self, start: int, stop: int) -> bool:
        """Return whether some small area visibly moves during most of a run of frozen pairs.

        The result is False for a run of less than one second, which is too short for `local_change`.
        """
        changes = self._select_local_changes(first_frame=start, last_frame=stop)  # The last pair ends at frame `stop`.
        return len(changes) > 0 and bool(np.median(changes) >= VISIBLE_CHANGE)

    def comes_to_standstill(self, start: int) -> bool:
        """Return whether the video moves in the second before `start`, and loses nearly all of its motion there."""
        if self.difference is None or not self._was_moving(start):
            return False
        # Divide by a full second, so that any time before the video's start counts as time without motion.
        motion_before = self.difference[self._select_second_before(start)].sum() / self.one_second
        motion_after = self.difference[start : start + self.lasting_pairs].mean()
        return bool(motion_before >= STANDSTILL_RATIO * motion_after)

    def is_lasting_freeze(self, start: int, *, is_first_pair: bool) -> bool:
        """Return whether the frozen pairs from `start` on are a freeze, and not a pause in a quiet scene.

        Args:
            start: A result of `list_lasting_starts`.
            is_first_pair: Whether `start` is the first pair that the model generated.
        """
        if self.local_change is None:  # Older results are judged by their frozen pairs alone.
            return True
        if self.comes_to_standstill(start):
            return True

        # The scene is only quiet if a small area moves in the first second, or during most of `FREEZE_SECONDS`.
        changes = self._select_changes_during(start, FREEZE_SECONDS)
        change_in_first_second = changes[0]  # It compares frame `start` with the frame one second later.
        if change_in_first_second >= VISIBLE_CHANGE or np.median(changes) >= VISIBLE_CHANGE:
            return False

        # Nothing moves. This is a freeze if it directly follows visible motion.
        change_in_second_before = self.local_change[start]
        if self._was_moving(start) and change_in_second_before >= VISIBLE_CHANGE:
            return True

        # Otherwise the motion has faded, or never began. A calm scene can pause, so require more evidence.
        stays_motionless = self._select_changes_during(start, QUIET_FREEZE_SECONDS).max() < VISIBLE_CHANGE
        if is_first_pair:  # A video that never moves is frozen, even if it is shorter than `QUIET_FREEZE_SECONDS`.
            repeats_one_picture = changes.max() <= ROUNDING_CHANGE
            return bool(stays_motionless or repeats_one_picture)
        has_enough_time_left = start + QUIET_FREEZE_SECONDS * self.fps <= len(self.is_frozen)
        return bool(stays_motionless and has_enough_time_left)

    def _was_moving(self, start: int) -> bool:
        """Return whether enough pairs in the second before `start` are not frozen."""
        num_moving = np.count_nonzero(~self.is_frozen[self._select_second_before(start)])
        return bool(num_moving / self.one_second >= MIN_MOVING_FRACTION)

    def _select_second_before(self, start: int) -> slice:
        return slice(max(0, start - self.one_second), start)

    def _select_changes_during(self, start: int, seconds: float) -> Array:
        """Return the local changes in the `seconds` from frame `start` on. The range is at least one second long."""
        length = max(round(seconds * self.fps), self.one_second)
        return self._select_local_changes(first_frame=start, last_frame=start + length)

    def _select_local_changes(self, first_frame: int, last_frame: int) -> Array:
        """Return the values of `local_change` that compare two frames from `first_frame` to `last_frame` inclusive.

        Each value compares a frame with the frame one second earlier. The values of the range's first second are
        therefore left out, because they involve frames before the range.
        """
        if self.local_change is None:
            return np.zeros(0)
        return self.local_change[first_frame + self.one_second : last_frame + 1]
