"""Find resets: sudden returns to the opening of a video, also known as sink collapse.

The metric `collapse` stores each frame's distance to the opening. At a reset, this distance drops within a few frames,
after it has been large for a while. Natural motion can also lower it, as when a camera orbits or a person leaves a
room. So the return must also be faster than the motion around it. The thresholds were chosen on resets of LongLive and
HunyuanVideo, with camera footage as a control.

The code uses these terms, shown for a return that ends at frame 104 of a video with 10 fps:

    absence    frames 80 to 99, in which the video is far from its opening (`AWAY_SECONDS`)
    return     frames 100 (`start`) to 104 (`end`), in which the distance falls (`RETURN_SECONDS`)
    speed      a frame's difference from the frame before it, in gray levels
    peak       the frame of the return with the highest speed
    drop       (distance before the return - distance after it) / distance before the return
               A drop of 0 means no return, and a drop of 1 means that the video is back at its opening.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from metrics.continuity.replays import TRAVEL_SPEED
from metrics.failures.break_types import RESET, Array, Finding, SeriesByMetric, read_series
from metrics.failures.encoding import mark_repeated_frames
from metrics.failures.jumps import read_differences
from metrics.failures.sliding_windows import stack_windows
from metrics.failures.steps import ISOLATED_JUMP_RATIO, NOISE_FLOOR
from metrics.packed_series import has_values


class DistanceScale(NamedTuple):
    """A series of `collapse` that measures the distance to the opening, with its thresholds.

    Attributes:
        name: The name of the series.
        min_departure: A drop is divided by at least this distance, so that tiny movements do not give large drops.
        min_drop: The smallest drop that can be a reset.
    """

    name: str
    min_departure: float
    min_drop: float


SCALES = (
    DistanceScale("opening_distance", min_departure=0.2, min_drop=0.42),
    DistanceScale("distance", min_departure=10.0, min_drop=0.35),
)
"""In order of preference. An old score has only `distance`, which also responds to brightness."""

RETURN_SECONDS = 0.5
"""The time within which the distance drops."""

AWAY_SECONDS = 2.0
"""The length of the absence. An object that passes in front of the lens for a shorter time causes no reset."""

FULL_DROP = 0.75
"""A return with at least this drop is complete. A return with a smaller drop is partial."""

MAX_CLOSER_FRACTION = 0.15
"""A partial return counts only if at most this fraction of the earlier frames were even closer to the opening."""

MIN_PIXEL_DROP = 0.25
"""A partial return counts only if the distance in gray levels drops this much too. A similar layout is not enough."""

MIN_PIXEL_DEPARTURE = 20.0
"""The drop in gray levels is divided by at least this distance, so that a tiny movement does not give a large drop."""

MIN_SLOWDOWN = 1.6
"""The minimum ratio of the peak's speed to the speed in the second after the return. See `_keeps_moving`."""

MIN_VISIBLE_STEP = 10.0
"""A return is a visible jump if one frame changes by this many gray levels. A swinging leaf changes less."""

MIN_VISIBLE_FADE = 30.0
"""A return is a visible fade if the distance to the opening drops by this many gray levels."""

NEW_VIEW_FRACTION = 0.8
"""The video has left its opening view if this fraction of the image has changed. A moving subject changes less."""

MIN_SPEEDUP = 1.4
"""The minimum ratio of the peak's speed to the median speed of the absence. An orbiting camera keeps its speed."""

MIN_PEAK_RATIO = 1.15
"""The minimum ratio of the peak's speed to the highest speed of the absence. It applies only to older results."""


def select_scale(series: SeriesByMetric) -> DistanceScale | None:
    """Return the best stored distance to the opening, or None if the series cannot show resets."""
    has_differences = any(has_values(series.get(metric, {}), "difference") for metric in ("stillness", "flickering"))
    if not has_differences:
        return None
    for scale in SCALES:
        if has_values(series.get("collapse", {}), scale.name):
            return scale
    return None


def find_resets(series: SeriesByMetric, fps: float) -> Iterator[Finding]:
    """Yield every reset, at the peak of its return."""
    scale = select_scale(series)
    if scale is None:
        return
    distance = read_series(series, "collapse", scale.name)
    difference = read_differences(series)
    pixel_distance = read_series(series, "collapse", "distance")
    if distance is None or pixel_distance is None or difference is None or len(distance) != len(difference) + 1:
        return
    search = _ResetSearch(
        scale=scale,
        distance=distance,
        pixel_distance=pixel_distance,
        speed=_measure_speed(difference, fps),
        thumbnail_difference=read_series(series, "stillness", "thumbnail_difference"),
        fps=fps,
        changed_fraction=read_series(series, "collapse", "changed_fraction"),
        return_frames=max(1, round(RETURN_SECONDS * fps)),
        away_frames=max(2, round(AWAY_SECONDS * fps)),
    )
    returns = sorted([*search.find_returns(), *search.find_jumps_back()])
    for frame, drop in _merge_returns(returns, max_frames=2 * search.return_frames):
        yield Finding(
            frame=frame,
            kind=RESET,
            evidence=drop / scale.min_drop,
            metric="collapse",
            size=100 * drop,
            unit="% of the way back",
            label="reset",
        )


