"""Find jumps between adjacent frames: cuts, visible seams and flashes.

A jump stands out from the differences between the pictures around it. Repeated frames and keyframes do not count.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.api import Series
from metrics.continuity.seams import NOISE_FLOORS
from metrics.failures.encoding import mark_possible_keyframes, mark_repeated_frames
from metrics.failures.findings import NEIGHBORHOOD, Array, Finding, Kind, SeriesByMetric, read_series
from metrics.failures.windows import compute_row_medians, gather_neighbors
from metrics.features.base import to_json_list

CUT_DETECTORS = ("scuts", "tcuts")
"""The metrics that detect cuts."""

JUMP_UNIT = "× the usual difference"
"""The unit of a jump's size: a multiple of the median frame difference around it."""

MIN_JUMP_RATIO = 2.0
"""A jump is at least this many times the median frame difference around it.

This filters out false cuts, which a detector reports when the hue wraps around while the pixels hardly change.
"""

ISOLATED_JUMP_RATIO = 1.5
"""Without a detected cut, a jump is at least this many times the largest difference around it.

Fast motion lasts several frames, and a jump only one.
"""

KEYFRAME_MARGIN = 5.0
"""Gray levels by which such a jump must also exceed its neighbors. Keyframes can cause smaller differences."""

KEYFRAME_RATIO = 1.5
"""A keyframe that a detector takes for a cut is at least this many times the median frame difference around it."""

SEAM_CONTRAST = 1.5
"""The contrast at which a declared seam is visible, if half of a video's seams reach it. See the `seams` metric."""

ISOLATED_SEAM_CONTRAST = 2.0
"""The contrast that a seam needs otherwise. In real videos, about one ordinary frame pair in ten reaches 1.5."""

NOISE_FLOOR = 1.0
"""Gray levels added to the numerator and denominator of a jump ratio. Smaller differences are invisible."""

NEW_SCENE_CORRELATION = 0.6
"""Thumbnails that correlate less than this show different scenes. Any other jump stays within its scene."""

CUT_RATIO = 3.0
CUT_NEIGHBORS = 2
"""A jump to a new scene needs only this many times the mean difference of its nearest neighbors, as in SCuts."""

FLASH_CORRELATION = 0.9
"""The minimum correlation at which two thumbnails show the same scene in the same pose.

This and the next two thresholds were chosen on the flashes and jumps of real videos.
"""

FLASH_CONTRAST = 0.1
"""The smallest relative change of contrast that makes a flash."""

FLASH_LUMA = 0.04
"""The smallest change of mean brightness that makes a flash, as a fraction of the range."""


def read_differences(series: SeriesByMetric) -> Array | None:
    """Return the differences between adjacent frames, or None if no metric stored them."""
    difference = read_series(series, "stillness", "difference")
    return read_series(series, "flickering", "difference") if difference is None else difference


def read_cuts(detector: Series) -> list[int]:
    """Return the first frame after each cut, from the series of a cut detector."""
    return [int(cut) for cut in detector.get("cuts", ()) if cut is not None]


def find_jumps(series: SeriesByMetric, fps: float, seams: Sequence[int]) -> Iterator[Finding]:
    """Yield every jump between adjacent pictures, classified as a seam, flash or cut.

    A cut is labelled "jump" unless the scene changes. Without a series of frame differences, the cuts of the detectors
    are used unfiltered.
    """
    detector_by_cut = {cut: detector for detector in CUT_DETECTORS for cut in read_cuts(series.get(detector, {}))}
    difference = read_differences(series)
    if difference is None:
        for frame, detector in detector_by_cut.items():
            if frame - 1 not in detector_by_cut:  # Two detectors may place one cut a frame apart.
                yield Finding(frame, "cut", 1.0, detector, 1.0, "cut")
        return

    steps = _measure_steps(series, difference, fps, detector_by_cut)
    contrasts = _read_seam_contrasts(series.get("seams", {}))
    min_contrast = _choose_min_contrast(contrasts.values())
    has_contrast = np.isin(steps.frames, np.array([*contrasts], np.float64))
    for step in np.flatnonzero(~steps.is_small | has_contrast).tolist():
        frame = int(steps.frames[step])
        contrast = contrasts.get(frame) or 0.0
        if contrast >= min_contrast:
            yield Finding(frame, "seam", contrast / SEAM_CONTRAST, "seams", contrast, "× inside of chunks")
        elif jump := _classify_step(steps, step, is_at_seam=frame in seams):
            yield jump


