"""Warn about scores of external videos that an earlier release decoded to other frames than this release does."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

from bench._system.console import count_noun, join_words
from bench.analysis.inline_code import without_backticks
from bench.analysis.sentences.footnotes import Note, NoteKind
from bench.store.external_videos import may_be_outdated, outdated_reason
from bench.store.records import Record

UNVERIFIED_CAUSE = (
    "an earlier release decoded held frames of animations and some uses of --rate differently, and the video files are "
    "not available to check"
)


def describe_outdated_scores(records: Sequence[Record]) -> Iterator[Note]:
    """Yield a note for each reason why stored scores are outdated.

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
