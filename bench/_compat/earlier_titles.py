"""The titles that releases 0.10.0 and 0.11.0 gave to the rows of a sweep. They still select their rows.

These releases shortened each value on its own, so different values could look alike.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import PureWindowsPath
from typing import Any

from bench._system.console import abbreviate, to_one_line

MAX_NAMED = 3
MAX_LENGTH = 50


def list_earlier_labels(
    own: Mapping[str, Any], other: Mapping[str, Any], prefix: str = "", *, unset: str = "default"
) -> Iterator[tuple[str, str]]:
    """Yield the dotted name of each setting that differs, and its label in 0.11.0. `unset` stands for None."""
    for name in dict.fromkeys([*own, *other]):
        value, other_value = own.get(name), other.get(name)
        if isinstance(value, Mapping) and isinstance(other_value, Mapping):
            yield from list_earlier_labels(value, other_value, f"{prefix}{name}.", unset=unset)
        elif value != other_value and (prefix or (name in own and name in other)):
            yield f"{prefix}{name}", f"{prefix}{name}={_format_value(value, unset)[:MAX_LENGTH]}"


def _format_value(value: object, unset: str) -> str:
    if value is None:
        return unset
    if isinstance(value, list | tuple):
        return " ".join(_format_value(item, unset) for item in value)
    path = PureWindowsPath(str(value))
    return path.name if path.anchor else str(value)


def title_sweep_row(title: str, labels: Sequence[str]) -> str:
    """Return the title that 0.11.0 gave to a row with these labels."""
    labels = [to_one_line(label) for label in labels]
    if all(label in title for label in labels[:MAX_NAMED]):
        return title
    return f"{title} ({abbreviate(labels, MAX_NAMED)})"


def title_hidden_row(
    title: str, format_labels: Sequence[str], own: Mapping[str, Any], current: Mapping[str, Any]
) -> tuple[str, str]:
    """Return the titles that 0.11.0 and 0.10.0 gave to the row of an earlier command's videos."""
    labels_0_11 = [label for _, label in list_earlier_labels(own, current)]
    labels_0_10 = [label[:MAX_LENGTH] for _, label in list_earlier_labels(own, current, unset="None")]

    def append(labels: Sequence[str]) -> str:
        return to_one_line(f"{title} ({abbreviate([*format_labels, *labels], MAX_NAMED) or 'earlier run'})")

    return append(labels_0_11), append(labels_0_10)
