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

from bench.config.messages import listed_words, printable, say, some_of
from bench.errors import ConfigError
from bench.videos.columns import CATEGORIES, Columns
from bench.videos.files import (
    BLANKS,
    IN_QUOTES,
    NO_RESULT,
    Cells,
    cells_of,
    content_of,
    decoded,
    has_columns,
    is_json,
    json_values,
    parquet_value,
    sheets_of,
    toml_value,
    yaml_value,
)
from bench.videos.lines import head_by_content, is_file, texts_in

SEPARATORS = {",": "commas", ";": "semicolons", "\t": "tabs", "|": "bars"}

USUAL = {".csv": ",", ".tsv": "\t", ".txt": "\t", ".md": "|"}
"""Separators that are no guess."""

LINES = (".jsonl", ".ndjson")
"""Endings of files with an entry a line, whatever lists it holds."""

VALUES = {".yaml": yaml_value, ".yml": yaml_value, ".toml": toml_value}
"""What reads a text that holds one value, by ending."""

PLAIN = (".txt", ".md")
"""Endings of texts that may have a prompt a line."""

WORKBOOKS = (".xlsx", ".xlsm")

ENDINGS = (".csv", ".tsv", ".txt", ".json", *LINES, *VALUES, ".md", ".parquet", *WORKBOOKS)
"""Endings of the files that are read."""

ABOVE = 100
"""Rows among which the head is looked for: titles and details of an export may stand above it."""

NEVER = "\x1f"
"""Separator of a table with one column, whose texts keep their commas."""

LONGEST_TEXT = 100_000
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

JOINED = ("method", "prompt")
"""Columns whose cells people join for several videos; CSV keeps the value in the first one."""

INDEX = "index"
"""Name of the column in which pandas numbers the rows, and writes no name."""

_MARKDOWN_LINK = re.compile(r"!?\[[^]\s]*(?: [^]\s]+)?\]\(([^)\s]+)\)")
"""A word or two that stand for where they lead, as `[video](a.mp4)`."""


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
    """What a file holds.

    Attributes:
        rows: in the order of the file; empty ones are left out.
        said: what was guessed, a few words each.
        beside: what stands beside the list in a JSON file.
    """

    rows: Sequence[Row]
    said: Sequence[str] = ()
    beside: Mapping[str, Any] = field(default_factory=dict)


def read_table(path: Path, columns: Columns, quiet: bool = False) -> Table:
    """Returns the rows of a file with one of the `ENDINGS`; a `.txt` file of prompts may have one a line and no head.

    Args:
        path: the file.
        columns: those that are read.
        quiet: do not say what was guessed, because the file has been read before.

    Raises:
        UnknownColumnsError: no column is called as one that is needed.
        ConfigError: it cannot be read, or what is meant cannot be known.
    """
    name, ending = f"{columns.kind} {printable(str(path))}", path.suffix.lower()
    if ending not in ENDINGS:
        raise ConfigError(f"{name}: give a {listed_words(ENDINGS, 'or')} file")
    content = content_of(path, name)
    encoding = ""
    if ending in WORKBOOKS:
        table = _from_sheets(sheets_of(content, name), name, columns)
    elif ending == ".parquet":
        table = _from_values([(1, parquet_value(content, name))], name, columns)
    else:
        text, encoding = decoded(content, name)
        text = _MARKDOWN_LINK.sub(r"\1", text) if ending == ".md" else text
        if ending in VALUES:
            table = _from_values([(1, VALUES[ending](text, name))], name, columns)
        elif ending not in USUAL or (ending in PLAIN and is_json(text)):
            table = _from_values(json_values(text, name), name, columns, ending in LINES)
        elif ending in PLAIN and columns.are_texts and not _begins_with_head(text, columns):
            table = _from_lines(text, name)
        else:
            table = _from_text(text, name, columns, ending)
    said = [*([f"as {encoding}"] if encoding else []), *table.said]
    if said and not quiet:
        say(f"note: {name}: read {', '.join(said)}")
    return table


