"""Plot each metric per time window, as one line per model or, for many models, as a heat map."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.segments import find_common_switches
from bench.analysis.leaderboard.timelines import list_durations
from bench.reporting.figures.plots import (
    FIGURE_WIDTH,
    ModelCurves,
    SavedFigure,
    create_figure,
    create_plot,
    cut_long_videos,
    escape_label,
    format_legend_label,
    get_highlight_label,
    get_method_style,
    group_curves,
    report_style,
    save_figure,
    use_log_scale_if_wide,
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
"""Maximum number of models that can be distinguished by color in one plot."""

SEVERITY_LABELS = ("none", "slight", "clear", "collapse")
"""Labels for the values 0 to 3 of `degradation`."""


def draw_time_curves(report: Report, windows: pd.DataFrame, folder: ReportFolder) -> dict[str, SavedFigure]:
    """Write `window-METRIC.svg` and `.pdf` for every metric that has values over time, in the order of the table.

    Args:
        report: Gives the models and metrics.
        windows: The result of `bench.analysis.leaderboard.timelines.summarize_time_windows`.
        folder: The report's folder.
    """
    by_metric = group_curves(report, windows)
    draw = _draw_lines if sum(row.ok > 0 for row in report.rows) <= MAX_LINES else _draw_heat_map
    figures = {}
    with report_style():
        for name, metric in report.by_name.items():
            lines = by_metric.get(name, {})
            if not any(line["mean"].count() > 1 for line in lines.values()):
                continue
            text = f"{metric.title} per time window, by model"
            stem = f"window-{name}"
            figures[stem] = save_figure(
                draw(report, metric, lines), stem, text, DATA_FILE, folder, get_highlight_label(report)
            )
    return figures


def _draw_lines(report: Report, metric: MetricInfo, lines: ModelCurves) -> Figure:
    """Draw a line per model. It is dotted where only some of the model's videos have a value."""
    figure, axes = create_plot(escape_label(format_header(metric)), escape_label(metric.unit), "time (s)")
    for row in (row for row in report.rows if row.method in lines):
        line = lines[row.method]
        seconds = (line["start_seconds"] + line["stop_seconds"]) / 2
        color, _ = get_method_style(report, row.method)
        complete = line["mean"].where(line["n"] == line["n"].max())
        axes.plot(seconds, complete, linewidth=1.6, color=color, label=format_legend_label(row))
        if complete.count() < line["mean"].count():
            axes.plot(seconds, line["mean"], linewidth=1.2, linestyle=":", color=color)
        if len(lines) <= MAX_BANDS:
            axes.fill_between(seconds, line["low"], line["high"], color=color, alpha=0.1, linewidth=0)
    _mark_switches(axes, report)
    axes.set_xlim(left=0)
    cut_long_videos(axes, list_durations(report.results))
    if metric.name == DEGRADATION:
        axes.set_ylim(-0.1, 3.1)
        axes.set_yticks(range(len(SEVERITY_LABELS)), SEVERITY_LABELS)
        axes.set_ylabel("")
    elif metric.name == STAGNATION:
        axes.set_ylim(-3, 103)
    elif not any(line["mean"].any() for line in lines.values()):
        axes.set_ylim(-0.05, 1)
    else:
        use_log_scale_if_wide(axes, lines)
    return figure


def _mark_switches(axes: Axes, report: Report) -> None:
    """Draw a dashed line at each prompt switch that most videos share."""
    switches = find_common_switches(report.results.records)
    for seconds in switches:
        axes.axvline(seconds, color="0.45", linewidth=0.7, linestyle=(0, (4, 3)))
    if switches:
        axes.set_xlabel("time (s); dashed: prompt switches")


def _draw_heat_map(report: Report, metric: MetricInfo, lines: ModelCurves) -> Figure:
    """Draw a row of colored windows per model. Stronger color is worse."""
    rows = [row for row in report.rows if row.method in lines]
    first = lines[rows[0].method].iloc[0]
    width = first["stop_seconds"] - first["start_seconds"]
    count = round(max(line["stop_seconds"].max() for line in lines.values()) / width)
    values = np.full((len(rows), count), np.nan)
    for position, row in enumerate(rows):
        line = lines[row.method]
        values[position, (line["start_seconds"] / width).round().astype(int)] = line["mean"]
    height = 0.9 + 0.15 * len(rows)
    figure = create_figure(FIGURE_WIDTH, height)
    figure.subplots_adjust(left=0.48, right=0.93, top=1 - 0.4 / height, bottom=0.45 / height)
    axes = figure.add_subplot()
    colors = "YlOrRd" if metric.better == "lower" else "YlOrRd_r"
    extent = (0, count * width, len(rows) - 0.5, -0.5)
    image = axes.imshow(values, cmap=colors, extent=extent, aspect="auto", interpolation="none")
    axes.set_yticks(range(len(rows)), [format_legend_label(row) for row in rows], fontsize=7)
    axes.tick_params(axis="y", length=0)
    axes.set_title(escape_label(format_header(metric)))
    axes.set_xlabel("time (s)")
    _mark_switches(axes, report)
    cut_long_videos(axes, list_durations(report.results))
    figure.colorbar(image, ax=axes, pad=0.03, aspect=40).outline.set_visible(False)
    return figure
