r"""Opens files with tables and texts, whatever program saved them: a loader for each format, by the library for it.

`bench.inputs.tables.reader` gives what comes out its meaning. Every `name` is what error messages call the file.

Example:
    >>> decoded("prompt\na café\n".encode("utf-16"), "list.txt")
    ('prompt\na café\n', '')
    >>> cells_of('a.mp4, "a cat, a dog"', ",", "list.csv")
    [(1, ['a.mp4', 'a cat, a dog'])]
    >>> yaml_value("prompts:\n  - a cat at 12:30\n  - yes\n", "list.yaml")
    {'prompts': ['a cat at 12:30', 'yes']}
"""

from __future__ import annotations

import ast
import csv
import io
import json
import re
import tokenize
import tomllib
import zipfile
import zlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from datetime import datetime, time
from itertools import pairwise
from pathlib import Path
from typing import Any
from urllib.parse import unquote

import yaml

from bench.errors import ConfigError

MAX_FILE_BYTES = 512 * 2**20
"""Bytes of the largest file that is read, and of what it unpacks to."""

MAX_WORKBOOK_BYTES = 16 * 2**20
"""Bytes that the sheets of a workbook may have when they are unpacked: about 500,000 cells, coloured ones included."""

MAX_PARQUET_ROWS = 1_000_000
"""Rows of a file in Parquet that are read."""

MAX_YAML_DEPTH = 50
"""Lists within lists that are read of YAML."""

PADDING_CHARS = " \t\r\n\0\xa0\u200b\u200e\u200f\u2060\ufeff"
"""What is no part of a cell at its ends: exports of fixed width fill cells with zero bytes, and web pages have blanks
without a width."""

UNCOMPUTED_FORMULA = "#FORMULA!"
"""Stands for a formula that no program has computed; scripts write such workbooks."""

QUOTING_HINT = 'put texts with commas in double quotes ("a cat, a dog")'

ENCODINGS = {
    **{f"cp{number}": f"Windows-{number}" for number in (1252, 1250, 1251, 1253, 1254, 1255, 1256, 1258)},
    "cp932": "Shift JIS",
    "gb18030": "GB 18030",
    "big5": "Big5",
    "cp949": "EUC-KR",
    "cp874": "Windows-874",
    "mac_roman": "Mac Roman",
}
"""What spreadsheets and editors save that is not Unicode, the likeliest first, and what people call it."""

WIDE = ("cp932", "gb18030", "big5", "cp949")
"""Encodings with several bytes a letter: text that can be read as one of them is in it, if in no other one."""

SURE, CLEAR, CLOSE = 0.15, 0.2, 0.05
"""A guessed encoding is trusted if so large a share of its letters stands in usual pairs, and so much more than with
any other one whose share of odd characters is as small or nearly so."""

ENOUGH = 24
"""Bytes of words with other than English letters that show an encoding."""

UNREADABLE = (
    *(zipfile.BadZipFile, zlib.error, EOFError, OSError),
    *(SyntaxError, KeyError, IndexError, ValueError, TypeError, AttributeError),
)
"""What `openpyxl` raises for files that are damaged, or that other programs wrote in their own way."""

NumberedRows = list[tuple[int, list[str]]]
"""Rows of a table: the number that a spreadsheet shows, and the cells."""

_FOREIGN = re.compile(rb'[^\s,;"]*[\x80-\xff][^\s,;"]*')
"""A word with other than English letters; no second byte of a Chinese, Japanese or Korean letter parts it."""

_FENCE = re.compile(r"(\s*)```[^`\r\n]*([\r\n].*[\r\n])```\s*", re.DOTALL)
"""A text as it is copied from a chat."""

_OTHER_QUOTES = "“[^“”]*”|„[^„“]*“|«[^«»]*»|'[^']*'"
"""A text in the quotes that word processors and programs put in place of double ones."""

_VALUE = re.compile(r"[^ \t\n,]")
"""Matches where a value of JSON begins; commas between values count for none."""