def _from_lines(text: str, name: str) -> Table:
    """Returns the prompts of a text with one a line."""
    lines, said = texts_in(text, name)
    rows = [row_of(f"{name}, line {n}", cells, {c: c for c in cells if c != "video"}) for n, cells in lines]
    return Table(rows, [said] if said else [])


def _begins_with_head(text: str, columns: Columns) -> bool:
    """Returns whether the first line names columns and nothing else, or columns of all lines: a prompt does not.

    A comment such as `# prompts` is a title, unless it names several columns.
    """
    first = next((line for line in io.StringIO(text, newline=None) if line.strip()), "").rstrip()
    fewest = 2 if first.startswith("# ") else 1
    return first[-1:] not in (":", "[", "=") and any(
        columns.fits(words := _words(first, sign))[0]
        and len(words) >= fewest
        and (all(columns.field(word) for word in words) or has_columns(text, sign))
        for sign in SEPARATORS
    )


# -- cells -------------------------------------------------------------------------------------------------------------


def _from_text(text: str, name: str, columns: Columns, ending: str) -> Table:
    """Returns the table in a text with one row a line."""
    lines = list(islice(io.StringIO(text, newline=""), ABOVE))
    stated = lines[0].strip()[4:] if lines and lines[0].lower().startswith("sep=") else ""
    signs = [stated] if len(stated) == 1 else [USUAL[ending], *SEPARATORS]
    heads = {sign: _head([(n, _words(line, sign)) for n, line in enumerate(lines)], columns) for sign in signs}
    separator = max(heads, key=lambda sign: heads[sign])
    number, said = -heads[separator][2], list[str]()
    if not heads[separator][1]:
        most = max(signs, key=lambda sign: sum(sign in line for line in lines))
        separator = next((sign for sign in signs if has_columns(text, sign)), most)
    elif columns.are_texts and len(_words(lines[number], separator)) == 1:
        separator = NEVER
    elif separator not in (stated, USUAL[ending]):
        said = [f"as separated by {SEPARATORS[separator]}"]
    left_out = sum(bool(line.strip(f"{BLANKS}{RULES},;|")) for line in lines[bool(stated) : number])
    said += [f"without {left_out} line{'s' * (left_out > 1)} above the head"] if left_out else []
    below = text[sum(map(len, lines[:number])) :]
    table = _from_sheets({"": cells_of(below, separator, name, number + 1 - bool(stated))}, name, columns)
    return replace(table, said=[*said, *table.said])


def _words(line: str, separator: str) -> list[str]:
    """Returns the names in a line that may be a head."""
    return [word.strip(f'{BLANKS}"') for word in line.split(separator)]


def _head(rows: Cells, columns: Columns) -> tuple[int, int, int, int]:
    """Returns the likeliest head: how many columns it names and may mean, its place times -1, and its cells.

    Of two rows that name as many columns, it is the higher one. Without a head the second number is 0.
    """
    found = [(*columns.fits(cells), -place, len(cells)) for place, (_, cells) in enumerate(rows[:ABOVE])]
    return max((head for head in found if head[1]), default=(0, 0, 0, 0))


