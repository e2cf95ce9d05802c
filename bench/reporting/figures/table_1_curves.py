"""Draw the stability curves of Table 1: a panel per metric, with a labeled line per ranked model."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import cycle, pairwise
from typing import TYPE_CHECKING

from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.table_1 import select_curve_rows
from bench.analysis.leaderboard.timelines import (
    CUT_METRIC,
    choose_axis_end,
    list_durations,
    summarize_table_1_windows,
)
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.sentences.scope import describe_toys
from bench.analysis.titles import with_display_title
from bench.reporting.figures import line_labels
from bench.reporting.figures.curves import (
    ModelCurves,
    group_curves,
    has_line,
    list_frame_counts,
    list_means,
    needs_log_scale,
    select_curves,
    start_like_the_paper,
)
from bench.reporting.figures.paper_layout import HIGHLIGHT_COLOR, HIGHLIGHT_WIDTH, LINE_WIDTH, TEXT_WIDTH, TITLE_SIZE
from bench.reporting.figures.saving import SavedFigure, save_pdf, save_svg
from bench.reporting.figures.style import (
    MARKERS,
    create_figure,
    escape_label,
    format_legend_label,
    get_method_style,
    report_style,
)
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.formatting import format_header, format_value
from bench.reporting.terminal.screen import shorten
from metrics.api import MetricInfo

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure
    from matplotlib.lines import Line2D

WINDOWS_FIGURE, CUMULATIVE_FIGURE = "curves", "curves-cumulative"
"""The names of the two figures, without their file extensions."""

PAGE_WIDTH, NARROW_WIDTH = 8.6, 3.1
"""The widths in inches of the version for the page, and of the version for phones, whose panels are stacked."""

LEFT_MARGIN, RIGHT_MARGIN, TOP_MARGIN, BOTTOM_MARGIN = 0.26, 0.04, 0.22, 0.32
MIN_PLOT_HEIGHT, NOTE_HEIGHT = 1.75, 0.12
"""Sizes in inches."""

MAX_LABEL_LENGTH = 16
"""A longer label takes two lines, or is shortened."""

MAX_LUMA = 0.6
"""Lighter colors are darkened to this brightness, because they would fade in gray print."""

MAX_OUTLIER_FRACTION = 0.25
"""The largest fraction of a panel's points that can be outliers."""

OUTLIER_GAP = 2.0
"""Points are outliers if the gap below them exceeds this multiple of the range of the other points."""


@dataclass(frozen=True)
class _Panel:
    """One metric. The points of `curves` have their position on the x axis in the column `x`."""

    metric: MetricInfo
    unit: str
    curves: ModelCurves
    x_label: str
    x_limits: tuple[float, float]


def draw_table_1_curves(report: Report, folder: ReportFolder) -> dict[str, SavedFigure]:
    """Write the curves over time windows, and the paper's curves on the first n frames. Return them by name."""
    figures = {}
    with report_style():
        if panels := _list_window_panels(report):
            text = "MAWE, SCuts and CLIP in each time window, with one line per model"
            data_file = ""  # windows.csv has shorter windows, and counts cuts instead of giving their rate.
            figures[WINDOWS_FIGURE] = _save(report, panels, WINDOWS_FIGURE, text, data_file, folder)
        if panels := _list_cumulative_panels(report):
            text = "MAWE, SCuts and CLIP on the first n frames, with one line per model"
            figures[CUMULATIVE_FIGURE] = _save(report, panels, CUMULATIVE_FIGURE, text, "curves.csv", folder)
    return figures


def _list_window_panels(report: Report) -> list[_Panel]:
    windows = summarize_table_1_windows(report.results, TABLE_1)
    if windows.empty:
        return []
    windows = windows.assign(x=(windows["start_seconds"] + windows["stop_seconds"]) / 2)
    end = choose_axis_end(list_durations(report.results))
    panels = []
    for name, curves in _select_drawn_curves(report, group_curves(report, windows)).items():
        unit = "cuts per minute" if name == CUT_METRIC else ""
        panels.append(_Panel(with_display_title(report.by_name[name]), unit, curves, "time (s)", (0, end)))
    return panels


