"""Plot many models as small multiples: a panel per model, with the other models in gray, on shared axes.

The margins are computed from the font size. Matplotlib's layout engines would take longer than the drawing. Its
`sharex` and `sharey` are not used either, because each change to one panel would update all pairs of panels.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import numpy as np

from bench.reporting.figures.model_labels import count_lines, measure_widest_word, wrap_label
from bench.reporting.figures.style import (
    COLUMN_WIDTH,
    FONT_SIZE,
    LINE_HEIGHT,
    NOTE_COLOR,
    TEXT_WIDTH,
    TITLE_SIZE,
    create_figure,
    escape_label,
)

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.lines import Line2D

OTHERS_COLOR = "#c3cad4"

MAX_GRAY_MODELS, GRAY_SAMPLE_SIZE = 20, 8
"""With more models than the maximum, only a sample is drawn in gray, so that the figure grows linearly."""

PANELS_PER_COLUMN_WIDTH = (3, 2, 1)
"""The first of these counts applies at which no word of a title has to break."""

MAX_NARROW_ROWS = 7
"""A figure that would have more rows than this spans both columns of a paper."""

PANEL_HEIGHT, ROW_GAP, COLUMN_GAP = 0.72, 0.1, 0.14
TITLE_LINE_HEIGHT, BOTTOM_MARGIN, MAX_LEFT_MARGIN = 0.14, 0.32, 0.5
"""Sizes in inches. A panel's title may also use the gap to the right of the panel."""


