"""How far each frame has gone on the way from the first pictures of a video to the last.

What moves goes to and fro in any features; what turns into something else goes one way. That tells a subject that
slowly becomes another one from a subject that turns around.

Example: one feature swings while the other one grows from the fifth frame on.
    >>> features = np.array([[frame % 2, max(0, frame - 3)] for frame in range(12)], dtype=np.float64)
    >>> gone = one_way(features)
    >>> (gone - gone[0]).round(1).tolist()
    [0.0, 0.0, 0.0, 0.0, 0.3, 0.7, 1.0, 1.4, 1.7, 2.1, 2.4, 2.8]
"""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from metrics.aggregation.drift import edge_length

BINS_PER_CHANNEL = 6
"""Shades of each channel that a palette tells apart."""

BIN_SIGMA = 0.8
"""Standard deviation, in shades, with which a colour counts for its neighbours, too: so it changes without steps."""

FRAMES_PER_BLOCK = 256
"""Frames at a time, so that the memory for shades does not grow with the video."""


def directional_change(features: NDArray[np.floating]) -> NDArray[np.float64]:
    """Returns how far each frame [T, D] has gone from the mean of the first 15 % of the frames to that of the last.

    The unit is the root mean square distance of all frames from their mean, which is 0 here: the variance of the result
    is the share of all change that lies on this way.
    """
    ends = edge_length(len(features))
    way = features[-ends:].mean(axis=0) - features[:ends].mean(axis=0)
    from_mean = features - features.mean(axis=0)
    spread = np.sqrt(np.square(from_mean).sum(axis=1).mean())
    gone: NDArray[np.float64] = (from_mean @ way).astype(np.float64)
    length = float(np.linalg.norm(way) * spread)
    return gone / length if length else gone


def soft_color_histograms(thumbnails: NDArray[np.uint8]) -> NDArray[np.float32]:
    """Returns the square root of how much of each frame has which colour, wherever it is, [T, SHADES ** 3]."""
    return np.concatenate(
        [
            _block_histograms(thumbnails[at : at + FRAMES_PER_BLOCK])
            for at in range(0, len(thumbnails), FRAMES_PER_BLOCK)
        ]
    )


def _block_histograms(thumbnails: NDArray[np.uint8]) -> NDArray[np.float32]:
    levels = np.arange(256, dtype=np.float32)[:, None] * ((BINS_PER_CHANNEL - 1) / 255)
    shades = np.exp(-np.square((levels - np.arange(BINS_PER_CHANNEL, dtype=np.float32)) / BIN_SIGMA) / 2)
    shades /= shades.sum(axis=-1, keepdims=True)
    red, green, blue = np.moveaxis(shades[thumbnails.reshape(len(thumbnails), -1, 3)], 2, 0)
    both = (red[..., :, None] * green[..., None, :]).reshape(*red.shape[:2], -1)
    shares = both.transpose(0, 2, 1) @ blue / red.shape[1]
    found: NDArray[np.float32] = np.sqrt(shares).reshape(len(thumbnails), -1)
    return found
