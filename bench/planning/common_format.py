"""Suggest the options of `score` that give all videos the same resolution, frame rate and length.

Example:
    >>> suggest_format_options([VideoSpec(832, 480, 16.0, 81), VideoSpec(576, 320, 8.0, 43)])
    '--size 576x320 --rate 8 --frames 41'
    >>> suggest_format_options([VideoSpec(832, 480, 16.0, 80), VideoSpec(832, 480, 24.0, 120)])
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
"""A note appended to the options if `--rate` does not divide every frame rate."""

UNKNOWN_RATE_NOTE = " (some videos have no frame rate; give it in the fps column of a manifest)"
"""A note appended if `--rate` is needed but some frame rates are unknown. `--fps` would override the known ones too."""


def nearly_equal(first: float, second: float) -> bool:
    """Return whether two frame rates or durations are equal up to rounding."""
    return same_rate(first, second)


class VideoSpec(NamedTuple):
    """The resolution, frame rate (0 if unknown) and number of frames of a video."""

    width: int
    height: int
    rate: float
    frames: int

    @classmethod
    def of(cls, record: Record) -> VideoSpec:
        """Return the format in which a video was scored."""
        return cls(record.width, record.height, stated_rate(record), record.num_frames)

    def frames_at(self, rate: float) -> int:
        """Return the number of frames after resampling to `rate`. A higher frame rate adds no frames."""
        if not 0 < rate < self.rate:
            return self.frames
        return FrameSelector(self.rate, rate).count(self.frames)


def common_spec(external: Sequence[VideoSpec], generated: Sequence[VideoSpec] = ()) -> VideoSpec:
    """Return the format to which all videos can be converted.

    Args:
        external: The formats of the external videos.
        generated: The formats of the generated videos. Their resolution and frame rate cannot be changed.
    """
    candidates = generated or external
    smallest = min(candidates, key=lambda spec: spec.width * spec.height)
    rates = [spec.rate for spec in candidates if spec.rate]
    rate = min(rates, default=0.0)
    if rates and not generated:
        rate = common_rate(rates) or rate
    return VideoSpec(
        smallest.width, smallest.height, rate, min(spec.frames_at(rate) for spec in (*external, *generated))
    )


def suggest_format_options(external: Sequence[VideoSpec], generated: Sequence[VideoSpec] = ()) -> str:
    """Return the options that convert the external videos to the common format, or "" if they already have it."""
    if not external:
        return ""
    width, height, rate, frames = common_spec(external, generated)
    differs = {
        f"--size {width}x{height}": any((spec.width, spec.height) != (width, height) for spec in external),
        f"--rate {rate:.6g}": any(spec.rate and not nearly_equal(spec.rate, rate) for spec in external),
        f"--frames {frames}": any(spec.frames_at(rate) != frames for spec in external),
    }
    options = " ".join(option for option, needed in differs.items() if needed)
    if "--rate" in options and not all(spec.rate for spec in external):
        options += UNKNOWN_RATE_NOTE
    if rate and any(spec.rate > rate and frame_stride(spec.rate, rate) is None for spec in external):
        options += JUDDER_NOTE
    return options


def crop_warning(video: Record, reference: Record) -> str:
    """Return a warning if `--size` cropped a video and its reference differently, otherwise ""."""
    sizes = [record.source_size or (record.width, record.height) for record in (video, reference)]
    scales = [max(video.width / width, video.height / height) for width, height in sizes]
    overhangs = [abs(first * scales[0] - second * scales[1]) / 2 for first, second in zip(*sizes, strict=True)]
    if (video.width, video.height) != (reference.width, reference.height) or max(overhangs) <= ASPECT_TOLERANCE:
        return ""
    video_size, reference_size = (f"{width}x{height}" for width, height in sizes)
    return (
        f"its videos ({video_size}) and the reference ({reference_size}) have different aspect ratios, and --size "
        "crops rather than stretches. If one was stretched, as imageio does to reach a multiple of 16, the pixels are "
        "misaligned and the fidelity scores are too low. Save both at the same resolution (imageio: macro_block_size=1)"
    )
