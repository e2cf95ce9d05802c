"""Find resets: sudden returns to the opening of a video, also known as sink collapse.

The distance to the opening drops within a few frames, after it has been large for a while. Natural motion can also
lower that distance, as in an orbit or when a person leaves a room. So the return must also be faster than the motion
around it. The thresholds were chosen on resets of LongLive and HunyuanVideo, with camera footage as a control.

At 10 fps, a return that ends at frame 104 is judged by these frames:

    80 to 99      the absence, in which the video is far from its opening (`AWAY_SECONDS`)
    100 to 104    the return, from `start` to `end` (`RETURN_SECONDS`); its fastest frame is the `peak`
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from metrics.continuity.replays import TRAVEL_SPEED
from metrics.failures.encoding import mark_repeated_frames
from metrics.failures.findings import RESET, Array, Finding, SeriesByMetric, read_series
from metrics.failures.jumps import read_differences
from metrics.failures.steps import ISOLATED_JUMP_RATIO, NOISE_FLOOR
from metrics.failures.windows import stack_windows
from metrics.packed_series import has_values


class DistanceScale(NamedTuple):
    """A series of `collapse` that measures the distance to the opening, with its thresholds.

    Attributes:
        name: The name of the series.
        min_departure: A drop is measured relative to at least this distance, so that tiny movements do not count.
        min_drop: The fraction of the distance that a reset undoes.
    """

    name: str
    min_departure: float
    min_drop: float


SCALES = (DistanceScale("opening_distance", 0.2, 0.42), DistanceScale("distance", 10.0, 0.35))
"""In order of preference. Releases up to 0.6.0 stored only `distance`, which also responds to brightness."""

RETURN_SECONDS = 0.5
"""The time within which the distance drops."""

AWAY_SECONDS = 2.0
"""The time for which the video was away before. This spares an object that briefly passes in front of the lens."""

FULL_DROP = 0.75
"""A return that undoes this fraction of the distance is complete."""

MAX_CLOSER_FRACTION = 0.15
"""After a partial return, at most this fraction of the earlier frames were closer to the opening."""

MIN_PIXEL_DROP = 0.25
"""A partial return also undoes this fraction of the distance in gray levels. A merely similar layout does not."""

MIN_PIXEL_DEPARTURE = 20.0
"""That fraction is measured relative to at least this many gray levels."""

MIN_SLOWDOWN = 1.6
"""A reset that does not stand out is still this much faster than the motion a second later. A camera keeps moving."""

MIN_VISIBLE_STEP = 10.0
"""A return is a visible jump if one frame changes by this many gray levels. A swinging leaf changes less."""

MIN_VISIBLE_FADE = 30.0
"""A return is a visible fade if the distance to the opening drops by this many gray levels."""

NEW_VIEW_FRACTION = 0.8
"""If this fraction of the image has changed, the video has left its opening view, and not only moved its subject."""

MIN_SPEEDUP = 1.4
"""A reset's largest frame difference is at least this many times the median before it. An orbit keeps its speed."""

MIN_PEAK_RATIO = 1.15
"""If the changed fraction is unknown, that difference must also exceed the largest one before it by this factor."""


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
    """Yield every reset, at the frame with its largest change."""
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
        yield Finding(frame, RESET, drop / scale.min_drop, "collapse", 100 * drop, "% of the way back", "reset")