_NO_JSON = re.compile(r'("(?:[^"\\\n]|\\.)*")|//[^\n]*|/\*.*?\*/|,(?=\s*[\]}])', re.DOTALL)
"""A text, which stays; or else a comment, or a comma behind the last entry."""

_VIDEO_LINK = re.compile(r'(?:=HYPERLINK\(")?([^"]+\.(?:avi|gif|m4v|mkv|mov|mp4|webm))(?:".*)?', re.IGNORECASE)
"""Matches the link of a cell to a video, as an address or as a HYPERLINK formula."""


@contextmanager
def _reading(name: str, kind: str, *errors: type[Exception]) -> Iterator[None]:
    """Turns the errors of the library for a format into ours."""
    try:
        yield
    except errors as cause:
        problem = str(cause).partition("\n")[0]
        raise ConfigError(f"{name}: not {kind} that can be read ({problem}): mend it, or give CSV UTF-8") from cause


def read_file_bytes(path: Path, name: str) -> bytes:
    """Returns the bytes of a file, unless it is too large or only a pointer to them."""
    try:
        if path.stat().st_size > MAX_FILE_BYTES:
            raise ConfigError(
                f"{name} is larger than {MAX_FILE_BYTES // 2**20} MiB: split it, or leave out long columns"
            )
        content = path.read_bytes()
    except OSError as cause:
        raise ConfigError(f"{name} cannot be read: {cause.strerror}; check the path") from cause
    if content.startswith(b"version https://git-lfs"):
        raise ConfigError(f"{name} is not here, only its place in Git LFS: fetch it with `git lfs pull`")
    return content


# -- texts -------------------------------------------------------------------------------------------------------------


def decode_text(content: bytes, name: str) -> tuple[str, str]:
    """Returns the text of a file without a fence of Markdown, and the name of its encoding where that was guessed.

    UTF-8, UTF-16 and UTF-32 show by their first bytes. Another encoding is taken where its text makes sense and no
    other one's does.

    Raises:
        ConfigError: the encoding cannot be known; the one that seems to be meant is named.
    """
    said = ""
    try:
        text = content.decode(json.detect_encoding(content)).removeprefix("\ufeff")
    except UnicodeDecodeError as cause:
        guess, sure = _guessed_encoding(content)
        seems = f"it seems to be {ENCODINGS[guess]}; " if guess else ""
        if not sure:
            raise ConfigError(
                f'{name} is not UTF-8 at byte {cause.start}: {seems}save it as UTF-8 (in spreadsheets: "CSV UTF-8")'
            ) from cause
        text, said = content.decode(guess, errors="replace"), ENCODINGS[guess]
    fenced = _FENCE.fullmatch(text)
    return (f"{fenced[1]}{fenced[2]}" if fenced else text), said


def _guessed_encoding(content: bytes) -> tuple[str, bool]:
    """Returns the likeliest encoding, empty for none, and whether it is sure.

    Only words with other than English letters are looked at: the others are alike in all encodings, and make a text
    seem sound whose accents are wrong.
    """
    from charset_normalizer import from_bytes

    words, names = b" ".join(_FOREIGN.findall(content)), [*ENCODINGS]
    found = sorted(
        (round(match.chaos, 3), -match.coherence, min(map(names.index, {*names} & {*match.could_be_from_charset})))
        for match in from_bytes(words, cp_isolation=names)
    )
    if not found:
        return "", False
    (odd, usual, place), *others = found
    name = names[place]
    if len(words) < ENOUGH or name == "mac_roman":  # which fits nearly any bytes
        return name, False
    rivals = [other for chaos, other, _ in others if chaos < odd + CLOSE]
    clear = usual <= -SURE and all(other >= usual + CLEAR for other in rivals)
    return name, clear or (not others and name in WIDE)


