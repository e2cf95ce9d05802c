"""The answer and the curves of Table 1. `bench.reporting.tables.table_1` adds them to its means."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from bench.analysis.ranking.marks import Ranking, round_as_printed
from bench.analysis.results import Results
from bench.report_content.scorecard.card import ScorecardRow
from bench.report_content.scorecard.verdict_notes import qualify_winners
from bench.report_content.sections.stability_curves import StabilityCurves
from bench.report_content.sections.table_1_answer import write_answer
from bench.report_content.sentences.notes import Note, make_warnings
from bench.report_content.sentences.phrases import format_range
from bench.report_content.sentences.unfinished import qualify_if_unfinished
from metrics.api import MetricInfo


@dataclass(frozen=True)
class Table1Analysis:
    """The answer, the warnings and the curves for the models' MAWE, SCuts and CLIP.

    Attributes:
        columns: The three metrics.
        answer: The sentence on the best mean rank, with its caveats.
        notes: The warnings on trivial baselines that beat every competitor, and on the weaknesses of a column's leader.
        curves: The means over time.
    """

    columns: tuple[MetricInfo, ...]
    answer: str
    notes: Sequence[Note]
    curves: StabilityCurves

    @property
    def drift_windows(self) -> str:
        """The length of the windows that the drift column compares, such as "1.9 s windows". Empty without it."""
        seconds = self.curves.drift_window_seconds
        if not seconds:
            return ""
        return format_range(f"{min(seconds):.1f}", f"{max(seconds):.1f}") + " s windows"


def analyze_table_1(
    results: Results, rows: Sequence[ScorecardRow], rankings: Sequence[Ranking], highlight: str
) -> Table1Analysis:
    """Return the analysis of Table 1, given the models with their findings, and the rankings of its three columns."""
    columns = tuple(ranking.column for ranking in rankings)
    models = [row.model for row in rows]
    printed_rows = [replace(row, model=round_as_printed(row.model, columns)) for row in rows]
    return Table1Analysis(
        columns=columns,
        answer=qualify_if_unfinished(write_answer(rows, rankings, results), models, results),
        notes=make_warnings(*qualify_winners(printed_rows, rankings, results)),
        curves=StabilityCurves(results, models, highlight),
    )
