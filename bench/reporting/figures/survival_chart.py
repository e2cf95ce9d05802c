"""The survival chart: one small curve per model for the page, and a figure for papers.

A curve shows the fraction of a model's videos that have not failed yet, over time.
"""

from __future__ import annotations

import math
import textwrap
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import TYPE_CHECKING

from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.timelines import choose_axis_end
from bench.analysis.ranking.stability import ModelStability
from bench.analysis.stats.survival import SurvivalStep
from bench.reporting.figures.curves import (
    describe_cut_videos,
)
from bench.reporting.figures.saving import SavedFigure, save_figure
from bench.reporting.figures.style import (
    FIGURE_WIDTH,
    create_figure,
    find_row,
    format_legend_label,
    get_highlight_label,
    get_method_style,
    report_style,
)
from bench.reporting.folder import ReportFolder

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

MAX_BANDS = 4
"""Maximum number of models whose confidence bands share one panel. With more models, each gets its own panel."""

MAX_NARROW_PANELS = 10
"""Up to this many panels are drawn in pairs, in one column of a paper. More panels are drawn in rows of four."""

PANEL_WIDTH, PANEL_HEIGHT = 2.1, 1.05
"""The size of one panel in inches."""

PANEL_TITLE_LENGTH, BOLD_TITLE_LENGTH = 22, 18
"""Characters that fit above one panel, and above the highlighted model's panel. A longer title is wrapped."""

TICK_LENGTH = 18
"""Length of the mark at which a video ends without having failed, in percent of the height of a curve."""

MAX_TICKS = 8
TICK_SECONDS = (0.5, 1, 2, 5, 10, 20, 30, 60)


@dataclass(frozen=True)
class SurvivalPaths:
    """One model's curve as SVG paths in a box of 100 x 100. Time runs to the right, and the top edge is 100 %.

    Attributes:
        line: The Kaplan-Meier estimate.
        area: The area under it.
        band: Its confidence band.
        censored: Tick marks where videos end without having failed.
        end: Horizontal position at which the model's longest video ends, at most 100.
    """

    line: str
    area: str
    band: str
    censored: str
    end: float


def trace_survival(model: ModelStability, axis_seconds: float) -> SurvivalPaths:
    """Return the paths of a model's curve on a time axis of `axis_seconds`."""
    steps = _cut_at(_extend_to_end(model), axis_seconds)
    xs = [100 * step.seconds / axis_seconds for step in steps]
    line = " ".join(_trace_steps(xs, [step.fraction for step in steps]))
    upper_edge = _trace_steps(xs, [step.high for step in steps])
    lower_edge = _trace_steps(xs, [step.low for step in steps])
    band = " ".join([*upper_edge, *reversed(lower_edge)])
    ticks = []
    for x, step in zip(xs, steps, strict=True):
        if step.censored:
            top = _to_y(step.fraction) - TICK_LENGTH / 2
            ticks.append(f"M{x:.2f} {top:.1f}v{TICK_LENGTH}")
    end = 100 * min(1.0, max(model.lengths) / axis_seconds)
    return SurvivalPaths(
        line=f"M{line}",
        area=f"M0,100 {line} {xs[-1]:.2f},100Z",
        band=f"M{band}Z",
        censored="".join(ticks),
        end=round(end, 2),
    )


def choose_survival_axis(models: Sequence[ModelStability]) -> float:
    """Return the last second of the time axis. It may cut off a few long videos, but not a model that fails late."""
    lengths = _list_lengths(models)
    means = [model.restricted_mean.seconds for model in models if model.onsets]
    end = max(choose_axis_end(lengths), 1.1 * max(means, default=0.0))
    return min(end, max(lengths))


def _list_lengths(models: Sequence[ModelStability]) -> list[float]:
    """Return the length of every video in seconds."""
    return [seconds for model in models for seconds in model.lengths]


def choose_ticks(axis_seconds: float) -> list[float]:
    """Return round times from 0 to the end of an axis.

    Example:
        >>> choose_ticks(15.06), choose_ticks(250.0)
        ([0, 2, 4, 6, 8, 10, 12, 14], [0, 60, 120, 180, 240])
    """
    step = _round_up_step(axis_seconds / MAX_TICKS)
    num_steps = int(axis_seconds / step)
    return [number * step for number in range(num_steps + 1)]


def _round_up_step(seconds: float) -> float:
    """Round a duration up to one of `TICK_SECONDS`, or to whole minutes if it is longer."""
    for step in TICK_SECONDS:
        if step >= seconds:
            return step
    return 60 * math.ceil(seconds / 60)


