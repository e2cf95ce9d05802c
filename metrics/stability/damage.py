"""Estimate how much more damaged than its beginning a video looks, with a linear model on a network's features."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from metrics.stability.embeddings import hold_values
from metrics.stability.pixel_changes import PixelChanges
from metrics.stability.sampling import Curve, running_median
from metrics.stability.scene_changes import remove_scene_changes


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

        The step at a cut or at a new prompt is removed, except for the part that exceeds the damage of clean videos.
        """
        damage = np.sum(features.values * np.array(self.weights), axis=1) + self.bias
        reference = features.select_reference(pixels)
        initial = float(np.median(damage[reference]))
        damage[: reference.start] = initial
        cuts = np.diff(np.cumsum(pixels.cuts)[features.samples], prepend=0) > 0
        change = np.maximum(remove_scene_changes(damage - initial, cuts), damage - max(initial, 0))
        curve = hold_values(np.maximum(change, 0), features.samples, len(pixels.cuts))
        return running_median(pixels.discount_new_light(curve))
