"""Lay out a scorecard for the terminal."""

from __future__ import annotations

from collections.abc import Sequence

from rich.cells import cell_len

from bench.analysis.scorecard.card import MAX_SHOWN_FINDINGS, Scorecard
from bench.reporting.tables.scorecard import FINDING_HEADER, tabulate_scorecard
from bench.reporting.terminal.screen import Screen, Table

MAX_SPACED_ROWS = 12
"""A longer table has no blank lines around it, so that the verdict stays on a screen of 24 lines."""


def format_scorecard(scorecard: Scorecard, screen: Screen) -> str:
    """Return the verdict, the table and the first notes."""
    table = tabulate_scorecard(scorecard)
    if any(row.findings for row in scorecard.rows):
        room = screen.count_spare_columns(table)
        findings = [FINDING_HEADER, *(_fit_findings(row.findings, room) for row in scorecard.rows)]
        table = [(*cells, finding) for cells, finding in zip(table, findings, strict=True)]
    return format_card(scorecard.verdict, table, scorecard.notes, screen, legend=scorecard.legend)


def format_card(verdict: str, table: Table, notes: Sequence[str], screen: Screen, legend: str = "") -> str:
    """Return a sentence, a table with the legend of its signs, and notes, all within the width of the screen."""
    paragraphs = [
        screen.wrap(verdict),
        f"{screen.format_table(table)}\n{screen.wrap(legend)}".rstrip(),
        screen.wrap("\n".join(notes)),
    ]
    separator = "\n\n" if len(table) <= MAX_SPACED_ROWS else "\n"
    return separator.join(paragraph for paragraph in paragraphs if paragraph)


def _fit_findings(findings: Sequence[str], width: int | None) -> str:
    """Return the main findings or, if they are too wide, only the first."""
    text = ", ".join(findings[:MAX_SHOWN_FINDINGS])
    return findings[0] if findings and width is not None and cell_len(text) > width else text
