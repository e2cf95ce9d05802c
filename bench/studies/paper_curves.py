"""Plot a run's scores over video length next to the curves published for StreamingT2V.

Section 5.2 of the paper lists StreamingT2V's scores on the first 120 to 220 frames. Scores of toy videos are on a
different scale, so the plot shows the percentage change relative to 120 frames.

Example:
    python -m bench.studies.paper_curves results/toy --out stability.pdf
"""

import argparse
from pathlib import Path
from typing import NamedTuple

import pandas as pd
from matplotlib.figure import Figure

from bench._system.console import log_message
from bench.analysis.loader import load_results
from bench.errors import BenchError, ConfigError
from bench.report_content.sections.build import build_run_report
from bench.reporting.figures.style import report_style
from bench.reporting.interchange.data_files import tabulate_summaries
from bench.reporting.renderers.tex_source import escape_latex
from bench.store.bundles import is_bundle, open_records
from bench.studies.mini_figures import save_figure

FRAMES = (120, 140, 160, 180, 200, 220)

PUBLISHED_SCORES = {
    "mawe": (43.25, 46.92, 46.79, 45.79, 45.84, 45.84),
    "clip": (32.45, 32.30, 32.16, 32.02, 31.89, 31.79),
}
"""StreamingT2V's scores on the first `FRAMES` frames. Source: arXiv 2403.14773 v2, section 5.2."""

TITLES = {
    "mawe": "MAWE, lower is better",
    "clip": "CLIP, higher is better",
}

STREAMING_T2V = "streaming_t2v"

FIGURE_FILE = "paper-curves.png"

EXTENSIONS = (".png", ".pdf", ".svg", ".eps", ".ps")


class Measurements(NamedTuple):
    """The contents of `curves.csv`, the ranked models, and whether StreamingT2V is the toy model."""

    curves: pd.DataFrame
    models: list[str]
    is_toy: bool


def read_results(source: Path) -> Measurements:
    """Compute the curves of a results folder or bundle. It needs no report, which could be out of date."""
    report = build_run_report(load_results([open_records(str(source))]))
    models = [row.method for row in report.rows if row.ranked]
    is_toy = any(row.is_toy for row in report.rows if row.method == STREAMING_T2V)
    return Measurements(tabulate_summaries(report)["curves.csv"], models, is_toy)


def read_report(folder: Path) -> Measurements:
    """Read the curves of a report folder. Its CSV files do not mark toy models, but its table for papers does."""
    table = pd.read_csv(folder / "table1.csv", keep_default_na=False)
    paper_table = folder / "paper-table.tex"
    is_toy = False
    if paper_table.is_file():
        latex = paper_table.read_text(encoding="utf-8")
        titles = table.title[table.method == STREAMING_T2V]
        is_toy = any(f"toy {escape_latex(str(title))}" in latex for title in titles)
    else:
        log_message(f"warning: {paper_table} is missing, so a toy model is not marked. Pass the results folder.")
    return Measurements(pd.read_csv(folder / "curves.csv"), [*table.method[table.ranked]], is_toy)


def check_curves(curves: pd.DataFrame) -> None:
    """Warn if the videos of StreamingT2V end before the published curves do.

    Raises:
        ConfigError: StreamingT2V has no curve to draw.
    """
    command = f"python -m bench run --methods {STREAMING_T2V} --frames {FRAMES[-1]} --metrics table1"
    advice = f"Generate them with `{command}`."
    points = curves[(curves.method == STREAMING_T2V) & curves.metric.isin(TITLES)].dropna(subset="mean")
    if points.empty:
        raise ConfigError(f"the figure needs videos of {STREAMING_T2V} with scores of MAWE or CLIP. {advice}")
    if FRAMES[0] not in set(points.frames):
        raise ConfigError(
            f"the videos of {STREAMING_T2V} are too short: the figure shows the change from {FRAMES[0]} to "
            f"{FRAMES[-1]} frames, and needs at least {FRAMES[1]}. {advice}"
        )
    if FRAMES[-1] not in set(points.frames):
        log_message(
            f"note: the videos have fewer than {FRAMES[-1]} frames, so the measured curves end early. "
            f"For whole curves, run `{command}`."
        )


