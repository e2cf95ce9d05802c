"""Measure how the image statistics of a video move away from its beginning.

Three rules separate degradation from intended change. The step at a cut to a new, ordinary-looking scene is removed.
Changes count less once the camera or the subject has moved. A running median removes flashes.
"""

from __future__ import annotations

from dataclasses import dataclass
from types import MappingProxyType

import numpy as np
from numpy.typing import NDArray

from metrics.features.base import Arrays
from metrics.stability.image_statistics import STATISTICS
from metrics.stability.layout import layout_vectors
from metrics.stability.sampling import running_median

Curve = NDArray[np.float64]
"""One value per sample."""

REFERENCE_SAMPLES = 2
"""Number of samples that represent the beginning of the video."""

MOTION_DISCOUNT = 0.7
"""Changes are divided by 1 + this value where the layout no longer resembles the beginning."""

CONTENT_VARIATION = MappingProxyType(
    {
        "lightness": 4.0,
        "green_red": 2.3,
        "blue_yellow": 2.5,
        "chroma": 2.2,
        "contrast": 0.09,
        "color_spread": 0.14,
        "edges": 0.11,
        "color_detail": 0.17,
    }
)
"""Typical change of each statistic over a video that holds up. The step at a cut is measured in these units."""

ORDINARY_RANGES = MappingProxyType(
    {"lightness": (6.0, 85.0), "chroma": (0.0, 75.0), "contrast": (2.3, np.inf), "edges": (1.25, np.inf)}
)
"""Ranges that contain the frames of videos that hold up. A cut to a frame outside them is a failure, not a scene."""

MIN_EDGES_OVER_GRAIN = 0.4
"""Noise has the same amount of detail everywhere. In a scene, the log ratio of busy to calm tiles is above this."""

CUT_MAX_SIMILARITY = 0.4
CUT_MIN_STEP_RATIO = 2.0
"""At a cut the layouts do not match, and the statistics change this many times more than in the second around it."""

BLANK_CONTRAST = 1.4
"""Value of `contrast` below which a frame is blank: the standard deviation of its lightness is about 2 of 100."""


@dataclass(frozen=True)
class PixelChanges:
    """Changes since the beginning of a video.

    Attributes:
        signals: One non-negative curve for each way in which the image can change.
        layout_change: 0 where the layout is the same as at the beginning, and 1 where it is unrelated.
        reference: Number of the first sample that belongs to the beginning; above 0 after a fade-in.
    """

    signals: dict[str, Curve]
    layout_change: Curve
    reference: int


def measure_changes(statistics: Arrays) -> PixelChanges:
    """Return the changes since the beginning, given the arrays of `ImageStatistics` for two or more samples."""
    layouts = layout_vectors(statistics["thumbnail"])
    first = find_reference(statistics["contrast"])
    reference = slice(first, first + min(REFERENCE_SAMPLES, max(1, len(layouts) // 4)))
    cuts = find_scene_cuts(statistics, layouts)

    change = {}
    for name in STATISTICS:
        steps = np.diff(statistics[name], prepend=statistics[name][0])
        steps[cuts] = 0
        course = np.cumsum(steps)
        course[:first] = course[first]
        change[name] = running_median(course) - course[reference].mean()

    signed = {
        "more_chroma": change["chroma"],
        "less_chroma": -change["chroma"],
        "color_shift": np.hypot(change["green_red"], change["blue_yellow"]),
        "more_color_spread": change["color_spread"],
        "less_color_spread": -change["color_spread"],
        "darker": -change["lightness"],
        "brighter": change["lightness"],
        "more_contrast": change["contrast"],
        "less_contrast": -change["contrast"],
        "softer_edges": -change["edges"],
        "harder_edges": change["edges"],
        "more_grain": change["grain"],
        "more_color_detail": change["color_detail"],
        "more_black": change["black"],
        "more_clipping": change["clipped"],
    }
    layout_change = np.clip(1 - running_median(layouts @ layouts[reference].mean(axis=0)), 0, 1)
    discount = 1 + MOTION_DISCOUNT * layout_change
    signals = {name: np.maximum(curve, 0) / discount for name, curve in signed.items()}
    return PixelChanges(signals, layout_change, first)


def find_reference(contrast: Curve) -> int:
    """Return the first sample that shows the video's content: 0, or the end of a fade-in from a blank frame."""
    limit = len(contrast) // 4
    visible = np.flatnonzero(contrast[: limit + 1] >= BLANK_CONTRAST)
    if len(visible) == 0 or visible[0] == 0:
        return 0
    sample = int(visible[0])
    while sample < limit and contrast[sample + 1] - contrast[sample] > CONTENT_VARIATION["contrast"]:
        sample += 1
    return sample


def find_scene_cuts(statistics: Arrays, layouts: NDArray[np.float64]) -> NDArray[np.intp]:
    """Return the samples that begin a new scene: an isolated change of layout between two ordinary-looking frames."""
    scaled = np.array([statistics[name] / unit for name, unit in CONTENT_VARIATION.items()])
    steps = np.sqrt(np.mean(np.diff(scaled) ** 2, axis=0))
    padded = np.pad(steps, 2)
    neighbors = np.max([padded[:-4], padded[1:-3], padded[3:-1], padded[4:]], axis=0)
    similarity = np.sum(layouts[:-1] * layouts[1:], axis=1)

    ordinary = statistics["edges"] - statistics["grain"] >= MIN_EDGES_OVER_GRAIN
    for name, (low, high) in ORDINARY_RANGES.items():
        ordinary &= (low <= statistics[name]) & (statistics[name] <= high)

    abrupt = (similarity < CUT_MAX_SIMILARITY) & (steps > np.maximum(1, CUT_MIN_STEP_RATIO * neighbors))
    return np.flatnonzero(abrupt & ordinary[:-1] & ordinary[1:]) + 1
