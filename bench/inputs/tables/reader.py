r"""Reads the tables that people bring: manifests, prompt lists and judgements, from whatever program saved them.

What was guessed on the way is said in one line on standard error; what cannot be known is refused with its row and
column.

Example:
    >>> import tempfile
    >>> file = Path(tempfile.mkdtemp()) / "videos.csv"
    >>> _ = file.write_text('Video,Caption,,\na.mp4,"a cat, a dog",,\n')
    >>> read_table(file, Columns("manifest", read=("path", "prompt"), needed=("path",))).rows[0].known
    {'path': 'a.mp4', 'prompt': 'a cat, a dog'}
"""

from __future__ import annotations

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
from bench.inputs.tables import file_formats as files
from bench.inputs.tables.columns import CATEGORY_COLUMNS, TableSchema
from bench.inputs.tables.file_formats import PADDING_CHARS, NumberedRows
from bench.inputs.tables.text_prompts import infer_header, is_file_name, parse_prompt_lines

SEPARATORS = {",": "commas", ";": "semicolons", "\t": "tabs", "|": "bars"}

USUAL = {".csv": ",", ".tsv": "\t", ".txt": "\t", ".md": "|"}
"""Separators that are no guess."""

LINES = (".jsonl", ".ndjson")
"""Endings of files with an entry a line, whatever lists it holds."""

VALUES = {".yaml": files.parse_yaml, ".yml": files.parse_yaml, ".toml": files.parse_toml}
"""What reads a text that holds one value, by ending."""

PLAIN = (".txt", ".md")
"""Endings of texts that may have a prompt a line."""

WORKBOOKS = (".xlsx", ".xlsm")

TABLE_EXTENSIONS = (".csv", ".tsv", ".txt", ".json", *LINES, *VALUES, ".md", ".parquet", *WORKBOOKS)
"""Endings of the files that are read."""

ABOVE = 100
"""Rows among which the head is looked for: titles and details of an export may stand above it."""

NEVER = "\x1f"
"""Separator of a table with one column, whose texts keep their commas."""

MAX_TEXT_LENGTH = 100_000
"""Characters of the longest prompt, path or name that is read; further columns may hold more."""

RULES = "-+:="
"""What draws the lines of a table in Markdown and in the output of databases."""

MISSING = frozenset({"", "NA", "N/A", "n/a", "<NA>", "NaN", "nan", "NULL", "null"})
"""What R, pandas and databases write where there is no value."""

ERRORS = frozenset({"#DIV/0!", "#N/A", "#NAME?", "#NULL!", "#NUM!", "#REF!", "#VALUE!", "#SPILL!", "#CALC!", "#ERROR!"})
"""What spreadsheets show in place of a result."""

TOTALS = frozenset(
    [
        *("total", "totals", "sum", "average", "mean", "summe", "gesamt", "mittelwert", "somme", "moyenne", "media"),
        *("итого", "合计", "总计", "平均", "合計"),
    ]
)

INDEX = "index"
"""Name of the column in which pandas numbers the rows, and writes no name."""

_MARKDOWN_LINK = re.compile(r"!?\[[^]\s]*(?: [^]\s]+)?\]\(([^)\s]+)\)")
"""A word or two that stand for where they lead, as `[video](a.mp4)`."""


_JSON = re.compile(r"""\s*(?:\w+\s*=\s*)?[\[{](?:[^\]}"'\r\n]*(?:["\r\n]|(?<!\w\w)')|[\W\d]*\Z)""")
"""Matches a bracket that is open at the first quote or line end: JSON or Python, and not `[wide shot] a cat`."""

_QUOTED = re.compile(r"\s*(?:'(?:[^'\\\n]|\\.)*', *(?:[\r\n]\s*|\Z))+")
"""Matches lines that were copied out of a list of Python."""

Entry = dict[str, Any]
"""The cells of a row, or an object of JSON, by the names in the file."""


class UnknownColumnsError(ConfigError):
    """No column of a table has a name that is needed."""


@dataclass(frozen=True)
class Row:
    """One row of a table, or one entry of a JSON file.

    Attributes:
        where: the file and the row, for messages.
        known: what it says, by the names of the columns that are read; cells without a value are left out.
        columns: all cells by the names in the file.
    """

    where: str
    known: Mapping[str, Any]
    columns: Mapping[str, Any]