def _list_cumulative_panels(report: Report) -> list[_Panel]:
    end = choose_axis_end(list_frame_counts(report))
    panels = []
    for name, prefixes in _select_drawn_curves(report, select_curves(report, "prefix")).items():
        curves = {method: points.assign(x=points["stop"]) for method, points in start_like_the_paper(prefixes).items()}
        start = min(points["x"].min() for points in curves.values())
        unit = "cuts so far" if name == CUT_METRIC else ""
        panels.append(_Panel(with_display_title(report.by_name[name]), unit, curves, "first n frames", (start, end)))
    return panels


def _select_drawn_curves(report: Report, curves_by_metric: Mapping[str, ModelCurves]) -> dict[str, ModelCurves]:
    """Return the defined points of the drawn models, for each metric of Table 1 that has a line."""
    selected: dict[str, ModelCurves] = {}
    for name in TABLE_1:
        available = curves_by_metric.get(name, {})
        curves = {}
        for row in select_curve_rows(report):
            if row.method in available and available[row.method]["mean"].count():
                curves[row.method] = available[row.method].dropna(subset=["mean"])
        if has_line(curves):
            selected[name] = curves
    return selected


def _save(
    report: Report, panels: Sequence[_Panel], stem: str, text: str, data_file: str, folder: ReportFolder
) -> SavedFigure:
    """Save the panels side by side for the page and for a paper, and stacked for a phone."""
    saved = save_svg(_draw_figure(report, panels, PAGE_WIDTH, len(panels)), stem, text, data_file, folder)
    save_pdf(_draw_figure(report, panels, TEXT_WIDTH, len(panels)), saved.pdf, folder)
    stacked = _draw_figure(report, panels, NARROW_WIDTH, num_columns=1)
    return replace(saved, narrow=save_svg(stacked, f"{stem}-narrow", text, data_file, folder))


def _draw_figure(report: Report, panels: Sequence[_Panel], width: float, num_columns: int) -> Figure:
    labels = {row.method: _wrap_label(format_legend_label(row)) for row in select_curve_rows(report)}
    label_rows = [line for label in labels.values() for line in label.split("\n")]
    plot_height = max(MIN_PLOT_HEIGHT, len(label_rows) * line_labels.ROW_HEIGHT)
    is_toy = describe_toys(report.rows, [panel.metric for panel in panels], report.results.records)
    cell_width, cell_height = width / num_columns, TOP_MARGIN + plot_height + BOTTOM_MARGIN
    plot_width = (
        cell_width - LEFT_MARGIN - line_labels.measure_labels(label_rows, bold=bool(report.highlight)) - RIGHT_MARGIN
    )
    height = cell_height * len(panels) / num_columns + (NOTE_HEIGHT if is_toy else 0)

    figure = create_figure(width, height)
    for index, panel in enumerate(panels):
        row, column = divmod(index, num_columns)
        left = column * cell_width + LEFT_MARGIN
        bottom = height - (row + 1) * cell_height + BOTTOM_MARGIN
        axes = figure.add_axes((left / width, bottom / height, plot_width / width, plot_height / height))
        _draw_panel(axes, report, panel, labels)
    if is_toy:  # Figures get shared without the report's caveats.
        note = "Toy benchmark: not comparable with the paper."
        figure.text(0.02 / width, 0.03 / height, note, size=line_labels.FONT_SIZE, color="#475569")
    return figure


