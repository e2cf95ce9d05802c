"""Draw a row of frames per model above the curves of the same videos, on one time axis."""

from __future__ import annotations

import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from bench._system.console import to_one_line
from bench.analysis.records.selection import list_selected_names
from bench.analysis.results import Results
from bench.analysis.temporal.survival_times import read_record_stability
from bench.analysis.titles import with_display_title
from bench.config.prompt import Prompt
from bench.report_content.sections.report import Report
from bench.report_content.sentences.outcomes import name_cause
from bench.reporting.figures.model_curves import ModelCurves, group_curves, has_line
from bench.reporting.figures.model_labels import count_lines, measure_text, wrap_label
from bench.reporting.figures.style import (
    LINE_HEIGHT,
    TEXT_WIDTH,
    can_draw,
    choose_line_style,
    choose_marked_points,
    create_figure,
    escape_label,
    find_row,
)
from bench.reporting.figures.time_curves import describe_window_unit, fit_metric_axis
from bench.reporting.tables.formatting import format_header
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from generators.api import Frames
from metrics.api import MetricInfo
from metrics.failures.time_to_failure import TIME_TO_FAILURE, read_checks
from metrics.stability import DEGRADATION, STABLE_TIME

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

OVER_TIME_FILE = "over-time.pdf"

LABEL_WIDTH, RIGHT_MARGIN, GAP = 1.15, 0.1, 0.03
AXIS_WIDTH = TEXT_WIDTH - LABEL_WIDTH - RIGHT_MARGIN
TITLE_HEIGHT, PLOT_HEIGHT, TICKS_HEIGHT = 0.22, 1.15, 0.3
SAMPLE_WIDTH = 0.25
"""Sizes in inches. The sample of a model's line stands between its name and its frames."""

MAX_ROW_HEIGHT, ROWS_HEIGHT = 0.5, 3.2
"""A row of frames is about this high in inches, or lower if all rows together would exceed the second height."""

MIN_FRAMES, MAX_FRAMES = 4, 16

FAILURE_COLOR, UNCHECKED_COLOR = "#c81324", "0.35"

FINDING_HEIGHT, MARKER_SIZE = 0.15, 4.0
"""The height of the text above a row in inches, and the size of its arrowhead in points."""

MAX_PROMPT_LINES, OMISSION = 3, " …”"
"""A longer prompt is shortened, and gets this ending."""


@dataclass(frozen=True)
class VideoCurves:
    """One metric's sliding windows on one video per model. The column `mean` has that video's score."""

    metric: MetricInfo
    curves: ModelCurves
    videos: Sequence[Record]


def omit_trivial_baselines(report: Report, videos: Sequence[Record], methods: str) -> list[Record]:
    """Return the videos without those of trivial baselines, unless `--methods` names them or no others are left."""
    titles = [(row.method, row.title) for row in report.rows]
    named = list_selected_names(methods, titles)
    if named and "all" not in named:
        return list(videos)
    trivial = {row.method for row in report.rows if row.block == "floors"} - named
    return [video for video in videos if video.method not in trivial] or list(videos)


def select_video_curves(report: Report, videos: Sequence[Record]) -> VideoCurves | None:
    """Return the curves of the first metric that has one for these videos, as below the page's players."""
    if not videos:
        return None
    whole = report.results
    sources = whole.sources.with_videos({video.key for video in videos})  # The windows of all videos would take long.
    results = Results(sources, whole.classes, whole.method_infos, exclusions=whole.exclusions)
    lengths = dict(enumerate(record.num_frames for record in results.records))
    scores = results.scores_with(["sliding"])
    windows = scores[scores["reading"] == "sliding"]
    windows = windows[windows["stop"] <= windows["video"].map(lengths)].sort_values("start")
    by_metric = group_curves(report, windows.assign(mean=windows["measured"], low=np.nan, high=np.nan))
    for name, metric in report.by_name.items():
        if name != STABLE_TIME and has_line(by_metric.get(name, {})):
            return VideoCurves(with_display_title(metric), by_metric[name], videos)
    return None


