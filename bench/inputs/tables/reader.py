r"""Read user-supplied tables: manifests, prompt lists, chunk times and human judgments.

Everything that the reader had to guess is reported in one note on stderr. Ambiguous input raises an error that names
the row and the column.

Example:
    >>> import tempfile
    >>> file = Path(tempfile.mkdtemp()) / "videos.csv"
    >>> _ = file.write_text('Video,Caption,,\na.mp4,"a cat, a dog",,\n')
    >>> read_table(file, TableSchema("manifest", columns=("path", "prompt"), required=("path",))).rows[0].known
    {'path': 'a.mp4', 'prompt': 'a cat, a dog'}
"""

import io
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice, pairwise
from pathlib import Path
from typing import Any

from bench._system.console import abbreviate, escape_text, join_words, log_message
from bench.errors import ConfigError
from bench.inputs.tables import comments, file_formats, header_rows
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.file_formats import NO_SEPARATOR, PADDING_CHARS, NumberedRows
from bench.inputs.tables.json_layouts import Entry, convert_to_cells, find_entries, find_row_keys, flatten_entry
from bench.inputs.tables.text_prompts import LINE_FIELDS, parse_prompt_lines, split_below_header
from bench.inputs.tables.text_sections import strip_sections

SEPARATORS = {",": "commas", ";": "semicolons", "\t": "tabs", "|": "bars"}

DEFAULT_SEPARATORS = {".csv": ",", ".tsv": "\t", ".txt": "\t", ".md": "|"}
"""The expected separator for each file extension. Any other separator is reported as a guess."""

JSON_LINES_EXTENSIONS = (".jsonl", ".ndjson")

DOCUMENT_PARSERS = {".yaml": file_formats.parse_yaml, ".yml": file_formats.parse_yaml, ".toml": file_formats.parse_toml}

PLAIN_TEXT_EXTENSIONS = (".txt", ".md")
"""Extensions of files that may have one prompt per line."""

WORKBOOK_EXTENSIONS = (".xlsx", ".xlsm")

TABLE_EXTENSIONS = (
    *(".csv", ".tsv", ".txt", ".json", *JSON_LINES_EXTENSIONS, *DOCUMENT_PARSERS),
    *(".md", ".parquet", *WORKBOOK_EXTENSIONS),
)
"""All supported file extensions."""

MAX_TEXT_LENGTH = 100_000
"""Maximum number of characters of a prompt, path or name. Extra columns have no limit."""

MISSING_VALUES = frozenset({"", "NA", "N/A", "n/a", "<NA>", "NaN", "nan", "NULL", "null"})
"""The strings that R, pandas and databases write for a missing value."""

FORMULA_ERRORS = frozenset(
    {"#DIV/0!", "#N/A", "#NAME?", "#NULL!", "#NUM!", "#REF!", "#VALUE!", "#SPILL!", "#CALC!", "#ERROR!"}
)
"""The strings that spreadsheets show for a failed formula."""

_MARKDOWN_LINK = re.compile(r"!?\[[^]\s]*(?: [^]\s]+)?\]\(([^)\s]+)\)")
"""A Markdown link with a label of at most two words, such as `[play](a.mp4)`. Group 1 is the target."""

_JSON_START = re.compile(r"""\s*(?:\w+\s*=\s*)?[\[{](?:[^\]}"'\r\n]*(?:["\r\n]|(?<!\w\w)')|[\W\d]*\Z)""")
"""A bracket that is still open at the first quote or line break: `["a cat"` or `prompts = [`, not `[wide] a cat`."""

_PYTHON_LIST_ITEMS = re.compile(r"\s*(?:'(?:[^'\\\n]|\\.)*', *(?:[\r\n]\s*|\Z))+")
"""Lines that were copied from a Python list, such as `'a cat',`."""

_LONE_SURROGATE = re.compile("[\ud800-\udfff]")


class UnknownColumnsError(ConfigError):
    """A table has none of the required columns."""


@dataclass(frozen=True)
class Row:
    """One row of a table, or one entry of a JSON file.

    Attributes:
        where: the file and the row number, for error messages.
        known: the values of the schema's columns, by canonical name. Missing values are omitted.
        columns: all values, by their names in the file.
        unread: the values that are not in `known`, by their names in the file. Missing values are omitted.
    """

    where: str
    known: Mapping[str, Any]
    columns: Mapping[str, Any]
    unread: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class Table:
    """The content of a table file.

    Attributes:
        rows: the nonempty rows.
        beside: the other top-level fields of a JSON document, such as a format version.
        labels: the key or the first field of each row, if no header says what it means.
    """

    rows: Sequence[Row]
    beside: Mapping[str, Any] = field(default_factory=dict)
    labels: Sequence[str] = ()


