r"""Break the lines of console output between words, because a terminal would break them inside a word.

A suggested command stays on one line if it fits. A longer one continues after a backslash, so that it can be pasted.

Example:
    >>> print(wrap_text("Weights are missing. Run `python -m bench fetch mawe clip seams`.", 30))
    Weights are missing. Run
    `python -m bench fetch mawe \
    clip seams`.
"""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import TextIO

from bench._system.portability import is_windows

MIN_WIDTH = 40
"""The width that is assumed for a narrower terminal."""

DEFAULT_SIZE = os.terminal_size((80, 24))

_CONTINUATION = " \\"

_PHRASE = re.compile(
    r"""
    (?P<gap> \ * )
    (?: (?P<command> \S*`(?:python|pip|hf|longvideo-bench)\ [^`]*`\S* | (?:python\ -m\ bench|longvideo-bench)\ [^`]*\Z )
      | \S*`[^`]*`\S*   # other inline code
      | [*+~†‡≠]\ [^\s`]+(?!\S)   # a sign of a legend, with its first word
      | \S+
    )
    """,
    re.VERBOSE,
)
"""The words that belong on one line, after the spaces before them. A command without backticks ends its line."""

_WORD = re.compile(r"( *)(\S+)")

_ARGUMENT = re.compile(r"""(?:'[^']*'|"[^"]*"|\S)+""")
"""A word of a command. A backslash does not continue a line inside quotes."""


def measure_terminal(stream: TextIO | None) -> os.terminal_size | None:
    """Return the size of the terminal behind a stream, or None for a pipe, a file or a closed stream."""
    try:
        if stream is None or not stream.isatty():
            return None
    except ValueError:
        return None
    size = DEFAULT_SIZE
    with suppress(OSError, ValueError):  # A wrapper of the stream may lack a file descriptor.
        size = os.get_terminal_size(stream.fileno())
    columns = _read_dimension("COLUMNS") or size.columns or DEFAULT_SIZE.columns
    return os.terminal_size((max(columns, MIN_WIDTH), _read_dimension("LINES") or size.lines or DEFAULT_SIZE.lines))


def _read_dimension(variable: str) -> int:
    value = os.environ.get(variable, "")
    return int(value) if value.isdecimal() else 0


def wrap_for(stream: TextIO | None, text: str) -> str:
    """Wrap a text if the stream is a terminal. Programs that read a pipe or a file get whole lines."""
    size = measure_terminal(stream)
    return text if size is None else wrap_text(text, size.columns)


def wrap_text(text: str, width: int, *, plain: bool = False) -> str:
    """Break each line that is too wide, and keep its indentation. A single word that is too wide stays whole.

    Args:
        text: One or more lines.
        width: The number of columns.
        plain: Whether to treat commands like other words, as in the cell of a table.
    """
    return "\n".join(wrapped for line in text.split("\n") for wrapped in _wrap_line(line, width, plain))


def _wrap_line(line: str, width: int, plain: bool) -> list[str]:
    if _measure(line) <= width:
        return [line]
    indent = line[: len(line) - len(line.lstrip(" "))]
    lines = [indent]
    content = line.strip(" ")
    for gap, piece in _WORD.findall(content) if plain else _split_line(content, width - len(indent)):
        first, *continued = piece.split("\n")
        if lines[-1] == indent:
            lines[-1] += first
        elif _measure(lines[-1] + gap + first) <= width:
            lines[-1] += gap + first
        else:
            lines.append(indent + first)
        lines += [indent + rest for rest in continued]
    return lines


def _split_line(line: str, room: int) -> Iterator[tuple[str, str]]:
    """Yield each piece that should stay together, with the spaces before it. A long command has line breaks."""
    for match in _PHRASE.finditer(line):
        phrase = match[0].lstrip(" ")
        if _measure(phrase) <= room:
            yield match["gap"], phrase
        elif match["command"]:
            yield match["gap"], _continue_command(phrase, room)
        else:
            yield from _WORD.findall(match[0])


def _continue_command(command: str, width: int) -> str:
    """Break a command with backslashes. cmd and PowerShell share no such character, so it stays whole on Windows."""
    if is_windows():
        return command
    first, *arguments = _ARGUMENT.findall(command)
    lines = [first]
    for argument in arguments:
        if _measure(f"{lines[-1]} {argument}{_CONTINUATION}") <= width:
            lines[-1] += f" {argument}"
        else:
            lines.append(argument)
    return f"{_CONTINUATION}\n".join(lines)


def _measure(text: str) -> int:
    """Return the number of columns that a text takes. Chinese characters take two."""
    if text.isascii():
        return len(text)
    from rich.cells import cell_len  # Imported late, for a fast `--help`.

    return cell_len(text)