def _from_sheets(sheets: Mapping[str, Cells], name: str, columns: Columns) -> Table:
    """Returns the table in one or several sheets.

    All sheets with the same head are read. Where no column says it, such a sheet is called after the method of its
    videos.
    """
    heads = {sheet: _head(rows, columns) for sheet, rows in sheets.items()}
    tables = {sheet: rows[-heads[sheet][2] :] for sheet, rows in sheets.items() if heads[sheet][1]}
    said = []
    if not tables:
        for sheet, rows in sheets.items():
            filled = [(number, cells) for number, cells in rows if any(cells)]
            if head := head_by_content([cells for _, cells in filled], not columns.are_texts):
                tables[sheet], said = [(0, head), *filled], ["without a head"]
    if not tables:
        raise _no_head(name, columns, next((rows[:ABOVE] for rows in sheets.values() if rows), []))
    meant = {
        sheet: {columns.field(title) or columns.near_field(title) for title in head}
        for sheet, ((_, head), *_) in tables.items()
    }
    best = meant[max(tables, key=lambda sheet: heads[sheet])]
    chosen = [sheet for sheet in tables if meant[sheet] >= best]
    if len(sheets) > 1:
        others = [repr(sheet) for sheet in tables if sheet not in chosen]
        of_these = f"from its sheet{'s' * (len(chosen) > 1)} {listed_words([*map(repr, chosen)])}"
        said.append(f"{of_these} and not from {', '.join(others)}" if others else of_these)
    found: list[Row] = []
    for sheet in chosen:
        where = f"{name}, sheet {sheet!r}" if len(chosen) > 1 else name
        rows_there, more = _rows_below(tables[sheet], where, columns)
        method = {"method": sheet} if len(chosen) > 1 and "method" in columns.read else {}
        found += [replace(row, known={**method, **row.known}) for row in rows_there]
        said += [remark for remark in more if remark not in said]
    return Table(found, said)


def _no_head(name: str, columns: Columns, rows: Cells) -> ConfigError:
    """Returns the complaint about a table without a known column; it shows the first row that is no title."""
    filled = [(number, [cell for cell in cells if cell]) for number, cells in rows]
    most = max((len(cells) for _, cells in filled), default=0)
    number, names = next(((number, cells) for number, cells in filled if 2 * len(cells) > most), (1, []))
    if not names:
        return ConfigError(f"{name} is empty: its first row names the columns ({', '.join(columns.read)})")
    return _unknown(f"{name}, row {number}", columns, names)


def _unknown(where: str, columns: Columns, names: Sequence[str]) -> ConfigError:
    """Returns the complaint about columns, or keys of JSON, none of which is a needed one."""
    found, needed = some_of([repr(title[:40]) for title in names], 10), columns.needed[0]
    return UnknownColumnsError(
        f"{where}: no column is called {columns.wanted()}; found there: {found}. "
        f"Call the column that holds the {needed} `{needed}`, or write such a line above if there is none"
    )


def _rows_below(cells: Cells, name: str, columns: Columns) -> tuple[list[Row], list[str]]:
    """Returns the rows below a head, which is the first one, and what was guessed.

    Rules, comments and, where files were joined, other heads are no rows; nor are totals at the end.
    """
    (head_row, head), *below = cells
    rows = [
        (number, row)
        for number, row in below
        if any(cell.strip(RULES) for cell in row)
        and row != head
        and not (len(head) > 1 and row[0].startswith("# ") and not any(row[1:]))
    ]
    if rows and all(len(row) == len(head) + 1 and row[0] == str(n) for n, (_, row) in enumerate(rows, start=1)):
        head = ["", *head]  # R does not name the column that counts rows
    said, where = [], f"{name}, row {head_row}"
    while rows and _is_total(rows[-1][1]):
        rows, said = rows[:-1], ["without the totals below"]
    titles = _titles(head, rows, name, columns)
    assigned = columns.assigned([*titles.values()], where)
    place_of = {title: place for place, title in titles.items()}
    counter = place_of.get(assigned.get("prompt", ""))
    if counter is not None and rows and all("".join(row[counter : counter + 1]).isdecimal() for _, row in rows):
        others = columns.assigned([title for title in place_of if place_of[title] != counter], where)
        if "prompt" in others:
            assigned, said = others, [*said, f"{others['prompt']!r} as `prompt`, since that holds numbers"]
    for place, title in titles.items():
        column = next((column for column in JOINED if assigned.get(column) == title), "")
        cells_there = [row[place] if place < len(row) else "" for _, row in rows]
        if column and (filled := _filled_down(cells_there, column)):
            rows = [(n, [*row[:place], own, *row[place + 1 :]]) for (n, row), own in zip(rows, filled, strict=True)]
            said.append(f"with the joined cells of `{column}` in every row")
    found = []
    for number, row in rows:
        named = {title: row[place] if place < len(row) else "" for place, title in titles.items()}
        found.append(row_of(f"{name}, row {number}", named, assigned))
    return found, [*said, *columns.slips(titles.values())]


