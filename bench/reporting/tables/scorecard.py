"""The cells of a scorecard as plain text, for the page, the terminal and Markdown."""

from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from bench.analysis.ranking.rows import TableRow
from bench.analysis.scorecard.card import NO_VALUE, Scorecard, ScorecardRow
from bench.analysis.sentences.signs import ENCODING_SIGN
from bench.analysis.titles import with_display_title
from bench.reporting.tables.formatting import format_header, format_score, is_bold
from metrics.api import MetricInfo
from metrics.failures.time_to_failure import TIME_TO_FAILURE

FINDING_HEADER = "main finding"

TIME_HEADER = "mean time to failure"


class Cell(NamedTuple):
    """A number in a row. See `is_bold` for the meaning of bold."""

    header: str
    text: str
    is_bold: bool = False


def list_cells(scorecard: Scorecard, row: ScorecardRow, change_case: Callable[[str], str]) -> list[Cell]:
    """Return the numbers of a row. `change_case` applies to the headers that are not the title of a metric."""
    cells = []
    for column in map(with_display_title, scorecard.columns):
        cells.append(Cell(format_header(column), format_signed_score(row.model, column), is_bold(row.model, column)))
    if scorecard.shows_failures:
        cells.append(Cell(change_case("failed"), row.failed_text))
    if not scorecard.columns:
        cells.append(Cell(change_case(TIME_HEADER), row.time_text, is_bold(row.model, TIME_TO_FAILURE)))
    if scorecard.shows_motion:
        cells.append(Cell(change_case("motion"), row.motion_text))
    return cells


def tabulate_scorecard(scorecard: Scorecard) -> list[tuple[str, ...]]:
    """Return the header and the rows of a scorecard that has at least one model, without the findings."""
    rows = [[Cell("model", row.model.title), *list_cells(scorecard, row, str.lower)] for row in scorecard.rows]
    if scorecard.reviewed_rows:
        position = len(rows[0]) - 1 if scorecard.shows_motion else len(rows[0])
        for row, cells in zip(scorecard.rows, rows, strict=True):
            cells.insert(position, _format_review(scorecard, row))
    short_headers = {TIME_HEADER: "mean time"} if scorecard.reviewed_rows else {}  # The review needs the room.
    header = tuple(short_headers.get(cell.header, cell.header) for cell in rows[0])
    return [header, *(tuple(cell.text for cell in cells) for cells in rows)]


def _format_review(scorecard: Scorecard, row: ScorecardRow) -> Cell:
    """Return a model's failed videos and mean time in the review, such as "2/6, ≥ 7.5 s". The times line up."""
    header = "blind review"
    reviewed = scorecard.reviewed_rows.get(row.model.method)
    if reviewed is None:
        return Cell(header, NO_VALUE)
    width = max(len(other.time_text) for other in scorecard.reviewed_rows.values())
    return Cell(header, f"{reviewed.failed_text}, {reviewed.time_text:>{width}}")


def format_plain_score(row: TableRow, column: MetricInfo) -> str:
    """Return a mean without marks, such as "≥ 12.00" or, if it leaves out videos, "0.31 (3 of 4)"."""
    cell = format_score(row, column)
    text = f"{cell.bound} {cell.number}".lstrip()
    return f"{text} ({cell.count})" if cell.count else text


def format_signed_score(row: TableRow, column: MetricInfo) -> str:
    """Return `format_plain_score`, with the sign for cuts from the encoding."""
    sign = ENCODING_SIGN if row.is_inflated_by_encoding(column.name) else ""
    return format_plain_score(row, column) + sign


def without_signs(scorecard: Scorecard) -> Scorecard:
    """Return the scorecard for a pipe, where programs read its cells as numbers."""
    rows = tuple(replace(row, model=replace(row.model, has_encoding_cuts=False)) for row in scorecard.rows)
    return replace(scorecard, rows=rows)