def compute_relative_changes(curves: pd.DataFrame, metric: str) -> pd.DataFrame:
    """Return the percentage change of each model's mean score relative to `FRAMES[0]`, with one column per model.

    Args:
        curves: Contents of a report's `curves.csv`.
        metric: Name of the metric.
    """
    selected = curves[(curves.metric == metric) & curves.frames.isin(FRAMES)]
    means = selected.pivot(index="frames", columns="method", values="mean")
    return (means / means.loc[FRAMES[0]] - 1) * 100


def draw_curves(curves: pd.DataFrame, models: list[str], *, is_toy: bool = False) -> Figure:
    """Draw one panel per scored metric, with the published and the measured StreamingT2V, and other models in gray."""
    figure = Figure(figsize=(9, 3.2), layout="constrained")
    first_points = curves[(curves.method == STREAMING_T2V) & (curves.frames == FRAMES[0])]
    scored = set(first_points.dropna(subset="mean").metric)
    metrics = [metric for metric in PUBLISHED_SCORES if metric in scored]
    measured_label = "toy StreamingT2V, measured" if is_toy else "StreamingT2V, measured"
    for position, metric in enumerate(metrics, 1):
        axes = figure.add_subplot(1, len(metrics), position)
        changes = compute_relative_changes(curves, metric)
        if others := [name for name in models if name != STREAMING_T2V and name in changes]:
            axes.plot(changes[others], color="#cbd5e1", linewidth=1)
            axes.plot([], color="#cbd5e1", label="other models")
        axes.plot(changes[STREAMING_T2V], color="#2563eb", marker="o", label=measured_label)
        paper = [(value / PUBLISHED_SCORES[metric][0] - 1) * 100 for value in PUBLISHED_SCORES[metric]]
        axes.plot(FRAMES, paper, color="#0f172a", marker="s", linestyle="--", label="StreamingT2V, as published")
        axes.set(title=TITLES[metric], xlabel="on the first n frames", xticks=FRAMES)
        axes.grid(axis="y")
    axes.legend(frameon=False, fontsize=8)
    figure.supylabel("change since n = 120, %", fontsize=9)
    if is_toy:
        figure.supxlabel("Measured with toy weights: not comparable with the published values.", fontsize=9)
    return figure


def plot_run(source: Path, out: Path | None) -> None:
    """Save the figure for a results folder, a bundle or a report folder.

    Raises:
        BenchError: The source cannot be read or lacks the curves, or `out` has an unknown file extension.
    """
    if out is not None and out.suffix.lower() not in ("", *EXTENSIONS):
        raise ConfigError(f"--out {out}: unknown file extension. Use one of {', '.join(EXTENSIONS)}.")
    if (source / "curves.csv").is_file() and (source / "table1.csv").is_file():
        measurements, folder = read_report(source), source
    else:
        measurements, folder = read_results(source), Path() if is_bundle(str(source)) else source / "report"
    check_curves(measurements.curves)
    with report_style():
        figure = draw_curves(measurements.curves, measurements.models, is_toy=measurements.is_toy)
        save_figure(figure, out or folder / FIGURE_FILE, dpi=130)


def main() -> None:
    """Save the figure for the run given on the command line."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.paper_curves", description=__doc__)
    parser.add_argument("report", type=Path, metavar="RUN", help="a results folder, a bundle or a report folder")
    parser.add_argument("--out", type=Path, help=f"a PNG, PDF, SVG or EPS file (default: the report's {FIGURE_FILE})")
    options = parser.parse_args()
    try:
        plot_run(options.report, options.out)
    except (BenchError, OSError) as error:
        parser.exit(2, f"error: {error}\n")


if __name__ == "__main__":
    main()
