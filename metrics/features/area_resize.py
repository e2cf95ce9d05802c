"""Downscale grayscale images by area averaging, with the result of OpenCV's `INTER_AREA` in a third of its time.

OpenCV has no vectorized code for fractional scale factors. But a scale factor q / p maps every block of p pixels to q
pixels with the same weights, so the resize is two small matrix products. With integer weights, the products are exact
and each output is an integer divided by p². If p is odd, that quotient is at least 1 / (2 p²) away from a rounding tie.
This margin exceeds OpenCV's floating-point error, so both round to the same gray level.
"""

from __future__ import annotations

from fractions import Fraction
from functools import lru_cache

import numpy as np
from numpy.typing import NDArray

Gray = NDArray[np.uint8]

MAX_BLOCK = 45
"""Largest p whose margin (2.5e-4 gray levels) exceeds OpenCV's worst-case error. It covers 720 to 256 pixels."""


def downscale_area(image: Gray, short_side: int) -> Gray:
    """Return an image [H, W] scaled down so that its shorter side has `short_side` pixels.

    Example:
        >>> downscale_area(np.tile(np.array([0, 30, 60], np.uint8), (3, 2)), short_side=2).tolist()
        [[10, 50, 10, 50], [10, 50, 10, 50]]
    """
    scale = Fraction(short_side, min(image.shape))
    block = scale.denominator
    if scale.numerator == 1 or block % 2 == 0 or block > MAX_BLOCK:
        return _resize_with_opencv(image, scale)
    axis = int(image.shape[1] >= image.shape[0])
    if image.shape[axis] % block == 0:
        return _resize_blocks(image, scale)

    # The longer side ends in a partial block, whose last pixel has different weights. OpenCV resizes that block.
    end = (image.shape[axis] // block - 1) * block
    if end == 0:
        return _resize_with_opencv(image, scale)
    body, tail = np.split(image, [end], axis=axis)
    return np.concatenate([_resize_blocks(body, scale), _resize_with_opencv(tail, scale)], axis=axis)


def _resize_with_opencv(image: Gray, scale: Fraction) -> Gray:
    import cv2

    factor = float(scale)
    return np.asarray(cv2.resize(image, None, fx=factor, fy=factor, interpolation=cv2.INTER_AREA), np.uint8)


def _resize_blocks(image: Gray, scale: Fraction) -> Gray:
    """Resize an image whose sides are multiples of the denominator of the scale factor."""
    import cv2

    block = scale.denominator
    weights = _overlap_matrix(scale)
    width = image.shape[1]
    rows = weights @ image.astype(np.float32).reshape(-1, block, width)
    sums = rows.reshape(len(rows), -1, block) @ np.ascontiguousarray(weights.T)
    return np.asarray(cv2.convertScaleAbs(sums.reshape(-1, int(width * scale)), alpha=1 / block**2), np.uint8)


@lru_cache(maxsize=8)
def _overlap_matrix(scale: Fraction) -> NDArray[np.float32]:
    """Return the overlap of each output pixel of a block with each input pixel, [q, p], in 1 / q input pixels."""
    outputs = scale.numerator
    inputs = scale.denominator
    subpixels = np.arange(outputs * inputs)
    overlap = np.zeros((outputs, inputs), np.float32)
    np.add.at(overlap, (subpixels // inputs, subpixels // outputs), 1)
    return overlap
