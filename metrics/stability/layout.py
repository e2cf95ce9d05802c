"""Describe the spatial layout of a frame, regardless of exposure, color and fine texture.

Example:
    >>> thumbnail = np.random.default_rng(0).uniform(0, 100, (28, 28)).astype(np.float32)
    >>> first, darker, mirrored = layout_vectors(np.stack([thumbnail, thumbnail / 2, thumbnail[:, ::-1]]))
    >>> bool(first @ darker > 0.99), bool(abs(first @ mirrored) < 0.2)
    (True, True)
"""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

BACKGROUND_SIGMA = 3.0
"""Blur of the background that is subtracted, in thumbnail pixels. A bright sky would make any two frames similar."""

FLAT_AMPLITUDE = 0.5
"""Lightness variation (0 to 100) below which a thumbnail counts as flat."""


def layout_vectors(thumbnails: NDArray[np.float32]) -> NDArray[np.float64]:
    """Return one unit vector per thumbnail. The dot product of two vectors is the correlation of the two layouts.

    The last component represents flatness. Two blank frames therefore match each other, and match no other frame.
    """
    import cv2

    foreground = [thumbnail - cv2.GaussianBlur(thumbnail, (0, 0), BACKGROUND_SIGMA) for thumbnail in thumbnails]
    pixels = np.array(foreground, np.float64).reshape(len(thumbnails), -1)  # [samples, pixels]
    pixels -= pixels.mean(axis=1, keepdims=True)
    flat_norm = FLAT_AMPLITUDE * np.sqrt(pixels.shape[1])  # the norm of a thumbnail that is barely not flat
    vectors = np.hstack([pixels, np.full((len(pixels), 1), flat_norm)])  # [samples, pixels + 1]
    return np.asarray(vectors / np.linalg.norm(vectors, axis=1, keepdims=True))
