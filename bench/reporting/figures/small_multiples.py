"""Plot many models as small multiples: a panel per model, with the other models in gray, on shared axes.

The margins are computed from the font size. Matplotlib's layout engines would take longer than the drawing.
"""

from __future__ import annotations

import math
import textwrap
from collections.abc import Mapping
from typing import TYPE_CHECKING

from bench.reporting.figures.paper_layout import COLUMN_WIDTH, FONT_SIZE, LINE_WIDTH, TEXT_WIDTH, highlight_panel
from bench.reporting.figures.saving import SavedFigure, list_labeled_lines, save_pdf, save_svg
from bench.reporting.figures.style import create_figure
from bench.reporting.folder import ReportFolder

if TYPE_CHECKING:
    from matplotlib.axes import Axes

OTHERS_COLOR = "#c3cad4"

PANELS_PER_COLUMN_WIDTH = 3
MAX_NARROW_PANELS = 21
"""A figure with more panels than this spans both columns of a paper."""

LABEL_SIZE = 7.0
LABEL_CHARACTERS = 17
"""Characters per line of a panel's title."""

PANEL_HEIGHT, LINE_HEIGHT, ROW_GAP = 0.72, 0.11, 0.1
RIGHT_MARGIN, TOP_MARGIN, BOTTOM_MARGIN = 0.1, 0.36, 0.36
"""Sizes in inches. The figure has the size for a paper, and the page enlarges it."""


class SmallMultiples:
    """A figure with one panel per model. The caller draws each model's own curve into its panel.

    Args:
        labels: The escaped title of each panel, by method.
        title: The title of the figure.
        unit: The unit of the y axis, shown below the title.

    Attributes:
        panels: The axes by method.
        shared_axes: The first panel. Its scales, limits, ticks and x label apply to all panels.
    """

    def __init__(self, labels: Mapping[str, str], title: str, unit: str) -> None:
        is_wide = len(labels) > MAX_NARROW_PANELS
        num_columns = PANELS_PER_COLUMN_WIDTH * (2 if is_wide else 1)
        num_rows = math.ceil(len(labels) / num_columns)
        titles = {method: _wrap_label(label) for method, label in labels.items()}
        gap = ROW_GAP + LINE_HEIGHT * max(map(len, titles.values()))
        width = TEXT_WIDTH if is_wide else COLUMN_WIDTH
        height = TOP_MARGIN + num_rows * (gap + PANEL_HEIGHT) - ROW_GAP + BOTTOM_MARGIN
        self.figure = create_figure(width, height)
        self.figure.text(0.01, 1 - 0.12 / height, title, fontsize=FONT_SIZE + 1, fontweight="bold")
        self.figure.text(0.01, 1 - 0.25 / height, unit, fontsize=LABEL_SIZE, color="#475569")
        grid = self.figure.add_gridspec(
            num_rows,
            num_columns,
            right=1 - RIGHT_MARGIN / width,
            top=1 - (TOP_MARGIN + gap - ROW_GAP) / height,
            bottom=BOTTOM_MARGIN / height,
            hspace=gap / PANEL_HEIGHT,
            wspace=0.2,
        )
        self.panels: dict[str, Axes] = {}
        for index, (method, lines) in enumerate(titles.items()):
            first = next(iter(self.panels.values()), None)
            axes = self.figure.add_subplot(grid[index], sharex=first, sharey=first)
            axes.set_title("\n".join(lines), loc="left", fontsize=LABEL_SIZE, fontweight="normal", pad=2.5)
            axes.tick_params(labelsize=LABEL_SIZE, length=2, pad=1.5)
            # Ticks take most of the drawing time, so only the outer panels have them.
            axes.yaxis.set_visible(index % num_columns == 0)
            axes.xaxis.set_visible(index + num_columns >= len(titles))
            self.panels[method] = axes
        self.shared_axes = self.figure.axes[0]
        self.shared_axes.locator_params(axis="x", nbins=3)
        self.shared_axes.locator_params(axis="y", nbins=4, min_n_ticks=3)

    def _fit_y_axis(self) -> None:
        """Fit the y axis to the lines, because one wide confidence band would flatten them all. Then fit the margin."""
        from matplotlib.transforms import Bbox

        for axes in self.panels.values():
            axes.dataLim.set_points(Bbox.null().get_points())
            for line in axes.lines:
                if line.get_transform() is axes.transData:
                    axes.update_datalim(line.get_xydata())
            axes.set_ymargin(0.1)
        labels = self.shared_axes.get_yticklabels()
        label_width = max((label.get_window_extent().width for label in labels), default=0.0) / self.figure.dpi
        self.figure.subplots_adjust(left=(label_width + 0.08) / self.figure.get_figwidth())

    def _draw_others(self) -> None:
        """Copy the labeled lines of each panel into the background of all other panels."""
        from matplotlib.collections import LineCollection

        lines = [line for axes in self.panels.values() for line in list_labeled_lines(axes)]
        for axes in self.panels.values():
            others = [line.get_path().vertices for line in lines if line.axes is not axes]
            axes.add_collection(LineCollection(others, colors=OTHERS_COLOR, linewidths=0.5, zorder=0.5), autolim=False)

    def save(self, stem: str, text: str, data: str, folder: ReportFolder, highlight: str) -> SavedFigure:
        """Save the figure as SVG and PDF. See `bench.reporting.figures.saving.save_figure` for the arguments."""
        for axes in self.panels.values():
            for line in axes.lines:
                line.set(linewidth=min(line.get_linewidth(), LINE_WIDTH), markersize=2, markeredgewidth=0.5)
        self._fit_y_axis()
        self._draw_others()
        self.shared_axes.xaxis.label.set_visible(False)
        y = 0.04 / self.figure.get_figheight()
        self.figure.supxlabel(self.shared_axes.get_xlabel(), y=y, fontsize=LABEL_SIZE)
        saved = save_svg(self.figure, stem, text, data, folder)
        if highlight:
            highlight_panel(self.figure, highlight)
        save_pdf(self.figure, saved.pdf, folder)
        return saved


def _wrap_label(label: str) -> list[str]:
    """Wrap an escaped label without separating a dollar sign from its backslash."""
    lines = textwrap.wrap(label.replace(r"\$", "$"), LABEL_CHARACTERS, break_on_hyphens=False)
    return [line.replace("$", r"\$") for line in lines]
