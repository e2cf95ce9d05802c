"""Sliding windows over a series. A report calls these functions for every video, so they are optimized for speed.

Example: the largest of every three adjacent values.
    >>> stack_windows(np.array([1.0, 5.0, 2.0, 0.0, 3.0]), width=3).max(axis=0).tolist()
    [5.0, 5.0, 3.0]
"""

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from metrics.failures.break_types import NEIGHBORHOOD, Array

OWN_COLUMN = NEIGHBORHOOD
"""The index of the middle column in rows of `NEIGHBORHOOD` earlier values, one value, and as many later values."""


def stack_windows(values: Array, width: int) -> Array:
    """Return a view [width, windows] whose column i is `values[i : i + width]`.

    NumPy reduces a few long rows much faster than many short ones, so the windows are columns.
    """
    num_windows = len(values) - width + 1
    # Row k must hold the k-th value of every window. That is `values[k : k + num_windows]`, itself a sliding window.
    return sliding_window_view(values, num_windows)


def average_around(values: Array, radius: int) -> Array:
    """Return the mean of the values within `radius` of each value. The series is mirrored at its ends."""
    width = 2 * radius + 1
    padded = np.pad(values, radius, mode="reflect")
    return np.convolve(padded, np.ones(width) / width, mode="valid")


def gather_neighbors(values: Array) -> Array:
    """Return one row per value, with the `NEIGHBORHOOD` values on either side of it.

    The middle column, which would be the value itself, is NaN. So are the neighbors beyond the ends of the series.
    """
    padded = np.pad(values, NEIGHBORHOOD, constant_values=np.nan)
    windows = sliding_window_view(padded, 2 * NEIGHBORHOOD + 1)
    neighbors = windows.copy(order="F")  # Reductions over such short rows are faster in this order.
    neighbors[:, OWN_COLUMN] = np.nan
    return neighbors


def compute_row_medians(rows: Array) -> Array:
    """Return the median of each row without its NaNs, about ten times faster than `np.nanmedian`."""
    ordered = np.sort(rows, axis=1)  # NaN sorts last.
    counts = np.count_nonzero(~np.isnan(rows), axis=1)
    # The median is the mean of the two middle values. If the count is odd, both are the same value.
    middle_columns = np.stack([(counts - 1) // 2, counts // 2], axis=1)
    medians: Array = np.take_along_axis(ordered, middle_columns, axis=1).mean(axis=1)
    return medians
