"""Keep the user's files that are in the way of an output which a command names by itself.

A command replaces a file only if it has the new content already, or a content that a command wrote under this name.
A text file's line endings do not count, because git converts them.
Any other file, folder or link is renamed first, for example from `table1.tex` to `table1.saved-1.tex`.
"""

import hashlib
import re
from collections.abc import Mapping
from functools import partial
from itertools import count
from pathlib import Path

import msgspec

from bench._system.console import escape_text, log_message
from bench._system.portability import describe_write_error, retry_while_open
from bench.errors import StoreError
from bench.store.backends import Folder
from bench.store.file_operations import file_digest, read_bytes, write_bytes
from bench.store.json_files import write_json
from generators.paths import exists, is_file, is_symlink

SAVED_NAME = re.compile(r"\.saved-\d+(\.|$)")
"""Finds the mark in the name of a renamed file."""

OUTPUT_LIST = ".outputs.json"
"""Name of the file that has the hashes of what `write_outputs` wrote into a folder."""

MAX_VERSIONS = 16
"""The number of hashes that are kept for each output. With several writers, the latest need not be that of the file."""

TEXT_EXTENSIONS = frozenset({".csv", ".html", ".json", ".md", ".svg", ".tex", ".txt"})
"""The file extensions of the outputs that are text."""


def is_taken(path: Path) -> bool:
    """Return whether anything has this path, even a broken link."""
    return is_symlink(path) or exists(path)


def find_free_path(path: Path) -> Path:
    """Return the first path such as `scores-2.json` that is not taken, as an alternative to `scores.json`."""
    candidates = (path.with_name(f"{path.stem}-{number}{path.suffix}") for number in count(2))
    return next(candidate for candidate in candidates if not is_taken(candidate))


def find_digest(path: Path) -> str | None:
    """Return the SHA-256 of a regular file that the user may read. Return None for anything else, such as a link."""
    if is_symlink(path) or not is_file(path):
        return None
    try:
        return file_digest(path)
    except StoreError as error:
        if isinstance(error.__cause__, PermissionError | FileNotFoundError):
            return None
        raise


def find_digests(path: Path) -> set[str]:
    """Return the hashes under which a file may be listed: its own and, for text, those with either line ending."""
    digest = find_digest(path)
    if digest is None:
        return set()
    if path.suffix not in TEXT_EXTENSIONS:
        return {digest}
    return {digest, hash_text(path, b"\n"), hash_text(path, b"\r\n")}


def hash_text(path: Path, line_ending: bytes) -> str:
    """Return the SHA-256 that a text file would have if all its lines had this ending."""
    return hashlib.sha256(read_bytes(path).replace(b"\r\n", b"\n").replace(b"\n", line_ending)).hexdigest()


def set_aside(path: Path) -> Path:
    """Rename a file, folder or link, and return its new path. Only an identical earlier copy is ever replaced."""
    for number in count(1):
        saved = path.with_name(f"{path.stem}.saved-{number}{path.suffix}")
        if not is_taken(saved) or _are_identical(path, saved):
            break
    try:
        retry_while_open(partial(path.replace, saved))
    except OSError as cause:
        raise StoreError(f"{path}: cannot be written ({describe_write_error(cause)})") from cause
    return saved


def _are_identical(first: Path, second: Path) -> bool:
    if is_symlink(first) and is_symlink(second):
        return first.readlink() == second.readlink()
    digest = find_digest(first)
    return digest is not None and digest == find_digest(second) and not first.samefile(second)


def warn_of_renames(renames: Mapping[str, str]) -> None:
    """Log one warning that lists the old and the new name of each file, if there are any."""
    if renames:
        pairs = escape_text(", ".join(f"{old} to {new}" for old, new in sorted(renames.items())))
        log_message(
            "warning: the output folder had files in the way that were edited, or are not recorded as earlier output. "
            f"They were renamed: {pairs}"
        )


def set_aside_stored(files: Folder, name: str) -> str:
    """Like `set_aside`, for a fetched file at the top of a folder or bucket. The caller must then replace the file."""
    path = files.path / name
    files.fetch(*files.list_names(f"{path.stem}.saved-"))
    saved = set_aside(path).name
    files.upload(saved)
    files.remove_copy(name)
    return saved


def write_outputs(files: Folder, contents: Mapping[str, bytes]) -> None:
    """Write files by name to the top of a folder or bucket, and rename the user's files that are in the way."""
    renames = {}
    listing = files.path / OUTPUT_LIST
    try:
        files.fetch_latest(OUTPUT_LIST)
        if is_taken(listing) and _read_outputs(listing) is None:
            renames[OUTPUT_LIST] = set_aside_stored(files, OUTPUT_LIST)
        # The hashes are stored first, so that the files are known even if the command is killed.
        known = files.update(OUTPUT_LIST, partial(_record_outputs, listing, contents))
        for name, content in contents.items():
            files.fetch_latest(name)
            if is_taken(files.path / name) and find_digests(files.path / name).isdisjoint(known[name]):
                renames[name] = set_aside_stored(files, name)
            write_bytes(files.path / name, content)
            files.upload(name)
    finally:
        warn_of_renames(renames)


def _read_outputs(path: Path) -> dict[str, list[str]] | None:
    """Return the hashes in an `OUTPUT_LIST` by name, or None if it is missing, corrupt, or from another program."""
    if find_digest(path) is None:
        return None
    try:
        return msgspec.json.decode(read_bytes(path), type=dict[str, list[str]])
    except msgspec.DecodeError, UnicodeDecodeError:
        return None


def _record_outputs(path: Path, contents: Mapping[str, bytes]) -> dict[str, list[str]]:
    """Add the hashes of new contents to an `OUTPUT_LIST`, and return all its hashes by name."""
    known = _read_outputs(path) or {}
    for name, content in contents.items():
        digest = hashlib.sha256(content).hexdigest()
        others = [other for other in known.get(name, []) if other != digest]
        known[name] = [digest, *others][:MAX_VERSIONS]
    write_json(path, known)
    return known
