"""Draw the cumulative curves, seam contrast, training curves and generation speed, and save them with the timelines."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np

from bench.analysis.dataframes.costs import timed_records_by_hardware
from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.analysis.ranking.rows import has_any_mean
from bench.analysis.records.training_runs import name_curve
from bench.analysis.titles import display_unit, with_display_title
from bench.report_content.sections.report import MainTable, Report
from bench.reporting.figures.legend import Legend
from bench.reporting.figures.model_curves import (
    ModelCurves,
    cut_long_videos,
    fit_y_axis,
    has_line,
    list_frame_counts,
    select_curves,
    start_like_the_paper,
    use_log_scale_if_wide,
)
from bench.reporting.figures.model_labels import format_label
from bench.reporting.figures.model_plot import ModelPlot, has_small_multiples
from bench.reporting.figures.saving import SavedFigure, save_figure
from bench.reporting.figures.style import (
    COLORS,
    COLUMN_WIDTH,
    LINE_STYLES,
    MARKERS,
    NOTE_COLOR,
    LineStyle,
    create_figure,
    escape_label,
    find_row,
    paper_style,
    to_hollow_markers,
)
from bench.reporting.figures.timeline_panels import draw_timelines
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.formatting import format_header
from bench.store.records import Record
from metrics.aggregation.drift import PREFIX_LENGTHS
from metrics.api import MetricInfo

if TYPE_CHECKING:
    from matplotlib.figure import Figure


def draw_figures(report: Report, folder: ReportFolder) -> dict[str, SavedFigure]:
    """Write the figures of this module, and return them by name in the order of the page."""
    figures: dict[str, SavedFigure] = {}
    with paper_style():
        if report.training_curves:
            text = "Scores over training steps, by metric"
            figures["training"] = save_figure(_draw_training_curves(report), "training", text, "training.csv", folder)

        for name, curves in select_curves(report, "prefix").items():
            # The stability metrics already compare with the start of the video, so only their windows are drawn.
            if name in STABILITY_METRICS or not has_line(curves):
                continue
            column = with_display_title(report.by_name[name])
            plot = _draw_cumulative_curves(report, column, curves)
            stem = f"curve-{name}"
            text = f"{column.title} on the first n frames, with one line per model"
            figures[stem] = plot.save(
                stem, text, "curves.csv", folder, is_on_page=report.main_table is not MainTable.TABLE_1
            )

        timelines = _select_timelines(report)
        if timelines:
            text = "Scores in sliding windows, with one row per model"
            figure = draw_timelines(report, timelines)
            figures["breaks"] = save_figure(
                figure, "breaks", text, "timelines.csv", folder, is_on_page=report.main_table is not MainTable.TABLE_1
            )

        for profiles in select_curves(report, "seam").values():
            text = "Contrast at each seam, with one line per model"
            figures["seams"] = _draw_seam_contrast(report, profiles).save("seams", text, "seams.csv", folder)

        videos_by_hardware = timed_records_by_hardware(report.results.records)
        for number, (hardware, videos) in enumerate(videos_by_hardware.items(), 1):
            text = f"Seconds of video generated over wall-clock time on {hardware}, with one line per model"
            stem = f"live-{number}"
            figures[stem] = _draw_generation_progress(report, videos).save(stem, text, "chunks.csv", folder)
    return figures


def _select_timelines(report: Report) -> dict[str, ModelCurves]:
    """Return the sliding windows of Table 1's metrics, or of all metrics if the run has none of these."""
    timelines = select_curves(report, "sliding")
    table_1_timelines = {name: timelines[name] for name in TABLE_1 if name in timelines}
    return table_1_timelines or timelines


def _draw_cumulative_curves(report: Report, column: MetricInfo, curves: ModelCurves) -> ModelPlot:
    if report.main_table is MainTable.TABLE_1:
        curves = start_like_the_paper(curves)
    title = f"{format_header(column)} on the first n frames"
    plot = ModelPlot(report, _label_models(report, curves), title, column.unit, "n (frames)")
    _plot_means(plot, report, curves, "stop")
    for method, points in curves.items():
        plot.draw_band(method, points["stop"], points["low"], points["high"])
    lengths = {length for points in curves.values() for length in points["stop"]}
    if lengths == {*PREFIX_LENGTHS}:
        plot.axes.set_xticks(PREFIX_LENGTHS[::3] if has_small_multiples(report) else PREFIX_LENGTHS)
        plot.axes.set_xlim(PREFIX_LENGTHS[0] - 10, PREFIX_LENGTHS[-1] + 10)
    cut_long_videos(plot.axes, list_frame_counts(report))
    fit_y_axis(plot.axes, curves)
    return plot


