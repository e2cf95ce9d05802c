"""Dense inverse search (DIS) optical flow and its per-pair statistics, computed without torch.

Source: Kroeger et al., Fast Optical Flow using Dense Inverse Search (arXiv:1603.03590), as implemented in OpenCV.
"""

import numpy as np
from numpy.typing import NDArray

from metrics.errors import SettingError
from metrics.runtime.opencv import cv2

Image = NDArray[np.uint8]
"""An RGB frame [H, W, 3]."""

Flow = NDArray[np.float32]
"""Displacements (x, y) in pixels, [2, H, W]."""

DIS_SMALLEST_SIDE = 12
"""Minimum length of the longer frame side, in pixels. Source: OpenCV 5.0, `dis_flow.cpp` (medium preset)."""


class DenseInverseSearch:
    """OpenCV's DIS with the medium preset, applied to grayscale frames. Use one instance per video."""

    def __init__(self) -> None:
        self._dis = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)

    def estimate(self, left: Image, right: Image) -> Flow:
        """Return the flow from the left frame to the right frame."""
        height, width = left.shape[:2]
        if max(height, width) < DIS_SMALLEST_SIDE:
            raise SettingError(
                f"DIS needs frames with a side of at least {DIS_SMALLEST_SIDE} pixels, not {height} x {width}: set "
                "a larger `size`"
            )
        first, second = (cv2.cvtColor(np.ascontiguousarray(frame), cv2.COLOR_RGB2GRAY) for frame in (left, right))
        return np.ascontiguousarray(self._dis.calc(first, second, None).transpose(2, 0, 1))


def measure_warp_error(left: Image, right: Image, flow: Flow) -> tuple[float, int]:
    """Return the warp error of a frame pair and the number of pixels that the warped left frame covers.

    This is the NumPy counterpart of `metrics.flow.warping.pair_numbers`, which defines both numbers.

    Example: a frame that moves one pixel to the right is predicted exactly, except for its first column.
        >>> left = np.arange(36, dtype=np.uint8).reshape(3, 4, 3)
        >>> flow = np.stack([np.ones((3, 4), np.float32), np.zeros((3, 4), np.float32)])
        >>> measure_warp_error(left, np.roll(left, 1, axis=1), flow)
        (0.0, 9)
    """
    height, width, channels = left.shape
    columns = np.rint(flow[0] + np.arange(width, dtype=np.float32)).ravel()
    rows = np.rint(flow[1] + np.arange(height, dtype=np.float32)[:, None]).ravel()
    sources = np.flatnonzero((columns >= 0) & (columns <= width - 1) & (rows >= 0) & (rows <= height - 1))
    targets = rows[sources].astype(np.int64) * width + columns[sources].astype(np.int64)

    # Where several pixels move to the same target, the last one in row-major order wins.
    winners = np.full(height * width, -1)
    np.maximum.at(winners, targets, sources)
    covered = np.flatnonzero(winners >= 0)
    if not len(covered):
        return 0.0, 0

    predicted = left.reshape(-1, channels).take(winners[covered], axis=0)
    actual = right.reshape(-1, channels).take(covered, axis=0)
    squared_error = np.square(np.subtract(actual, predicted, dtype=np.int32)).sum(dtype=np.int64)
    return int(squared_error) / predicted.size, len(covered)


def measure_motion(flow: Flow) -> tuple[float, float]:
    """Return the mean length and the mean squared length of the flow vectors."""
    squared_length = np.square(flow[0]) + np.square(flow[1])
    return float(np.sqrt(squared_length).mean(dtype=np.float64)), float(squared_length.mean(dtype=np.float64))
