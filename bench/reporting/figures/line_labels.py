"""Name the lines of a plot beside their right ends, so that no color is needed to tell them apart."""

from __future__ import annotations

from collections.abc import Sequence
from statistics import fmean
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.lines import Line2D

FONT_SIZE = 6.5

ROW_HEIGHT = 0.115
"""The height of one row of text in inches."""

MARKER_OFFSET, TEXT_OFFSET = 0.1, 0.15
"""The distances from the right edge of the plot in inches."""

LEADER_COLOR = "#64748b"
"""The color of the connections between lines and labels, which must not look like data."""


def measure_labels(rows: Sequence[str], *, bold: bool) -> float:
    """Return the margin in inches that the rows of some escaped labels need to the right of a plot."""
    from matplotlib.font_manager import FontProperties
    from matplotlib.textpath import text_to_path

    font = FontProperties(size=FONT_SIZE, weight="bold" if bold else "normal")
    points = [text_to_path.get_text_width_height_descent(row, font, ismath=False)[0] for row in rows]
    return TEXT_OFFSET + float(max(points)) / 72


def label_lines(axes: Axes, lines: Sequence[Line2D], highlight: Line2D | None) -> None:
    """Write each line's marker and label to the right of the plot. The limits of the axes must be final."""
    to_fraction = axes.transData + axes.transAxes.inverted()
    ends = to_fraction.transform([np.asarray(line.get_xydata())[-1] for line in lines]).clip(0, 1)
    width, height = axes.bbox.width / axes.figure.dpi, axes.bbox.height / axes.figure.dpi
    labels = [str(line.get_label()) for line in lines]
    sizes = [len(label.splitlines()) * ROW_HEIGHT / height for label in labels]
    positions = spread_labels(ends[:, 1].tolist(), sizes)
    marker_x, text_x = 1 + MARKER_OFFSET / width, 1 + TEXT_OFFSET / width
    for line, label, (end_x, end_y), y in zip(lines, labels, ends, positions, strict=True):
        (leader,) = axes.plot([end_x, marker_x], [end_y, y], color=LEADER_COLOR, linewidth=0.4, linestyle=":")
        leader.set(transform=axes.transAxes, clip_on=False, zorder=1, marker=line.get_marker(), markevery=[1])
        leader.set(markersize=line.get_markersize(), markerfacecolor=line.get_color(), markeredgewidth=0)
        text = axes.text(text_x, y, label, transform=axes.transAxes, va="center", size=FONT_SIZE, linespacing=1.0)
        if line is highlight:
            text.set_fontweight("bold")


def spread_labels(targets: Sequence[float], sizes: Sequence[float]) -> list[float]:
    """Return the centers of labels that do not overlap, as close to their targets as possible and in the same order.

    The labels stay between 0 and 1 if they fit there.

    Example:
        >>> spread_labels([0.5, 0.5, 1.0], sizes=[0.25, 0.25, 0.25])
        [0.375, 0.625, 0.875]
    """
    order = np.argsort(targets, kind="stable")
    ordered_sizes = np.take(sizes, order)
    stacked_centers = np.cumsum(ordered_sizes) - ordered_sizes / 2
    # Each label moves up from its place in a tight stack, and no less than the label below it. Neighbors that would
    # break this rule form a group, which moves by the mean of their shifts.
    groups: list[list[float]] = []
    for shift in np.take(targets, order) - stacked_centers:
        groups.append([shift])
        while len(groups) > 1 and fmean(groups[-2]) > fmean(groups[-1]):
            upper_group = groups.pop()
            groups[-1] += upper_group
    shifts = np.array([fmean(group) for group in groups for _ in group])
    centers = np.empty(len(targets))
    centers[order] = stacked_centers + shifts.clip(0, max(0, 1 - sum(sizes)))
    return [float(center) for center in centers]
