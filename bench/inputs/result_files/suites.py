"""Tell apart the suites that write VBench's result format. Only VBench and VBench-Long have a protocol here.

Example:
    >>> identify_suite("subject_consistency", is_long=False, is_image_to_video=True)
    'VBench-I2V'
    >>> identify_suite("Camera_Motion", is_long=False, is_image_to_video=False)
    'VBench-2.0'

Source: VBench 45e79ec, `vbench2_beta_i2v/__init__.py` and `VBench-2.0/vbench2/__init__.py`, for the dimensions.
"""

import re

from bench.store.records import StoredScore
from metrics.vbench.dimensions import DIMENSIONS, QUALITY

VBENCH = "VBench"
VBENCH_LONG = "VBench-Long"
VBENCH_I2V = "VBench-I2V"
VBENCH_2 = "VBench-2.0"
HELIOS = "HeliosBench"
UNKNOWN_SUITE = "an unknown suite"

OTHER_SUITES = (VBENCH_I2V, VBENCH_2, UNKNOWN_SUITE)
"""The suites whose scores stay out of every protocol's table, and out of `--export vbench`."""

I2V_CONSISTENCIES = ("i2v_subject", "i2v_background")
I2V_CAMERA_MOTION = "camera_motion"
I2V_DIMENSIONS = (*I2V_CONSISTENCIES, I2V_CAMERA_MOTION, *QUALITY)

VBENCH_2_DIMENSIONS = (
    "Human_Anatomy", "Human_Identity", "Human_Clothes", "Diversity", "Composition", "Dynamic_Spatial_Relationship",
    "Dynamic_Attribute", "Motion_Order_Understanding", "Human_Interaction", "Complex_Landscape", "Complex_Plot",
    "Camera_Motion", "Motion_Rationality", "Instance_Preservation", "Mechanics", "Thermotics", "Material",
    "Multi-View_Consistency",
)  # fmt: skip


def normalize_dimension(name: str) -> str:
    """Return the column name for a key of a result file."""
    return re.sub(r"[^a-z0-9]+", "_", name.lower())[:64]


def identify_suite(name: str, *, is_long: bool, is_image_to_video: bool) -> str:
    """Return the suite of a key in a result file, given the format of the whole file."""
    if name in VBENCH_2_DIMENSIONS:
        return VBENCH_2
    dimension = normalize_dimension(name)
    if is_image_to_video and dimension in I2V_DIMENSIONS:
        return VBENCH_I2V
    if dimension in DIMENSIONS:
        return VBENCH_LONG if is_long else VBENCH
    return UNKNOWN_SUITE


def get_suite(score: StoredScore | None) -> str:
    """Return the suite from which a score was imported, or "" if it was not imported."""
    return "" if score is None else str(score.settings.get("imported", ""))
