r"""Print tables as LaTeX. The caption is for the paper's readers, and the comments above it are for its author.

Intervals and other details follow their row in small print:

    Ours       \textbf{52.34}   0.25
               [51.00, 53.00]   [0.10, 0.40]
               median 40.10
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import zip_longest

from bench.report_content.sentences.signs import LEGEND, LOWER_BOUND
from bench.reporting.renderers.caption import divide_sentences
from bench.reporting.renderers.tex_layout import SmallPrint, TexRow, TexTable
from bench.reporting.renderers.tex_source import escape_latex, render_tex_tables
from bench.reporting.tables.table import Cell, Citation, Column, Row, Table

MARKS = {"best": r"\textbf{{{}}}", "second": r"\underline{{{}}}", "": "{}"}


def to_latex(tables: Sequence[Table], label: str = "") -> str:
    """Return the source of some tables, with `label` appended to each label. One that is too wide is split."""
    return render_tex_tables([replace(_convert(table), label_suffix=f"-{label}" if label else "") for table in tables])


def _convert(table: Table) -> TexTable:
    names, *columns = table.columns
    groups = []
    for heading, rows in table.groups.items():
        groups.append((heading, [line for row in rows for line in _list_lines(row, table)]))

    sentences = divide_sentences(table)
    return TexTable(
        caption=_join_sentences(sentences.caption),
        headers=[column.header for column in columns],
        groups=groups,
        notes=sentences.comments,
        label=table.name,
        units=[column.unit for column in columns] if any(column.unit for column in columns) else (),
        legend=_write_legend(table, range(len(columns))),
        write_legend=partial(_write_legend, table),
        repeated_caption=_join_sentences(sentences.repeated),
        remarks=_join_sentences(sentences.below),
        attached=[index for index, column in enumerate(columns) if column.is_attached],
        column_groups=[column.group for column in columns] if any(column.group for column in columns) else (),
        first_header=names.header,
        alignments="".join("l" if column.is_text else "r" for column in columns),
    )


def _write_legend(table: Table, columns: Sequence[int]) -> str:
    """Return the legend of the names and of some other columns, which are counted from 0."""
    part = table.select_columns([0, *(1 + column for column in columns)])
    marks = part.explain_marks(MARKS["best"], MARKS["second"])
    return f"{marks} {' '.join(map(_format_legend, part.legend))}".strip()


def _join_sentences(sentences: Sequence[str]) -> str:
    return " ".join(_typeset(sentence.replace("`", "")) for sentence in sentences)


def _format_legend(sentence: str) -> str:
    """Escape a sentence, and keep a sign on the line of its explanation."""
    sign, _, explanation = sentence.partition(" ")
    return f"{escape_latex(sign)}~{_typeset(explanation)}" if sign in LEGEND else _typeset(sentence)


def _typeset(text: str) -> str:
    """Escape a text, with a minus sign instead of the hyphen before a number."""
    return escape_latex(re.sub(r"(?<![^\s\[])-(?=\d)", "−", text))


def _list_lines(row: Row, table: Table) -> Iterator[TexRow]:
    name, *cells = map(_format_cell, row.cells, table.columns, strict=True)
    yield [rf"\textbf{{{name}}}" if row.key == table.highlight else name, *cells]

    details = zip_longest(*(cell.details for cell in row.cells), fillvalue="")
    for texts in ([cell.interval for cell in row.cells], *details):
        if any(texts):
            yield SmallPrint(rf"{{\scriptsize {_typeset(text)}}}" if text else "" for text in texts)


def _cite(text: str, citation: Citation | None) -> str:
    """Escape a text, and insert its citation."""
    if citation is None:
        return escape_latex(text)
    title, rest = text[: citation.position], text[citation.position :]
    return rf"{escape_latex(title)}~\cite{{{','.join(citation.keys)}}}{escape_latex(rest)}"


def _format_cell(cell: Cell, column: Column) -> str:
    if column.is_text:
        return MARKS[cell.mark].format(_cite(f"{cell.text} {cell.signs}".rstrip(), cell.citation))

    bound = rf"{escape_latex(LOWER_BOUND)}\," if cell.is_lower_bound else ""
    # A sign takes no width, so that the digits align. In the table's own font, a raised one would be too small.
    signs = rf"\rlap{{\normalsize{escape_latex(cell.signs)}}}" if cell.signs else ""
    return bound + MARKS[cell.mark].format(_typeset(cell.text)) + signs
