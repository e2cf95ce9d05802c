r"""Decode and parse table files, with one function per file format.

`bench.inputs.tables.reader` interprets the results. The argument `name` is the file's name in error messages.

Example:
    >>> decode_text("prompt\na café\n".encode("utf-16"), "list.txt")
    'prompt\na café\n'
    >>> parse_csv('a.mp4, "a cat, a dog"', ",", "list.csv")
    [(1, ['a.mp4', 'a cat, a dog'])]
    >>> parse_yaml("prompts:\n  - a cat at 12:30\n  - yes\n", "list.yaml")
    {'prompts': ['a cat at 12:30', 'yes']}
"""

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
from datetime import date, datetime, time, timedelta
from itertools import pairwise
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from bench.errors import ConfigError
from bench.inputs.tables.number_formats import format_number

MAX_FILE_BYTES = 512 * 2**20
"""Maximum size of a file, and of its decompressed content."""

MAX_WORKBOOK_BYTES = 16 * 2**20
"""Maximum decompressed size of a workbook's sheets: about 500,000 cells, including empty cells with formatting."""

MAX_PARQUET_ROWS = 1_000_000

MAX_YAML_DEPTH = 50

PADDING_CHARS = " \t\r\n\0\xa0\u200b\u200e\u200f\u2060\ufeff"
"""Characters that are stripped from cells. Fixed-width exports pad with NUL, and web pages add zero-width spaces."""

UNCOMPUTED_FORMULA = "#FORMULA!"
"""Placeholder for a formula without a cached result. Workbooks written by scripts contain such formulas."""

UNSUPPORTED_FORMAT = "#FORMAT!"
"""Placeholder for a value that cannot be printed as its sheet shows it. The cell's number format follows."""

DATE_FORMATS = ("mm-dd-yy", "yyyy-mm-dd")
"""The number formats for which a date in ISO 8601 will do. The first stands for the locale's short date."""

NO_SEPARATOR = "\x1f"
"""A separator that never occurs, so that the prompts in a single-column table keep their commas."""

QUOTING_HINT = 'Enclose fields that contain commas or the separator in double quotes ("a cat, a dog")'

WORKBOOK_ERRORS = (
    *(zipfile.BadZipFile, zlib.error, EOFError, OSError),
    *(SyntaxError, KeyError, IndexError, ValueError, TypeError, AttributeError),
)
"""The exceptions that `openpyxl` raises for corrupt or nonstandard files."""

NumberedRows = list[tuple[int, list[str]]]
"""The rows of a table, each as its row number in a spreadsheet and its cells."""

_CODE_FENCE = re.compile(r"(\s*)```[^`\r\n]*([\r\n].*[\r\n])```\s*", re.DOTALL)
"""A whole file inside a Markdown code fence, as copied from a chat. Groups: leading whitespace, content."""

_NONSTANDARD_QUOTES = "“[^“”]*”|„[^„“]*“|«[^«»]*»|'[^']*'"
"""A string in typographic or single quotes, such as `“a cat”` or `'a cat'`."""

_QUOTED_CELL = re.compile(r'^\s*"([^"]*(?:(?<=\s)".*)?)"\s*$')
"""A cell that is quoted as a whole, with unescaped quotes inside: `"a "red" ball"`, but not `"stop" or "go"`."""

_PROSE_COMMA = re.compile(r', +[^ ,"\r\n]')
"""A comma that is followed by a space and more text, as in `a cat, running`."""

_JSON_VALUE_START = re.compile(r"[^ \t\n,]")
"""The first character of the next JSON value. Commas between top-level values are skipped."""

_JSON_EXTRAS = re.compile(r'("(?:[^"\\\n]|\\.)*")|//[^\n]*|/\*.*?\*/|,(?=\s*[\]}])', re.DOTALL)
"""A `// comment`, a `/* comment */` or the trailing comma in `[1,]`. Group 1 matches strings, which must be kept."""

_PYTHON_ASSIGNMENT = re.compile(r"\A\s*\w+\s*=\s*")
"""The `prompts = ` before a Python literal."""

