"""The notes under the results table, which explain its marks and qualify its numbers."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

import pandas as pd

from bench._system.console import join_words
from bench.analysis.dataframes.comparisons import holm_family_size
from bench.analysis.inline_code import without_backticks
from bench.analysis.metric_names import STILLNESS
from bench.analysis.ranking.flags import settings_labels
from bench.analysis.ranking.rows import TableRow
from bench.analysis.sentences.caveats import MOTION_METRICS, WON_BY_FROZEN_VIDEOS
from bench.analysis.sentences.ranking import describe_tested_prompts, has_too_few_prompts
from bench.analysis.stats.intervals import ENOUGH_CLUSTERS, MIN_CLUSTERS
from bench.analysis.temporal.windows import column_metric, column_reading
from bench.analysis.titles import display_title
from bench.store.records import Record
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo

OWN_START = "†"
"""Marks a model that generates its own first frames."""

TIED = "≈"
"""Marks a score that does not differ significantly from the best score in its column."""

NOT_COMPARED = "≠"
"""Marks a score that cannot be compared with the scores of the other models."""

LOWER_BOUND = "≥"
"""Marks a mean stable time that includes videos which end before they degrade."""

MEDIAN_NOTE = "the median is shown where a few videos dominate the mean"
"""Explains the median beside some means. See `bench.analysis.stats.intervals.Summary.is_skewed`."""


class NoteKind(Enum):
    """The subject of a note. Code tests the kind of a note, never its wording."""

    OWN_START = auto()
    INTERVALS = auto()
    NO_INTERVALS = auto()
    MEDIAN = auto()
    LOWER_BOUND = auto()
    NOT_COMPARED = auto()
    TESTS = auto()
    STATIC_VIDEOS = auto()
    SETTINGS = auto()
    FLAG = auto()
    OUTDATED_FRAMES = auto()
    OTHER = auto()


@dataclass(frozen=True)
class Note:
    """A sentence or two under the table. Text between backticks is code.

    Attributes:
        kind: The subject of the note.
        text: The facts.
        advice: Further details, or what the user can do. The caption of a LaTeX table leaves this out.
    """

    kind: NoteKind
    text: str
    advice: str = ""

    @property
    def full_text(self) -> str:
        """The facts, followed by the advice."""
        return f"{self.text} {self.advice}".rstrip()


def describe_intervals(rows: Sequence[TableRow], records: Sequence[Record]) -> str:
    """Describe the table's confidence intervals, with a warning if there are few prompts. Empty if it has none."""
    bracketed = [row.method for row in rows if any(score.low is not None for score in row.scores.values())]
    prompts = [len({r.prompt_key for r in records if r.method == method and r.status == "ok"}) for method in bracketed]
    if not prompts:
        return ""
    narrow = f", too narrow with {min(prompts)} prompts" if min(prompts) < ENOUGH_CLUSTERS else ""
    return f"95% bootstrap confidence intervals over prompts{narrow}"


def write_footnotes(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame, records: Sequence[Record]
) -> Iterator[Note]:
    """Yield the notes under the table, in reading order."""
    rows = [replace(row, title=without_backticks(row.title)) for row in rows]
    scored = [column for column in columns if any(row.scores[column.name].n for row in rows)]
    yield from _explain_marks(rows, records)
    if len(comparisons):
        yield _explain_tests(comparisons)
    yield from (Note(NoteKind.STATIC_VIDEOS, text) for text in _warn_of_frozen_winners(scored))
    yield from _explain_settings(rows, columns, records)
    yield from _explain_flags(rows)


def _explain_marks(rows: Sequence[TableRow], records: Sequence[Record]) -> Iterator[Note]:
    if titles := [row.title for row in rows if row.own_start]:
        verb, auxiliary = ("makes its", "does") if len(titles) == 1 else ("make their", "do")
        text = f"{OWN_START} {join_words(titles)} {verb} own first frames and {auxiliary} not continue the shared ones."
        yield Note(NoteKind.OWN_START, text)
    if meaning := describe_intervals(rows, records):
        yield Note(NoteKind.INTERVALS, f"Brackets: {meaning}.")
    else:
        yield Note(NoteKind.NO_INTERVALS, f"Confidence intervals need {MIN_CLUSTERS} prompts with different values.")
    if any(score.is_skewed for row in rows for score in row.scores.values()):
        yield Note(
            NoteKind.MEDIAN, f"{MEDIAN_NOTE.capitalize()}.", "The two then differ by more than half of the mean."
        )
    if any(row.lower_bounds for row in rows):
        yield Note(NoteKind.LOWER_BOUND, f"{LOWER_BOUND}: a lower bound, because some videos end before they degrade.")
    if excluded := [
        row.title
        for row in rows
        if any(score.mean is not None and not row.is_compared_on(column) for column, score in row.scores.items())
    ]:
        reason = "their prompts, video formats or settings differ"
        text = f"{NOT_COMPARED}: not compared with the other models ({join_words(excluded)}): {reason}."
        yield Note(NoteKind.NOT_COMPARED, text)


def _explain_settings(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], records: Sequence[Record]
) -> Iterator[Note]:
    for column in columns:
        labels = settings_labels(records, column_metric(column.name))
        if len(labels) < 2:
            continue
        others = [row.title for row in rows if column_metric(column.name) in row.incomparable]
        verb = "is" if len(others) == 1 else "are"
        excluded = f"; on it, {join_words(others)} {verb} not compared" if others else ""
        title = without_backticks(display_title(column))
        text = f"{title} was computed with {len(labels)} different settings ({' | '.join(labels)}){excluded}."
        yield Note(NoteKind.SETTINGS, text)


def _explain_flags(rows: Sequence[TableRow]) -> Iterator[Note]:
    """Yield one note for each distinct flag, with the models that have it."""
    flagged: dict[str, list[str]] = {}
    for row in rows:
        for flag in row.flags:
            flagged.setdefault(flag.sentence, []).append(row.title)
    for sentence, titles in flagged.items():
        subject = titles[0] if len(titles) == 1 else f"{join_words(titles)}, each"
        if len(titles) == len(rows) > 2:
            subject = "Every model"
        yield Note(NoteKind.FLAG, f"{subject}: {sentence}")


def _explain_tests(comparisons: pd.DataFrame) -> Note:
    (tests, family) = holm_family_size(comparisons)
    corrected = f", Holm-corrected over the {tests} tested {family}" if tests > 1 else ""
    test = f"paired sign-flip test{corrected}"
    note = f"{TIED}: no significant difference from the best ({test})."
    if has_too_few_prompts(comparisons):
        note += f" With {describe_tested_prompts(comparisons)}, no difference can be significant."
    return Note(NoteKind.TESTS, note)


def _warn_of_frozen_winners(columns: Sequence[MetricInfo]) -> Iterator[str]:
    """Yield a warning about the columns on which a frozen video scores best."""
    drifts = [column for column in columns if column_reading(column.name) in DRIFTS]
    affected = [
        without_backticks(display_title(c))
        for c in columns
        if column_metric(c.name) in WON_BY_FROZEN_VIDEOS or c in drifts
    ]
    motion = [
        without_backticks(display_title(c))
        for c in columns
        if column_metric(c.name) in MOTION_METRICS and c not in drifts
    ]
    motion_titles = join_words(motion) or f"`{STILLNESS}`, which this table does not show"
    if affected:
        pronoun = "it" if len(affected) == 1 else "them"
        yield f"A frozen video scores best on {join_words(affected)}: read {pronoun} beside {motion_titles}."
