"""Detect weight files that are empty, truncated or placeholders, from their headers alone.

A file of many GB is checked in milliseconds, and without PyTorch. Changed bytes inside a tensor are not detected.
"""

import json
import pickle
import zipfile
from collections.abc import Iterator, Sequence
from fnmatch import fnmatch
from pathlib import Path
from typing import Any, BinaryIO

from generators.paths import is_dir, is_file

PICKLE_EXTENSIONS = (".ckpt", ".pt", ".pth", ".bin")
"""File extensions of pickled checkpoints."""

WEIGHT_EXTENSIONS = (".safetensors", *PICKLE_EXTENSIONS)

MODEL_FILES = (*(f"*{extension}" for extension in WEIGHT_EXTENSIONS), "*config.json", "*index*.json")
"""The patterns of the files that are checked in a folder whose required files are unknown."""

TEXT_EXTENSIONS = ("", ".txt", ".tab", ".tsv", ".csv", ".md", ".py")
"""File extensions of plain text, such as word lists. Such a file may be empty, unless it is a vocabulary."""

VOCABULARY_FILES = ("merges.txt", "vocab.txt")

MAX_HEADER_BYTES = 100_000_000
"""The limit of the safetensors format."""

TRUNCATED = "is truncated or corrupt"

_LFS_POINTER = b"version https://git-lfs"
_WEB_PAGES = (b"<!doctype html", b"<html")
LEGACY_CHECKPOINT = pickle.dumps(0x1950A86A20F9469CFC6C, protocol=2)
"""The magic number at the start of a checkpoint that PyTorch wrote before version 1.6."""

_BYTES_PER_ELEMENT = {"Double": 8, "Long": 8, "Float": 4, "Int": 4, "Half": 2, "BFloat16": 2, "Short": 2}


def find_damaged_files(path: Path, patterns: Sequence[str] = MODEL_FILES) -> Iterator[tuple[Path, str]]:
    """Yield each damaged file with its problem. In a folder, only visible files that match `patterns` are checked."""
    if is_dir(path) and not any(path.glob("*")):
        yield path, "is an empty folder"
    for file in [path] if is_file(path) else _list_files(path, patterns):
        if file != path and _is_empty_text(file):
            continue
        if problem := describe_damage(file):
            yield file, problem
        elif file.name.endswith(".json") and ".index." in file.name:
            yield from ((shard, "is missing") for shard in _list_missing_shards(file))


def _is_empty_text(file: Path) -> bool:
    return file.suffix in TEXT_EXTENSIONS and file.name not in VOCABULARY_FILES and file.stat().st_size == 0


def _list_files(folder: Path, patterns: Sequence[str]) -> list[Path]:
    """Return the matching files in a model's folder and its subfolders. Deeper folders need a pattern of their own."""
    files = {*folder.glob("*"), *folder.glob("*/*")}
    files.update(file for pattern in patterns if pattern.count("/") > 1 for file in folder.glob(pattern))
    matching = []
    for file in sorted(files):
        name = file.relative_to(folder)
        is_hidden = any(part.startswith(".") for part in name.parts)
        if not is_hidden and is_file(file) and any(fnmatch(name.as_posix(), pattern) for pattern in patterns):
            matching.append(file)
    return matching


def _list_missing_shards(index: Path) -> list[Path]:
    """Return the absent shards of a checkpoint. If all are absent, the index is of a variant that was left out."""
    shards = [index.parent / name for name in list_shards(index)]
    missing = [shard for shard in shards if not is_file(shard)]
    return missing if len(missing) < len(shards) else []


def list_shards(index: Path) -> list[str]:
    """Return the names of the files that a checkpoint's index lists."""
    weight_map = read_index(index).get("weight_map")
    if not isinstance(weight_map, dict):
        return []
    return sorted({Path(name).name for name in set(map(str, weight_map.values()))})


def read_index(file: Path) -> dict[str, Any]:
    """Return the index of a checkpoint or a pipeline. It is empty for a file that `describe_damage` reports."""
    content = None if describe_damage(file) else json.loads(file.read_bytes())
    return content if isinstance(content, dict) else {}


