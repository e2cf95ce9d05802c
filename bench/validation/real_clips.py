"""The model-labelled jumps in the clips that `bench.validation.breaks` uses.

Clips are identified by file name. Unlisted clips have no jump in their first 240 frames.

Example:
    >>> is_labelled_break("bikes_cuts_250f.mp4", "cut", frame=77, tolerance=12)
    True
    >>> is_labelled_break("bikes_cuts_250f.mp4", "colour", frame=77, tolerance=12)
    False
"""

from collections.abc import Mapping
from types import MappingProxyType

from metrics.failures.break_types import Kind

JUMPS: Mapping[str, tuple[int, ...]] = MappingProxyType(
    {
        "bikes_cuts_250f.mp4": (30, 76, 137, 187),
        "genlvideo_car_isolated_32f.gif": (16,),
        "genlvideo_horse_isolated_32f.gif": (16,),
        "nasa_13013_multistream.mp4": (127, 202),
        "seine_long_panda_swing_100f.mp4": (30, 44, 58, 72, 86),
    }
)
"""The first frame after each jump, by clip."""


def is_labelled_break(clip: str, kind: Kind, frame: int, tolerance: int) -> bool:
    """Return whether a detected break matches a labelled jump within `tolerance` frames."""
    return kind in ("cut", "seam", "flash") and any(abs(frame - jump) <= tolerance for jump in JUMPS.get(clip, ()))
