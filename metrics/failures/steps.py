"""Measure each step of a video, so that `jumps` can classify it as a cut, a seam or a flash.

A step is a pair of adjacent frames. Pairs whose second frame only repeats the first, to raise the frame rate, are
skipped. A step's difference is the mean absolute difference of its frames, in gray levels. Its neighbors are the eight
steps on either side of it (`NEIGHBORHOOD`).

A step is a jump if it is both large and abrupt. It is large if its difference is well above the median of its
neighbors. It is abrupt if it passes any one of three tests:

1. It is isolated: it far exceeds all its neighbors.
2. It is a hard cut: it changes the scene, and far exceeds its nearest neighbors.
3. A cut detector reports a cut there, and no step nearby stands out more.

Example: frame 3 differs from frame 2 by 49 gray levels, and all other adjacent frames differ by 4.
    >>> steps = measure_steps({}, np.array([4.0, 4.0, 49.0, 4.0, 4.0]), fps=8.0, cuts=())
    >>> steps.frames[steps.is_abrupt].tolist()
    [3]
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.failures.break_types import Array, SeriesByMetric, read_series
from metrics.failures.encoding import mark_possible_keyframes, mark_repeated_frames
from metrics.failures.sliding_windows import OWN_COLUMN, compute_row_medians, gather_neighbors

Flags = NDArray[np.bool_]

NOISE_FLOOR = 1.0
"""Gray levels added to the numerator and denominator of a jump ratio. Smaller differences are invisible."""

MIN_JUMP_RATIO = 2.0
"""A step is large if its difference is at least this many times the median difference of its neighbors.

This also rejects a kind of false cut. A detector that compares hues can report a cut when the hue wraps from its
maximum to 0, although the pixels hardly change.
"""

ISOLATED_JUMP_RATIO = 1.5
"""An isolated step (test 1) is at least this many times as large as its largest neighbor.

Fast motion lasts several frames, and a jump only one.
"""

KEYFRAME_MARGIN = 5.0
"""In tests 1 and 2, a step must also exceed its neighbors by this many gray levels. A codec's keyframes cause less."""

NEW_SCENE_CORRELATION = 0.6
"""Thumbnails that correlate less than this show different scenes. Any other jump stays within its scene."""

CUT_NEIGHBORS = 2
"""The number of steps on each side of a step that are its nearest neighbors, as in SCuts."""

CUT_RATIO = 3.0
"""A hard cut (test 2) is at least this many times the mean of its nearest neighbors, as in SCuts."""

FLASH_CORRELATION = 0.9
"""The minimum correlation at which two thumbnails show the same scene in the same pose.

This and the next two thresholds were chosen on the flashes and jumps of real videos.
"""

FLASH_CONTRAST = 0.1
"""The smallest relative change of contrast that makes a flash."""

FLASH_LUMA = 0.04
"""The smallest change of mean brightness that makes a flash, as a fraction of the range."""


@dataclass(frozen=True)
class Steps:
    """The steps of one video. Each array has one entry per step.

    Attributes:
        frames: The first frame after the step.
        ratios: The step's difference, as a multiple of the median difference of its neighbors.
        is_small: Whether that ratio is too low for a jump.
        is_abrupt: Whether the step is too abrupt to be motion.
        is_flash: Whether the brightness or the contrast changes abruptly while the layout stays the same.
        ends_flash: Whether the step only undoes the flash of the previous step.
        changes_scene: Whether the step leads to another scene. False if the thumbnails were not compared.
        may_be_keyframe: Whether the step changes only fine detail, as a codec's keyframe does.
    """

    frames: NDArray[np.intp]
    ratios: Array
    is_small: Flags
    is_abrupt: Flags
    is_flash: Flags
    ends_flash: Flags
    changes_scene: Flags
    may_be_keyframe: Flags


def measure_steps(series: SeriesByMetric, pair_differences: Array, fps: float, cuts: Collection[int]) -> Steps:
    """Return the properties of every step, given the frame differences and the cuts of the detectors."""
    correlation = read_series(series, "stillness", "correlation")
    # `mark_repeated_frames` and `mark_possible_keyframes` take a dict of series, in which a missing series is empty.
    correlation_or_empty = np.zeros(0) if correlation is None else correlation
    stillness = {"difference": pair_differences, "correlation": correlation_or_empty}
    is_repeated = mark_repeated_frames(stillness, fps)
    pairs = np.flatnonzero(~is_repeated)  # the frame pair of each step
    frames = pairs + 1  # Pair i ends at frame i + 1.
    difference = pair_differences[pairs]
    neighbors = gather_neighbors(difference)  # one row per step
    ratios = (difference + NOISE_FLOOR) / (compute_row_medians(neighbors) + NOISE_FLOOR)
    changes_scene = np.zeros(len(pairs), bool) if correlation is None else correlation[pairs] < NEW_SCENE_CORRELATION

    # Apply the three tests for an abrupt step.
    is_isolated = _mark_isolated(difference, neighbors)
    is_hard_cut = changes_scene & _mark_above_nearest(difference, neighbors)
    trusted_cuts = [cut for cut in cuts if not is_beside_repeat(cut, is_repeated)]
    is_abrupt = is_isolated | is_hard_cut | _mark_detected_cuts(frames, ratios, trusted_cuts)

    # A tonal change alters the brightness or the contrast, and keeps the layout. It is a flash if it is abrupt.
    is_tonal = _mark_tonal_changes(series, len(pair_differences))[pairs]
    is_abrupt_tonal_change = is_tonal & is_abrupt
    # A flash of a single frame needs its own test. Its two large steps are neighbors, so neither of them is isolated.
    starts_flash, ends_flash = _mark_single_frame_flashes(is_tonal, difference, neighbors)
    return Steps(
        frames=frames,
        ratios=ratios,
        is_small=ratios < MIN_JUMP_RATIO,
        is_abrupt=is_abrupt,
        is_flash=is_abrupt_tonal_change | starts_flash,
        ends_flash=ends_flash,
        changes_scene=changes_scene,
        may_be_keyframe=mark_possible_keyframes(stillness)[pairs],
    )


