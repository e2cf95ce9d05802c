"""The survival chart: one small curve per model for the page, and a figure for papers.

A curve shows the fraction of a model's videos that have not failed yet, over time.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import pairwise

from bench.analysis.ranking.stability_order import ModelStability
from bench.analysis.stats.survival import SurvivalStep
from bench.report_content.sections.report import Report
from bench.report_content.sections.timelines import choose_axis_end
from bench.reporting.figures.model_curves import describe_cut_videos
from bench.reporting.figures.model_plot import ModelPlot
from bench.reporting.figures.saving import SavedFigure
from bench.reporting.figures.style import find_row, paper_style
from bench.reporting.folder import ReportFolder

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
    """Write `survival.pdf`. Each model has a panel, because the curves coincide until a first video fails."""
    labels = {model.row.method: find_row(report, model.row.method).title for model in report.stability}
    x_label = _label_time_axis(report)
    with paper_style():
        plot = ModelPlot(report, labels, "Videos not yet failed", "", x_label, needs_panels=len(labels) > 1)
        for model in report.stability:
            _plot_curve(plot, model)
        plot.axes.set_xlim(0, 1.02 * choose_survival_axis(report.stability))
        plot.axes.set_ylim(-0.04, 1.06)
        plot.axes.set_yticks([0, 0.5, 1], ["0%", "50%", "100%"])
        text = "Fraction of videos that have not yet failed, over time"
        return plot.save("survival", text, "survival.csv", folder, is_on_page=False)


def _plot_curve(plot: ModelPlot, model: ModelStability) -> None:
    """Draw a model's curve and band, with a tick wherever a video ends without having failed."""
    method = model.row.method
    steps = _extend_to_end(model)
    seconds = [step.seconds for step in steps]
    plot.draw_line(method, seconds, [step.fraction for step in steps], is_stepped=True)
    plot.draw_band(method, seconds, [step.low for step in steps], [step.high for step in steps], is_stepped=True)
    censored = [step for step in steps if step.censored]
    color = plot.styles[method]["color"]
    plot.panels[method].plot(
        [step.seconds for step in censored], [step.fraction for step in censored], "|", color=color
    )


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