def _is_total(cells: list[str]) -> bool:
    (first, *others) = [cell for cell in cells if cell] or [""]
    numbers = all(cell.strip("%").replace(",", ".").replace(".", "", 1).isdecimal() for cell in others)
    return first.rstrip(":").casefold() in TOTALS and len(cells) > 1 and numbers


def _titles(head: Sequence[str], rows: Cells, name: str, columns: Columns) -> dict[int, str]:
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
                    f"{place + 1}, which has no name: {IN_QUOTES}"
                )
    numbers = [int(row[begin - 1]) for _, row in rows if begin and row[begin - 1].isdecimal()]
    counts = numbers in ([*range(len(rows))], [*range(1, len(rows) + 1)])
    if numbers and len({*numbers}) == len(rows) and not counts and INDEX not in titles.values():
        titles[begin - 1] = INDEX
    once: dict[int, str] = {}
    for place, title in titles.items():
        same = [other for other in once if titles[other] == title]
        if not same or any(row[place : place + 1] != row[same[0] : same[0] + 1] for _, row in rows):
            once[place] = f"{title}.{len(same)}" if same and not columns.field(title) else title
    return once


def _filled_down(cells: Sequence[str], column: str) -> list[str]:
    """Returns the cells of a column with the value of joined ones in every row; nothing if none were joined.

    A video may have no prompt: its column must show groups of one size.
    """
    begins = [i for i, cell in enumerate(cells) if cell]
    sizes = {after - before for before, after in pairwise([*begins, len(cells)])}
    if begins[:1] != [0] or len(begins) == len(cells) or (column == "prompt" and (len(begins) < 2 or len(sizes) > 1)):
        return []
    return [cells[max(begin for begin in begins if begin <= i)] for i in range(len(cells))]


def row_of(where: str, columns: Mapping[str, Any], assigned: Mapping[str, str]) -> Row:
    """Returns a row with what it says.

    Args:
        where: the file and the row, for messages.
        columns: all cells by the names in the file.
        assigned: name in the file of every column that is read and there.

    Raises:
        ConfigError: a text is too long or damaged, or a formula has no result.
    """
    known = {column: columns[name] for column, name in assigned.items() if not _is_missing(columns[name])}
    for column, value in known.items():
        texts = [text for text in (value if isinstance(value, list) else [value]) if isinstance(text, str)]
        if (longest := max(map(len, texts), default=0)) > LONGEST_TEXT:
            raise ConfigError(
                f"{where}: {assigned[column]!r} has {longest:,} characters; at most {LONGEST_TEXT:,} are read"
            )
        if isinstance(value, str) and (value in ERRORS or value == NO_RESULT):
            raise ConfigError(
                f"{where}: {assigned[column]!r} is {value}, a formula without a result: open the file in a spreadsheet "
                "program, mend the formula, and save it"
            )
    for name, value in columns.items():
        if value != known.get("path") and _has_half_characters(value):  # the name of a file may be any bytes
            raise ConfigError(
                f"{where}: `{name}` holds half a character (a lone surrogate); save the file anew as UTF-8"
            )
    return Row(where, known, columns)


def _has_half_characters(value: object) -> bool:
    text = json.dumps(value, ensure_ascii=False, default=str) if isinstance(value, list | dict) else str(value)
    return not text.isascii() and any("\ud800" <= letter <= "\udfff" for letter in text)


def _is_missing(value: object) -> bool:
    return value is None or value != value or (isinstance(value, str) and value in MISSING)


# -- JSON --------------------------------------------------------------------------------------------------------------


