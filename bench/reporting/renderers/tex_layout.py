"""Describe a LaTeX table, and make it narrow enough to read in a paper with two columns.

On a page that is 6.875 in wide, no text is smaller than 6 pt. At their own widths, the curves beside the tables have
text of at least 7 pt. A table that is too wide is split into several tables in the same file.
"""

import re
import textwrap
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import accumulate, chain, pairwise
from string import ascii_uppercase

HEADER_WIDTH, UNIT_WIDTH = 11, 15
"""Characters per line of a wrapped header and of a wrapped unit."""

COLUMN_WIDTH = 58
"""The digits that fit into one column of a paper (3.25 in, Times at 8 pt)."""

PAGE_WIDTH, LOOSE_PAGE_WIDTH = 102, 114
"""The digits that fit across both columns (6.875 in) at 9 pt and at 8 pt, even in Computer Modern."""

DENSE_PAGE_WIDTH = 122
"""The digits that each part of a split table may have, which fit across both columns in Times at 8 pt."""

TIGHT_PAGE_WIDTH = 128
"""The digits that a table may have if that avoids a split. In a wider font, it shrinks to the smallest text size."""

TEXT_WIDTHS = (24, 12)
"""The digits per line of the words in a tight table's cells. The second value applies only if the first is too wide."""

MIN_SCALE, MIN_SMALL_PRINT_SCALE = 0.85, 0.97
"""A table that would shrink further spans both columns, or is split. The second value applies to a table with small
print, units or signs, which have 7 pt. Both leave room for Computer Modern, which is wider than Times."""

MAX_ROWS = 40
"""The rows, including small print, that fit on a page at 9 pt."""

COLUMN_GAP, PAGE_GAP = 1.5, 2.2
"""The space between two columns of a table in either layout, in digits."""

TIGHT_GAP, SIGN_GAP = 1.0, 1.75
"""The same in a tight table. The second value follows a column with signs, which occupy that space."""

SMALL_PRINT_SCALE = 0.875
"""The width of the small print and of the units, relative to the other text."""

CHARACTER_WIDTHS = {
    **dict.fromkeys(" .,[]fijl", 0.55),
    **dict.fromkeys("()-cerst", 0.8),
    **dict.fromkeys(ascii_uppercase + "mw%", 1.5),
}
"""The width in digits of the characters that are narrower or wider than a digit."""

_MARKUP_PATTERN = re.compile(r"\\[A-Za-z]+|[\\{}$]")
"""Commands and delimiters, which take no space in print."""

_CITATION_PATTERN = re.compile(r"~\\cite\{(.*?)\}")

TexRow = Sequence[str]
"""The cells of a table row, as LaTeX source."""


class SmallPrint(tuple[str, ...]):
    """A table row that annotates the row above it, and is therefore set closer to it."""

    __slots__ = ()


@dataclass(frozen=True)
class TexTable:
    """A LaTeX table. If it is too wide, its headers are wrapped, it is tightened and scaled down, and finally split.

    Attributes:
        caption: The caption, as LaTeX source.
        headers: The headers of all columns but the first, as plain text. They may have several lines.
        groups: The title and the rows of each group. An empty title is omitted.
        notes: Sentences to write as comments above the table.
        label: The label for references, without the prefix `tab:`.
        label_suffix: The end of the label, which follows the number of a part.
        units: A second row of headers, as plain text. If there is one, long headers and units are wrapped.
        spans_page: Whether the table spans both columns of a paper even if it fits into one.
        is_tight: Whether it spans both columns, with the smallest gaps. Its cells may then have several lines.
        legend: The notes to print below the table, as LaTeX source.
        repeated_caption: The sentences of the caption that every part of a split table needs, as LaTeX source.
        first_header: The header of the first column, as plain text.
        alignments: "l" or "r" for each of `headers`. Empty if all are aligned right.
        remarks: The sentences that follow the legend, in a split table only below its first part. As LaTeX source.
        attached: The indices of the `headers` that stay beside the column before them if the table is split.
        column_groups: The heading above each of `headers`, which neighbors share. Empty if there are no such groups.
        write_legend: Returns the `legend` of a part of a split table, given the indices of its `headers`.
    """

    caption: str
    headers: Sequence[str]
    groups: Sequence[tuple[str, Sequence[TexRow]]]
    notes: Sequence[str] = ()
    label: str = ""
    label_suffix: str = ""
    units: Sequence[str] = ()
    spans_page: bool = False
    is_tight: bool = False
    legend: str = ""
    repeated_caption: str = ""
    first_header: str = "Model"
    alignments: str = ""
    remarks: str = ""
    attached: Collection[int] = ()
    column_groups: Sequence[str] = ()
    write_legend: Callable[[Sequence[int]], str] | None = None


