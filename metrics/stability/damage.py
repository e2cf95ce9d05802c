"""Estimate how much more damaged than its beginning a video looks, in two ways that make different mistakes.

The texture network recognizes kinds of synthetic damage, and has seen no labelled failure. A linear model on a
network's features has learned from labelled failures, but there are few of them.
"""

from __future__ import annotations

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
"""Brings the synthetic damage in clean videos to the size of their pixel distance, so that both count equally."""


def measure_synthetic_change(strengths: NDArray[np.float64], pixels: PixelChanges) -> Curve:
    """Return the increase in synthetic damage since the beginning, given its strengths [samples, kinds].

    A decrease of one kind does not offset the increase of another: a video that gets noisy also looks less blurred.
    """
    changes = strengths - np.median(strengths[pixels.reference], axis=0)  # [samples, kinds]
    changes[: pixels.reference.start] = 0  # A skipped opening is not damage.
    within_scenes = [remove_scene_changes(change, pixels.cuts) for change in changes.T]  # [kinds, samples]
    increases = np.maximum(within_scenes, 0)
    curve = SYNTHETIC_GAIN * np.sqrt(np.mean(increases**2, axis=0))
    return running_median(pixels.discount_new_light(curve))


@dataclass(frozen=True)
class SampleFeatures:
    """A network's features [N, features] at N samples of a video, and the indices of these samples."""

    values: NDArray[Any]
    samples: NDArray[np.intp]

    def select_reference(self, pixels: PixelChanges) -> slice:
        """Return the rows within the reference, or the first row after it if there is none."""
        first, stop = np.searchsorted(self.samples, [pixels.reference.start, pixels.reference.stop])
        first = min(first, len(self.samples) - 1)
        return slice(first, max(stop, first + 1))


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
        """Return the increase in damage since the beginning, for every sample. It is the larger of two estimates."""
        damage = np.sum(features.values * np.array(self.weights), axis=1) + self.bias  # [N]; clean frames are below 0
        reference = features.select_reference(pixels)
        initial = float(np.median(damage[reference]))
        damage[: reference.start] = initial  # A skipped opening is not damage.

        # The first estimate leaves out the steps at cuts and at new prompts. After an unusually clean beginning, any
        # new view would look worse, so the increase is then measured from halfway between the beginning and 0.
        scenes = pixels.number_scenes(features.samples)
        starts_scene = np.diff(scenes, prepend=0) > 0
        clean_start_offset = min(initial, 0) / 2
        within_scenes = remove_scene_changes(damage - initial, starts_scene) + clean_start_offset

        # The second estimate also counts across cuts: half of the damage beyond both the beginning and clean videos.
        excess = (damage - max(initial, 0)) / 2

        increase = np.maximum(np.maximum(within_scenes, excess), 0)
        curve = hold_values(increase, features.samples, len(pixels.cuts))  # [samples]
        return running_median(pixels.discount_new_light(curve))
