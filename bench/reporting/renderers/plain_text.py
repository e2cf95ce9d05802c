"""Print tables on a terminal. A pipe or a file gets the same text, without wrapping."""

import textwrap
from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import NamedTuple

import numpy as np
from rich.cells import cell_len, chop_cells, set_cell_size

from bench._system.console import escape_lines, escape_text
from bench._system.wrapping import wrap_text
from bench.report_content.sentences.signs import LOWER_BOUND
from bench.reporting.tables.table import ARROWS, Cell, Column, Row, Table
from bench.reporting.terminal.screen import COLUMN_GAP, PIPE, Screen, TextTable

MARKS = {"best": "*", "second": "+", "": ""}

BLOCKS = "▁▂▃▄▅▆▇█"
CURVE_WIDTH = 5

RULE = "─"
MIN_RULE_WIDTH = 40

MIN_TEXT_WIDTH = 18
"""A column of names or words is not wrapped more narrowly than this."""


class _TextColumn(NamedTuple):
    """The lines of a column's header and of each of its cells."""

    header: list[str]
    cells: list[list[str]]
    is_text: bool

    @property
    def width(self) -> int:
        return max(cell_len(line) for lines in (self.header, *self.cells) for line in lines)


def to_text(tables: Sequence[Table], screen: Screen = PIPE) -> str:
    """Return tables with their answers, legends and warnings, and with all notes if the screen asks for details.

    A sentence appears only once, even if several tables or notes have it.
    """
    printed = [""]

    def select_new(sentences: Sequence[str]) -> list[str]:
        start = len(printed)
        for sentence in sentences:
            if not any(sentence in earlier for earlier in printed):
                printed.append(sentence)
        return printed[start:]

    paragraphs = []
    for table in tables:
        marks = table.explain_marks(f"{MARKS['best']} {{}}", f"{MARKS['second']} {{}}")
        answer = select_new([table.answer])
        legend = " ".join(select_new([marks, *table.legend]))
        notes = select_new([*table.warnings, *(table.remarks if screen.details else ())])
        below = "\n".join(filter(None, [*answer, legend, *notes]))
        paragraphs += [screen.wrap(escape_lines(table.title)), _format_rows(table, screen.width)]
        paragraphs.append(screen.wrap(escape_lines(below)))
    return "\n\n".join(filter(None, paragraphs))


def format_plain_rows(rows: TextTable, screen: Screen) -> str:
    """Return a header and rows of plain text, without a title or notes."""
    header, *body = rows
    columns = [Column(title, is_text=True) for title in header]
    table = Table("", "", columns, {"": [Row("", list(map(Cell, texts))) for texts in body]})
    return _format_rows(table, screen.width)


def draw_curve(heights: Sequence[float]) -> str:
    """Draw heights from 0 to 1 with block characters.

    Example:
        >>> draw_curve([1.0, 0.0])
        '█▆▅▃▁'
    """
    resampled = np.interp(np.linspace(0, len(heights) - 1, CURVE_WIDTH), np.arange(len(heights)), heights)
    return "".join(BLOCKS[round(height * (len(BLOCKS) - 1))] for height in resampled)