def fit_to_page(table: TexTable) -> list[TexTable]:
    """Return a table in a readable layout, in several parts if necessary."""
    wrapped = _wrap_headers(table)
    if _estimate_width(wrapped, COLUMN_GAP) <= LOOSE_PAGE_WIDTH:
        return [wrapped]
    roomy, narrow = (_tighten(table, width) for width in TEXT_WIDTHS)
    if _estimate_width(roomy, COLUMN_GAP) <= DENSE_PAGE_WIDTH:
        return [roomy]
    return [narrow] if _fits(narrow, TIGHT_PAGE_WIDTH) else _split_table(wrapped)


def _tighten(table: TexTable, text_width: int) -> TexTable:
    """Return a tight table, in which a header or a unit has two lines if that makes its column narrower."""
    groups = [(title, [_wrap_words(row, text_width) for row in rows]) for title, rows in table.groups]
    table = replace(table, groups=groups, spans_page=True, is_tight=True)
    headers, units = ([_break_once(text, 0) for text in texts] for texts in (table.headers, table.units))
    _, *widths = _estimate_columns(replace(table, headers=headers, units=units))
    headers, units = ([*map(_break_once, texts, widths, strict=False)] for texts in (table.headers, table.units))
    return replace(table, headers=headers, units=units)


def _wrap_words(row: TexRow, width: int) -> TexRow:
    """Break the cells of a row into lines, except for the name, small print and cells with markup."""
    if isinstance(row, SmallPrint):
        return row
    name, *cells = row
    wrap = partial(textwrap.fill, width=width, break_long_words=False, break_on_hyphens=False)
    return [name, *(cell if _MARKUP_PATTERN.search(cell) else wrap(cell) for cell in cells)]


def _break_once(text: str, width: float) -> str:
    """Break a text that is wider than `width` digits into two even lines, at a space or after a hyphen."""
    words = re.split(r"(?<=\s)|(?<=\w{3}-)(?=\w{3})", text.replace("\n", " "))
    if len(words) == 1 or _measure("".join(words)) <= width:
        return "".join(words)
    return min(
        (f"{''.join(words[:cut]).strip()}\n{''.join(words[cut:])}" for cut in range(1, len(words))), key=_measure
    )


def fits_one_column(table: TexTable) -> bool:
    """Return whether a table is set in one column of a paper, rather than across both."""
    return not table.spans_page and _fits(table, COLUMN_WIDTH)


def _fits(table: TexTable, width: float) -> bool:
    """Return whether a table at 8 pt fits into some digits, if it shrinks as far as its smallest text allows."""
    rows = [row for _, own in table.groups for row in own]
    has_signs = bool(find_signed_columns(table))
    has_small_print = has_signs or bool(table.units) or any(isinstance(row, SmallPrint) for row in rows)
    return _estimate_width(table, COLUMN_GAP) <= width / (MIN_SMALL_PRINT_SCALE if has_small_print else MIN_SCALE)


def is_dense(table: TexTable) -> bool:
    """Return whether a table across both columns needs a smaller font and smaller gaps to fit on a page."""
    num_rows = sum(len(rows) for _, rows in table.groups)
    return num_rows > MAX_ROWS or _estimate_width(table, PAGE_GAP) > PAGE_WIDTH


def _wrap_headers(table: TexTable) -> TexTable:
    """Wrap the headers of a table that has units, or that would have to shrink."""
    if not table.units and _estimate_width(table, COLUMN_GAP) <= COLUMN_WIDTH:
        return table
    headers = [_wrap(header, HEADER_WIDTH) for header in table.headers]
    return replace(table, headers=headers, units=[_wrap(unit, UNIT_WIDTH) for unit in table.units])


def _wrap(header: str, width: int) -> str:
    """Break a header into lines, unless it already has several. An arrow and a Δ stay with their word."""
    if "\n" in header:
        return header
    words, arrow = header, ""
    if header.endswith((" ↑", " ↓")):
        words, arrow = header[:-2], header[-2:]
    sign = "Δ " if words.startswith("Δ ") else ""
    return textwrap.fill(words.removeprefix(sign), width, initial_indent=sign, break_long_words=False) + arrow


