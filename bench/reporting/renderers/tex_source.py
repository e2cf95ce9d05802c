r"""Write tables as LaTeX source with booktabs. This module knows nothing about scores.

Example:
    >>> table = TexTable("Speed.", ["fps ↑"], [("", [[escape_latex("my_model"), "16"]])])
    >>> print(render_tex_tables([table]))  # doctest: +ELLIPSIS
    % \usepackage...
    \begin{table}
    ...
    Model & fps $\uparrow$ \\
    \midrule
    my\_model & 16 \\
    ...
"""

from collections.abc import Iterator, Sequence
from itertools import groupby, zip_longest

from bench._system.console import escape_text, normalize_nfc, to_one_line
from bench.report_content.sentences.signs import (
    ENCODING_SIGN,
    FEWER_VIDEOS,
    HAS_MEDIAN,
    IMPORTED,
    LOWER_BOUND,
    NOT_COMPARED,
    OWN_START,
    SHARED_LEAD,
    SIGNIFICANT,
    UNRANKED_SIGN,
)
from bench.reporting.renderers.tex_characters import SYMBOLS
from bench.reporting.renderers.tex_layout import (
    SmallPrint,
    TexRow,
    TexTable,
    find_signed_columns,
    fit_to_page,
    fits_one_column,
    is_dense,
)

PREAMBLE = r"% \usepackage[T1]{fontenc} \usepackage{booktabs,graphicx,textcomp}"

_LATEX_ESCAPES = str.maketrans(
    {
        **SYMBOLS,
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
        SHARED_LEAD: r"$^\approx$",
        SIGNIFICANT: r"$^\star$",
        IMPORTED: r"\textsuperscript{i}",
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


def escape_latex(text: str) -> str:
    """Escape text so that LaTeX prints it literally."""
    return escape_text(normalize_nfc(text).replace("\n", " ")).translate(_LATEX_ESCAPES)


def render_tex_tables(tables: Sequence[TexTable]) -> str:
    """Render tables as LaTeX source."""
    sources = ["\n".join(_write_table(part)) for table in tables for part in fit_to_page(table)]
    return PREAMBLE + "\n" + "\n".join(f"{source}\n" for source in sources)


def _write_table(table: TexTable) -> Iterator[str]:
    """Yield the lines of a table's source."""
    if fits_one_column(table):
        environment, font, gap = "table", r"\footnotesize", "3pt"
    elif table.is_tight:
        environment, font, gap = "table*", r"\footnotesize", "2pt"
    elif is_dense(table):
        environment, font, gap = "table*", r"\footnotesize", "3pt"
    else:
        environment, font, gap = "table*", r"\small", "5pt"
    alignments = "l" + (table.alignments or "r" * len(table.headers))
    for note in table.notes:
        yield f"% {to_one_line(note)}"
    yield rf"\begin{{{environment}}}"
    yield rf"\centering{font}\setlength{{\tabcolsep}}{{{gap}}}"
    yield rf"\caption{{{table.caption}}}"
    if table.label:
        yield rf"\label{{tab:{table.label}{table.label_suffix}}}"
    yield r"\smallskip"
    yield r"\resizebox{\ifdim\width>\linewidth\linewidth\else\width\fi}{!}{%"
    signed = find_signed_columns(table) if table.is_tight else set()
    columns = [rf"{own}@{{\hspace{{7pt}}}}" if column in signed else own for column, own in enumerate(alignments)]
    yield rf"\begin{{tabular}}{{@{{}}{''.join(columns)}}}"
    yield r"\toprule"
    yield from _write_column_groups(table)
    for cells in _list_header_rows(table):
        yield _write_row(cells)
    for title, rows in table.groups:
        yield r"\midrule"
        if title:
            heading = rf"\emph{{{escape_latex(title)}}}"
            yield _write_row([rf"\multicolumn{{{len(alignments)}}}{{@{{}}l}}{{{heading}}}"])
        for row, row_below in zip_longest(rows, rows[1:]):
            yield _write_row([*map(_break_cell, row, alignments, strict=True)]) + _choose_row_spacing(row, row_below)
    yield r"\bottomrule"
    yield r"\end{tabular}}"
    if below := f"{table.legend} {table.remarks}".strip():
        yield rf"\par\smallskip\parbox{{\linewidth}}{{\footnotesize {below}}}"
    yield rf"\end{{{environment}}}"


def _write_column_groups(table: TexTable) -> Iterator[str]:
    """Yield the row with the heading of each group of columns, and the rules below these, if the table has groups."""
    cells, rules = [""], []
    first = 2  # LaTeX counts from 1, and the names come first.
    for heading, members in groupby(table.column_groups):
        count = len([*members])
        cells.append(rf"\multicolumn{{{count}}}{{c}}{{{escape_latex(heading)}}}")
        if heading:
            rules.append(rf"\cmidrule(lr){{{first}-{first + count - 1}}}")
        first += count
    if rules:
        yield _write_row(cells)
        yield "".join(rules)


def _write_row(cells: TexRow) -> str:
    return " & ".join(cells) + r" \\"


def _break_cell(source: str, alignment: str) -> str:
    """Return a cell of words, which may have several lines."""
    stacked = source.replace("\n", r"\\")
    return source if stacked == source else rf"\begin{{tabular}}[t]{{@{{}}{alignment}@{{}}}}{stacked}\end{{tabular}}"


def _choose_row_spacing(row: TexRow, row_below: TexRow | None) -> str:
    """Return the optional argument of the line break after a row. Small print stays close to the row above it."""
    if isinstance(row_below, SmallPrint):
        return "[-2pt]"
    if isinstance(row, SmallPrint):
        return "[1pt]"
    return ""


def _list_header_rows(table: TexTable) -> list[TexRow]:
    """Return the row of headers, followed by the row of units if the table has units."""
    anchor = "b" if table.units else "t"
    headers = [_stack(header.split("\n"), anchor) for header in table.headers]
    if not table.units:
        return [[escape_latex(table.first_header), *headers]]
    units = [_stack(unit.split("\n"), "t") for unit in table.units]
    small_units = [rf"{{\scriptsize {unit}}}" for unit in units]
    return [[escape_latex(table.first_header), *headers], ["", *small_units]]


def _stack(lines: Sequence[str], anchor: str) -> str:
    """Return a cell with several lines. `anchor` aligns its top ("t") or its bottom ("b") with the other cells."""
    stacked = r"\\".join(map(escape_latex, lines))
    if len(lines) == 1:
        return stacked
    return rf"\begin{{tabular}}[{anchor}]{{@{{}}r@{{}}}}{stacked}\end{{tabular}}"