@dataclass(frozen=True)
class Table:
    """The rows of a file without the empty ones, and what stands `beside` their list in JSON."""

    rows: Sequence[Row]
    beside: Mapping[str, Any] = field(default_factory=dict)


def read_table(path: Path, columns: TableSchema, quiet: bool = False) -> Table:
    """Returns the rows of a file with one of the `TABLE_EXTENSIONS`; a `.txt` file of prompts may have one a line and no head.

    Args:
        path: the file.
        columns: those that are read.
        quiet: do not say what was guessed, because the file has been read before.

    Raises:
        UnknownColumnsError: no column is called as one that is needed.
        ConfigError: it cannot be read, or what is meant cannot be known.
    """
    name, ending = f"{columns.kind} {escape_text(str(path))}", path.suffix.lower()
    if ending not in TABLE_EXTENSIONS:
        raise ConfigError(f"{name}: give a {join_words(TABLE_EXTENSIONS, 'or')} file")
    reader = _Reader(name, columns)
    table = reader.table(files.read_file_bytes(path, name), ending)
    if reader.said and not quiet:
        log_message(f"note: {name}: read {', '.join(dict.fromkeys(reader.said))}")
    return table


@dataclass
class _Reader:
    """Brings lines, cells and values to one form, entries, and makes rows of those.

    Attributes:
        name: what messages call the file.
        columns: those that are read.
        said: what was guessed so far, a few words each.
    """

    name: str
    columns: TableSchema
    said: list[str] = field(default_factory=list)

    def table(self, content: bytes, ending: str) -> Table:
        if ending in WORKBOOKS:
            return Table(self._of_sheets(files.parse_workbook(content, self.name)))
        if ending == ".parquet":
            return self._of_values([(1, files.parse_parquet(content, self.name))])
        text, encoding = files.decode_text(content, self.name)
        self.said += [f"as {encoding}"] if encoding else []
        text = _MARKDOWN_LINK.sub(r"\1", text) if ending == ".md" else text
        if ending in VALUES:
            return self._of_values([(1, VALUES[ending](text, self.name))])
        if ending not in USUAL or (ending in PLAIN and _JSON.match(text)):
            return self._of_values(files.parse_json(text, self.name), ending in LINES)
        if self.columns.are_texts and (ending in PLAIN or _QUOTED.fullmatch(text)) and not self._has_head(text):
            return Table(self._of_lines(text))
        return Table(self._of_sheets({"": self._cells(text, USUAL[ending])}))

    def _of_lines(self, text: str) -> list[Row]:
        """Returns the prompts of a text with one a line."""
        lines, left_out = parse_prompt_lines(text, self.name)
        self.said += [f"without {join_words(left_out)}"] if left_out else []
        return [
            build_row(f"{self.name}, line {n}", own, {c: c for c in own if c != "video"}) for n, own in lines.items()
        ]

    def _has_head(self, text: str) -> bool:
        """Returns whether the first line names columns and nothing else, or columns of all lines: a prompt does not.

        A comment such as `# prompts` is a title, unless it names several columns.
        """
        first = next((line for line in io.StringIO(text, newline=None) if line.strip()), "").rstrip()
        fewest = 2 if first.startswith("# ") else 1
        return first[-1:] not in (":", "[", "=") and any(
            self.columns.fits(words := _words(first, sign))[0]
            and len(words) >= fewest
            and (all(map(self.columns.field, words)) or files.has_columns(text, sign))
            for sign in SEPARATORS
        )

    def _cells(self, text: str, usual: str) -> NumberedRows:
        """Returns the cells of a text from its head on, parted by the sign with which a line names most columns."""
        lines = [*islice(io.StringIO(text, newline=""), ABOVE)]
        stated = lines[0].strip()[4:] if lines and lines[0].lower().startswith("sep=") else ""
        signs = [stated] if len(stated) == 1 else [usual, *SEPARATORS]
        heads = [(_words(line, sign), place, sign) for place, line in enumerate(lines) for sign in signs]
        heads = [head for head in heads if any(self.columns.fits(head[0]))]
        if not heads:
            most = max(signs, key=lambda sign: sum(sign in line for line in lines))
            separator = next((sign for sign in signs if files.has_columns(text, sign)), most)
            return files.parse_csv(text, separator, self.name, 1 - bool(stated))
        words, place, separator = max(heads, key=lambda head: (self.columns.fits(head[0]), -head[1], len(head[0])))
        if self.columns.are_texts and len(words) == 1:
            separator = NEVER
        elif separator not in (stated, usual):
            self.said.append(f"as separated by {SEPARATORS[separator]}")
        if above := sum(bool(line.strip(f"{PADDING_CHARS}{RULES},;|")) for line in lines[bool(stated) : place]):
            self.said.append(f"without {above} line{'s' * (above > 1)} above the head")
        return files.parse_csv(text[sum(map(len, lines[:place])) :], separator, self.name, place + 1 - bool(stated))

    def _of_sheets(self, sheets: Mapping[str, NumberedRows]) -> list[Row]:
        """Returns the rows of all sheets with the best head; where no column says it, each is called after a method."""
        tables = {sheet: cells for sheet, rows in sheets.items() if (cells := _from_head(rows, self.columns))}
        if not tables:
            self.said.append("without a head")
            tables = {sheet: cells for sheet, rows in sheets.items() if (cells := _with_head(rows, self.columns))}
        if not tables:
            raise self._no_head(next((rows[:ABOVE] for rows in sheets.values() if rows), []))
        heads = {sheet: cells[0][1] for sheet, cells in tables.items()}
        best = self.columns.meant(max(heads.values(), key=self.columns.fits))
        chosen = [sheet for sheet, head in heads.items() if self.columns.meant(head) >= best]
        if len(sheets) > 1:
            others = ", ".join(repr(sheet) for sheet in tables if sheet not in chosen)
            these = f"from its sheet{'s' * (len(chosen) > 1)} {join_words([*map(repr, chosen)])}"
            self.said.append(f"{these} and not from {others}" if others else these)
        if len(chosen) == 1:
            return self._below_head(tables[chosen[0]], self.name)
        return [
            replace(row, known={"method": sheet, **row.known}) if "method" in self.columns.read else row
            for sheet in chosen
            for row in self._below_head(tables[sheet], f"{self.name}, sheet {sheet!r}")
        ]

    def _below_head(self, cells: NumberedRows, name: str) -> list[Row]:
        """Returns the rows below the first one.

        Rules, comments and, where files were joined, other heads are no rows; nor are totals at the end.
        """
        (head_row, head), *below = cells
        rows = [(number, row) for number, row in below if row != head and not _is_aside(row, len(head))]
        if rows and all(len(row) == len(head) + 1 and row[0] == str(n) for n, (_, row) in enumerate(rows, start=1)):
            head = ["", *head]  # R does not name the column that counts rows
        while rows and _is_total(rows[-1][1]):
            rows.pop()
            self.said.append("without the totals below")
        titles = _titles(head, rows, name, self.columns)
        entries = [{title: "".join(row[place : place + 1]) for place, title in titles.items()} for _, row in rows]
        assigned = self.columns.assigned([*titles.values()], f"{name}, row {head_row}")
        if "prompt" in assigned and entries and all(entry[assigned["prompt"]].isdecimal() for entry in entries):
            others = self.columns.assigned([title for title in titles.values() if title != assigned["prompt"]], name)
            if "prompt" in others:
                assigned = others
                self.said.append(f"{others['prompt']!r} as `prompt`, since that holds numbers")
        for column, title in assigned.items():
            if _were_joined([entry[title] for entry in entries], column):
                for above, entry in pairwise(entries):
                    entry[title] = entry[title] or above[title]
                self.said.append(f"with the joined cells of `{column}` in every row")
        self.said += self.columns.slips(titles.values())
        return [build_row(f"{name}, row {n}", entry, assigned) for (n, _), entry in zip(rows, entries, strict=True)]

    def _of_values(self, values: list[tuple[int, Any]], one_a_line: bool = False) -> Table:
        """Returns the entries of JSON and its like, one a line or all in one value."""
        entries, needed = [(f"line {line}", value) for line, value in values], self.columns.needed
        beside: Entry = {}
        if len(values) == 1 and (found := _entries_in(values[0][1], self.columns, one_a_line)):
            listed, beside = found
            if cells := _as_cells(listed, self.columns):
                return Table(self._of_sheets({"": cells}))
            entries = [(f"entry {number}", entry) for number, entry in enumerate(listed, start=1)]
        rows, assigned = [], dict[tuple[str, ...], Mapping[str, str]]()
        for place, entry in entries:
            where = f"{self.name}, {place}"
            if isinstance(entry, str) or (isinstance(entry, list) and self.columns.are_texts):
                entry = {needed[0]: entry}
            if not isinstance(entry, dict):
                raise ConfigError(f'{where}: not an object such as {{"{needed[0]}": "…"}}')
            entry = _flat(entry, self.columns)
            names = tuple(entry)
            if names not in assigned:
                assigned[names] = self.columns.assigned(names, where)
            rows.append(build_row(where, entry, assigned[names]))
        if rows and rows[0].columns and not any(own.keys() & {*needed} for own in assigned.values()):
            raise self._unknown(rows[0].where, [*rows[0].columns])
        self.said += self.columns.slips(dict.fromkeys(name for names in assigned for name in names))
        return Table(rows, beside)

    def _no_head(self, rows: NumberedRows) -> ConfigError:
        """Returns the complaint about a table without a known column; it shows the first row that is no title."""
        filled = [(number, [cell for cell in cells if cell]) for number, cells in rows]
        most = max((len(cells) for _, cells in filled), default=0)
        for number, names in filled:
            if 2 * len(names) > most:
                return self._unknown(f"{self.name}, row {number}", names)
        return ConfigError(f"{self.name} is empty: its first row names the columns ({', '.join(self.columns.read)})")

    def _unknown(self, where: str, names: Sequence[str]) -> ConfigError:
        """Returns the complaint about columns, or keys of JSON, none of which is a needed one."""
        found, needed = abbreviate([repr(title[:40]) for title in names], 10), self.columns.needed[0]
        return UnknownColumnsError(
            f"{where}: no column is called {self.columns.wanted()}; found there: {found}. "
            f"Call the column that holds the {needed} `{needed}`, or write such a line above if there is none"
        )


