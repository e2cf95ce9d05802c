"""Pool the videos of each model, and find the times and the periods at which a fault lines up.

A finding is both visible in many videos and significant. The significance level is divided among all tests of a report.
"""

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike, NDArray

from bench.analysis.model_events.coincidence import NO_FRAME, Coincidence, Positions, measure_coincidence, read_sizes
from bench.analysis.model_events.fault_kinds import BREAKS, FAULTS, Fault
from bench.analysis.model_events.model_videos import Video, VideoStack
from bench.analysis.model_events.periods import Period, find_period
from bench.analysis.model_events.signals import Matrix
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL

MIN_PROMPTS = 3
"""A model with fewer prompts is not tested."""

MIN_FRACTION = 0.5
MIN_BREAK_FRACTION = 0.25
"""A finding is visible in this fraction of the videos. A break is rarer by chance."""

FAINT_FRACTION = 0.6
"""A fault of this fraction of the visible size is evidence for a time or a period, but no finding by itself."""

CHANCE_RADIUS_SECONDS = 8.0
"""By chance, a fault could have happened this much earlier or later."""

SAME_EVENT_SECONDS = 1.0
"""Two kinds of faults that are this close have one cause."""

MAX_SUBDIVISIONS = 6
"""A fault that is barely visible may have been found at only one in so many joins."""

WIDTH_PENALTY = 0.1
"""The exponent that favors the narrower of two windows with similar sizes, because it gives the more exact time."""

SEPARATION_SECONDS = 0.4
"""Two events of one kind are at least this far apart."""


class Occurrence(NamedTuple):
    """A fault in one video: the key of its record, the first frame, and the size in the unit of `Fault.min_size`."""

    video: str
    frame: int
    size: float


@dataclass(frozen=True)
class ModelEvent:
    """A fault that a model shows at the same time, or with the same period, under different prompts.

    Attributes:
        method: The model.
        fault: The kind of fault.
        fps: The frame rate, or 0 if it is unknown.
        frames: The first frame of each occurrence.
        period: The interval in frames, or None for a single occurrence and for irregular joins.
        videos: The number of videos that show the fault.
        total: The number of videos that are long enough to show it.
        size: Its median size where it is visible, in the unit of `Fault.min_size`.
        width: The length in frames of the window in which it was measured.
        occurrences: Where each of the `videos` shows the fault, if only faintly.
    """

    method: str
    fault: Fault
    fps: float
    frames: tuple[int, ...]
    period: float | None
    videos: int
    total: int
    size: float = 1.0
    width: int = 1
    occurrences: tuple[Occurrence, ...] = ()


def pool_events(videos: Sequence[Video]) -> list[ModelEvent]:
    """Return the events of all models. The probability that any is due to chance is about `SIGNIFICANCE_LEVEL`."""
    groups = [group for group in group_videos(videos) if len({video.prompt for video in group}) >= MIN_PROMPTS]
    events = []
    for group in groups:
        stack = VideoStack.of(group)
        windows = stack.list_windows()
        found: list[ModelEvent] = []
        for fault, width in windows:
            search = _Search(stack, fault, width, SIGNIFICANCE_LEVEL / (len(groups) * len(windows)))
            found += [*search.test_seams(), *search.scan_frames()]
        events += _drop_explained(found, round(SAME_EVENT_SECONDS * stack.fps))
    return events


def find_seam_faults(video: Video) -> list[ModelEvent]:
    """Return the faults that a single video shows at half of its declared seams or more."""
    stack = VideoStack.of([video])
    found: list[ModelEvent] = []
    for fault, width in stack.list_windows():
        # One video has little evidence to spare, and the widths of one fault mostly agree. They count as one test.
        found += _Search(stack, fault, width, SIGNIFICANCE_LEVEL / len(FAULTS)).test_seams()
    return _drop_explained(found, round(SAME_EVENT_SECONDS * stack.fps))


def group_videos(videos: Sequence[Video]) -> list[list[Video]]:
    """Group videos by model and frame rate. Identical files count once, because a copy is no further evidence."""
    groups: dict[tuple[str, int], dict[str | int, Video]] = defaultdict(dict)
    for index, video in enumerate(videos):
        groups[video.method, round(video.fps)].setdefault(video.file_hash or index, video)
    return [list(group.values()) for group in groups.values()]