class _Return(NamedTuple):
    """A return to the opening: the frame with its largest change, and the fraction of the distance that it undoes."""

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
    """Return each frame's difference from the previous picture. A repeated frame keeps the value of its picture."""
    is_repeated = mark_repeated_frames({"difference": difference}, fps)
    # Replace each repeat by the latest pair that is not one. If pairs 2 and 3 repeat, this gives 0, 1, 1, 1, 4.
    pairs = np.arange(len(difference))
    source_pairs = np.maximum.accumulate(np.where(is_repeated, 0, pairs))
    by_frame = np.concatenate([difference[:1], difference[source_pairs]])  # Frame 0 borrows the first pair's value.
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
        drops = self._measure_drops(before=self._measure_distance_while_away())
        for end in np.flatnonzero(drops >= self.scale.min_drop).tolist():
            start = end - self.return_frames + 1
            peak = start + int(self.speed[start : end + 1].argmax())  # the fastest frame of the return
            is_return = drops[end] >= FULL_DROP or self._is_partial_return(start, end)
            if is_return and self._is_visible(start, peak) and self._is_sudden(start, peak):
                yield _Return(peak, float(drops[end]))

    def find_jumps_back(self) -> Iterator[_Return]:
        """Yield the complete returns within one frame, which need no long absence.

        The jump must exceed all motion since the video left. Otherwise it is the end of a flash or an occlusion.
        """
        drops = self._measure_drops(before=_delay(self.distance, num_frames=1))
        for frame in np.flatnonzero(drops >= FULL_DROP).tolist():
            fastest_while_away = self.speed[self._find_departure(frame) : frame].max()
            if self.speed[frame] >= ISOLATED_JUMP_RATIO * fastest_while_away:
                yield _Return(frame, float(drops[frame]))

    def _find_departure(self, jump: int) -> int:
        """Return the frame at which the video left its opening, at most `AWAY_SECONDS` before it jumps back.

        That is the last frame with at most half of the distance from which the video jumps.
        """
        distance_before_jump = self.distance[jump - 1]
        close_frames = np.flatnonzero(self.distance[:jump] <= distance_before_jump / 2)
        return int(max(jump - self.away_frames, close_frames.max(initial=0)))

    def _measure_distance_while_away(self) -> Array:
        """Return, for each frame, the smallest distance during the absence before a return that would end there."""
        padded = np.pad(self.distance, (self.away_frames - 1, 0))  # Before its first frame, the video is at distance 0.
        smallest_up_to_frame = stack_windows(padded, width=self.away_frames).min(axis=0)
        return _delay(smallest_up_to_frame, self.return_frames)  # The absence ends where the return begins.

    def _select_absence(self, start: int) -> slice:
        """Return the frames of the absence before a return that begins at `start`."""
        return slice(start - self.away_frames, start)

    def _measure_drops(self, before: Array) -> Array:
        """Return, for each frame, the fraction by which the distance has dropped from an earlier distance."""
        drops: Array = (before - self.distance) / np.maximum(before, self.scale.min_departure)
        return drops

    def _is_partial_return(self, start: int, end: int) -> bool:
        """Return whether an incomplete drop from `start` to `end` is more than a chance resemblance to the opening."""
        earlier_distances = self.distance[self.return_frames : start]  # without the opening itself
        closer_fraction = np.mean(earlier_distances < self.distance[end])
        pixels_while_away = self.pixel_distance[self._select_absence(start)].min()
        pixel_drop = (pixels_while_away - self.pixel_distance[end]) / max(pixels_while_away, MIN_PIXEL_DEPARTURE)
        return bool(pixel_drop >= MIN_PIXEL_DROP and closer_fraction <= MAX_CLOSER_FRACTION)

    def _is_visible(self, start: int, peak: int) -> bool:
        """Return whether a return that begins at `start` and is fastest at `peak` is a jump or a fade, not a twitch."""
        distance_before = self.pixel_distance[start - 1]
        closest_after_peak = self.pixel_distance[peak : peak + self.return_frames].min()
        fade = distance_before - closest_after_peak
        largest_step = self.speed[peak] - NOISE_FLOOR
        return bool(largest_step >= MIN_VISIBLE_STEP or fade >= MIN_VISIBLE_FADE)

    def _is_sudden(self, start: int, peak: int) -> bool:
        """Return whether a return that begins at `start` and is fastest at `peak` is too fast for natural motion."""
        before = self._select_absence(start)
        peak_speed = self.speed[peak]

        keeps_usual_speed = peak_speed < MIN_SPEEDUP * np.median(self.speed[before])
        if keeps_usual_speed:
            return False
        peak_ratio = float(peak_speed / self.speed[before].max())
        if peak_ratio >= ISOLATED_JUMP_RATIO:
            return True

        # The return is fast, but no isolated jump. It counts only if a moving camera or subject cannot explain it.
        if self._keeps_moving(before, peak):
            return False
        if self.changed_fraction is None:
            return peak_ratio >= MIN_PEAK_RATIO
        changed_while_away = float(np.median(self.changed_fraction[before]))
        return changed_while_away >= NEW_VIEW_FRACTION

    def _keeps_moving(self, before: slice, peak: int) -> bool:
        """Return whether the video moves on after a return, as a camera does that only passes its starting point."""
        settled = peak + self.return_frames  # By this frame, the return is over.
        next_second = slice(settled, settled + 2 * self.return_frames)
        if self._travels(before) and self._travels(next_second):
            return True
        later_speeds = self.speed[next_second]
        if len(later_speeds) == 0:
            return False
        upper_quartile = np.quantile(later_speeds, 0.75)
        return bool(self.speed[peak] < MIN_SLOWDOWN * upper_quartile)

    def _travels(self, frames: slice) -> bool:
        """Return whether the view changes as fast as that of a driving camera, which may pass its starting point."""
        if self.thumbnail_difference is None or not len(self.thumbnail_difference[frames]):
            return False
        change_per_second = self.thumbnail_difference[frames].mean() * self.fps
        return bool(change_per_second >= TRAVEL_SPEED)
