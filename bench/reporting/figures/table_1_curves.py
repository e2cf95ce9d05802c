"""Draw the stability curves of a main table: a panel per metric, a line per model, and one legend below them."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate, pairwise
from typing import TYPE_CHECKING

import numpy as np
import pandas as pd

from bench._system.console import join_words
from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.analysis.ranking.digits import format_value
from bench.analysis.titles import with_display_title
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sections.stability_curves import CUT_METRIC, WindowCurves, find_shared_seconds
from bench.report_content.sections.table_1_content import Table1Analysis
from bench.report_content.sections.timelines import choose_axis_end, list_durations
from bench.reporting.figures.curves_caption import write_cumulative_caption, write_windows_caption
from bench.reporting.figures.legend import Legend
from bench.reporting.figures.model_curves import (
    ModelCurves,
    describe_cut_videos,
    group_curves,
    has_line,
    list_frame_counts,
    list_means,
    needs_log_scale,
    select_curves,
    start_like_the_paper,
)
from bench.reporting.figures.model_labels import count_lines, wrap_label
from bench.reporting.figures.saving import SavedFigure, save_figure, save_pdf, save_svg
from bench.reporting.figures.small_multiples import TITLE_LINE_HEIGHT
from bench.reporting.figures.style import (
    COLUMN_WIDTH,
    LINE_HEIGHT,
    MAX_INTERVALS,
    NOTE_COLOR,
    TEXT_WIDTH,
    TITLE_SIZE,
    LineStyle,
    choose_line_style,
    choose_marked_points,
    create_figure,
    paper_style,
    shows_interval,
    to_hollow_markers,
)
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.drift_cells import MIN_SPAN
from bench.reporting.tables.formatting import format_header, format_name
from metrics.api import MetricInfo

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

WINDOWS_FIGURE, CUMULATIVE_FIGURE = "curves", "curves-cumulative"
"""The names of the two figures, without their file extensions."""

COLUMN_FILE = "curves-column.pdf"
"""The curves over time windows with stacked panels, for one column of a paper."""

DATA_FILE = "curves-over-time.csv"

LEFT_MARGIN, RIGHT_MARGIN, TITLE_HEIGHT, TICKS_HEIGHT = 0.34, 0.1, 0.22, 0.15
WIDE_PLOT_HEIGHT, STACKED_PLOT_HEIGHT = 1.7, 1.05
MIN_TICK_DISTANCE = 0.25
"""Sizes in inches."""

MAX_PANELS_PER_ROW = 5

MAX_PANELS_HEIGHT = 7.5
"""Many panels get lower, so that they fit into this height in inches, and the figure fits on a page."""

SPREAD = 0.3
"""A few models stand side by side in this fraction of their window, so that their intervals do not overlap."""

SHOWN_INTERVALS = 0.9
"""The y axis has room for this fraction of the drawn intervals, so that a change within the noise looks small."""

MIN_PROTOCOL_SPAN = 0.005
"""Replaces `MIN_SPAN` for VBench's dimensions, in some of which all models lie within two points of 100."""

SHARED_CHUNK_COLOR = "#e9edf2"

MAX_OUTLIER_FRACTION = 0.25
"""The largest fraction of a panel's points that can be outliers."""

OUTLIER_GAP = 2.0
"""Points are outliers if the gap below them exceeds this multiple of the range of the other points."""

MAX_AXIS_GROWTH = 0.5
"""An outlier is still shown if the range of the intervals must grow by at most this fraction for it."""


@dataclass(frozen=True)
class _Panel:
    """One metric.

    Attributes:
        metric: The metric.
        unit: The unit for the title, or "".
        curves: The points, with the columns `method`, `x`, `mean`, `is_partial`, `low` and `high` (NaN for no bar).
        x_label: The label of the x axis.
        x_limits: The range of the x axis.
        shared_until: The end of the shaded first chunk on the x axis, or 0.
        min_span: The y axis covers at least this fraction of its highest value.
    """

    metric: MetricInfo
    unit: str
    curves: ModelCurves
    x_label: str
    x_limits: tuple[float, float]
    shared_until: float = 0.0
    min_span: float = MIN_SPAN


@dataclass(frozen=True)
class _YAxis:
    """The y axis of a panel. The upper limit may leave out a few outliers."""

    bottom: float
    top: float
    is_logarithmic: bool


def select_table_1_curves(report: Report, table: Table1Analysis) -> WindowCurves:
    """Return the curves of Table 1 over time windows."""
    points = table.curves.points
    metrics = [with_display_title(report.by_name[name]) for name in TABLE_1 if (points["metric"] == name).any()]
    return WindowCurves(metrics, points, {(row.method, name): row.ok for row in report.rows for name in TABLE_1})


