"""Recognize a frame that is a grid of several videos, by the edges or blank gaps that divide it into equal parts.

A line is a row or a column of pixels. A divider is a line that lies on a straight edge, or in a black or white gap.

Example: a dark video above a bright one.
    >>> gray = np.full((1, 224, 224), 60, np.int16)
    >>> gray[:, 112:] = 180
    >>> is_grid(gray)
    True
"""

import numpy as np
from numpy.typing import NDArray

from metrics.stability.features.lines import Lines, measure_edges

MIN_GRID_FRACTION = 0.6
"""Fraction of a line along which an edge or a gap must run to divide a grid of videos."""

BLACK_GAP_LEVEL, WHITE_GAP_LEVEL = 10, 245
"""A pixel is black at or below `BLACK_GAP_LEVEL`, and white at or above `WHITE_GAP_LEVEL`."""

GAP_REACH = 12
"""A gap is narrow. To tell it from a wide blank area, a line is compared with the lines this far from it."""

DIVIDER_TOLERANCE = 2
"""The number of lines by which a divider may miss its exact position."""


def is_grid(gray: NDArray[np.int16]) -> bool:
    """Return whether gray images [samples, height, width] are divided horizontally or vertically."""
    rows, columns = gray, gray.swapaxes(1, 2)
    return _has_divider(rows) or _has_divider(columns)


def _has_divider(lines: Lines) -> bool:
    """Return whether straight edges or blank gaps divide the lines into halves or thirds."""
    divider_fractions = np.maximum(measure_edges(lines), _measure_gaps(lines))  # [lines]

    def is_divided_at(position: float) -> bool:
        line = round(position * len(divider_fractions))  # the first line after the exact position
        nearby = divider_fractions[line - DIVIDER_TOLERANCE : line + DIVIDER_TOLERANCE]
        return bool(nearby.max() >= MIN_GRID_FRACTION)

    return is_divided_at(1 / 2) or (is_divided_at(1 / 3) and is_divided_at(2 / 3))


def _measure_gaps(lines: Lines) -> NDArray[np.float64]:
    """Return, for each line, how much it looks like a narrow gap. The result is 1 for a perfect gap.

    A gap is a blank line between lines that are not blank. A wide blank area, such as a night sky, gives 0.
    """
    mean_image = lines.mean(axis=0)
    white_fractions = (mean_image >= WHITE_GAP_LEVEL).mean(axis=1)
    black_fractions = (mean_image <= BLACK_GAP_LEVEL).mean(axis=1)
    blank_fractions = np.maximum(white_fractions, black_fractions)
    blank_before = np.roll(blank_fractions, GAP_REACH)  # of the line that is `GAP_REACH` lines earlier
    blank_after = np.roll(blank_fractions, -GAP_REACH)
    blank_nearby = np.maximum(blank_before, blank_after)
    return np.asarray(blank_fractions - blank_nearby)
