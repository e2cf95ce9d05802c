"""Label the settings in which several rows differ, so that different values never look alike.

Example:
    >>> label_settings([{"steps": 4, "file": "/logs/a/last.pt"}, {"steps": 4, "file": "/logs/b/last.pt"}])
    [{'file': 'file=a/last.pt'}, {'file': 'file=b/last.pt'}]
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import combinations
from pathlib import PureWindowsPath
from typing import Any

from bench._system.console import to_one_line
from bench._system.grouping import count_common_prefix, list_strings
from bench._system.shortening import ELLIPSIS, shorten_titles
from generators.supervision.redaction import restore_hidden

MAX_VALUE_WIDTH = 50

_UNSET = object()
"""The value of a key that a dictionary lacks."""

_UNSET_LABEL = "default"

_QUOTED_TEXTS = ("", "True", "False", "None", _UNSET_LABEL)
"""Texts that would read as another value without quotes."""

_HOME_FOLDER = re.compile(r"^(?:[A-Za-z]:)?[/\\](?:home|Users)[/\\][^/\\]+(?=[/\\].)")


def find_differing_settings(rows: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Return each row's values of the settings that differ between the rows, by their dotted names.

    Releases add settings, so a top-level setting is compared only between the rows that have it.
    """
    rows = restore_hidden(rows, known=rows)
    differing: list[dict[str, Any]] = [{} for _ in rows]
    for name in _list_keys(rows):
        indices = [index for index, row in enumerate(rows) if name in row]
        for dotted_name, values in _find_differences(name, [rows[index][name] for index in indices]):
            for index, value in zip(indices, values, strict=True):
                differing[index][dotted_name] = value
    return differing


def label_settings(rows: Sequence[Mapping[str, Any]]) -> list[dict[str, str]]:
    """Return the label "NAME=VALUE" for each value of `find_differing_settings`."""
    differing = find_differing_settings(rows)
    labels: list[dict[str, str]] = [dict.fromkeys(row, "") for row in differing]
    for name in _list_keys(differing):
        values = {index: row[name] for index, row in enumerate(differing) if name in row}
        for index, text in zip(values, _format_values(list(values.values())), strict=True):
            labels[index][name] = to_one_line(f"{name}={text}")
    return labels


def _list_keys(dictionaries: Iterable[Mapping[str, Any]]) -> list[str]:
    return list(dict.fromkeys(key for dictionary in dictionaries for key in dictionary))


def _find_differences(name: str, values: Sequence[Any]) -> Iterator[tuple[str, Sequence[Any]]]:
    """Yield a setting and its values if they differ. Dictionaries are compared key by key."""
    if all(isinstance(value, Mapping) for value in values):
        for key in _list_keys(values):
            yield from _find_differences(f"{name}.{key}", [value.get(key, _UNSET) for value in values])
    elif any(value != values[0] for value in values[1:]):
        yield name, values


def _format_values(values: Sequence[Any]) -> tuple[str, ...]:
    """Format the values of one setting. They get quotes and brackets only if they would look alike without them."""
    short_paths = _shorten_paths({path for value in values for path in _find_paths(value)})
    texts = [to_one_line(_format_plain(value, short_paths)) for value in values]
    pairs = combinations(zip(values, texts, strict=True), 2)
    if any(text == other_text and value != other_value for (value, text), (other_value, other_text) in pairs):
        texts = [to_one_line(_format_literal(value, short_paths)) for value in values]
    return shorten_titles(texts, MAX_VALUE_WIDTH)


def _format_plain(value: object, short_paths: Mapping[str, str]) -> str:
    """Format a value as on a command line: a text without quotes, and a flat list with spaces between its items."""
    if isinstance(value, str) and value.strip() not in _QUOTED_TEXTS:
        return short_paths.get(value, value)
    if isinstance(value, list | tuple) and value and not any(isinstance(item, list | tuple) for item in value):
        return " ".join(_format_plain(item, short_paths) for item in value)
    return _format_literal(value, short_paths)


def _format_literal(value: object, short_paths: Mapping[str, str]) -> str:
    """Format a value with quotes and brackets."""
    if value is _UNSET:
        return _UNSET_LABEL
    if isinstance(value, str):
        return repr(f"{ELLIPSIS}/{short_paths[value]}" if value in short_paths else value)
    if isinstance(value, list | tuple):
        return "[" + ", ".join(_format_literal(item, short_paths) for item in value) + "]"
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{key}={_format_literal(item, short_paths)}" for key, item in value.items()) + "}"
    return str(value)


def _find_paths(value: object) -> Iterator[str]:
    """Yield the absolute paths in a value."""
    for text in list_strings(value):
        path = PureWindowsPath(text)  # It accepts the separators of all platforms.
        if path.root and path.name:
            yield text


def _shorten_paths(paths: Iterable[str]) -> dict[str, str]:
    """Reduce absolute paths to their file names, because reports are shared. Equal names keep folders that differ."""
    parts = {path: PureWindowsPath(_HOME_FOLDER.sub("/~", path)).parts[1:] for path in paths}  # without user names
    short_paths = {}
    for path, (*folders, name) in parts.items():
        namesakes = [other_folders for *other_folders, other_name in parts.values() if other_name == name]
        short_paths[path] = "/".join([*_select_distinct_folders(folders, namesakes), name])
    return short_paths


def _select_distinct_folders(folders: list[str], namesakes: Sequence[list[str]]) -> list[str]:
    """Return the folders that tell a file from the others of its name, with "…" for the folders between them.

    `namesakes` has the folders of all these files. Walk up from the file until no other one can be mistaken for it.
    """
    below_shared_root = folders[count_common_prefix(namesakes) :]
    lookalikes = [other for other in namesakes if other != folders]
    shown: list[str] = []
    for folder in reversed(below_shared_root):
        if not lookalikes:
            break
        remaining = [other[:-1] for other in lookalikes if other and other[-1] == folder]
        if len(remaining) < len(lookalikes):
            shown.insert(0, folder)
        elif not shown or shown[0] != ELLIPSIS:
            shown.insert(0, ELLIPSIS)
        lookalikes = remaining
    return shown
