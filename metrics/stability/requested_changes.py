"""Adjust a curve of change, so that the changes that a new prompt may have requested do not count.

A curve of change has one value per sample (two per second): how much a measurement differs from its value at the
beginning of the video. A switch is the first sample of a new prompt. The texts of the prompts are not read. Instead,
two kinds of change are assumed to be requested:

1. Any change during a transition, which is the first 2 s (four samples) of a new prompt.
2. One slow change during a prompt after the first, such as nightfall. A request changes the video during one prompt,
   whereas degradation continues through several. So if several prompts have a slow change, only the largest of these
   changes is subtracted.

Example: the curve rises by 50 at the switch, and by 5 later in the second prompt. Both rises are subtracted.
    >>> first_prompt, second_prompt = [0.0, 0.0], [50.0, 50.0, 50.0, 50.0, 55.0]
    >>> discount_requested_change(np.array(first_prompt + second_prompt), switches=[2]).tolist()
    [0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0]

A third prompt adds a slow rise of 20. Only the larger slow rise is subtracted, so the rise of 5 remains.
    >>> third_prompt = [55.0, 55.0, 55.0, 55.0, 75.0]
    >>> float(discount_requested_change(np.array(first_prompt + second_prompt + third_prompt), switches=[2, 7])[-1])
    5.0
"""

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from metrics.stability.features.sampling import SAMPLES_PER_SECOND, Curve
from metrics.stability.scene_changes import remove_scene_changes

TRANSITION_SAMPLES = 2 * SAMPLES_PER_SECOND
"""The number of samples in a transition, starting with the switch."""


def mark_transitions(count: int, switches: Sequence[int]) -> NDArray[np.bool_]:
    """Return whether each of `count` samples is part of a transition, given the first sample of each later prompt."""
    transitions = np.zeros(count, bool)
    for switch in switches:
        transitions[switch : switch + TRANSITION_SAMPLES] = True
    return transitions


def discount_requested_change(change: Curve, switches: Sequence[int]) -> Curve:
    """Return a curve of change after subtracting the two kinds of requested change that the module describes."""
    if not switches:
        return change
    # 1. Subtract the changes during the transitions, in the same way as the changes at cuts.
    change = remove_scene_changes(change, cuts=mark_transitions(len(change), switches))

    # 2. Subtract the largest slow change. The curve may be negative, so work on its absolute value and keep its sign.
    direction = np.sign(change)
    requested_size = _measure_largest_slow_change(change, switches, direction)
    remaining_size = np.maximum(np.abs(change) - requested_size, 0)
    return np.asarray(direction * remaining_size)


def _measure_largest_slow_change(change: Curve, switches: Sequence[int], direction: Curve) -> Curve:
    """Return, for each sample, the most that any single prompt has moved the curve so far.

    Only movement in the sample's `direction` counts: upward for 1, and downward for -1.
    """
    largest = np.zeros(len(change))
    stops = [*switches[1:], len(change)]
    for start, stop in zip(switches, stops, strict=True):
        moved_by_prompt = direction * _isolate_change(change, start, stop)
        largest = np.maximum(largest, moved_by_prompt)
    return largest


def _isolate_change(change: Curve, start: int, stop: int) -> Curve:
    """Return a curve that rises and falls like `change` in samples start <= i < stop, and is flat elsewhere.

    The curve is 0 before `start`.

    Example:
        >>> _isolate_change(np.array([0.0, 10.0, 11.0, 13.0, 50.0]), start=2, stop=4).tolist()
        [0.0, 0.0, 1.0, 3.0, 3.0]
    """
    sample_before, last_sample = start - 1, stop - 1
    held_samples = np.clip(np.arange(len(change)), sample_before, last_sample)
    return np.asarray(change[held_samples] - change[sample_before])