def _from_values(values: list[tuple[int, Any]], name: str, columns: Columns, one_a_line: bool = False) -> Table:
    """Returns the entries of a JSON file, one a line or all in one value."""
    places = [f"line {line}" for line, _ in values]
    entries: list[Any] = [value for _, value in values]
    beside: Mapping[str, Any] = {}
    if len(entries) == 1 and (found := _entries_in(entries[0], columns, one_a_line)):
        entries, beside = found
        places = [f"entry {number}" for number in range(1, len(entries) + 1)]
        if table := _from_lists(entries, name, columns):
            return table
    rows = []
    assigned: dict[tuple[str, ...], Mapping[str, str]] = {}
    for place, entry in zip(places, entries, strict=True):
        where = f"{name}, {place}"
        if isinstance(entry, str) or (isinstance(entry, list) and columns.are_texts):
            entry = {columns.needed[0]: entry}
        if not isinstance(entry, dict):
            raise ConfigError(f'{where}: not an object such as {{"{columns.needed[0]}": "…"}}')
        entry = _flat(entry, columns)
        names = tuple(entry)
        if names not in assigned:
            assigned[names] = columns.assigned(names, where)
        rows.append(row_of(where, entry, assigned[names]))
    if rows and rows[0].columns and not any(found.keys() & {*columns.needed} for found in assigned.values()):
        raise _unknown(rows[0].where, columns, [*rows[0].columns])
    return Table(rows, columns.slips(dict.fromkeys(name for names in assigned for name in names)), beside)


def _flat(entry: Mapping[str, Any], columns: Columns) -> dict[str, Any]:
    """Returns an entry with what it keeps one level deeper.

    That may be all of it, {"id": 1, "data": {"prompt": …}}; a file with its bytes, as data sets have it; or, in an
    entry that is not of one video, files by their model.
    """
    inner = [part for part in entry.values() if isinstance(part, dict) and columns.fits(part)[1]]
    if len(inner) == 1 and not columns.fits(entry)[1]:
        return {**entry, **inner[0]}
    flat: dict[str, Any] = {}
    for name, part in entry.items():
        if isinstance(part, dict) and is_file(part.get("path")):
            flat[name] = part["path"]
        elif isinstance(part, dict) and part and "path" not in columns.needed and all(map(is_file, part.values())):
            flat |= part
        else:
            flat[name] = part
    return flat


def _from_lists(entries: list[Any], name: str, columns: Columns) -> Table | None:
    """Returns the table in a list of rows, as spreadsheets on the web export it; None for another list."""
    if not entries or not all(isinstance(row, list) and len(row) == len(entries[0]) > 1 for row in entries):
        return None
    cells = [(n, ["" if cell is None else str(cell) for cell in row]) for n, row in enumerate(entries, start=1)]
    has_head = columns.fits(cells[0][1])[1] or head_by_content([row for _, row in cells], not columns.are_texts)
    return _from_sheets({"": cells}, name, columns) if has_head else None


Entries = tuple[list[Any], Mapping[str, Any]]
"""Entries, and what stands beside them."""


def _entries_in(value: Any, columns: Columns, one_a_line: bool) -> Entries | None:
    """Returns the entries in the only value of a file; None if the value is an entry itself.

    That is a list of entries; or an object with such a list, with an entry under every name, or with a list for every
    column.
    """
    if isinstance(value, list):
        return None if _changes(value) else ([part for entry in value for part in _each_of_kind(entry, columns)], {})
    if not isinstance(value, dict) or not value:
        return None
    parts = [*value.values()]
    if len(parts) == 1 and isinstance(parts[0], dict) and any(map(_holds_entries, parts[0].values())):
        return _entries_in(parts[0], columns, one_a_line)
    if all(isinstance(part, dict) for part in parts):
        return _of_objects(value, columns), {}
    if not one_a_line and all(isinstance(part, list) for part in parts):
        if {"columns", "data"} <= value.keys():
            return [dict(zip(map(str, value["columns"]), row, strict=False)) for row in value["data"]], {}
        if len(value) > 1 and columns.fits(value)[0] and len({*map(len, parts)}) == 1:
            return [dict(zip(value, cells, strict=True)) for cells in zip(*parts, strict=True)], {}
    return _of_lists(value, columns, one_a_line)


