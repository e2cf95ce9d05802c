r"""Makes text safe to print, and writes messages to standard error: file names are any bytes, a terminal may be gone.

Example:
    >>> print(printable("caf\udce9\x1b.mp4"))
    caf\udce9\x1b.mp4
"""

from __future__ import annotations

import contextlib
import sys
import unicodedata
from collections.abc import Sequence

import click

_JOINERS = "\u200c\u200d"
"""Invisible, and part of emoji and of Persian and Indic words."""


def escape_text(text: str) -> str:
    """Returns text on one line, with every character that cannot be shown escaped as Python does."""
    if text.isprintable():
        return text
    return "".join(char if char.isprintable() or char in _JOINERS else ascii(char)[1:-1] for char in text)


def escape_lines(text: str) -> str:
    r"""Returns a text of several lines for a terminal, where no text of others moves the cursor or changes colours.

    Example:
        >>> print(printable_lines("best: \x1b[31mOurs\nsecond: SVD"))
        best: \x1b[31mOurs
        second: SVD
    """
    return "\n".join(map(escape_text, text.split("\n")))


def to_one_line(text: str) -> str:
    r"""Returns a name for tables, figures and files: printable, with every run of white space as one blank.

    Example:
        >>> one_line(" Ours\n(24 fps)\u2029\x1b[1m")
        'Ours (24 fps) \\x1b[1m'
    """
    return escape_text(normalize_nfc(" ".join(text.split())))


def normalize_nfc(text: str) -> str:
    """Returns a text with every accent joined to its letter (Unicode's NFC): a Mac writes "é" as two characters."""
    return unicodedata.normalize("NFC", text)


def split_commas(text: str) -> list[str]:
    """Returns the words of an option such as "mawe, clip"."""
    return [word.strip() for word in text.split(",") if word.strip()]


def join_words(words: Sequence[str], last: str = "and") -> str:
    """Returns words as a list in a sentence, `last` before the last one.

    Example:
        >>> listed_words(["SVD", "SEINE", "OpenSora"])
        'SVD, SEINE and OpenSora'
    """
    return f" {last} ".join([", ".join(words[:-1]), words[-1]] if len(words) > 1 else words)


def abbreviate(words: Sequence[str], most: int = 5) -> str:
    """Returns the first words of a list, and how many more it has.

    Example:
        >>> some_of(["a.mp4", "b.mp4", "c.mp4"], 2)
        'a.mp4, b.mp4 and 1 more'
    """
    return ", ".join(words[:most]) + (f" and {len(words) - most} more" if len(words) > most else "")


def stderr_is_terminal() -> bool:
    """Returns whether standard error is a terminal; False if it is closed."""
    with contextlib.suppress(ValueError):
        return sys.stderr is not None and sys.stderr.isatty()
    return False


def log_message(line: str) -> None:
    """Writes a line to standard error; a closed stream does not end a run."""
    with contextlib.suppress(OSError, ValueError):
        click.echo(escape_lines(line), err=True)


def print_output(text: str) -> None:
    """Writes what a command was asked for to standard output."""
    click.echo(escape_lines(text))
