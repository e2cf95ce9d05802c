"""Tell the traces that a file leaves in a video from its content: keyframes and repeated frames.

Both functions read the series of `stillness`, and return one flag per frame pair. Pair i ends at frame i + 1.

Example: 8 images per second, stored at 24 fps.
    >>> mark_repeated_frames({"difference": [0.1, 0.1, 6.0] * 20}, fps=24.0)[3:9].tolist()
    [True, True, False, True, True, False]
"""

from __future__ import annotations

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.failures.findings import Array
from metrics.packed_series import SeriesLike, has_values, to_array

SAME_LAYOUT_CORRELATION = 0.98
"""Thumbnails that correlate this much show the same picture. Only finer detail can have changed."""

MAX_HOLD_SECONDS = 0.5
"""The longest time for which a conversion of the frame rate repeats a frame."""

REPEAT_RATIO = 0.25
"""A repeated frame differs from its predecessor by at most this fraction of the steps before and after it."""

MAX_REPEAT_DIFFERENCE = 2.0
"""The mean absolute difference, in gray levels, that compression leaves between a frame and its repetition."""

MIN_REPEATED_FRACTION = 0.15
CADENCE_SECONDS = 2.0
"""A conversion repeats at least this fraction of the frames, within this time on either side of a repeated frame."""


def mark_possible_keyframes(stillness: SeriesLike) -> NDArray[np.bool_]:
    """Mark the frame pairs at which a jump can be a keyframe, because it changes only detail and keeps the layout."""
    if not has_values(stillness, "correlation"):
        return np.zeros(len(stillness.get("difference", ())), bool)
    return to_array(stillness, "correlation") >= SAME_LAYOUT_CORRELATION


def mark_repeated_frames(
    stillness: SeriesLike, fps: float, hold_seconds: float = MAX_HOLD_SECONDS
) -> NDArray[np.bool_]:
    """Mark the frame pairs that show one picture twice, because the file has a higher frame rate than its content."""
    if not has_values(stillness, "difference"):
        return np.zeros(0, bool)
    difference = to_array(stillness, "difference")
    hold = max(1, round(hold_seconds * fps))
    padded = np.pad(difference, hold, mode="reflect")
    largest = sliding_window_view(padded, len(padded) - hold + 1).max(axis=0)  # the maximum of `hold` adjacent pairs
    step = np.minimum(largest[: len(difference)], largest[hold + 1 :])  # the largest before, and the largest after
    is_repeat = (difference < REPEAT_RATIO * step) & (difference <= MAX_REPEAT_DIFFERENCE)
    is_regular = _average_around(is_repeat.astype(float), round(CADENCE_SECONDS * fps)) >= MIN_REPEATED_FRACTION
    repeated: NDArray[np.bool_] = is_repeat & is_regular
    return repeated


def _average_around(values: Array, radius: int) -> Array:
    width = 2 * radius + 1
    return np.convolve(np.pad(values, radius, mode="reflect"), np.ones(width) / width, mode="valid")
