"""Measure a still image at the border of the frame, such as the input image that a demo shows beside its video.

A line is a row or a column of pixels, and line 0 is at the border. A line is fixed if it hardly changes over time.
There are two ways to recognize a still image:

1. The first half of the frame is fixed, and the second half is a video that starts from the same image.
2. A band of fixed lines ends at a straight edge, and the lines after the edge move. The motionless background of a
   fixed shot has no such edge.
"""

import numpy as np
from numpy.typing import NDArray

from metrics.stability.features.lines import (
    BLURRED_LINES,
    MIN_EDGE_FRACTION,
    MIN_PICTURE_FRACTION,
    Lines,
    count_leading,
    measure_edges,
    skip_first_second,
)

MIN_FIXED_FRACTION = 0.08
"""The thinnest still image that is removed, as a fraction of the frame."""

MAX_FIXED_CHANGE = 2.0
"""A line is fixed if its pixels vary over time by at most this many gray levels on average.

Compression alone causes this much variation.
"""

LEAK_LINES = 4
"""Compression can make this many lines of a still image change along with the video beside them."""

CALM_LINES = 2
"""Compression can make about this many lines of the video look fixed, like the still image beside them."""

MOTION_LINES = 4
"""The number of lines after the edge that are checked for motion."""

MIN_MOVING_CHANGE = 2 * MAX_FIXED_CHANGE
"""A pixel moves if its range of gray levels over time exceeds this."""

MIN_MOVING_FRACTION = 0.5
"""The fraction of the pixels in `MOTION_LINES` that must move."""

MAX_HALVES_DIFFERENCE = 0.25
"""Two halves show the same image if `var(first - second) < MAX_HALVES_DIFFERENCE * (var(first) + var(second))`."""

VIDEO_CHANGE_RATIO, VIDEO_CHANGE_MARGIN = 2, 0.5
"""The second half is a video if `video_change > VIDEO_CHANGE_RATIO * image_change + VIDEO_CHANGE_MARGIN`.

The margin, in gray levels, is needed because the still image may not change at all.
"""


def measure_still_image(lines: Lines) -> int:
    """Return the number of leading lines that form a still image, including its blurred edge, or 0 if there is none."""
    settled = skip_first_second(lines)
    pixel_change = np.ptp(settled, axis=0)  # [lines, pixels], the range of gray levels over time
    line_change = pixel_change.mean(axis=1)
    num_lines = len(line_change)
    num_fixed = count_leading(line_change <= MAX_FIXED_CHANGE)
    if _starts_with_input_image(lines[0], line_change, num_fixed):
        return num_lines // 2 + BLURRED_LINES

    is_too_thin = num_fixed < MIN_FIXED_FRACTION * num_lines
    leaves_too_little_picture = num_fixed > (1 - MIN_PICTURE_FRACTION) * num_lines
    if is_too_thin or leaves_too_little_picture:
        return 0

    edge_line = _find_edge_near(settled, num_fixed)
    if edge_line is None:
        return 0
    picture_start = edge_line + 1 + BLURRED_LINES  # Skip the edge's own line, and the blur after it.
    is_moving = pixel_change[picture_start : picture_start + MOTION_LINES] > MIN_MOVING_CHANGE
    return picture_start if is_moving.mean() >= MIN_MOVING_FRACTION else 0


def _find_edge_near(lines: Lines, first_changing_line: int) -> int | None:
    """Return the line near `first_changing_line` that lies most clearly on a straight edge, or None if none does."""
    start = first_changing_line - CALM_LINES  # The video's first lines may look fixed, so the edge may be earlier.
    stop = first_changing_line + LEAK_LINES  # The still image's last lines may change, so the edge may be later.
    edge_fractions = measure_edges(lines)[start:stop]
    if edge_fractions.max() < MIN_EDGE_FRACTION:
        return None
    return start + int(edge_fractions.argmax())


def _starts_with_input_image(first_sample: NDArray[np.int16], line_change: NDArray[np.float64], num_fixed: int) -> bool:
    """Return whether the first half of the lines is a still input image, and the second half is its video.

    Args:
        first_sample: Gray levels [lines, pixels].
        line_change: The mean range of gray levels over time in each line.
        num_fixed: The number of leading lines that are fixed.
    """
    # The lines around the middle are left out, because compression mixes the halves there.
    half = len(line_change) // 2
    image_stop = half - LEAK_LINES
    video_start = half + CALM_LINES
    if num_fixed < image_stop or not _has_equal_halves(first_sample):
        return False
    image_change = line_change[:image_stop].mean()
    video_change = line_change[video_start:].mean()
    return bool(video_change > VIDEO_CHANGE_RATIO * image_change + VIDEO_CHANGE_MARGIN)


def _has_equal_halves(image: NDArray[np.int16]) -> bool:
    """Return whether the first and the last half of the lines show the same image, as an input and its video do."""
    half = len(image) // 2
    # Average the lines of each half, and subtract that average from every line of the half. This removes differences in
    # brightness. It also removes any gradient along the lines, which would make unrelated halves look alike.
    first = image[:half] - image[:half].mean(axis=0)
    second = image[-half:] - image[-half:].mean(axis=0)
    variance_if_unrelated = np.var(first) + np.var(second)
    return bool(np.var(first - second) < MAX_HALVES_DIFFERENCE * variance_if_unrelated)