def read_table(path: Path, schema: TableSchema, quiet: bool = False) -> Table:
    """Read a table in any supported format.

    Args:
        path: a file with one of the `TABLE_EXTENSIONS`. A prompt list may have one prompt per line and no header.
        schema: the columns to read.
        quiet: if True, do not report guesses.

    Raises:
        UnknownColumnsError: the table has none of the required columns.
        ConfigError: the file is unreadable, invalid or ambiguous.
    """
    name = f"{schema.kind} {escape_text(str(path))}"
    extension = path.suffix.lower()
    if extension not in TABLE_EXTENSIONS:
        raise ConfigError(f"{name}: unsupported file extension. Use a {join_words(TABLE_EXTENSIONS, 'or')} file")
    reader = _TableReader(name, schema)
    table = reader.read(file_formats.read_file_bytes(path, name), extension)
    if reader.guesses and not quiet:
        log_message(f"note: {name}: read {', '.join(dict.fromkeys(reader.guesses))}")
    return replace(table, labels=reader.labels)


@dataclass
class _TableReader:
    """A converter from the lines, cells or JSON values of one file to rows.

    Attributes:
        name: the file's name in messages.
        schema: the columns to read.
        guesses: the guesses so far, as phrases that can follow the word "read".
        labels: see `Table`.
    """

    name: str
    schema: TableSchema
    guesses: list[str] = field(default_factory=list)
    labels: Sequence[str] = ()

    def read(self, content: bytes, extension: str) -> Table:
        """Detect the format from the extension and the content, and parse the file."""
        if extension in WORKBOOK_EXTENSIONS:
            sheets = file_formats.parse_workbook(content, self.name, as_shown=self.schema.is_printed)
            return Table(self._read_sheets(sheets))
        if extension == ".parquet":
            return self._read_values([(1, file_formats.parse_parquet(content, self.name))])
        text = file_formats.decode_text(content, self.name)
        if extension == ".md":
            text = _MARKDOWN_LINK.sub(r"\1", text)
        if extension in DOCUMENT_PARSERS:
            return self._read_values([(1, DOCUMENT_PARSERS[extension](text, self.name))])
        is_plain_text = extension in PLAIN_TEXT_EXTENSIONS
        if is_plain_text and self.schema.is_prompt_list:
            prompts, removed = strip_sections(text)
            if removed and prompts.strip():  # If nothing remains, the headings are the titles of an ordinary list.
                self.guesses.append(f"without {join_words(removed)}")
                return Table(self._read_prompt_lines(prompts))
        if is_plain_text and _JSON_START.match(text):
            return self._read_values(file_formats.parse_json_or_python(text, self.name))
        if extension not in DEFAULT_SEPARATORS:
            return self._read_values(file_formats.parse_json(text, self.name), extension in JSON_LINES_EXTENSIONS)
        may_have_prompt_per_line = self.schema.is_prompt_list and (is_plain_text or _PYTHON_LIST_ITEMS.fullmatch(text))
        if may_have_prompt_per_line and not self._starts_with_header(text):
            cells = split_below_header(text, self.name, lambda name: self.schema.match_exact(name) == "prompt")
            return Table(self._read_rows(cells, self.name) if cells else self._read_prompt_lines(text))
        return Table(self._read_sheets({"": self._split_cells(text, DEFAULT_SEPARATORS[extension])}))

    def _read_prompt_lines(self, text: str) -> list[Row]:
        """Read a text with one prompt per line."""
        entries, removed = parse_prompt_lines(text, self.name, self.schema.bars_join_prompts)
        if removed:
            self.guesses.append(f"without {join_words(removed)}")
        self.labels = [entry.get("id") or entry.get("prompt", "") for entry in entries.values() if "at" not in entry]
        rows = []
        for number, entry in entries.items():
            row = build_row(f"{self.name}, line {number}", entry, {name: name for name in entry if name in LINE_FIELDS})
            columns = {name: cell for name, cell in entry.items() if name in (*LINE_FIELDS, "video")}
            rows.append(replace(row, columns=columns))  # Removed markup must not be matched with file names.
        return rows

    def _starts_with_header(self, text: str) -> bool:
        """Return True if the first line is a header and not a prompt.

        A header names a required column. It either has only known names, or as many cells as every other line.
        """
        first_line = next((line for line in io.StringIO(text, newline=None) if line.strip()), "").rstrip()
        if first_line.endswith((":", "[", "=")):
            return False
        min_columns = 2 if first_line.startswith("# ") else 1  # `# prompts` is a title.
        for separator in SEPARATORS:
            names = _split_header(first_line, separator)
            is_candidate = self.schema.score_header(names).exact and len(names) >= min_columns
            if is_candidate and (all(map(self.schema.match_exact, names)) or file_formats.has_columns(text, separator)):
                return True
        return False

    def _split_cells(self, text: str, default_separator: str) -> NumberedRows:
        """Split a text into cells, from its header on. Use the separator that gives the best header."""
        lines = list(islice(io.StringIO(text, newline=""), header_rows.HEADER_SEARCH_ROWS))
        # Excel reads a first line such as `sep=;` as the separator, and does not count it as a row.
        declared = lines[0].strip()[len("sep=") :] if lines and lines[0].lower().startswith("sep=") else ""
        num_directives = 1 if declared else 0
        separators = [declared] if len(declared) == 1 else [default_separator, *SEPARATORS]

        candidates = []
        for index, line in enumerate(lines):
            for separator in separators:
                names = _split_header(line, separator)
                score = self.schema.score_header(names)
                if any(score):
                    candidates.append(((score, -index, len(names)), index, separator))
        if not candidates:
            most_common = max(separators, key=lambda separator: sum(separator in line for line in lines))
            consistent = (separator for separator in separators if file_formats.has_columns(text, separator))
            return file_formats.parse_csv(text, next(consistent, most_common), self.name, 1 - num_directives)

        _, header_index, separator = max(candidates, key=lambda candidate: candidate[0])
        if self.schema.is_prompt_list and separator not in lines[header_index]:
            separator = NO_SEPARATOR
        elif separator not in (declared, default_separator):
            self.guesses.append(f"as separated by {SEPARATORS[separator]}")
        filler = f"{PADDING_CHARS}{header_rows.BORDER_CHARS},;|"
        num_skipped = sum(bool(line.strip(filler)) for line in lines[num_directives:header_index])
        if num_skipped:
            self.guesses.append(f"without {num_skipped} {'line' if num_skipped == 1 else 'lines'} above the header")
        header_offset = sum(map(len, lines[:header_index]))
        return file_formats.parse_csv(text[header_offset:], separator, self.name, header_index + 1 - num_directives)

    def _read_sheets(self, sheets: Mapping[str, NumberedRows]) -> list[Row]:
        """Read every sheet that has all the columns of the best header.

        If there are several such sheets, a sheet's name is the default `method` of its rows.
        """
        tables = {sheet: header_rows.trim_to_header(rows, self.schema) for sheet, rows in sheets.items()}
        if not any(tables.values()):
            self.guesses.append("without a header")
            tables = {sheet: header_rows.add_inferred_header(rows, self.schema) for sheet, rows in sheets.items()}
            self.labels = [cells[0] for rows in tables.values() for _, cells in rows[1:]]
        tables = {sheet: rows for sheet, rows in tables.items() if rows}
        if not tables:
            first_sheet = next((rows for rows in sheets.values() if rows), [])
            raise self._make_missing_header_error(first_sheet[: header_rows.HEADER_SEARCH_ROWS])

        header_by_sheet = {sheet: rows[0][1] for sheet, rows in tables.items()}
        best_columns = self.schema.match_all(max(header_by_sheet.values(), key=self.schema.score_header))
        chosen = [sheet for sheet, header in header_by_sheet.items() if self.schema.match_all(header) >= best_columns]
        if len(sheets) > 1:
            guess = f"from its {'sheet' if len(chosen) == 1 else 'sheets'} {join_words(list(map(repr, chosen)))}"
            skipped = ", ".join(repr(sheet) for sheet in tables if sheet not in chosen)
            self.guesses.append(f"{guess} and not from {skipped}" if skipped else guess)
        if len(chosen) == 1:
            return self._read_rows(tables[chosen[0]], self.name)
        return [
            replace(row, known={"method": sheet, **row.known}) if "method" in self.schema.columns else row
            for sheet in chosen
            for row in self._read_rows(tables[sheet], f"{self.name}, sheet {sheet!r}")
        ]

    def _read_rows(self, table: NumberedRows, name: str) -> list[Row]:
        """Convert the rows below the header, which is the table's first row."""
        (header_number, header), *body = table
        rows = [(number, cells) for number, cells in body if _is_data_row(cells, header)]
        if _has_unnamed_row_numbers(header, rows):
            header = ["", *header]
        rows = self._drop_totals(self._drop_comments(rows))

        title_by_index = header_rows.name_columns(header, rows, name, self.schema)
        titles = list(title_by_index.values())
        entries = [_label_cells(cells, title_by_index) for _, cells in rows]
        mapping = self.schema.map_columns(titles, f"{name}, row {header_number}")
        mapping = self._avoid_numbers_as_prompts(mapping, titles, entries, name)
        self._fill_merged_cells(entries, mapping)
        self.guesses += self.schema.describe_guesses(titles)

        numbers = [number for number, _ in rows]
        return [build_row(f"{name}, row {n}", entry, mapping) for n, entry in zip(numbers, entries, strict=True)]

    def _drop_comments(self, rows: NumberedRows) -> NumberedRows:
        """Return a single column of prompts without its comments, unless all rows look like comments."""
        # A cell with several lines is a prompt that starts with a Markdown heading.
        prompts = [(number, cells) for number, cells in rows if "\n" in cells[0] or not comments.is_heading_row(cells)]
        if self.schema.is_prompt_list and 0 < len(prompts) < len(rows):
            self.guesses.append("without comments")
            return prompts
        return rows

    def _drop_totals(self, rows: NumberedRows) -> NumberedRows:
        """Return the rows without the sums or means that a spreadsheet has at its end."""
        while rows and header_rows.is_summary_row(rows[-1][1]):
            rows = rows[:-1]
            self.guesses.append("without the totals at the end")
        return rows

    def _avoid_numbers_as_prompts(
        self, mapping: Mapping[str, str], titles: Sequence[str], entries: Sequence[Mapping[str, str]], name: str
    ) -> Mapping[str, str]:
        """Return a mapping with another prompt column, if the chosen one holds only numbers and there is another."""
        title = mapping.get("prompt")
        if title is None or not entries or not all(entry[title].isdecimal() for entry in entries):
            return mapping
        alternative = self.schema.map_columns([other for other in titles if other != title], name)
        if "prompt" not in alternative:
            return mapping
        self.guesses.append(f"{alternative['prompt']!r} as `prompt`, since {title!r} has numbers")
        return alternative

    def _fill_merged_cells(self, entries: Sequence[dict[str, str]], mapping: Mapping[str, str]) -> None:
        """Copy the value of a merged cell, which a spreadsheet stores only in its first row, to its other rows."""
        for column, title in mapping.items():
            if header_rows.has_merged_cells([entry[title] for entry in entries], column):
                for previous, entry in pairwise(entries):
                    entry[title] = entry[title] or previous[title]
                self.guesses.append(f"with empty cells of `{column}` filled from the row above")

    def _read_values(self, values: list[tuple[int, Any]], is_json_lines: bool = False) -> Table:
        """Read parsed values: either one entry per line, or one document that contains all entries."""
        entries = [(f"line {line}", value) for line, value in values]
        other_fields: Entry = {}
        if len(values) == 1 and (layout := find_entries(values[0][1], self.schema, is_json_lines)):
            items, other_fields = layout
            self.labels = find_row_keys(values[0][1])
            if cells := convert_to_cells(items, self.schema):
                return Table(self._read_sheets({"": cells}))
            entries = [(f"entry {number}", item) for number, item in enumerate(items, start=1)]

        main_column = self.schema.required[0]
        mappings: dict[tuple[str, ...], Mapping[str, str]] = {}  # Column mappings, cached by an entry's keys.
        rows = []
        for position, entry in entries:
            where = f"{self.name}, {position}"
            if isinstance(entry, str) or (isinstance(entry, list) and self.schema.is_prompt_list):
                entry = {main_column: entry}
            if not isinstance(entry, dict):
                raise ConfigError(f'{where}: expected an object such as {{"{main_column}": "…"}}')
            entry = flatten_entry(entry, self.schema)
            keys = tuple(entry)
            if keys not in mappings:
                mappings[keys] = self.schema.map_columns(keys, where)
            rows.append(build_row(where, entry, mappings[keys]))
        has_required_column = any(column in mapping for mapping in mappings.values() for column in self.schema.required)
        if rows and rows[0].columns and not has_required_column:
            raise self._make_unknown_columns_error(rows[0].where, list(rows[0].columns))
        self.guesses += self.schema.describe_guesses(dict.fromkeys(key for keys in mappings for key in keys))
        return Table(rows, other_fields)

    def _make_missing_header_error(self, rows: NumberedRows) -> ConfigError:
        """Build the error for a table without a known header. It quotes the first row that looks like data."""
        filled = [(number, [cell for cell in cells if cell]) for number, cells in rows]
        max_cells = max((len(cells) for _, cells in filled), default=0)
        for number, cells in filled:
            if 2 * len(cells) > max_cells:  # A row with fewer filled cells is probably a title.
                return self._make_unknown_columns_error(f"{self.name}, row {number}", cells)
        columns = ", ".join(self.schema.columns)
        return ConfigError(f"{self.name} is empty. Add a header with the column names ({columns}) and some rows")

    def _make_unknown_columns_error(self, where: str, names: Sequence[str]) -> ConfigError:
        column = self.schema.required[0]
        present = abbreviate([repr(name[:40]) for name in names], 10)
        return UnknownColumnsError(
            f"{where}: no column is called {self.schema.describe_required()}; found {present}. "
            f"Rename the {column} column to `{column}`, or add a header that names every column if there is none. "
            f"Separate the columns with {join_words(list(SEPARATORS.values()), 'or')}, the same in every line"
        )


