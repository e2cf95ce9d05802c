"""Choose the samples that represent the beginning of a video, skipping a garbled first second or a fade-in.

An opening is skipped only if it ends in a steady, ordinary-looking image. A video that fails at once therefore keeps
its first frames as the reference.
"""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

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
"""A jump to an image with this much more damage than the first frame is a failure, and not the end of an opening."""

MAX_ADDED_GRAIN = 0.4
"""A jump to an image with this much more grain than the first frame is a failure too."""

MIN_FADE_CONTRAST = 0.5
"""Log ratio by which the contrast grows during a fade-in."""

MIN_FADE_LIGHTNESS = 2
"""Factor by which the lightness grows during a fade-in. This reveals one whose contrast a caption keeps constant."""

FADE_STEP = 0.08
"""Relative gain in lightness or contrast from one sample to the next at which a fade-in is still going on."""


def find_reference(statistics: Arrays) -> slice:
    """Return the samples that represent the beginning, given the arrays of `ImageStatistics`."""
    third_of_video = max(1, len(statistics["frame"]) // 3)
    start = _skip_unusual_opening(statistics)
    return slice(start, start + min(REFERENCE_SAMPLES, third_of_video))


def _skip_unusual_opening(statistics: Arrays) -> int:
    """Return the first sample after a fade-in or a garbled opening, or 0 if the video has neither."""
    scaled = scale_statistics(statistics)[:OPENING_SAMPLES]  # [samples, statistics]
    is_usable = find_ordinary_frames(statistics, reference=None) & ~_mark_worse_than_first(statistics)

    def distance(first: int, second: int) -> float:
        return float(np.sqrt(np.mean((scaled[first] - scaled[second]) ** 2)))

    last_candidate = len(scaled) - REFERENCE_SAMPLES
    for sample in range(1, last_candidate + 1):
        # The video has settled at this sample if both of the next two steps are small.
        later_step = max(distance(sample, sample + 1), distance(sample + 1, sample + 2))

        # A fade-in is gradual, so its whole change is compared with a whole second of the later change.
        fade_settles = _settles(distance(0, sample), later_change=SAMPLES_PER_SECOND * later_step)
        if fade_settles and _is_fade_in(statistics, sample):
            return _follow_fade_in(statistics, sample, last_candidate)

        # A garbled opening ends in a single early jump to an ordinary image.
        jump_settles = _settles(distance(sample - 1, sample), later_change=later_step)
        if jump_settles and sample <= MAX_ABRUPT_SAMPLES and is_usable[sample]:
            return sample
    return 0


def _mark_worse_than_first(statistics: Arrays) -> NDArray[np.bool_]:
    """Mark the samples that have clearly more damage or grain than the first sample."""
    damage = select_damage_strengths(statistics["texture"]).sum(axis=1)
    grain = statistics["grain"]
    has_more_damage = damage > damage[0] + MAX_ADDED_DAMAGE
    has_more_grain = grain > grain[0] + MAX_ADDED_GRAIN
    return np.asarray(has_more_damage | has_more_grain)


def _settles(change: float, later_change: float) -> bool:
    """Return whether a change is large, and the video is steady after it."""
    return change >= max(MIN_DIFFERENCE, MIN_SETTLING_RATIO * later_change)


def _is_fade_in(statistics: Arrays, sample: int) -> bool:
    """Return whether the first sample looks like a faded version of a later one.

    A white-out gains lightness too, but it loses its contrast.
    """
    lightness, contrast = statistics["lightness"], statistics["contrast"]
    contrast_gain = contrast[sample] - contrast[0]
    gains_contrast = contrast_gain > MIN_FADE_CONTRAST
    keeps_contrast = contrast_gain > -MIN_FADE_CONTRAST
    gains_lightness = lightness[sample] > MIN_FADE_LIGHTNESS * lightness[0]
    return bool(gains_contrast or (gains_lightness and keeps_contrast))


def _follow_fade_in(statistics: Arrays, start: int, last_candidate: int) -> int:
    """Return the sample at which a fade-in that has reached `start` is complete, at most `last_candidate`."""
    lightness, contrast = statistics["lightness"], statistics["contrast"]
    for sample in range(start, last_candidate):
        gains_contrast = contrast[sample + 1] - contrast[sample] > FADE_STEP
        gains_lightness = lightness[sample + 1] > (1 + FADE_STEP) * lightness[sample]
        fade_continues = (gains_contrast or gains_lightness) and _is_fade_in(statistics, sample + 1)
        if not fade_continues:
            return sample
    return last_candidate
