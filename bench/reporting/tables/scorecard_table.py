"""The scorecard as a table: each model's failures or main scores, its motion and its findings."""

from collections.abc import Mapping
from dataclasses import replace
from itertools import combinations

from bench.analysis.metric_names import is_time_to_failure
from bench.analysis.ranking.marks import Ranking
from bench.report_content.scorecard.card import Scorecard, ScorecardRow
from bench.report_content.sections.column_notes import list_notes
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sentences.notes import make_remarks, order_notes
from bench.report_content.sentences.signs import NOT_COMPARED, SHARED_LEAD
from bench.reporting.tables.mean_scores import tabulate_means
from bench.reporting.tables.own_column_cells import add_own_columns
from bench.reporting.tables.table import Cell, Column, Table
from metrics.failures.time_to_failure import TIME_TO_FAILURE

FAULTY_COLUMN = Column("Faulty", definition="Videos with a visible failure")
TIME_COLUMN = Column("Mean time to failure", "higher")
REVIEW_COLUMN = Column("Blind review")
FINDING_COLUMN = Column("Main finding", is_text=True)


def build_scorecard_table(report: Report) -> Table:
    """Return the table of `Report.scorecard`."""
    scorecard = report.scorecard
    rows = {row.model.method: row for row in scorecard.rows}
    is_main = report.main_table not in (MainTable.TABLE_1, MainTable.PROTOCOL)
    drift = report.drift_columns if is_main else ()
    table = tabulate_means(report, (*scorecard.columns, *drift))
    notes = table.notes
    if scorecard.shows_failures:
        table = table.add_column(FAULTY_COLUMN, {method: Cell(row.failed_text) for method, row in rows.items()})
    if not scorecard.columns:
        ranking = report.rankings.get(TIME_TO_FAILURE.name, Ranking(TIME_TO_FAILURE))
        table = table.add_column(TIME_COLUMN, format_times(rows, ranking))
        notes = list(list_notes(report, [*filter(is_time_to_failure, report.columns), *drift]))
    if drift:  # It follows the columns that the verdict is about.
        position = 1 + len(scorecard.columns)
        table = table.select_columns([*range(position), *range(position + 1, len(table.columns)), position])
    if report.review is not None:
        reviewed = {method: Cell(f"{row.failed_text}, {row.time_text}") for method, row in report.review.rows.items()}
        table = table.add_column(REVIEW_COLUMN, reviewed)
    table = add_motion(table, scorecard)
    table = table.add_column(FINDING_COLUMN, {key: Cell(row.finding_text) for key, row in rows.items() if row.findings})

    abridged = [row for row in scorecard.rows if ", ".join(row.all_findings) != row.finding_text]
    findings = [f"All findings of {row.model.title}: {', '.join(row.all_findings)}." for row in abridged]
    table = replace(
        table,
        name="scorecard",
        title="" if is_main else "Failures",
        answer=scorecard.verdict,
        notes=order_notes([*notes, *make_remarks(*findings), *scorecard.notes]),
    )
    return add_own_columns(table, report) if is_main else table


def format_times(rows: Mapping[str, ScorecardRow], ranking: Ranking) -> dict[str, Cell]:
    """Return the mean times to failure by method, with one decimal unless their marks need more."""
    cells = {}
    for method, row in rows.items():
        if row.stability is not None:
            cells[method] = Cell(
                mark=ranking.get_mark(method),
                signs=SHARED_LEAD if ranking.shares_lead(method) else "",
                is_lower_bound=row.stability.is_censored,
                value=row.stability.restricted_mean.seconds,
            )
            if not row.model.is_compared_on(TIME_TO_FAILURE.name):
                cells[method] = replace(cells[method], signs=NOT_COMPARED)

    pairs = [(own, other) for own, other in combinations(cells.values(), 2) if own.mark != other.mark]
    is_close = any(own.value != other.value and f"{own.value:.1f}" == f"{other.value:.1f}" for own, other in pairs)
    decimals = max(2, *(row.model.decimals.get(TIME_TO_FAILURE.name, 0) for row in rows.values())) if is_close else 1
    return {method: replace(cell, text=f"{cell.value:.{decimals}f} s") for method, cell in cells.items()}


def add_motion(table: Table, scorecard: Scorecard) -> Table:
    """Return a table with each model's relative motion, if the scorecard shows it."""
    if not scorecard.shows_motion:
        return table
    rows = [row for row in scorecard.rows if row.motion is not None]
    reference = "the average model" if all(row.model.ranked for row in rows) else "the average ranked model"
    cells = {row.model.method: Cell(row.motion_text, value=row.motion) for row in rows}
    return table.add_column(Column("Motion", legend=f"Motion: 1× is {reference}."), cells)
