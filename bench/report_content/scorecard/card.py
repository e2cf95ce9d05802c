"""The content of a scorecard. `bench.reporting.tables.scorecard_table` turns it into a table."""

from collections.abc import Sequence
from dataclasses import dataclass

from bench.analysis.model_events.pooling import ModelEvent
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability_order import ModelStability
from bench.analysis.temporal.paired_qualities import MIN_SECONDS
from bench.report_content.scorecard.findings import Finding, list_findings, name_counted_event, select_for_table_1
from bench.report_content.scorecard.motion_comparison import compare_motion, compare_with_others
from bench.report_content.sentences.notes import Note
from bench.report_content.sentences.signs import LOWER_BOUND
from bench.store.records import Record
from metrics.api import MetricInfo

MAX_SHOWN_FINDINGS = 2

NO_VALUE = "–"


@dataclass(frozen=True)
class ScorecardRow:
    """One model.

    Attributes:
        model: Its row in the results table, with its title and its scores.
        stability: How long its videos last, or None if that was not scored.
        motion: Its motion as a multiple of the average model's on the same prompts, or None if that is unknown.
        findings: Its faults in a few words, the most important first.
        table_1_findings: The findings that Table 1 shows. See `select_for_table_1`.
        other_events: Its recurring events that are not among `findings`, which name only the most frequent one.
    """

    model: TableRow
    stability: ModelStability | None
    motion: float | None
    findings: tuple[str, ...]
    table_1_findings: tuple[Finding, ...] = ()
    other_events: tuple[str, ...] = ()

    @property
    def holds_up(self) -> bool:
        """True if every check passes and there is no finding. Only such a row can be shown in green."""
        return self.stability is not None and self.stability.holds_up and not self.findings

    @property
    def failed_text(self) -> str:
        """The failed videos, including the broken ones, and all videos, such as "2/13"."""
        return NO_VALUE if self.stability is None else f"{len(self.stability.onsets)}/{len(self.stability.videos)}"

    @property
    def time_text(self) -> str:
        """The mean time to failure, such as "≥ 54.6 s"."""
        if self.stability is None:
            return NO_VALUE
        return format_seconds(self.stability.restricted_mean.seconds, is_lower_bound=self.stability.is_censored)

    @property
    def motion_text(self) -> str:
        """The relative motion, such as "1.3×"."""
        return NO_VALUE if self.motion is None else f"{self.motion:.1f}×"

    @property
    def finding_text(self) -> str:
        """The main findings, such as "blur 9/13, stagnant 7/13, +1 more". Empty if there is none."""
        shown = list(self.findings[:MAX_SHOWN_FINDINGS])
        if num_omitted := len(self.all_findings) - len(shown):
            shown.append(f"+{num_omitted} more")
        return ", ".join(shown)

    @property
    def all_findings(self) -> tuple[str, ...]:
        """The findings, followed by the other events."""
        return (*self.findings, *self.other_events)

    @property
    def table_1_finding_text(self) -> str:
        """The findings in Table 1, such as "2 errors, jumps 31/48". Empty if there is none."""
        return ", ".join(finding.brief for finding in self.table_1_findings)


@dataclass(frozen=True)
class Scorecard:
    """The failures of each model, or its main scores, with a verdict. Text between backticks is code.

    Attributes:
        verdict: One sentence: which model is best, and whether that is significant. Empty beside Table 1, which has its
            own answer.
        columns: The metrics that the verdict is about. They replace the mean time to failure and the motion. Empty if
            the verdict is about the time to failure.
        rows: The models, in the order of every table and figure.
        notes: The notes on the verdict, the failures and the findings. Its table adds those on its columns.
    """

    verdict: str
    columns: tuple[MetricInfo, ...]
    rows: tuple[ScorecardRow, ...]
    notes: tuple[Note, ...]

    @property
    def shows_failures(self) -> bool:
        """True if the videos were checked for failures."""
        return any(row.stability is not None for row in self.rows)

    @property
    def shows_motion(self) -> bool:
        """True if the table has a column for the motion."""
        return not self.columns and any(row.motion is not None for row in self.rows)


def format_seconds(seconds: float, *, is_lower_bound: bool) -> str:
    """Format a mean time to failure. It is a lower bound if some videos end before they fail."""
    return f"{LOWER_BOUND} {seconds:.1f} s" if is_lower_bound else f"{seconds:.1f} s"


def build_rows(
    table: Sequence[TableRow], models: Sequence[ModelStability], events: Sequence[ModelEvent], records: Sequence[Record]
) -> tuple[ScorecardRow, ...]:
    """Return the row of every model, in the order of `table`."""
    stability = {model.row.method: model for model in models}
    ranked = {row.method for row in table if row.ranked}
    motion = compare_motion(records, ranked)
    # The flicker of an early collapse counts as motion, and must not make a sound model look slow.
    collapsing = [model for model in models if model.onsets and model.restricted_mean.seconds < MIN_SECONDS]
    rivals = ranked - {model.row.method for model in collapsing}
    rows = []
    for row in table:
        model = stability.get(row.method)
        own_events = [event for event in events if event.method == row.method]
        findings = list_findings(row, model, own_events, compare_with_others(motion, row.method, rivals))
        texts = tuple(finding.text for finding in findings)
        table_1_findings = tuple(select_for_table_1(row, model, findings, own_events))
        other_events = tuple(name for name in map(name_counted_event, own_events) if name not in texts)
        rows.append(ScorecardRow(row, model, motion.get(row.method), texts, table_1_findings, other_events))
    return tuple(rows)
