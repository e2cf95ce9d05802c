"""Fit text and tables into the width of a terminal. Text for a pipe or a file is never wrapped, split or cut.

Example:
    >>> print(Screen(width=20).format_table([("model", "precision", "recall"), ("ours", "0.9", "0.8")]))
    model  precision
    ours   0.9
    <BLANKLINE>
    model  recall
    ours   0.8
"""

from __future__ import annotations

import shutil
import sys
import textwrap
from collections.abc import Sequence
from dataclasses import dataclass

from rich.cells import cell_len, set_cell_size

from bench._system.console import escape_text
from bench.reporting.terminal.text_table import format_text_table

Table = Sequence[tuple[str, ...]]
"""The header and the rows."""

COLUMN_GAP = 2

MIN_WIDTH = 40


@dataclass(frozen=True)
class Screen:
    """The terminal or pipe that receives a command's output.

    Attributes:
        width: The number of columns of the terminal, or None for a pipe or a file.
        details: Whether the wide tables and all notes precede the scorecard.
        height: The number of lines of the terminal, or None for a pipe or a file.
    """

    width: int | None = None
    details: bool = True
    height: int | None = None

    def wrap(self, text: str) -> str:
        """Break the lines of a text between words. Paths and options stay whole."""
        if self.width is None:
            return text
        wrapper = textwrap.TextWrapper(self.width, break_long_words=False, break_on_hyphens=False)
        return "\n".join(wrapper.fill(line) for line in text.split("\n"))

    def format_table(self, table: Table) -> str:
        """Align a table. One that is too wide continues below, in further tables that repeat its first column."""
        if self.width is None:
            return format_text_table(table)
        names, *others = zip(*table, strict=True)
        names = _shorten_cells(names, self.width // 2)
        room = self.width - _measure(names)
        parts: list[list[Sequence[str]]] = [[]]
        for column in others:
            cells = _shorten_cells(column, room - COLUMN_GAP)
            if sum(COLUMN_GAP + _measure(kept) for kept in (*parts[-1], cells)) > room:
                parts.append([])
            parts[-1].append(cells)
        tables: list[str] = []
        for part in parts:
            header, *rows = zip(names, *part, strict=True)
            if tables:
                rows = [row for row in rows if any(row[1:])]
            if rows or not tables:
                tables.append(format_text_table([header, *rows]))
        return "\n\n".join(tables)

    def has_room(self, text: str, reserved_lines: int) -> bool:
        """Return whether a wrapped text and some further lines fit on the screen at once."""
        return self.height is None or len(text.splitlines()) + reserved_lines <= self.height

    def count_spare_columns(self, table: Table) -> int | None:
        """Return the width that a table leaves for one more column, or None if there is no limit."""
        if self.width is None:
            return None
        return self.width - sum(_measure(column) + COLUMN_GAP for column in zip(*table, strict=True))


PIPE = Screen()


def detect_screen(*, details: bool) -> Screen:
    """Return the screen of standard output. A pipe always gets the details, because programs may read them."""
    if sys.stdout is None or not sys.stdout.isatty():
        return PIPE
    size = shutil.get_terminal_size()
    return Screen(max(size.columns, MIN_WIDTH), details, size.lines)


def shorten(text: str, width: int) -> str:
    """Replace the middle of a text by "…" if it is too wide. Names of models and files often differ only at the end."""
    text = escape_text(text)
    if cell_len(text) <= width:
        return text
    start = set_cell_size(text, width // 2)
    end = set_cell_size(text[::-1], width - width // 2 - 1)[::-1]
    return f"{start}…{end}"


def _shorten_cells(cells: Sequence[str], width: int) -> tuple[str, ...]:
    return tuple(shorten(cell, width) for cell in cells)


def _measure(cells: Sequence[str]) -> int:
    return max(cell_len(escape_text(cell)) for cell in cells)
