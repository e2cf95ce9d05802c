"""Find jumps between adjacent frames: cuts, visible seams and flashes.

A jump stands out from the differences between the frames around it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from metrics.api import Series
from metrics.continuity.seams import NOISE_FLOORS
from metrics.failures.findings import NEIGHBORHOOD, Array, Finding, Kind, SeriesByMetric, read_series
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

SEAM_CONTRAST = 1.5
"""The contrast at which a declared seam is visible, if half of a video's seams reach it. See the `seams` metric."""

ISOLATED_SEAM_CONTRAST = 2.0
"""The contrast that a seam needs otherwise. In real videos, about one ordinary frame pair in ten reaches 1.5."""

NOISE_FLOOR = 1.0
"""Gray levels added to the numerator and denominator of a jump ratio. Smaller differences are invisible."""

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


def find_jumps(series: SeriesByMetric, seams: Sequence[int]) -> Iterator[Finding]:
    """Yield every jump between adjacent frames, classified as a seam, flash or cut.

    Without a series of frame differences, the cuts of the detectors are used unfiltered.
    """
    cuts = _read_detected_cuts(series)
    difference = read_differences(series)
    if difference is None:
        for frame, detector in cuts.items():
            if frame - 1 not in cuts:
                yield Finding(frame, "cut", 1.0, detector, 1.0, "cut")
        return

    around = _neighborhoods(difference)
    ratios = (difference + NOISE_FLOOR) / (_row_nanmedians(around) + NOISE_FLOOR)
    largest = np.fmax.reduce(around, axis=1)
    is_isolated = difference >= np.maximum(ISOLATED_JUMP_RATIO * largest, largest + KEYFRAME_MARGIN)
    is_tonal = _find_tonal_changes(series, len(difference))
    flashes = _find_flashes(difference, around, is_tonal)
    contrasts = _read_seam_contrasts(series.get("seams", {}))
    visible = sum((contrast or 0.0) >= SEAM_CONTRAST for contrast in contrasts.values())
    min_contrast = SEAM_CONTRAST if 2 * visible >= len(contrasts) else ISOLATED_SEAM_CONTRAST

    for frame, ratio in enumerate(ratios.tolist(), start=1):
        pair = frame - 1  # The index of the frame pair that ends at this frame.
        contrast = contrasts.get(frame) or 0.0
        if contrast >= min_contrast:
            yield Finding(frame, "seam", contrast / SEAM_CONTRAST, "seams", contrast, "× inside of chunks")
        elif frame - 1 in flashes and is_tonal[pair]:
            continue  # the flash fades
        elif ratio >= MIN_JUMP_RATIO and frame in flashes and frame not in seams:
            yield _describe_jump(frame, "flash", ratio)
        elif ratio >= MIN_JUMP_RATIO and (is_isolated[pair] or _is_detected_cut(frame, cuts, ratios)):
            if frame in seams:
                yield _describe_jump(frame, "seam", ratio)
            elif is_tonal[pair]:
                yield _describe_jump(frame, "flash", ratio)
            else:
                yield _describe_jump(frame, "cut", ratio)


def _describe_jump(frame: int, kind: Kind, ratio: float) -> Finding:
    return Finding(frame, kind, ratio / MIN_JUMP_RATIO, "stillness", ratio, JUMP_UNIT)


def _read_detected_cuts(series: SeriesByMetric) -> dict[int, str]:
    """Return the first frame after each cut that a detector reports, with the name of that detector."""
    cuts = {}
    for detector in CUT_DETECTORS:
        for frame in series.get(detector, {}).get("cuts", ()):
            if frame is not None:
                cuts[int(frame)] = detector
    return cuts


def _read_seam_contrasts(seams: Series) -> dict[float | None, float | None]:
    """Return the contrast of each declared seam by frame, without the CLIP signal.

    Pretrained CLIP does not tell a jump from ordinary motion, and the thresholds were chosen without it.
    """
    contrasts = seams.get("contrast", ())
    if "clip" in seams:
        signals = np.array([seams[name] for name in NOISE_FLOORS if name != "clip"], np.float64)
        contrasts = to_json_list(np.exp(np.log(signals).mean(axis=0)))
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
    changes_contrast = np.abs(np.diff(contrast)) > FLASH_CONTRAST * np.minimum(contrast[1:], contrast[:-1])
    changes_luma = np.abs(np.diff(luma)) > FLASH_LUMA
    is_tonal: NDArray[np.bool_] = (correlation >= FLASH_CORRELATION) & (changes_contrast | changes_luma)
    return is_tonal


def _find_flashes(difference: Array, around: Array, is_tonal: NDArray[np.bool_]) -> set[int]:
    """Return the frames at which a tonal change stands out from its surroundings.

    The next frame pair is not part of the surroundings, because a flash that lasts one frame has a second jump there.
    """
    largest = np.fmax.reduce(np.delete(around, NEIGHBORHOOD + 1, axis=1), axis=1)
    stands_out = difference >= np.maximum(ISOLATED_JUMP_RATIO * largest, largest + KEYFRAME_MARGIN)
    return {int(pair) + 1 for pair in np.flatnonzero(stands_out & is_tonal)}


def _is_detected_cut(frame: int, cuts: Collection[int], ratios: Array) -> bool:
    """Return whether a detector reports a cut within one frame, and this frame has the largest jump nearby."""
    near = any(abs(cut - frame) <= 1 for cut in cuts)
    return near and ratios[frame - 1] == ratios[max(0, frame - 3) : frame + 2].max()


def _neighborhoods(difference: Array) -> Array:
    """Return a window of differences around each frame pair, with NaN for the pair itself and beyond the ends."""
    padded = np.pad(difference, NEIGHBORHOOD, constant_values=np.nan)
    around = np.lib.stride_tricks.sliding_window_view(padded, 2 * NEIGHBORHOOD + 1).copy()
    around[:, NEIGHBORHOOD] = np.nan
    return around


def _row_nanmedians(rows: Array) -> Array:
    """Compute `np.nanmedian` along each row, about ten times faster."""
    ordered = np.sort(rows, axis=1)
    counts = np.count_nonzero(~np.isnan(rows), axis=1)
    middle = np.stack([(counts - 1) // 2, counts // 2], axis=1)  # NaN sorts last
    medians: Array = np.take_along_axis(ordered, middle, axis=1).mean(axis=1)
    return medians