_VIDEO_LINK = re.compile(r'(?:=HYPERLINK\(")?([^"]+\.(?:avi|gif|m4v|mkv|mov|mp4|webm))(?:".*)?', re.IGNORECASE)
"""A cell's link to a video: `wan/1.mp4` or `=HYPERLINK("wan/1.mp4","play")`. Group 1 is the target."""


@contextmanager
def _translate_errors(name: str, file_format: str, *errors: type[Exception]) -> Iterator[None]:
    """Convert the exceptions of a parsing library into `ConfigError`."""
    try:
        yield
    except errors as cause:
        problem = str(cause).partition("\n")[0]
        raise ConfigError(
            f"{name}: invalid {file_format} ({problem}). Fix the file, or export the table as CSV UTF-8"
        ) from cause


def read_file_bytes(path: Path, name: str) -> bytes:
    """Return the content of a file.

    Raises:
        ConfigError: the file is unreadable, too large, or a Git LFS pointer.
    """
    try:
        if path.stat().st_size > MAX_FILE_BYTES:
            raise ConfigError(f"{name} is larger than {MAX_FILE_BYTES // 2**20} MiB. Split it, or remove long columns")
        content = path.read_bytes()
    except OSError as cause:
        raise ConfigError(f"{name} cannot be read: {cause.strerror}. Check the path") from cause
    if content.startswith(b"version https://git-lfs"):
        raise ConfigError(f"{name} is a Git LFS pointer, not the file itself. Fetch it with `git lfs pull`")
    return content


def decode_text(content: bytes, name: str) -> str:
    """Decode a file in UTF-8, UTF-16 or UTF-32, and remove an enclosing Markdown code fence.

    Raises:
        ConfigError: the file has another encoding.
    """
    try:
        text = content.decode(json.detect_encoding(content)).removeprefix("\ufeff")
    except UnicodeDecodeError as cause:
        raise ConfigError(
            f'{name} is not UTF-8 at byte {cause.start}. Save it as UTF-8 (in a spreadsheet: "CSV UTF-8")'
        ) from cause
    fence = _CODE_FENCE.fullmatch(text)
    return fence[1] + fence[2] if fence else text


def refuse_nul(prompts: Iterable[str], where: str) -> None:
    """Raise ConfigError if a prompt has a NUL that is not padding. UTF-16 has one after each Latin letter."""
    if any("\0" in prompt.strip(PADDING_CHARS) for prompt in prompts):
        raise ConfigError(
            f"{where}: the prompt contains NUL characters. They appear if UTF-16 is appended to a UTF-8 file, as by "
            "`>>` in Windows PowerShell. Write this prompt again, and save the file as UTF-8"
        )


# -- CSV ---------------------------------------------------------------------------------------------------------------


def parse_csv(text: str, separator: str, name: str, first: int = 1) -> NumberedRows:
    """Split delimited text into rows of stripped cells. Rows are numbered from `first`.

    Raises:
        ConfigError: a row has unbalanced quotes, or an unquoted comma inside a field.
    """
    lines = list(io.StringIO(_normalize_quotes(text, separator), newline=""))
    reader = _make_csv_reader(lines, separator)
    rows: NumberedRows = []
    lines_read = 0
    try:
        for number, cells in enumerate(reader, start=first):
            rows.append((number, [cell.strip(PADDING_CHARS) for cell in cells]))
            is_short = 0 < len(cells) < len(rows[0][1])
            if is_short and _has_unquoted_comma("".join(lines[lines_read : reader.line_num]), lines[0]):
                raise ConfigError(f"{name}, row {number}: a field seems to contain an unquoted comma. {QUOTING_HINT}")
            lines_read = reader.line_num
    except csv.Error as cause:
        raise ConfigError(
            f"{name}, row {first + len(rows)}: invalid CSV ({cause}). Enclose a field with quotes in double quotes, "
            'and double the quotes inside it ("a ""red"" ball")'
        ) from cause
    return rows


def _make_csv_reader(lines: Iterable[str], separator: str, strict: bool = True) -> Any:
    csv.field_size_limit(MAX_FILE_BYTES)
    return csv.reader(lines, delimiter=separator, skipinitialspace=True, strict=strict)


