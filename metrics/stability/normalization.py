"""Remove the exposure from the input of the networks, so that they judge texture and structure and not darkness.

Example:
    >>> image = np.random.default_rng(0).integers(0, 128, (8, 8, 3), np.uint8)
    >>> bool(np.allclose(normalize_exposure(image), normalize_exposure(2 * image)))
    True
"""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from metrics.stability.sampling import Image

TARGET_LEVEL = 0.5
MIN_LEVEL = 0.1
"""Darker images are not brightened further, because that would only amplify compression artifacts."""


def normalize_exposure(image: Image) -> NDArray[np.float32]:
    """Scale an image to a fixed root mean square level, and then to about zero mean and unit variance."""
    import cv2

    level = cv2.norm(image) / np.sqrt(image.size) / 255
    gain = TARGET_LEVEL / max(level, MIN_LEVEL) / 255
    return np.asarray(image * np.float32(gain / 0.225) - np.float32(0.45 / 0.225), np.float32)