def _of_objects(value: Mapping[str, Mapping[str, Any]], columns: Columns) -> list[Any]:
    """Returns the entries of an object of objects: one for every column, as pandas has it, or one for every entry."""
    if any(map(columns.field, value)):
        return [{name: cells.get(row) for name, cells in value.items()} for row in next(iter(value.values()))]
    own, parts = _key(columns), [*value.values()]
    nested = all(part and all(map(is_file, part.values())) for part in parts)
    if own == "path" and nested and not all(map(is_file, value)):
        inner = max(len(name) for part in parts for name in part)
        own = "prompt" if max(map(len, value)) > inner else "method"  # prompts are longer than names of models
    named = [any(columns.field(name) == own for name in entry) for entry in parts]
    return [entry if has else {own: key, **entry} for (key, entry), has in zip(value.items(), named, strict=True)]


def _of_lists(value: Mapping[str, Any], columns: Columns, one_a_line: bool) -> Entries | None:
    """Returns the entries in the lists of an object, or of an object that gives every file or prompt its text."""
    named = {key for key in value if columns.field(key)}
    files = {text: part if isinstance(part, list) else [part] for text, part in value.items()}
    sentences = not named and any(" " in text and not is_file(text) for text in value)
    if sentences and all(names and all(map(is_file, names)) for names in files.values()):
        return [{_key(columns): name, "prompt": text} for text, names in files.items() for name in names], {}
    lists = [key for key, part in value.items() if isinstance(part, list) and not _changes(part)]
    if not named and len(lists) > 1:
        lists = [key for key in lists if all(_fits(entry, columns) for entry in value[key])]
        if not one_a_line and len(lists) == len(value):  # such as one for every category, or for every model
            group = "method" if "path" in columns.read else "category"
            entries = [(key, entry) for key in lists for entry in value[key]]
            return [{group: key, **(e if isinstance(e, dict) else {columns.needed[0]: e})} for key, e in entries], {}
    if len(lists) == 1 and (not named or (not one_a_line and named == {*lists})):
        return value[lists[0]], {name: other for name, other in value.items() if name != lists[0]}
    if not named and all(isinstance(text, str) for text in value.values()):
        return [{_key(columns): name, "prompt": text} for name, text in value.items()], {}
    return None


def _each_of_kind(entry: Any, columns: Columns) -> list[Any]:
    """Returns an entry for each prompt of a category, such as {"category": "animals", "prompts": ["a cat", "a dog"]}.

    In other entries, such as one with an `id`, several prompts are texts of one video.
    """
    names = entry.keys() if isinstance(entry, dict) else set()
    parts = entry["prompts"] if CATEGORIES & names and "prompts" in names else None
    if any(map(columns.field, names - CATEGORIES - {"prompts"})) or not isinstance(parts, list):
        return [entry]
    shared = {key: value for key, value in entry.items() if key != "prompts"}
    return [{**shared, "prompt": part} for part in parts]


def _key(columns: Columns) -> str:
    """Returns what the names of entries are: files in manifests, else ids."""
    return "path" if "path" in columns.read else "id"


def _fits(entry: Any, columns: Columns) -> bool:
    return isinstance(entry, str) or (isinstance(entry, dict) and columns.fits(_flat(entry, columns))[0] > 0)


def _holds_entries(value: Any) -> bool:
    return isinstance(value, list) and bool(value) and isinstance(value[0], dict) and not _changes(value)


def _changes(value: list[Any]) -> bool:
    """Returns whether a list is one text that changes, such as [{"at": 0, "text": "rain"}, …]."""
    return bool(value) and all(isinstance(part, dict) and "at" in part for part in value)
