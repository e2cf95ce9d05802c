"""Read the user's own columns for `report --columns`, such as each model's parameters and throughput."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from bench._system.console import abbreviate, escape_text, to_one_line
from bench.analysis.records.selection import find_shown_model
from bench.errors import ConfigError
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.reader import Row, read_table
from metrics.names import Titles

SCHEMA = TableSchema("--columns", columns=("method",), required=("method",))

DIRECTIONS: Mapping[str, Literal["lower", "higher"]] = {"↓": "lower", "↑": "higher"}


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


def read_own_columns(path: Path, shown: Titles, known: Titles) -> tuple[OwnColumn, ...]:
    """Return the columns of a file with one row per model, in the file's order.

    Args:
        path: The file, in any format of a manifest.
        shown: The models of the table, with their titles.
        known: All models, including those that the table does not show, with their stored titles.

    Raises:
        ConfigError: The file is invalid or has no values, or a row names no model, an unknown or a repeated one.
    """
    texts: dict[str, dict[str, str]] = {}
    seen: set[str] = set()
    for row in read_table(path, SCHEMA).rows:
        method = _find_model(row, shown, known, seen)
        seen.add(method)
        model_header = SCHEMA.map_columns(list(row.columns), row.where)["method"]
        for header, value in row.columns.items():
            if isinstance(value, list | dict):
                raise ConfigError(f"{row.where}: {header!r} has several values. Write one number or text")
            if header != model_header:
                column = texts.setdefault(to_one_line(header).strip(), {})
                if value is not None and (text := to_one_line(str(value)).strip()):
                    column[method] = text
    if not any(texts.values()):
        raise ConfigError(
            f"--columns {escape_text(str(path))}: has no values. Write a header such as `model,Params,FPS ↑`, and a "
            "row for each model"
        )
    return tuple(_build_column(header, own) for header, own in texts.items() if own)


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
    if header[-1:] in DIRECTIONS:
        return OwnColumn(header[:-1].rstrip(), DIRECTIONS[header[-1]], texts)
    return OwnColumn(header, "neither", texts)
