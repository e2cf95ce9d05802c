"""Draws curves over time and over a training, where every system breaks, contrast at seams, and live speed.

matplotlib's object interface only: no pyplot, no state left behind. The same data gives the same bytes (no dates, a
fixed salt for the ids in SVG).

Example:
    >>> draw_figures(report, ReportFolder(Path("report")))   # doctest: +SKIP
    {'curve-mawe': Picture(file='curve-mawe.svg', …), …}
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import accumulate
from typing import TYPE_CHECKING, Any

import numpy as np

from bench._system.console import to_one_line
from bench.analysis.dataframes.costs import timed_records_by_hardware
from bench.analysis.leaderboard.columns import STABILITY_METRICS, STABLE_TIME
from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.rows import TableRow
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.temporal.windows import SLIDING_FRAMES, SLIDING_STEP
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.formatting import format_header, is_identical
from bench.store.records import Record
from metrics.api import MetricInfo

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

COLORS = (
    *("#2563eb", "#dc2626", "#059669", "#d97706", "#7c3aed", "#0891b2", "#be185d", "#65a30d"),
    *("#475569", "#92400e", "#f472b6", "#0e7490", "#14b8a6", "#eab308", "#a78bfa", "#7f1d1d"),
)
"""One per method, in row order; the marker differs where a colour comes again."""

MARKERS = "osD^vPX*<>p"

TIMELINE_WIDTH = 9.0
"""Width of the figure of breaks in inches: its strips are as long as the videos."""

MAX_LABEL_LENGTH = 36
"""Characters of a title that a figure shows whole."""

MAX_CUMULATIVE_BANDS = 8
"""Methods up to which intervals are drawn as bands: more of them cover each other, and the lines."""

LOG_SCALE_RATIO = 20.0
"""Ratio of largest to smallest value from which an axis is logarithmic."""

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
    "grid.color": "#e2e8f0",
    "text.color": "#0f172a",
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
"""Look of the shared first chunk in a strip."""

OMITTED_METADATA = {".svg": ("Date", "Creator"), ".pdf": ("CreationDate", "Creator", "Producer")}
"""What is left out of files, so that the same data gives the same bytes."""

FIGURE_WIDTH = 4.4
"""Width of a figure in inches: a phone shows it whole, a desk three beside each other."""

UNLABELED_LINE_PATTERN = re.compile(r"_child\d+$")
"""Labels that matplotlib gives to lines without one."""


def draw_figures(report: Report, folder: ReportFolder) -> dict[str, SavedFigure]:
    """Returns the figures that it wrote by name, those that the page shows first before the others.

    Args:
        report: rows and columns, and their scores over time.
        folder: of the report.
    """
    found: dict[str, SavedFigure] = {}

    def save(figure: Figure, stem: str, text: str, table: str) -> None:
        found[stem] = save_figure(figure, stem, text, table, folder)

    with report_style():
        if report.steps:
            save(
                _draw_training_curves(report),
                "training",
                "Scores over training steps, a panel per metric",
                "training.csv",
            )
        for name, lines in _select_curves(report, "prefix").items():
            # The stability metrics already compare with the start of the video, so only their windows are drawn.
            if name not in STABILITY_METRICS and any(line["mean"].count() > 1 for line in lines.values()):
                column = report.by_name[name]
                text = f"{column.title} on the first n frames, a line per model"
                figure = _draw_cumulative_curves(report, column, lines)
                save(figure, f"curve-{name}", text, "curves.csv")
                with folder.replacing(f"curve-{name}.png") as temporary:
                    figure.savefig(temporary, dpi=150, metadata={"Software": None}, bbox_inches="tight")
        if strips := _select_curves(report, "sliding"):
            strips = {name: strips[name] for name in TABLE_1 if name in strips} or strips
            save(
                _draw_timelines(report, strips),
                "breaks",
                "Scores in sliding windows, a strip per model",
                "timelines.csv",
            )
        for profiles in _select_curves(report, "seam").values():
            save(_draw_seam_contrast(report, profiles), "seams", "Contrast at each seam, a line per model", "seams.csv")
        for number, (hardware, videos) in enumerate(timed_records_by_hardware(report.results.records).items(), 1):
            text = f"Seconds of video that are ready against time, a line per model, on {hardware}"
            save(_draw_generation_progress(report, videos), f"live-{number}", text, "chunks.csv")
    return found


def get_method_style(report: Report, method: str) -> tuple[str, str]:
    """Returns the colour and marker of a method, the same in every figure and beside every video."""
    index = report.info.methods.index(method)
    return COLORS[index % len(COLORS)], MARKERS[index % len(MARKERS)]


ModelCurves = Mapping[str, "pd.DataFrame"]
"""Points of a line by method, as rows of the frame `summary`."""


def _select_curves(report: Report, reading: str) -> dict[str, ModelCurves]:
    """Return the lines of one reading by metric. The stable time of a part of a video is no curve worth drawing."""
    summary = report.summary
    return group_curves(report, summary[(summary["reading"] == reading) & (summary["metric"] != STABLE_TIME)])


def group_curves(report: Report, rows: pd.DataFrame) -> dict[str, ModelCurves]:
    """Return summary rows by metric and model, with Table 1's metrics first. Identical frames get no point."""
    found: dict[str, dict[str, pd.DataFrame]] = {}
    units = {metric.name: metric.unit for metric in report.info.metrics}  # seams are read of any run that has them
    for (metric, method), line in rows.groupby(["metric", "method"], observed=True):
        unit, numbers = units.get(metric, ""), line[["mean", "low", "high"]]
        drawn = numbers.mask(numbers.map(partial(is_identical, unit=unit)))
        found.setdefault(metric, {})[method] = line.assign(**drawn)
    return {name: found[name] for name in sorted(found, key=lambda name: name not in TABLE_1)}


