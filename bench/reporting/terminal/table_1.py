"""Lay out Table 1 for a terminal, where it fits 80 columns and 24 lines if it can."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from rich.cells import cell_len

from bench._system.console import count_noun
from bench.analysis.leaderboard.table_1 import Table1
from bench.analysis.scorecard.card import Scorecard, ScorecardRow
from bench.analysis.scorecard.findings import NOT_RANKED, REFERENCE_TITLES
from bench.reporting.tables.drift import DRIFT_HEADER, draw_blocks, format_drift, scale_curves
from bench.reporting.tables.formatting import format_header
from bench.reporting.tables.scorecard import FINDING_HEADER, format_plain_score
from bench.reporting.terminal.scorecard import MIN_FINDING_WIDTH, align_right, fit_findings
from bench.reporting.terminal.screen import Screen, Table
from metrics.api import MetricInfo

MARKS = {"best": "*", "second": "+"}
MARK_LEGEND = "* best mean, + second best."

RULE = "─"

RESERVED_LINES = 4
"""The lines below the table: three for the paths of the files, and one for the shell's prompt."""


def format_table_1(table: Table1, scorecard: Scorecard, screen: Screen) -> str:
    """Return the title, the table and its notes.

    If the screen is too short, the optional notes are dropped, and then the unranked rows under the rule. Warnings are
    never dropped.
    """
    title = screen.wrap(f"Table 1 {table.subtitle}")
    legend = f"{MARK_LEGEND if table.has_marks else ''} {table.significance}".strip()
    required = [legend, scorecard.brief_review, *scorecard.warnings]

    def join(body: str, notes: Sequence[str], separator: str) -> str:
        wrapped_notes = screen.wrap("\n".join(filter(None, notes)))
        return separator.join(filter(None, (title, body, wrapped_notes)))

    body = _format_rows(table, table.reference_rows, screen)
    layouts = [join(body, [*required, *scorecard.qualifications], "\n\n")]
    for count in reversed(range(len(scorecard.qualifications) + 1)):
        layouts.append(join(body, [*required, *scorecard.qualifications[:count]], "\n"))
    if table.reference_rows and not screen.details:
        # A variant may have a mark, so its row stays.
        kept = [row for row in table.reference_rows if row.model.ranked]
        if num_hidden := len(table.reference_rows) - len(kept):
            hint = f"{count_noun(num_hidden, 'more row')}, not ranked: --details"
            layouts.append(join(f"{_format_rows(table, kept, screen)}\n{hint}", required, "\n"))
    return next((layout for layout in layouts if screen.has_room(layout, RESERVED_LINES)), layouts[0])


def _format_rows(table: Table1, reference_rows: Sequence[ScorecardRow], screen: Screen) -> str:
    """Return the header and the rows. The curves and the findings are left out of a screen that is too narrow."""
    rows = [*table.main_rows, *reference_rows]
    cells = tabulate_means(rows, table.columns)
    if table.drift_curves:
        with_drift = _add_column(cells, [DRIFT_HEADER, *_format_drifts(table, rows)])
        cells = with_drift if screen.fits(with_drift) else cells
    room = screen.count_spare_columns(cells)
    if any(row.findings for row in rows) and (room is None or room >= MIN_FINDING_WIDTH):
        cells = _add_column(cells, [FINDING_HEADER, *(_name_finding(row, room) for row in rows)])

    lines = screen.format_table(cells).split("\n")
    if reference_rows:
        lines.insert(1 + len(table.main_rows), RULE * max(map(cell_len, lines)))
    return "\n".join(lines)


def tabulate_means(rows: Sequence[ScorecardRow], columns: Sequence[MetricInfo]) -> Table:
    """Return the header, and each model's title and marked means. Unequal numbers of videos get a column too."""
    cells = [("model", *map(format_header, columns))]
    for row in rows:
        model = row.model
        means = [
            format_plain_score(model, column) + MARKS.get(model.marks.get(column.name, ""), " ") for column in columns
        ]
        cells.append((model.title, *means))
    if len({row.model.ok for row in rows}) > 1:
        return align_right(_add_column(cells, ["videos", *(str(row.model.ok) for row in rows)]))
    return align_right(cells)


def _add_column(table: Table, column: Sequence[str]) -> Table:
    return [(*cells, cell) for cells, cell in zip(table, column, strict=True)]


def _format_drifts(table: Table1, rows: Sequence[ScorecardRow]) -> Iterator[str]:
    heights = scale_curves(table.drift_curves)
    changes = {method: format_drift(curve) for method, curve in table.drift_curves.items()}
    width = max(map(len, changes.values()))
    for row in rows:
        method = row.model.method
        yield f"{draw_blocks(heights[method])} {changes[method]:>{width}}" if method in heights else ""


def _name_finding(row: ScorecardRow, width: int | None) -> str:
    """Return the main finding. An unranked row always says so, even if that leaves no room for its finding."""
    if row.model.block != "systems" and row.model.ok:
        return REFERENCE_TITLES[row.model.block]
    finding = fit_findings(row, width)
    if row.model.ranked or not row.model.ok or NOT_RANKED in finding:
        return finding
    return NOT_RANKED
