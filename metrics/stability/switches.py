"""Discount the changes that a new prompt may have requested.

The prompts themselves are not read. Any switch may change the look of the video within a short transition, and one
prompt may change it slowly, as for nightfall. Drift that continues through several prompts is not discounted.

Example: a drift by 1 per sample, which reaches 9 under the first prompt. A second prompt explains all the rest.
    >>> drift = np.arange(30.0)
    >>> float(discount_requested_change(drift, switches=[10])[-1])
    9.0

Two later prompts add 6 each, outside their transitions. Only one of them is excused, which leaves 9 + 6.
    >>> float(discount_requested_change(drift, switches=[10, 20])[-1])
    15.0
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from metrics.stability.features.sampling import SAMPLES_PER_SECOND, Curve
from metrics.stability.scene_changes import remove_scene_changes

TRANSITION_SAMPLES = 2 * SAMPLES_PER_SECOND
"""The number of samples after a switch in which the look may change freely."""


def mark_transitions(count: int, switches: Sequence[int]) -> NDArray[np.bool_]:
    """Return whether each of `count` samples is part of a transition, given the first sample of each later prompt."""
    transitions = np.zeros(count, bool)
    for switch in switches:
        transitions[switch : switch + TRANSITION_SAMPLES] = True
    return transitions


def discount_requested_change(change: Curve, switches: Sequence[int]) -> Curve:
    """Return a change since the beginning without its transitions, and without the largest part due to one prompt."""
    if not switches:
        return change
    change = remove_scene_changes(change, mark_transitions(len(change), switches))
    stops = [*switches[1:], len(change)]
    by_prompt = [_isolate_change(change, start, stop) for start, stop in zip(switches, stops, strict=True)]

    # Only a prompt that moved the video in the direction of the whole change can explain a part of it.
    direction = np.sign(change)
    contributions = direction * by_prompt  # [prompts, samples]
    largest_contribution = np.maximum(contributions.max(axis=0), 0)
    unexplained = np.maximum(np.abs(change) - largest_contribution, 0)
    return np.asarray(direction * unexplained)


def _isolate_change(change: Curve, start: int, stop: int) -> Curve:
    """Return the part of a change that arises in samples start <= i < stop. It is 0 before them, and constant after.

    Example:
        >>> _isolate_change(np.array([0.0, 10.0, 11.0, 13.0, 50.0]), start=2, stop=4).tolist()
        [0.0, 0.0, 1.0, 3.0, 3.0]
    """
    sample_before, last_sample = start - 1, stop - 1
    held_samples = np.clip(np.arange(len(change)), sample_before, last_sample)
    return np.asarray(change[held_samples] - change[sample_before])
