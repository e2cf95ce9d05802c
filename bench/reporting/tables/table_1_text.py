"""Name the two formulas of MAWE: in the headers of Table 1, and in sentences where programs rely on the columns."""

from dataclasses import replace

from bench.analysis.leaderboard.content import Report
from bench.analysis.leaderboard.table_1 import Table1
from bench.analysis.metric_names import MAWE
from bench.analysis.ranking.marks import sort_rows
from bench.analysis.scorecard.card import Scorecard
from bench.analysis.sentences.unfinished import qualify_if_unfinished
from bench.reporting.tables.formatting import format_header, format_score
from metrics.api import MetricInfo


def split_header(table: Table1, column: MetricInfo) -> tuple[str, str]:
    """Return the two lines of a narrow header, such as "MAWE ↓" and "script". Only a formula has a second line."""
    for formula, formula_column in table.formulas.items():
        if column == formula_column:
            title, _, _ = column.title.rpartition(" ")
            return format_header(replace(column, title=title)), formula.name
    return format_header(column), ""


def list_means(table: Table1, column: MetricInfo) -> str:
    """Return a column as a sentence with the confidence intervals. In each block, the best mean comes first."""
    entries = []
    for model in sort_rows(table.models, column):
        score = format_score(model, column)
        entries.append(f"{model.title} {score.number}{score.sign} {score.annotation}".rstrip())
    return f"{column.title}: {'; '.join(entries)}."


def _list_other_formula(table: Table1) -> str:
    """List the means of the formula that has no column. Empty if there is only one formula."""
    if not table.formulas:
        return ""
    (other,) = [column for column in table.formulas.values() if column.name != MAWE]
    return list_means(table, other)


def add_table_1_answer(report: Report) -> Scorecard:
    """Return the scorecard with the sentences of Table 1, if the report has that table."""
    scorecard, table = report.scorecard, report.table_1
    if table is None:
        return scorecard
    answer = (
        qualify_if_unfinished(scorecard.verdict, report.rows, report.results) if scorecard.verdict else table.answer
    )
    sentences = [answer, table.baseline_note, _list_other_formula(table)]
    return replace(scorecard, verdict="\n".join(filter(None, sentences)))
