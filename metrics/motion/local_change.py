"""Measure the largest change of any small area over one second. It tells a quiet scene from a frozen one.

The mean difference between two frames cannot: a distant person hardly raises it, and compression removes the noise.

Example: one pixel of a thumbnail gets brighter by two gray levels per frame.
    >>> thumbnails = np.zeros((6, 32, 32), np.uint8)
    >>> thumbnails[:, 0, 0] = 2 * np.arange(6)
    >>> measure_local_change(thumbnails, fps=4.0).tolist()
    [0, 2, 4, 6, 8, 8]
"""

import numpy as np
from numpy.typing import NDArray

LOCAL_CHANGE = "local_change"
"""The name of the series in the score of `stillness`."""

LAG_SECONDS = 1.0
"""The time between the frames that are compared. Slow motion adds up over this time, and noise does not."""


def count_lag_frames(fps: float) -> int:
    """Return the number of frames between the frames that are compared."""
    return max(1, round(LAG_SECONDS * fps))


def measure_local_change(thumbnails: NDArray[np.uint8], fps: float) -> NDArray[np.uint8]:
    """Return, for each grayscale thumbnail [T, H, W], the largest change of a pixel since `LAG_SECONDS` earlier."""
    earlier = thumbnails[np.maximum(np.arange(len(thumbnails)) - count_lag_frames(fps), 0)]
    changes = np.maximum(thumbnails, earlier) - np.minimum(thumbnails, earlier)
    largest: NDArray[np.uint8] = changes.max(axis=(1, 2))
    return largest
