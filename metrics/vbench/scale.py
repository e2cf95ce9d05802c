"""VBench's final scale: scores stretched to 0..1 between constants.

Example:
    >>> round(final_scale("subject_consistency", 0.95), 4), final_scale("imaging_quality", 66.5)
    (0.9414, 0.665)

Source: VBench 45e79ec, `scripts/constant.py:30-80`.
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

from metrics.registry import GROUPS
from metrics.vbench.totals import DIMENSIONS

__all__ = ["RANGES", "final_scale"]

RANGES: Mapping[str, tuple[float, float]] = MappingProxyType(
    {
        column: DIMENSIONS["temporal_flickering" if column == "flickering" else column]
        for column in (*GROUPS["vbench"], "appearance_style", "overall_consistency")
    }
    | {"imaging_quality": (0.0, 100.0)}  # VBench divides by 100 before, and scales by 0..1
)
"""Lowest and highest value of every dimension that is offered here, in the unit of its column."""


def final_scale(column: str, mean: float) -> float:
    """Returns a column's mean over videos on VBench's final scale, (mean - low) / (high - low); not clamped, as there.

    The dynamic degree must be VBench's, the share of videos whose part `dynamic` is true.
    """
    low, high = RANGES[column]
    return (mean - low) / (high - low)
