"""Lay out the scorecard for the page: the cells of each row, its color, and its survival curve."""

from dataclasses import dataclass

from bench.analysis.scorecard.card import MAX_SHOWN_FINDINGS, Scorecard, ScorecardRow
from bench.reporting.figures.survival_chart import SurvivalPaths, choose_survival_axis, choose_ticks, trace_survival
from bench.reporting.tables.scorecard import Cell, list_cells


@dataclass(frozen=True)
class Lane:
    """One row of the scorecard on the page.

    Attributes:
        row: Its content.
        cells: Its numbers.
        curve: Its survival curve, or None if its videos were not checked for failures.
        continues_to: The length of its longest video in seconds if that exceeds the time axis, otherwise None.
    """

    row: ScorecardRow
    cells: list[Cell]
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


def describe_scorecard(scorecard: Scorecard) -> dict[str, object]:
    """Return the variables of `scorecard.html.j2`. Each tick is a time and its position on the axis in percent."""
    checked = [row.stability for row in scorecard.rows if row.stability is not None]
    axis_seconds = choose_survival_axis(checked) if checked else 0.0
    ticks = []
    if checked:
        ticks = [(seconds, round(100 * seconds / axis_seconds, 2)) for seconds in choose_ticks(axis_seconds)]
    lanes = [_build_lane(scorecard, row, axis_seconds) for row in scorecard.rows]
    return {"scorecard": scorecard, "lanes": lanes, "ticks": ticks}


def _build_lane(scorecard: Scorecard, row: ScorecardRow, axis_seconds: float) -> Lane:
    cells = list_cells(scorecard, row, str.capitalize)
    if row.stability is None:
        return Lane(row, cells, curve=None, continues_to=None)
    longest = max(row.stability.lengths)
    return Lane(row, cells, trace_survival(row.stability, axis_seconds), longest if longest > axis_seconds else None)
