"""The one kind of note that accompanies a table."""

from collections.abc import Iterable
from dataclasses import dataclass
from itertools import zip_longest


@dataclass(frozen=True)
class Note:
    """A sentence or two on a table. Text between backticks is code.

    Attributes:
        text: The wording for the user, which may name files and commands.
        is_warning: Whether the numbers would be misread without it. Other notes need `--details`, or a click.
        caption: The wording for the readers of a paper. If it is empty, LaTeX has the note only as a comment.
        metrics: The metrics that it is about. A table that shows none of them omits it. Empty if it suits any table.
        is_scope: Whether it says what the means cover or come from. Such notes get their room in a caption first.
    """

    text: str
    is_warning: bool = False
    caption: str = ""
    metrics: tuple[str, ...] = ()
    is_scope: bool = False


def make_warnings(*texts: str, in_caption: bool = False) -> list[Note]:
    """Return a warning for each text that is not empty."""
    return [Note(text, is_warning=True, caption=text if in_caption else "") for text in texts if text]


def make_remarks(*texts: str, in_caption: bool = False, metrics: tuple[str, ...] = ()) -> list[Note]:
    """Return a note that is no warning for each text that is not empty."""
    return [Note(text, caption=text if in_caption else "", metrics=metrics) for text in texts if text]


def make_scope_notes(*texts: str, is_warning: bool = True) -> list[Note]:
    """Return a note on what the means cover for each text that is not empty."""
    return [Note(text, is_warning, caption=text, is_scope=True) for text in texts if text]


def order_notes(notes: Iterable[Note]) -> tuple[Note, ...]:
    """Return the warnings and then the other notes, with each text only once."""
    by_text: dict[str, Note] = {}
    for note in sorted(notes, key=lambda note: not note.is_warning):
        by_text.setdefault(note.text, note)
    return tuple(by_text.values())


def pair_warnings(texts: Iterable[str], captions: Iterable[str]) -> list[Note]:
    """Return warnings from their two wordings. Several warnings that differ only in their advice share one caption."""
    return [
        Note(text, is_warning=True, caption=caption) for text, caption in zip_longest(texts, captions, fillvalue="")
    ]