def build_row(where: str, entry: Mapping[str, Any], mapping: Mapping[str, str]) -> Row:
    """Validate an entry and convert it to a row.

    Args:
        where: the entry's location, for error messages.
        entry: the values by their names in the file.
        mapping: the name in the file for each canonical column that is present.

    Raises:
        ConfigError: a string is too long or is invalid Unicode, or a formula has no result.
    """
    known = {column: entry[name] for column, name in mapping.items() if not _is_missing(entry[name])}
    for column, value in known.items():
        cell = f"{where}: {mapping[column]!r}"
        items = value if isinstance(value, list) else [value]
        length = max((len(item) for item in items if isinstance(item, str)), default=0)
        if length > MAX_TEXT_LENGTH:
            raise ConfigError(f"{cell} has {length:,} characters, but the limit is {MAX_TEXT_LENGTH:,}. Shorten it")
        if isinstance(value, str) and (value in FORMULA_ERRORS or value == file_formats.UNCOMPUTED_FORMULA):
            raise ConfigError(f"{cell} is {value}, a formula without a result. Fix it in a spreadsheet program")
    for name, value in entry.items():
        text = json.dumps(value, ensure_ascii=False, default=str) if isinstance(value, list | dict) else str(value)
        if value != known.get("path") and _LONE_SURROGATE.search(text):  # A file name may contain any bytes.
            raise ConfigError(f"{where}: `{name}` contains invalid Unicode (a lone surrogate). Save the file as UTF-8")
    read = set(mapping.values())
    unread = {name: value for name, value in entry.items() if name not in read and not _is_missing(value)}
    return Row(where, known, entry, unread)


def _is_data_row(cells: Sequence[str], header: Sequence[str]) -> bool:
    """Return False for a border, a comment, and the repeated header of concatenated files."""
    return cells != header and not header_rows.is_decoration_row(cells, len(header))


def _has_unnamed_row_numbers(header: Sequence[str], rows: NumberedRows) -> bool:
    """Return whether the rows start with 1, 2, 3 and so on, in a column that the header omits. R writes such tables."""
    for position, (_, cells) in enumerate(rows, start=1):
        if len(cells) != len(header) + 1 or cells[0] != str(position):
            return False
    return bool(rows)


def _label_cells(cells: Sequence[str], title_by_index: Mapping[int, str]) -> dict[str, str]:
    """Return a row's cells by their column titles. A short row is filled with empty cells."""
    return {title: cells[index] if index < len(cells) else "" for index, title in title_by_index.items()}


def _is_missing(value: object) -> bool:
    is_nan = value != value
    return value is None or is_nan or (isinstance(value, str) and value in MISSING_VALUES)


def _split_header(line: str, separator: str) -> list[str]:
    return [name.strip(f'{PADDING_CHARS}"') for name in line.split(separator)]