class _Return(NamedTuple):
    """A return to the opening, given by its peak frame and its drop."""

    frame: int
    drop: float


def _merge_returns(returns: Sequence[_Return], max_frames: int) -> list[_Return]:
    """Merge each return with those that follow within `max_frames`. Keep the first frame and the largest drop."""
    merged: list[_Return] = []
    for frame, drop in returns:
        if merged and frame - merged[-1].frame <= max_frames:
            merged[-1] = _Return(merged[-1].frame, max(drop, merged[-1].drop))
        else:
            merged.append(_Return(frame, drop))
    return merged


def _measure_speed(difference: Array, fps: float) -> Array:
    """Return each frame's speed: its difference from the previous frame, plus `NOISE_FLOOR`.

    A frame that was only repeated to raise the frame rate gets the speed of the frame that it repeats.
    """
    is_repeated = mark_repeated_frames({"difference": difference}, fps)
    # For each frame pair, find the index of the latest pair that is not a repeat. For example, if pairs 2 and 3 are
    # repeats, pairs 0 to 4 get the indices 0, 1, 1, 1 and 4.
    pairs = np.arange(len(difference))
    source_pairs = np.maximum.accumulate(np.where(is_repeated, 0, pairs))
    # Frame 0 gets the speed of frame 1.
    by_frame: Array = np.concatenate([difference[:1], difference[source_pairs]])
    return by_frame + NOISE_FLOOR


def _delay(values: Array, num_frames: int) -> Array:
    """Return, for each frame, the value `num_frames` earlier, or 0 if that is before the video."""
    return np.pad(values, (num_frames, 0))[: len(values)]


