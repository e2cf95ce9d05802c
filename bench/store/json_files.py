"""Read, write and validate the store's JSON files, which have null for undefined numbers.

Example:
    >>> write_json(Path("a.json"), {"mean": float("nan")})
    >>> read_json(Path("a.json"))
    {'mean': None}
"""

import dataclasses
import json
import math
import os
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import msgspec

from bench.config.provenance import current_release
from bench.errors import CorruptFileError, StoreError
from bench.store.file_operations import encode_text, read_bytes, write_bytes

_REPAIR_HINT = "repeating the command that wrote it, such as `score` or `run`, regenerates it"

_CONVERSION_LOCKS: dict[int, threading.RLock] = {}
"""One lock per process ID, because a forked process may inherit a lock that is held.

msgspec crashes the process if two threads convert to a dataclass for the first time.
"""


def read_json(path: Path) -> dict[str, Any]:
    """Read a JSON file that contains an object."""
    return parse_json(path, read_bytes(path))


def parse_json(path: Path, text: bytes) -> dict[str, Any]:
    """Parse the content of a JSON file. Raise CorruptFileError unless it is a valid JSON object."""
    try:
        content = json.loads(text.decode(), parse_constant=_parse_finite_float, parse_float=_parse_finite_float)
    except (ValueError, RecursionError) as cause:
        raise CorruptFileError(f"{path}: corrupt ({cause}); {_REPAIR_HINT}") from cause
    if not isinstance(content, dict):
        raise CorruptFileError(f"{path}: corrupt (not a JSON object); {_REPAIR_HINT}")
    return content


def _parse_finite_float(text: str) -> float:
    """Parse a float. Raise ValueError for NaN and infinities, which `write_json` never writes."""
    if not math.isfinite(value := float(text)):
        raise ValueError(f"{text} is not a finite number")
    return value


def parse_as[T](raw: Mapping[str, Any], kind: type[T], path: Path) -> T:
    """Convert parsed JSON to an instance of `kind`. Raise CorruptFileError if a field has the wrong type."""
    try:
        with _CONVERSION_LOCKS.setdefault(os.getpid(), threading.RLock()):
            return msgspec.convert(raw, kind)
    except msgspec.ValidationError as cause:
        raise schema_error(path, str(cause).replace("`$.", "`").replace(" - at ", " at ")) from cause


def schema_error(path: Path, problem: str) -> CorruptFileError:
    """Return the error for a file with invalid content. `problem` describes what is wrong."""
    return CorruptFileError(f"{path}: invalid content ({problem}); {_REPAIR_HINT}")


def check_format(where: str | Path, content: Mapping[str, Any], known: int | str, key: str = "format") -> None:
    """Raise StoreError if the content's format is newer than `known`. Content without a format has format 1."""
    stored_format = content.get(key, 1)
    if _format_number(stored_format) > _format_number(known):
        stored_release = content.get("release")
        writer = (
            f"release {stored_release}" if isinstance(stored_release, str) and stored_release else "a newer release"
        )
        raise StoreError(
            f"{where}: {key} {stored_format}, written by {writer}. This release, {current_release()}, reads up to "
            f"{key} {known}. Update longvideo-bench."
        )


def _format_number(form: object) -> int:
    """Return the version number in a format such as 2 or "judgements 2", or 0 if it has none."""
    number = form.rpartition(" ")[2] if isinstance(form, str) else str(form)
    return int(number) if number.isdecimal() else 0


def write_json(path: Path, content: Mapping[str, Any]) -> None:
    """Write a JSON file atomically. NaN and infinities become null."""
    write_bytes(path, encode_json(content))


def encode_json(content: Mapping[str, Any]) -> bytes:
    """Return the bytes of a JSON file. NaN and infinities become null."""
    return encode_text(json.dumps(nan_to_none(content), indent=1, ensure_ascii=False, allow_nan=False) + "\n")


def nan_to_none(value: Any) -> Any:
    """Return a copy of JSON content in which NaN and infinities are replaced by None, and dataclasses by dicts."""
    if isinstance(value, float):
        return value if math.isfinite(value) else None
    if isinstance(value, Mapping):
        return {str(key): nan_to_none(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [nan_to_none(item) for item in value]
    if dataclasses.is_dataclass(value):  # `dataclasses.asdict` would call `deepcopy` on every number of every series.
        return {field.name: nan_to_none(getattr(value, field.name)) for field in dataclasses.fields(value)}
    return value
