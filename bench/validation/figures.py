"""Draws the answers of a metric to doses: the same results give the same bytes."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from bench.reporting.figures.plots import COLORS, LOG_SCALE_RATIO, MARKERS, create_figure, report_style
from bench.validation.metrics_under_test import MEASUREMENTS, MEASUREMENTS_BY_NAME
from bench.validation.severity_sweep import STRENGTHS
from generators.mini.faults import STRENGTH_UNITS

PLOTTED_MEASUREMENTS = {"mawe": ("mawe", "mawe_mini"), "stillness": ("stillness",)}
"""Readings that share the axes of a metric's figure, where that is not all of them: those in the same unit."""

PANELS_PER_ROW = 4
"""Panels side by side in the figure of a metric; one for every fault."""


def save_severity_figures(doses: pd.DataFrame, answers: pd.DataFrame, folder: Path) -> None:
    """Writes `METRIC-doses.png` for every metric that was measured into an existing folder."""
    with report_style():
        for metric in dict.fromkeys(reading.metric for reading in MEASUREMENTS):
            if names := select_plotted_measurements(answers, metric):
                figure = _create_severity_figure(doses, answers, names)
                figure.savefig(folder / f"{metric}-doses.png", dpi=90, metadata={"Software": None})


def select_plotted_measurements(answers: pd.DataFrame, metric: str) -> list[str]:
    """Returns the readings of a metric that its figure shows."""
    names = PLOTTED_MEASUREMENTS.get(metric, [reading.name for reading in MEASUREMENTS if reading.card == metric])
    return [name for name in names if name in set(answers.reading)]


def _create_severity_figure(doses: pd.DataFrame, answers: pd.DataFrame, names: Sequence[str]) -> Figure:
    """Draws one panel per fault: median and quartiles over scenes against the dose."""
    rows = -(-len(STRENGTHS) // PANELS_PER_ROW)
    figure = create_figure(11.0, 2.8 * rows)
    grid = figure.add_gridspec(
        rows, PANELS_PER_ROW, left=0.06, right=0.99, top=0.96, bottom=0.1, wspace=0.26, hspace=0.62
    )
    verdicts = answers[answers.reading == names[0]].set_index("fault").verdict
    for place, fault in enumerate(STRENGTHS):
        axes = figure.add_subplot(grid[divmod(place, PANELS_PER_ROW)])
        axes.grid(visible=True)
        for index, name in enumerate(names):
            _plot_response(
                axes, doses[(doses.reading == name) & (doses.fault == fault)], MEASUREMENTS_BY_NAME[name].title, index
            )
        axes.set_title(f"{fault}: {verdicts[fault]}")
        axes.set_xlabel(STRENGTH_UNITS[fault].replace(" that ", "\nthat ").replace(" (", "\n("), fontsize=8)
        axes.set_xticks(range(1 + len(STRENGTHS[fault])), ["0", *(f"{dose:g}" for dose in STRENGTHS[fault])])
        if place % PANELS_PER_ROW == 0:
            axes.set_ylabel(MEASUREMENTS_BY_NAME[names[0]].title if len(names) == 1 else names[0])
    if len(names) > 1:
        figure.legend(*figure.axes[0].get_legend_handles_labels(), loc="lower right", frameon=False)
    return figure


def _plot_response(axes: Axes, rows: pd.DataFrame, title: str, index: int) -> None:
    low, middle, high = (rows.groupby("dose").value.quantile(part) for part in (0.25, 0.5, 0.75))
    x = range(len(middle))
    axes.plot(x, middle, marker=MARKERS[index], markersize=4, color=COLORS[index], label=title)
    axes.fill_between(x, low, high, color=COLORS[index], alpha=0.15, linewidth=0)
    if 0 < LOG_SCALE_RATIO * middle.min() < middle.max():
        axes.set_yscale("log")