def _choose_min_contrast(contrasts: Collection[float | None]) -> float:
    """Return the contrast from which a declared seam is visible. It is lower if half of the video's seams reach it."""
    num_visible = sum((contrast or 0.0) >= SEAM_CONTRAST for contrast in contrasts)
    return SEAM_CONTRAST if 2 * num_visible >= len(contrasts) else ISOLATED_SEAM_CONTRAST


def _classify_step(steps: _Steps, step: int, *, is_at_seam: bool) -> Finding | None:
    """Return the seam, flash or cut that a step shows by its frame difference, or None if it is not a jump."""
    ends_flash = step > 0 and steps.is_flash[step - 1] and steps.is_tonal[step]
    if steps.is_small[step] or ends_flash:
        return None
    frame, ratio = int(steps.frames[step]), float(steps.ratios[step])
    stands_out = steps.stands_out[step]
    if is_at_seam:
        return _describe_jump(frame, "seam", ratio) if stands_out else None
    if steps.is_flash[step] or (stands_out and steps.is_tonal[step]):
        return _describe_jump(frame, "flash", ratio)
    if stands_out and not steps.may_be_keyframe[step]:
        return _describe_jump(frame, "cut", ratio, label="cut" if steps.changes_scene[step] else "jump")
    return None


def count_encoding_cuts(series: SeriesByMetric, fps: float) -> int:
    """Return how many of the cuts of SCuts are no jumps, but look like a keyframe or follow a repeated frame."""
    cuts = read_cuts(series.get("scuts", {}))
    difference = read_series(series, "stillness", "difference") if cuts else None
    if difference is None:
        return 0
    usual_difference = compute_row_medians(gather_neighbors(difference))
    is_peak = difference >= KEYFRAME_RATIO * usual_difference
    is_keyframe = is_peak & mark_possible_keyframes(series["stillness"])
    is_repeated = mark_repeated_frames(series["stillness"], fps)
    frames_near_jumps = {jump.frame + offset for jump in find_jumps(series, fps, ()) for offset in (-1, 0, 1)}
    false_cuts = [cut for cut in cuts if cut not in frames_near_jumps and cut <= len(difference)]
    return sum(bool(is_keyframe[cut - 1]) or _is_beside_repeat(cut, is_repeated) for cut in false_cuts)


def _is_beside_repeat(cut: int, is_repeated: NDArray[np.bool_]) -> bool:
    """Return whether a detector compared a cut with a repeated frame, beside which every step looks like a cut."""
    pair = cut - 1
    return bool(is_repeated[max(0, pair - CUT_NEIGHBORS) : pair + CUT_NEIGHBORS + 1].any())


def _describe_jump(frame: int, kind: Kind, ratio: float, label: str = "") -> Finding:
    return Finding(frame, kind, ratio / MIN_JUMP_RATIO, "stillness", ratio, JUMP_UNIT, label)


@dataclass(frozen=True)
class _Steps:
    """The steps from each picture of a video to the next, one per entry of each array. Repeated frames are skipped.

    Attributes:
        frames: The first frame after each step.
        ratios: Its difference, as a multiple of the median difference around it.
        is_small: Whether that ratio is too low for a jump.
        stands_out: Whether it is too abrupt for motion.
        is_tonal: Whether it changes contrast or brightness, and keeps the layout.
        is_flash: Whether it is a tonal change that stands out.
        changes_scene: Whether it leads to another scene. False if the thumbnails were not compared.
        may_be_keyframe: Whether it changes only detail.
    """

    frames: NDArray[np.intp]
    ratios: Array
    is_small: NDArray[np.bool_]
    stands_out: NDArray[np.bool_]
    is_tonal: NDArray[np.bool_]
    is_flash: NDArray[np.bool_]
    changes_scene: NDArray[np.bool_]
    may_be_keyframe: NDArray[np.bool_]