class _Search:
    """The search for one kind of fault, in windows of one width. Frames are the first frames of windows."""

    def __init__(self, stack: VideoStack, fault: Fault, width: int, level: float) -> None:
        self.stack = stack
        self.fault = fault
        self.width = width
        self.level = level
        self.min_prompts = min(2, len(stack.videos))
        self.min_fraction = MIN_BREAK_FRACTION if fault in BREAKS else MIN_FRACTION
        self.faint_size = FAINT_FRACTION * fault.min_size
        self.sizes = stack.measure(fault, width)
        self.num_windows = max(1, self.sizes.shape[1] // width)
        self.separation = width + round(SEPARATION_SECONDS * stack.fps)
        self.tolerance = max(1, width // 4)

    def test_seams(self) -> Iterator[ModelEvent]:
        """Yield the fault if it begins, is centered or ends at the declared seams."""
        seams = self.stack.seams
        if not seams.size or self.fault in BREAKS:
            return
        sizes = self.stack.hide_shared_openings(self.sizes)
        offsets = {self.width // 2} if self.fault.is_sudden else {-1, 0, self.width // 2, self.width}
        for offset in sorted(offsets):
            frames = np.where(seams == NO_FRAME, NO_FRAME, seams - offset)
            event = self._describe_if_visible(sizes, frames)
            if event and self._is_significant(sizes, frames, len(offsets)):
                intervals = np.diff(event.frames)
                is_regular = len(intervals) > 0 and np.ptp(intervals) <= 1
                yield replace(event, period=float(intervals.mean()) if is_regular else None)

    def scan_frames(self) -> Iterator[ModelEvent]:
        """Yield the fault at its period, if it has one, and at single times."""
        clear_frames = self._find_peaks(self.fault.min_size)
        if not len(clear_frames):
            return
        period = self._find_period(clear_frames)
        if period and (event := self._describe_if_visible(self.sizes, self._repeat(period.frames))):
            yield replace(event, period=period.length)
            clear_frames = clear_frames[~self._mark_on_period(clear_frames, period)]

        sizes = self.stack.hide_shared_openings(self.sizes)
        is_significant = [self._is_significant(sizes, self._repeat(frame), self.num_windows) for frame in clear_frames]
        frames = clear_frames[is_significant]
        # A periodic fault can be visible at only some of its joins, as when it grows over time.
        if period and (is_on_period := self._mark_on_period(frames, period)).any():
            if event := self._describe_if_visible(sizes, self._repeat(frames[is_on_period]), period):
                yield replace(event, period=period.length)
            frames = frames[~is_on_period]
        for frame in frames:
            if event := self._describe_if_visible(sizes, self._repeat(frame)):
                yield event

    def _find_peaks(self, min_size: float) -> Positions:
        """Return the frames at which the fault peaks, and has this size in enough videos."""
        counts = (self.sizes >= min_size).sum(axis=0)
        frames = np.flatnonzero(counts >= np.maximum(2, self.min_fraction * (~np.isnan(self.sizes)).sum(axis=0)))
        if not len(frames):
            return frames
        # The saturation keeps a single video with a large fault from choosing the frame.
        strengths = np.zeros(len(counts))
        sizes = np.fmax(0, self.sizes[:, frames])
        strengths[frames] = (sizes / (sizes + self.fault.min_size)).sum(axis=0)
        # Adjacent windows can have nearly the same size. Prefer the one that is centered on the fault.
        strengths += np.convolve(strengths, np.hanning(2 * self.width + 1))[self.width : -self.width] / self.width
        is_free = np.ones(len(counts), bool)
        peaks = []
        for frame in frames[np.argsort(-strengths[frames], kind="stable")]:
            if is_free[frame]:
                peaks.append(frame)
                is_free[max(0, frame - self.separation) : frame + self.separation + 1] = False
        return np.sort(peaks)

    def _find_period(self, clear_frames: Positions) -> Period | None:
        """Return a significant period. Faint peaks can fill the gaps between the clear ones, or have another cause."""
        for peaks in (clear_frames, self._find_peaks(self.faint_size)):
            period = find_period(peaks, self.sizes.shape[1], self.tolerance)
            if period is None:
                continue
            # Two occurrences define the period, and each further one may deviate from it.
            num_tests = self.num_windows**2 * (2 * self.tolerance + 1) ** (len(period.frames) - 2)
            if self._is_significant(self.sizes, self._repeat(period.frames), num_tests):
                return self._subdivide(period)
        return None

    def _subdivide(self, period: Period) -> Period:
        """Return the shortest fraction of a period at which the fault also recurs, with a comparable size."""
        size = self._measure(self.sizes, self._repeat(period.frames), self.faint_size).size
        max_parts = min(MAX_SUBDIVISIONS, int(period.length // self.separation))
        for num_parts in range(max_parts, 1, -1):
            length = period.length / num_parts
            between = [period.frames + round(part * length) for part in range(1, num_parts)]
            found = (self._measure(self.sizes, self._repeat(frames), FAINT_FRACTION * size) for frames in between)
            if all(each.log_p <= math.log(self.level) for each in found):
                return Period(length, np.union1d(period.frames, between))
        return period

    def _mark_on_period(self, frames: Positions, period: Period) -> NDArray[np.bool_]:
        is_near: NDArray[np.bool_] = np.abs(np.subtract.outer(frames, period.frames)).min(axis=1) <= self.tolerance
        return is_near

    def _repeat(self, frames: ArrayLike) -> Positions:
        return np.tile(frames, (len(self.sizes), 1))

    def _measure(self, sizes: Matrix, frames: Positions, min_size: float) -> Coincidence:
        radius = round(CHANCE_RADIUS_SECONDS * self.stack.fps)
        return measure_coincidence(sizes, frames, self.stack.prompts, min_size, radius)

    def _is_significant(self, sizes: Matrix, frames: Positions, num_tests: int) -> bool:
        """Return whether the visible faults, or the faint ones too, line up at these frames of each video."""
        thresholds = (self.fault.min_size, self.faint_size)
        max_log_p = math.log(self.level) - math.log(num_tests * len(thresholds))
        found = (self._measure(sizes, frames, threshold) for threshold in thresholds)
        return any(each.prompts >= self.min_prompts and each.log_p <= max_log_p for each in found)

    def _describe_if_visible(self, sizes: Matrix, frames: Positions, period: Period | None = None) -> ModelEvent | None:
        """Return the event at these frames of each video, if enough videos show it.

        If the frames are only some of a `period`, the event's occurrences include the others.
        """
        found = self._measure(sizes, frames, self.fault.min_size)
        if found.videos < max(1, self.min_fraction * found.total):
            return None
        longest = frames[(frames >= 0).sum(axis=1).argmax()]
        onset = self.fault.locate_onset(self.width)
        onsets = tuple(int(frame) + onset for frame in longest if frame >= 0)
        video = self.stack.videos[0]
        event = ModelEvent(
            video.method, self.fault, video.fps, onsets, None, found.videos, found.total, found.size, self.width
        )
        windows = frames if period is None else np.hstack([frames, self._repeat(self._omit_near(period, longest))])
        return replace(event, occurrences=tuple(self._list_occurrences(windows, found.affected)))

    def _omit_near(self, period: Period, frames: Positions) -> Positions:
        return period.frames[~self._mark_on_period(period.frames, period._replace(frames=frames))]

    def _list_occurrences(self, windows: Positions, rows: Sequence[int]) -> Iterator[Occurrence]:
        """Yield the windows in which some videos show the fault. A sudden fault is located within its window."""
        sizes = read_sizes(self.sizes, windows)
        for row in rows:
            is_shown = sizes[row] >= self.faint_size
            for start, size in sorted(zip(windows[row, is_shown].tolist(), sizes[row, is_shown].tolist(), strict=True)):
                within = self._sizes_by_frame[row, start : start + self.width] if self.fault.is_sudden else [0]
                yield Occurrence(self.stack.videos[row].key, start + int(np.nanargmax(within)), size)

    @cached_property
    def _sizes_by_frame(self) -> Matrix:
        return self.fault.measure(self.stack.signals, 1, self.stack.fps)


def _drop_explained(events: Sequence[ModelEvent], distance: int) -> list[ModelEvent]:
    """Return one event for each cause. An event is explained if half of its occurrences are near those of others."""

    def rank(event: ModelEvent) -> tuple[bool, bool, int, float]:
        is_single = event.period is None and len(event.frames) == 1
        strength = event.videos * event.size / event.fault.min_size / event.width**WIDTH_PENALTY
        return event.fault not in BREAKS, is_single, event.fault.precedence, -strength

    kept: list[ModelEvent] = []
    for event in sorted(events, key=rank):
        is_explained = np.zeros(len(event.frames), bool)
        for other in kept:
            delays = np.subtract.outer(event.frames, other.frames)
            is_explained |= ((delays >= -event.width - distance) & (delays <= other.width + distance)).any(axis=1)
        if is_explained.mean() < 0.5:
            kept.append(event)
    return kept
