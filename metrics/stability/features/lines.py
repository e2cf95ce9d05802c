"""View the opening of a video as rows or columns of pixels, and find the straight edges that run along them.

The modules `bars`, `still_images` and `grids` use this to find the parts of a frame that do not show the video.

Example: an image that is black in its first ten rows, and gray below. Both rows at the boundary lie on the edge.
    >>> lines = np.zeros((1, 20, 8), np.int16)
    >>> lines[:, 10:] = 100
    >>> np.flatnonzero(measure_edges(lines)).tolist()
    [9, 10]
"""

import numpy as np
from numpy.typing import NDArray

from metrics.stability.features.sampling import SAMPLES_PER_SECOND

Lines = NDArray[np.int16]
"""Gray levels [samples, lines, pixels]. The lines are rows or columns, counted from one border of the frame."""

MIN_PICTURE_FRACTION = 0.2
"""Bars and still images are removed only if at least this fraction of the lines remains."""

MIN_EDGE_FRACTION = 0.5
"""Fraction of a line along which an edge must run to count as straight."""

BLURRED_LINES = 1
"""The number of lines in which resizing mixes the two sides of an edge."""

EDGE_RATIO, EDGE_MARGIN = 1.5, 3
"""A pixel lies on an edge if `gradient > EDGE_RATIO * nearby_gradient + EDGE_MARGIN`."""

NEARBY_DISTANCES = (4, 5)
"""The distances, in lines, at which the nearby gradient is measured. Closer lines are part of a blurred edge."""

MIN_SETTLED_SAMPLES = 2 * SAMPLES_PER_SECOND
"""`skip_first_second` drops the first second only if at least this many samples remain."""


def skip_first_second(lines: Lines) -> Lines:
    """Return the lines without the samples of the first second, which may be garbled or part of a fade-in.

    A very short video keeps all its samples.
    """
    later = lines[SAMPLES_PER_SECOND:]
    return later if len(later) >= MIN_SETTLED_SAMPLES else lines


def count_leading(flags: NDArray[np.bool_]) -> int:
    """Return the number of true flags before the first false one."""
    return len(flags) if flags.all() else int(flags.argmin())


def measure_edges(lines: Lines) -> NDArray[np.float64]:
    """Return, for each line, the fraction of its pixels that lie on an edge."""
    # A line's gradient is the difference between the next and the previous line, averaged over the samples.
    next_lines, previous_lines = lines[:, 2:], lines[:, :-2]
    gradients = np.abs(next_lines - previous_lines).mean(axis=0)  # [inner lines, pixels]

    # Texture has large gradients everywhere. An edge must stand out from the gradients a few lines away on both sides.
    near, far = NEARBY_DISTANCES
    gradients_before = (_shift_rows(gradients, -near) + _shift_rows(gradients, -far)) / 2
    gradients_after = (_shift_rows(gradients, near) + _shift_rows(gradients, far)) / 2
    is_edge = gradients > EDGE_RATIO * np.maximum(gradients_before, gradients_after) + EDGE_MARGIN
    return np.asarray(np.pad(is_edge.mean(axis=1), 1))  # The first and the last line have no gradient, and get 0.


def _shift_rows(rows: NDArray[np.float64], offset: int) -> NDArray[np.float64]:
    """Return, for each row i, the row i + offset. Beyond the ends, return the first or the last row."""
    return np.asarray(rows.take(np.arange(len(rows)) + offset, axis=0, mode="clip"))
