"""The short table that `run` and `report` print: means of the metrics that rank, and what is significant."""

from __future__ import annotations

from collections.abc import Sequence

from bench.analysis.footnotes import FAR_MEDIAN, NOT_COMPARED, OWN_START, TIED
from bench.analysis.report import Report, short_report
from bench.analysis.results import Results
from bench.analysis.rows import TableRow
from bench.analysis.sources import gather
from bench.rendering.tables import head, name, score_cell
from bench.rendering.text_table import text_table
from bench.store.store import Store
from metrics.api import MetricInfo
from metrics.named import BUILT_IN

TERMINAL_TABLE = "table1.txt"
"""File name of the table in the folder of a report."""

BEST = "*"
"""Mark of the best mean of a column."""

MEDIAN = "med"
"""Before the median, where a few videos decide the mean."""

MOST_COLUMNS = 8
"""Metrics beside each other in a terminal; the page has all of them."""

LEGEND = {
    BEST: "best mean",
    MEDIAN: FAR_MEDIAN,
    TIED: "no significant difference from the best",
    NOT_COMPARED: "not compared with the other rows",
    OWN_START: "makes its own first frames",
}
"""Meaning of every mark."""


def run_table(store: Store) -> str:
    """Returns the table of everything in a run folder."""
    return summary_table(short_report(Results(gather([store]))))


def summary_table(report: Report) -> str:
    """Returns the table, the meaning of its marks and the main results; empty without a metric or a video.

    `n` counts the videos of a row, where rows have different numbers; `excluded` those that failed or were skipped.
    """
    columns = _columns(report.columns)
    if not columns or not any(row.ok for row in report.rows):
        return ""
    shown = columns[:MOST_COLUMNS]
    counts = {
        "n": [row.ok for row in report.rows],
        "excluded": [row.failed + row.skipped for row in report.rows],
        "not made yet": [row.pending for row in report.rows],
    }
    counts = {what: of for what, of in counts.items() if (len(set(of)) > 1 if what == "n" else any(of))}
    why = [f"not ranked: {row.unranked}" if row.unranked and row.ok else "" for row in report.rows]
    heads = ("method", *(head(column) for column in shown), *counts, *([""] if any(why) else []))
    rows = [
        (
            *(name(row), *(_score(row, column) for column in shown), *(str(of[place]) for of in counts.values())),
            *([why[place]] if any(why) else []),
        )
        for place, row in enumerate(report.rows)
    ]
    lines = [*report.caveats, text_table([heads, *rows])]
    used = [f"{mark} {text}" for mark, text in LEGEND.items() if any(mark in cell.split() for r in rows for cell in r)]
    lines += ["; ".join(used)] if used else []
    lines += [f"{len(columns) - len(shown)} more metrics are in the report."] if len(shown) < len(columns) else []
    return "\n".join([*lines, *report.headline])


def _columns(columns: Sequence[MetricInfo]) -> list[MetricInfo]:
    """Returns the metrics that rank and those of plugins; our own diagnoses only where there is nothing else."""
    chosen = [column for column in columns if column.better != "neither" or column.name not in BUILT_IN]
    return chosen or list(columns)


def _score(row: TableRow, column: MetricInfo) -> str:
    cell = score_cell(row, column)
    mark = BEST if cell.mark == "best" else cell.sign
    median = f"{MEDIAN} {cell.median}" if cell.median else ""
    return " ".join(filter(None, (cell.number, median, f"({cell.count})" if cell.count else "", mark)))
