"""The table of the first seconds: how far each row is from the reference run, window by window."""

from __future__ import annotations

from bench.analysis.leaderboard.fidelity import fidelity_table
from bench.analysis.leaderboard.report import Report
from bench.reporting.tables.formatting import format_value

FIRST_SECONDS_CAPTION = "Distance from the reference in the first seconds, from the mean error over videos"


def build_first_seconds_table(report: Report) -> list[tuple[str, ...]]:
    """Returns the heads of the table and its rows, as text; nothing where no video was compared with a reference."""
    fidelity, metrics = fidelity_table(report.results), report.by_name
    places = [*fidelity[["metric", "start_seconds", "stop_seconds"]].drop_duplicates().itertuples(index=False)]
    values = fidelity.set_index(["method", "metric", "start_seconds"])["value"]
    heads = ("row", *(f"{metrics[name].title} {start:g}–{stop:g} s" for name, start, stop in places))
    rows = [
        (
            row.title,
            *(format_value(values.get((row.method, name, start)), metrics[name].unit) for name, start, _ in places),
        )
        for row in report.rows
        if row.method in {*fidelity["method"]}
    ]
    return [heads, *rows] if rows else []