def _normalize_quotes(text: str, separator: str) -> str:
    """Convert nonstandard quoting to CSV quoting if it is unambiguous. Otherwise return the text unchanged.

    Word processors enclose fields in typographic quotes. Databases escape inner quotes with a backslash. Handwritten
    and tab-separated files do not escape them at all.
    """
    delimiter = re.escape(separator)
    oddly_quoted_field = re.compile(f"(^|{delimiter}) *({_NONSTANDARD_QUOTES})(?= *(?:{delimiter}|[\r\n]|$))")

    def requote(field: re.Match[str]) -> str:
        return f'{field[1]}"{field[2][1:-1]}"' if separator in field[2] else field[0]

    lines = [line if '"' in line else oddly_quoted_field.sub(requote, line) for line in io.StringIO(text, newline="")]
    without_backslashes = [line.replace('\\"', '""') for line in lines]
    for candidate in (lines, without_backslashes):
        with suppress(csv.Error):
            list(_make_csv_reader(candidate, separator))
            return "".join(candidate)

    # Unescaped inner quotes are unambiguous only if no field contains the separator.
    rows = [line.rstrip("\r\n").split(separator) for line in lines]
    for row in rows:
        if row != [""] and (len(row) != len(rows[0]) or any(cell.count('"') % 2 for cell in row)):
            return text
    output = io.StringIO()
    csv.writer(output, delimiter=separator).writerows([_QUOTED_CELL.sub(r"\1", cell) for cell in row] for row in rows)
    return output.getvalue()


def _has_unquoted_comma(row: str, header: str) -> bool:
    """Return True if a row has a comma and a space outside quotes, while the header has none.

    In a row that lacks its last cells, such a comma would silently move the rest of a prompt into the next column.
    """
    unquoted = re.sub('"[^"]*"', "", row)
    return _PROSE_COMMA.search(unquoted) is not None and _PROSE_COMMA.search(header) is None


def has_columns(text: str, separator: str) -> bool:
    """Return True if the text has several rows, all with the same number of cells and at least two."""
    reader = _make_csv_reader(io.StringIO(text, newline=""), separator, strict=False)
    lengths = [len(row) for row in reader if row]
    return len(lengths) > 1 and len(set(lengths)) == 1 and lengths[0] > 1


# -- JSON, YAML, TOML and Parquet --------------------------------------------------------------------------------------


def parse_json(text: str, name: str) -> list[tuple[int, Any]]:
    r"""Parse JSON or JSON Lines, and return each top-level value with the number of its first line.

    Comments and trailing commas are accepted too.

    Example:
        >>> parse_json('{"a": 1}\n\n{"a": 2},\n', "x.jsonl")
        [(1, {'a': 1}), (3, {'a': 2})]

    Raises:
        ConfigError: the text is not valid JSON. The message names the line.
    """
    text = text.replace("\r\n", "\n").replace("\r", "\n")
    with suppress(ConfigError):
        return _parse_strict_json(text, name)
    # Replace comments and trailing commas with spaces, so that errors report the original positions.
    blanked = _JSON_EXTRAS.sub(lambda match: match[1] or re.sub(".", " ", match[0]), text)
    return _parse_strict_json(blanked, name)