def draw_window_curves(report: Report, curves: WindowCurves, folder: ReportFolder) -> dict[str, SavedFigure]:
    """Write the curves over time windows if there are any, and return them by name."""
    panels = _list_window_panels(report, curves)
    if not panels:
        return {}
    text = f"{_name_metrics(panels)} in each time window, with one line per model"
    with paper_style():
        saved, stacked = _save(report, panels, WINDOWS_FIGURE, text, DATA_FILE, folder)
        save_pdf(stacked, COLUMN_FILE, folder, embed_fonts=True)
    return {WINDOWS_FIGURE: replace(saved, caption=write_curves_caption(report, curves))}


def draw_table_1_curves(report: Report, table: Table1Analysis, folder: ReportFolder) -> dict[str, SavedFigure]:
    """Write the curves over time windows, and the paper's curves on the first n frames. Return them by name.

    Args:
        report: The report, arranged for figures.
        table: Its Table 1.
        folder: The report's folder.
    """
    figures = draw_window_curves(report, select_table_1_curves(report, table), folder)
    if panels := _list_cumulative_panels(report, TABLE_1):
        text = f"{_name_metrics(panels)} on the first n frames, with one line per model"
        with paper_style():
            saved, _ = _save(report, panels, CUMULATIVE_FIGURE, text, "curves.csv", folder)
        drawn = pd.concat([curve for panel in panels for curve in panel.curves.values()])
        caption = write_cumulative_caption(report, [panel.metric for panel in panels], drawn, _list_logarithmic(panels))
        figures[CUMULATIVE_FIGURE] = replace(saved, caption=caption)
    return figures


def write_curves_caption(report: Report, curves: WindowCurves) -> str:
    """Return the caption of the curves over time windows. The arguments are those of `draw_window_curves`."""
    return write_windows_caption(report, curves, _list_logarithmic(_list_window_panels(report, curves)))


def _name_metrics(panels: Sequence[_Panel]) -> str:
    return join_words([panel.metric.title for panel in panels])


def _list_logarithmic(panels: Sequence[_Panel]) -> list[MetricInfo]:
    return [panel.metric for panel in panels if _fit_y_axis(panel).is_logarithmic]


def _list_window_panels(report: Report, curves: WindowCurves) -> list[_Panel]:
    """Return the panels of the time windows. A point is in the middle of its window, unless all models have bars."""
    if curves.points.empty:
        return []
    points = curves.tabulate_drawn()
    methods = [row.method for row in report.curve_rows]
    spread = SPREAD if len(methods) <= MAX_INTERVALS else 0.0
    places = {method: 0.5 + spread * ((index + 0.5) / len(methods) - 0.5) for index, method in enumerate(methods)}
    lengths = points["stop_seconds"] - points["start_seconds"]
    has_bar = points["method"].isin([method for method in methods if shows_interval(report, method, len(methods))])
    points = points.assign(
        x=points["start_seconds"] + lengths * points["method"].map(places),
        low=points["low"].where(has_bar),
        high=points["high"].where(has_bar),
    )

    durations = list_durations(report.results) or [points["stop_seconds"].max()]  # Result files state none.
    axis_end = choose_axis_end(durations)
    x_label = "time (s)"
    if (points["x"] > axis_end).any():
        x_label += f"; {describe_cut_videos(durations, axis_end)}"
    points = points[points["x"] <= axis_end]
    limits = (0, min(axis_end, points["stop_seconds"].max()))
    shared_seconds = find_shared_seconds(report.results)
    min_span = MIN_SPAN if report.main_table is MainTable.TABLE_1 else MIN_PROTOCOL_SPAN
    panels = []
    curves_by_metric = group_curves(report, points)
    for metric in curves.metrics:
        if metric.name in curves_by_metric:
            unit = "cuts per minute" if metric.name == CUT_METRIC else ""
            panels.append(
                _Panel(metric, unit, curves_by_metric[metric.name], x_label, limits, shared_seconds, min_span)
            )
    return panels