@dataclass(frozen=True)
class _ResetSearch:
    """The search for resets in the series of one video.

    Attributes:
        scale: The thresholds for `distance`.
        distance: [frames] The distance to the opening, on that scale.
        pixel_distance: [frames] The distance to the opening, in gray levels.
        speed: [frames] The difference from the previous picture, plus `NOISE_FLOOR`.
        thumbnail_difference: [pairs] The difference between adjacent thumbnails, or None in older results.
        fps: The frame rate.
        changed_fraction: [frames] The fraction of the opening's patches that have changed, or None in older results.
        return_frames: `RETURN_SECONDS` in frames.
        away_frames: `AWAY_SECONDS` in frames.
    """

    scale: DistanceScale
    distance: Array
    pixel_distance: Array
    speed: Array
    thumbnail_difference: Array | None
    fps: float
    changed_fraction: Array | None
    return_frames: int
    away_frames: int

    def find_returns(self) -> Iterator[_Return]:
        """Yield the returns after a long absence. A return may be yielded several times."""
        drops = self._measure_drops(earlier_distance=self._measure_distance_while_away())
        for end in np.flatnonzero(drops >= self.scale.min_drop).tolist():
            start = end - self.return_frames + 1
            peak = start + int(self.speed[start : end + 1].argmax())  # the fastest frame of the return
            is_return = drops[end] >= FULL_DROP or self._is_partial_return(start, peak, end)
            if is_return and self._is_visible(start, peak) and self._is_sudden(start, peak):
                yield _Return(peak, float(drops[end]))

    def find_jumps_back(self) -> Iterator[_Return]:
        """Yield the complete returns that take a single frame. These count even after a short absence.

        The jump back must be much faster than any motion since the video left its opening. This excludes the end of a
        flash or an occlusion, which also begins with a jump.
        """
        drops = self._measure_drops(earlier_distance=_delay(self.distance, num_frames=1))
        for frame in np.flatnonzero(drops >= FULL_DROP).tolist():
            fastest_while_away = self.speed[self._find_departure(frame) : frame].max()
            if self.speed[frame] >= ISOLATED_JUMP_RATIO * fastest_while_away:
                yield _Return(frame, float(drops[frame]))

    def _find_departure(self, jump: int) -> int:
        """Return the frame at which the video left its opening, given the frame at which it jumps back.

        Let d be the distance just before the jump. The departure is the last earlier frame with a distance of d / 2 or
        less. The search goes back no further than `AWAY_SECONDS`.
        """
        distance_before_jump = self.distance[jump - 1]
        close_frames = np.flatnonzero(self.distance[:jump] <= distance_before_jump / 2)
        return max(jump - self.away_frames, int(close_frames.max(initial=0)))

    def _measure_distance_while_away(self) -> Array:
        """Return, for each frame, the smallest distance in the `AWAY_SECONDS` before a return that ends at this frame.

        In the module's example, the value at frame 104 is the minimum over frames 80 to 99.
        """
        padded = np.pad(self.distance, (self.away_frames - 1, 0))  # Before its first frame, the video is at distance 0.
        smallest_up_to_frame = stack_windows(padded, width=self.away_frames).min(axis=0)
        return _delay(smallest_up_to_frame, self.return_frames)  # The absence ends this long before the return does.

    def _select_absence(self, start: int) -> slice:
        """Return the frames of the absence before a return that begins at `start`."""
        return slice(start - self.away_frames, start)

    def _measure_drops(self, earlier_distance: Array) -> Array:
        """Return, for each frame, the fraction by which the distance has dropped from an earlier distance."""
        drops: Array = (earlier_distance - self.distance) / np.maximum(earlier_distance, self.scale.min_departure)
        return drops

    def _is_partial_return(self, start: int, peak: int, end: int) -> bool:
        """Return whether an incomplete drop from `start` to `end` is more than a chance resemblance to the opening."""
        # Skip the first `RETURN_SECONDS` of the video, which are always close to the opening.
        earlier_distances = self.distance[self.return_frames : start]
        is_closer = earlier_distances < self.distance[end]
        # Before a jump, also skip a calm opening. A gradual return may be an object that leaves a calm scene again.
        if self._is_single_jump(start, peak):
            is_closer = is_closer[is_closer.argmin() :]
        pixels_while_away = self.pixel_distance[self._select_absence(start)].min()
        pixel_drop = (pixels_while_away - self.pixel_distance[end]) / max(pixels_while_away, MIN_PIXEL_DEPARTURE)
        return bool(pixel_drop >= MIN_PIXEL_DROP and is_closer.mean() <= MAX_CLOSER_FRACTION)

    def _is_single_jump(self, start: int, peak: int) -> bool:
        """Return whether the peak is much faster than every other picture of the absence and the return."""
        speeds = self.speed[start - self.away_frames : peak + self.return_frames]
        other_speeds = speeds[speeds != self.speed[peak]]  # A repeated frame has the speed of the one that it repeats.
        return bool(self.speed[peak] >= ISOLATED_JUMP_RATIO * other_speeds.max(initial=0))

    def _is_visible(self, start: int, peak: int) -> bool:
        """Return whether a return is large enough to see, either as a jump at its peak or as a fade."""
        distance_before = self.pixel_distance[start - 1]
        closest_after_peak = self.pixel_distance[peak : peak + self.return_frames].min()
        fade = distance_before - closest_after_peak
        largest_step = self.speed[peak] - NOISE_FLOOR
        return bool(largest_step >= MIN_VISIBLE_STEP or fade >= MIN_VISIBLE_FADE)

    def _is_sudden(self, start: int, peak: int) -> bool:
        """Return whether a return that begins at `start` and is fastest at `peak` is too fast for natural motion."""
        absence = self._select_absence(start)
        peak_speed = self.speed[peak]

        keeps_usual_speed = peak_speed < MIN_SPEEDUP * np.median(self.speed[absence])
        if keeps_usual_speed:
            return False
        peak_ratio = float(peak_speed / self.speed[absence].max())
        if peak_ratio >= ISOLATED_JUMP_RATIO:
            return True

        # The peak is only moderately fast. It counts only if a moving camera or subject cannot explain it.
        if self._keeps_moving(absence, peak):
            return False
        if self.changed_fraction is None:  # an older result
            return peak_ratio >= MIN_PEAK_RATIO
        # A subject that moves back into place also lowers the distance. Exclude it: most of the view must have changed.
        changed_while_away = float(np.median(self.changed_fraction[absence]))
        return changed_while_away >= NEW_VIEW_FRACTION

    def _keeps_moving(self, absence: slice, peak: int) -> bool:
        """Return whether the video moves on after a return, like a camera that only passes its starting point.

        Either of two signs is enough:

        1. The view changes quickly both before and after the return.
        2. The motion in the second after the return is nearly as fast as the peak.
        """
        settled = peak + self.return_frames  # By this frame, the return is over.
        next_second = slice(settled, settled + 2 * self.return_frames)
        if self._changes_view_quickly(absence) and self._changes_view_quickly(next_second):
            return True
        later_speeds = self.speed[next_second]
        if len(later_speeds) == 0:
            return False
        upper_quartile = np.quantile(later_speeds, 0.75)
        return bool(self.speed[peak] < MIN_SLOWDOWN * upper_quartile)

    def _changes_view_quickly(self, frames: slice) -> bool:
        """Return whether the view changes as fast as the view from a driving car."""
        if self.thumbnail_difference is None or not len(self.thumbnail_difference[frames]):
            return False
        change_per_second = self.thumbnail_difference[frames].mean() * self.fps
        return bool(change_per_second >= TRAVEL_SPEED)
