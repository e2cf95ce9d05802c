"""A plot with one curve per model: overlaid for a few models, and as small multiples for many."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Literal

import numpy as np
from numpy.typing import ArrayLike

from bench.report_content.sections.report import Report
from bench.reporting.figures.legend import Legend
from bench.reporting.figures.model_labels import wrap_label
from bench.reporting.figures.saving import SavedFigure, save_figure
from bench.reporting.figures.small_multiples import SmallMultiples
from bench.reporting.figures.style import (
    COLUMN_WIDTH,
    TITLE_SIZE,
    LineStyle,
    choose_line_style,
    choose_marked_points,
    choose_panel_style,
    create_figure,
    escape_label,
    shows_interval,
)
from bench.reporting.folder import ReportFolder

if TYPE_CHECKING:
    from matplotlib.lines import Line2D

MAX_OVERLAID_MODELS = 6
"""With more models than this, their lines cannot be told apart in one plot."""

PLOT_HEIGHT = 2.1
"""The height in inches of an overlaid plot without its legend."""

MAX_PANEL_MARKERS = 16
"""A line with more points has no markers in a small panel."""


def has_small_multiples(report: Report) -> bool:
    """Return whether the plots of a report give each model a panel. They then need no legend."""
    return sum(row.ok > 0 for row in report.rows) > MAX_OVERLAID_MODELS


class ModelPlot:
    """An empty plot at the size for a paper. Call `draw_line` for each model, and then `save`.

    Args:
        report: Gives the styles of the models, and the highlighted model.
        labels: The label of each model, by method.
        title: The title of the figure.
        unit: The unit of the y axis.
        x_label: The label of the x axis.
        needs_panels: True gives each model a panel, even if the report has few models.

    Attributes:
        figure: The Matplotlib figure.
        panels: The axes of each model, by method. Overlaid models have the same axes.
        axes: The axes whose y scale, limits, ticks and x label apply to all models.
        styles: The style of each model's line, by method.
    """

    def __init__(
        self,
        report: Report,
        labels: Mapping[str, str],
        title: str,
        unit: str,
        x_label: str,
        *,
        needs_panels: bool = False,
    ) -> None:
        self._report = report
        self._lines: list[Line2D] = []
        self._grid: SmallMultiples | None = None
        self.styles: dict[str, LineStyle]
        if needs_panels or has_small_multiples(report):
            self.styles = {method: choose_panel_style(report, method) for method in labels}
            self._grid = SmallMultiples(labels, title, unit, report.highlight)
            self.figure = self._grid.figure
            self.panels = self._grid.panels
            self.axes = self._grid.shared_axes
        else:
            self.styles = {method: choose_line_style(report, method) for method in labels}
            legend = Legend(labels, COLUMN_WIDTH, report.highlight)
            height = PLOT_HEIGHT + legend.height
            self.figure = create_figure(COLUMN_WIDTH, height)
            self.figure.set_layout_engine("constrained", rect=(0, legend.height / height, 1, PLOT_HEIGHT / height))
            wrapped_title = wrap_label(title, COLUMN_WIDTH - 0.6, size=TITLE_SIZE, is_bold=True)
            self.axes = self.figure.add_subplot(title=wrapped_title, ylabel=escape_label(unit))
            self.axes.grid(visible=True)
            self.panels = dict.fromkeys(labels, self.axes)
            legend.add_to(self.figure, self.styles)
        self.axes.set_xlabel(x_label)

    def draw_line(self, method: str, x: ArrayLike, y: ArrayLike, *, is_stepped: bool = False) -> None:
        """Draw a model's line. A stepped line keeps each value until the next point."""
        if self._grid is None:
            marked = choose_marked_points(y, turn=len(self._lines))
        elif is_stepped or np.size(y) > MAX_PANEL_MARKERS:
            marked = []
        else:
            marked = list(range(np.size(y)))
        drawstyle = "steps-post" if is_stepped else "default"
        self._lines += self.panels[method].plot(x, y, drawstyle=drawstyle, markevery=marked, **self.styles[method])
        self._refit_limits()

    def draw_band(
        self, method: str, x: ArrayLike, low: ArrayLike, high: ArrayLike, *, is_stepped: bool = False
    ) -> None:
        """Draw a model's confidence band, unless the plot overlays too many models. See `shows_interval`."""
        if self._grid is None and not shows_interval(self._report, method, len(self.panels)):
            return
        step: Literal["post"] | None = "post" if is_stepped else None
        highlight = self._report.highlight
        is_beside_highlight = self._grid is None and highlight in self.panels and method != highlight
        opacity = 0.06 if is_beside_highlight else 0.14
        color = self.styles[method]["color"]
        self.panels[method].fill_between(x, low, high, step=step, color=color, alpha=opacity, linewidth=0)
        self._refit_limits()

    def _refit_limits(self) -> None:
        """Fit the automatic limits to the data, also if it is in another panel."""
        self.axes.autoscale(enable=None)  # type: ignore[arg-type]  # Matplotlib's stubs omit the documented None.

    def save(self, stem: str, text: str, data: str, folder: ReportFolder, *, is_on_page: bool = True) -> SavedFigure:
        """Save the plot. See `save_figure` for the arguments."""
        if self._grid is not None:
            self._grid.finish(self._lines)
        return save_figure(self.figure, stem, text, data, folder, is_on_page=is_on_page)
