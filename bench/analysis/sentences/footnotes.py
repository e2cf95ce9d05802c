"""The notes under the results table, which explain its marks and qualify its numbers."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from pathlib import Path

import pandas as pd

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.dataframes.comparisons import has_too_few_prompts, name_test
from bench.analysis.inline_code import without_backticks
from bench.analysis.metric_names import is_mawe, is_survival_time
from bench.analysis.ranking.marks import is_better_mean
from bench.analysis.ranking.mismatches import settings_labels
from bench.analysis.ranking.rows import TableRow
from bench.analysis.sentences.caveats import MOTION_METRICS, WON_BY_FROZEN_VIDEOS
from bench.analysis.sentences.signs import LEGEND, LOWER_BOUND, NOT_COMPARED, OWN_START
from bench.analysis.stats.intervals import ENOUGH_CLUSTERS, MIN_CLUSTERS
from bench.analysis.temporal.windows import column_metric, column_reading
from bench.analysis.titles import display_title
from bench.store.external_videos import may_be_outdated, outdated_reason
from bench.store.records import Record
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from metrics.stability import STABLE_TIME

ENCODING_CUTS = "come from the encoding (keyframes or repeated frames)"

OUTLIERS = "A few videos dominate the mean"
"""The reason for a median. See `bench.analysis.stats.intervals.Summary.is_skewed`."""

MEDIAN_NOTE = f"{OUTLIERS} where a median is shown."

UNVERIFIED_CAUSE = (
    "an earlier release decoded held frames of animations and some uses of --rate differently, and the video files are "
    "not available to check"
)


class NoteKind(Enum):
    """The subject of a note. Code tests the kind of a note, never its wording."""

    OWN_START = auto()
    INTERVALS = auto()
    NO_INTERVALS = auto()
    MEDIAN = auto()
    LOWER_BOUND = auto()
    NOT_COMPARED = auto()
    TESTS = auto()
    OUTDATED_FRAMES = auto()
    FROZEN_WINNERS = auto()
    WHOLE_VIDEOS = auto()
    OTHER = auto()


@dataclass(frozen=True)
class Note:
    """A sentence or two under the table. Text between backticks is code.

    Attributes:
        kind: The subject of the note.
        text: The facts.
        advice: Further details, or what the user can do. The caption of a LaTeX table leaves this out.
        metrics: The metrics that it is about. A table that shows none of them omits it. Empty if it suits any table.
    """

    kind: NoteKind
    text: str
    advice: str = ""
    metrics: tuple[str, ...] = ()

    @property
    def full_text(self) -> str:
        """The facts, followed by the advice."""
        return f"{self.text} {self.advice}".rstrip()


def describe_intervals(rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]) -> str:
    """Describe the table's confidence intervals, with a warning if they are too narrow. Empty if it has none."""
    prompt_counts = []
    for row in rows:
        if any(score.low is not None for score in row.scores.values()):
            prompts = {record.prompt_key for record in records if record.method == row.method and record.status == "ok"}
            prompt_counts.append(len(prompts))
    if not prompt_counts:
        return ""
    reasons = []
    if min(prompt_counts) < ENOUGH_CLUSTERS:
        reasons.append(f"with {min(prompt_counts)} prompts")
    if shows_heavy_tailed_mawe(rows, columns):
        reasons.append("for MAWE, which varies widely between prompts")
    description = "95% bootstrap confidence intervals over prompts"
    return f"{description}, too narrow {join_words(reasons)}" if reasons else description


def shows_heavy_tailed_mawe(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> bool:
    """Return whether a table has a column of MAWE, and a ranked model whose MAWE has a heavy tail."""
    return any(map(is_mawe, columns)) and any(row.ranked and row.has_heavy_tailed_mawe for row in rows)


def explain_intervals(rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]) -> Note:
    """Return the note on a table's confidence intervals, or on why it has none."""
    if intervals := describe_intervals(rows, columns, records):
        return Note(NoteKind.INTERVALS, f"Brackets: {intervals}.")
    return Note(NoteKind.NO_INTERVALS, f"Confidence intervals need {MIN_CLUSTERS} prompts with different values.")


def write_footnotes(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame, records: Sequence[Record]
) -> Iterator[Note]:
    """Yield the notes under the table, in reading order."""
    rows = [replace(row, title=without_backticks(row.title)) for row in rows]
    scored = [column for column in columns if any(row.scores[column.name].n for row in rows)]
    yield from _explain_marks(rows, columns, records)
    if len(comparisons):
        yield describe_tests(comparisons)
    yield from _warn_of_frozen_winners(scored)
    yield from _explain_settings(rows, columns, records)
    yield from explain_flags(rows)


def select_notes(notes: Iterable[Note], columns: Sequence[MetricInfo]) -> Iterator[Note]:
    """Yield the notes for a table that shows only these columns."""
    shown = {column_metric(column.name) for column in columns}
    for note in notes:
        if note.kind is NoteKind.FROZEN_WINNERS:
            yield from _warn_of_frozen_winners(columns)
        elif not note.metrics or shown.intersection(note.metrics):
            yield note


