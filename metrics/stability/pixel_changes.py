"""Measure how the image statistics of a video move away from its beginning.

Three rules separate degradation from intended change. The step at a cut to a new, ordinary-looking scene is removed.
Changes count less once the camera or the subject has moved. A running median removes flashes.
"""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.features.base import Arrays
from metrics.stability.image_statistics import STATISTICS
from metrics.stability.layout import layout_vectors
from metrics.stability.sampling import running_median
from metrics.stability.scene_changes import CONTENT_VARIATION, find_scene_changes, remove_scene_changes

Curve = NDArray[np.float64]
"""One value per sample."""

REFERENCE_SAMPLES = 2
"""Number of samples that represent the beginning of the video."""

MOTION_DISCOUNT = 0.7
"""The discount for motion. Changes are divided by 1 + this value once the layout no longer resembles the beginning."""

BLANK_CONTRAST = 1.4
"""Value of `contrast` below which a frame is blank: the standard deviation of its lightness is about 2 of 100."""


@dataclass(frozen=True)
class PixelChanges:
    """Changes since the beginning of a video.

    Attributes:
        signals: One non-negative curve for each way in which the image can change.
        layout_change: 0 where the layout is the same as at the beginning, and 1 where it is unrelated.
        reference: Index of the first sample that belongs to the beginning; above 0 after a fade-in.
        cuts: Whether each sample is the first of a new scene.
    """

    signals: dict[str, Curve]
    layout_change: Curve
    reference: int
    cuts: NDArray[np.bool_]


def measure_changes(statistics: Arrays) -> PixelChanges:
    """Return the changes since the beginning, given the arrays of `ImageStatistics` for two or more samples."""
    layouts = layout_vectors(statistics["thumbnail"])
    first = find_reference(statistics["contrast"])
    reference = slice(first, first + min(REFERENCE_SAMPLES, max(1, len(layouts) // 4)))
    cuts = find_scene_changes(statistics, layouts, first)
    cuts[: first + 1] = False
    if cuts[reference].any():  # The opening shot is a single sample.
        reference = slice(first, first + 1)

    change = {}
    for name in STATISTICS:
        values = statistics[name] - statistics[name][reference].mean()
        values[:first] = 0
        change[name] = running_median(remove_scene_changes(values, cuts))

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
        "less_sharpness": -change["sharpness"],
        "harder_edges": change["edges"],
        "more_grain": change["grain"],
        "more_color_detail": change["color_detail"],
        "more_black": change["black"],
        "more_clipping": change["clipped"],
    }
    layout_change = np.clip(1 - running_median(layouts @ layouts[reference].mean(axis=0)), 0, 1)
    discount = 1 + MOTION_DISCOUNT * layout_change
    signals = {name: np.maximum(curve, 0) / discount for name, curve in signed.items()}
    return PixelChanges(signals, layout_change, first, cuts)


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
