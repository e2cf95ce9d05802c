"""Read the user's own columns for `report --columns`, such as each model's parameters and throughput."""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, NamedTuple

from bench._system.console import abbreviate, escape_text, to_one_line
from bench.analysis.ranking.typed_numbers import is_missing
from bench.analysis.records.selection import find_shown_model
from bench.errors import ConfigError
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.file_formats import UNCOMPUTED_FORMULA, UNSUPPORTED_FORMAT
from bench.inputs.tables.reader import Row, read_table
from metrics.names import Titles

SCHEMA = TableSchema("--columns", columns=("method",), required=("method",), is_printed=True)

DIRECTIONS: Mapping[str, Literal["lower", "higher"]] = {"↓": "lower", "↑": "higher"}

_ARROW = re.compile(r"\s*[(\[]\s*[↓↑]\s*[)\]]|(?<=[(\[])[↓↑],?\s*|,?\s*[↓↑]")
"""An arrow in a header, with the brackets or the comma that only it needs."""

CITE_HEADER = "cite"

BIBTEX_KEY = re.compile(r"\w[\w:./+'-]*")
"""A key is the only text of a user that LaTeX gets unescaped, so it must have no special character."""


@dataclass(frozen=True)
class OwnColumn:
    """A column that is only printed. It is never tested, and joins no total.

    Attributes:
        title: Its header without the arrow.
        better: The direction of the arrow.
        texts: The values as typed, by method, or by the title of a published model.
    """

    title: str
    better: Literal["lower", "higher", "neither"]
    texts: Mapping[str, str]


class OwnColumns(NamedTuple):
    """The printed columns of a file in its order, and the BibTeX keys of each model, like `OwnColumn.texts`."""

    columns: tuple[OwnColumn, ...]
    citations: Mapping[str, tuple[str, ...]]


def read_own_columns(path: Path, shown: Titles, known: Titles) -> OwnColumns:
    """Read a file with one row per model.

    Args:
        path: The file, in any format of a manifest.
        shown: The models of the table, with their titles.
        known: All models, including those that the table does not show, with their stored titles.

    Raises:
        ConfigError: The file is invalid or has no values, or a row has an invalid model or BibTeX key.
    """
    texts: dict[str, dict[str, str]] = {}
    citations: dict[str, tuple[str, ...]] = {}
    seen: set[str] = set()
    for row in read_table(path, SCHEMA).rows:
        method = _find_model(row, shown, known, seen)
        seen.add(method)
        model_header = SCHEMA.map_columns(list(row.columns), row.where)["method"]
        for header, value in row.columns.items():
            if header.strip().casefold() == CITE_HEADER:
                citations[method] = _parse_keys(value, row.where)
            elif isinstance(value, list | dict):
                raise ConfigError(f"{row.where}: {header!r} has several values. Write one number or text")
            elif header != model_header:
                column = texts.setdefault(to_one_line(header).strip(), {})
                if value is not None and (text := to_one_line(str(value)).strip()):
                    column[method] = _require_printable(text, f"{row.where}: {header!r}")
    if not any(texts.values()) and not any(citations.values()):
        raise ConfigError(
            f"--columns {escape_text(str(path))}: has no values. Write a header such as `model,Params,FPS ↑`, and a "
            "row for each model"
        )
    return OwnColumns(tuple(_build_column(header, own) for header, own in texts.items() if own), citations)


def _require_printable(text: str, cell: str) -> str:
    """Return a cell's text, unless it only stands for a value that the table cannot print."""
    if text.startswith(UNSUPPORTED_FORMAT):
        raise ConfigError(
            f"{cell} has the unsupported number format {text.removeprefix(UNSUPPORTED_FORMAT)!r}. Format the cell as a "
            "number or a percentage, or save the sheet as CSV UTF-8"
        )
    if text == UNCOMPUTED_FORMULA:
        raise ConfigError(f"{cell} is a formula without a result. Type its value, or save the file in Excel")
    return text


def _parse_keys(value: object, where: str) -> tuple[str, ...]:
    """Return the keys in a list, or in a cell that separates them with commas or semicolons."""
    cells = [str(cell) for cell in (value if isinstance(value, list) else [value]) if cell is not None]
    keys = [key.strip() for cell in cells for key in re.split("[,;]", cell) if not is_missing(key.strip())]
    if unsupported := [key for key in keys if "&" in key and BIBTEX_KEY.fullmatch(key.replace("&", ""))]:
        raise ConfigError(
            f"{where}: the key {unsupported[0]!r} is unsupported in a table, where & separates the columns. Rename it "
            f"in the column `{CITE_HEADER}` and in your .bib file"
        )
    if invalid := [key for key in keys if not BIBTEX_KEY.fullmatch(key)]:
        raise ConfigError(
            f"{where}: {invalid[0]!r} in the column `{CITE_HEADER}` is not a BibTeX key. Write only keys, such as "
            "yin2025causvid, with commas between them. A key consists of letters, digits and _ : . / + ' -"
        )
    return tuple(dict.fromkeys(keys))


def _find_model(row: Row, shown: Titles, known: Titles, seen: Collection[str]) -> str:
    name = str(row.known.get("method", "")).strip()
    if not name:
        raise ConfigError(f"{row.where}: names no model. Add the model's name, or delete the row")
    for titles in (shown, known):
        method = find_shown_model(name, titles, known)
        if method in seen:
            raise ConfigError(f"{row.where}: {name!r} already has a row. Keep one row for each model")
        if method in dict(titles):
            return method
    available = escape_text(abbreviate(list(dict.fromkeys(title for _, title in (*shown, *known))), 20))
    raise ConfigError(f"{row.where}: unknown model {name!r}. Correct or delete the row. Available: {available}")


def _build_column(header: str, texts: Mapping[str, str]) -> OwnColumn:
    arrows = [character for character in header if character in DIRECTIONS]
    if len(arrows) == 1:
        return OwnColumn(_ARROW.sub("", header).strip(), DIRECTIONS[arrows[0]], texts)
    return OwnColumn(header, "neither", texts)