def build_row(where: str, entry: Mapping[str, Any], assigned: Mapping[str, str]) -> Row:
    """Returns the row of an entry; `assigned` has the name in the file of every column that is read and there.

    Raises:
        ConfigError: a text is too long or damaged, or a formula has no result.
    """
    known = {column: entry[name] for column, name in assigned.items() if not _is_missing(entry[name])}
    for column, value in known.items():
        said = f"{where}: {assigned[column]!r}"
        texts = [text for text in (value if isinstance(value, list) else [value]) if isinstance(text, str)]
        if (longest := max(map(len, texts), default=0)) > MAX_TEXT_LENGTH:
            raise ConfigError(f"{said} has {longest:,} characters; at most {MAX_TEXT_LENGTH:,} are read")
        if isinstance(value, str) and (value in ERRORS or value == files.UNCOMPUTED_FORMULA):
            raise ConfigError(f"{said} is {value}, a formula without a result: mend it in a spreadsheet program")
    for name, value in entry.items():
        text = json.dumps(value, ensure_ascii=False, default=str) if isinstance(value, list | dict) else str(value)
        if value != known.get("path") and re.search("[\ud800-\udfff]", text):  # the name of a file may be any bytes
            raise ConfigError(f"{where}: `{name}` holds half a character (a lone surrogate); save it anew as UTF-8")
    return Row(where, known, entry)


