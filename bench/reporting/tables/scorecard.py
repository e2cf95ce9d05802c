"""The cells of a scorecard as plain text, for the terminal and for Markdown."""

from __future__ import annotations

from bench.analysis.ranking.rows import TableRow
from bench.analysis.scorecard.card import Scorecard
from bench.analysis.titles import with_display_title
from bench.reporting.tables.formatting import format_header, format_score
from metrics.api import MetricInfo

FINDING_HEADER = "main finding"


def tabulate_scorecard(scorecard: Scorecard) -> list[tuple[str, ...]]:
    """Return the header and the rows, without the findings."""
    rows = scorecard.rows
    columns = {"model": [row.model.title for row in rows]}
    scores = []
    for metric in map(with_display_title, scorecard.columns):
        scores.append((format_header(metric), *(format_plain_score(row.model, metric) for row in rows)))
    if scorecard.shows_failures:
        columns["failed"] = [row.failed_text for row in rows]
    if not scorecard.columns:
        columns["mean time to failure"] = [row.time_text for row in rows]
    if scorecard.shows_motion:
        columns["motion"] = [row.motion_text for row in rows]
    names, *others = ((header, *cells) for header, cells in columns.items())
    return list(zip(names, *scores, *others, strict=True))


def format_plain_score(row: TableRow, column: MetricInfo) -> str:
    """Return a mean without marks, such as "≥ 12.00" or, if it leaves out videos, "0.31 (3 of 4)"."""
    cell = format_score(row, column)
    text = f"{cell.bound} {cell.number}".lstrip()
    return f"{text} ({cell.count})" if cell.count else text
