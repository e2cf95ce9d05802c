"""Measure a bar of one gray level at the border of the frame, such as the black bar of a letterboxed video.

A line is a row or a column of pixels. Line 0 is at the border.

Example: 28 black rows above the picture. One more row is counted, because resizing blurs the bar's edge.
    >>> rows = np.random.default_rng(0).integers(60, 200, (10, 224, 224), np.int16)
    >>> rows[:, :28] = 0
    >>> measure_bar(rows)
    29
"""

import numpy as np

from metrics.stability.features.lines import BLURRED_LINES, MIN_EDGE_FRACTION, Lines, count_leading, skip_first_second

MIN_BAR_LINES = 4
"""The thinnest bar that is removed."""

BAR_TOLERANCE = 6
"""Gray levels by which compression may change a bar."""

MAX_STRAY_FRACTION = 0.02
"""A line belongs to a bar if less than this fraction of its pixels ever leave the bar's gray level."""

BAR_EDGE_LINES = 3
"""The picture must begin within this many lines after a bar."""

BLACK_BAR_LEVEL, WHITE_BAR_LEVEL = 20, 235
"""A bar is black at or below the first gray level, and white at or above the second."""


def measure_bar(lines: Lines) -> int:
    """Return the number of leading lines that form a bar, including its blurred edge, or 0 if there is no bar."""
    lines = skip_first_second(lines)  # [samples, lines, pixels]
    level = int(np.median(lines[:, 0]))  # the gray level of the outermost line
    ever_differs = (np.abs(lines - level) > BAR_TOLERANCE).any(axis=0)  # [lines, pixels]
    stray_fractions = ever_differs.mean(axis=1)
    is_bar_line = stray_fractions < MAX_STRAY_FRACTION
    length = count_leading(is_bar_line)
    num_other_lines = len(is_bar_line) - length
    if length < MIN_BAR_LINES or num_other_lines <= BAR_EDGE_LINES:
        return 0

    # A bar ends abruptly: in one of the next lines, many pixels differ from the bar.
    has_straight_edge = stray_fractions[length : length + BAR_EDGE_LINES].max() >= MIN_EDGE_FRACTION
    # A clear sky is uniform too. So a bar must be black or white, or have a counterpart at the opposite border.
    is_black_or_white = level <= BLACK_BAR_LEVEL or level >= WHITE_BAR_LEVEL
    opposite_length = count_leading(is_bar_line[::-1])
    has_counterpart = opposite_length + BLURRED_LINES >= length  # at least as thick, apart from a blurred edge
    if has_straight_edge and (is_black_or_white or has_counterpart):
        return length + BLURRED_LINES
    return 0
