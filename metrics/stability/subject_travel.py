"""Measure how far a subject travels in front of the background, for `stagnation`.

A small subject hardly changes the image as a whole, so it is tracked separately. The background is the median image of
a segment of the video. The foreground is how much each pixel differs from it. The center of the foreground moves if a
subject travels, and stays in place for water, fire or a talking head.
"""

import numpy as np
from numpy.typing import NDArray

from metrics.features.base import Arrays
from metrics.runtime.opencv import cv2
from metrics.stability.features.image_statistics import THUMBNAIL_SIZE, TILES_PER_SIDE

FOREGROUND_SIGMA = 1.0
"""Blur of the differences from the background, in thumbnail pixels. It suppresses sparks, rain and shifting edges."""

RESTLESS_FACTOR = 2.0
"""A pixel's threshold for foreground is this multiple of its median difference over time, plus a constant.

Pixels that change all the time, such as moving water, thus get a high threshold.
"""

FOREGROUND_CONTRAST = 6.0
"""The constant part of the threshold for foreground, as a distance in CIELAB."""

FULL_FOREGROUND = 80.0
"""Samples are weighted by how visible their subject is. The weight is 1 if the summed foreground reaches this value."""

SUBJECT_RADIUS = 0.15
"""The RMS radius of a large subject, as a fraction of the frame. A more scattered foreground gets less weight."""


def measure_segment_travel(statistics: Arrays, horizon: int) -> NDArray[np.float64]:
    """Return the subject's travel in each segment of `horizon + 1` consecutive samples, as a fraction of the frame.

    Args:
        statistics: The arrays of `ImageStatistics`.
        horizon: The number of steps from the first to the last sample of a segment.
    """
    images = _restore_color_thumbnails(statistics)
    segments = [images[start : start + horizon + 1] for start in range(len(images) - horizon)]
    return np.array([_measure_travel(segment) for segment in segments])


def _restore_color_thumbnails(statistics: Arrays) -> NDArray[np.float32]:
    """Combine the lightness thumbnails and the tile colors of `ImageStatistics` into [samples, 28, 28, 3] in CIELAB."""
    scale = THUMBNAIL_SIZE // TILES_PER_SIDE
    tiles = statistics["colors"].reshape(-1, TILES_PER_SIDE, TILES_PER_SIDE, 3).astype(np.float32)
    images = tiles.repeat(scale, axis=1).repeat(scale, axis=2)
    images[..., 0] = statistics["thumbnail"]
    return np.asarray(images)


def _measure_travel(images: NDArray[np.float32]) -> float:
    """Return the standard deviation of the subject's position over time, as a fraction of the frame.

    The result is reduced if the subject is faint or scattered.

    Args:
        images: [samples, size, size, 3] The color thumbnails of one segment.
    """
    num_samples, size = images.shape[:2]
    foreground = _find_foreground(images).reshape(num_samples, -1)  # [samples, pixels]
    positions = np.indices((size, size)).reshape(2, -1).T / size  # [pixels, 2]

    # Treat each sample's foreground as a distribution over the pixels. Its mean is the subject's center.
    totals = foreground.sum(axis=1)
    distributions = foreground / np.maximum(totals, 1e-9)[:, None]
    centers = distributions @ positions  # [samples, 2]
    # Its variance, the mean square minus the squared mean, is the subject's squared radius.
    mean_squares = distributions @ np.sum(positions**2, axis=1)
    squared_radii = mean_squares - np.sum(centers**2, axis=1)

    # A sample counts less if its foreground is faint or scattered, so the result is 0 without a subject.
    visibility = np.minimum(totals / FULL_FOREGROUND, 1)
    compactness = 1 / (1 + (squared_radii / SUBJECT_RADIUS**2) ** 2)  # 1 for a point, and 0.5 at `SUBJECT_RADIUS`
    weights = visibility * compactness

    # The variance of the centers equals half the mean squared distance over all pairs of centers. In this form, each
    # pair can be weighted by the weights of its two samples.
    squared_distances = np.sum((centers[:, None] - centers) ** 2, axis=2)  # [samples, samples]
    variance = np.mean(np.outer(weights, weights) * squared_distances) / 2
    return float(np.sqrt(variance))


def _find_foreground(images: NDArray[np.float32]) -> NDArray[np.float64]:
    """Return by how much each pixel stands out from the median image, as [samples, size, size]."""
    background = np.median(images, axis=0)
    differences = images - background
    differences -= np.median(differences, axis=(1, 2), keepdims=True)  # Remove changes of exposure or color cast.
    distances = np.linalg.norm(differences, axis=3)
    blurred = np.array([cv2.GaussianBlur(distance, (0, 0), FOREGROUND_SIGMA) for distance in distances], np.float64)
    threshold = RESTLESS_FACTOR * np.median(blurred, axis=0) + FOREGROUND_CONTRAST  # [size, size]
    return np.asarray(np.maximum(blurred - threshold, 0))
