"""Draw cumulative curves, timelines, seam contrast, training curves and generation speed, in a shared style.

Only Matplotlib's object-oriented interface is used, so no global state is left behind. The same data always gives the
same bytes: files contain no dates, and SVG ids use a fixed salt.

Example:
    >>> draw_figures(report, ReportFolder(Path("report")))   # doctest: +SKIP
    {'curve-mawe': SavedFigure(file='curve-mawe.svg', …), …}
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import accumulate
from typing import TYPE_CHECKING, Any

import numpy as np

from bench._system.console import to_one_line
from bench.analysis.dataframes.costs import timed_records_by_hardware
from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.timelines import choose_axis_end
from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.ranking.rows import TableRow
from bench.analysis.temporal.windows import SLIDING_FRAMES, SLIDING_STEP
from bench.reporting.figures.paper_layout import fit_to_paper
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.formatting import format_header, is_identical
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.stability import STABLE_TIME

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure
    from matplotlib.lines import Line2D

COLORS = (
    *("#2563eb", "#dc2626", "#059669", "#e69f00", "#7c3aed", "#56b4e9", "#e377c2", "#64748b"),
    *("#92400e", "#a3b000", "#17becf", "#be185d", "#f97316", "#a78bfa", "#155e75", "#7f1d1d"),
)
"""One color per model. The first eight differ clearly in hue. Models that share a color have different markers."""

MARKERS = "osD^vPX*<>p"

MARKERS_PER_LINE = 6

MAX_UNMARKED_LINES = 4
"""With more lines than this, a PDF adds markers, which also tell the lines apart in gray print."""

TIMELINE_WIDTH = 9.0
"""Width of the timeline figure in inches."""

MAX_LABEL_LENGTH = 36
"""Model titles with more characters than this are abbreviated."""

MAX_CUMULATIVE_BANDS = 8
"""Maximum number of models for which confidence bands are drawn. More bands would hide each other and the lines."""

LOG_SCALE_RATIO = 20.0
"""An axis is logarithmic if the ratio of its largest to its smallest value exceeds this."""

RC_PARAMS = {
    "svg.hashsalt": "longvideo-bench",
    "font.size": 9.0,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.edgecolor": "#94a3b8",
    "axes.axisbelow": True,
    "axes.labelcolor": "#334155",
    "axes.titlesize": 10.5,
    "axes.titleweight": "bold",
    "axes.titlelocation": "left",
    "axes.titlepad": 10.0,
    "axes.titley": 1.0,  # Automatic placement would measure every tick label again in each draw.
    "grid.color": "#e2e8f0",
    "text.color": "#0f172a",
    "text.hinting": "no_hinting",  # Hinting is slow, and does not affect SVG and PDF.
    "xtick.color": "#475569",
    "ytick.color": "#475569",
}

FIRST_CHUNK_STYLE: dict[str, Any] = {
    "facecolor": "#94a3b8",
    "edgecolor": "#64748b",
    "alpha": 0.35,
    "hatch": "///",
    "lw": 0,
}
"""Style of the shared first chunk in a timeline."""

OMITTED_METADATA = {".svg": ("Date", "Creator"), ".pdf": ("CreationDate", "Creator", "Producer")}
"""Metadata fields that are left out to make the files reproducible, by file extension."""

FIGURE_WIDTH = 4.4
"""Figure width in inches. One figure fits on a phone, and three fit side by side on a desktop screen."""

UNLABELED_LINE_PATTERN = re.compile(r"_child\d+$")
"""The automatic label that Matplotlib gives to an unlabeled line."""


def draw_figures(report: Report, folder: ReportFolder) -> dict[str, SavedFigure]:
    """Write the figures of this module, and return them by name in the order of the page."""
    figures: dict[str, SavedFigure] = {}

    def save(figure: Figure, stem: str, text: str, table: str) -> None:
        figures[stem] = save_figure(figure, stem, text, table, folder, get_highlight_label(report))

    with report_style():
        if report.steps:
            save(
                _draw_training_curves(report),
                "training",
                "Scores over training steps, by metric",
                "training.csv",
            )
        for name, lines in _select_curves(report, "prefix").items():
            # The stability metrics already compare with the start of the video, so only their windows are drawn.
            if name not in STABILITY_METRICS and any(line["mean"].count() > 1 for line in lines.values()):
                column = report.by_name[name]
                text = f"{column.title} on the first n frames, with one line per model"
                figure = _draw_cumulative_curves(report, column, lines)
                save(figure, f"curve-{name}", text, "curves.csv")
                with folder.replacing(f"curve-{name}.png") as temporary:
                    figure.savefig(temporary, dpi=300, metadata={"Software": None})
        if timelines := _select_curves(report, "sliding"):
            timelines = {name: timelines[name] for name in TABLE_1 if name in timelines} or timelines
            save(
                _draw_timelines(report, timelines),
                "breaks",
                "Scores in sliding windows, with one row per model",
                "timelines.csv",
            )
        for profiles in _select_curves(report, "seam").values():
            save(
                _draw_seam_contrast(report, profiles),
                "seams",
                "Contrast at each seam, with one line per model",
                "seams.csv",
            )
        for number, (hardware, videos) in enumerate(timed_records_by_hardware(report.results.records).items(), 1):
            text = f"Seconds of video generated over wall-clock time on {hardware}, with one line per model"
            save(_draw_generation_progress(report, videos), f"live-{number}", text, "chunks.csv")
    return figures


def get_method_style(report: Report, method: str) -> tuple[str, str]:
    """Return a model's color and marker, which are the same in every figure and player."""
    index = report.info.methods.index(method)
    return COLORS[index % len(COLORS)], MARKERS[index % len(MARKERS)]


