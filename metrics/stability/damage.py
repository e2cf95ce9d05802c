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
    changes = strengths - np.median(strengths[pixels.reference], axis=0)
    changes[: pixels.reference.start] = 0
    increases = np.maximum([remove_scene_changes(change, pixels.cuts) for change in changes.T], 0)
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
        """Return the increase in damage since the beginning, for every sample.

        The step at a cut or at a new prompt is removed, but half of any damage beyond the level of clean videos still
        counts. If the beginning looks unusually clean, any new view would look worse. The reference then lies halfway
        between the beginning and that level.
        """
        damage = np.sum(features.values * np.array(self.weights), axis=1) + self.bias
        reference = features.select_reference(pixels)
        initial = float(np.median(damage[reference]))
        damage[: reference.start] = initial
        cuts = np.diff(np.cumsum(pixels.cuts)[features.samples], prepend=0) > 0
        within_scenes = remove_scene_changes(damage - initial, cuts) + min(initial, 0) / 2
        change = np.maximum(within_scenes, (damage - max(initial, 0)) / 2)
        curve = hold_values(np.maximum(change, 0), features.samples, len(pixels.cuts))
        return running_median(pixels.discount_new_light(curve))
