"""Projection of each frame onto the direction from the start of a video to its end, in feature space.

Ordinary motion makes features oscillate, whereas a gradual transformation moves them in one direction. This separates a
subject that slowly turns into a different one from a subject that merely turns around.

Example: one feature oscillates, and the other increases from the fifth frame on.
    >>> features = np.array([[frame % 2, max(0, frame - 3)] for frame in range(12)], dtype=np.float64)
    >>> progress = directional_change(features)
    >>> (progress - progress[0]).round(1).tolist()
    [0.0, 0.0, 0.0, 0.0, 0.3, 0.7, 1.0, 1.4, 1.7, 2.1, 2.4, 2.8]
"""

import numpy as np
from numpy.typing import NDArray

from metrics.aggregation.drift import edge_length

BINS_PER_CHANNEL = 6
"""Number of histogram bins per color channel."""

BIN_SIGMA = 0.8
"""Standard deviation of the soft bin assignment, in bins. It makes the histogram change smoothly with the colors."""

FRAMES_PER_BLOCK = 256
"""Number of frames processed at a time, which bounds memory use for long videos."""


def directional_change(features: NDArray[np.floating]) -> NDArray[np.float64]:
    """Project features [T, D] onto the direction from the mean of the first 15 % to the mean of the last 15 %.

    The result [T] is centered and divided by the RMS distance of the features from their mean. Its variance is
    therefore the fraction of the total variance that lies along this direction.
    """
    num_end_frames = edge_length(len(features))
    direction = features[-num_end_frames:].mean(axis=0) - features[:num_end_frames].mean(axis=0)
    centered = features - features.mean(axis=0)
    spread = np.sqrt(np.square(centered).sum(axis=1).mean())
    progress: NDArray[np.float64] = (centered @ direction).astype(np.float64)
    scale = float(np.linalg.norm(direction) * spread)
    return progress / scale if scale else progress


def soft_color_histograms(thumbnails: NDArray[np.uint8]) -> NDArray[np.float32]:
    """Return the square root of each frame's soft RGB histogram, shape [T, BINS_PER_CHANNEL ** 3]."""
    return np.concatenate(
        [
            _block_histograms(thumbnails[at : at + FRAMES_PER_BLOCK])
            for at in range(0, len(thumbnails), FRAMES_PER_BLOCK)
        ]
    )


def _block_histograms(thumbnails: NDArray[np.uint8]) -> NDArray[np.float32]:
    levels = np.arange(256, dtype=np.float32)[:, None] * ((BINS_PER_CHANNEL - 1) / 255)
    bin_weights = np.exp(-np.square((levels - np.arange(BINS_PER_CHANNEL, dtype=np.float32)) / BIN_SIGMA) / 2)
    bin_weights /= bin_weights.sum(axis=-1, keepdims=True)
    red, green, blue = np.moveaxis(bin_weights[thumbnails.reshape(len(thumbnails), -1, 3)], 2, 0)
    red_green = (red[..., :, None] * green[..., None, :]).reshape(*red.shape[:2], -1)
    fractions = red_green.transpose(0, 2, 1) @ blue / red.shape[1]
    histograms: NDArray[np.float32] = np.sqrt(fractions).reshape(len(thumbnails), -1)
    return histograms