def _is_missing(value: object) -> bool:
    return value is None or value != value or (isinstance(value, str) and value in MISSING)


# -- cells -------------------------------------------------------------------------------------------------------------


def _words(line: str, separator: str) -> list[str]:
    """Returns the names in a line that may be a head."""
    return [word.strip(f'{PADDING_CHARS}"') for word in line.split(separator)]


def _from_head(rows: NumberedRows, columns: TableSchema) -> NumberedRows:
    """Returns the rows from the first one on that names most columns; nothing if none names a needed one."""
    fits = [columns.fits(cells) for _, cells in rows[:ABOVE]]
    return rows[fits.index(max(fits)) :] if any(map(any, fits)) else []


def _with_head(rows: NumberedRows, columns: TableSchema) -> NumberedRows:
    """Returns rows below a head that their content suggests; nothing if it is unclear."""
    filled = [(number, cells) for number, cells in rows if any(cells)]
    head = infer_header([cells for _, cells in filled], not columns.are_texts)
    return [(0, head), *filled] if head else []


def _is_aside(cells: Sequence[str], width: int) -> bool:
    """Returns whether a row is empty, a rule or, in a table of several columns, a comment."""
    drawn = not any(cell.strip(RULES) for cell in cells)
    return drawn or (width > 1 and cells[0].startswith("# ") and not any(cells[1:]))