def parse_csv(text: str, separator: str, name: str, first: int = 1) -> NumberedRows:
    """Returns the cells of a text with one row a line, without the blanks around them; rows count from `first`.

    Raises:
        ConfigError: quotes that do not match, or a comma that belongs to a text, with the row.
    """
    lines = [*io.StringIO(_with_usual_quotes(text, separator), newline="")]
    rows, found, read = _csv_reader(lines, separator), NumberedRows(), 0
    try:
        for number, cells in enumerate(rows, start=first):
            found.append((number, [cell.strip(PADDING_CHARS) for cell in cells]))
            if 0 < len(cells) < len(found[0][1]) and _comma_in_text("".join(lines[read : rows.line_num]), lines[0]):
                raise ConfigError(f"{name}, row {number}: a comma inside a text seems to part it: {QUOTING_HINT}")
            read = rows.line_num
    except csv.Error as cause:
        raise ConfigError(
            f"{name}, row {first + len(found)}: not CSV ({cause}), check its double quotes; one inside a text is "
            'written twice ("")'
        ) from cause
    return found


def _csv_reader(lines: Iterable[str], separator: str, strict: bool = True) -> Any:
    csv.field_size_limit(MAX_FILE_BYTES)
    return csv.reader(lines, delimiter=separator, skipinitialspace=True, strict=strict)


def _with_usual_quotes(text: str, separator: str) -> str:
    """Returns a table with its quotes as CSV has them, where there is one way to read them.

    Word processors put others around a text. Inside one, databases write a backslash before a quote; by hand, and with
    tabs, it stands as it is.
    """
    sign = re.escape(separator)
    cell = re.compile(f"(^|{sign}) *({_OTHER_QUOTES})(?= *(?:{sign}|[\r\n]|$))")
    lines = [
        line if '"' in line else cell.sub(lambda c: f'{c[1]}"{c[2][1:-1]}"' if separator in c[2] else c[0], line)
        for line in io.StringIO(text, newline="")
    ]
    for form in (lines, [line.replace('\\"', '""') for line in lines]):
        with suppress(csv.Error):
            list(_csv_reader(form, separator))
            return "".join(form)
    rows = [line.rstrip("\r\n").split(separator) for line in lines]
    if any(row != [""] and (len(row) != len(rows[0]) or any(cell.count('"') % 2 for cell in row)) for row in rows):
        return text
    around = re.compile(r'^\s*"([^"]*(?:(?<=\s)".*)?)"\s*$')  # "a "red" ball", and not "stop" or "go"
    written = io.StringIO()
    csv.writer(written, delimiter=separator).writerows([around.sub(r"\1", cell) for cell in row] for row in rows)
    return written.getvalue()


def _comma_in_text(row: str, head: str) -> bool:
    """Returns whether a row that lacks cells at its end has a blank behind a comma, as texts do, and the head has none.

    Such a row would put the rest of a prompt into the next column.
    """
    loose = re.compile(r', +[^ ,"\r\n]')
    return loose.search(re.sub('"[^"]*"', "", row)) is not None and loose.search(head) is None


def has_columns(text: str, separator: str) -> bool:
    """Returns whether all rows of a text have the same number of cells, more than one."""
    lengths = [len(row) for row in _csv_reader(io.StringIO(text, newline=""), separator, strict=False) if row]
    return len(lengths) > 1 and len({*lengths}) == 1 and lengths[0] > 1


# -- values ------------------------------------------------------------------------------------------------------------