def _list_cumulative_panels(report: Report, names: Sequence[str]) -> list[_Panel]:
    """Return the panels of the first n frames."""
    curves_by_metric = select_curves(report, "prefix")
    num_videos = {row.method: row.ok for row in report.curve_rows}
    panels = []
    for name in names:
        prefixes = {}
        for method, points in curves_by_metric.get(name, {}).items():
            if method in num_videos and points["mean"].count():
                is_partial = points["n"] < num_videos[method]
                without_bars = points.assign(x=points["stop"], is_partial=is_partial, low=np.nan, high=np.nan)
                prefixes[method] = without_bars.dropna(subset=["mean"])
        if not has_line(prefixes):
            continue
        curves = start_like_the_paper(prefixes)
        first, last = min(points["x"].min() for points in curves.values()), choose_axis_end(list_frame_counts(report))
        margin = 0.04 * (last - first)  # Room for the first and the last markers.
        limits = (first - margin, last + margin)
        unit = "cuts so far" if name == CUT_METRIC else ""
        metric = with_display_title(report.by_name[name])
        panels.append(_Panel(metric, unit, curves, "first n frames", limits))
    return panels


def _save(
    report: Report, panels: Sequence[_Panel], stem: str, text: str, data_file: str, folder: ReportFolder
) -> tuple[SavedFigure, Figure]:
    """Save the panels side by side for the page and for a paper, and stacked for a phone. Also return the latter."""
    saved = save_figure(_draw_figure(report, panels, is_stacked=False), stem, text, data_file, folder)
    stacked = _draw_figure(report, panels, is_stacked=True)
    return replace(saved, narrow=save_svg(stacked, f"{stem}-narrow", text, data_file, folder)), stacked


def _draw_figure(report: Report, panels: Sequence[_Panel], *, is_stacked: bool) -> Figure:
    """Draw the panels above the legend, stacked in one column of a paper or side by side in two."""
    width = COLUMN_WIDTH if is_stacked else TEXT_WIDTH
    num_rows = len(panels) if is_stacked else math.ceil(len(panels) / MAX_PANELS_PER_ROW)
    num_columns = math.ceil(len(panels) / num_rows)
    plot_width = width / num_columns - LEFT_MARGIN - RIGHT_MARGIN
    plot_height = STACKED_PLOT_HEIGHT if is_stacked else min(WIDE_PLOT_HEIGHT, plot_width)
    plot_height = min(plot_height, MAX_PANELS_HEIGHT / num_rows - TITLE_HEIGHT)
    rows = report.curve_rows
    styles = {row.method: choose_line_style(report, row.method) for row in rows}
    names = {row.method: format_name(row) for row in rows}
    legend = Legend({key: f"{name.text} {name.signs}".rstrip() for key, name in names.items()}, width, report.highlight)

    y_axes = [_fit_y_axis(panel) for panel in panels]
    notes = [_name_outliers(report, panel, y_axis, plot_width) for panel, y_axis in zip(panels, y_axes, strict=True)]
    headers = [format_header(panel.metric) + (f" ({panel.unit})" if panel.unit else "") for panel in panels]
    titles = [wrap_label(header, plot_width + RIGHT_MARGIN, size=TITLE_SIZE, is_bold=True) for header in headers]
    title_height = TITLE_HEIGHT + TITLE_LINE_HEIGHT * (max(map(count_lines, titles)) - 1)
    note_lines = [count_lines(note) if note else 0 for note in notes]
    row_starts = range(0, len(panels), num_columns)
    note_heights = [LINE_HEIGHT * max(note_lines[start : start + num_columns]) for start in row_starts]
    plot_bottoms = list(accumulate(title_height + own + plot_height for own in note_heights))  # from the top
    height = plot_bottoms[-1] + TICKS_HEIGHT + LINE_HEIGHT + 0.04 + legend.height

    figure = create_figure(width, height)
    for index, panel in enumerate(panels):
        panel_row, panel_column = divmod(index, num_columns)
        left = panel_column / num_columns + LEFT_MARGIN / width
        axes = figure.add_axes((left, 1 - plot_bottoms[panel_row] / height, plot_width / width, plot_height / height))
        axes.locator_params(axis="x", nbins=min(6, int(plot_width / MIN_TICK_DISTANCE)), steps=[1, 2, 4, 5, 10])
        _format_axes(axes, panel, y_axes[index])
        _draw_curves(axes, report, panel, styles)
        axes.set_title(titles[index], y=1 + note_heights[panel_row] / plot_height)
        axes.text(0, 1 + 0.06 / plot_height, notes[index], color=NOTE_COLOR, transform=axes.transAxes)
        if index + num_columns < len(panels):  # Another panel lies below.
            axes.tick_params(labelbottom=False)
        else:
            axes.set_xlabel(panel.x_label)
    legend.add_to(figure, styles)
    return figure


