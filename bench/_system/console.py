r"""Console output: escaping of untrusted text, plurals and lists in sentences, and the `bench` logger.

Notes and warnings go through `logging.getLogger("bench")`. While that logger has no handler of its own, they are
printed to standard error. Add a handler to route them elsewhere, or raise the logger's level to mute them. On a
terminal, all output is wrapped between words.

Example:
    >>> print(escape_text("caf\udce9\x1b.mp4"))
    caf\udce9\x1b.mp4
"""

import contextlib
import logging
import sys
import unicodedata
from collections.abc import Iterable, Iterator, Sequence

import click

from bench._system.wrapping import wrap_for

LOGGER_NAME = "bench"

WARNING_PREFIX = "warning:"
"""The tag at the start of a message that selects the level WARNING. Other messages have the level INFO."""

_JOINERS = "\u200c\u200d"
"""Zero-width characters that emoji and Persian and Indic words need."""


def escape_text(text: str) -> str:
    """Escape line breaks and other unprintable characters as in a Python string literal."""
    if text.isprintable():
        return text
    return "".join(char if char.isprintable() or char in _JOINERS else ascii(char)[1:-1] for char in text)


def escape_lines(text: str) -> str:
    r"""Escape each line of a text, so that untrusted input cannot move the cursor or change the terminal's colors.

    Example:
        >>> print(escape_lines("best: \x1b[31mOurs\nsecond: SVD"))
        best: \x1b[31mOurs
        second: SVD
    """
    return "\n".join(map(escape_text, text.split("\n")))


def escape_surrogates(text: str) -> str:
    """Escape the bytes of a file name that the locale could not decode. DataFrames and UTF-8 files reject them."""
    return text.encode(errors="backslashreplace").decode()


def to_one_line(text: str) -> str:
    r"""Format a name for tables, figures and files: collapse whitespace and escape unprintable characters.

    Example:
        >>> to_one_line(" Ours\n(24 fps)\u2029\x1b[1m")
        'Ours (24 fps) \\x1b[1m'
    """
    return escape_text(normalize_nfc(" ".join(text.split())))


def normalize_nfc(text: str) -> str:
    """Return the Unicode NFC form of a string. macOS stores "é" in file names as two code points."""
    return unicodedata.normalize("NFC", text)


def split_commas(text: str) -> list[str]:
    """Split a comma-separated option value such as "mawe, clip", and drop empty items."""
    return [word.strip() for word in text.split(",") if word.strip()]


def pluralize(count: int, noun: str, plural: str = "") -> str:
    """Return the form of a noun that goes with a count. `plural` gives a form that does not just append "s".

    Example:
        >>> pluralize(1, "prompt"), pluralize(0, "prompt"), pluralize(2, "metric is", "metrics are")
        ('prompt', 'prompts', 'metrics are')
    """
    if count == 1:
        return noun
    return plural or f"{noun}s"


def count_noun(count: int, noun: str, plural: str = "") -> str:
    """Return a count followed by the matching form of a noun.

    Example:
        >>> count_noun(1, "video"), count_noun(3, "video"), count_noun(2, "switch", "switches")
        ('1 video', '3 videos', '2 switches')
    """
    return f"{count} {pluralize(count, noun, plural)}"


def join_words(words: Sequence[str], last: str = "and", *, most: int | None = None, rest: str = "more") -> str:
    """Join words as in an English sentence.

    Args:
        words: The items of the list.
        last: The conjunction before the last item.
        most: If given, list only this many items, and count the others.
        rest: The text after the count of the omitted items.

    Example:
        >>> join_words(["SVD", "SEINE", "OpenSora"])
        'SVD, SEINE and OpenSora'
        >>> join_words(["SVD", "SEINE", "OpenSora", "Wan"], most=2, rest="more models")
        'SVD, SEINE and 2 more models'
    """
    if most is not None and len(words) > most:
        words = [*words[:most], f"{len(words) - most} {rest}"]
    if len(words) <= 1:
        return "".join(words)
    return f"{', '.join(words[:-1])} {last} {words[-1]}"


def abbreviate(words: Sequence[str], most: int = 5) -> str:
    """List names after a colon: like `join_words`, but a complete list has no conjunction.

    Example:
        >>> abbreviate(["a.mp4", "b.mp4"]), abbreviate(["a.mp4", "b.mp4", "c.mp4"], 2)
        ('a.mp4, b.mp4', 'a.mp4, b.mp4 and 1 more')
    """
    if len(words) <= most:
        return ", ".join(words)
    return join_words(words, most=most)


def stderr_is_terminal() -> bool:
    """Return whether standard error is an open terminal."""
    with contextlib.suppress(ValueError):
        return sys.stderr is not None and sys.stderr.isatty()
    return False


def log_message(line: str) -> None:
    """Log a note or a warning to the `bench` logger. See the module docstring for how to route or mute it."""
    level = logging.WARNING if line.startswith(WARNING_PREFIX) else logging.INFO
    logger = logging.getLogger(LOGGER_NAME)
    if logger.level == logging.NOTSET:
        logger.setLevel(logging.INFO)  # The level of the root logger, WARNING, would hide all notes.
    if logger.handlers:
        logger.log(level, "%s", escape_lines(line), stacklevel=2)
    elif logger.isEnabledFor(level):
        print_stderr(line)


@contextlib.contextmanager
def muted_messages() -> Iterator[None]:
    """Drop the notes and warnings that are logged inside the block, for example during a trial."""
    logger = logging.getLogger(LOGGER_NAME)
    was_disabled = logger.disabled
    logger.disabled = True
    try:
        yield
    finally:
        logger.disabled = was_disabled


def print_stderr(text: str) -> None:
    """Print to standard error. A closed stream is ignored, so that a lost terminal does not end a run."""
    # A spinner replaces the stream with a proxy that prints above it. Click would write past that proxy.
    proxy = sys.stderr if hasattr(sys.stderr, "rich_proxied_file") else None
    with contextlib.suppress(OSError, ValueError):
        click.echo(wrap_for(sys.stderr, escape_lines(text)), file=proxy, err=True)


def print_output(text: str) -> None:
    """Print the result of a command to standard output."""
    click.echo(wrap_for(sys.stdout, escape_lines(text)))


def track_progress[T](items: Iterable[T], title: str, total: int) -> Iterator[T]:
    """Yield `items`, and show a progress bar on standard error."""
    from rich.console import Console
    from rich.markup import escape
    from rich.progress import track

    yield from track(items, escape(title), total, console=Console(stderr=True))