def _is_total(cells: Sequence[str]) -> bool:
    first, *others = filter(None, cells)
    numbers = all(cell.strip("%").replace(",", ".").replace(".", "", 1).isdecimal() for cell in others)
    return first.rstrip(":").casefold() in TOTALS and len(cells) > 1 and numbers


def _were_joined(cells: Sequence[str], column: str) -> bool:
    """Returns whether a method or a prompt was written once for several videos: CSV keeps it in the first cell.

    A video may have no prompt, so prompts must show groups of one size.
    """
    begins = [place for place, cell in enumerate(cells) if cell]
    sizes = {after - before for before, after in pairwise([*begins, len(cells)])}
    in_groups = column == "method" or (column == "prompt" and len(begins) > 1 and len(sizes) == 1)
    return in_groups and begins[:1] == [0] and not all(cells)


def _titles(head: Sequence[str], rows: NumberedRows, name: str, columns: TableSchema) -> dict[int, str]:
    """Returns the names of the columns by their place.

    Columns without a name are left out if they are empty, or stand in front, where programs count or name the rows;
    numbers that do not count, as rows keep them from a larger table, are their `INDEX`. Behind a name, such a cell is a
    text that was torn apart. A copy of a column is left out, too; further ones that share a name get a number, as in
    pandas.
    """
    titles = {place: title for place, title in enumerate(head) if title and not title.startswith("Unnamed: ")}
    begin = min(titles)
    for number, row in rows:
        for place, cell in enumerate(row[begin:], start=begin):
            if cell and place not in titles:
                raise ConfigError(
                    f"{name}, row {number}: {len(row)} cells for {len(titles)} columns, {cell[:40]!r} stands in column "
                    f"{place + 1}, which has no name: {files.QUOTING_HINT}"
                )
    numbers = [int(row[begin - 1]) for _, row in rows if 0 < begin <= len(row) and row[begin - 1].isdecimal()]
    counts = numbers in ([*range(len(rows))], [*range(1, len(rows) + 1)])
    if len({*numbers}) == len(rows) and not counts and INDEX not in titles.values():
        titles[begin - 1] = INDEX
    once: dict[int, str] = {}
    for place, title in titles.items():
        same = [other for other in once if titles[other] == title]
        if not same or any(row[place : place + 1] != row[same[0] : same[0] + 1] for _, row in rows):
            once[place] = f"{title}.{len(same)}" if same and not columns.field(title) else title
    return once


# -- JSON --------------------------------------------------------------------------------------------------------------


def _entries_in(value: Any, columns: TableSchema, one_a_line: bool) -> tuple[list[Any], Entry] | None:
    """Returns the entries in the only value of a file, and what stands beside them; None if it is an entry itself.

    That is a list; or an object with a table of pandas, with entries under names of any kind, or with one such list.
    """
    if _is_list(value):
        return [part for entry in value for part in _each_of_kind(entry, columns)], {}
    if not isinstance(value, dict) or not value:
        return None
    first, named = next(iter(value.values())), {name for name in value if columns.field(name)}
    if len(value) == 1 and isinstance(first, dict) and any(map(_holds_objects, first.values())):
        return _entries_in(first, columns, one_a_line)
    if found := _of_pandas(value, columns, one_a_line) or (not named and _under_names(value, columns, one_a_line)):
        return found, {}
    lists = [name for name, part in value.items() if _is_list(part)]
    if not named and len(lists) > 1:
        lists = [name for name in lists if all(_fits(entry, columns) for entry in value[name])]
    if len(lists) == 1 and (not named or (not one_a_line and named == {*lists})):
        return value[lists[0]], {name: other for name, other in value.items() if name != lists[0]}
    return None


def _of_pandas(value: Entry, columns: TableSchema, one_a_line: bool) -> list[Entry]:
    """Returns the rows of a table that is kept by columns, or as `columns` and `data`; nothing for another object."""
    parts = [*value.values()]
    if all(isinstance(part, dict) for part in parts) and any(map(columns.field, value)):
        return [{name: cells.get(row) for name, cells in value.items()} for row in parts[0]]
    if one_a_line or not all(isinstance(part, list) for part in parts):
        return []
    if {"columns", "data"} <= value.keys():
        return [dict(zip(map(str, value["columns"]), row, strict=False)) for row in value["data"]]
    if len(value) > 1 and columns.fits(value)[0] and len({*map(len, parts)}) == 1:
        return [dict(zip(value, cells, strict=True)) for cells in zip(*parts, strict=True)]
    return []


