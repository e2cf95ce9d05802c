"""VBench's 16 dimensions, and its weighted totals: the Quality Score, the Semantic Score and the VBench-Long total.

Example:
    >>> round(build_total_formula("quality", QUALITY).of(dict.fromkeys(DIMENSIONS, 0.9)), 4)
    0.8297

Source: VBench 45e79ec, `scripts/constant.py:32-119` and `scripts/cal_final_score.py`, which counts a missing dimension
as 0. The total of six dimensions is not in VBench's code, but papers report it (arXiv:2512.04678, section 4.1).
"""

from collections.abc import Mapping
from types import MappingProxyType

from metrics.aggregation.totals import Formula

DYNAMIC_DEGREE = "dynamic_degree"
"""The dimension, and the metric, whose series shows which clips move."""

DIMENSIONS: Mapping[str, tuple[float, float]] = MappingProxyType(
    {
        "subject_consistency": (0.1462, 1.0),
        "background_consistency": (0.2615, 1.0),
        "temporal_flickering": (0.6293, 1.0),
        "motion_smoothness": (0.706, 0.9975),
        "dynamic_degree": (0.0, 1.0),
        "aesthetic_quality": (0.0, 1.0),
        "imaging_quality": (0.0, 1.0),
        "object_class": (0.0, 1.0),
        "multiple_objects": (0.0, 1.0),
        "human_action": (0.0, 1.0),
        "color": (0.0, 1.0),
        "spatial_relationship": (0.0, 1.0),
        "scene": (0.0, 0.8222),
        "appearance_style": (0.0009, 0.2855),
        "temporal_style": (0.0, 0.364),
        "overall_consistency": (0.0, 0.364),
    }
)
"""Normalization bounds of each dimension. The first seven are quality dimensions, and the rest are semantic.

Values are fractions: imaging quality is divided by 100, and dynamic degree is the fraction of dynamic videos.
"""

QUALITY = tuple(DIMENSIONS)[:7]
"""Dimensions of the Quality Score."""

SEMANTIC = tuple(DIMENSIONS)[7:]
"""Dimensions of the Semantic Score."""

LONG = tuple(name for name in QUALITY if name != "temporal_flickering")
"""Dimensions that VBench-Long offers for any prompt."""


def build_total_formula(name: str, dimensions: tuple[str, ...], full: float = 1.0) -> Formula:
    """Build a weighted mean of normalized dimensions. As in VBench, the dynamic degree has half the weight."""
    weights = {dimension: 0.5 if dimension == "dynamic_degree" else 1.0 for dimension in dimensions}
    ranges = {dimension: (full * low, full * high) for dimension, (low, high) in DIMENSIONS.items()}
    return Formula(name, weights, ranges={dimension: ranges[dimension] for dimension in dimensions}, full=full)
