"""Write the captions of the page whose wording depends on the results."""

from __future__ import annotations

from collections.abc import Sequence

from bench.analysis.dataframes.comparisons import significant_pairs
from bench.analysis.leaderboard.report import Report
from bench.analysis.sentences.footnotes import LOWER_BOUND, MEDIAN_NOTE, NOT_COMPARED, OWN_START, describe_intervals
from bench.reporting.tables.formatting import format_all_scores
from metrics.api import MetricInfo


def write_score_caption(report: Report, columns: Sequence[MetricInfo]) -> str:
    """Return the caption of a score table, which explains the signs that occur in the table."""
    intervals = describe_intervals(report.rows, report.results.records)
    sentences = [f"Means over videos [{intervals}]." if intervals else "Means over videos."]
    cells = format_all_scores(report.rows, columns)
    if any(cell.mark == "best" for cell in cells):
        sentences.append("Bold scores have or share a significant lead.")
    elif not report.comparisons.empty and significant_pairs(report.comparisons).empty:
        sentences.append("No difference is significant.")
    if any(cell.sign == NOT_COMPARED for cell in cells):
        sentences.append(f"{NOT_COMPARED} marks scores that are not compared with the other models.")
    if any(cell.bound for cell in cells):
        sentences.append(f"{LOWER_BOUND} marks a lower bound: some videos end before they fail.")
    if any(cell.median for cell in cells):
        sentences.append(f"{MEDIAN_NOTE.capitalize()}.")
    if any(row.own_start for row in report.rows):
        sentences.append(f"{OWN_START} marks models that generate their own first frames.")
    return " ".join(sentences)
