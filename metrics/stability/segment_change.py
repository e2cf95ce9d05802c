"""Measure how much the image changes within each segment of a video, for `stagnation`.

A sample is one of the frames that are measured, two per second. The horizon is the number of steps from a segment's
first sample to its last. Segment s consists of the samples s to s + horizon, so the segments overlap.

A sample's layout describes its thumbnail, without the exposure and the colors. It is a unit vector with one component
for each pixel, and one extra component at the end that sets blank thumbnails apart.
"""

import math

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.features.base import Arrays
from metrics.stability.layout import layout_vectors

TREND_PIXELS = 8
"""The number of thumbnail pixels (1 %) that are used to measure a segment's trend.

A trend is a slow, local change, such as a glass filling with water. To measure it, a straight line is fitted to each
pixel's values over time, and the largest absolute slopes are averaged.
"""

TREND_WEIGHT = 2.25
"""The trend is multiplied by this factor. In static videos, it is then about as large as the change of the layout."""

ACTION_TILES = 8
"""Number of tiles (4 % of the frame) whose change of color indicates action in a fixed shot, such as a dancer."""

FLAT_COLOR_AMPLITUDE = 2.0
"""A barely visible color variation in CIELAB. It keeps the normalization of a flat image from amplifying noise."""


def measure_segment_change(statistics: Arrays, horizon: int) -> NDArray[np.float64]:
    """Return, for each segment, the geometric mean of the layout change and the local color change.

    The geometric mean is large only if both changes are large. Rippling water changes the layout but hardly the colors,
    so the result is small. A moving subject changes both.

    Args:
        statistics: The arrays of `ImageStatistics`.
        horizon: The number of steps from the first to the last sample of a segment.
    """
    layout_change = _measure_layout_change(layout_vectors(statistics["thumbnail"]), horizon)
    color_change = _measure_local_color_change(statistics["colors"], horizon)
    return np.asarray(np.sqrt(layout_change * color_change))


def _measure_layout_change(layouts: NDArray[np.float64], horizon: int) -> NDArray[np.float64]:
    """Return, for each segment, the change of the whole layout or the weighted trend, whichever is larger."""
    # Between unit vectors, half the squared distance is one minus the correlation.
    correlation_loss = _average_squared_distances(layouts, horizon) / 2
    steady_change = TREND_WEIGHT * _measure_local_trend(layouts, horizon)
    return np.asarray(np.maximum(correlation_loss, steady_change))


def _measure_local_trend(layouts: NDArray[np.float64], horizon: int) -> NDArray[np.float64]:
    """Fit a straight line to each pixel over each segment, and return the mean of the steepest absolute slopes."""
    pixels = layouts[:, :-1]  # without the extra component
    segments = sliding_window_view(pixels, horizon + 1, axis=0)  # [segments, pixels, samples]
    times = np.linspace(-0.5, 0.5, horizon + 1)
    slope_weights = times / (times @ times)  # The slope of a least-squares line is a weighted sum of the values.
    slopes = segments @ slope_weights  # [segments, pixels]
    return _average_largest(np.abs(slopes), TREND_PIXELS)


def _measure_local_color_change(colors: NDArray[np.float16], horizon: int) -> NDArray[np.float64]:
    """Return, for each segment, the change of the tiles that change most, regardless of exposure and color cast."""
    # Standardize the colors of each sample over its tiles, which removes the exposure and any color cast.
    centered = colors - colors.mean(axis=1, keepdims=True, dtype=np.float64)  # [samples, tiles, 3]
    variances = np.sum(centered**2, axis=2, keepdims=True).mean(axis=1, keepdims=True)  # [samples, 1, 1]
    normalized = centered / np.sqrt(variances + FLAT_COLOR_AMPLITUDE**2)
    tile_changes = _average_squared_distances(normalized, horizon)  # [segments, tiles]
    return _average_largest(tile_changes, ACTION_TILES)


def _average_squared_distances(vectors: NDArray[np.float64], horizon: int) -> NDArray[np.float64]:
    """Return, for each segment, the mean squared distance between samples that are at least half the horizon apart.

    With a horizon of 3, segment 0 compares the samples (0, 2), (1, 3) and (0, 3).
    `vectors` has the shape [samples, ..., components], and the result has the shape [segments, ...].
    """
    lags = range(math.ceil(horizon / 2), horizon + 1)
    total = sum(_sum_squared_distances(vectors, horizon, lag) for lag in lags)
    num_pairs = sum(_count_pairs(horizon, lag) for lag in lags)
    return np.asarray(total / num_pairs)


def _sum_squared_distances(vectors: NDArray[np.float64], horizon: int, lag: int) -> NDArray[np.float64]:
    """Return, for each segment, the sum of the squared distances between its samples that are `lag` apart."""
    # Pair i joins samples i and i + lag.
    earlier, later = vectors[:-lag], vectors[lag:]
    squared_distances = np.sum((earlier - later) ** 2, axis=-1)  # [pairs, ...]
    # Segment s contains consecutive pairs, starting with pair s.
    by_segment = sliding_window_view(squared_distances, _count_pairs(horizon, lag), axis=0)  # [segments, ..., pairs]
    return np.asarray(by_segment.sum(axis=-1))


def _count_pairs(horizon: int, lag: int) -> int:
    """Return how many pairs of samples in a segment are `lag` apart. Of four samples, two pairs are 2 apart."""
    num_samples = horizon + 1
    return num_samples - lag


def _average_largest(rows: NDArray[np.float64], count: int) -> NDArray[np.float64]:
    """Return the mean of the `count` largest values in each row."""
    return np.asarray(np.sort(rows, axis=1)[:, -count:].mean(axis=1))
