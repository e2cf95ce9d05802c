"""Lay out the scorecard for the page: the cells of each row, its color, and its survival curve."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from bench.report_content.scorecard.card import MAX_SHOWN_FINDINGS, Scorecard, ScorecardRow
from bench.reporting.figures.survival_chart import SurvivalPaths, choose_survival_axis, choose_ticks, trace_survival
from bench.reporting.tables.scorecard_table import REVIEW_COLUMN
from bench.reporting.tables.table import Cell, Column, Row, Table


@dataclass(frozen=True)
class Lane:
    """One row of the scorecard on the page.

    Attributes:
        row: Its content.
        name: The cell with its name.
        cells: Its numbers, each with its column.
        reviewed: Its result in a blind review, or None.
        curve: Its survival curve, or None if its videos were not checked for failures.
        continues_to: The length of its longest video in seconds if that exceeds the time axis, otherwise None.
    """

    row: ScorecardRow
    name: Cell
    cells: list[tuple[Column, Cell]]
    reviewed: Cell | None
    curve: SurvivalPaths | None
    continues_to: float | None

    @property
    def tone(self) -> str:
        """The CSS class of its color: green without any finding, red if at least half of its videos fail.

        Toy videos are gray instead of green, because the checks are untested on them.
        """
        stability = self.row.stability
        if self.row.holds_up:
            return "untested" if self.row.model.has_toy_videos else "holds"
        if stability is not None and 2 * len(stability.onsets) >= len(stability.videos):
            return "fails"
        return "mixed"

    @property
    def further_findings(self) -> tuple[str, ...]:
        """The findings that appear when the row is opened."""
        return (*self.row.findings[MAX_SHOWN_FINDINGS:], *self.row.other_events)


def describe_scorecard(scorecard: Scorecard, tables: Sequence[Table]) -> dict[str, object]:
    """Return the variables of `scorecard.html.j2`. Each tick is a time and its position on the axis in percent."""
    checked = [row.stability for row in scorecard.rows if row.stability is not None]
    axis_seconds = choose_survival_axis(checked) if checked else 0.0
    ticks = []
    if checked:
        ticks = [(seconds, round(100 * seconds / axis_seconds, 2)) for seconds in choose_ticks(axis_seconds)]
    rows = {row.model.method: row for row in scorecard.rows}
    lanes = [_build_lane(rows[line.key], table, line, axis_seconds) for table in tables for line in table.rows]
    return {"scorecard": scorecard, "lanes": lanes, "ticks": ticks}


def _build_lane(row: ScorecardRow, table: Table, line: Row, axis_seconds: float) -> Lane:
    cells = list(zip(table.columns, line.cells, strict=True))
    numbers = [(column, cell) for column, cell in cells if not column.is_text and column != REVIEW_COLUMN]
    lane = Lane(row, line.cells[0], numbers, dict(cells).get(REVIEW_COLUMN), curve=None, continues_to=None)
    if row.stability is None:
        return lane
    longest = max(row.stability.lengths)
    continues_to = longest if longest > axis_seconds else None
    return replace(lane, curve=trace_survival(row.stability, axis_seconds), continues_to=continues_to)