def _draw_cumulative_curves(report: Report, column: MetricInfo, lines: ModelCurves) -> Figure:
    figure, axes = create_plot(
        f"{escape_label(format_header(column))} on the first n frames", escape_label(column.unit), "n (frames)"
    )
    for method, line in lines.items():
        colour = _plot_means(axes, report, method, line["stop"], line)
        if len(lines) <= MAX_CUMULATIVE_BANDS:
            axes.fill_between(line["stop"], line["low"], line["high"], color=colour, alpha=0.08, linewidth=0)
    if not any(line["mean"].any() for line in lines.values()):  # no cut in any video: nothing lies below none
        axes.set_ylim(-0.05, 1)
    use_log_scale_if_wide(axes, lines)
    return figure


def _draw_seam_contrast(report: Report, profiles: ModelCurves) -> Figure:
    figure, axes = create_plot("Contrast at seams (1: unseen)", "contrast", "first frame after the seam")
    for method, profile in profiles.items():
        _plot_means(axes, report, method, profile["start"], profile)
    axes.axhline(1.0, color="#64748b", linewidth=0.9, linestyle="--")
    use_log_scale_if_wide(axes, profiles)
    return figure


def _draw_generation_progress(report: Report, videos: Sequence[Record]) -> Figure:
    """Draws how much of each video is ready at every moment, and how much is played if playback begins at once."""
    figure, axes = create_plot("Video generated so far (dashed: playback)", "video (s)", "wall-clock time (s)")
    for video in videos:
        colour, marker = get_method_style(report, video.method)
        ready = accumulate((chunk.frames / video.fps for chunk in video.chunks), initial=0.0)
        seconds, label = (
            [0.0, *(chunk.seconds for chunk in video.chunks)],
            format_legend_label(_find_row(report, video.method)),
        )
        axes.step(seconds, list(ready), where="post", marker=marker, markersize=3.5, color=colour, label=label)
    axes.axline((0, 0), slope=1, color="#64748b", linewidth=0.9, linestyle="--")
    axes.set_xlim(left=0)
    axes.set_ylim(bottom=0)
    return figure


def create_plot(title: str, unit: str, across: str) -> tuple[Figure, Axes]:
    """Returns a figure with empty axes."""
    figure = create_figure(FIGURE_WIDTH, 3.1)
    figure.subplots_adjust(left=0.15, right=0.96, bottom=0.14, top=0.9)
    axes = figure.add_subplot()
    axes.grid(visible=True)
    axes.set_title(title)
    axes.set_xlabel(across)
    axes.set_ylabel(unit)
    return figure, axes


def _plot_means(axes: Axes, report: Report, method: str, frames: pd.Series, points: pd.DataFrame) -> str:
    """Returns the colour in which it plotted the means of one method, hollow where they are not over all its videos."""
    colour, marker = get_method_style(report, method)
    row, counts = _find_row(report, method), points["n"]
    axes.plot(
        frames,
        points["mean"],
        marker=marker,
        markersize=3.5,
        linewidth=1.4,
        color=colour,
        label=format_legend_label(row, counts),
    )
    hollow = (counts > 0) & (counts < row.ok)
    axes.plot(
        frames[hollow], points["mean"][hollow],
        marker=marker, markersize=3.5, linestyle="none", color=colour, markerfacecolor="white",
    )  # fmt: skip
    return colour


