"""Carry the further columns of a prompt list, such as `category`, to the results. They are not part of any key.

`run` and `score` both copy them. To update them, edit the list and repeat the command, which computes nothing again.
Binary data and long lists are left out. Secrets are masked, also in the columns of a manifest.

A manifest's column takes precedence over the list's. If a prompt has several rows, a video gets the values of the row
with its name or number. Without such a row, the distinct values are joined.

Example:
    >>> merge_extra_columns([{"category": "animal", "level": "1"}, {"category": "snow", "level": "1"}])
    {'category': 'animal; snow', 'level': '1'}
"""

import json
import re
from collections.abc import Iterable, Mapping

from bench._system.console import escape_text, log_message
from bench.inputs.tables.reader import Row
from generators.supervision.redaction import redact_settings

ID_COLUMN = "id"
"""The column in which `score` stores a prompt's id. `run` uses the id as `prompt_id` instead."""

VALUE_SEPARATOR = "; "
"""Joins the distinct values of a prompt that has several rows."""

NEUTRAL_NAME = "item_name"
"""A column name that is not taken for that of a secret."""

MAX_LIST_LENGTH = 100
"""A longer list is data, such as an embedding, and is too large to copy into every record."""

MAX_DEPTH = 100
"""A value with more levels of lists and objects is data too."""


def mask_secrets(rows: Iterable[Mapping[str, str]], source: str) -> list[dict[str, str]]:
    """Return the columns of each row of a table as they may be stored, and name the masked ones in a warning.

    A secret is also masked where another column of its row repeats it. No message quotes a value.
    """
    masked_rows = []
    sentences: dict[str, str] = {}
    for columns in rows:
        checked = {name: value for name, value in columns.items() if not _is_record_key(name, columns)}
        masked = redact_settings(checked) if checked else {}  # The search for secrets reads the whole environment.
        masked_rows.append({**columns, **masked})
        for name, value in checked.items():
            if masked[name] != value and name not in sentences and _is_hidden(name, value):
                sentences[name] = _describe_hidden_column(name, value)
    for sentence in sentences.values():
        log_message(f"warning: {source}: {sentence}")
    return masked_rows


def _is_record_key(name: str, columns: Mapping[str, str]) -> bool:
    """Return whether a column is the `key` of a report's `videos.csv`, which is a video's hash."""
    return name == "key" and "prompt_id" in columns and re.fullmatch(r"[0-9a-f]{16}", columns[name]) is not None


def _describe_hidden_column(name: str, value: str) -> str:
    column = f"the column {escape_text(name)!r}"
    if _is_hidden(NEUTRAL_NAME, value):
        return f"{column} seems to contain secrets, which are stored as <hidden-...>"
    return (
        f"{column} is named like a secret, so its values are stored as <hidden-...>. Renaming it, for example to "
        f"{NEUTRAL_NAME!r}, keeps them"
    )


def _is_hidden(name: str, value: str) -> bool:
    return bool(redact_settings({name: value})[name] != value)


def read_extra_columns(row: Row) -> dict[str, str]:
    """Return the values of a row that the benchmark does not use, without data such as images."""
    columns = {}
    for name, value in row.unread.items():
        if name not in row.columns or _is_data(value):  # Markup that was removed from a line is not a column.
            continue
        has_value_per_segment = isinstance(value, list) and not isinstance(row.columns[name], list)
        values = value if has_value_per_segment else [value]
        columns[format_extra_value(name)] = _join_distinct(
            format_extra_value(item) for item in values if item is not None
        )
    return columns


def merge_extra_columns(rows: Iterable[Mapping[str, str]]) -> dict[str, str]:
    """Combine the columns of the rows that have the same prompt."""
    values: dict[str, list[str]] = {}
    for row in rows:
        for name, value in row.items():
            values.setdefault(name, []).append(value)
    return {name: _join_distinct(cells) for name, cells in values.items()}


def format_extra_value(value: object) -> str:
    """Convert a value to a valid UTF-8 string. Lists and objects become JSON."""
    text = json.dumps(value, ensure_ascii=False, default=str) if isinstance(value, dict | list) else str(value)
    return text.encode("utf-8", "backslashreplace").decode()


def _join_distinct(values: Iterable[str]) -> str:
    return VALUE_SEPARATOR.join(dict.fromkeys(values))


def _is_data(value: object, depth: int = 1) -> bool:
    if not isinstance(value, dict | list):
        return isinstance(value, bytes)
    if depth > MAX_DEPTH or (isinstance(value, list) and len(value) > MAX_LIST_LENGTH):
        return True
    items = value.values() if isinstance(value, dict) else value
    return any(_is_data(item, depth + 1) for item in items)