def _explain_marks(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]
) -> Iterator[Note]:
    if any(row.own_start for row in rows):
        yield Note(NoteKind.OWN_START, LEGEND[OWN_START])

    yield explain_intervals(rows, columns, records)

    if any(score.is_skewed for row in rows for score in row.scores.values()):
        advice = "The two then differ by more than half of the mean."
        yield Note(NoteKind.MEDIAN, MEDIAN_NOTE, advice)

    if any(row.lower_bounds for row in rows):
        yield Note(NoteKind.LOWER_BOUND, LEGEND[LOWER_BOUND])

    excluded = [row.title for row in rows if _has_incomparable_mean(row)]
    if excluded:
        advice = f"The prompts, video formats or settings of {join_words(excluded)} differ."
        yield Note(NoteKind.NOT_COMPARED, LEGEND[NOT_COMPARED], advice)


def _has_incomparable_mean(row: TableRow) -> bool:
    return any(score.mean is not None and not row.is_compared_on(column) for column, score in row.scores.items())


def _explain_settings(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]
) -> Iterator[Note]:
    for column in columns:
        metric = column_metric(column.name)
        labels = settings_labels(records, metric)
        if len(labels) < 2:
            continue
        title = without_backticks(display_title(column))
        text = f"{title} was computed with {len(labels)} different settings ({' | '.join(labels)})"
        excluded = [row.title for row in rows if metric in row.incomparable]
        if excluded:
            text += f"; on it, {join_words(excluded)} {pluralize(len(excluded), 'is', 'are')} not compared"
        yield Note(NoteKind.OTHER, f"{text}.", metrics=(metric,))


def explain_flags(rows: Sequence[TableRow]) -> Iterator[Note]:
    """Yield one note for each distinct flag, with the models that have it."""
    flagged: dict[str, list[str]] = {}
    for row in rows:
        for flag in row.flags:
            flagged.setdefault(flag.sentence, []).append(row.title)
    for sentence, titles in flagged.items():
        if len(titles) == 1:
            subject = titles[0]
        elif len(titles) == len(rows) > 2:
            subject = "Every model"
        else:
            subject = f"{join_words(titles)}, each"
        yield Note(NoteKind.OTHER, f"{subject}: {sentence}")


def describe_tests(comparisons: pd.DataFrame) -> Note:
    """Return the note on the significance tests."""
    text = f"Significance: {name_test(comparisons)}."
    return Note(NoteKind.TESTS, text + _warn_of_few_prompts(comparisons))


def _warn_of_few_prompts(comparisons: pd.DataFrame) -> str:
    """Return a sentence to append, with a leading space, if there are too few prompts for a test. Otherwise ""."""
    if not has_too_few_prompts(comparisons):
        return ""
    per_pair = comparisons.groupby(["first", "second"])["prompts"].max()
    prompts = count_noun(per_pair.max(), "prompt")
    if per_pair.min() < per_pair.max():
        prompts = f"{per_pair.min()} to {per_pair.max()} shared prompts per pair of models"
    return f" With {prompts}, no difference can be significant."


def _warn_of_frozen_winners(columns: Sequence[MetricInfo]) -> Iterator[Note]:
    """Yield a warning about the columns on which a frozen video scores well."""
    affected = []
    showing_motion = []
    for column in columns:
        title = without_backticks(display_title(column))
        metric = column_metric(column.name)
        is_drift = column_reading(column.name) in DRIFTS
        if is_drift or metric in WON_BY_FROZEN_VIDEOS:
            affected.append(title)
        if not is_drift and metric in MOTION_METRICS:
            showing_motion.append(title)
    if not affected:
        return
    pronoun = pluralize(len(affected), "it", "them")
    motion = join_words(showing_motion) or "a measure of motion"
    text = f"A frozen video scores well on {join_words(affected)}: read {pronoun} beside {motion}."
    yield Note(NoteKind.FROZEN_WINNERS, text)


def name_encoding_cuts(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> list[str]:
    """Return a sentence on the models that get `ENCODING_SIGN`, for a table whose cells have no signs."""
    titles = [row.title for row in rows for column in columns if row.is_inflated_by_encoding(column.name)]
    return [f"Most cuts of {without_backticks(join_words(titles))} {ENCODING_CUTS}."] if titles else []


def explain_excused_degradation(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> list[str]:
    """Return a sentence if a table shows a time to failure that is longer than the stable time beside it."""
    times = {column.name for column in columns if is_survival_time(column)}
    if times != {TIME_TO_FAILURE.name, STABLE_TIME}:
        return []
    for row in rows:
        failure, stable = row.scores[TIME_TO_FAILURE.name].mean, row.scores[STABLE_TIME].mean
        if failure is not None and stable is not None and is_better_mean(TIME_TO_FAILURE, failure, stable):
            return ["Unlike the stable time, the time to failure excuses mild degradation that recovers."]
    return []


def describe_outdated_scores(records: Sequence[Record]) -> Iterator[Note]:
    """Yield a note for each reason why this release would decode external videos to other frames than were scored.

    Only the video file shows whether it is affected. If the file is unavailable, the scores "may be" outdated.
    """
    titles_by_finding: dict[tuple[str, str], list[str]] = {}
    for record in filter(may_be_outdated, records):
        path = Path(record.source)
        reason = outdated_reason(record, path) if path.is_absolute() else None  # A bundle stores only file names.
        if reason is None:
            finding = ("may be", UNVERIFIED_CAUSE)
        elif reason:
            finding = ("are", reason)
        else:
            continue
        titles_by_finding.setdefault(finding, []).append(without_backticks(record.title))
    for (verb, cause), titles in titles_by_finding.items():
        models = join_words(list(dict.fromkeys(titles)))
        text = f"The scores of {count_noun(len(titles), 'video')} of {models} {verb} outdated: {cause}."
        yield Note(NoteKind.OUTDATED_FRAMES, text, "Run the same `score` command again to update them.")