ModelCurves = Mapping[str, "pd.DataFrame"]
"""The points of each model's curve, as rows of `Report.summary`, by method name."""


def _select_curves(report: Report, reading: str) -> dict[str, ModelCurves]:
    """Return the curves for one kind of window, by metric. Stable time is omitted: it describes only whole videos."""
    summary = report.summary
    return group_curves(report, summary[(summary["reading"] == reading) & (summary["metric"] != STABLE_TIME)])


def group_curves(report: Report, rows: pd.DataFrame) -> dict[str, ModelCurves]:
    """Return summary rows by metric and model, with Table 1's metrics first. PSNR of identical videos is masked."""
    curves: dict[str, dict[str, pd.DataFrame]] = {}
    units = {metric.name: metric.unit for metric in report.info.metrics}  # Includes metrics that the table hides.
    row_units = [units.get(metric, "") for metric in rows["metric"].tolist()]
    masked = {
        name: rows[name].mask(np.fromiter(map(is_identical, rows[name], row_units), bool))
        for name in ("mean", "low", "high")
    }
    for (metric, method), line in rows.assign(**masked).groupby(["metric", "method"], observed=True):
        curves.setdefault(metric, {})[method] = line
    return {name: curves[name] for name in sorted(curves, key=lambda name: name not in TABLE_1)}


def _draw_cumulative_curves(report: Report, column: MetricInfo, lines: ModelCurves) -> Figure:
    figure, axes = create_plot(
        f"{escape_label(format_header(column))} on the first n frames", escape_label(column.unit), "n (frames)"
    )
    for method, line in lines.items():
        color = _plot_means(axes, report, method, line["stop"], line)
        if len(lines) <= MAX_CUMULATIVE_BANDS:
            axes.fill_between(line["stop"], line["low"], line["high"], color=color, alpha=0.08, linewidth=0)
    if not any(line["mean"].any() for line in lines.values()):  # All zero, for example if no video has a cut.
        axes.set_ylim(-0.05, 1)
    cut_long_videos(axes, _list_frame_counts(report))
    use_log_scale_if_wide(axes, lines)
    return figure


def _draw_seam_contrast(report: Report, profiles: ModelCurves) -> Figure:
    figure, axes = create_plot("Contrast at seams (1 = invisible)", "contrast", "first frame after the seam")
    for method, profile in profiles.items():
        _plot_means(axes, report, method, profile["start"], profile)
    axes.axhline(1.0, color="#64748b", linewidth=0.9, linestyle="--")
    use_log_scale_if_wide(axes, profiles)
    return figure


def _draw_generation_progress(report: Report, videos: Sequence[Record]) -> Figure:
    """Plot the seconds of video generated against wall-clock time, with real-time playback as a dashed line."""
    figure, axes = create_plot("Video generated so far (dashed: real time)", "video (s)", "wall-clock time (s)")
    for video in videos:
        color, marker = get_method_style(report, video.method)
        ready = accumulate((chunk.frames / video.fps for chunk in video.chunks), initial=0.0)
        seconds = [0.0, *(chunk.seconds for chunk in video.chunks)]
        label = format_legend_label(_find_row(report, video.method))
        axes.step(seconds, list(ready), where="post", marker=marker, markersize=3.5, color=color, label=label)
    axes.axline((0, 0), slope=1, color="#64748b", linewidth=0.9, linestyle="--")
    axes.set_xlim(left=0)
    axes.set_ylim(bottom=0)
    return figure


