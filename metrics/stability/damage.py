"""Estimate how much more damaged each sample (two frames per second) looks than the beginning of its video.

There are two estimates, which make different mistakes:

- Synthetic damage. The texture network was trained to recognize artificial corruptions, such as added blur and noise.
  It has not seen real failures.
- Learned damage. `DamageModel` is a linear model on a network's features. It was fitted to real, labelled failures, but
  only to a few.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from metrics.stability.features.embeddings import hold_values
from metrics.stability.features.sampling import Curve, running_median
from metrics.stability.pixel_changes import PixelChanges
from metrics.stability.scene_changes import remove_scene_changes

SYNTHETIC_GAIN = 30.0
"""Scales the synthetic damage so that, in clean videos, it is about as large as the change of the image statistics."""


def measure_synthetic_change(strengths: NDArray[np.float64], pixels: PixelChanges) -> Curve:
    """Return the increase in synthetic damage since the beginning.

    A decrease in one kind of corruption does not offset an increase in another. For example, a video that gets noisy
    also looks less blurred.

    Args:
        strengths: [samples, kinds] The strength of each kind of corruption, as predicted by the texture network.
        pixels: Provides the beginning of the video, its cuts and its changes of lighting.
    """
    changes = strengths - np.median(strengths[pixels.reference], axis=0)  # [samples, kinds]
    changes[: pixels.reference.start] = 0  # Samples before the reference, such as a fade-in, do not count as damage.
    within_scenes = [remove_scene_changes(change, pixels.cuts) for change in changes.T]  # [kinds, samples]
    increases = np.maximum(within_scenes, 0)
    curve = SYNTHETIC_GAIN * np.sqrt(np.mean(increases**2, axis=0))
    return _remove_lighting_effects(curve, pixels)


def _remove_lighting_effects(damage: Curve, pixels: PixelChanges) -> Curve:
    """Remove apparent damage that comes from a brief flash, or from a change of lighting that a prompt requested."""
    return running_median(pixels.discount_new_light(damage))


@dataclass(frozen=True)
class SampleFeatures:
    """A network's features [N, features] at N samples of a video, and the indices of these samples."""

    values: NDArray[Any]
    samples: NDArray[np.intp]

    def select_reference(self, pixels: PixelChanges) -> slice:
        """Return the rows of `values` that belong to the reference samples, which represent the video's beginning.

        If no reference sample has a row, return the first row after them. If there is no later row either, return the
        last row.
        """
        start, stop = np.searchsorted(self.samples, [pixels.reference.start, pixels.reference.stop])
        if start < stop:
            return slice(start, stop)
        row = min(start, len(self.samples) - 1)
        return slice(row, row + 1)


@dataclass(frozen=True)
class DamageModel:
    """A linear estimate of the damage in one frame.

    Attributes:
        weights: One per feature.
        bias: Chosen so that the estimate is below 0 for most frames of videos that hold up.
    """

    weights: Sequence[float]
    bias: float

    def measure_change(self, features: SampleFeatures, pixels: PixelChanges) -> Curve:
        """Return the increase in damage since the beginning, for every sample.

        The result is the larger of two estimates. The first excludes the jumps in damage at cuts. The second includes
        these jumps, and is multiplied by 0.5.
        """
        damage = np.sum(features.values * np.array(self.weights), axis=1) + self.bias  # [N]; clean frames are below 0
        reference_rows = features.select_reference(pixels)
        initial_damage = float(np.median(damage[reference_rows]))
        # Overwrite the rows before the reference, so that a fade-in does not count as damage.
        damage[: reference_rows.start] = initial_damage

        within_scenes = _estimate_within_scenes(damage, initial_damage, pixels.mark_scene_starts(features.samples))
        across_cuts = _estimate_across_cuts(damage, initial_damage)
        increase = np.maximum(np.maximum(within_scenes, across_cuts), 0)
        curve = hold_values(increase, features.samples, pixels.num_samples)
        return _remove_lighting_effects(curve, pixels)


def _estimate_within_scenes(damage: Curve, initial_damage: float, starts_scene: NDArray[np.bool_]) -> Curve:
    """Return the rise in damage since the beginning, without the jumps at cuts and at new prompts.

    A video that begins with a negative damage is unusually clean, and gets a tolerance: half the distance from its
    initial damage to 0. This tolerance is subtracted from the rise.

    Example: the video begins at -4, so a damage of up to -2 is tolerated. A damage of 1 is 3 above that.
        >>> _estimate_within_scenes(np.array([-4.0, -2.0, 1.0]), -4.0, starts_scene=np.zeros(3, bool)).tolist()
        [-2.0, 0.0, 3.0]
    """
    tolerated_rise = abs(initial_damage) / 2 if initial_damage < 0 else 0.0
    rise = remove_scene_changes(damage - initial_damage, starts_scene)
    return rise - tolerated_rise


def _estimate_across_cuts(damage: Curve, initial_damage: float) -> Curve:
    """Return how far the damage is above a baseline, including the changes at cuts.

    The baseline is the initial damage, but at least 0, because any damage below 0 is clean. The result is halved,
    because a new scene may look more damaged than the first one without being degraded.

    Example: the video begins at -4, so the baseline is 0. A damage of 6 counts as 3.
        >>> _estimate_across_cuts(np.array([6.0]), -4.0).tolist()
        [3.0]
    """
    baseline = max(initial_damage, 0)
    return (damage - baseline) / 2