class TimeAxis:
    """The axis that some videos share. It counts seconds, or frames if a video has no frame rate.

    Attributes:
        is_timed: Whether it counts seconds.
        end: The end of the longest video.
        num_frames: The number of frames in a full row. Each covers an equal part of the axis.
    """

    def __init__(self, videos: Sequence[Record]) -> None:
        self.is_timed = all(stated_rate(video) for video in videos)
        self.end = max(video.num_frames / self.get_rate(video) for video in videos)
        aspect_ratio = statistics.median(video.width / video.height for video in videos)
        row_height = min(MAX_ROW_HEIGHT, ROWS_HEIGHT / len(videos))
        self.num_frames = min(max(round(AXIS_WIDTH / row_height / aspect_ratio), MIN_FRAMES), MAX_FRAMES)

    def get_rate(self, video: Record) -> float:
        """Return the frames of a video per unit of the axis."""
        return video.fps if self.is_timed else 1.0

    def list_frames(self, video: Record) -> list[int]:
        """Return the index of the frame at the center of each picture. A shorter video gets fewer, but at least one."""
        centers = (np.arange(self.num_frames) + 0.5) * self.end / self.num_frames
        indices = [int(center * self.get_rate(video)) for center in centers]
        return [index for index in indices if index < video.num_frames] or [video.num_frames - 1]


def draw_over_time(
    report: Report, videos: Sequence[Record], axis: TimeAxis, frames: Mapping[str, Sequence[Frames]], shown: VideoCurves
) -> Figure:
    """Draw the figure across two columns of a paper.

    Args:
        report: The report, arranged for figures.
        videos: One video per model, in the order of the rows.
        axis: Their time axis.
        frames: The frames that `TimeAxis.list_frames` names, by method.
        shown: Their curves.
    """
    labels, heights = {}, {}
    for video in videos:
        method = video.method
        title = find_row(report, method).title
        labels[method] = wrap_label(title, LABEL_WIDTH - SAMPLE_WIDTH - 3 * GAP, is_bold=method == report.highlight)
        heights[method] = max(_measure_picture(axis, frames[method][0])[1], LINE_HEIGHT * count_lines(labels[method]))
    findings = {video.method: _describe_checks(video) for video in videos}
    gaps = {method: GAP + (FINDING_HEIGHT if finding else 0) for method, finding in findings.items()}
    prompt = format_prompt(videos[0].prompt, AXIS_WIDTH, MAX_PROMPT_LINES)
    rows_height = sum(heights.values()) + sum(gaps.values())
    bottom = rows_height + TITLE_HEIGHT + PLOT_HEIGHT + TICKS_HEIGHT
    height = bottom + LINE_HEIGHT * count_lines(prompt) + 2 * GAP
    figure = create_figure(TEXT_WIDTH, height)
    figure.text(LABEL_WIDTH / TEXT_WIDTH, 1 - GAP / height, prompt, va="top", linespacing=1.1)

    def add_axes(bottom: float, axes_height: float) -> Axes:
        return figure.add_axes(
            (LABEL_WIDTH / TEXT_WIDTH, bottom / height, AXIS_WIDTH / TEXT_WIDTH, axes_height / height)
        )

    for video in videos:
        bottom -= gaps[video.method] + heights[video.method]
        row = add_axes(bottom, heights[video.method])
        _draw_frames(row, axis, frames[video.method], heights[video.method])
        _label_row(row, report, video.method, labels[video.method])
        if finding := findings[video.method]:
            _draw_finding(row, axis, video, finding)
    _draw_curves(add_axes(TICKS_HEIGHT, PLOT_HEIGHT), report, videos, axis, shown)
    return figure


def format_prompt(prompt: Prompt, width: float, max_lines: int) -> str:
    """Return the escaped lines that name a prompt. Its id replaces a text that is unknown, or that no font can draw."""
    text = to_one_line(" → ".join(prompt.texts)).strip()
    if not text or not can_draw(text):
        return wrap_label(f"Prompt: {prompt.id}" if can_draw(prompt.id) else "Prompt", width)
    lines = wrap_label(f"“{text}”", width - measure_text(OMISSION)).split("\n")
    return "\n".join(lines[:max_lines]) + (OMISSION if lines[max_lines:] else "")


def _measure_picture(axis: TimeAxis, frame: Frames) -> tuple[float, float]:
    """Return the width and the height of a frame in inches. A very tall one is narrower than its part of the axis."""
    aspect_ratio = frame.shape[1] / frame.shape[0]
    height = min((AXIS_WIDTH / axis.num_frames - GAP) / aspect_ratio, 1.2 * MAX_ROW_HEIGHT)
    return height * aspect_ratio, height


