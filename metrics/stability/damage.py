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
        """Return the rows of the samples that represent the beginning, or else the next row, or else the last one."""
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
        """Return the increase in damage since the beginning, for every sample. It is the larger of two estimates."""
        damage = np.sum(features.values * np.array(self.weights), axis=1) + self.bias  # [N]; clean frames are below 0
        reference = features.select_reference(pixels)
        initial_damage = float(np.median(damage[reference]))
        damage[: reference.start] = initial_damage  # A skipped opening is not damage.

        within_scenes = _estimate_within_scenes(damage, initial_damage, pixels.mark_scene_starts(features.samples))
        across_cuts = _estimate_across_cuts(damage, initial_damage)
        increase = np.maximum(np.maximum(within_scenes, across_cuts), 0)
        curve = hold_values(increase, features.samples, pixels.num_samples)
        return running_median(pixels.discount_new_light(curve))


def _estimate_within_scenes(damage: Curve, initial_damage: float, starts_scene: NDArray[np.bool_]) -> Curve:
    """Return how far the damage has risen above a baseline, without its steps at cuts and at new prompts.

    The baseline is the initial damage. If that is negative, the beginning is unusually clean, and any new view would
    look worse. The baseline is then half of the initial damage.

    Example: the video begins at -4, so the baseline is -2. A damage of 1 is 3 above it.
        >>> _estimate_within_scenes(np.array([-4.0, -2.0, 1.0]), -4.0, starts_scene=np.zeros(3, bool)).tolist()
        [-2.0, 0.0, 3.0]
    """
    baseline = initial_damage / 2 if initial_damage < 0 else initial_damage
    tolerated_rise = baseline - initial_damage
    rise = remove_scene_changes(damage - initial_damage, starts_scene)
    return rise - tolerated_rise


def _estimate_across_cuts(damage: Curve, initial_damage: float) -> Curve:
    """Return half of the damage above a baseline, including its steps at cuts.

    The baseline is the initial damage, but at least 0, which is the limit of clean frames.

    Example: the video begins at -4, so the baseline is 0. A damage of 6 counts as 3.
        >>> _estimate_across_cuts(np.array([6.0]), -4.0).tolist()
        [3.0]
    """
    baseline = max(initial_damage, 0)
    return (damage - baseline) / 2