def _draw_timelines(report: Report, strips: Mapping[str, ModelCurves]) -> Figure:
    panel, gap = 0.2 + 0.24 * max(map(len, strips.values())), 0.7  # inches; a gap holds ticks and the next title
    inches = (panel + gap) * len(strips) + 0.15
    figure = create_figure(TIMELINE_WIDTH, inches)
    for position, (name, lines) in enumerate(strips.items(), 1):
        panel_axes = figure.add_subplot(len(strips), 1, position)
        _draw_timeline_panel(figure, panel_axes, report, report.by_name[name], lines)
    titles = max(len(label.get_text()) for axes in figure.axes for label in axes.get_yticklabels())
    left = (0.3 + 0.075 * titles) / TIMELINE_WIDTH
    figure.subplots_adjust(left=left, right=1.0, top=1 - 0.35 / inches, bottom=0.5 / inches, hspace=gap / panel)
    panel_axes.set_xlabel("frame (ticks: seams; hatched: the shared first chunk)")
    return figure


def _draw_timeline_panel(figure: Figure, axes: Axes, report: Report, column: MetricInfo, lines: ModelCurves) -> None:
    """Draws one metric: a strip per method, the stronger coloured the worse it scores, with a tick under every seam."""
    from matplotlib.colors import LogNorm, Normalize

    values = [mean for line in lines.values() for mean in line["mean"].dropna()]
    low, high = (min(values), max(values)) if values else (0.0, 1.0)
    norm = LogNorm(low, high) if _spans_wide_range(values) else Normalize(low, high)
    colours = "YlOrRd" if column.better == "lower" else "YlOrRd_r"
    labels = []
    for place, (method, line) in enumerate(lines.items()):
        starts = line["start"].to_numpy()
        centres = starts + SLIDING_FRAMES / 2
        edges = np.concatenate([starts[:1], centres[1:] - SLIDING_STEP / 2, [starts[-1] + SLIDING_FRAMES]])
        strip = line[["mean"]].to_numpy().T
        mesh = axes.pcolormesh(edges, [place - 0.36, place + 0.30], strip, cmap=colours, norm=norm, rasterized=True)
        own = report.results.finished(method)
        axes.vlines(own[0].seams if own else (), place + 0.33, place + 0.46, color="#334155", linewidth=0.8)
        if shared := max(map(report.results.shared_frames, own), default=0):
            axes.broken_barh([(0, shared)], (place - 0.36, 0.66), **FIRST_CHUNK_STYLE)
        labels.append(format_legend_label(_find_row(report, method), line["n"]))
    axes.set_xlim(0, max(line["start"].max() for line in lines.values()) + SLIDING_FRAMES)
    axes.set_ylim(len(lines) - 0.4, -0.6)
    axes.set_yticks(range(len(lines)), labels)
    axes.tick_params(axis="y", length=0)
    axes.spines[["left", "bottom"]].set_visible(False)
    axes.set_title(f"{escape_label(format_header(column))}, windows of {SLIDING_FRAMES} frames")
    figure.colorbar(mesh, ax=axes, pad=0.01, aspect=12).outline.set_visible(False)


def _draw_training_curves(report: Report) -> Figure:
    """Draws the means of every metric over the steps of a training, with their intervals as a band."""
    steps = report.steps
    columns = [c for c in report.columns if any(row.scores[c.name].mean is not None for row in steps.values())]
    inches = 2.4 * max(1, len(columns))
    figure = create_figure(FIGURE_WIDTH, inches)
    figure.subplots_adjust(left=0.15, right=0.98, top=1 - 0.3 / inches, bottom=0.5 / inches, hspace=0.35)
    for place, column in enumerate(columns, 1):
        axes = figure.add_subplot(len(columns), 1, place)
        scores = [row.scores[column.name] for row in steps.values()]
        axes.grid(visible=True)
        low, mean, high = np.array([(score.low, score.mean, score.high) for score in scores], dtype=float).T
        axes.fill_between(list(steps), low, high, color=COLORS[0], alpha=0.15, linewidth=0)
        axes.plot(list(steps), mean, marker="o", markersize=4, color=COLORS[0])
        if not any(score.mean for score in scores):  # no cut in any video: half of the axis would lie below none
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


