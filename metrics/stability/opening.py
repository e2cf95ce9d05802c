"""Choose the samples that represent the beginning of a video, skipping a garbled first second or a fade-in.

An opening is skipped only if it ends in a steady, ordinary-looking image. A video that fails at once therefore keeps
its first frames as the reference.
"""

from __future__ import annotations

import numpy as np

from metrics.features.base import Arrays
from metrics.stability.features.sampling import OPENING_SAMPLES, SAMPLES_PER_SECOND
from metrics.stability.features.texture import select_damage_strengths
from metrics.stability.scene_changes import find_ordinary_frames, scale_statistics

REFERENCE_SAMPLES = 3
"""The reference is the median of this many samples, so one odd frame does not affect it."""

MAX_ABRUPT_SAMPLES = SAMPLES_PER_SECOND + 1
"""An opening that is not a fade-in is skipped only up to this length. A later jump may be the failure itself."""

MIN_DIFFERENCE = 2.0
"""Difference between an unusual opening and the video, in units of `CONTENT_VARIATION`."""

MIN_SETTLING_RATIO = 2.0
"""Factor by which that difference exceeds the change in the following second."""

MAX_ADDED_DAMAGE = 0.1
MAX_ADDED_GRAIN = 0.4
"""A jump to an image with this much more damage or grain than the first frame is a failure, not an opening's end."""

MIN_FADE_CONTRAST = 0.5
"""Log ratio by which the contrast grows during a fade-in. Under a caption, the lightness doubles instead."""

FADE_STEP = 0.08
"""Relative gain in lightness or contrast from one sample to the next at which a fade-in is still going on."""


def find_reference(statistics: Arrays) -> slice:
    """Return the samples that represent the beginning, given the arrays of `ImageStatistics`."""
    scaled = scale_statistics(statistics)[:OPENING_SAMPLES]
    count = min(REFERENCE_SAMPLES, max(1, len(statistics["frame"]) // 3))
    damage = select_damage_strengths(statistics["texture"]).sum(axis=1)
    is_worse = (damage > damage[0] + MAX_ADDED_DAMAGE) | (
        statistics["grain"] > statistics["grain"][0] + MAX_ADDED_GRAIN
    )
    is_usable = find_ordinary_frames(statistics, reference=None) & ~is_worse

    def distance(first: int, second: int) -> float:
        return float(np.sqrt(np.mean((scaled[first] - scaled[second]) ** 2)))

    candidates = range(1, len(scaled) - REFERENCE_SAMPLES + 1)
    for start in candidates:
        jump = distance(start - 1, start)
        later_jump = max(distance(start, start + 1), distance(start + 1, start + 2))
        if _is_fade_in(statistics, start) and distance(0, start) >= _required_difference(2 * later_jump):
            while start + 1 in candidates and _is_fade_in(statistics, start + 1) and _gains_light(statistics, start):
                start += 1
            return slice(start, start + count)
        if start <= MAX_ABRUPT_SAMPLES and is_usable[start] and jump >= _required_difference(later_jump):
            return slice(start, start + count)
    return slice(0, count)


def _required_difference(later_change: float) -> float:
    return max(MIN_DIFFERENCE, MIN_SETTLING_RATIO * later_change)


def _is_fade_in(statistics: Arrays, sample: int) -> bool:
    """Return whether the first sample looks like a faded version of a later one, and that one is not a white-out."""
    lightness, contrast = statistics["lightness"], statistics["contrast"]
    gain = contrast[sample] - contrast[0]
    return bool(gain > MIN_FADE_CONTRAST or (lightness[sample] > 2 * lightness[0] and gain > -MIN_FADE_CONTRAST))


def _gains_light(statistics: Arrays, sample: int) -> bool:
    """Return whether the fade continues to the next sample."""
    lightness, contrast = (statistics[name][sample : sample + 2] for name in ("lightness", "contrast"))
    return bool(contrast[1] - contrast[0] > FADE_STEP or lightness[1] > (1 + FADE_STEP) * lightness[0])
