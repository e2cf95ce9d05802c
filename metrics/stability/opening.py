"""Choose the reference: the samples that represent the beginning of a video. There are two samples per second.

Normally these are the first samples. A fade-in or a garbled first second is skipped, but only if a steady,
ordinary-looking image follows it. A video that fails at once therefore keeps its first frames as the reference.

The statistic `contrast` is a logarithm, so a difference of two contrasts is a log ratio.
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
"""The most samples that are skipped as a garbled opening. A later jump may be the video's failure instead."""

MIN_DIFFERENCE = 2.0
"""An opening is skipped only if its statistics differ this much from the next image; see `scale_statistics`."""

MIN_SETTLING_RATIO = 2.0
"""That difference must also be this many times the change that follows, which shows that the video is then steady."""

MAX_ADDED_DAMAGE = 0.1
"""A jump to an image with this much more damage than the first frame is a failure, and not the end of an opening."""

MAX_ADDED_GRAIN = 0.4
"""A jump to an image with this much more grain than the first frame is a failure too."""

MIN_FADE_CONTRAST = 0.5
"""An opening is a fade-in if its log contrast grows by more than this."""

MIN_FADE_LIGHTNESS = 2
"""An opening is also a fade-in if its lightness grows by this factor. A caption can keep its contrast constant."""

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
        # The larger of the next two steps tells how steady the video is after this sample.
        later_step = max(distance(sample, sample + 1), distance(sample + 1, sample + 2))

        # A fade-in has ended if the change since the video's start far exceeds the later change per second.
        change_since_start = distance(0, sample)
        later_change_per_second = SAMPLES_PER_SECOND * later_step
        fade_settles = _settles(change_since_start, later_change=later_change_per_second)
        if fade_settles and _is_fade_in(statistics, sample):
            return _follow_fade_in(statistics, sample, last_candidate)

        # A garbled opening ends in a single early jump to an ordinary image.
        step_to_sample = distance(sample - 1, sample)
        jump_settles = _settles(step_to_sample, later_change=later_step)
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

    A video that fails by turning white also gains lightness. Unlike a fade-in, it loses contrast.
    """
    lightness, contrast = statistics["lightness"], statistics["contrast"]
    contrast_gain = contrast[sample] - contrast[0]
    gains_contrast = contrast_gain > MIN_FADE_CONTRAST
    keeps_contrast = contrast_gain > -MIN_FADE_CONTRAST
    gains_lightness = lightness[sample] > MIN_FADE_LIGHTNESS * lightness[0]
    return bool(gains_contrast or (gains_lightness and keeps_contrast))


def _follow_fade_in(statistics: Arrays, start: int, last_candidate: int) -> int:
    """Return the first sample from `start` on at which the fade-in has ended, or `last_candidate` if it goes on."""
    lightness, contrast = statistics["lightness"], statistics["contrast"]
    for sample in range(start, last_candidate):
        gains_contrast = contrast[sample + 1] - contrast[sample] > FADE_STEP
        gains_lightness = lightness[sample + 1] > (1 + FADE_STEP) * lightness[sample]
        fade_continues = (gains_contrast or gains_lightness) and _is_fade_in(statistics, sample + 1)
        if not fade_continues:
            return sample
    return last_candidate
