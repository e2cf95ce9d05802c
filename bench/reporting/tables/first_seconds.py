"""The table of each model's distance from the reference run during the first seconds, by time window."""

from __future__ import annotations

from bench.analysis.leaderboard.fidelity import fidelity_table
from bench.analysis.leaderboard.report import Report
from bench.reporting.tables.formatting import format_value

FIRST_SECONDS_CAPTION = "Distance from the reference in the first seconds, computed from the mean error over videos"


def build_first_seconds_table(report: Report) -> list[tuple[str, ...]]:
    """Return the header and the rows as strings, or an empty list if no video was compared with a reference."""
    fidelity = fidelity_table(report.results)
    metrics = report.by_name
    windows = [*fidelity[["metric", "start_seconds", "stop_seconds"]].drop_duplicates().itertuples(index=False)]
    values = fidelity.set_index(["method", "metric", "start_seconds"])["value"]
    header = ("model", *(f"{metrics[name].title} {start:g}–{stop:g} s" for name, start, stop in windows))
    rows = [
        (
            row.title,
            *(format_value(values.get((row.method, name, start)), metrics[name].unit) for name, start, _ in windows),
        )
        for row in report.rows
        if row.method in {*fidelity["method"]}
    ]
    return [header, *rows] if rows else []