def describe_damage(file: Path) -> str:
    """Return what is wrong with a file, such as "is empty", or "" if it seems complete."""
    try:
        with file.open("rb") as stream:
            start = stream.read(64)
        if not start:
            return "is empty"
        if start.startswith(_LFS_POINTER):
            return "is a Git LFS pointer instead of the file itself"
        if start.lstrip().lower().startswith(_WEB_PAGES):
            return "is a web page instead of the file itself"
        return "" if _is_complete(file, start) else TRUNCATED
    except OSError as error:
        return f"cannot be read ({error.strerror})"


def reveals_truncation(file: Path) -> bool:
    """Return whether a file has a format in which `describe_damage` would notice a missing end."""
    with file.open("rb") as stream:
        is_checkpoint = stream.read(len(LEGACY_CHECKPOINT)).startswith((b"PK", LEGACY_CHECKPOINT))
    return file.suffix in (".safetensors", ".json") or (file.suffix in PICKLE_EXTENSIONS and is_checkpoint)


def _is_complete(file: Path, start: bytes) -> bool:
    """Return whether a file that begins with `start` has its end. A file of an unknown format counts as complete."""
    if file.suffix == ".safetensors":
        return read_safetensors_header(file) is not None
    if file.suffix == ".json":
        return _parse_json(file.read_bytes()) is not None
    if file.suffix not in PICKLE_EXTENSIONS:
        return True
    if start.startswith(b"PK"):
        return zipfile.is_zipfile(file)
    if start.startswith(LEGACY_CHECKPOINT):
        return _is_complete_legacy_checkpoint(file)
    return any(start) and not LEGACY_CHECKPOINT.startswith(start)  # Some download tools first fill a file with zeros.


def _parse_json(text: bytes) -> Any:
    """Return the value of a JSON text, or None if the text is invalid."""
    try:
        return json.loads(text)
    except ValueError, RecursionError:
        return None


def read_safetensors_header(file: Path) -> dict[str, Any] | None:
    """Return the header of a safetensors file, or None if it is invalid or does not match the file's size."""
    with file.open("rb") as stream:
        header_size = int.from_bytes(stream.read(8), "little")
        header = _parse_json(stream.read(header_size)) if header_size <= MAX_HEADER_BYTES else None
    if not isinstance(header, dict):
        return None
    try:
        ends = [int(tensor["data_offsets"][1]) for name, tensor in header.items() if name != "__metadata__"]
    except LookupError, TypeError, ValueError:
        return None
    return header if file.stat().st_size == 8 + header_size + max(ends, default=0) else None


def _is_complete_legacy_checkpoint(file: Path) -> bool:
    """Check the format of PyTorch before 1.6: five pickles, and then each storage after its length in eight bytes."""
    storage_bytes: dict[str, int] = {}
    with file.open("rb") as stream:
        try:
            for _ in range(5):
                _StorageSizeReader(stream, storage_bytes).load()
        except EOFError, pickle.UnpicklingError, ValueError, TypeError, AttributeError, LookupError:
            return False
        return file.stat().st_size >= stream.tell() + sum(8 + size for size in storage_bytes.values())


class _Placeholder:
    """Stands in for every class and function of a pickle, and for their results."""

    def __init__(self, *arguments: object, **options: object) -> None:
        """Ignore the arguments."""

    def __call__(self, *arguments: object) -> _Placeholder:
        return self

    __setstate__ = __setitem__ = append = extend = add = __call__


class _StorageSizeReader(pickle.Unpickler):
    """An unpickler that imports and runs nothing, and records the size of each storage in `storage_bytes`."""

    def __init__(self, stream: BinaryIO, storage_bytes: dict[str, int]) -> None:
        super().__init__(stream, encoding="latin1")
        self._storage_bytes = storage_bytes

    def find_class(self, module: str, name: str) -> type[_Placeholder]:
        return type(name, (_Placeholder,), {})

    def persistent_load(self, reference: Any) -> _Placeholder:
        if reference[0] == "storage":
            _, storage_class, key, _, count, *_ = reference
            element_type = storage_class.__name__.removesuffix("Storage")
            self._storage_bytes[key] = int(count) * _BYTES_PER_ELEMENT.get(element_type, 1)
        return _Placeholder()