def create_plot(title: str, unit: str, x_label: str) -> tuple[Figure, Axes]:
    """Return a new figure and its labeled, empty axes."""
    figure = create_figure(FIGURE_WIDTH, 3.1)
    figure.subplots_adjust(left=0.15, right=0.96, bottom=0.14, top=0.9)
    axes = figure.add_subplot()
    axes.grid(visible=True)
    axes.set_title(title)
    axes.set_xlabel(x_label)
    axes.set_ylabel(unit)
    return figure, axes


def _plot_means(axes: Axes, report: Report, method: str, frames: pd.Series, points: pd.DataFrame) -> str:
    """Plot one model's means and return its color. Markers are hollow where some of its videos have no value."""
    color, marker = get_method_style(report, method)
    row = _find_row(report, method)
    counts = points["n"]
    axes.plot(
        frames,
        points["mean"],
        marker=marker,
        markersize=3.5,
        linewidth=1.4,
        color=color,
        label=format_legend_label(row, counts),
    )
    hollow = (counts > 0) & (counts < row.ok)
    axes.plot(
        frames[hollow], points["mean"][hollow],
        marker=marker, markersize=3.5, linestyle="none", color=color, markerfacecolor="white",
    )  # fmt: skip
    return color


def _draw_timelines(report: Report, timelines: Mapping[str, ModelCurves]) -> Figure:
    panel_height = 0.2 + 0.24 * max(map(len, timelines.values()))  # Height in inches.
    gap = 0.7  # Inches between panels, for the tick labels and the next title.
    height = (panel_height + gap) * len(timelines) + 0.15
    figure = create_figure(TIMELINE_WIDTH, height)
    for position, (name, lines) in enumerate(timelines.items(), 1):
        panel_axes = figure.add_subplot(len(timelines), 1, position)
        _draw_timeline_panel(figure, panel_axes, report, report.by_name[name], lines)
        panel_axes.xaxis.label.set_visible(position == len(timelines))
    label_length = max(len(label.get_text()) for axes in figure.axes for label in axes.get_yticklabels())
    left = (0.3 + 0.075 * label_length) / TIMELINE_WIDTH
    figure.subplots_adjust(left=left, right=1.0, top=1 - 0.35 / height, bottom=0.5 / height, hspace=gap / panel_height)
    return figure


def _draw_timeline_panel(figure: Figure, axes: Axes, report: Report, column: MetricInfo, lines: ModelCurves) -> None:
    """Draw one metric as a colored row per model. Stronger color is worse, and ticks mark the seams."""
    from matplotlib.colors import LogNorm, Normalize

    values = [mean for line in lines.values() for mean in line["mean"].dropna()]
    low, high = (min(values), max(values)) if values else (0.0, 1.0)
    norm = LogNorm(low, high) if _spans_wide_range(values) else Normalize(low, high)
    colormap = "YlOrRd" if column.better == "lower" else "YlOrRd_r"
    labels = []
    for position, (method, line) in enumerate(lines.items()):
        starts = line["start"].to_numpy()
        centers = starts + SLIDING_FRAMES / 2
        edges = np.concatenate([starts[:1], centers[1:] - SLIDING_STEP / 2, [starts[-1] + SLIDING_FRAMES]])
        strip = line[["mean"]].to_numpy().T
        mesh = axes.pcolormesh(
            edges, [position - 0.36, position + 0.30], strip, cmap=colormap, norm=norm, rasterized=True
        )
        records = report.results.finished(method)
        axes.vlines(
            records[0].seams if records else (), position + 0.33, position + 0.46, color="#334155", linewidth=0.8
        )
        if shared := max(map(report.results.shared_frames, records), default=0):
            axes.broken_barh([(0, shared)], (position - 0.36, 0.66), **FIRST_CHUNK_STYLE)
        labels.append(format_legend_label(_find_row(report, method), line["n"]))
    axes.set_xlabel("frame (ticks: seams; hatched: the shared first chunk)")
    axes.set_xlim(0, max(line["start"].max() for line in lines.values()) + SLIDING_FRAMES)
    cut_long_videos(axes, _list_frame_counts(report))
    axes.set_ylim(len(lines) - 0.4, -0.6)
    axes.set_yticks(range(len(lines)), labels)
    axes.tick_params(axis="y", length=0)
    axes.spines[["left", "bottom"]].set_visible(False)
    axes.set_title(f"{escape_label(format_header(column))}, windows of {SLIDING_FRAMES} frames")
    figure.colorbar(mesh, ax=axes, pad=0.01, aspect=12).outline.set_visible(False)


