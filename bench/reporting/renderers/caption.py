"""Divide the sentences around a paper's table among its caption, the lines below it, and comments for the author."""

import re
from collections.abc import Iterable
from typing import NamedTuple

from bench.reporting.tables.table import Table

MAX_CAPTION_WORDS = 60

REFERENCE_WORDS = 5
"""The words that a caption keeps free, so that the parts of a split table can refer to each other."""


class CaptionParts(NamedTuple):
    """The plain sentences around a table.

    Attributes:
        caption: What the means cover, one sentence on significance, and as many warnings as fit.
        repeated: The sentences of `caption` that every part of a split table needs.
        below: The other sentences for the paper's readers.
        comments: The verdicts and the notes that are not printed in these words.
    """

    caption: list[str]
    repeated: list[str]
    below: list[str]
    comments: list[str]


def split_sentences(text: str) -> list[str]:
    """Return the parts of a text that end with a period and a space. An abbreviation thus ends a part too."""
    return re.split(r"(?<=\.) ", text) if text else []


def divide_sentences(table: Table) -> CaptionParts:
    """Return the sentences around a table. No sentence for the readers is lost, however short the caption is."""
    description, *details = split_sentences(table.caption) or [f"{table.title}."]
    scope = [table.status, *(note.caption for note in table.notes if note.is_scope)]
    warnings = [note.caption for note in table.notes if note.is_warning]

    wanted = _list_distinct([description, *details, *scope, table.significance, *warnings])
    kept = {description}
    room = MAX_CAPTION_WORDS - REFERENCE_WORDS - len(description.split())
    for sentence in _list_distinct([*scope, *wanted]):  # The scope gets its room first.
        if sentence not in kept and len(sentence.split()) <= room:
            kept.add(sentence)
            room -= len(sentence.split())

    printed = _list_distinct([*wanted, *(note.caption for note in table.notes)])
    verdict = "" if table.answer in printed else table.answer
    return CaptionParts(
        caption=[sentence for sentence in wanted if sentence in kept],
        repeated=[sentence for sentence in _list_distinct([*scope, *warnings]) if sentence in kept],
        below=[sentence for sentence in printed if sentence not in kept],
        comments=_list_distinct([verdict, *(note.text for note in table.notes if note.text != note.caption)]),
    )


def _list_distinct(sentences: Iterable[str]) -> list[str]:
    return [sentence for sentence in dict.fromkeys(sentences) if sentence]
