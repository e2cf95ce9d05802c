"""Find keyframes and repeated frames. They come from the encoding of a video, and are not part of its content.

At a keyframe, the codec refreshes the fine detail of the whole image, which can look like a small jump. Frames are
repeated when a video is converted to a higher frame rate.

Both functions read the series of the metric `stillness`, and return one flag per frame pair. Pair i consists of frames
i and i + 1.

Example: 8 images per second, stored at 24 fps.
    >>> mark_repeated_frames({"difference": [0.1, 0.1, 6.0] * 20}, fps=24.0)[3:9].tolist()
    [True, True, False, True, True, False]
"""

import numpy as np
from numpy.typing import NDArray

from metrics.failures.break_types import Array
from metrics.failures.sliding_windows import average_around, stack_windows
from metrics.packed_series import SeriesLike, has_values, to_array

SAME_LAYOUT_CORRELATION = 0.98
"""Thumbnails that correlate this much show the same picture. Only finer detail can have changed."""

MAX_HOLD_SECONDS = 0.5
"""The longest time for which a conversion of the frame rate repeats a frame."""

REPEAT_RATIO = 0.25
"""A repeated frame has a much smaller difference than the frames around it.

Its difference must be below this fraction of the largest difference in the preceding `MAX_HOLD_SECONDS`. The same test
applies to the following `MAX_HOLD_SECONDS`.
"""

MAX_REPEAT_DIFFERENCE = 2.0
"""The largest mean absolute difference, in gray levels, that compression leaves between a frame and its repetition."""

CADENCE_SECONDS = 2.0
"""The time on either side of a repeated frame in which other repeats are counted."""

MIN_REPEATED_FRACTION = 0.15
"""A conversion of the frame rate repeats at least this fraction of the frames within `CADENCE_SECONDS`."""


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

    # A repeat is a tiny difference with a much larger one shortly before it, and another one shortly after it.
    largest_before, largest_after = _find_largest_around(difference, reach=max(1, round(hold_seconds * fps)))
    is_between_steps = difference < REPEAT_RATIO * np.minimum(largest_before, largest_after)
    is_tiny = difference <= MAX_REPEAT_DIFFERENCE
    looks_repeated = is_between_steps & is_tiny

    # A conversion of the frame rate repeats frames regularly. A single pause belongs to the content.
    repeated_fraction = average_around(looks_repeated.astype(float), radius=round(CADENCE_SECONDS * fps))
    is_repeated: NDArray[np.bool_] = looks_repeated & (repeated_fraction >= MIN_REPEATED_FRACTION)
    return is_repeated


def _find_largest_around(values: Array, reach: int) -> tuple[Array, Array]:
    """Return, for each value, the largest of the `reach` values before it, and the largest of those after it.

    Example: the 0 in the middle has 5 and 1 before it, and 2 and 7 after it.
        >>> before, after = _find_largest_around(np.array([5.0, 1.0, 0.0, 2.0, 7.0]), reach=2)
        >>> float(before[2]), float(after[2])
        (5.0, 7.0)
    """
    padded = np.pad(values, reach, mode="reflect")
    windows = stack_windows(padded, width=2 * reach + 1)  # [width, values]: column i is centered on value i.
    rows_before, rows_after = windows[:reach], windows[-reach:]
    return rows_before.max(axis=0), rows_after.max(axis=0)
