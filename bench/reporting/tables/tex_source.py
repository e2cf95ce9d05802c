r"""Write tables as LaTeX source with booktabs. This module knows nothing about scores.

Example:
    >>> table = TexTable("Speed.", ["fps ↑"], [("", [[escape_latex("my_model"), "16"]])], is_plain=True)
    >>> print(render_tex_tables([table]))  # doctest: +ELLIPSIS
    % \usepackage...
    \begin{table}
    ...
    Method & fps $\uparrow$ \\
    \midrule
    my\_model & 16 \\
    ...
"""

import re
import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import zip_longest

from bench._system.console import escape_text, to_one_line
from bench.analysis.sentences.footnotes import ENCODING_SIGN, LOWER_BOUND, NOT_COMPARED, OWN_START, UNRANKED_SIGN
from bench.reporting.tables.formatting import FEWER_VIDEOS, HAS_MEDIAN

PREAMBLE = r"% \usepackage[T1]{fontenc} \usepackage{booktabs,graphicx,textcomp}"

HEADER_WIDTH, UNIT_WIDTH = 11, 15
"""Characters per line of a wrapped header and of a wrapped unit."""

COLUMN_CHARACTERS = 72
"""Characters of a plain table that fit into one column of a paper in Times, if it shrinks by a tenth."""

PLAIN_GAP = 1.5
"""The space between two columns of a plain table, in characters."""

_MARKUP_PATTERN = re.compile(r"\\[A-Za-z]+|[\\{}$]")
"""Commands and delimiters, which take no space in print."""

_LATEX_ESCAPES = str.maketrans(
    {
        "\\": r"\textbackslash{}",
        "&": r"\&",
        "%": r"\%",
        "$": r"\$",
        "#": r"\#",
        "_": r"\_",
        "[": "{[}",  # At the start of a row, [ and * would be parsed as arguments of the preceding \\.
        "*": "{*}",
        "{": r"\{",
        "}": r"\}",
        "~": r"\textasciitilde{}",
        "^": r"\textasciicircum{}",
        "`": r"\textasciigrave{}",
        "<": r"\textless{}",
        ">": r"\textgreater{}",
        "|": r"\textbar{}",
        "–": "--",
        "…": r"\ldots{}",
        "×": r"$\times$",
        OWN_START: r"\textdagger{}",
        UNRANKED_SIGN: r"\textdaggerdbl{}",
        LOWER_BOUND: r"$\geq$",
        NOT_COMPARED: r"$\neq$",
        FEWER_VIDEOS: r"\textsuperscript{\S}",
        ENCODING_SIGN: r"\textsuperscript{\P}",
        HAS_MEDIAN: r"\textsuperscript{m}",
        "²": r"\textsuperscript{2}",
        "↓": r"$\downarrow$",
        "↑": r"$\uparrow$",
    }
)

TexRow = Sequence[str]
"""The cells of a table row, as LaTeX source."""


class SmallPrint(tuple[str, ...]):
    """A table row that annotates the row above it, and is therefore set closer to it."""

    __slots__ = ()


@dataclass(frozen=True)
class TexTable:
    """A LaTeX table. It is scaled down if it is too wide.

    Attributes:
        caption: The caption, as LaTeX source.
        headers: The headers of all columns but the first, as plain text. They may have several lines.
        groups: The title and the rows of each group. An empty title is omitted.
        notes: Sentences to write as comments above the table.
        label: The label for references, without the prefix `tab:`.
        units: A second row of headers, as plain text. If there is one, long headers and units are wrapped.
        is_plain: Whether to set the table tightly, and in one column if it fits. Other tables span both columns.
        legend: The notes to print below the table, as LaTeX source.
    """

    caption: str
    headers: Sequence[str]
    groups: Sequence[tuple[str, Sequence[TexRow]]]
    notes: Sequence[str] = ()
    label: str = ""
    units: Sequence[str] = ()
    is_plain: bool = False
    legend: str = ""


def escape_latex(text: str) -> str:
    """Escape text so that LaTeX prints it literally."""
    return escape_text(text.replace("\n", " ")).translate(_LATEX_ESCAPES)


