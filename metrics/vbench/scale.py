"""VBench's final scale: min-max normalization of each dimension with fixed bounds.

Example:
    >>> round(final_scale("subject_consistency", 0.95), 4), final_scale("imaging_quality", 66.5)
    (0.9414, 0.665)

Source: VBench 45e79ec, `scripts/constant.py:30-80`.
"""

from collections.abc import Mapping
from types import MappingProxyType

from metrics.registry import GROUPS
from metrics.vbench.dimensions import DIMENSIONS

RANGES: Mapping[str, tuple[float, float]] = MappingProxyType(
    {
        column: DIMENSIONS["temporal_flickering" if column == "flickering" else column]
        for column in (*GROUPS["vbench"], "appearance_style", "overall_consistency")
    }
    | {"imaging_quality": (0.0, 100.0)}  # VBench first divides by 100 and then uses the range 0..1
)
"""Normalization bounds of each supported dimension, in the unit of its column."""


def final_scale(column: str, mean: float) -> float:
    """Normalize a column's mean over videos as (mean - low) / (high - low). As in VBench, it is not clamped.

    For the dynamic degree, pass VBench's definition: the fraction of videos whose `dynamic` part is true.
    """
    low, high = RANGES[column]
    return (mean - low) / (high - low)
