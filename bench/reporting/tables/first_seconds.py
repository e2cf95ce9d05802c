"""The table of each model's distance from the reference run during the first seconds, by time window."""

from bench.analysis.leaderboard.content import Report
from bench.analysis.leaderboard.fidelity import fidelity_table
from bench.analysis.ranking.precision import format_value
from bench.analysis.titles import display_title

FIRST_SECONDS_CAPTION = "Distance from the reference in the first seconds, computed from the mean error over videos"


def build_first_seconds_table(report: Report) -> list[tuple[str, ...]]:
    """Return the header and the rows as strings, or an empty list if no video was compared with a reference."""
    if not report.info.reference:
        return []
    fidelity = fidelity_table(report.results)
    compared_methods = set(fidelity["method"])
    rows = [row for row in report.rows if row.method in compared_methods]
    if not rows:
        return []
    values = fidelity.set_index(["method", "metric", "start_seconds"])["value"]
    windows = fidelity[["metric", "start_seconds", "stop_seconds"]].drop_duplicates()
    columns = [["model", *(row.title for row in rows)]]
    for name, start, stop in windows.itertuples(index=False):
        metric = report.by_name[name]
        cells = [
            format_value(values.get((row.method, name, start)), metric.unit, row.decimals.get(name, 0)) for row in rows
        ]
        columns.append([f"{display_title(metric)} {start:g}–{stop:g} s", *cells])
    if any(row.count_label for row in rows):
        columns.append(["videos", *(f"{row.ok}/{row.expected}" for row in rows)])
    return list(zip(*columns, strict=True))