def is_beside_repeat(cut: int, is_repeated: Flags) -> bool:
    """Return whether a repeated frame is within `CUT_NEIGHBORS` pairs of a detected cut.

    Such a cut may be false. A repeated frame has a difference of almost 0, so ordinary motion next to it looks like a
    jump to the detector. `is_repeated` has one flag per frame pair.
    """
    pair = cut - 1  # the frame pair that ends at the cut
    return bool(is_repeated[max(0, pair - CUT_NEIGHBORS) : pair + CUT_NEIGHBORS + 1].any())


def list_frames_near(frames: Iterable[int]) -> list[int]:
    """Return each frame with the one before and the one after it. Two detectors may place one cut a frame apart."""
    return [frame + offset for frame in frames for offset in (-1, 0, 1)]


def _mark_isolated(difference: Array, neighbors: Array) -> Flags:
    """Mark the steps that far exceed all their neighbors."""
    largest = np.fmax.reduce(neighbors, axis=1)  # `fmax` ignores NaN.
    threshold = np.maximum(ISOLATED_JUMP_RATIO * largest, largest + KEYFRAME_MARGIN)
    return np.asarray(difference >= threshold)


def _mark_above_nearest(difference: Array, neighbors: Array) -> Flags:
    """Mark the steps that far exceed their nearest neighbors."""
    # Select `CUT_NEIGHBORS` columns on each side. The center column is the step itself, and is NaN.
    nearest = neighbors[:, OWN_COLUMN - CUT_NEIGHBORS : OWN_COLUMN + CUT_NEIGHBORS + 1]
    num_nearest = 2 * CUT_NEIGHBORS
    sums = np.nansum(nearest, axis=1)  # A neighbor beyond either end of the video counts as 0.
    exceeds_mean = difference >= CUT_RATIO * sums / num_nearest
    exceeds_largest = difference >= np.fmax.reduce(nearest, axis=1) + KEYFRAME_MARGIN
    return np.asarray(exceeds_mean & exceeds_largest)


def _mark_detected_cuts(frames: NDArray[np.intp], ratios: Array, cuts: Collection[int]) -> Flags:
    """Mark the steps that are within one frame of a detector's cut, and are the largest jump nearby."""
    if not cuts:
        return np.zeros(len(frames), bool)
    is_near_cut = np.isin(frames, list_frames_near(cuts))
    nearby_ratios = sliding_window_view(np.pad(ratios, CUT_NEIGHBORS), 2 * CUT_NEIGHBORS + 1)  # one row per step
    is_largest_nearby = ratios == nearby_ratios.max(axis=1)
    return np.asarray(is_near_cut & is_largest_nearby)


def _mark_tonal_changes(series: SeriesByMetric, num_pairs: int) -> Flags:
    """Mark the frame pairs at which the contrast or the brightness changes while the layout stays the same.

    No pair is marked in records that lack the series.
    """
    correlation = read_series(series, "stillness", "correlation")
    luma = read_series(series, "exposure", "luma")
    contrast = read_series(series, "exposure", "contrast")
    if correlation is None or luma is None or contrast is None or len(luma) != num_pairs + 1:
        return np.zeros(num_pairs, bool)
    keeps_layout = correlation >= FLASH_CORRELATION
    lower_contrast = np.minimum(contrast[1:], contrast[:-1])  # of the two frames of each pair
    changes_contrast = np.abs(np.diff(contrast)) > FLASH_CONTRAST * lower_contrast
    changes_luma = np.abs(np.diff(luma)) > FLASH_LUMA
    return np.asarray(keeps_layout & (changes_contrast | changes_luma))


def _mark_single_frame_flashes(is_tonal: Flags, difference: Array, neighbors: Array) -> tuple[Flags, Flags]:
    """Return two masks: the steps into a flash of a single frame, and the steps out of it.

    The step into the flash is tonal, and far exceeds all its neighbors except the next step. The step out of it is that
    next step, if it is tonal too.
    """
    neighbors_except_next = np.delete(neighbors, OWN_COLUMN + 1, axis=1)
    starts_flash = is_tonal & _mark_isolated(difference, neighbors_except_next)
    follows_start = np.zeros_like(starts_flash)
    follows_start[1:] = starts_flash[:-1]
    return starts_flash, is_tonal & follows_start
