"""The content of Table 1, with its answer and its curves. The terminal, the page and the LaTeX file only lay it out."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import pandas as pd

from bench.analysis.leaderboard.answer import write_answer
from bench.analysis.leaderboard.places import mark_places, round_as_printed, select_competitors
from bench.analysis.leaderboard.stability_curves import StabilityCurves, find_shared_seconds
from bench.analysis.ranking.rows import TableRow
from bench.analysis.results import Results
from bench.analysis.scorecard.card import Scorecard, ScorecardRow
from bench.analysis.scorecard.notes import describe_baseline_wins, find_baseline_wins
from bench.analysis.scorecard.verdict import describe_scope
from bench.analysis.sentences.formulas import explain_formulas
from bench.analysis.sentences.names import format_range
from bench.analysis.sentences.scope import describe_toys
from bench.analysis.sentences.unfinished import qualify_if_unfinished
from bench.analysis.titles import with_display_title
from metrics.api import MetricInfo


@dataclass(frozen=True)
class Table1:
    """StreamingT2V's Table 1 for the models of a report. Its rows have the marks of `mark_places`.

    Attributes:
        scope: The kind of models, the number of prompts and the duration, such as
            "toy models, 50 prompts, 24 s".
        is_toy: Whether a model or a metric uses toy weights.
        columns: MAWE, SCuts and CLIP, or the columns that the user chose.
        paper_columns: The same for only the paper's metrics, in its order, even if one of them has no scores.
        main_rows: The paper's models in its order, followed by the user's.
        reference_rows: The rows under the rule: variants, trivial baselines and the ground truth.
        answer: The sentence on the best mean rank, with its caveats.
        baseline_wins: The columns in which a trivial baseline beats every model, by its title.
        curves: The means over time.
    """

    scope: str
    is_toy: bool
    columns: tuple[MetricInfo, ...]
    paper_columns: tuple[MetricInfo, ...]
    main_rows: tuple[ScorecardRow, ...]
    reference_rows: tuple[ScorecardRow, ...]
    answer: str
    baseline_wins: Mapping[str, Sequence[MetricInfo]]
    curves: StabilityCurves

    @property
    def rows(self) -> tuple[ScorecardRow, ...]:
        """All rows, from top to bottom."""
        return (*self.main_rows, *self.reference_rows)

    @property
    def subtitle(self) -> str:
        """The words that follow "Table 1"."""
        caveat = ": not comparable with the paper" if self.is_toy else ""
        return f"({self.scope}){caveat}"

    @property
    def models(self) -> tuple[TableRow, ...]:
        """The scores and flags of all rows."""
        return tuple(row.model for row in self.rows)

    @property
    def baseline_note(self) -> str:
        """The sentence on `baseline_wins`, or ""."""
        return describe_baseline_wins(self.baseline_wins)

    @property
    def formula_legend(self) -> str:
        """The sentences on the formula of any column whose header lacks it."""
        return explain_formulas(self.columns, self.curves.results.records)

    @property
    def drift_windows(self) -> str:
        """The length of the windows that the drift column compares, such as "1.9 s windows". Empty without it."""
        seconds = self.curves.drift_window_seconds
        if not seconds:
            return ""
        return format_range(f"{min(seconds):.1f}", f"{max(seconds):.1f}") + " s windows"

    @property
    def drift_legend(self) -> str:
        """The sentence on the drift column. Empty without that column."""
        if not self.curves.drifts:
            return ""
        start = ", after the shared first chunk" if find_shared_seconds(self.curves.results) else ""
        return f"CLIP drift: the last of a video's {self.drift_windows} minus the first{start}."

    @property
    def finding_legend(self) -> list[str]:
        """A sentence on each fault that a row names, and one on which faults are named. Empty if no row has one."""
        findings = [finding for row in self.rows for finding in row.table_1_findings]
        meanings = [*dict.fromkeys(finding.meaning for finding in findings if finding.meaning)]
        if not meanings:
            return []
        caveat = "; the checks are untested on toys" if any(model.is_toy for model in self.models) else ""
        return [*meanings, f"Only faults of most videos are listed{caveat}."]

    @property
    def shows_video_counts(self) -> bool:
        """True if a model lacks videos, or if the models differ in their numbers of videos."""
        return any(model.lacks_videos for model in self.models) or len({model.ok for model in self.models}) > 1


def build_table_1(
    results: Results,
    scorecard: Scorecard,
    paper_metrics: Sequence[MetricInfo],
    comparisons: pd.DataFrame,
    highlight: str = "",
) -> Table1:
    """Return Table 1, given the scorecard with its rows, the columns MAWE, SCuts and CLIP, and the paired tests."""
    columns = tuple(map(with_display_title, scorecard.columns))
    paper_columns = tuple(map(with_display_title, paper_metrics))

    models = [row.model for row in scorecard.rows]
    places = [select_competitors(models, column, comparisons) for column in paper_columns]
    models = [mark_places(model, places) for model in models]
    rows = tuple(replace(row, model=model) for row, model in zip(scorecard.rows, models, strict=True))
    main_rows = tuple(row for row in rows if not row.model.is_below_rule) or rows

    printed_rows = [replace(row, model=round_as_printed(row.model, paper_columns)) for row in rows]
    baseline_wins = find_baseline_wins(printed_rows, columns, comparisons)

    is_toy = bool(describe_toys(models, scorecard.columns, results.records))
    scope = describe_scope(results)
    if any(model.is_toy and model.ok for model in models):
        scope = f"toy models, {scope}"
    elif is_toy:
        scope = f"toy metrics, {scope}"

    return Table1(
        scope=scope,
        is_toy=is_toy,
        columns=columns,
        paper_columns=paper_columns,
        main_rows=main_rows,
        reference_rows=rows[len(main_rows) :],
        answer=qualify_if_unfinished(write_answer(rows, places, results), models, results),
        baseline_wins=baseline_wins,
        curves=StabilityCurves(results, models, highlight),
    )
