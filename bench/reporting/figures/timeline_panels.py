"""Draw the timelines of `breaks.svg`: a panel per metric, with a row of colored sliding windows per model."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from bench.analysis.temporal.windows import SLIDING_FRAMES, SLIDING_STEP
from bench.analysis.titles import with_display_title
from bench.report_content.sections.report import Report
from bench.reporting.figures.model_curves import (
    ModelCurves,
    cut_long_videos,
    list_frame_counts,
    list_means,
    needs_log_scale,
)
from bench.reporting.figures.model_labels import ROW_LABEL_FRACTION, count_lines, format_label, label_rows, wrap_label
from bench.reporting.figures.style import (
    LINE_HEIGHT,
    TEXT_WIDTH,
    choose_colormap,
    create_figure,
    escape_label,
    find_row,
)
from bench.reporting.tables.formatting import format_header
from metrics.api import MetricInfo

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes
    from matplotlib.colors import Normalize
    from matplotlib.figure import Figure

PANEL_MARGIN, ROW_GAP = 0.5, 0.06
"""Sizes in inches: the room for a panel's title and ticks, and the space between the labels of two rows."""

STRIP_EXTENT = (-0.36, 0.30)
TICK_EXTENT = (0.33, 0.46)
"""The top and bottom of a model's colored strip, and of the ticks below it, relative to the center of its row."""

FIRST_CHUNK_STYLE: dict[str, Any] = {
    "facecolor": "#94a3b8",
    "edgecolor": "#64748b",
    "alpha": 0.35,
    "hatch": "///",
    "lw": 0,
}
"""Style of the shared first chunk in a timeline."""

EVENT_STYLE: dict[str, Any] = {"marker": "v", "s": 20, "facecolor": "white", "edgecolor": "#0f172a", "linewidth": 0.7}
"""Style of an event that a model shows under different prompts. It is visible on light and on dark strips."""


def draw_timelines(report: Report, timelines: Mapping[str, ModelCurves]) -> Figure:
    """Draw a panel for each metric. `timelines` has the scores of the sliding windows by metric."""
    labels = {name: _label_models(report, curves) for name, curves in timelines.items()}
    heights = []
    for panel_labels in labels.values():
        row_height = LINE_HEIGHT * max(map(count_lines, panel_labels.values())) + ROW_GAP
        heights.append(row_height * len(panel_labels))
    figure = create_figure(TEXT_WIDTH, sum(heights) + PANEL_MARGIN * len(heights) + LINE_HEIGHT)
    figure.set_layout_engine("constrained")
    figure.suppressComposite = True  # Merging the strips would resample them to the resolution of the figure.
    panels = figure.subplots(len(timelines), squeeze=False, height_ratios=heights)[:, 0]
    x_label = _write_x_label(report, {method for curves in timelines.values() for method in curves})
    for axes, (name, curves) in zip(panels, timelines.items(), strict=True):
        axes.set_xlabel(x_label, visible=axes is panels[-1])
        column = with_display_title(report.by_name[name])
        _draw_panel(figure, axes, report, column, curves)
        label_rows(axes, labels[name], report.highlight)
    return figure


def _label_models(report: Report, curves: ModelCurves) -> dict[str, str]:
    labels = {}
    for method, windows in curves.items():
        label = format_label(find_row(report, method), windows["n"])
        labels[method] = wrap_label(label, ROW_LABEL_FRACTION * TEXT_WIDTH, is_bold=method == report.highlight)
    return labels


def _write_x_label(report: Report, methods: Collection[str]) -> str:
    """Return the label of the x axis, which explains the marks that the rows of these models have."""
    legend = []
    if any(_get_seams(report, method) for method in methods):
        legend.append("ticks: seams")
    if any(_count_shared_frames(report, method) for method in methods):
        legend.append("hatched: the shared first chunk")
    if any(_list_event_frames(report, method) for method in methods):
        legend.append("triangles: the same event under different prompts")
    if not legend:
        return "frame"
    return f"frame ({'; '.join(legend)})"


def _draw_panel(figure: Figure, axes: Axes, report: Report, column: MetricInfo, curves: ModelCurves) -> None:
    """Draw one metric as a colored row per model."""
    norm = _choose_color_scale(curves)
    colors = choose_colormap(column)
    top, bottom = STRIP_EXTENT
    for position, (method, windows) in enumerate(curves.items()):
        edges = _find_window_edges(windows)
        # An image with one pixel per frame is tiny, whereas each rasterized mesh takes the memory of the whole figure.
        strip = np.repeat(windows["mean"].to_numpy(), np.diff(edges).astype(int))[None]
        extent = (edges[0], edges[-1], position + bottom, position + top)
        image = axes.imshow(strip, cmap=colors, norm=norm, extent=extent, aspect="auto", interpolation="none")
        _mark_seams_and_first_chunk(axes, report, method, position)
        if frames := _list_event_frames(report, method):
            axes.scatter(frames, [position] * len(frames), **EVENT_STYLE)
    last_start = max(windows["start"].max() for windows in curves.values())
    axes.set_xlim(0, last_start + SLIDING_FRAMES)
    cut_long_videos(axes, list_frame_counts(report))
    axes.set_ylim(len(curves) - 0.4, -0.6)
    axes.spines[["left", "bottom"]].set_visible(False)
    axes.set_title(f"{escape_label(format_header(column))}, windows of {SLIDING_FRAMES} frames")
    colorbar = figure.colorbar(image, ax=axes, pad=0.01, aspect=12)
    if colorbar.solids is not None:
        colorbar.solids.set(rasterized=False, edgecolor="face")
    colorbar.outline.set_visible(False)


def _choose_color_scale(curves: ModelCurves) -> Normalize:
    """Return the mapping from scores to colors, which all models of a panel share."""
    from matplotlib.colors import LogNorm, Normalize

    means = list_means(curves)
    if not means:
        return Normalize(0.0, 1.0)
    if needs_log_scale(means):
        return LogNorm(min(means), max(means))
    return Normalize(min(means), max(means))


def _find_window_edges(windows: pd.DataFrame) -> list[float]:
    """Return the frames at which the color changes. Windows overlap, so each one colors the frames at its center."""
    starts = windows["start"].to_numpy()
    centers = starts + SLIDING_FRAMES / 2
    inner_edges = centers[1:] - SLIDING_STEP / 2
    return [starts[0], *inner_edges, starts[-1] + SLIDING_FRAMES]


def _mark_seams_and_first_chunk(axes: Axes, report: Report, method: str, position: int) -> None:
    """Put a tick below a model's row at each seam, and hatch the frames of the shared first chunk."""
    tick_top, tick_bottom = TICK_EXTENT
    seams = _get_seams(report, method)
    axes.vlines(seams, position + tick_top, position + tick_bottom, color="#334155", linewidth=0.8)
    shared_frames = _count_shared_frames(report, method)
    if shared_frames:
        top, bottom = STRIP_EXTENT
        axes.broken_barh([(0, shared_frames)], (position + top, bottom - top), **FIRST_CHUNK_STYLE)


def _list_event_frames(report: Report, method: str) -> list[int]:
    events = [event for event in report.model_events if event.method == method]
    return [frame for event in events for frame in event.frames]


def _get_seams(report: Report, method: str) -> Sequence[int]:
    """Return the seams of a model's first video, which stands for all its videos."""
    videos = report.results.finished(method)
    return videos[0].seams if videos else ()


def _count_shared_frames(report: Report, method: str) -> int:
    videos = report.results.finished(method)
    return max(map(report.results.shared_frames, videos), default=0)
