"""Find the header of a table of cells, name its columns, and recognize rows that hold no data."""

from collections.abc import Sequence
from itertools import pairwise

from bench.errors import ConfigError
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.comments import is_remark_row
from bench.inputs.tables.file_formats import QUOTING_HINT, NumberedRows
from bench.inputs.tables.text_prompts import infer_header

HEADER_SEARCH_ROWS = 100
"""Number of rows that are searched for the header. Exports may put titles and other details above it."""

BORDER_CHARS = "-+:="
"""Characters that draw table borders in Markdown and in the output of databases."""

SUMMARY_LABELS = frozenset(
    [
        *("total", "totals", "sum", "average", "mean", "summe", "gesamt", "mittelwert", "somme", "moyenne", "media"),
        *("итого", "合计", "总计", "平均", "合計"),
    ]
)
"""Words that begin a row of totals."""

INDEX_COLUMN = "index"
"""The name that is given to the unnamed index column of a pandas DataFrame."""


def trim_to_header(rows: NumberedRows, schema: TableSchema) -> NumberedRows:
    """Drop the rows above the best header. Return an empty list if no row names a required column."""
    scores = [schema.score_header(cells) for _, cells in rows[:HEADER_SEARCH_ROWS]]
    return rows[scores.index(max(scores)) :] if any(map(any, scores)) else []


def add_inferred_header(rows: NumberedRows, schema: TableSchema) -> NumberedRows:
    """Prepend a header that is inferred from the cells. Return an empty list if the columns are ambiguous."""
    nonempty = [(number, cells) for number, cells in rows if any(cells)]
    header = infer_header([cells for _, cells in nonempty], lists_videos=not schema.is_prompt_list)
    return [(0, header), *nonempty] if header else []


def is_decoration_row(cells: Sequence[str], num_columns: int) -> bool:
    """Return True for an empty row, a border, or a comment in a table with several columns."""
    if not any(cell.strip(BORDER_CHARS) for cell in cells):
        return True
    return num_columns > 1 and is_remark_row(cells)


def is_summary_row(cells: Sequence[str]) -> bool:
    """Return True for a row such as `Total,,,2`."""
    label, *values = filter(None, cells)
    are_numbers = all(value.strip("%").replace(",", ".").replace(".", "", 1).isdecimal() for value in values)
    return label.rstrip(":").casefold() in SUMMARY_LABELS and len(cells) > 1 and are_numbers


def has_merged_cells(cells: Sequence[str], column: str) -> bool:
    """Return True if a `method` or `prompt` column had merged cells, of which CSV keeps only the first.

    A video may really have no prompt, so prompts count as merged only if all groups have the same size.
    """
    starts = [index for index, cell in enumerate(cells) if cell]
    group_sizes = {end - start for start, end in pairwise([*starts, len(cells)])}
    is_grouped = column == "method" or (column == "prompt" and len(starts) > 1 and len(group_sizes) == 1)
    return is_grouped and starts[:1] == [0] and not all(cells)


def name_columns(header: Sequence[str], rows: NumberedRows, name: str, schema: TableSchema) -> dict[int, str]:
    """Return the name of each column to read, by position.

    Unnamed columns are dropped if they are empty or come first, where programs put row labels. Row labels that are
    unique numbers, but not simply 0, 1, ... or 1, 2, ..., come from a larger table and are kept as `INDEX_COLUMN`.

    Raises:
        ConfigError: a later unnamed column has a value, which usually means that an unquoted comma split a field.
    """
    titles = {index: title for index, title in enumerate(header) if title and not title.startswith("Unnamed: ")}
    first = min(titles)
    for number, row in rows:
        for index, cell in enumerate(row[first:], start=first):
            if cell and index not in titles:
                raise ConfigError(
                    f"{name}, row {number}: {len(row)} cells for {len(titles)} columns; {cell[:40]!r} is in column "
                    f"{index + 1}, which has no name. {QUOTING_HINT}. If it is a column of its own, name it in the "
                    "header, with the same separators as in the rows"
                )
    labels = [int(row[first - 1]) for _, row in rows if 0 < first <= len(row) and row[first - 1].isdecimal()]
    only_count_rows = labels in (list(range(len(rows))), list(range(1, len(rows) + 1)))
    if len(set(labels)) == len(rows) and not only_count_rows and INDEX_COLUMN not in titles.values():
        titles[first - 1] = INDEX_COLUMN
    return _resolve_duplicate_names(titles, rows, schema)


def _resolve_duplicate_names(titles: dict[int, str], rows: NumberedRows, schema: TableSchema) -> dict[int, str]:
    """Drop exact copies of a column, and number the other extra columns that share a name (`note.1`), like pandas."""
    kept: dict[int, str] = {}
    for index, title in titles.items():
        earlier = [other for other in kept if titles[other] == title]
        if not earlier:
            kept[index] = title
        elif any(row[index : index + 1] != row[earlier[0] : earlier[0] + 1] for _, row in rows):
            kept[index] = title if schema.match_exact(title) else f"{title}.{len(earlier)}"
    return kept