def _draw_frames(row: Axes, axis: TimeAxis, frames: Sequence[Frames], row_height: float) -> None:
    """Center each frame on its time. The y axis is in inches from the middle of the row."""
    for position, frame in enumerate(frames):
        width, height = _measure_picture(axis, frame)
        center, half_width = (position + 0.5) * axis.end / axis.num_frames, width / 2 * axis.end / AXIS_WIDTH
        extent = (center - half_width, center + half_width, -height / 2, height / 2)
        row.imshow(frame, extent=extent, aspect="auto", interpolation="none")
    row.set(xlim=(0, axis.end), ylim=(-row_height / 2, row_height / 2))
    row.set_axis_off()


def _label_row(row: Axes, report: Report, method: str, label: str) -> None:
    """Put a model's name and a sample of its line before its frames, so that the curves need no legend."""
    sample = (np.array([-1.0, -0.5, 0.0]) * SAMPLE_WIDTH - GAP) / AXIS_WIDTH
    style = choose_line_style(report, method)
    row.plot(sample, [0.5] * 3, markevery=[1], transform=row.transAxes, clip_on=False, **style)
    weight = "bold" if method == report.highlight else "normal"
    row.text(sample[0] - GAP / AXIS_WIDTH, 0.5, label, ha="right", va="center", weight=weight, transform=row.transAxes)


class _Finding(NamedTuple):
    """The text above a row, and the second of the failure that it names, or None if it names a missing check."""

    text: str
    onset: float | None = None


def _describe_checks(video: Record) -> _Finding | None:
    """Return a video's first failure, or else the checks that it lacks. Return None if it passed all of them."""
    stability = read_record_stability(video)
    if stability is None:
        return _Finding("not checked for failures")
    if stability.onset is not None:
        return _Finding(f"{name_cause(stability)} at {stability.onset:.1f} s", stability.onset)
    if not stability.has_time or not read_checks(video.scores.get(TIME_TO_FAILURE.name)):
        return _Finding("not checked for all kinds of failure")
    return None if stability.has_degradation_score else _Finding("not checked for degradation")


def _draw_finding(row: Axes, axis: TimeAxis, video: Record, finding: _Finding) -> None:
    """Write a finding above a row's frames. A failure gets an arrowhead that points at its time."""
    from matplotlib.transforms import offset_copy

    label, position, offset, color = escape_label(finding.text), 0.0, 0.0, UNCHECKED_COLOR
    if finding.onset is not None:
        position, color = min(finding.onset * video.fps / axis.get_rate(video), axis.end), FAILURE_COLOR
        above = offset_copy(row.get_xaxis_transform(), row.get_figure(root=True), y=MARKER_SIZE / 2 + 1, units="points")
        row.plot([position], [1], "v", color=color, markersize=MARKER_SIZE, transform=above, clip_on=False)
        fits_right = measure_text(label) + 4 * GAP < AXIS_WIDTH * (1 - position / axis.end)
        offset = MARKER_SIZE if fits_right else -MARKER_SIZE
    row.annotate(
        label,
        (position, 1),
        xycoords=row.get_xaxis_transform(),
        xytext=(offset, 0.5),
        textcoords="offset points",
        ha="right" if offset < 0 else "left",
        va="bottom",
        color=color,
        annotation_clip=False,
    )


def _require_two_ticks(axes: Axes) -> None:
    """Label 1, 2 and 5 times each power of ten if a logarithmic axis contains fewer than two such powers."""
    from matplotlib.ticker import LogLocator

    low, high = axes.get_ylim()
    if axes.get_yscale() == "log" and sum(low <= tick <= high for tick in axes.get_yticks()) < 2:
        axes.yaxis.set_major_locator(LogLocator(subs=(1, 2, 5)))


def _draw_curves(axes: Axes, report: Report, videos: Sequence[Record], axis: TimeAxis, shown: VideoCurves) -> None:
    for turn, video in enumerate(videos):
        if (windows := shown.curves.get(video.method)) is not None:
            times = (windows["start"] + windows["stop"]) / 2 / axis.get_rate(video)
            marked = choose_marked_points(windows["mean"], turn)
            axes.plot(times, windows["mean"], markevery=marked, **choose_line_style(report, video.method))
    axes.locator_params(axis="y", nbins=4)
    fit_metric_axis(axes, shown.metric, shown.curves)
    _require_two_ticks(axes)
    if shown.metric.name == DEGRADATION:
        axes.set_yticklabels([f"{text.get_text()} {level}" for level, text in enumerate(axes.get_yticklabels())])
    unit = describe_window_unit(shown.metric)
    axes.set_title(escape_label(format_header(shown.metric) + (f" ({unit})" if unit else "")))
    axes.set(xlim=(0, axis.end), xlabel="time (s)" if axis.is_timed else "frame")
    axes.grid(visible=True)
