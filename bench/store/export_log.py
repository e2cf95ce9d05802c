"""Remember which video each exported file name has stood for, because another tool's results have only the names.

Each command adds one file and changes none, so several writers need no lock.
"""

import hashlib
import json
from collections.abc import Iterable
from typing import Annotated

import msgspec

from bench._system.console import escape_text
from bench.errors import CorruptFileError
from bench.store.backends import Folder
from bench.store.file_operations import list_visible, make_folders, read_bytes, write_bytes

EXPORTS_FOLDER = "exports"

FileName = Annotated[str, msgspec.Meta(pattern=r"\A[^/\\:\x00]+\.(mp4|png)\Z")]
FolderName = Annotated[str, msgspec.Meta(pattern=r"\A[a-z0-9_-]{1,64}\Z")]


class ExportedName(msgspec.Struct, frozen=True):
    """A video that has had a name in an export.

    Attributes:
        method: The name of the model and of its folder.
        name: The name of the file.
        sample: A hash of the video's prompt and seed.
        source: The SHA-256 of the stored video.
        folder: The absolute path of the export, or "" if it is unknown.
        time: The POSIX time at which the video got this name in this folder, or 0 if it is unknown.
    """

    method: FolderName
    name: FileName
    sample: str
    source: str
    folder: str = ""
    time: float = 0.0


class ExportLog:
    """The exported names of a run. They include those of other runs' videos that were in the same folders."""

    def __init__(self, files: Folder) -> None:
        self._files = files

    def read(self) -> list[ExportedName]:
        """Return all entries, the latest first. Raise CorruptFileError if a file is corrupt."""
        entries = []
        for path in list_visible(self._files.path / EXPORTS_FOLDER, "*.json"):
            try:
                entries += msgspec.convert(json.loads(read_bytes(path)), list[ExportedName])
            except (ValueError, msgspec.ValidationError) as cause:
                address = self._files.address(f"{EXPORTS_FOLDER}/{path.name}")
                advice = "Restore it, or delete it and import only the results of a new export"
                raise CorruptFileError(escape_text(f"{address}: corrupt ({cause}). {advice}")) from cause
        return sorted(entries, key=lambda entry: -entry.time)

    def add(self, entries: Iterable[ExportedName]) -> None:
        """Store the entries that are new. A repeated export keeps the time of the first one."""
        known = {msgspec.structs.replace(entry, time=0.0) for entry in self.read()}
        if new := [entry for entry in entries if msgspec.structs.replace(entry, time=0.0) not in known]:
            name, content = encode_log(new)
            make_folders(self._files.path, EXPORTS_FOLDER)
            write_bytes(self._files.path / name, content)
            self._files.upload(name)


def encode_log(entries: Iterable[ExportedName]) -> tuple[str, bytes]:
    """Return the name and the content of a results folder's file with these entries."""
    content = json.dumps(msgspec.to_builtins(list(entries))).encode()
    return f"{EXPORTS_FOLDER}/{hashlib.sha256(content).hexdigest()[:16]}.json", content
