"""The options of `score` that bring videos of different make to one size, rate and length; plan and report name them.

Example:
    >>> options_that_make_alike([Make(832, 480, 16.0, 81), Make(576, 320, 8.0, 43)])
    '--size 576x320 --rate 8 --frames 40'
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from bench.store.external import stated_rate
from bench.store.records import Record

SAME = 0.01
"""Relative difference below which two frame rates or lengths are one: 23.976 and 24 are a tenth of that apart."""

RATE_UNKNOWN = " (with a manifest whose column fps has the rate of those that state none)"
"""Behind options with `--rate`, which needs the rate of every video; `--fps` would replace that of the others, too."""


def close(one: float, other: float) -> bool:
    """Returns whether two rates or lengths are one."""
    return abs(one - other) <= SAME * max(one, other)


class Make(NamedTuple):
    """Size, frames a second (0 where unknown) and number of the frames of a video."""

    width: int
    height: int
    rate: float
    frames: int

    @classmethod
    def of(cls, record: Record) -> Make:
        """Returns the make of a video as it was scored."""
        return cls(record.width, record.height, stated_rate(record), record.num_frames)

    def frames_at(self, rate: float) -> int:
        """Returns how many frames are left at a rate; a higher one makes up none."""
        slower = rate and self.rate > rate and not close(self.rate, rate)
        return int(self.frames * rate / self.rate + SAME) if slower else self.frames


def common_make(given: Sequence[Make], made: Sequence[Make] = ()) -> Make:
    """Returns the make that all videos can have; those that methods `made` here keep their size and rate."""
    measure = made or given
    smallest = min(measure, key=lambda make: make.width * make.height)
    rate = min((make.rate for make in measure if make.rate), default=0.0)
    return Make(smallest.width, smallest.height, rate, min(make.frames_at(rate) for make in (*given, *made)))


def options_that_make_alike(given: Sequence[Make], made: Sequence[Make] = ()) -> str:
    """Returns the options that give the `given` videos the common make; empty where they have it."""
    if not given:
        return ""
    width, height, rate, frames = common_make(given, made)
    differs = {
        f"--size {width}x{height}": any((make.width, make.height) != (width, height) for make in given),
        f"--rate {rate:.6g}": any(make.rate and not close(make.rate, rate) for make in given),
        f"--frames {frames}": any(make.frames_at(rate) != frames for make in given),
    }
    options = " ".join(option for option, needed in differs.items() if needed)
    return options + RATE_UNKNOWN * ("--rate" in options and not all(make.rate for make in given))