def _draw_seam_contrast(report: Report, profiles: ModelCurves) -> ModelPlot:
    labels = _label_models(report, profiles)
    plot = ModelPlot(report, labels, "Contrast at seams (1 = invisible)", "contrast", "first frame after the seam")
    _plot_means(plot, report, profiles, "start")
    for axes in plot.figure.axes:
        axes.axhline(1.0, color=NOTE_COLOR, linewidth=0.6)
    use_log_scale_if_wide(plot.axes, profiles)
    return plot


def _draw_generation_progress(report: Report, videos: Sequence[Record]) -> ModelPlot:
    """Plot the seconds of video generated against wall-clock time, with real-time playback as a straight line."""
    methods = {video.method for video in videos}
    labels = {row.method: row.title for row in report.rows if row.method in methods}
    plot = ModelPlot(report, labels, "Video generated so far", "video (s)", "wall-clock time (s); straight: real time")
    for video in videos:
        clock_seconds, video_seconds = [0.0], [0.0]
        for chunk in video.chunks:
            clock_seconds.append(chunk.seconds)
            video_seconds.append(video_seconds[-1] + chunk.frames / video.fps)
        plot.draw_line(video.method, clock_seconds, video_seconds, is_stepped=True)
    for axes in plot.figure.axes:
        axes.axline((0, 0), slope=1, color=NOTE_COLOR, linewidth=0.6)
    plot.axes.set_xlim(left=0)
    plot.axes.set_ylim(bottom=0)
    return plot


def _label_models(report: Report, curves: ModelCurves) -> dict[str, str]:
    """Return the label of each model that has a curve, by method, in the order of the table."""
    return {row.method: format_label(row, curves[row.method]["n"]) for row in report.rows if row.method in curves}


def _plot_means(plot: ModelPlot, report: Report, curves: ModelCurves, x_column: str) -> None:
    """Plot each model's means. Markers are hollow where some of its videos have no value."""
    for method, points in curves.items():
        plot.draw_line(method, points[x_column], points["mean"])
        partial = points[(points["n"] > 0) & (points["n"] < find_row(report, method).ok)]
        plot.panels[method].plot(partial[x_column], partial["mean"], **to_hollow_markers(plot.styles[method]))


def _draw_training_curves(report: Report) -> Figure:
    """Plot the mean of each metric over training steps, with its confidence band. A legend names several runs."""
    curves = {name_curve(runs): curve for runs, curve in report.training_curves.items()}
    num_runs = sum(len(runs) for runs in report.training_curves)
    rows = [row for curve in curves.values() for row in curve.values()]
    columns = [column for column in report.columns if has_any_mean(rows, column)]
    styles = {run: _choose_run_style(index) for index, run in enumerate(curves)}
    legend = Legend({run: run for run in curves}, COLUMN_WIDTH, highlight="") if num_runs > 1 else None
    legend_height = legend.height if legend else 0.0
    height = 0.15 + 1.5 * max(1, len(columns)) + legend_height
    figure = create_figure(COLUMN_WIDTH, height)
    bottom = legend_height / height
    figure.set_layout_engine("constrained", rect=(0, bottom, 1, 1 - bottom))
    for position, column in enumerate(columns, 1):
        axes = figure.add_subplot(len(columns), 1, position)
        axes.grid(visible=True)
        for run, curve in curves.items():
            scores = [row.scores[column.name] for row in curve.values()]
            low, mean, high = np.array([(score.low, score.mean, score.high) for score in scores], dtype=float).T
            axes.fill_between(list(curve), low, high, color=styles[run]["color"], alpha=0.15, linewidth=0)
            axes.plot(list(curve), mean, **styles[run])
        if not any(row.scores[column.name].mean for row in rows):  # All zero: avoid an axis that is half negative.
            axes.set_ylim(0, 1)
        axes.set_title(escape_label(format_header(with_display_title(column))))
        axes.set_ylabel(escape_label(display_unit(column)))
    if legend is None:
        figure.supxlabel("training step")
        return figure
    for axes in figure.axes[-1:]:  # A label of the whole figure would cover the legend.
        axes.set_xlabel("training step")
    legend.add_to(figure, styles)
    return figure


def _choose_run_style(index: int) -> LineStyle:
    return {
        "color": COLORS[index % len(COLORS)],
        "linestyle": LINE_STYLES[index % len(LINE_STYLES)],
        "linewidth": 1.1,
        "marker": MARKERS[index % len(MARKERS)],
        "markersize": 3,
    }