def _format_rows(table: Table, width: int | None) -> str:
    """Return the header and the rows. The columns that do not fit continue in a further table."""
    columns = [
        _format_column(column, [row.cells[position] for row in table.rows])
        for position, column in enumerate(table.columns)
    ]
    if width is None:
        return "\n".join(_list_lines(table, columns))

    if _measure(columns) > width:
        columns = [_wrap_header(column) for column in columns]
    narrowed = _wrap_words(columns, width)
    if _measure(narrowed) > width:
        narrowed = [_wrap_cells(column, width // 2 - COLUMN_GAP) if column.is_text else column for column in columns]

    names, *others = narrowed
    parts = [[names]]
    for column in others:
        if len(parts[-1]) > 1 and _measure([*parts[-1], column]) > width:
            parts.append([names])
        parts[-1].append(column)
    return "\n\n".join("\n".join(_list_lines(table, part)) for part in parts)


def _format_column(column: Column, cells: Sequence[Cell]) -> _TextColumn:
    """Return a column in which the digits line up, whatever precedes or follows them."""
    header = [escape_text(column.header)]
    if column.is_text:
        texts = [" ".join(filter(None, (cell.text, cell.signs, cell.small_print))) for cell in cells]
        return _TextColumn(header, [[escape_text(text)] for text in texts], is_text=True)

    curves = _align([f"{draw_curve(cell.curve)} " if cell.curve else "" for cell in cells])
    numbers = [f"{LOWER_BOUND} {cell.text}" if cell.is_lower_bound else cell.text for cell in cells]
    signs = _align([MARKS[cell.mark] + cell.signs for cell in cells])
    small_print = _align([f" {cell.small_print}" if cell.small_print else "" for cell in cells])
    parts = zip(curves, _align(numbers, right=True), signs, small_print, strict=True)
    return _TextColumn(header, [["".join(part)] for part in parts], is_text=False)


def _align(texts: Sequence[str], *, right: bool = False) -> list[str]:
    escaped = [escape_text(text) for text in texts]
    width = max(map(cell_len, escaped), default=0)
    return [_pad(text, width, right=right) for text in escaped]


def _pad(text: str, width: int, *, right: bool) -> str:
    return " " * (width - cell_len(text)) + text if right else set_cell_size(text, width)


def _measure(columns: Sequence[_TextColumn]) -> int:
    return sum(column.width for column in columns) + COLUMN_GAP * (len(columns) - 1)


def _wrap_header(column: _TextColumn) -> _TextColumn:
    """Wrap a header to the width of the cells or of its longest word. An arrow stays with the last word."""
    (header,) = column.header
    title = header.rstrip(" " + "".join(ARROWS.values()))
    width = max(1, *map(len, title.split()), *(cell_len(line) for (line,) in column.cells))
    *lines, last = textwrap.wrap(title, width) or [""]
    return column._replace(header=[*lines, last + header[len(title) :]])


def _wrap_words(columns: Sequence[_TextColumn], width: int) -> list[_TextColumn]:
    """Narrow the columns of words, starting with the last, until the table fits or none can be narrowed."""
    narrowed = list(columns)
    for position, column in reversed(list(enumerate(columns))):
        excess = _measure(narrowed) - width
        if column.is_text and excess > 0:
            narrowed[position] = _wrap_cells(column, max(MIN_TEXT_WIDTH, column.width - excess))
    return narrowed


def _wrap_cells(column: _TextColumn, width: int) -> _TextColumn:
    """Continue long cells on indented lines. Shortening a name could hide the value of a setting."""
    cells = []
    for (text,) in column.cells:
        lines = [text]
        if cell_len(text) > width:
            wrapped = wrap_text(text, width - 1, plain=True).split("\n")
            lines = [piece for line in wrapped for piece in chop_cells(line, width - 1)]
        cells.append([lines[0], *(f" {line}" for line in lines[1:])])
    return column._replace(cells=cells)


def _list_lines(table: Table, columns: Sequence[_TextColumn]) -> Iterator[str]:
    widths = [column.width for column in columns]

    def join(cells: Sequence[Sequence[str]]) -> Iterator[str]:
        for texts in zip_longest(*cells, fillvalue=""):
            triples = zip(texts, widths, columns, strict=True)
            padded = [_pad(text, width, right=not column.is_text) for text, width, column in triples]
            yield (" " * COLUMN_GAP).join(padded).rstrip()

    yield from join([column.header for column in columns])
    rows = zip(*(column.cells for column in columns), strict=True)
    for heading, members in table.groups.items():
        if heading:
            yield wrap_text(f"{RULE * 2} {escape_text(heading)} {RULE}", max(_measure(columns), MIN_RULE_WIDTH)).ljust(
                _measure(columns), RULE
            )
        for _ in members:
            yield from join(next(rows))
