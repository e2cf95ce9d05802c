"""Find the table entries in a parsed JSON, YAML, TOML or Parquet document, whatever its layout.

Example:
    >>> schema = TableSchema("manifest", columns=("path", "prompt"), required=("path",))
    >>> find_entries({"a.mp4": "a cat"}, schema, is_json_lines=False)
    ([{'path': 'a.mp4', 'prompt': 'a cat'}], {})
    >>> find_entries({"version": 2, "data": [{"path": "a.mp4"}]}, schema, is_json_lines=False)
    ([{'path': 'a.mp4'}], {'version': 2})
"""

import re
from typing import Any

from bench.inputs.tables.columns import CATEGORY_COLUMNS, TableSchema
from bench.inputs.tables.file_formats import NumberedRows
from bench.inputs.tables.header_rows import add_inferred_header, trim_to_header
from bench.inputs.tables.text_prompts import is_file_name
from bench.inputs.times import parse_seconds

Entry = dict[str, Any]
"""The cells of a row, or a JSON object, by the names in the file."""


def find_entries(document: Any, schema: TableSchema, is_json_lines: bool) -> tuple[list[Any], Entry] | None:
    """Return the entries of a document and its other top-level fields, or None if the document is itself one entry.

    The document may be a list of entries, a pandas export, an object with one entry per key, or an object that
    contains one list of entries.
    """
    if _is_entry_list(document):
        return [entry for item in document for entry in _expand_category(item, schema)], {}
    if not isinstance(document, dict) or not document:
        return None
    first_value = next(iter(document.values()))
    if len(document) == 1 and isinstance(first_value, dict) and any(map(_is_object_list, first_value.values())):
        return find_entries(first_value, schema, is_json_lines)
    if entries := _read_pandas_layout(document, schema, is_json_lines):
        return entries, {}
    column_keys = {key for key in document if schema.match_exact(key)}
    if not column_keys and (entries := _read_keyed_layout(document, schema, is_json_lines)):
        return entries, {}
    list_keys = [key for key, value in document.items() if isinstance(value, list)]
    if "prompt" in schema.columns:  # In other tables, a column `at` does not mean a schedule.
        list_keys = [key for key in list_keys if _is_entry_list(document[key])]
    if not column_keys and len(list_keys) > 1:
        list_keys = [key for key in list_keys if all(_is_entry(item, schema) for item in document[key])]
    if len(list_keys) == 1 and (not column_keys or (not is_json_lines and column_keys == set(list_keys))):
        return document[list_keys[0]], {key: value for key, value in document.items() if key != list_keys[0]}
    return None


def find_row_keys(document: Any) -> list[str]:
    """Return the keys of a document's entries, as in `{"0": "a cat"}` or `{"prompt": {"0": "a cat"}}`."""
    keys: list[str] = []
    while isinstance(document, dict) and document and not re.search(r"\d", "".join(keys[:1])):
        keys = list(map(str, document))
        document = next(iter(document.values()))
    return keys


def _read_pandas_layout(document: Entry, schema: TableSchema, is_json_lines: bool) -> list[Entry]:
    """Return the rows of a DataFrame that was saved with `orient` "columns", "split" or "list"; otherwise no rows."""
    values = list(document.values())
    if all(isinstance(value, dict) for value in values) and any(map(schema.match_exact, document)):
        rows = {label: {column: cells.get(label) for column, cells in document.items()} for label in values[0]}
        return [row if parse_seconds(str(label)) is None else {"at": label, **row} for label, row in rows.items()]
    is_one_schedule = {"prompts", "cut"} <= document.keys()
    if is_json_lines or is_one_schedule or not all(isinstance(value, list) for value in values):
        return []
    if {"columns", "data"} <= document.keys():
        return [dict(zip(map(str, document["columns"]), row, strict=False)) for row in document["data"]]
    if len(document) > 1 and schema.score_header(document).exact and len(set(map(len, values))) == 1:
        return [dict(zip(document, row, strict=True)) for row in zip(*values, strict=True)]
    return []