def parse_json(text: str, name: str) -> list[tuple[int, Any]]:
    r"""Returns the values of a JSON text with the lines they begin on: one for a document, one a line for JSON Lines.

    Comments and a comma behind the last entry are left out, and lists and objects may be written as Python does.

    Example:
        >>> json_values('{"a": 1}\n\n{"a": 2},\n', "x.jsonl")
        [(1, {'a': 1}), (3, {'a': 2})]

    Raises:
        ConfigError: something is no JSON, with its line.
    """
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    with suppress(ConfigError):
        return _strict_values(text, name)
    for parts in ([re.sub(r"\A\s*\w+\s*=\s*", "", text)], text.split("\n")):
        with suppress(ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
            return [(line, _python_value(part, name)) for line, part in enumerate(parts, start=1) if part.strip()]
    return _strict_values(_NO_JSON.sub(lambda found: found[1] or re.sub(".", " ", found[0]), text), name)


def _strict_values(text: str, name: str) -> list[tuple[int, Any]]:
    decoder = json.JSONDecoder(parse_int=lambda digits: int(digits) if len(digits) < 100 else digits)
    found, line, counted, at = list[tuple[int, Any]](), 1, 0, 0
    while value_there := _VALUE.search(text, at):
        line, counted = line + text.count("\n", counted, value_there.start()), value_there.start()
        try:
            value, at = decoder.raw_decode(text, counted)
        except (ValueError, RecursionError) as cause:
            problem = "lists within lists, too deep" if isinstance(cause, RecursionError) else cause
            raise ConfigError(f"{name}, line {line}: not JSON that can be read ({problem})") from cause
        found.append((line, value))
    return found


def _python_value(text: str, name: str) -> Any:
    """Returns a literal of Python as JSON has it; refuses texts without a comma between them, which Python joins."""
    value = json.loads(json.dumps(ast.literal_eval(text.strip())))
    tokens = tokenize.generate_tokens(io.StringIO(text).readline)
    for one, other in pairwise(token for token in tokens if token.type not in (tokenize.COMMENT, tokenize.NL)):
        if one.type == other.type == tokenize.STRING:
            raise ConfigError(
                f"{name}, line {other.start[0]}: no comma before {other.string[:40]}: write one, or join the two texts"
            )
    return value


def parse_yaml(text: str, name: str) -> Any:
    """Returns the value of a file in YAML, whose values are all texts.

    Raises:
        ConfigError: it is no YAML, too deep, or refers to parts of itself: a few such lines can stand for any size.
    """
    loader, depth = getattr(yaml, "CBaseLoader", yaml.BaseLoader), 0
    try:
        for event in yaml.parse(text, Loader=loader):
            depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
            if isinstance(event, yaml.AliasEvent):
                raise ConfigError(f"{name}: refers to parts of itself with `*`: write them out, or quote the text")
            if depth > MAX_YAML_DEPTH:
                raise ConfigError(f"{name}: not YAML that can be read (lists within lists, too deep)")
        return yaml.load(text, Loader=loader) or []  # noqa: S506 - a BaseLoader makes texts and no objects
    except yaml.YAMLError as cause:
        mark, problem = getattr(cause, "problem_mark", None), getattr(cause, "problem", None) or str(cause)
        where = f"{name}, line {mark.line + 1}" if mark else name
        raise ConfigError(f"{where}: not YAML ({problem}); put texts with a colon in quotes") from cause


def parse_toml(text: str, name: str) -> Any:
    """Returns the value of a file in TOML."""
    with _reading(name, "TOML", tomllib.TOMLDecodeError, RecursionError):
        return tomllib.loads(text.replace("\r\n", "\n").replace("\r", "\n"))


def parse_parquet(content: bytes, name: str) -> Any:
    """Returns the rows of a file in Parquet, as data sets are kept, unless they are too many or too large."""
    import pyarrow
    from pyarrow import parquet

    with _reading(name, "Parquet", pyarrow.ArrowException, OSError):
        file = parquet.ParquetFile(io.BytesIO(content))
        if file.metadata.num_rows > MAX_PARQUET_ROWS:
            raise ConfigError(
                f"{name} has {file.metadata.num_rows:,} rows; at most {MAX_PARQUET_ROWS:,} are read: split it"
            )
        rows, size = list[Any](), 0
        for batch in file.iter_batches(1000):
            columns = (c.dictionary_decode() if pyarrow.types.is_dictionary(c.type) else c for c in batch.columns)
            size += sum(column.nbytes for column in columns)
            if size > MAX_FILE_BYTES:  # a text that stands in every row is stored once
                raise ConfigError(f"{name} unpacks to more than {MAX_FILE_BYTES // 2**20} MiB: leave out long columns")
            rows += batch.to_pylist()
    return rows


# -- workbooks ---------------------------------------------------------------------------------------------------------


def parse_workbook(content: bytes, name: str) -> dict[str, NumberedRows]:
    """Returns the cells of every sheet that is not hidden, by name; cells that were joined downwards share their value.

    A formula stands for its result, or for `UNCOMPUTED_FORMULA` where no program has computed it yet; a word with a link to a
    video for that video.

    Raises:
        ConfigError: it is no workbook, it has hidden rows, or the package that reads it is missing.
    """
    try:
        from openpyxl import load_workbook
    except ImportError as cause:
        raise ConfigError(
            f"{name}: spreadsheets need a package more: pip install 'longvideo-bench[xlsx]', or save it as CSV UTF-8"
        ) from cause
    with _reading(name, "a workbook", *UNREADABLE):
        with zipfile.ZipFile(io.BytesIO(content)) as parts:
            size = sum(part.file_size for part in parts.infolist() if part.filename.startswith("xl/worksheets/"))
        if size > MAX_WORKBOOK_BYTES:  # mostly empty cells with a colour or a border
            raise ConfigError(
                f"{name}: its sheets have {size // 2**20} MiB, and at most {MAX_WORKBOOK_BYTES // 2**20} are read: delete "
                "empty rows and columns that have a colour, or save it as CSV UTF-8"
            )
        book, results = (load_workbook(io.BytesIO(content), data_only=computed) for computed in (False, True))
    seen = [sheet for sheet in book.worksheets if sheet.sheet_state == "visible"]
    return {sheet.title: _rows_of(sheet, results[sheet.title], name) for sheet in seen}


def _rows_of(sheet: Any, results: Any, name: str) -> NumberedRows:
    """Returns the rows of a sheet that hold something; `results` is the same sheet with those of its formulas.

    `openpyxl` has no public way to the cells with a value alone: its rows reach to the last one that has a colour,
    which may be the far corner of the sheet.
    """
    filled = {place: cell for place, cell in sorted(sheet._cells.items()) if cell.value is not None}
    if number := next((number for number, _ in filled if sheet.row_dimensions[number].hidden), 0):
        raise ConfigError(
            f"{name}, sheet {sheet.title!r}: row {number} is hidden, and may be meant or not: show the rows that are, "
            "and delete the others"
        )
    texts = {place: _text_of(cell, results.cell(*place).value) for place, cell in filled.items()}
    numbers, width = {row for row, _ in texts}, max((column for _, column in texts), default=0)
    for joined in sheet.merged_cells.ranges:
        first = texts.get((joined.min_row, joined.min_col), "")
        texts |= {(row, joined.min_col): first for row in numbers if joined.min_row < row <= joined.max_row}
    return [(row, [texts.get((row, column), "") for column in range(1, width + 1)]) for row in sorted(numbers)]


def _text_of(cell: Any, result: object) -> str:
    """Returns the `result` of a cell as text: dates as ISO 8601, whole numbers without a point."""
    if isinstance(result, datetime) and result.time() == time():
        result = result.date()
    if isinstance(result, float) and result.is_integer() and abs(result) < 2**53:  # beyond, digits are lost
        result = int(result)
    shown, is_formula = "" if result is None else str(result).strip(PADDING_CHARS), cell.data_type == "f"
    link = _VIDEO_LINK.fullmatch(str(cell.value if is_formula else cell.hyperlink and cell.hyperlink.target))
    if link and len(shown.split()) <= 2 and "." not in shown and not link[1].startswith("="):  # such as "play"
        return unquote(link[1]).removeprefix("file:///")
    return shown or (UNCOMPUTED_FORMULA if is_formula else "")