def draw_survival(report: Report, folder: ReportFolder) -> SavedFigure:
    """Write `survival.svg` and `survival.pdf`."""
    with report_style():
        figure = _draw_overlay(report) if len(report.stability) <= MAX_BANDS else _draw_panels(report)
        text = "Fraction of videos that have not yet failed, over time"
        return save_figure(figure, "survival", text, "survival.csv", folder, get_highlight_label(report))


def _extend_to_end(model: ModelStability) -> list[SurvivalStep]:
    """Return the steps of a curve. One that has reached zero stays there until the longest video ends."""
    steps = list(model.survival)
    last, end = steps[-1], max(model.lengths)
    if last.fraction == 0 and last.seconds < end:
        steps.append(SurvivalStep(end, 0.0, last.low, last.high, 0, 0, 0))
    return steps


def _cut_at(steps: Sequence[SurvivalStep], seconds: float) -> list[SurvivalStep]:
    """Return the steps of a curve up to a time. A longer curve ends there, at the level that it has reached."""
    visible = [step for step in steps if step.seconds <= seconds]
    if len(visible) == len(steps):
        return visible
    return [*visible, replace(visible[-1], seconds=seconds, degraded=0, censored=0)]


def _label_time_axis(report: Report) -> str:
    note = describe_cut_videos(_list_lengths(report.stability), choose_survival_axis(report.stability))
    return f"time (s); {note}" if note else "time (s)"


def _trace_steps(xs: Sequence[float], fractions: Sequence[float]) -> list[str]:
    """Return the corners of a step function as SVG points."""
    corners = [(xs[0], fractions[0])]
    for x, (before, after) in zip(xs[1:], pairwise(fractions), strict=True):
        corners += [(x, before), (x, after)]
    points = [f"{x:.2f},{_to_y(fraction):.1f}" for x, fraction in corners]
    return list(dict.fromkeys(points))  # A step of zero height repeats a point.


def _to_y(fraction: float) -> float:
    """Return the SVG coordinate of a fraction. The y axis of SVG points downward."""
    return 100 * (1 - fraction)


def _draw_overlay(report: Report) -> Figure:
    figure = create_figure(FIGURE_WIDTH, 3.1)
    figure.subplots_adjust(left=0.15, right=0.96, bottom=0.15, top=0.95)
    axes = figure.add_subplot()
    for model in report.stability:
        _plot_curve(axes, report, model, format_legend_label(find_row(report, model.row.method)))
    _format_axes(axes, report)
    axes.set_xlabel(_label_time_axis(report))
    axes.set_ylabel("videos not yet failed")
    return figure


def _draw_panels(report: Report) -> Figure:
    columns = 2 if len(report.stability) <= MAX_NARROW_PANELS else 4
    panel_rows = math.ceil(len(report.stability) / columns)
    height = PANEL_HEIGHT * panel_rows + 0.4
    figure = create_figure(PANEL_WIDTH * columns, height)
    figure.subplots_adjust(left=0.09, right=0.98, bottom=0.5 / height, top=1 - 0.35 / height, hspace=1.0, wspace=0.12)
    for position, model in enumerate(report.stability):
        axes = figure.add_subplot(panel_rows, columns, position + 1)
        _plot_curve(axes, report, model, None)
        _format_axes(axes, report)
        title_length = BOLD_TITLE_LENGTH if model.row.method == report.highlight else PANEL_TITLE_LENGTH
        title = textwrap.fill(format_legend_label(find_row(report, model.row.method)), title_length)
        axes.set_title(title, fontsize=8, pad=4, y=1.0)
        is_leftmost = position % columns == 0
        axes.tick_params(labelleft=is_leftmost, labelsize=8)
    figure.supxlabel(_label_time_axis(report), fontsize=9)
    figure.supylabel("videos not yet failed", fontsize=9)
    return figure


def _plot_curve(axes: Axes, report: Report, model: ModelStability, label: str | None) -> None:
    steps = _extend_to_end(model)
    color, _ = get_method_style(report, model.row.method)
    seconds = [step.seconds for step in steps]
    low, high = [step.low for step in steps], [step.high for step in steps]
    axes.fill_between(seconds, low, high, step="post", color=color, alpha=0.12, linewidth=0)
    axes.step(seconds, [step.fraction for step in steps], where="post", color=color, linewidth=1.6, label=label)
    censored = [step for step in steps if step.censored]
    axes.plot([step.seconds for step in censored], [step.fraction for step in censored], "|", color=color)


def _format_axes(axes: Axes, report: Report) -> None:
    axes.set_xlim(0, 1.02 * choose_survival_axis(report.stability))
    axes.set_ylim(-0.04, 1.06)
    axes.set_yticks([0, 0.5, 1], ["0%", "50%", "100%"])
    axes.locator_params(axis="x", nbins=4)
    axes.grid(visible=True)
