"""The survival curves as a data table, and the stability of each model as a LaTeX table."""

from __future__ import annotations

from dataclasses import asdict, fields, replace

import pandas as pd

from bench.analysis.leaderboard.report import Report
from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.stats.survival import SurvivalStep
from bench.reporting.tables import latex
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.tables.tex_source import render_tex_tables


def tabulate_survival(report: Report) -> pd.DataFrame:
    """Return the table of `survival.csv`: one row per model and step of its Kaplan-Meier curve."""
    curves = {model.row.method: model.survival for model in report.stability}
    lines = []
    for row in report.rows:
        for step in curves.get(row.method, ()):
            lines.append({"method": row.method, "title": row.title, **asdict(step)})
    step_columns = [field.name for field in fields(SurvivalStep)]
    return pd.DataFrame(lines, columns=["method", "title", *step_columns])


def format_stability_latex(report: Report) -> str:
    """Return `stability.tex`: the stability metrics, in the order of the page."""
    displayed = arrange_for_display(report)
    by_name = {column.name: column for column in displayed.columns}
    columns = [by_name[name] for name in STABILITY_METRICS if name in by_name]
    columns = [replace(column, title=f"{column.title} ({column.unit})") for column in columns]
    table = latex.build_score_table(replace(displayed, columns=tuple(columns)), "stability")
    return render_tex_tables([table])