def _measure_steps(series: SeriesByMetric, pair_differences: Array, fps: float, cuts: Collection[int]) -> _Steps:
    """Return the properties of every step, given the frame differences and the cuts of the detectors."""
    correlation = read_series(series, "stillness", "correlation")
    stillness = {"difference": pair_differences, "correlation": np.zeros(0) if correlation is None else correlation}
    is_repeated = mark_repeated_frames(stillness, fps)
    pairs = np.flatnonzero(~is_repeated)  # [steps], the frame pair of each step
    frames = pairs + 1
    difference = pair_differences[pairs]
    neighbors = gather_neighbors(difference)  # [steps, 2 * NEIGHBORHOOD + 1]
    ratios = (difference + NOISE_FLOOR) / (compute_row_medians(neighbors) + NOISE_FLOOR)
    changes_scene = np.zeros(len(pairs), bool) if correlation is None else correlation[pairs] < NEW_SCENE_CORRELATION

    # A step stands out if it exceeds all its neighbors, if it is a hard cut, or if a detector confirms it.
    is_isolated = _mark_isolated(difference, neighbors)
    is_hard_cut = changes_scene & _mark_above_nearest(difference, neighbors)
    trusted_cuts = [cut for cut in cuts if not _is_beside_repeat(cut, is_repeated)]
    is_detected = _mark_detected_cuts(frames, ratios, trusted_cuts)

    # A flash that lasts one frame has a second jump at the next step, so that neighbor is left out.
    is_tonal = _find_tonal_changes(series, len(pair_differences))[pairs]
    neighbors_except_next = np.delete(neighbors, NEIGHBORHOOD + 1, axis=1)
    return _Steps(
        frames=frames,
        ratios=ratios,
        is_small=ratios < MIN_JUMP_RATIO,
        stands_out=is_isolated | is_hard_cut | is_detected,
        is_tonal=is_tonal,
        is_flash=is_tonal & _mark_isolated(difference, neighbors_except_next),
        changes_scene=changes_scene,
        may_be_keyframe=mark_possible_keyframes(stillness)[pairs],
    )


def _read_seam_contrasts(seams: Series) -> dict[float | None, float | None]:
    """Return the contrast of each declared seam by frame, without the CLIP signal.

    Pretrained CLIP does not tell a jump from ordinary motion, and the thresholds were chosen without it.
    """
    contrasts = seams.get("contrast", ())
    if "clip" in seams:
        signals = np.array([seams[name] for name in NOISE_FLOORS if name != "clip"], np.float64)
        geometric_means = np.exp(np.log(signals).mean(axis=0))
        contrasts = to_json_list(geometric_means)
    return dict(zip(seams.get("seam", ()), contrasts, strict=True))


def _find_tonal_changes(series: SeriesByMetric, num_pairs: int) -> NDArray[np.bool_]:
    """Return for each frame pair whether contrast or brightness changes while the layout of the image stays the same.

    All are false for records that lack the series.
    """
    correlation = read_series(series, "stillness", "correlation")
    luma = read_series(series, "exposure", "luma")
    contrast = read_series(series, "exposure", "contrast")
    if correlation is None or luma is None or contrast is None or len(luma) != num_pairs + 1:
        return np.zeros(num_pairs, bool)
    keeps_layout = correlation >= FLASH_CORRELATION
    lower_contrast = np.minimum(contrast[1:], contrast[:-1])
    changes_contrast = np.abs(np.diff(contrast)) > FLASH_CONTRAST * lower_contrast
    changes_luma = np.abs(np.diff(luma)) > FLASH_LUMA
    is_tonal: NDArray[np.bool_] = keeps_layout & (changes_contrast | changes_luma)
    return is_tonal


def _mark_isolated(difference: Array, neighbors: Array) -> NDArray[np.bool_]:
    """Mark the differences that far exceed all their neighbors."""
    largest = np.fmax.reduce(neighbors, axis=1)  # `fmax` ignores NaN.
    is_isolated: NDArray[np.bool_] = difference >= np.maximum(ISOLATED_JUMP_RATIO * largest, largest + KEYFRAME_MARGIN)
    return is_isolated


def _mark_above_nearest(difference: Array, neighbors: Array) -> NDArray[np.bool_]:
    """Mark the differences that far exceed their `CUT_NEIGHBORS` nearest neighbors on each side."""
    nearest = neighbors[:, NEIGHBORHOOD - CUT_NEIGHBORS : NEIGHBORHOOD + CUT_NEIGHBORS + 1]
    exceeds_mean = difference >= CUT_RATIO * np.nansum(nearest, axis=1) / (2 * CUT_NEIGHBORS)
    exceeds_largest = difference >= np.fmax.reduce(nearest, axis=1) + KEYFRAME_MARGIN
    return np.asarray(exceeds_mean & exceeds_largest)


def _mark_detected_cuts(frames: NDArray[np.intp], ratios: Array, cuts: Sequence[int]) -> NDArray[np.bool_]:
    """Mark the steps that are within one frame of a detector's cut, and are the largest jump nearby."""
    if not cuts:
        return np.zeros(len(frames), bool)
    is_near_cut = np.isin(frames, [cut + offset for cut in cuts for offset in (-1, 0, 1)])
    nearby_ratios = sliding_window_view(np.pad(ratios, CUT_NEIGHBORS), 2 * CUT_NEIGHBORS + 1)
    is_largest_nearby = ratios == nearby_ratios.max(axis=1)
    return np.asarray(is_near_cut & is_largest_nearby)