def _split_table(table: TexTable) -> list[TexTable]:
    """Divide the width evenly among the fewest tables that are readable. Each table repeats the names."""
    bundles = _bundle_columns(table)
    _, *widths = _estimate_columns(table)
    offsets = [0.0, *accumulate(sum(widths[column] + COLUMN_GAP for column in bundle) for bundle in bundles)]
    parts = [table]
    for num_parts in range(2, len(bundles) + 1):
        if all(_fits(part, DENSE_PAGE_WIDTH) for part in parts):
            break
        targets = (offsets[-1] * number / num_parts for number in range(1, num_parts))
        cuts = {min(range(1, len(bundles)), key=lambda start: abs(offsets[start] - target)) for target in targets}
        edges = [0, *sorted(cuts), len(bundles)]
        parts = [_select_columns(table, sorted(chain(*bundles[start:stop]))) for start, stop in pairwise(edges)]
    if len(parts) == 1:
        return parts
    # LaTeX can reorder floats of different widths, so every part spans both columns.
    first, *others = (replace(part, spans_page=True) for part in parts)
    label, suffix = table.label, table.label_suffix
    captioned = [replace(first, caption=rf"{table.caption} Continued in Table~\ref{{tab:{label}-2{suffix}}}.")]
    for number, part in enumerate(others, 2):
        caption = rf"Further columns of Table~\ref{{tab:{label}{suffix}}}. {table.repeated_caption}".rstrip()
        captioned.append(replace(part, caption=caption, label=f"{label}-{number}", notes=(), remarks=""))
    return captioned


def _bundle_columns(table: TexTable) -> list[list[int]]:
    """Return the indices of the headers that a split keeps together.

    These are a column with those that are attached to it, or the columns at the same position in all groups.
    """
    bundles: list[list[int]] = []
    by_position: dict[int, list[int]] = {}
    for column in range(len(table.headers)):
        if table.column_groups and table.column_groups[column]:
            position = column - table.column_groups.index(table.column_groups[column])
            by_position.setdefault(position, []).append(column)
        elif bundles and column in table.attached:
            bundles[-1].append(column)
        else:
            bundles.append([column])
    return [*bundles, *by_position.values()]


def _select_columns(table: TexTable, columns: Sequence[int]) -> TexTable:
    """Return a table with the names, and with the columns at these indices of `headers`."""
    groups = []
    for title, rows in table.groups:
        selected: list[TexRow] = []
        for row in rows:
            cells = [row[0], *(row[1 + column] for column in columns)]
            if any(cells):
                selected.append(SmallPrint(cells) if isinstance(row, SmallPrint) else cells)
        groups.append((title, selected))
    units = [table.units[column] for column in columns] if table.units else []
    headers = [table.headers[column] for column in columns]
    alignments = "".join(table.alignments[column : column + 1] for column in columns)
    column_groups = [table.column_groups[column] for column in columns] if table.column_groups else []
    legend = table.legend if table.write_legend is None else table.write_legend(columns)
    return replace(
        table,
        headers=headers,
        units=units,
        groups=groups,
        alignments=alignments,
        legend=legend,
        column_groups=column_groups,
    )


def _estimate_width(table: TexTable, gap: float) -> float:
    """Return the approximate width of a table in digits."""
    widths = _estimate_columns(table)
    if not table.is_tight:
        return sum(widths) + len(widths) * gap
    return sum(widths) + len(widths) * TIGHT_GAP + len(find_signed_columns(table)) * (SIGN_GAP - TIGHT_GAP)


def find_signed_columns(table: TexTable) -> set[int]:
    """Return the columns that have a sign after a number, counting the names as column 0."""
    rows = (row for _, own in table.groups for row in own)
    return {column for row in rows for column, cell in enumerate(row) if r"\rlap" in cell}


def _estimate_columns(table: TexTable) -> list[float]:
    """Return the approximate width of each column in digits, starting with the names."""
    widths = [[_measure(header) for header in (table.first_header, *table.headers)]]
    if table.units:
        widths.append([SMALL_PRINT_SCALE * _measure(unit) for unit in ("", *table.units)])
    for _, rows in table.groups:
        for row in rows:
            scale = SMALL_PRINT_SCALE if isinstance(row, SmallPrint) else 1.0
            widths.append([scale * _measure(_to_printed_text(cell)) for cell in row])
    return [max(column) for column in zip(*widths, strict=True)]


def _to_printed_text(source: str) -> str:
    """Return about what LaTeX prints for a cell. A citation becomes a number in brackets for each key."""
    cited = _CITATION_PATTERN.sub(lambda match: " " + "[00]" * len(match[1].split(",")), source)
    return _MARKUP_PATTERN.sub("", cited)


def _measure(text: str) -> float:
    """Return the approximate width of the longest line of a text, in digits."""
    return max(sum(CHARACTER_WIDTHS.get(character, 1.0) for character in line) for line in text.split("\n"))
