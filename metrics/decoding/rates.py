"""Comparison of frame rates, and selection of the frames that represent a video at a lower frame rate.

Example:
    >>> same_rate(23.976, 24), same_rate(25, 24), same_rate(with_rounding(25, GIF_STEP), 24)
    (True, False, True)
    >>> selector = FrameSelector(fps=24, rate=16)
    >>> [index for index in range(9) if selector.keeps(index / 24)]
    [0, 2, 3, 5, 6, 8]
"""

import math
from collections.abc import Collection
from types import MappingProxyType

RATE_TOLERANCE = 0.01
"""Relative difference below which two frame rates are equal, such as 23.976 and 24."""

GIF_STEP = 10.0
"""Precision of a GIF's frame delays, in milliseconds."""

MILLISECOND_STEP = 1.0
"""Precision of a WebP's frame delays, in milliseconds. Most APNG writers use it too."""

DELAY_STEPS = MappingProxyType(
    {"gif": GIF_STEP, "webp": MILLISECOND_STEP, "png": MILLISECOND_STEP, "apng": MILLISECOND_STEP}
)
"""Precision of the frame delays by file extension."""

TIME_TOLERANCE = 0.001
"""Seconds by which a timestamp may be off. Matroska rounds timestamps to milliseconds."""

LOWEST_COMMON_RATE = 4.0
"""Lowest frame rate worth resampling to. Below it, consecutive frames are too far apart for optical flow."""


class RoundedRate(float):
    """A frame rate derived from a frame delay that the file format rounds. A GIF stores 24 fps as 40 ms, or 25 fps.

    Attributes:
        step: Precision of the delay, in milliseconds.
    """

    step: float

    def may_stand_for(self, rate: float) -> bool:
        """Return whether rounding or truncating the delay of `rate` can give this rate."""
        lost_ms = round(1000 / rate - 1000 / self, 3)  # The true delay minus the stored one.
        is_rounded = abs(lost_ms) <= max(self.step / 2, MILLISECOND_STEP)
        is_truncated = 0 <= lost_ms < self.step
        return is_rounded or is_truncated


def with_rounding(fps: float, step: float) -> float:
    """Return `fps` as a `RoundedRate` if its frame delay is a multiple of `step` milliseconds, otherwise unchanged.

    Some writers alternate between delays (40, 40, 50 ms) to keep the average rate. That average is not rounded.
    """
    if not fps or not step or abs(math.remainder(1000 / fps, step)) > 1e-3:
        return fps
    rounded = RoundedRate(fps)
    rounded.step = step
    return rounded


def same_rate(first: float, second: float) -> bool:
    """Return whether two frame rates are equal, up to `RATE_TOLERANCE` and the rounding of frame delays."""
    if abs(first - second) <= RATE_TOLERANCE * max(first, second):
        return True
    if not first or not second:
        return False
    orders = ((first, second), (second, first))
    return any(isinstance(rate, RoundedRate) and rate.may_stand_for(other) for rate, other in orders)


def frame_stride(fps: float, rate: float) -> int | None:
    """Return N if keeping every N-th frame turns `fps` into `rate`, or None if there is no such whole number."""
    if same_rate(fps, rate):
        return 1
    stride = round(fps / rate)
    return stride if stride > 1 and same_rate(fps, stride * rate) else None


def common_rate(rates: Collection[float]) -> float | None:
    """Return the highest frame rate that divides all `rates`, or None if it is below `LOWEST_COMMON_RATE`.

    The lowest of the rates always qualifies if it divides the others.

    Example:
        >>> common_rate([16, 24]), common_rate([2, 24]), common_rate([24, 25])
        (8.0, 2.0, None)
    """
    exact = [rate for rate in rates if not isinstance(rate, RoundedRate)] or rates
    lowest = min(LOWEST_COMMON_RATE, *rates) * (1 - RATE_TOLERANCE)
    candidates: set[float] = set()
    for rate in exact:
        # The first result below `lowest` may still equal a rounded rate: a GIF stores 3.9 fps as 4 fps.
        last_stride = int(rate / lowest) + 1
        candidates.update(rate / stride for stride in range(1, last_stride + 1))
    divisors = [
        candidate
        for candidate in candidates
        if (candidate >= lowest or same_rate(min(rates), candidate))
        and all(frame_stride(rate, candidate) for rate in rates)
    ]
    return max(divisors, default=None)


class FrameSelector:
    """A selector of the frame nearest to each tick of a lower frame rate. No frame is selected twice.

    The ticks are the frame times of the target rate: 0, 1 / rate, 2 / rate, and so on.

    If `fps` is a multiple of `rate` up to rounding, the video's clock is corrected to that multiple. The selected
    frames are then evenly spaced, however long the video is.

    Args:
        fps: Frame rate of the video.
        rate: Target frame rate.
    """

    def __init__(self, fps: float, rate: float) -> None:
        self._fps = fps
        self._stride = frame_stride(fps, rate)
        self._ticks_per_second = fps / self._stride if self._stride else rate
        # A tick halfway between two frames goes to the later frame, also if the timestamps are rounded.
        self._reach = max(0.5 / fps - TIME_TOLERANCE, 0.25 / fps)
        self._next_tick = 0

    def keeps(self, seconds: float) -> bool:
        """Return whether to keep the frame shown at this time. Call it once per frame, in display order."""
        if self._stride == 1:
            return True
        last_tick = math.floor((seconds + self._reach) * self._ticks_per_second)
        if last_tick < self._next_tick:
            return False
        self._next_tick = last_tick + 1
        return True

    def count(self, num_frames: int) -> int:
        """Return how many of `num_frames` evenly spaced frames are kept."""
        if self._stride == 1 or not num_frames:
            return num_frames
        last_frame = (num_frames - 1) / self._fps
        return min(num_frames, math.floor((last_frame + self._reach) * self._ticks_per_second) + 1)