def _draw_training_curves(report: Report) -> Figure:
    """Plot the mean of each metric over training steps, with its confidence band."""
    steps = report.steps
    columns = [
        column for column in report.columns if any(row.scores[column.name].mean is not None for row in steps.values())
    ]
    height = 2.4 * max(1, len(columns))
    figure = create_figure(FIGURE_WIDTH, height)
    figure.subplots_adjust(left=0.15, right=0.98, top=1 - 0.3 / height, bottom=0.5 / height, hspace=0.35)
    for position, column in enumerate(columns, 1):
        axes = figure.add_subplot(len(columns), 1, position)
        scores = [row.scores[column.name] for row in steps.values()]
        axes.grid(visible=True)
        low, mean, high = np.array([(score.low, score.mean, score.high) for score in scores], dtype=float).T
        axes.fill_between(list(steps), low, high, color=COLORS[0], alpha=0.15, linewidth=0)
        axes.plot(list(steps), mean, marker="o", markersize=4, color=COLORS[0])
        if not any(score.mean for score in scores):  # All zero: avoid an axis that is half negative.
            axes.set_ylim(0, 1)
        axes.set_title(escape_label(format_header(column)))
        axes.set_ylabel(escape_label(column.unit))
    figure.supxlabel("training step", fontsize=9)
    return figure


def _spans_wide_range(values: Sequence[float]) -> bool:
    return bool(values) and min(values) > 0 and max(values) > LOG_SCALE_RATIO * min(values)


def use_log_scale_if_wide(axes: Axes, lines: ModelCurves) -> None:
    """Make the y axis logarithmic if the means span more than a factor of `LOG_SCALE_RATIO`."""
    if _spans_wide_range([mean for line in lines.values() for mean in line["mean"].dropna()]):
        axes.set_yscale("log")
        axes.yaxis.set_major_formatter("{x:g}")


def cut_long_videos(axes: Axes, lengths: Sequence[float]) -> None:
    """End the x axis early if a few long videos would squeeze the others, and say so in the axis label."""
    end = choose_axis_end(lengths)
    if note := describe_cut_videos(lengths, end):
        axes.set_xlim(0, end)
        axes.set_xlabel(f"{axes.get_xlabel()}; {note}")


def describe_cut_videos(lengths: Sequence[float], axis_end: float) -> str:
    """Return a clause that counts the videos that are longer than an axis, or "" if there are none."""
    count = sum(length > axis_end for length in lengths)
    return f"{count} {'video is' if count == 1 else 'videos are'} longer" if count else ""


def _list_frame_counts(report: Report) -> list[int]:
    return [record.num_frames for record in report.results.records if record.status == "ok"]


def _find_row(report: Report, method: str) -> TableRow:
    return next(row for row in report.rows if row.method == method)


def format_legend_label(row: TableRow, counts: pd.Series | None = None) -> str:
    """Return a model's label for a figure, shortened in the middle if it is long.

    Args:
        row: The model.
        counts: The number of videos behind each point. If some points lack videos, the smallest count is appended.
    """
    label = row.title
    if len(label) > MAX_LABEL_LENGTH:
        half = MAX_LABEL_LENGTH // 2
        label = f"{label[:half].rstrip()} … {label[-half:].lstrip()}"
    fewest = row.ok if counts is None or not counts.any() else counts[counts > 0].min()
    return escape_label(label if fewest == row.ok else f"{label} ({fewest} of {row.ok})")


# -- Shared by all figures ---------------------------------------------------------------------------------------------

FONTS = ("DejaVu Sans", "Noto Sans CJK SC", "Noto Sans Arabic", "Noto Sans Devanagari", "Noto Emoji")
"""Matplotlib's bundled font, followed by fallbacks for other scripts that are used if they are installed."""


