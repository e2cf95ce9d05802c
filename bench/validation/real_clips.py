"""What breaks in the real and generated clips of `bench.validation.breaks`, as seen by eye.

Clips go by their file names. Those that are not named here show no break in their first 240 frames.

Example:
    >>> is_known("bikes_cuts_250f.mp4", "cut", frame=77, slack=12), is_known("bikes_cuts_250f.mp4", "colour", 77, 12)
    (True, False)
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

from bench.analysis.temporal.breaks import Kind

JUMPS: Mapping[str, tuple[int, ...]] = MappingProxyType(
    {
        "bikes_cuts_250f.mp4": (30, 76, 137, 187),
        "genlvideo_car_isolated_32f.gif": (16,),
        "genlvideo_horse_isolated_32f.gif": (16,),
        "nasa_13013_multistream.mp4": (127, 202),
        "seine_long_panda_swing_100f.mp4": (30, 44, 58, 72, 86),
    }
)
"""First frames of other pictures."""

DRIFTS: Mapping[str, frozenset[Kind]] = MappingProxyType(
    {
        "matrixgame_forest_117f.mp4": frozenset({"exposure", "colour"}),
        "seine_long_beach_58f.mp4": frozenset({"colour"}),
    }
)
"""Kinds of slow changes, whose first frame no eye can tell."""


def is_labelled_break(clip: str, kind: Kind, frame: int, slack: int) -> bool:
    """Returns whether a clip breaks in this way, jumps no more than some frames away."""
    if kind in DRIFTS.get(clip, ()):
        return True
    return kind in ("cut", "seam", "flash") and any(abs(frame - jump) <= slack for jump in JUMPS.get(clip, ()))
