"""Fit text and tables into the width of a terminal. Text for a pipe or a file is never wrapped, split or cut.

Example:
    >>> print(Screen(width=20).fit_table([("model", "status"), ("ours", "needs more memory")]))
    model
    ours
        status: needs
        more memory
"""

import sys
import textwrap
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import zip_longest

from rich.cells import cell_len, set_cell_size

from bench._system.console import escape_text
from bench._system.shortening import shorten_titles
from bench._system.wrapping import measure_terminal, wrap_text
from bench.reporting.terminal.text_table import format_text_table

TextTable = Sequence[tuple[str, ...]]
"""The header and the rows."""

COLUMN_GAP = 2

MIN_PROSE_WIDTH = 16
"""The narrowest column into which a cell of several words is wrapped."""

PARAGRAPH_WIDTH = 100

OVERFLOW_INDENT = "    "


@dataclass(frozen=True)
class Screen:
    """The terminal or pipe that receives a command's output.

    Attributes:
        width: The number of columns of the terminal, or None for a pipe or a file.
        details: Whether to print all tables and all notes.
    """

    width: int | None = None
    details: bool = True

    def wrap(self, text: str) -> str:
        """Break the lines of a text between words. Paths and options stay whole."""
        return text if self.width is None else wrap_text(text, self.width)

    def fill(self, text: str, first_indent: str, indent: str) -> str:
        """Wrap a paragraph with a hanging indent. Unlike `wrap`, this also limits the lines of a pipe."""
        width = min(self.width or PARAGRAPH_WIDTH, PARAGRAPH_WIDTH)
        wrapper = textwrap.TextWrapper(width, first_indent, indent, break_long_words=False, break_on_hyphens=False)
        return wrapper.fill(text)

    def fit_table(self, table: TextTable) -> str:
        """Align a table of words, which stays one table at any width. See `fit_rows`."""
        return "\n".join(self.fit_rows(table))

    def fit_rows(self, table: TextTable) -> list[str]:
        """Return the aligned text of each row, starting with the header. A row may take several lines.

        Wide cells are wrapped inside their columns. If the table is still too wide, its last columns move below their
        rows, as "header: cell".
        """
        if self.width is None:
            return format_text_table(table).split("\n")
        columns = [_shorten_words(column, self.width // 2) for column in zip(*table, strict=True)]
        header, *rows = zip(*columns, strict=True)
        widths = _choose_widths(columns, self.width)
        texts = [_format_wrapped_row(header, widths)]
        for row, whole_row in zip(rows, table[1:], strict=True):
            moved = list(zip(header, whole_row, strict=True))[len(widths) :]
            overflow = "; ".join(f"{title}: {escape_text(cell)}" for title, cell in moved if cell not in ("", "-"))
            lines = [_format_wrapped_row(row, widths)]
            if overflow:
                lines.append(self.wrap(OVERFLOW_INDENT + overflow))
            texts.append("\n".join(lines))
        return texts

    def fits(self, table: TextTable) -> bool:
        """Return whether a table fits with one line per row."""
        spare = self.count_spare_columns(table)
        return spare is None or spare + COLUMN_GAP >= 0

    def count_spare_columns(self, table: TextTable) -> int | None:
        """Return the width that a table leaves for one more column, or None if there is no limit."""
        if self.width is None:
            return None
        return self.width - sum(_measure(column) + COLUMN_GAP for column in zip(*table, strict=True))


PIPE = Screen()


def detect_screen(*, details: bool = True, stderr: bool = False) -> Screen:
    """Return the screen of standard output or error."""
    size = measure_terminal(sys.stderr if stderr else sys.stdout)
    return Screen(None if size is None else size.columns, details)


def shorten(text: str, width: int) -> str:
    """Replace the middle of a text by "…" if it is too wide. Names of models and files often differ only at the end."""
    text = escape_text(text)
    if cell_len(text) <= width:
        return text
    start = set_cell_size(text, width // 2)
    end = set_cell_size(text[::-1], width - width // 2 - 1)[::-1]
    return f"{start}…{end}"


def _shorten_words(cells: Sequence[str], width: int) -> tuple[str, ...]:
    """Shorten the long words of a column, so that different words stay different."""
    words = [*dict.fromkeys(word for cell in cells for word in cell.split(" "))]
    short_words = dict(zip(words, shorten_titles(words, width), strict=True))
    return tuple(" ".join(short_words[word] for word in cell.split(" ")) for cell in cells)


def _choose_widths(columns: Sequence[Sequence[str]], width: int) -> list[int]:
    """Return the widths of as many leading columns as fit. The widest columns are narrowed first."""
    widths: list[int] = []
    minimums: list[int] = []
    for column in columns:
        longest_word = _measure([word for cell in column for word in cell.split(" ")])
        minimum = max(longest_word, min(_measure(column), MIN_PROSE_WIDTH))
        if sum(minimums) + COLUMN_GAP * len(minimums) + minimum > width:
            break
        minimums.append(minimum)
        widths.append(min(_measure(column), width))
    while sum(widths) + COLUMN_GAP * (len(widths) - 1) > width:
        narrowable = [index for index, minimum in enumerate(minimums) if widths[index] > minimum]
        widths[max(narrowable, key=widths.__getitem__)] -= 1
    return widths


def _format_wrapped_row(row: Sequence[str], widths: Sequence[int]) -> str:
    """Return the lines of the leading cells of a row, each wrapped to the width of its column."""
    cells = [wrap_text(cell, width, plain=True).split("\n") for cell, width in zip(row, widths, strict=False)]
    lines = []
    for parts in zip_longest(*cells, fillvalue=""):
        padded = [set_cell_size(part, width) for part, width in zip(parts, widths, strict=True)]
        lines.append((" " * COLUMN_GAP).join(padded).rstrip())
    return "\n".join(lines)


def _measure(cells: Sequence[str]) -> int:
    return max(cell_len(escape_text(cell)) for cell in cells)