def _read_keyed_layout(document: Entry, schema: TableSchema, is_json_lines: bool) -> list[Entry]:
    """Return the entries of an object whose keys are data, such as file names or prompts; otherwise no entries."""
    lists_videos = "path" in schema.columns
    id_column = "path" if lists_videos else "id"
    values = list(document.values())
    pairs = [(key, item) for key, value in document.items() for item in (value if _is_entry_list(value) else [value])]
    items = [item for _, item in pairs]
    value_types = set(map(type, values))
    has_several_lists = len(document) > 1 and not is_json_lines and all(map(_is_entry_list, values))

    if not lists_videos and all(parse_seconds(str(key)) is not None for key in document):
        # Prompts by start time, as in {"0s": "rain", "5s": "sun"}.
        key_column = "at"
        value_column = "prompt"
        pairs.sort(key=lambda pair: parse_seconds(str(pair[0])) or 0.0)
    elif any(" " in key and not is_file_name(key) for key in document) and all(map(is_file_name, items)):
        # Files by prompt, as in {"a cat": "a.mp4"}.
        key_column = "prompt"
        value_column = id_column
    elif has_several_lists and all(_is_entry(item, schema) for item in items):
        # {"wan": ["a.mp4"], "pika": ["b.mp4"]}, or {"animals": ["a cat"], "places": ["a lake"]}
        key_column = "method" if lists_videos else "category"
        value_column = schema.required[0]
    elif lists_videos and all(map(_is_file_mapping, values)) and not all(map(is_file_name, document)):
        # {"a red fox": {"wan": "a.mp4"}}, or {"wan": {"a red fox": "a.mp4"}}. The longer keys are the prompts.
        longest_inner_key = max(len(key) for value in values for key in value)
        key_column = "prompt" if max(map(len, document)) > longest_inner_key else "method"
        value_column = ""
    elif value_types == {dict} or (value_types == {str} and (lists_videos or "prompt" in schema.columns)):
        # {"a.mp4": "a cat"}, or {"a.mp4": {"prompt": "a cat"}}
        key_column = id_column
        value_column = "prompt"
    else:
        return []

    entries = []
    for key, item in pairs:
        entry = item if isinstance(item, dict) else {value_column: item}
        entries.append(entry if key_column in map(schema.match_exact, entry) else {key_column: key, **entry})
    return entries


def _expand_category(entry: Any, schema: TableSchema) -> list[Any]:
    """Split an entry such as `{"category": "animals", "prompts": ["a cat", "a dog"]}` into one entry per prompt.

    An entry with other known columns, such as an `id`, stays whole: its prompts are the schedule of one video.
    """
    if not (isinstance(entry, dict) and CATEGORY_COLUMNS & entry.keys() and isinstance(entry.get("prompts"), list)):
        return [entry]
    shared = {key: value for key, value in entry.items() if key != "prompts"}
    is_one_video = any(map(schema.match_exact, shared.keys() - CATEGORY_COLUMNS))
    return [entry] if is_one_video else [{**shared, "prompt": prompt} for prompt in entry["prompts"]]


def flatten_entry(entry: Entry, schema: TableSchema) -> Entry:
    """Move nested values to the top level of an entry.

    Three layouts are flattened: a wrapped entry (`{"id": 1, "data": {"prompt": ...}}`), a file as datasets store it
    (`{"video": {"path": ..., "bytes": ...}}`), and one file per model (`{"videos": {"wan": "a.mp4"}}`). The last layout
    applies only if the schema does not require a `path` column.
    """
    wrapped = [value for value in entry.values() if isinstance(value, dict) and any(schema.score_header(value))]
    if len(wrapped) == 1 and not any(schema.score_header(entry)):
        return {**entry, **wrapped[0]}
    flat: Entry = {}
    for key, value in entry.items():
        if isinstance(value, dict) and is_file_name(value.get("path")):
            flat[key] = value["path"]
        elif _is_file_mapping(value) and "path" not in schema.required:
            flat |= value
        else:
            flat[key] = value
    return flat


def convert_to_cells(items: list[Any], schema: TableSchema) -> NumberedRows:
    """Convert a list of equally long lists, as online spreadsheets export it. Other lists give no rows."""
    if not items or not all(isinstance(item, list) and len(item) == len(items[0]) > 1 for item in items):
        return []
    rows = [(number, ["" if cell is None else str(cell) for cell in item]) for number, item in enumerate(items, 1)]
    return rows if trim_to_header(rows[:1], schema) or add_inferred_header(rows, schema) else []


def _is_entry(item: Any, schema: TableSchema) -> bool:
    """Return True for a string, or for an object that has a required column."""
    if isinstance(item, dict):
        return schema.score_header(flatten_entry(item, schema)).exact > 0
    return isinstance(item, str)


def _is_file_mapping(value: Any) -> bool:
    return isinstance(value, dict) and bool(value) and all(map(is_file_name, value.values()))


def _is_object_list(value: Any) -> bool:
    return _is_entry_list(value) and bool(value) and isinstance(value[0], dict)


def _is_entry_list(value: Any) -> bool:
    """Return True for a list, unless it is one prompt schedule such as `[{"at": 0, "text": "rain"}, ...]`."""
    return isinstance(value, list) and not (value and all(isinstance(item, dict) and "at" in item for item in value))
