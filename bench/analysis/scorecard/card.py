"""The content of a scorecard. The terminal, the page and the README only lay it out."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from bench.analysis.model_events.pooling import ModelEvent
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import ModelStability
from bench.analysis.scorecard.findings import Finding, list_findings, name_counted_event, select_for_table_1
from bench.analysis.scorecard.motion import compare_motion, compare_with_others
from bench.analysis.sentences.signs import ENCODING_SIGN, LEGEND, LOWER_BOUND
from bench.analysis.temporal.paired_qualities import MIN_SECONDS
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.failures.time_to_failure import TIME_TO_FAILURE

MAX_NOTES = 3

MAX_SHOWN_FINDINGS = 2

NO_VALUE = "–"


@dataclass(frozen=True)
class ScorecardRow:
    """One model.

    Attributes:
        model: Its row in the results table, with its title and its scores.
        stability: How long its videos last, or None if that was not scored.
        motion: Its motion as a multiple of the average model's on the same prompts, or None if that is unknown.
        findings: What speaks against it, the most important finding first.
        brief_finding: The first finding with only its count, such as "jumps 9/50". Empty if there is none.
        table_1_findings: The findings that Table 1 shows. See `select_for_table_1`.
        other_events: Its recurring events that are not among `findings`, which name only the most frequent one.
    """

    model: TableRow
    stability: ModelStability | None
    motion: float | None
    findings: tuple[str, ...]
    brief_finding: str
    table_1_findings: tuple[Finding, ...] = ()
    other_events: tuple[str, ...] = ()

    @property
    def holds_up(self) -> bool:
        """True if every check passes and there is no finding. Only such a row can be shown in green."""
        return self.stability is not None and self.stability.holds_up and not self.findings

    @property
    def leads(self) -> bool:
        """True if the model has or shares a significant lead in the time to failure."""
        return TIME_TO_FAILURE.name in self.model.leads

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
        return self.format_findings(MAX_SHOWN_FINDINGS)

    @property
    def all_findings(self) -> tuple[str, ...]:
        """The findings, followed by the other events."""
        return (*self.findings, *self.other_events)

    def format_findings(self, limit: int) -> str:
        """Return the first findings, and the number of those that are left out."""
        shown = list(self.findings[:limit])
        if num_omitted := len(self.all_findings) - len(shown):
            shown.append(f"+{num_omitted} more")
        return ", ".join(shown)

    @property
    def table_1_finding_text(self) -> str:
        """The findings in Table 1, such as "2 errors, jumps 31/48". Empty if there is none."""
        return ", ".join(finding.brief for finding in self.table_1_findings)


@dataclass(frozen=True)
class Scorecard:
    """The answer of a report. Text between backticks is code.

    Attributes:
        verdict: One sentence: which model is best, and whether that is significant. Empty if Table 1 compares several
            models, because that table has its own answer.
        columns: The metrics that the verdict is about, such as those of Table 1. They replace the mean time to failure
            and the motion. Empty if the verdict is about the time to failure.
        rows: The models, in the order of every table and figure.
        all_notes: Warnings and remarks, the most important first.
        warnings: The caveats that must accompany the rows, except the one on toy weights.
        qualifications: The notes on how far the verdict can be trusted, and on what the columns cover.
        notes_on_checks: The notes on the checks for failures.
        notes_on_events: The notes on the events that no row names.
        reviewed_rows: The failures and the time of each model in a blind review, by method. Empty without one.
        review_sentences: The result of that review, and its agreement with the automatic checks.
        brief_review: These sentences in one short line, for a full screen.
        formula_legend: The sentence on the formula of the dynamic degree, if it is a column.
        minor_notes: The notes that `score` leaves to `--details`.
    """

    verdict: str
    columns: tuple[MetricInfo, ...]
    rows: tuple[ScorecardRow, ...]
    all_notes: tuple[str, ...]
    warnings: tuple[str, ...] = ()
    qualifications: tuple[str, ...] = ()
    notes_on_checks: tuple[str, ...] = ()
    notes_on_events: tuple[str, ...] = ()
    reviewed_rows: Mapping[str, ScorecardRow] = field(default_factory=dict)
    review_sentences: tuple[str, ...] = ()
    brief_review: str = ""
    formula_legend: str = ""
    minor_notes: tuple[str, ...] = ()

    @property
    def num_required_notes(self) -> int:
        """The number of notes up to the last warning. No output leaves these out."""
        return max((count for count, note in enumerate(self.all_notes, 1) if note in self.warnings), default=0)

    @property
    def notes(self) -> tuple[str, ...]:
        """The notes that follow the rows."""
        return self.all_notes[: max(MAX_NOTES, self.num_required_notes)]

    @property
    def further_notes(self) -> tuple[str, ...]:
        """The notes that are one step away."""
        return self.all_notes[len(self.notes) :]

    @property
    def shows_failures(self) -> bool:
        """True if the videos were checked for failures."""
        return any(row.stability is not None for row in self.rows)

    @property
    def shows_motion(self) -> bool:
        """True if the table has a column for the motion."""
        return not self.columns and any(row.motion is not None for row in self.rows)

    def shows_all(self, metrics: Collection[str]) -> bool:
        """Return whether the table has a column for each of these metrics."""
        shown = {column.name for column in self.columns} or {TIME_TO_FAILURE.name}
        return shown.issuperset(metrics)

    @property
    def motion_reference(self) -> str:
        """The name of what moves 1×. The average leaves out the models that are not ranked."""
        is_everyone_ranked = all(row.model.ranked for row in self.rows if row.motion is not None)
        return "the average model" if is_everyone_ranked else "the average ranked model"

    @property
    def legend(self) -> str:
        """One line on the signs in the table. Empty if it has none."""
        timed_rows = [*self.reviewed_rows.values(), *(() if self.columns else self.rows)]
        has_bound = any(LOWER_BOUND in row.time_text for row in timed_rows)
        motion_reference = self.motion_reference if self.shows_motion else ""
        sentences = [write_legend(has_bound=has_bound, motion_reference=motion_reference), self.formula_legend]
        if any(row.model.is_inflated_by_encoding(column.name) for row in self.rows for column in self.columns):
            sentences.append(LEGEND[ENCODING_SIGN])
        return " ".join(filter(None, sentences))


def write_legend(*, has_bound: bool, motion_reference: str) -> str:
    """Explain the signs of a scorecard. `motion_reference` names what moves 1×, and is empty if no motion is shown."""
    entries = []
    if has_bound:
        entries.append(LEGEND[LOWER_BOUND])
    if motion_reference:
        entries.append(f"Motion: 1× is {motion_reference}.")
    return " ".join(entries)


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
        brief_finding = findings[0].brief if findings else ""
        table_1_findings = tuple(select_for_table_1(row, model, findings))
        other_events = tuple(name for name in map(name_counted_event, own_events) if name not in texts)
        rows.append(
            ScorecardRow(row, model, motion.get(row.method), texts, brief_finding, table_1_findings, other_events)
        )
    return tuple(rows)