@contextmanager
def report_style() -> Iterator[None]:
    """Apply the report's Matplotlib style inside the block, ignoring the user's matplotlibrc."""
    import matplotlib as mpl
    from matplotlib.font_manager import get_font_names

    with mpl.rc_context():
        mpl.rcdefaults()
        installed = {*get_font_names()}
        mpl.rcParams.update({**RC_PARAMS, "font.family": [font for font in FONTS if font in installed]})
        yield


@dataclass(frozen=True)
class SavedFigure:
    """An SVG figure on the page. A PDF with the same name is available for papers.

    Attributes:
        file: The name of the SVG file.
        width: Width in pixels.
        height: Height in pixels.
        text: The alternative text for screen readers.
        data: The name of the CSV file with the plotted numbers.
    """

    file: str
    width: int
    height: int
    text: str
    data: str

    @property
    def pdf(self) -> str:
        """The name of the PDF file."""
        return self.file.replace(".svg", ".pdf")


def save_figure(
    figure: Figure, stem: str, text: str, data: str, folder: ReportFolder, highlight: str = ""
) -> SavedFigure:
    """Save a figure as SVG for the page, which has a shared legend, and as PDF at the size of a paper's column.

    `highlight` is the result of `get_highlight_label`.
    """
    with folder.replacing(f"{stem}.svg") as temporary:
        figure.savefig(temporary, metadata=dict.fromkeys(OMITTED_METADATA[".svg"]))
    width, height = (round(96 * inches) for inches in figure.get_size_inches())
    lines = list_labeled_lines(figure.axes[0])
    for line in lines if len(lines) > MAX_UNMARKED_LINES else ():
        if line.get_marker() == "None" and line.get_color() in COLORS:
            # Matplotlib can space markers by distance, but that raises an error for a line without any value.
            points = np.flatnonzero(np.isfinite(np.asarray(line.get_ydata(), float)))
            marked = points[:: max(1, len(points) // MARKERS_PER_LINE)].tolist()
            line.set(marker=MARKERS[COLORS.index(line.get_color()) % len(MARKERS)], markersize=3, markevery=marked)
    fit_to_paper(figure, lines, highlight)
    save_pdf(figure, f"{stem}.pdf", folder)
    return SavedFigure(f"{stem}.svg", width, height, text, data)


def save_pdf(figure: Figure, name: str, folder: ReportFolder) -> None:
    """Save a figure as PDF at its own size. Text is drawn as outlines, because embedding fonts is slow."""
    from matplotlib.patheffects import Normal
    from matplotlib.text import Text

    for label in figure.findobj(Text):
        label.set_path_effects([Normal()])
    with folder.replacing(name) as temporary:
        figure.savefig(temporary, metadata=dict.fromkeys(OMITTED_METADATA[".pdf"]), dpi=300)


def get_highlight_label(report: Report) -> str:
    """Return the label of the model that `--highlight` names, or ""."""
    return format_legend_label(_find_row(report, report.highlight)) if report.highlight else ""


def list_labeled_lines(axes: Axes) -> list[Line2D]:
    """Return the lines that belong in a legend, the highest last value first. Of equal labels, one is kept."""

    def get_last_value(line: Line2D) -> float:
        values = np.asarray(line.get_ydata(), float)
        return next((value for value in reversed(values) if not math.isnan(value)), -math.inf)

    lines = {(line.get_label(), line.get_color()): line for line in axes.get_lines()}
    labeled = [line for line in lines.values() if not UNLABELED_LINE_PATTERN.match(str(line.get_label()))]
    return sorted(labeled, key=get_last_value)[::-1]


def create_figure(width: float, height: float) -> Figure:
    """Return an off-screen figure with the given size in inches."""
    from matplotlib.backends.backend_agg import FigureCanvasAgg
    from matplotlib.figure import Figure

    figure = Figure(figsize=(width, height))
    FigureCanvasAgg(figure)
    return figure


def can_draw(text: str) -> bool:
    """Return whether the installed `FONTS` cover every character of a string."""
    from matplotlib.font_manager import findfont, get_font, get_font_names

    fonts = [get_font(findfont(name)) for name in {*FONTS} & {*get_font_names()}]
    return all(any(font.get_char_index(ord(letter)) for font in fonts) for letter in to_one_line(text))


def escape_label(text: str) -> str:
    """Escape untrusted text so that Matplotlib draws it literally, on one line.

    Matplotlib parses text between dollar signs as math, and SVG files cannot contain control characters.
    """
    return to_one_line(text).replace("$", r"\$")
