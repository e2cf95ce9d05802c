"""Select each model's curve from a summary table, and fit the axes of a plot to these curves."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import numpy as np

from bench._system.console import count_noun
from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.analysis.ranking.digits import is_identical
from bench.report_content.sections.report import Report
from bench.report_content.sections.timelines import choose_axis_end
from metrics.aggregation.drift import PREFIX_LENGTHS
from metrics.stability import STABLE_TIME

if TYPE_CHECKING:
    import pandas as pd
    from matplotlib.axes import Axes

LOG_SCALE_RATIO = 20.0
"""An axis is logarithmic if the ratio of its largest to its smallest value exceeds this."""

ModelCurves = Mapping[str, "pd.DataFrame"]
"""The points of each model's curve, as rows of `Report.summary`, by method name."""


def select_curves(report: Report, reading: str) -> dict[str, ModelCurves]:
    """Return the curves for one kind of window, by metric. Stable time is omitted: it describes only whole videos."""
    summary = report.summary
    is_selected = (summary["reading"] == reading) & (summary["metric"] != STABLE_TIME)
    return group_curves(report, summary[is_selected])


def group_curves(report: Report, rows: pd.DataFrame) -> dict[str, ModelCurves]:
    """Return summary rows by metric and model, with Table 1's metrics first."""
    curves: dict[str, dict[str, pd.DataFrame]] = {}
    for (metric, method), points in _mask_identical(report, rows).groupby(["metric", "method"], observed=True):
        curves.setdefault(metric, {})[method] = points
    names = sorted(curves, key=lambda name: name not in TABLE_1)  # False sorts first.
    return {name: curves[name] for name in names}


def _mask_identical(report: Report, rows: pd.DataFrame) -> pd.DataFrame:
    """Replace the placeholder PSNR of identical videos with NaN, which leaves a gap in a curve."""
    units = {metric.name: metric.unit for metric in report.info.metrics}  # Includes metrics that the table hides.
    row_units = [units.get(metric, "") for metric in rows["metric"].tolist()]
    masked = {}
    for name in ("mean", "low", "high"):
        is_placeholder = np.fromiter(map(is_identical, rows[name], row_units, strict=True), bool)
        masked[name] = rows[name].mask(is_placeholder)
    return rows.assign(**masked)


def start_like_the_paper(curves: ModelCurves) -> ModelCurves:
    """Drop the points before the paper's first length, unless a model's videos are too short to keep a line."""
    shortened = {method: points[points["stop"] >= PREFIX_LENGTHS[0]] for method, points in curves.items()}
    for method, points in curves.items():
        if points["mean"].count() and shortened[method]["mean"].count() < 2:
            return curves
    return shortened


def has_line(curves: ModelCurves) -> bool:
    """Return whether some model has at least two points with a value."""
    return any(points["mean"].count() > 1 for points in curves.values())


def list_means(curves: ModelCurves) -> list[float]:
    """Return the values of all points of all models."""
    means: list[float] = []
    for points in curves.values():
        means.extend(points["mean"].dropna())
    return means


def needs_log_scale(values: Sequence[float]) -> bool:
    """Return whether values are positive and span more than a factor of `LOG_SCALE_RATIO`."""
    if not values or min(values) <= 0:
        return False
    return max(values) > LOG_SCALE_RATIO * min(values)


def use_log_scale_if_wide(axes: Axes, curves: ModelCurves) -> None:
    """Make the y axis logarithmic if the means need it."""
    if needs_log_scale(list_means(curves)):
        axes.set_yscale("log")
        axes.yaxis.set_major_formatter("{x:g}")
        axes.minorticks_off()


def fit_y_axis(axes: Axes, curves: ModelCurves) -> None:
    """Choose the scale of the y axis. If all means are zero, as when no video has a cut, it ends at 1."""
    if any(list_means(curves)):
        use_log_scale_if_wide(axes, curves)
    else:
        axes.set_ylim(-0.05, 1)


def cut_long_videos(axes: Axes, lengths: Sequence[float]) -> None:
    """End the x axis early if a few long videos would squeeze the others, and say so in the axis label."""
    end = choose_axis_end(lengths)
    note = describe_cut_videos(lengths, end)
    if note:
        axes.set_xlim(0, end)
        axes.set_xlabel(f"{axes.get_xlabel()}; {note}")


def describe_cut_videos(lengths: Sequence[float], axis_end: float) -> str:
    """Return a clause that counts the videos that are longer than an axis, or "" if there are none."""
    count = sum(length > axis_end for length in lengths)
    if not count:
        return ""
    return f"{count_noun(count, 'video is', 'videos are')} longer"


def list_frame_counts(report: Report) -> list[int]:
    """Return the length of every finished video in frames."""
    return [record.num_frames for record in report.results.records if record.status == "ok"]