def _under_names(value: Entry, columns: TableSchema, one_a_line: bool) -> list[Entry]:
    """Returns the entries of an object whose names say something of them; nothing for another object.

    What stands under the names shows what they are: prompts above files, models or categories above lists, else files
    or ids.
    """
    own, group = ("path", "method") if "path" in columns.read else ("id", "category")
    pairs = [(name, entry) for name, part in value.items() for entry in (part if _is_list(part) else [part])]
    entries, parts = [entry for _, entry in pairs], [*value.values()]
    if any(" " in name and not is_file_name(name) for name in value) and all(map(is_file_name, entries)):
        of_names, of_texts = "prompt", own
    elif len(value) > 1 and not one_a_line and all(map(_is_list, parts)) and all(_fits(e, columns) for e in entries):
        of_names, of_texts = group, columns.needed[0]
    elif own == "path" and all(map(_holds_files, parts)) and not all(map(is_file_name, value)):
        inner = max(len(name) for part in parts for name in part)
        of_names, of_texts = "prompt" if max(map(len, value)) > inner else "method", ""  # prompts are the longer names
    elif {*map(type, parts)} in ({str}, {dict}):
        of_names, of_texts = own, "prompt"
    else:
        return []
    found = [(name, entry if isinstance(entry, dict) else {of_texts: entry}) for name, entry in pairs]
    return [entry if of_names in map(columns.field, entry) else {of_names: name, **entry} for name, entry in found]


def _each_of_kind(entry: Any, columns: TableSchema) -> list[Any]:
    """Returns an entry for each prompt of a category, such as {"category": "animals", "prompts": ["a cat", "a dog"]}.

    In other entries, such as one with an `id`, several prompts are texts of one video.
    """
    if not (isinstance(entry, dict) and CATEGORY_COLUMNS & entry.keys() and isinstance(entry.get("prompts"), list)):
        return [entry]
    shared = {name: value for name, value in entry.items() if name != "prompts"}
    of_one_video = any(map(columns.field, shared.keys() - CATEGORY_COLUMNS))
    return [entry] if of_one_video else [{**shared, "prompt": text} for text in entry["prompts"]]


def _flat(entry: Entry, columns: TableSchema) -> Entry:
    """Returns an entry with what it keeps one level deeper.

    That may be all of it, {"id": 1, "data": {"prompt": …}}; a file with its bytes, as data sets have it; or, in an
    entry that is not of one video, files by their model.
    """
    inner = [part for part in entry.values() if isinstance(part, dict) and any(columns.fits(part))]
    if len(inner) == 1 and not any(columns.fits(entry)):
        return {**entry, **inner[0]}
    flat: Entry = {}
    for name, part in entry.items():
        if isinstance(part, dict) and is_file_name(part.get("path")):
            flat[name] = part["path"]
        else:
            flat |= part if _holds_files(part) and "path" not in columns.needed else {name: part}
    return flat


def _as_cells(rows: list[Any], columns: TableSchema) -> NumberedRows:
    """Returns the table in a list of rows, as spreadsheets on the web export it; nothing for another list."""
    if not rows or not all(isinstance(row, list) and len(row) == len(rows[0]) > 1 for row in rows):
        return []
    cells = [(n, ["" if cell is None else str(cell) for cell in row]) for n, row in enumerate(rows, start=1)]
    return cells if _from_head(cells[:1], columns) or _with_head(cells, columns) else []


def _fits(entry: Any, columns: TableSchema) -> bool:
    return isinstance(entry, str) or (isinstance(entry, dict) and columns.fits(_flat(entry, columns))[0] > 0)


def _holds_files(value: Any) -> bool:
    return isinstance(value, dict) and bool(value) and all(map(is_file_name, value.values()))


def _holds_objects(value: Any) -> bool:
    return _is_list(value) and bool(value) and isinstance(value[0], dict)


def _is_list(value: Any) -> bool:
    """Returns whether a value is a list, and not one text that changes, such as [{"at": 0, "text": "rain"}, …]."""
    return isinstance(value, list) and not (value and all(isinstance(part, dict) and "at" in part for part in value))
