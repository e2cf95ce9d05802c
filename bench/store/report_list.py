"""Read which files the reports have written into a folder, and with which content.

A finished report lists its files and their hashes in `FILE_LIST`. Until then, it adds a small list to `PENDING_FOLDER`
before it puts each file in place, so that its files are known even if it is killed. A folder may come from someone
else, so a listed name counts only if a report could have written it.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path, PurePath

import msgspec

from bench.errors import StoreError
from bench.store.file_operations import encode_text, read_bytes
from bench.store.json_files import read_json
from bench.store.migrations.mawe_formula import rename_mawe_in_options
from bench.store.own_files import find_digest, find_digests
from generators.paths import is_symlink, list_folder

FILE_LIST = ".files.json"
"""Name of the file that lists everything the last finished report wrote, and its options."""

PENDING_FOLDER = ".files.pending"

FIGURES_FOLDER = "figures"

SUBFOLDERS = (FIGURES_FOLDER, "vbench", "videos", "strips")
"""The subfolders that a report writes to. Only early releases have `strips`."""

MAX_NAME_BYTES = 255


@dataclass(frozen=True)
class FileList:
    """The content of a list, without the report's options.

    Attributes:
        files: The relative POSIX paths of the report's files.
        sha256: The hashes of the contents that reports gave each file, or None if the list has none.
    """

    files: tuple[str, ...] = ()
    sha256: dict[str, list[str]] | None = None


def read_list(path: Path) -> FileList | None:
    """Return the list in a file, or None if it is missing, corrupt, or from another program."""
    if find_digest(path) is None:
        return None
    try:
        content = json.loads(read_bytes(path))
        listed = msgspec.convert(content, FileList)
    except ValueError, RecursionError, msgspec.ValidationError:
        return None
    if content and listed.sha256 is None and "index.html" not in listed.files:
        return None
    return listed


def list_report_files(path: Path) -> list[str]:
    """Return the names of the files that the last finished report wrote into the folder `path`."""
    listed = read_list(path / FILE_LIST)
    return [] if listed is None else list(listed.files)


def read_file_list(path: Path) -> Mapping[str, object]:
    """Return the content of a report's `FILE_LIST`, which is empty if the file is missing or corrupt."""
    try:
        return rename_mawe_in_options(read_json(path / FILE_LIST))
    except StoreError:
        return {}


def read_digests(folder: Path) -> dict[str, set[str]]:
    """Return the hashes of what finished and unfinished reports wrote into a folder, by file name.

    A list without hashes stands for the present content of its files.
    """
    digests: dict[str, set[str]] = {}
    for listed in filter(None, map(read_list, (folder / FILE_LIST, *list_pending(folder)))):
        for name in filter(is_report_name, listed.files if listed.sha256 is None else listed.sha256):
            if listed.sha256 is not None:
                digests.setdefault(name, set()).update(listed.sha256[name])
            elif present := find_report_digests(folder, name):
                digests.setdefault(name, set()).update(present)
    return digests


def encode_digests(digests: dict[str, set[str]]) -> dict[str, object]:
    """Return the field of a list that `read_digests` reads."""
    return {"sha256": {name: sorted(digests[name]) for name in sorted(digests)}}


def list_pending(folder: Path) -> list[Path]:
    """Return the lists of the unfinished reports in a folder."""
    pending = folder / PENDING_FOLDER
    return [] if is_symlink(pending) else list_folder(pending, "*~.json")


def find_report_digests(folder: Path, name: str) -> set[str]:
    """Like `find_digests`, but a file behind a linked subfolder does not count either."""
    path = folder / name
    return set() if path.parent != folder and is_symlink(path.parent) else find_digests(path)


def is_report_name(name: str) -> bool:
    """Return whether a relative POSIX path names a visible file in a report's folder, or in one of `SUBFOLDERS`.

    Example:
        >>> [is_report_name(name) for name in ("videos/a.mp4", "../a.mp4", "/a.mp4", "sections/a.tex", ".git")]
        [True, False, False, False, False]
    """
    subfolder, slash, file = name.rpartition("/")
    is_plain = PurePath(file).name == file and not file.startswith(".") and 0 < len(encode_text(file)) <= MAX_NAME_BYTES
    return is_plain and (subfolder in SUBFOLDERS if slash else file not in SUBFOLDERS)


def describe_incomplete(folder: Path | str) -> str:
    """Return what to tell the user after a report has stopped midway."""
    return f"The report in {folder} is incomplete, and may mix old and new files. Write it again to complete it."
