"""The cells of a scorecard as plain text, for the page, the terminal and Markdown."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from bench.analysis.ranking.rows import TableRow
from bench.analysis.scorecard.card import Scorecard, ScorecardRow
from bench.analysis.titles import with_display_title
from bench.reporting.tables.formatting import format_header, format_score
from metrics.api import MetricInfo

FINDING_HEADER = "main finding"


class Cell(NamedTuple):
    """A number in a row. It `leads` if the model has or shares a significant lead in the column."""

    header: str
    text: str
    leads: bool = False


def list_cells(scorecard: Scorecard, row: ScorecardRow, change_case: Callable[[str], str]) -> list[Cell]:
    """Return the numbers of a row. `change_case` applies to the headers that are not the title of a metric."""
    cells = []
    for column in map(with_display_title, scorecard.columns):
        cells.append(Cell(format_header(column), format_plain_score(row.model, column), column.name in row.model.leads))
    if scorecard.shows_failures:
        cells.append(Cell(change_case("failed"), row.failed_text))
    if not scorecard.columns:
        cells.append(Cell(change_case("mean time to failure"), row.time_text, row.leads))
    if scorecard.shows_motion:
        cells.append(Cell(change_case("motion"), row.motion_text))
    return cells


def tabulate_scorecard(scorecard: Scorecard) -> list[tuple[str, ...]]:
    """Return the header and the rows of a scorecard that has at least one model, without the findings."""
    rows = [[Cell("model", row.model.title), *list_cells(scorecard, row, str.lower)] for row in scorecard.rows]
    header = tuple(cell.header for cell in rows[0])
    return [header, *(tuple(cell.text for cell in cells) for cells in rows)]


def format_plain_score(row: TableRow, column: MetricInfo) -> str:
    """Return a mean without marks, such as "≥ 12.00" or, if it leaves out videos, "0.31 (3 of 4)"."""
    cell = format_score(row, column)
    text = f"{cell.bound} {cell.number}".lstrip()
    return f"{text} ({cell.count})" if cell.count else text