def parse_json_or_python(text: str, name: str) -> list[tuple[int, Any]]:
    """Parse JSON, or else Python literals such as `prompts = ['a cat']`.

    Python reads backslashes differently, so use `parse_json` for a file whose extension says that it is JSON.
    """
    try:
        return parse_json(text, name)
    except ConfigError:
        text = text.replace("\r\n", "\n").replace("\r", "\n")
        one_literal = [_PYTHON_ASSIGNMENT.sub("", text)]
        literal_per_line = text.split("\n")
        for literals in (one_literal, literal_per_line):
            with suppress(ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
                return [
                    (line, _parse_python_literal(literal, name))
                    for line, literal in enumerate(literals, start=1)
                    if literal.strip()
                ]
        raise


def _parse_strict_json(text: str, name: str) -> list[tuple[int, Any]]:
    # Very long integers stay strings, because `int` rejects them.
    decoder = json.JSONDecoder(parse_int=lambda digits: int(digits) if len(digits) < 100 else digits)
    values: list[tuple[int, Any]] = []
    line = 1
    start = end = 0
    while match := _JSON_VALUE_START.search(text, end):
        line += text.count("\n", start, match.start())
        start = match.start()
        try:
            value, end = decoder.raw_decode(text, start)
        except (ValueError, RecursionError) as cause:
            problem = "nested too deeply" if isinstance(cause, RecursionError) else cause
            raise ConfigError(
                f"{name}, line {line}: invalid JSON ({problem}). Check the brackets, put strings in double quotes, and "
                "write `/` in paths"
            ) from cause
        values.append((line, value))
    return values


def _parse_python_literal(text: str, name: str) -> Any:
    """Parse a Python literal into JSON types. Reject adjacent strings, which Python would silently concatenate."""
    value = json.loads(json.dumps(ast.literal_eval(text.strip())))
    tokens = tokenize.generate_tokens(io.StringIO(text).readline)
    for previous, token in pairwise(token for token in tokens if token.type not in (tokenize.COMMENT, tokenize.NL)):
        if previous.type == token.type == tokenize.STRING:
            raise ConfigError(
                f"{name}, line {token.start[0]}: no comma before {token.string[:40]}. Add one, or merge the two strings"
            )
    return value


def parse_yaml(text: str, name: str) -> Any:
    """Parse YAML. All scalars are returned as strings.

    Raises:
        ConfigError: the YAML is invalid, nested too deeply, or uses aliases, which can expand to any size.
    """
    import yaml

    loader = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
    depth = 0
    try:
        for event in yaml.parse(text, Loader=loader):
            if isinstance(event, yaml.AliasEvent):
                raise ConfigError(f"{name}: YAML aliases (`*`) are not supported. Expand them, or quote the string")
            if isinstance(event, yaml.CollectionStartEvent):
                depth += 1
            elif isinstance(event, yaml.CollectionEndEvent):
                depth -= 1
            if depth > MAX_YAML_DEPTH:
                raise ConfigError(f"{name}: invalid YAML (nested too deeply). Use at most {MAX_YAML_DEPTH} levels")
        return yaml.load(text, Loader=loader) or []  # noqa: S506 - BaseLoader builds strings, never objects.
    except yaml.YAMLError as cause:
        mark = getattr(cause, "problem_mark", None)
        problem = getattr(cause, "problem", None) or str(cause)
        where = f"{name}, line {mark.line + 1}" if mark else name
        raise ConfigError(f"{where}: invalid YAML ({problem}). Quote the strings, and indent with spaces") from cause


def parse_toml(text: str, name: str) -> Any:
    """Parse TOML with any line endings."""
    with _translate_errors(name, "TOML", tomllib.TOMLDecodeError, RecursionError):
        return tomllib.loads(text.replace("\r\n", "\n").replace("\r", "\n"))


def parse_parquet(content: bytes, name: str) -> Any:
    """Return the rows of a Parquet file as a list of dicts.

    Raises:
        ConfigError: the file is invalid, has too many rows, or is too large when decompressed.
    """
    import pyarrow
    from pyarrow import parquet

    with _translate_errors(name, "Parquet", pyarrow.ArrowException, OSError):
        file = parquet.ParquetFile(io.BytesIO(content))
        num_rows = file.metadata.num_rows
        if num_rows > MAX_PARQUET_ROWS:
            raise ConfigError(f"{name} has {num_rows:,} rows, but the limit is {MAX_PARQUET_ROWS:,}. Split the file")
        rows: list[Any] = []
        num_bytes = 0
        for batch in file.iter_batches(1000):
            for column in batch.columns:
                # Dictionary encoding stores a repeated string once, so measure the decoded size.
                decoded = column.dictionary_decode() if pyarrow.types.is_dictionary(column.type) else column
                num_bytes += decoded.nbytes
            if num_bytes > MAX_FILE_BYTES:
                raise ConfigError(f"{name} unpacks to more than {MAX_FILE_BYTES // 2**20} MiB. Remove long columns")
            rows += batch.to_pylist()
    return rows


# -- Excel workbooks ---------------------------------------------------------------------------------------------------


def parse_workbook(content: bytes, name: str, *, as_shown: bool = False) -> dict[str, NumberedRows]:
    """Return the rows of each visible sheet, by sheet name.

    Vertically merged cells repeat their value. A formula gives its cached result, or `UNCOMPUTED_FORMULA` if it has
    none. A short label that links to a video gives the link's target. With `as_shown`, numbers keep their formats.

    Raises:
        ConfigError: the workbook is invalid, too large or has hidden rows, or `openpyxl` is not installed.
    """
    try:
        from openpyxl import load_workbook
    except ImportError as cause:
        raise ConfigError(
            f'{name}: reading Excel files requires openpyxl. Run pip install "longvideo-bench[xlsx]", or save the '
            "table as CSV UTF-8"
        ) from cause
    with _translate_errors(name, "Excel workbook", *WORKBOOK_ERRORS):
        with zipfile.ZipFile(io.BytesIO(content)) as archive:
            size = sum(part.file_size for part in archive.infolist() if part.filename.startswith("xl/worksheets/"))
        if size > MAX_WORKBOOK_BYTES:  # The usual cause is empty cells with a fill color or a border.
            raise ConfigError(
                f"{name}: the sheets take {size // 2**20} MiB, but the limit is {MAX_WORKBOOK_BYTES // 2**20} MiB. "
                "Delete empty rows and columns that have formatting, or save the table as CSV UTF-8"
            )
        formulas = load_workbook(io.BytesIO(content), data_only=False)
        results = load_workbook(io.BytesIO(content), data_only=True)
    visible = [sheet for sheet in formulas.worksheets if sheet.sheet_state == "visible"]
    return {sheet.title: _read_sheet(sheet, results[sheet.title], name, as_shown=as_shown) for sheet in visible}


def _read_sheet(sheet: Any, results: Any, name: str, *, as_shown: bool) -> NumberedRows:
    """Return the nonempty rows of a sheet. `results` is the same sheet with formulas replaced by their results."""
    # `openpyxl` has no public way to visit only the cells with a value. Its rows extend to the last formatted cell,
    # which may be in the far corner of the sheet.
    filled = {position: cell for position, cell in sorted(sheet._cells.items()) if cell.value is not None}
    for row, _ in filled:
        if sheet.row_dimensions[row].hidden:
            raise ConfigError(
                f"{name}, sheet {sheet.title!r}: row {row} is hidden. Unhide the rows that should be read, and delete "
                "the others"
            )
    format_cell = _show_cell if as_shown else _format_cell
    texts = {position: format_cell(cell, results.cell(*position).value) for position, cell in filled.items()}
    row_numbers = {row for row, _ in texts}
    width = max((column for _, column in texts), default=0)
    for merged in sheet.merged_cells.ranges:
        value = texts.get((merged.min_row, merged.min_col), "")
        texts |= {(row, merged.min_col): value for row in row_numbers if merged.min_row < row <= merged.max_row}
    return [(row, [texts.get((row, column), "") for column in range(1, width + 1)]) for row in sorted(row_numbers)]


def _show_cell(cell: Any, result: object) -> str:
    """Like `_format_cell`, but apply the cell's number format, or else return `UNSUPPORTED_FORMAT` with that format."""
    code = cell.number_format
    if isinstance(result, bool):
        return str(result).upper()
    if isinstance(result, int | float) and (text := format_number(result, code)) is not None:
        return text
    is_plain_date = isinstance(result, date) and code.replace("\\", "").removesuffix(";@") in DATE_FORMATS
    if isinstance(result, int | float | date | time | timedelta) and not is_plain_date:
        return f"{UNSUPPORTED_FORMAT}{code}"
    return _format_cell(cell, result)


def _format_cell(cell: Any, result: object) -> str:
    """Return a cell's `result` as a string. Dates use ISO 8601, and integers have no decimal point."""
    if isinstance(result, datetime) and result.time() == time():
        result = result.date()
    if isinstance(result, float) and result.is_integer() and abs(result) < 2**53:  # Larger floats have lost digits.
        result = int(result)
    text = "" if result is None else str(result).strip(PADDING_CHARS)
    is_formula = cell.data_type == "f"
    link = _VIDEO_LINK.fullmatch(str(cell.value if is_formula else cell.hyperlink and cell.hyperlink.target))
    is_short_label = len(text.split()) <= 2 and "." not in text  # Such as "play".
    if link and is_short_label and not link[1].startswith("="):
        return unquote(link[1]).removeprefix("file:///")
    return text or (UNCOMPUTED_FORMULA if is_formula else "")