def _wrap_label(label: str) -> str:
    """Break a long label at a space near its middle. Cut the middle out of a line that is still too long."""
    lines = [label]
    if len(label) > MAX_LABEL_LENGTH and " " in label:
        spaces = [index for index, character in enumerate(label) if character == " "]
        middle = min(spaces, key=lambda index: abs(index - len(label) / 2))
        lines = [label[:middle], label[middle + 1 :]]
    plain_lines = [line.replace(r"\$", "$") for line in lines]
    return "\n".join(escape_label(shorten(line, MAX_LABEL_LENGTH)) for line in plain_lines)


def _draw_panel(axes: Axes, report: Report, panel: _Panel, labels: Mapping[str, str]) -> None:
    lines: dict[str, Line2D] = {}
    for (method, label), marker in zip(labels.items(), cycle(MARKERS)):
        if method not in panel.curves:
            continue
        points = panel.curves[method]
        color, _ = get_method_style(report, method)
        (line,) = axes.plot(points["x"], points["mean"], label=label, color=_darken(color), linewidth=LINE_WIDTH)
        # The markers of neighboring lines alternate, so that they do not hide each other.
        step = max(1, len(points) // 3)
        line.set(marker=marker, markersize=3.6, markeredgewidth=0, markevery=(len(lines) % step, step))
        if method in report.variants:
            line.set_linestyle((0, (3, 1.2)))
        if method == report.highlight:
            line.set(color=HIGHLIGHT_COLOR, linewidth=HIGHLIGHT_WIDTH, zorder=3)
        lines[method] = line

    title = escape_label(format_header(panel.metric) + (f" ({panel.unit})" if panel.unit else ""))
    axes.set_title(title, size=TITLE_SIZE, pad=5)
    axes.set_xlabel(panel.x_label, size=line_labels.FONT_SIZE, labelpad=1.5)
    axes.set_xlim(panel.x_limits)
    axes.tick_params(labelsize=line_labels.FONT_SIZE, length=2, pad=1.5)
    axes.locator_params(axis="x", nbins=4, steps=[1, 2, 3, 5, 6, 10])
    axes.locator_params(axis="y", nbins=6, steps=[1, 2, 5, 10])
    axes.grid(visible=True, axis="y", linewidth=0.5)
    _fit_y_axis(axes, panel, lines)
    line_labels.label_lines(axes, list(lines.values()), lines.get(report.highlight))


def _darken(color: str) -> tuple[float, float, float]:
    from matplotlib.colors import to_rgb

    red, green, blue = to_rgb(color)
    factor = min(1.0, MAX_LUMA / (0.299 * red + 0.587 * green + 0.114 * blue))
    return red * factor, green * factor, blue * factor


def _fit_y_axis(axes: Axes, panel: _Panel, lines: Mapping[str, Line2D]) -> None:
    """Fit the axis to all points but the outliers, and write the highest value where its line leaves the plot."""
    means = list_means(panel.curves)
    # Only errors and counts have no upper limit. A falling CLIP score is what the figure is meant to show.
    top = find_outlier_threshold(means) if panel.metric.better == "lower" else max(means)
    shown = [mean for mean in means if mean <= top]
    has_outliers = top < max(means)
    headroom = 0.2 if has_outliers else 0.05
    if needs_log_scale(shown) and panel.metric.name != CUT_METRIC:
        ratio = top / min(shown)
        axes.set_yscale("log")
        axes.yaxis.set_major_formatter("{x:g}")
        axes.minorticks_off()
        axes.set_ylim(min(shown) / ratio**0.05, top * ratio**headroom)
    else:
        span = top - min(shown) or 1.0
        axes.set_ylim(min(shown) - 0.05 * span, min(shown) + (1 + headroom) * span)
    if has_outliers:
        method = max(panel.curves, key=lambda method: panel.curves[method]["mean"].max())
        name = str(lines[method].get_label()).replace("\n", " ")
        note = f"off scale: {name}, {format_value(max(means))}"
        text = axes.text(0.02, 1, note, transform=axes.transAxes, va="top", size=line_labels.FONT_SIZE, style="italic")
        text.set_bbox({"facecolor": "white", "edgecolor": "none", "pad": 1})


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
