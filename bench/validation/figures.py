"""Plot each metric's response to corruption severity. The same results give byte-identical files."""

import math
from collections.abc import Sequence
from pathlib import Path

import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from bench.reporting.figures.model_curves import LOG_SCALE_RATIO
from bench.reporting.figures.style import COLORS, MARKERS, create_figure, report_style
from bench.validation.metrics_under_test import MEASUREMENTS, MEASUREMENTS_BY_NAME
from bench.validation.severity_sweep import STRENGTHS
from generators.mini.faults import STRENGTH_UNITS

PLOTTED_MEASUREMENTS = {"mawe": ("mawe",), "stillness": ("stillness",)}
"""The measurements to plot for metrics whose measurements do not all share a unit."""

PANELS_PER_ROW = 4
"""The number of columns in a figure, which has one panel per corruption."""


def save_severity_figures(sweep: pd.DataFrame, responses: pd.DataFrame, folder: Path) -> None:
    """Write `METRIC-doses.png` into an existing folder for each measured metric."""
    with report_style():
        for metric in dict.fromkeys(measurement.metric for measurement in MEASUREMENTS):
            if names := select_plotted_measurements(responses, metric):
                figure = _create_severity_figure(sweep, responses, names)
                figure.savefig(folder / f"{metric}-doses.png", dpi=90, metadata={"Software": None})


def select_plotted_measurements(responses: pd.DataFrame, metric: str) -> list[str]:
    """Return the names of the measurements in a metric's figure."""
    names = PLOTTED_MEASUREMENTS.get(
        metric, [measurement.name for measurement in MEASUREMENTS if measurement.card == metric]
    )
    return [name for name in names if name in set(responses.reading)]


def _create_severity_figure(sweep: pd.DataFrame, responses: pd.DataFrame, names: Sequence[str]) -> Figure:
    """Plot the median and quartiles over scenes against severity, with one panel per corruption."""
    num_rows = math.ceil(len(STRENGTHS) / PANELS_PER_ROW)
    figure = create_figure(11.0, 2.8 * num_rows)
    grid = figure.add_gridspec(
        num_rows, PANELS_PER_ROW, left=0.06, right=0.99, top=0.96, bottom=0.1, wspace=0.26, hspace=0.62
    )
    verdicts = responses[responses.reading == names[0]].set_index("fault").verdict
    for position, fault in enumerate(STRENGTHS):
        axes = figure.add_subplot(grid[divmod(position, PANELS_PER_ROW)])
        axes.grid(visible=True)
        for index, name in enumerate(names):
            _plot_response(
                axes, sweep[(sweep.reading == name) & (sweep.fault == fault)], MEASUREMENTS_BY_NAME[name].title, index
            )
        axes.set_title(f"{fault}: {verdicts[fault]}")
        axes.set_xlabel(STRENGTH_UNITS[fault].replace(" that ", "\nthat ").replace(" (", "\n("), fontsize=8)
        axes.set_xticks(range(1 + len(STRENGTHS[fault])), ["0", *(f"{strength:g}" for strength in STRENGTHS[fault])])
        if position % PANELS_PER_ROW == 0:
            axes.set_ylabel(MEASUREMENTS_BY_NAME[names[0]].title if len(names) == 1 else names[0])
    if len(names) > 1:
        figure.legend(*figure.axes[0].get_legend_handles_labels(), loc="lower right", frameon=False)
    return figure


def _plot_response(axes: Axes, rows: pd.DataFrame, title: str, index: int) -> None:
    low, median, high = (rows.groupby("dose").value.quantile(quantile) for quantile in (0.25, 0.5, 0.75))
    x = range(len(median))
    axes.plot(x, median, marker=MARKERS[index], markersize=4, color=COLORS[index], label=title)
    axes.fill_between(x, low, high, color=COLORS[index], alpha=0.15, linewidth=0)
    if 0 < LOG_SCALE_RATIO * median.min() < median.max():
        axes.set_yscale("log")
