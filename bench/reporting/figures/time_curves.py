"""Plot each metric per time window, as one line per model or, for very many models, as a heat map."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import product
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.analysis.temporal.windows import SLIDING_FRAMES
from bench.analysis.titles import display_unit
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sections.segments import find_common_switches
from bench.report_content.sections.timelines import list_durations
from bench.reporting.figures.model_curves import (
    ModelCurves,
    cut_long_videos,
    fit_y_axis,
    group_curves,
    has_line,
)
from bench.reporting.figures.model_labels import (
    ROW_LABEL_FRACTION,
    count_lines,
    label_rows,
    measure_widest_word,
    wrap_label,
)
from bench.reporting.figures.model_plot import ModelPlot
from bench.reporting.figures.saving import SavedFigure, save_figure
from bench.reporting.figures.style import (
    COLUMN_WIDTH,
    LINE_HEIGHT,
    TEXT_WIDTH,
    TITLE_SIZE,
    choose_colormap,
    create_figure,
    escape_label,
    paper_style,
)
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.formatting import format_header
from metrics.api import MetricInfo
from metrics.failures.jumps import CUT_DETECTORS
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
    """Write the figure `window-METRIC` for every metric that has values over time, in the order of the table.

    Args:
        report: Gives the models and metrics.
        windows: The result of `bench.report_content.sections.timelines.summarize_time_windows`.
        folder: The report's folder.
    """
    curves_by_metric = group_curves(report, windows)
    num_models = sum(row.ok > 0 for row in report.rows)
    figures = {}
    with paper_style():
        for name, column in report.by_name.items():
            curves = curves_by_metric.get(name, {})
            if not has_line(curves):
                continue
            metric = column
            stem = f"window-{name}"
            text = f"{metric.title} per time window, by model"
            is_on_page = not (report.main_table is MainTable.TABLE_1 and name in TABLE_1)  # Table 1 has its own curves.
            if num_models <= MAX_LINES:
                plot = _draw_lines(report, metric, curves)
                figures[stem] = plot.save(stem, text, DATA_FILE, folder, is_on_page=is_on_page)
            else:
                heat_map = _draw_heat_map(report, metric, curves)
                figures[stem] = save_figure(heat_map, stem, text, DATA_FILE, folder, is_on_page=is_on_page)
    return figures


def _draw_lines(report: Report, metric: MetricInfo, curves: ModelCurves) -> ModelPlot:
    """Draw a line per model. It is faint where only some of the model's videos have a value."""
    labels = {row.method: row.title for row in report.rows if row.method in curves}
    plot = ModelPlot(report, labels, format_header(metric), describe_window_unit(metric), "time (s)")
    for method in labels:
        windows = curves[method]
        seconds = (windows["start_seconds"] + windows["stop_seconds"]) / 2
        complete_means = windows["mean"].where(windows["n"] == windows["n"].max())
        plot.draw_line(method, seconds, complete_means)
        plot.draw_band(method, seconds, windows["low"], windows["high"])
        if complete_means.count() < windows["mean"].count():
            faint: dict[str, Any] = plot.styles[method] | {"alpha": 0.4, "marker": "none"}
            plot.panels[method].plot(seconds, windows["mean"], **faint)
    _mark_switches(plot.figure.axes, report)
    axes = plot.axes
    axes.set_xlim(left=0)
    cut_long_videos(axes, list_durations(report.results))
    fit_metric_axis(axes, metric, curves)
    return plot


def fit_metric_axis(axes: Axes, metric: MetricInfo, curves: ModelCurves) -> None:
    """Give the y axis the whole range of a metric that has one, and otherwise fit it to the curves."""
    if metric.name == DEGRADATION:
        axes.set_ylim(-0.1, 3.1)
        axes.set_yticks(range(len(SEVERITY_LABELS)), SEVERITY_LABELS)
    elif metric.name == STAGNATION:
        axes.set_ylim(-3, 103)
    else:
        fit_y_axis(axes, curves)


def describe_window_unit(metric: MetricInfo) -> str:
    """Return the unit of a metric's sliding windows. It is empty if the ticks name the values."""
    if metric.name == DEGRADATION:
        return ""
    return f"cuts per {SLIDING_FRAMES} frames" if metric.name in CUT_DETECTORS else display_unit(metric)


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
    fits_one_column = measure_widest_word(row.title for row in rows) <= ROW_LABEL_FRACTION * COLUMN_WIDTH
    width = COLUMN_WIDTH if fits_one_column else TEXT_WIDTH
    labels = {row.method: wrap_label(row.title, ROW_LABEL_FRACTION * width) for row in rows}
    row_height = LINE_HEIGHT * max(map(count_lines, labels.values())) + 0.02
    figure = create_figure(width, 0.55 + row_height * len(rows))
    figure.set_layout_engine("constrained")
    axes = figure.add_subplot()
    extent = (0, end_seconds, len(rows) - 0.5, -0.5)
    image = axes.imshow(means, cmap=choose_colormap(metric), extent=extent, aspect="auto", interpolation="none")
    label_rows(axes, labels, report.highlight)
    unit = f" ({describe_window_unit(metric)})" if metric.name in CUT_DETECTORS else ""
    figure.suptitle(escape_label(format_header(metric) + unit), x=0.01, ha="left", size=TITLE_SIZE, weight="bold")
    axes.set_xlabel("time (s)", loc="right")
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
