"""Measure how the image statistics of a video move away from its beginning.

Five rules separate degradation from intended change. The step at a cut to a new, ordinary-looking scene is removed. A
new prompt may bring a new look, and so may a camera that moves to other content. Changes count less once the layout has
changed. A running median removes flashes.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.features.base import Arrays
from metrics.stability.camera import measure_new_view
from metrics.stability.features.image_statistics import STATISTICS
from metrics.stability.features.sampling import Curve, running_median
from metrics.stability.layout import layout_vectors
from metrics.stability.opening import find_reference
from metrics.stability.scene_changes import find_scene_changes, remove_scene_changes
from metrics.stability.switches import discount_requested_change, mark_transitions

MOTION_DISCOUNT = 0.7
"""The discount for motion. Changes are divided by 1 + this value once the layout no longer resembles the beginning."""

BLANK_CONTRAST = 1.2
"""Value of `contrast` below which a frame is blank: the standard deviation of its lightness is about 1 of 100."""

RELIT_RATIO = 1.6
"""Factor by which the mean lightness changes when the light does, as between day and night."""

NEVER_REQUESTED = ("sharpness", "grain")
"""The statistics of blur and noise. Their changes count even after a new prompt or in a new view."""


@dataclass(frozen=True)
class PixelChanges:
    """Changes since the beginning of a video.

    Attributes:
        signals: One non-negative curve for each way in which the image can change.
        layout_change: 0 where the layout is the same as at the beginning, and 1 where it is unrelated.
        reference: The samples that represent the beginning. They start above 0 after an unusual opening.
        cuts: Whether each sample is the first of a new scene, or part of the transition to a new prompt.
        switches: The first sample of each prompt after the first.
        is_relit: Whether each sample is much darker or brighter than the beginning.
        new_view: From 0 to 1, how far the camera has moved to other content without a sign of damage.
    """

    signals: dict[str, Curve]
    layout_change: Curve
    reference: slice
    cuts: NDArray[np.bool_]
    switches: Sequence[int] = ()
    is_relit: NDArray[np.bool_] | bool = False
    new_view: Curve | float = 0.0

    def discount_new_light(self, damage: Curve) -> Curve:
        """Discount a network's curve where a new prompt may have changed the light, which networks take for damage."""
        return np.asarray(np.where(self.is_relit, discount_requested_change(damage, self.switches), damage))


def measure_changes(statistics: Arrays, switch_frames: Sequence[int] = ()) -> PixelChanges:
    """Return the changes since the beginning.

    Args:
        statistics: The arrays of `ImageStatistics`, for two or more samples.
        switch_frames: The first frame of each prompt after the first.
    """
    layouts = layout_vectors(statistics["thumbnail"])
    reference = find_reference(statistics)
    first = reference.start
    cuts = find_scene_changes(statistics, layouts, first)
    cuts[: first + 1] = False
    if cuts[reference].any():  # The opening shot is a single sample or two.
        reference = slice(first, first + 1)
    samples = np.searchsorted(statistics["frame"], switch_frames).tolist()
    switches = sorted({sample for sample in samples if first < sample < len(cuts)})
    is_blank = statistics["contrast"] < BLANK_CONTRAST
    new_view = measure_new_view(statistics)

    change = {}
    for name in STATISTICS:
        values = statistics[name] - np.median(statistics[name][reference])
        values[:first] = 0
        values = remove_scene_changes(values, cuts)
        if name not in NEVER_REQUESTED:
            unexplained = (1 - new_view) * discount_requested_change(values, switches)
            values = np.where(is_blank, values, unexplained)
        change[name] = running_median(values)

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
    light = np.log(statistics["lightness"] + 1)
    is_relit = (np.abs(light - np.median(light[reference])) > np.log(RELIT_RATIO)) & ~is_blank
    cuts |= mark_transitions(len(cuts), switches)
    return PixelChanges(signals, layout_change, reference, cuts, switches, is_relit, new_view)
