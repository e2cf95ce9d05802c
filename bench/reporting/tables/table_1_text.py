"""Add the answer of Table 1 to the scorecard."""

from dataclasses import replace

from bench.analysis.leaderboard.content import Report
from bench.analysis.scorecard.card import Scorecard
from bench.analysis.sentences.unfinished import qualify_if_unfinished


def add_table_1_answer(report: Report) -> Scorecard:
    """Return the scorecard with the sentences of Table 1, if the report has that table."""
    scorecard, table = report.scorecard, report.table_1
    if table is None:
        return scorecard
    answer = (
        qualify_if_unfinished(scorecard.verdict, report.rows, report.results) if scorecard.verdict else table.answer
    )
    sentences = [answer, table.baseline_note]
    return replace(scorecard, verdict="\n".join(filter(None, sentences)))
