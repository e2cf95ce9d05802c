"""Convert the stored series of videos into one signal per quality, such as motion or contrast.

Signals are in logarithmic units or in fractions of the range, so a difference of 0.05 means about 5%. The traces of
keyframes and of repeated frames are removed.
"""

from collections.abc import Mapping, Sequence

import numpy as np
from numpy.typing import NDArray

from bench.analysis.metric_names import EXPOSURE, STILLNESS
from metrics.api import Series
from metrics.failures.break_types import Array, SeriesByMetric
from metrics.failures.encoding import mark_possible_keyframes, mark_repeated_frames
from metrics.packed_series import has_values, to_array

Matrix = NDArray[np.float32]
"""A row per video and a column per frame. NaN marks the frames that a video lacks."""

COLOR_SERIES = ("saturation", "mean_warmth", "mean_tint")

MOTION_FLOORS = {"thumbnail_difference": 0.3, "difference": 1.0}
"""The series that measure motion, with the gray levels of noise that are added to them before a ratio.

Thumbnails hide most of the noise of compression. Some records have only the difference of whole frames.
"""

LOG_FLOOR = 0.01
"""Added to the contrast and the edge width before a ratio, because a flat image shows no relative change."""

FLAT_CONTRAST = 0.02
"""Below this contrast of five gray levels, as at the end of a fade, edge width and saturation measure only rounding."""

KEYFRAME_SHARPENING = 0.03
MAX_KEYFRAME_MOTION = 2.5
"""Skipped frames of a slow scene keep its layout, like a keyframe. But a keyframe that changes the thumbnail by more
than these gray levels also sharpens the image by this fraction.
"""

CUT_CORRELATION_DROP = 0.25
"""A frame whose correlation with its predecessor drops this much shows another picture, with a tone of its own."""


def read_signals(series: SeriesByMetric, num_frames: int, fps: float) -> dict[str, Array]:
    """Return the signals that the stored series of a video offer, with one value per frame.

    Example:
        >>> read_signals({"stillness": {"difference": [0.0, 0.0]}}, num_frames=3, fps=16.0)
        {'motion': array([0., 0., 0.]), 'jumps': array([0., 0., 0.])}
    """
    stillness = _read_arrays(series.get(STILLNESS, {}), (*MOTION_FLOORS, "correlation"), num_frames - 1)
    exposure = _read_arrays(series.get(EXPOSURE, {}), ("luma", "contrast", "edge_width", *COLOR_SERIES), num_frames)
    signals = dict(exposure)
    if "contrast" in exposure:
        signals["contrast"] = np.log(exposure["contrast"] + LOG_FLOOR)
        for name in exposure.keys() & {"edge_width", "saturation"}:
            signals[name] = _interpolate(exposure[name], exposure["contrast"] < FLAT_CONTRAST)
    if "edge_width" in exposure:
        signals["sharpness"] = -np.log(signals.pop("edge_width") + LOG_FLOOR)
    sharpness = signals.get("sharpness")
    if sharpness is not None and "contrast" in signals:
        # A double image lowers the contrast and widens the edges. Their steepness shows both effects.
        signals["edge_steepness"] = signals["contrast"] + sharpness
    if "correlation" in stillness:
        correlation = stillness["correlation"]
        is_cut = -np.diff(correlation, prepend=correlation[0]) >= CUT_CORRELATION_DROP
        if is_cut.any():
            signals = {name: _remove_steps(values, is_cut) for name, values in signals.items()}
    if "difference" in stillness:
        signals |= _read_motion(stillness, sharpness, fps)
    return signals


def stack_signals(videos: Sequence[Mapping[str, Array]], num_frames: int) -> dict[str, Matrix]:
    """Return a matrix for every signal that any of the videos has."""
    matrices: dict[str, Matrix] = {}
    for row, signals in enumerate(videos):
        for name, values in signals.items():
            if name not in matrices:
                matrices[name] = np.full((len(videos), num_frames), np.nan, np.float32)
            matrices[name][row, : len(values)] = values[:num_frames]
    return matrices


def _read_arrays(series: Series, names: Sequence[str], length: int) -> dict[str, Array]:
    """Return the series that have this length, with their undefined values interpolated."""
    arrays = {}
    for name in names:
        if not has_values(series, name):
            continue
        values = to_array(series, name)
        is_undefined = ~np.isfinite(values)
        if len(values) == length and not is_undefined.all():
            arrays[name] = _interpolate(values, is_undefined)
    return arrays


def _read_motion(stillness: Mapping[str, Array], sharpness: Array | None, fps: float) -> dict[str, Array]:
    """Return the "motion" into each frame, and as "jumps" the same signal without the keyframes."""
    name = next(name for name in MOTION_FLOORS if name in stillness)
    motion = _interpolate(stillness[name], mark_repeated_frames(stillness, fps))
    is_keyframe = mark_possible_keyframes(stillness)
    if sharpness is not None:
        is_keyframe &= (motion <= MAX_KEYFRAME_MOTION) | (np.diff(sharpness) >= KEYFRAME_SHARPENING)
    motion = np.log(np.append(motion[0], motion) + MOTION_FLOORS[name])
    jumps = np.where(np.append(False, is_keyframe), np.log(MOTION_FLOORS[name]), motion)
    return {"motion": motion, "jumps": jumps}


def _interpolate(values: Array, is_missing: NDArray[np.bool_]) -> Array:
    if not is_missing.any() or is_missing.all():
        return values
    known = np.flatnonzero(~is_missing)
    return np.interp(np.arange(len(values)), known, values[known])


def _remove_steps(values: Array, is_removed: NDArray[np.bool_]) -> Array:
    """Return a signal that does not change between the marked frame pairs."""
    return np.append(0.0, np.where(is_removed, 0.0, np.diff(values)).cumsum())