def render_tex_tables(tables: Sequence[TexTable]) -> str:
    """Render tables as LaTeX source."""
    sources = ["\n".join(_write_table(table)) for table in tables]
    return PREAMBLE + "\n" + "\n".join(f"{source}\n" for source in sources)


def _write_table(table: TexTable) -> Iterator[str]:
    """Yield the lines of a table's source."""
    fits_one_column = table.is_plain and _estimate_width(table) <= COLUMN_CHARACTERS
    if fits_one_column:
        environment, font, gap = "table", r"\footnotesize", "3pt"
    else:
        environment, font, gap = "table*", r"\small", "5pt"
    alignments = "l" + "r" * len(table.headers)
    for note in table.notes:
        yield f"% {to_one_line(note)}"
    yield rf"\begin{{{environment}}}"
    yield rf"\centering{font}\setlength{{\tabcolsep}}{{{gap}}}"
    yield rf"\caption{{{table.caption}}}"
    if table.label:
        yield rf"\label{{tab:{table.label}}}"
    yield r"\smallskip"
    yield r"\resizebox{\ifdim\width>\linewidth\linewidth\else\width\fi}{!}{%"
    yield rf"\begin{{tabular}}{{@{{}}{alignments}}}"
    yield r"\toprule"
    for cells in _list_header_rows(table):
        yield _write_row(cells)
    for title, rows in table.groups:
        yield r"\midrule"
        if title:
            heading = rf"\emph{{{escape_latex(title)}}}"
            yield _write_row([rf"\multicolumn{{{len(alignments)}}}{{@{{}}l}}{{{heading}}}"])
        for row, row_below in zip_longest(rows, rows[1:]):
            yield _write_row(row) + _choose_row_spacing(row, row_below)
    yield r"\bottomrule"
    yield r"\end{tabular}}"
    if table.legend:
        yield rf"\par\smallskip\parbox{{\linewidth}}{{\scriptsize {table.legend}}}"
    yield rf"\end{{{environment}}}"


def _write_row(cells: TexRow) -> str:
    return " & ".join(cells) + r" \\"


def _choose_row_spacing(row: TexRow, row_below: TexRow | None) -> str:
    """Return the optional argument of the line break after a row. Small print stays close to the row above it."""
    if isinstance(row_below, SmallPrint):
        return "[-3pt]"
    if isinstance(row, SmallPrint):
        return "[1pt]"
    return ""


def _list_header_rows(table: TexTable) -> list[TexRow]:
    """Return the row of headers, followed by the row of units if the table has units."""
    if not table.units:
        return [["Method", *(_stack(header.split("\n"), "t") for header in table.headers)]]
    headers = [_stack(_wrap(header, HEADER_WIDTH), "b") for header in table.headers]
    units = [_stack(_wrap(unit, UNIT_WIDTH), "t") for unit in table.units]
    small_units = [rf"{{\scriptsize {unit}}}" for unit in units]
    return [["Method", *headers], ["", *small_units]]


def _wrap(header: str, width: int) -> list[str]:
    """Split a header into lines to keep its column narrow. An arrow stays with the last word."""
    words, arrow = header, ""
    if header.endswith((" ↑", " ↓")):
        words, arrow = header[:-2], header[-2:]
    lines = textwrap.wrap(words, width, break_long_words=False) or [""]
    lines[-1] += arrow
    return lines


def _stack(lines: Sequence[str], anchor: str) -> str:
    """Return a cell with several lines. `anchor` aligns its top ("t") or its bottom ("b") with the other cells."""
    stacked = r"\\".join(map(escape_latex, lines))
    if len(lines) == 1:
        return stacked
    return rf"\begin{{tabular}}[{anchor}]{{@{{}}r@{{}}}}{stacked}\end{{tabular}}"


def _estimate_width(table: TexTable) -> float:
    """Return the approximate width of a plain table in characters."""
    longest_header_lines = [max(_wrap(header, HEADER_WIDTH), key=len) for header in table.headers]
    printed_rows = [["Method", *longest_header_lines]]
    for _, rows in table.groups:
        for row in rows:
            printed_rows.append([_MARKUP_PATTERN.sub("", cell) for cell in row])
    widths = [max(map(len, column)) for column in zip(*printed_rows, strict=True)]
    return sum(widths) + PLAIN_GAP * len(widths)
