"""Choose the reference: the samples that represent the beginning of a video. There are two samples per second.

Normally these are the first samples. Two kinds of opening are skipped, but only if the video is steady afterward:

- A fade-in, in which the contrast or the lightness grows.
- A garbled opening of up to 1.5 s, which ends in a jump to an ordinary-looking image.

A video that fails at once normally shows neither, and keeps its first frames as the reference.

The statistic `contrast` is a logarithm, so a difference of two contrasts is a log ratio.
"""

import numpy as np
from numpy.typing import NDArray

from metrics.features.base import Arrays
from metrics.stability.features.sampling import OPENING_SAMPLES, SAMPLES_PER_SECOND
from metrics.stability.features.texture import select_damage_strengths
from metrics.stability.scene_changes import find_ordinary_frames, scale_statistics

REFERENCE_SAMPLES = 3
"""The number of reference samples. Callers take their median, so one odd frame has no effect."""

MAX_ABRUPT_SAMPLES = SAMPLES_PER_SECOND + 1
"""The most samples that are skipped as a garbled opening. A later jump may be the video's failure instead."""

MIN_DIFFERENCE = 2.0
"""The smallest change that can end an opening: the RMS difference of two samples' `scale_statistics`."""

MIN_SETTLING_RATIO = 2.0
"""The video is steady after an opening if the opening's change is at least this many times the change that follows."""

MAX_ADDED_DAMAGE = 0.1
"""A jump is a failure, and not the end of a garbled opening, if it raises the damage by more than this amount.

The damage is the summed strength of the defects, such as blur, that the texture network sees in a sample.
"""

MAX_ADDED_GRAIN = 0.4
"""The same limit for the statistic `grain`, which measures noise."""

MIN_FADE_CONTRAST = 0.5
"""An opening is a fade-in if its log contrast grows by more than this."""

MIN_FADE_LIGHTNESS = 2
"""An opening is also a fade-in if its lightness grows by this factor.

This second test is needed because a frame with a bright caption has a high contrast even while the scene is dark.
"""

MAX_FADE_CONTRAST_LOSS = 0.5
"""An opening is never a fade-in if its log contrast falls by this much."""

FADE_STEP = 0.08
"""A fade-in continues as long as the lightness or the contrast grows by more than this fraction per sample."""


def find_reference(statistics: Arrays) -> slice:
    """Return the samples that represent the beginning, given the arrays of `ImageStatistics`."""
    third_of_video = max(1, len(statistics["frame"]) // 3)
    start = _skip_unusual_opening(statistics)
    return slice(start, start + min(REFERENCE_SAMPLES, third_of_video))


def _skip_unusual_opening(statistics: Arrays) -> int:
    """Return the first sample after a fade-in or a garbled opening, or 0 if the video has neither."""
    scaled = scale_statistics(statistics)[:OPENING_SAMPLES]  # [samples, statistics]
    can_end_opening = find_ordinary_frames(statistics, reference=None) & ~_mark_worse_than_first(statistics)

    last_candidate = len(scaled) - REFERENCE_SAMPLES  # This leaves room for the reference samples.
    for sample in range(1, last_candidate + 1):
        if _settles_after_fade(scaled, sample) and _is_fade_in(statistics, sample):
            return _follow_fade_in(statistics, sample, last_candidate)
        if _settles_after_jump(scaled, sample) and sample <= MAX_ABRUPT_SAMPLES and can_end_opening[sample]:
            return sample
    return 0


def _settles_after_fade(scaled: NDArray[np.float64], sample: int) -> bool:
    """Return whether the video has changed much more up to this sample than it would in one more second."""
    change_per_second = SAMPLES_PER_SECOND * _measure_next_steps(scaled, sample)
    return _settles(_measure_distance(scaled, 0, sample), later_change=change_per_second)


def _settles_after_jump(scaled: NDArray[np.float64], sample: int) -> bool:
    """Return whether the step to this sample is much larger than the steps after it."""
    return _settles(_measure_distance(scaled, sample - 1, sample), later_change=_measure_next_steps(scaled, sample))


def _settles(change: float, later_change: float) -> bool:
    """Return whether a change is large, and the video is steady after it."""
    return change >= max(MIN_DIFFERENCE, MIN_SETTLING_RATIO * later_change)


def _measure_next_steps(scaled: NDArray[np.float64], sample: int) -> float:
    """Return the larger of the two steps that follow a sample."""
    return max(_measure_distance(scaled, sample, sample + 1), _measure_distance(scaled, sample + 1, sample + 2))


def _measure_distance(scaled: NDArray[np.float64], first: int, second: int) -> float:
    """Return the RMS difference between the scaled statistics of two samples."""
    return float(np.sqrt(np.mean((scaled[first] - scaled[second]) ** 2)))


def _mark_worse_than_first(statistics: Arrays) -> NDArray[np.bool_]:
    """Mark the samples that have clearly more damage or grain than the first sample."""
    damage = select_damage_strengths(statistics["texture"]).sum(axis=1)
    grain = statistics["grain"]
    has_more_damage = damage > damage[0] + MAX_ADDED_DAMAGE
    has_more_grain = grain > grain[0] + MAX_ADDED_GRAIN
    return np.asarray(has_more_damage | has_more_grain)


def _is_fade_in(statistics: Arrays, sample: int) -> bool:
    """Return whether the first sample looks like a faded version of a later one.

    A video that fails by turning white also gains lightness. Unlike a fade-in, it loses contrast.
    """
    lightness, contrast = statistics["lightness"], statistics["contrast"]
    contrast_gain = contrast[sample] - contrast[0]
    gains_contrast = contrast_gain > MIN_FADE_CONTRAST
    keeps_contrast = contrast_gain > -MAX_FADE_CONTRAST_LOSS
    gains_lightness = lightness[sample] > MIN_FADE_LIGHTNESS * lightness[0]
    return bool(gains_contrast or (gains_lightness and keeps_contrast))


def _follow_fade_in(statistics: Arrays, start: int, last_candidate: int) -> int:
    """Return the first sample from `start` to `last_candidate` after which the image no longer brightens."""
    lightness, contrast = statistics["lightness"], statistics["contrast"]
    for sample in range(start, last_candidate):
        gains_contrast = contrast[sample + 1] - contrast[sample] > FADE_STEP
        gains_lightness = lightness[sample + 1] > (1 + FADE_STEP) * lightness[sample]
        fade_continues = (gains_contrast or gains_lightness) and _is_fade_in(statistics, sample + 1)
        if not fade_continues:
            return sample
    return last_candidate
