"""Describe the spatial layout of a frame, regardless of exposure, color and fine texture.

Example:
    >>> thumbnail = np.random.default_rng(0).uniform(0, 100, (28, 28)).astype(np.float32)
    >>> first, darker, mirrored = layout_vectors(np.stack([thumbnail, thumbnail / 2, thumbnail[:, ::-1]]))
    >>> bool(first @ darker > 0.99), bool(abs(first @ mirrored) < 0.2)
    (True, True)
"""

import numpy as np
from numpy.typing import NDArray

from metrics.runtime.opencv import cv2

BACKGROUND_SIGMA = 3.0
"""The sigma of a Gaussian blur, in thumbnail pixels. The blurred thumbnail is subtracted from the original.

This removes large areas such as a bright sky, which would make unrelated frames correlate.
"""

FLAT_AMPLITUDE = 0.5
"""A thumbnail is nearly blank if its lightness (0 to 100) varies by less than this, as a standard deviation."""


def layout_vectors(thumbnails: NDArray[np.float32]) -> NDArray[np.float64]:
    """Return one unit vector per thumbnail. The dot product of two vectors is about the correlation of their layouts.

    A vector consists of the thumbnail's pixels, followed by one extra component that sets blank thumbnails apart.
    """
    foreground = [thumbnail - cv2.GaussianBlur(thumbnail, (0, 0), BACKGROUND_SIGMA) for thumbnail in thumbnails]
    pixels = np.array(foreground, np.float64).reshape(len(thumbnails), -1)  # [samples, pixels]
    pixels -= pixels.mean(axis=1, keepdims=True)

    # The pixels of a blank thumbnail are now almost 0, and normalizing them would only amplify noise. So append a small
    # constant first. In a blank thumbnail the constant dominates, which makes blank thumbnails match only each other.
    # In any other thumbnail it is negligible.
    num_samples, num_pixels = pixels.shape
    constant = FLAT_AMPLITUDE * np.sqrt(num_pixels)  # the norm of pixels whose standard deviation is `FLAT_AMPLITUDE`
    vectors = np.hstack([pixels, np.full((num_samples, 1), constant)])  # [samples, pixels + 1]
    return np.asarray(vectors / np.linalg.norm(vectors, axis=1, keepdims=True))
