"""Plot a report's scores over video length next to the curves published for StreamingT2V.

Section 5.2 of the paper lists StreamingT2V's scores on the first 120 to 220 frames. Scores of toy videos are on a
different scale, so the plot shows the percentage change relative to 120 frames. MAWE has the appendix's formula,
which Table 1 ranks, unless the report has only the script's.

Example:
    python -m bench.studies.paper_curves REPORT
"""

from __future__ import annotations

import argparse
from pathlib import Path

import pandas as pd
from matplotlib.figure import Figure

from bench.reporting.figures.style import report_style
from bench.studies.mini_figures import TOY_FIGURE_DIR, save_figure

FRAMES = (120, 140, 160, 180, 200, 220)

PUBLISHED_SCORES = {
    "mawe": (43.25, 46.92, 46.79, 45.79, 45.84, 45.84),
    "clip": (32.45, 32.30, 32.16, 32.02, 31.89, 31.79),
}
"""StreamingT2V's scores on the first `FRAMES` frames. Source: arXiv 2403.14773 v2, section 5.2."""

TITLES = {
    "mawe_appendix": "MAWE (appendix), lower is better",
    "mawe": "MAWE (measured: script), lower is better",
    "clip": "CLIP, higher is better",
}

STREAMING_T2V = "streaming_t2v"


def compute_relative_changes(curves: pd.DataFrame, metric: str) -> pd.DataFrame:
    """Return the percentage change of each model's mean score relative to `FRAMES[0]`, with one column per model.

    Args:
        curves: Contents of a report's `curves.csv`.
        metric: Name of the metric.
    """
    selected = curves[(curves.metric == metric) & curves.frames.isin(FRAMES)]
    means = selected.pivot(index="frames", columns="method", values="mean")
    return (means / means.loc[FRAMES[0]] - 1) * 100


def draw_curves(curves: pd.DataFrame, models: list[str]) -> Figure:
    """Draw one panel per metric, with the published and the measured StreamingT2V, and other models in gray."""
    figure = Figure(figsize=(9, 3.2), layout="constrained")
    mawe = "mawe_appendix" if "mawe_appendix" in set(curves.metric) else "mawe"
    panels = {mawe: PUBLISHED_SCORES["mawe"], "clip": PUBLISHED_SCORES["clip"]}
    for axes, (metric, values) in zip(figure.subplots(1, len(panels)), panels.items(), strict=True):
        changes = compute_relative_changes(curves, metric)
        axes.plot(changes[[name for name in models if name != STREAMING_T2V]], color="#cbd5e1", linewidth=1)
        axes.plot([], color="#cbd5e1", label="other models")
        axes.plot(changes[STREAMING_T2V], color="#2563eb", marker="o", label="StreamingT2V, measured")
        paper = [(value / values[0] - 1) * 100 for value in values]
        axes.plot(FRAMES, paper, color="#0f172a", marker="s", linestyle="--", label="StreamingT2V, as published")
        axes.set(title=TITLES[metric], xlabel="on the first n frames", xticks=FRAMES)
        axes.grid(axis="y")
    axes.legend(frameon=False, fontsize=8)
    figure.supylabel("change since n = 120, %", fontsize=9)
    return figure


def main() -> None:
    """Save the figure for the report given on the command line."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.paper_curves", description=__doc__)
    parser.add_argument("report", type=Path, help="report folder")
    parser.add_argument("--out", type=Path, help="output image (default: REPORT/paper-curves.png, and the manual's)")
    options = parser.parse_args()
    table = pd.read_csv(options.report / "table1.csv")
    with report_style():
        figure = draw_curves(pd.read_csv(options.report / "curves.csv"), [*table.method[table.ranked]])
        default_paths = [options.report / "paper-curves.png", TOY_FIGURE_DIR / "curves.png"]
        for path in [options.out] if options.out else default_paths:
            save_figure(figure, path, dpi=130)


if __name__ == "__main__":
    main()
