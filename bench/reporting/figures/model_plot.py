"""A plot with one curve per model: overlaid for a few models, and as small multiples for many."""

from __future__ import annotations

from collections.abc import Collection

from bench.analysis.leaderboard.report import Report
from bench.reporting.figures.saving import SavedFigure, save_figure
from bench.reporting.figures.small_multiples import SmallMultiples
from bench.reporting.figures.style import (
    COLORS,
    create_plot,
    escape_label,
    format_legend_label,
    get_highlight_label,
    get_method_style,
)
from bench.reporting.folder import ReportFolder

MAX_OVERLAID_MODELS = 6
"""With more models than this, their lines cannot be told apart in one plot."""


def has_small_multiples(report: Report) -> bool:
    """Return whether the plots of a report give each model a panel. They then need no legend."""
    return sum(row.ok > 0 for row in report.rows) > MAX_OVERLAID_MODELS


class ModelPlot:
    """An empty plot for some models. Draw each model as a labeled line into `panels[method]`, and then call `save`.

    Attributes:
        figure: The Matplotlib figure.
        panels: The axes of each model, by method. Overlaid models have the same axes.
        axes: The axes whose scales, limits, ticks and x label apply to all models.
    """

    def __init__(self, report: Report, methods: Collection[str], title: str, unit: str, x_label: str) -> None:
        self._report = report
        self._grid: SmallMultiples | None = None
        if has_small_multiples(report):
            labels = {row.method: format_legend_label(row) for row in report.rows if row.method in methods}
            self._grid = SmallMultiples(labels, escape_label(title), escape_label(unit))
            self.figure = self._grid.figure
            self.panels = self._grid.panels
            self.axes = self._grid.shared_axes
            self.axes.set_xlabel(x_label)
        else:
            self.figure, self.axes = create_plot(escape_label(title), escape_label(unit), x_label)
            self.panels = dict.fromkeys(methods, self.axes)

    def get_style(self, method: str) -> tuple[str, str]:
        """Return a model's color and marker. All panels use one strong color, because some models' colors are gray."""
        if self._grid is not None:
            return COLORS[0], "o"
        return get_method_style(self._report, method)

    def save(self, stem: str, text: str, data: str, folder: ReportFolder) -> SavedFigure:
        """Save the plot as SVG and PDF. See `save_figure` for the arguments."""
        highlight = get_highlight_label(self._report)
        if self._grid is not None:
            return self._grid.save(stem, text, data, folder, highlight)
        return save_figure(self.figure, stem, text, data, folder, highlight)
