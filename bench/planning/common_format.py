"""The options of `score` that bring videos of different make to one size, rate and length; plan and report name them.

Example:
    >>> options_that_make_alike([Make(832, 480, 16.0, 81), Make(576, 320, 8.0, 43)])
    '--size 576x320 --rate 8 --frames 41'
    >>> options_that_make_alike([Make(832, 480, 16.0, 80), Make(832, 480, 24.0, 120)])
    '--rate 8'
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from bench.store.external_videos import stated_rate
from bench.store.records import Record
from metrics.decoding.rates import FrameSelector, common_rate, frame_stride, same_rate

ASPECT_TOLERANCE = 0.5
"""Pixels by which the crops of two videos may differ at the border and still count as aligned."""

JUDDER_NOTE = (
    " (the frame rates have no usable common divisor, so some videos will judder, which raises motion metrics)"
)
"""Follows options whose `--rate` does not divide every frame rate."""

UNKNOWN_RATE_NOTE = " (with a manifest whose column fps has the rate of those that state none)"
"""Behind options with `--rate`, which needs the rate of every video; `--fps` would replace that of the others, too."""


def nearly_equal(one: float, other: float) -> bool:
    """Returns whether two rates or lengths are one."""
    return same_rate(one, other)


class VideoSpec(NamedTuple):
    """Size, frames a second (0 where unknown) and number of the frames of a video."""

    width: int
    height: int
    rate: float
    frames: int

    @classmethod
    def of(cls, record: Record) -> VideoSpec:
        """Returns the make of a video as it was scored."""
        return cls(record.width, record.height, stated_rate(record), record.num_frames)

    def frames_at(self, rate: float) -> int:
        """Returns how many frames are left at a rate; a higher one makes up none."""
        if not 0 < rate < self.rate:
            return self.frames
        return FrameSelector(self.rate, rate).count(self.frames)


def common_spec(given: Sequence[VideoSpec], made: Sequence[VideoSpec] = ()) -> VideoSpec:
    """Returns the make that all videos can have; those that methods `made` here keep their size and rate."""
    measure = made or given
    smallest = min(measure, key=lambda make: make.width * make.height)
    rates = [make.rate for make in measure if make.rate]
    rate = min(rates, default=0.0)
    if rates and not made:
        rate = common_rate(rates) or rate
    return VideoSpec(smallest.width, smallest.height, rate, min(make.frames_at(rate) for make in (*given, *made)))


def suggest_format_options(given: Sequence[VideoSpec], made: Sequence[VideoSpec] = ()) -> str:
    """Returns the options that give the `given` videos the common make; empty where they have it."""
    if not given:
        return ""
    width, height, rate, frames = common_spec(given, made)
    differs = {
        f"--size {width}x{height}": any((make.width, make.height) != (width, height) for make in given),
        f"--rate {rate:.6g}": any(make.rate and not nearly_equal(make.rate, rate) for make in given),
        f"--frames {frames}": any(make.frames_at(rate) != frames for make in given),
    }
    options = " ".join(option for option, needed in differs.items() if needed)
    if "--rate" in options and not all(make.rate for make in given):
        options += UNKNOWN_RATE_NOTE
    if rate and any(make.rate > rate and frame_stride(make.rate, rate) is None for make in given):
        options += JUDDER_NOTE
    return options


def crop_warning(video: Record, reference: Record) -> str:
    """Return a warning if `--size` cropped a video and its reference differently, otherwise ""."""
    sizes = [record.source_size or (record.width, record.height) for record in (video, reference)]
    scales = [max(video.width / width, video.height / height) for width, height in sizes]
    overhangs = [abs(first * scales[0] - second * scales[1]) / 2 for first, second in zip(*sizes, strict=True)]
    if (video.width, video.height) != (reference.width, reference.height) or max(overhangs) <= ASPECT_TOLERANCE:
        return ""
    own, other = (f"{width}x{height}" for width, height in sizes)
    return (
        f"its videos ({own}) and the reference ({other}) have different aspect ratios, and --size crops rather than "
        "stretches. If one was stretched, as imageio does to reach a multiple of 16, the pixels are misaligned and "
        "the fidelity scores are too low. Save both at the same resolution (imageio: macro_block_size=1)"
    )
