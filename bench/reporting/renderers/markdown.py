r"""Print tables as GitHub's Markdown.

Example:
    >>> escape_markdown("a_b | c")
    'a\\_b \\| c'
"""

from collections.abc import Iterable

from bench._system.console import escape_text, to_one_line
from bench.analysis.inline_code import split_code
from bench.report_content.sentences.signs import LOWER_BOUND
from bench.reporting.tables.table import Cell, Column, Table

MARKS = {"best": "**{}**", "second": "<ins>{}</ins>", "": "{}"}

_ESCAPES = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;"} | {char: f"\\{char}" for char in "\\|*_`[]$~"})


def to_markdown(table: Table, heading_level: int = 1) -> str:
    """Return a table with its title, answer, legend and notes. The notes that are no warnings are folded."""
    marks = table.explain_marks(MARKS["best"], MARKS["second"])
    paragraphs = [
        f"{'#' * heading_level} {escape_markdown(table.title)}" if table.title else "",
        escape_markdown(table.caption),
        escape_markdown(table.answer),
        "\n".join(_list_lines(table)),
        " ".join(filter(None, [marks, *map(escape_markdown, table.legend)])),
        _format_list(table.warnings),
    ]
    if table.remarks:
        paragraphs += ["<details><summary>More notes</summary>", _format_list(table.remarks), "</details>"]
    return "\n\n".join(filter(None, paragraphs)) + "\n"


def escape_markdown(text: str) -> str:
    """Escape untrusted text so that Markdown displays it literally, on one line."""
    return escape_text(" ".join(text.splitlines())).translate(_ESCAPES)


def format_markdown_note(note: str) -> str:
    """Escape a note, and keep its backtick spans as inline code."""
    return "".join(f"`{to_one_line(text)}`" if is_code else escape_markdown(text) for text, is_code in split_code(note))


def _format_list(notes: Iterable[str]) -> str:
    return "\n".join(f"- {format_markdown_note(note)}" for note in notes)


def _list_lines(table: Table) -> Iterable[str]:
    yield _join(map(_format_header, table.columns))
    yield _join("---" if column.is_text else "---:" for column in table.columns)
    for heading, rows in table.groups.items():
        if heading:
            yield f"| *{escape_markdown(heading)}* |" + " |" * (len(table.columns) - 1)
        for row in rows:
            name, *cells = map(_format_cell, row.cells, table.columns, strict=True)
            yield _join([f"**{name}**" if row.key == table.highlight else name, *cells])


def _join(cells: Iterable[str]) -> str:
    return f"| {' | '.join(cells)} |"


def _format_header(column: Column) -> str:
    has_parentheses = column.unit.startswith("(") and column.unit.endswith(")")
    unit = column.unit if has_parentheses else f"({column.unit})"
    header = f"{column.group}: {column.header}" if column.group else column.header
    return escape_markdown(f"{header} {unit}" if column.unit else header)


def _format_cell(cell: Cell, column: Column) -> str:
    gap = " " if column.is_text and cell.signs else ""
    text = MARKS[cell.mark].format(escape_markdown(cell.text)) + gap + cell.signs
    small_print = escape_markdown(" ".join(cell.details))
    return " ".join(filter(None, (LOWER_BOUND if cell.is_lower_bound else "", text, cell.interval, small_print)))