def _format_axes(axes: Axes, panel: _Panel, y_axis: _YAxis) -> None:
    axes.set_xlim(panel.x_limits)
    axes.locator_params(axis="y", nbins=5, steps=[1, 2, 5, 10])
    if y_axis.is_logarithmic:
        axes.set_yscale("log")
        axes.yaxis.set_major_formatter("{x:g}")
        axes.minorticks_off()
    axes.set_ylim(y_axis.bottom, y_axis.top)
    axes.grid(visible=True, axis="y")
    if panel.shared_until:
        axes.axvspan(0, panel.shared_until, color=SHARED_CHUNK_COLOR, linewidth=0, zorder=0)


def _draw_curves(axes: Axes, report: Report, panel: _Panel, styles: Mapping[str, LineStyle]) -> None:
    """Draw each model's line and bars. A point above the axis gets its marker on the upper edge."""
    _, top = axes.get_ylim()
    rows = report.curve_rows
    for turn, row in enumerate(rows):
        if row.method not in panel.curves:
            continue
        points, style = panel.curves[row.method], styles[row.method]
        has_bars = points["low"].notna().any()
        marked = None if has_bars else choose_marked_points(points["mean"], turn)
        axes.plot(points["x"], points["mean"], label=row.method, markevery=marked, **style)
        if has_bars:
            axes.vlines(points["x"], points["low"], points["high"], color=style["color"], linewidth=0.6, alpha=0.6)
        partial = points[points["is_partial"]]
        if len(partial):
            axes.plot(partial["x"], partial["mean"], **to_hollow_markers(style))
        off_scale = points.loc[points["mean"] > top, "x"]
        if len(off_scale):
            axes.plot(off_scale, [top] * len(off_scale), **{**style, "linestyle": "none", "clip_on": False})


def _name_outliers(report: Report, panel: _Panel, y_axis: _YAxis, width: float) -> str:
    """Return a line for each model that has a point above the axis, wrapped to `width` inches."""
    lines = []
    for row in report.curve_rows:
        if row.method not in panel.curves:
            continue
        highest = panel.curves[row.method]["mean"].max()
        if highest > y_axis.top:
            lines.append(wrap_label(f"{row.title} off scale: up to {format_value(highest)}", width + RIGHT_MARGIN))
    return "\n".join(lines)


def _fit_y_axis(panel: _Panel) -> _YAxis:
    """Return the axis that fits all points but the outliers."""
    lowest_mean = min(list_means(panel.curves))
    lowest, highest = _choose_y_range(panel)
    if needs_log_scale([lowest_mean, highest]) and panel.metric.name != CUT_METRIC:
        margin = (highest / lowest_mean) ** 0.1
        return _YAxis(lowest_mean / margin, highest * margin, is_logarithmic=True)
    span = max(highest - lowest, panel.min_span * abs(highest)) or 1.0
    return _YAxis(lowest - 0.06 * span, lowest + 1.08 * span, is_logarithmic=False)


def _choose_y_range(panel: _Panel) -> tuple[float, float]:
    """Return the range of the means that are no outliers, and of most of their bars."""
    means = list_means(panel.curves)
    # Only errors and counts have no upper limit. A falling CLIP score is what the figure is meant to show.
    highest = find_outlier_threshold(means) if panel.metric.better == "lower" else max(means)
    shown = [points[points["mean"] <= highest] for points in panel.curves.values()]
    intervals = np.concatenate([points[["low", "high"]].to_numpy(float) for points in shown])
    lows, highs = intervals[np.isfinite(intervals).all(axis=1)].T
    if not len(lows):
        return min(means), highest
    low, high = np.quantile(lows, 1 - SHOWN_INTERVALS), np.quantile(highs, SHOWN_INTERVALS)
    bottom, top = min(*means, float(low)), max(highest, float(high))
    nearby_means = [mean for mean in means if mean <= top + MAX_AXIS_GROWTH * (top - bottom)]
    return bottom, max(top, *nearby_means)


def find_outlier_threshold(values: Sequence[float]) -> float:
    """Return the highest value that is no outlier. Outliers lie above a wide empty range, which a steady rise lacks.

    Example:
        >>> find_outlier_threshold([5, 6, 7, 9, 8, 6, 200, 230]), find_outlier_threshold([5, 6, 7, 9, 13, 20, 40, 80])
        (9, 80)
    """
    ordered = sorted(values)
    lowest = ordered[0]
    candidates = ordered[-1 - int(MAX_OUTLIER_FRACTION * len(ordered)) :]
    for value, next_value in pairwise(candidates):
        if value > lowest and next_value - value > OUTLIER_GAP * (value - lowest):
            return value
    return ordered[-1]
