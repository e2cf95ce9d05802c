"""Measure how much each image statistic, such as contrast, differs from its value at the beginning of the video.

There is one value per sample, and two samples per second. Five steps reduce the changes that are not degradation:

1. Subtract the sudden change at each cut to a new, ordinary-looking scene.
2. Subtract the change that a new prompt may have requested.
3. Scale the change down to 0 as the camera moves to other content.
4. Remove flashes with a running median.
5. Scale the change down as the layout of the image changes, because motion also changes the statistics.

Steps 2 and 3 do not apply to blur, to noise or to blank frames.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.features.base import Arrays
from metrics.stability.camera import measure_new_view
from metrics.stability.features.image_statistics import STATISTICS
from metrics.stability.features.sampling import Curve, running_median
from metrics.stability.layout import layout_vectors
from metrics.stability.reference_samples import find_reference
from metrics.stability.requested_changes import discount_requested_change, mark_transitions
from metrics.stability.scene_changes import find_scene_changes, remove_scene_changes

MOTION_DISCOUNT = 0.7
"""Step 5 divides the changes by `1 + MOTION_DISCOUNT * layout_change`, where `layout_change` is between 0 and 1."""

BLANK_CONTRAST = 1.2
"""A frame is blank if its `contrast`, which is a logarithm, is below this value. Its lightness then hardly varies."""

RELIT_RATIO = 1.6
"""If the mean lightness changes by more than this factor, the lighting has changed, as from day to night."""

NEVER_REQUESTED = ("sharpness", "grain")
"""The statistics of blur and noise. Their changes count even after a new prompt or in a new view."""


@dataclass(frozen=True)
class PixelChanges:
    """Changes since the beginning of a video.

    Attributes:
        signals: One non-negative curve for each kind of change that can be damage, such as `less_contrast`.
        layout_change: 0 where the layout is the same as at the beginning, and 1 where it is unrelated.
        reference: The samples that represent the beginning. The slice starts at 0, unless the opening is skipped.
        cuts: True where a sudden change is not damage: at the first sample of a new scene, and at every sample of the
            transition to a new prompt.
        switches: The first sample of each prompt after the first.
        is_relit: Whether each sample is much darker or brighter than the beginning, without being blank.
        new_view: How far the camera has moved from the opening view, from 0 (same view) to 1 (other content). The value
            is set to 0 if the video looks damaged.
    """

    signals: dict[str, Curve]
    layout_change: Curve
    reference: slice
    cuts: NDArray[np.bool_]
    switches: Sequence[int] = ()
    is_relit: NDArray[np.bool_] | bool = False
    new_view: Curve | float = 0.0

    @property
    def num_samples(self) -> int:
        return len(self.cuts)

    def discount_new_light(self, damage: Curve) -> Curve:
        """Subtract the change that a new prompt may have requested from a network's estimate of damage.

        Only the samples whose lighting has changed (`is_relit`) are adjusted. The networks mistake a change of
        lighting, such as a requested nightfall, for damage.
        """
        discounted = discount_requested_change(damage, self.switches)
        return np.asarray(np.where(self.is_relit, discounted, damage))

    def find_scene_indices(self, samples: NDArray[np.intp]) -> NDArray[np.intp]:
        """Return the scene index of each of `samples`. Every sample that is marked in `cuts` starts a new scene."""
        return np.cumsum(self.cuts, dtype=np.intp)[samples]

    def mark_scene_starts(self, samples: NDArray[np.intp]) -> NDArray[np.bool_]:
        """Return whether each of `samples` lies in a later scene than the entry before it.

        For example, with a cut at sample 5, the samples [0, 4, 8] give [False, False, True].
        """
        return np.diff(self.find_scene_indices(samples), prepend=0) > 0


def measure_changes(statistics: Arrays, switch_frames: Sequence[int] = ()) -> PixelChanges:
    """Return the changes since the beginning.

    Args:
        statistics: The arrays of `ImageStatistics`, for two or more samples.
        switch_frames: The first frame of each prompt after the first.
    """
    layouts = layout_vectors(statistics["thumbnail"])  # [samples, components]
    reference, cuts = _find_reference_and_cuts(statistics, layouts)
    num_samples = len(cuts)
    switch_samples = np.searchsorted(statistics["frame"], switch_frames).tolist()
    switches = sorted({sample for sample in switch_samples if reference.start < sample < num_samples})
    is_blank = statistics["contrast"] < BLANK_CONTRAST
    new_view = measure_new_view(statistics)

    changes = {}
    for name in STATISTICS:
        change = statistics[name] - np.median(statistics[name][reference])
        change[: reference.start] = 0  # Samples before the reference, such as a fade-in, do not count.
        change = remove_scene_changes(change, cuts)  # step 1
        if name not in NEVER_REQUESTED:
            # Steps 2 and 3: reduce the change after a new prompt or a camera move. Blank frames keep their full change.
            unexplained = (1 - new_view) * discount_requested_change(change, switches)
            change = np.where(is_blank, change, unexplained)
        changes[name] = running_median(change)  # step 4

    layout_similarity = running_median(layouts @ layouts[reference].mean(axis=0))
    layout_change = np.clip(1 - layout_similarity, 0, 1)
    discount = 1 + MOTION_DISCOUNT * layout_change  # step 5
    return PixelChanges(
        signals={name: signal / discount for name, signal in _split_by_direction(changes).items()},
        layout_change=layout_change,
        reference=reference,
        cuts=cuts | mark_transitions(num_samples, switches),
        switches=switches,
        is_relit=_mark_new_light(statistics["lightness"], reference) & ~is_blank,
        new_view=new_view,
    )


def _find_reference_and_cuts(statistics: Arrays, layouts: NDArray[np.float64]) -> tuple[slice, NDArray[np.bool_]]:
    """Return the samples that represent the beginning, and whether each later sample is the first of a new scene."""
    reference = find_reference(statistics)
    first = reference.start
    cuts = find_scene_changes(statistics, layouts, first)
    cuts[: first + 1] = False  # The end of a skipped opening is not a cut.
    if cuts[reference].any():  # The reference must not span two scenes, so keep only its first sample.
        reference = slice(first, first + 1)
    return reference, cuts


def _split_by_direction(changes: Mapping[str, Curve]) -> dict[str, Curve]:
    """Turn the signed change of each statistic into non-negative signals, one for each direction that can be damage."""
    signed = {
        "more_chroma": changes["chroma"],
        "less_chroma": -changes["chroma"],
        "color_shift": np.hypot(changes["green_red"], changes["blue_yellow"]),
        "more_color_spread": changes["color_spread"],
        "less_color_spread": -changes["color_spread"],
        "darker": -changes["lightness"],
        "brighter": changes["lightness"],
        "more_contrast": changes["contrast"],
        "less_contrast": -changes["contrast"],
        "softer_edges": -changes["edges"],
        "less_sharpness": -changes["sharpness"],
        "harder_edges": changes["edges"],
        "more_grain": changes["grain"],
        "more_color_detail": changes["color_detail"],
        "more_black": changes["black"],
        "more_clipping": changes["clipped"],
    }
    return {name: np.maximum(curve, 0) for name, curve in signed.items()}


def _mark_new_light(lightness: Curve, reference: slice) -> NDArray[np.bool_]:
    """Mark the samples that are darker or brighter than the beginning by more than `RELIT_RATIO`."""
    log_lightness = np.log(lightness + 1)
    log_ratio = log_lightness - np.median(log_lightness[reference])
    return np.asarray(np.abs(log_ratio) > np.log(RELIT_RATIO))