def _find_row(report: Report, method: str) -> TableRow:
    return next(row for row in report.rows if row.method == method)


def format_legend_label(row: TableRow, counts: pd.Series | None = None) -> str:
    """Returns both ends of a long title, and the fewest videos behind a mean where these are not all of the row."""
    title, half = row.title, MAX_LABEL_LENGTH // 2
    short = title if len(title) <= MAX_LABEL_LENGTH else f"{title[:half].rstrip()} … {title[-half:].lstrip()}"
    fewest = row.ok if counts is None or not counts.any() else counts[counts > 0].min()
    return escape_label(short if fewest == row.ok else f"{short} ({fewest} of {row.ok})")


# -- what all figures share --------------------------------------------------------------------------------------------

FONTS = ("DejaVu Sans", "Noto Sans CJK SC", "Noto Sans Arabic", "Noto Sans Devanagari", "Noto Emoji")
"""Fonts of pictures: the one that matplotlib brings, then those that have what it lacks, where they are installed."""


@contextmanager
def report_style() -> Iterator[None]:
    """Draws in our style within the block, whatever a matplotlibrc of the user says."""
    import matplotlib as mpl
    from matplotlib.font_manager import get_font_names

    with mpl.rc_context():
        mpl.rcdefaults()
        installed = {*get_font_names()}
        mpl.rcParams.update({**RC_PARAMS, "font.family": [font for font in FONTS if font in installed]})
        yield


@dataclass(frozen=True)
class SavedFigure:
    """A figure of the page, with a PDF of the same name for papers.

    Attributes:
        file: the SVG.
        width: in pixels.
        height: in pixels.
        text: what it shows, for those who do not see it.
        data: the table with its numbers.
    """

    file: str
    width: int
    height: int
    text: str
    data: str

    @property
    def pdf(self) -> str:
        """The file for papers."""
        return self.file.replace(".svg", ".pdf")


def save_figure(figure: Figure, stem: str, text: str, data: str, folder: ReportFolder) -> SavedFigure:
    """Writes a figure as SVG for the page, which lists its lines once, and as PDF with a legend of its own."""
    from matplotlib.patheffects import Normal
    from matplotlib.text import Text

    with folder.replacing(f"{stem}.svg") as temporary:
        figure.savefig(temporary, metadata=dict.fromkeys(OMITTED_METADATA[".svg"]))
    for axes in figure.axes:
        add_legend(axes)
    for letters in figure.findobj(Text):
        letters.set_path_effects([Normal()])  # letters as shapes: to embed fonts takes longer than all the rest
    with folder.replacing(f"{stem}.pdf") as temporary:
        figure.savefig(temporary, metadata=dict.fromkeys(OMITTED_METADATA[".pdf"]), bbox_inches="tight")
    width, height = (round(96 * inches) for inches in figure.get_size_inches())
    return SavedFigure(f"{stem}.svg", width, height, text, data)


def add_legend(axes: Axes) -> Any:
    """Lists the named lines beside the axes in the order in which they end, the highest first; None without any."""

    def end(line: Any) -> float:
        return next((value for value in reversed(line.get_ydata()) if not math.isnan(value)), -math.inf)

    lines = sorted(
        (line for line in axes.get_lines() if not UNLABELED_LINE_PATTERN.match(str(line.get_label()))), key=end
    )[::-1]
    if not lines:
        return None
    labels = [str(line.get_label()) for line in lines]  # given beside the lines, those that begin with _ count, too
    return axes.legend(lines, labels, loc="center left", bbox_to_anchor=(1.01, 0.5), frameon=False)


def create_figure(width: float, height: float) -> Figure:
    """Returns a figure of a size in inches that no window shows."""
    from matplotlib.backends.backend_agg import FigureCanvasAgg
    from matplotlib.figure import Figure

    figure = Figure(figsize=(width, height))
    FigureCanvasAgg(figure)
    return figure


def can_draw(text: str) -> bool:
    """Returns whether the installed `FONTS` have every letter of a text."""
    from matplotlib.font_manager import findfont, get_font, get_font_names

    fonts = [get_font(findfont(name)) for name in {*FONTS} & {*get_font_names()}]
    return all(any(font.get_char_index(ord(letter)) for font in fonts) for letter in to_one_line(text))


def escape_label(text: str) -> str:
    """Returns text of others as matplotlib draws it literally: between dollars it would read formulas.

    A line break would make a second line, and SVG, which is XML, cannot hold control characters.
    """
    return to_one_line(text).replace("$", r"\$")