class SmallMultiples:
    """A figure with one panel per model. The caller draws each model's own curve into its panel.

    Args:
        labels: The title of each panel, by method.
        title: The title of the figure.
        unit: The unit of the y axis, shown below the title.
        highlight: The method whose title is bold, if there is room for that.

    Attributes:
        panels: The axes by method.
        shared_axes: The first panel. Its y scale, limits, ticks and x label apply to all panels after `finish`.
    """

    def __init__(self, labels: Mapping[str, str], title: str, unit: str, highlight: str) -> None:
        width, num_columns = _choose_columns(list(labels.values()))
        num_rows = math.ceil(len(labels) / num_columns)
        label_width = _measure_label_room(width, num_columns)
        if measure_widest_word([labels.get(highlight, "")], is_bold=True) > label_width:
            highlight = ""
        titles = {method: wrap_label(text, label_width, is_bold=method == highlight) for method, text in labels.items()}
        titles_height = LINE_HEIGHT * max(map(count_lines, titles.values()))

        heading = wrap_label(title, width - 0.05, size=TITLE_SIZE, is_bold=True)
        heading_height = TITLE_LINE_HEIGHT * count_lines(heading)
        notes = [escape_label(unit)] if unit else []
        if len(labels) > MAX_GRAY_MODELS:
            notes.append("gray: a sample of the other models")
        top_margin = heading_height + LINE_HEIGHT * len(notes) + ROW_GAP
        height = top_margin + num_rows * (titles_height + PANEL_HEIGHT + ROW_GAP) - ROW_GAP + BOTTOM_MARGIN
        self.figure = create_figure(width, height)
        self.figure.text(0.01, 1 - 0.02 / height, heading, size=TITLE_SIZE, weight="bold", va="top")
        self.figure.text(0.01, 1 - (0.02 + heading_height) / height, "\n".join(notes), color=NOTE_COLOR, va="top")
        grid = self.figure.add_gridspec(
            num_rows,
            num_columns,
            right=1 - COLUMN_GAP / width,
            top=1 - (top_margin + titles_height) / height,
            bottom=BOTTOM_MARGIN / height,
            hspace=(titles_height + ROW_GAP) / PANEL_HEIGHT,
            wspace=COLUMN_GAP / (label_width - COLUMN_GAP),
        )
        self.panels: dict[str, Axes] = {}
        for index, (method, text) in enumerate(titles.items()):
            axes = self.figure.add_subplot(grid[index])
            axes.set_title(text, size=FONT_SIZE, weight="bold" if method == highlight else "normal", pad=2.5)
            # Ticks take most of the drawing time, so only the outer panels have them.
            axes.yaxis.set_visible(index % num_columns == 0)
            axes.xaxis.set_visible(index + num_columns >= len(titles))
            self.panels[method] = axes
        self.shared_axes = self.figure.axes[0]
        for axes in self.panels.values():  # The data of every panel extends the same bounding box.
            axes.dataLim = self.shared_axes.dataLim
            axes.ignore_existing_data_limits = False
        self.shared_axes.locator_params(axis="x", nbins=3)
        self.shared_axes.locator_params(axis="y", nbins=4, min_n_ticks=3)

    def finish(self, lines: Sequence[Line2D]) -> None:
        """Fit the axes, and add the other models to each panel. `lines` has each model's line."""
        self._fit_y_axis()
        self._copy_shared_axes()
        self._draw_others(lines if len(self.panels) <= MAX_GRAY_MODELS else self._sample_models(lines))
        self.shared_axes.xaxis.label.set_visible(False)
        self.figure.supxlabel(self.shared_axes.get_xlabel(), y=0.04 / self.figure.get_figheight())

    def _fit_y_axis(self) -> None:
        """Fit the y axis to the lines, because one wide confidence band would flatten them all. Then fit the margin."""
        from matplotlib.transforms import Bbox

        self.shared_axes.dataLim.set_points(Bbox.null().get_points())
        for axes in self.panels.values():
            for line in axes.lines:
                if line.get_transform() is axes.transData:
                    axes.update_datalim(line.get_xydata())
        self.shared_axes.set_ymargin(0.1)
        labels = self.shared_axes.get_yticklabels()
        label_width = max((label.get_window_extent().width for label in labels), default=0.0) / self.figure.dpi
        self.figure.subplots_adjust(left=(label_width + 0.08) / self.figure.get_figwidth())

    def _copy_shared_axes(self) -> None:
        """Give every panel the y scale, the limits and the ticks of the first one."""
        first, *others = self.panels.values()
        for axes in others:
            axes.set_xlim(first.get_xlim())
            axes.set_ylim(first.get_ylim())
            axes.set_yscale(first.get_yscale())
            for axis, original in ((axes.xaxis, first.xaxis), (axes.yaxis, first.yaxis)):
                axis.major, axis.minor = original.major, original.minor

    def _sample_models(self, lines: Sequence[Line2D]) -> list[Line2D]:
        """Return the lines of `GRAY_SAMPLE_SIZE` models, evenly spaced from the first panel with values to the last."""
        with_values = {line.axes for line in lines if np.isfinite(np.asarray(line.get_ydata(orig=False))).any()}
        panels = [axes for axes in self.panels.values() if axes in with_values]
        positions = np.linspace(0, len(panels) - 1, min(GRAY_SAMPLE_SIZE, len(panels)))
        sampled = {panels[round(position)] for position in positions}
        return [line for line in lines if line.axes in sampled]

    def _draw_others(self, lines: Sequence[Line2D]) -> None:
        """Copy each line into the background of all other panels."""
        from matplotlib.collections import LineCollection

        for axes in self.panels.values():
            others = [line.get_path().vertices for line in lines if line.axes is not axes]
            axes.add_collection(LineCollection(others, colors=OTHERS_COLOR, linewidths=0.5, zorder=0.5), autolim=False)


def _choose_columns(labels: Sequence[str]) -> tuple[float, int]:
    """Return the width of the figure in inches, and the number of panels in a row."""
    widest_word = measure_widest_word(labels)
    fitting = [count for count in PANELS_PER_COLUMN_WIDTH if widest_word <= _measure_label_room(COLUMN_WIDTH, count)]
    num_columns = max(fitting, default=1)
    if len(labels) > MAX_NARROW_ROWS * num_columns:
        return TEXT_WIDTH, 2 * num_columns
    num_rows = math.ceil(len(labels) / num_columns)
    return COLUMN_WIDTH, math.ceil(len(labels) / num_rows)  # Two or four panels fill the width.


def _measure_label_room(figure_width: float, num_columns: int) -> float:
    """Return the width in inches that the title of a panel may have."""
    return (figure_width - MAX_LEFT_MARGIN) / num_columns - 0.02
