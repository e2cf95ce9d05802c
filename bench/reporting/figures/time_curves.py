"""Plot each metric per time window, as one line per model or, for very many models, as a heat map."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import product
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.segments import find_common_switches
from bench.analysis.leaderboard.timelines import list_durations
from bench.analysis.titles import display_unit
from bench.reporting.figures.curves import (
    ModelCurves,
    cut_long_videos,
    fit_y_axis,
    group_curves,
    has_line,
)
from bench.reporting.figures.model_plot import ModelPlot, has_small_multiples
from bench.reporting.figures.saving import SavedFigure, save_figure
from bench.reporting.figures.style import (
    FIGURE_WIDTH,
    choose_colormap,
    create_figure,
    escape_label,
    format_legend_label,
    get_highlight_label,
    report_style,
)
from bench.reporting.figures.survival_chart import MAX_BANDS
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.formatting import format_header
from metrics.api import MetricInfo
from metrics.stability import DEGRADATION, STAGNATION

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

DATA_FILE = "windows.csv"

MAX_LINES = 16
"""Maximum number of models that get a line each. For more, a heat map is more compact."""

SEVERITY_LABELS = ("none", "slight", "clear", "collapse")
"""Labels for the values 0 to 3 of `degradation`."""


def draw_time_curves(report: Report, windows: pd.DataFrame, folder: ReportFolder) -> dict[str, SavedFigure]:
    """Write `window-METRIC.svg` and `.pdf` for every metric that has values over time, in the order of the table.

    Args:
        report: Gives the models and metrics.
        windows: The result of `bench.analysis.leaderboard.timelines.summarize_time_windows`.
        folder: The report's folder.
    """
    curves_by_metric = group_curves(report, windows)
    num_models = sum(row.ok > 0 for row in report.rows)
    highlight = get_highlight_label(report)
    figures = {}
    with report_style():
        for name, metric in report.by_name.items():
            curves = curves_by_metric.get(name, {})
            if not has_line(curves):
                continue
            stem = f"window-{name}"
            text = f"{metric.title} per time window, by model"
            if num_models <= MAX_LINES:
                figures[stem] = _draw_lines(report, metric, curves).save(stem, text, DATA_FILE, folder)
            else:
                heat_map = _draw_heat_map(report, metric, curves)
                figures[stem] = save_figure(heat_map, stem, text, DATA_FILE, folder, highlight)
    return figures


def _draw_lines(report: Report, metric: MetricInfo, curves: ModelCurves) -> ModelPlot:
    """Draw a line per model. It is dotted where only some of the model's videos have a value."""
    unit = "" if metric.name == DEGRADATION else display_unit(metric)
    plot = ModelPlot(report, curves, format_header(metric), unit, "time (s)")
    for row in report.rows:
        if row.method not in curves:
            continue
        windows = curves[row.method]
        seconds = (windows["start_seconds"] + windows["stop_seconds"]) / 2
        axes = plot.panels[row.method]
        color, _ = plot.get_style(row.method)
        complete_means = windows["mean"].where(windows["n"] == windows["n"].max())
        axes.plot(seconds, complete_means, linewidth=1.6, color=color, label=format_legend_label(row))
        if complete_means.count() < windows["mean"].count():
            axes.plot(seconds, windows["mean"], linewidth=1.2, linestyle=":", color=color)
        if len(curves) <= MAX_BANDS or has_small_multiples(report):
            axes.fill_between(seconds, windows["low"], windows["high"], color=color, alpha=0.1, linewidth=0)
    _mark_switches(plot.figure.axes, report)
    axes = plot.axes
    axes.set_xlim(left=0)
    cut_long_videos(axes, list_durations(report.results))
    if metric.name == DEGRADATION:
        axes.set_ylim(-0.1, 3.1)
        axes.set_yticks(range(len(SEVERITY_LABELS)), SEVERITY_LABELS)
    elif metric.name == STAGNATION:
        axes.set_ylim(-3, 103)
    else:
        fit_y_axis(axes, curves)
    return plot


def _mark_switches(panels: Sequence[Axes], report: Report) -> None:
    """Draw a dashed line at each prompt switch that most videos share."""
    switches = find_common_switches(report.results.records)
    for axes, seconds in product(panels, switches):
        axes.axvline(seconds, color="0.45", linewidth=0.7, linestyle=(0, (4, 3)))
    if switches:
        panels[0].set_xlabel("time (s); dashed: prompt switches")


def _draw_heat_map(report: Report, metric: MetricInfo, curves: ModelCurves) -> Figure:
    """Draw a row of colored windows per model."""
    rows = [row for row in report.rows if row.method in curves]
    means, end_seconds = _arrange_in_grid([curves[row.method] for row in rows])
    height = 0.9 + 0.15 * len(rows)
    figure = create_figure(FIGURE_WIDTH, height)
    figure.subplots_adjust(left=0.48, right=0.93, top=1 - 0.4 / height, bottom=0.45 / height)
    axes = figure.add_subplot()
    extent = (0, end_seconds, len(rows) - 0.5, -0.5)
    image = axes.imshow(means, cmap=choose_colormap(metric), extent=extent, aspect="auto", interpolation="none")
    axes.set_yticks(range(len(rows)), [format_legend_label(row) for row in rows], fontsize=7)
    axes.tick_params(axis="y", length=0)
    axes.set_title(escape_label(format_header(metric)))
    axes.set_xlabel("time (s)")
    _mark_switches([axes], report)
    cut_long_videos(axes, list_durations(report.results))
    colorbar = figure.colorbar(image, ax=axes, pad=0.03, aspect=40)
    colorbar.outline.set_visible(False)
    return figure


def _arrange_in_grid(curves: Sequence[pd.DataFrame]) -> tuple[NDArray[np.float64], float]:
    """Return the means as an array [models, windows] with NaN for gaps, and the time at which the last window ends."""
    first_window = curves[0].iloc[0]
    window_seconds = first_window["stop_seconds"] - first_window["start_seconds"]
    last_stop = max(windows["stop_seconds"].max() for windows in curves)
    num_windows = round(last_stop / window_seconds)
    means = np.full((len(curves), num_windows), np.nan)
    for position, windows in enumerate(curves):
        window_indices = (windows["start_seconds"] / window_seconds).round().astype(int)
        means[position, window_indices] = windows["mean"]
    return means, num_windows * window_seconds
