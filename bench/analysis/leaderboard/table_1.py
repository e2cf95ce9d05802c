"""The content of Table 1 for generated videos. The terminal, the page and the LaTeX file only lay it out."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.stability_curves import find_shared_seconds, list_drift_curves
from bench.analysis.ranking.rows import TableRow
from bench.analysis.scorecard.card import ScorecardRow
from bench.analysis.scorecard.verdict import describe_scope
from bench.analysis.sentences.scope import describe_toys
from bench.analysis.titles import with_display_title
from metrics.api import MetricInfo


@dataclass(frozen=True)
class Table1:
    """StreamingT2V's Table 1 for the models of a report. The marks are those of `TableRow.marks`.

    Attributes:
        scope: The kind of models, the number of prompts and the duration, such as
            "toy models, 50 prompts, 24 s".
        is_toy: Whether a model or a metric uses toy weights.
        columns: MAWE, SCuts and CLIP, or the columns that the user chose.
        main_rows: The paper's models in its order, followed by the user's.
        reference_rows: The rows under the rule: variants, trivial baselines and the ground truth.
        drift_curves: The CLIP curve after the shared first chunk, by method. A very short video has none.
        has_shared_chunk: Whether some models continue a shared first chunk.
    """

    scope: str
    is_toy: bool
    columns: tuple[MetricInfo, ...]
    main_rows: tuple[ScorecardRow, ...]
    reference_rows: tuple[ScorecardRow, ...]
    drift_curves: Mapping[str, tuple[float, ...]]
    has_shared_chunk: bool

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
    def drift_legend(self) -> str:
        """The sentence on the drift column. Empty without that column."""
        if not self.drift_curves:
            return ""
        start = ", after the shared first chunk" if self.has_shared_chunk else ""
        return f"CLIP drift: last time window minus the first{start}."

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


def build_table_1(report: Report) -> Table1:
    """Return Table 1 of a report for which `Report.has_table_1` is true."""
    scorecard = report.scorecard
    models = [row for row in scorecard.rows if not row.model.is_below_rule]
    main_rows = tuple(models) or scorecard.rows

    is_toy = bool(describe_toys(report.rows, scorecard.columns, report.results.records))
    scope = describe_scope(report.results)
    if any(row.is_toy and row.ok for row in report.rows):
        scope = f"toy models, {scope}"
    elif is_toy:
        scope = f"toy metrics, {scope}"

    return Table1(
        scope=scope,
        is_toy=is_toy,
        columns=tuple(map(with_display_title, scorecard.columns)),
        main_rows=main_rows,
        reference_rows=scorecard.rows[len(main_rows) :],
        drift_curves=list_drift_curves(report),
        has_shared_chunk=find_shared_seconds(report.results) > 0,
    )
