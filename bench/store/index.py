"""An index of the records and videos that commands have read: the next command reads only those that have changed.

The file is derived and safe to delete. What it says of a file counts only as long as that file has the size, times and
number that it had then, so whatever was changed, removed or damaged is read again.
"""

from __future__ import annotations

import hashlib
import time
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

import msgspec

from bench._system.garbage_collection import gc_disabled
from bench.config.provenance import current_release
from bench.errors import StoreError
from bench.store.external_videos import TIMESTAMP_RESOLUTION, HashedFiles, hash_video, stat_fingerprint
from bench.store.files import atomic_write, read_bytes
from bench.store.folder import FileState, Folder
from bench.store.records import Record, read_record
from metrics.decoding import READER_VERSION

INDEX_FILE = ".index"
"""Name of the file in the folder of a run."""

MIN_READS_TO_SAVE = 100
"""Files that a command has read when it writes the index: fewer are read in no time."""

DIGEST_BYTES = 32


@dataclass
class _IndexContent:
    """The content of the file: outlines by name, each behind the state of its file; videos by length and path."""

    written_by: str = ""
    outlines: dict[str, tuple[FileState, Record]] = field(default_factory=dict)
    videos: dict[str, HashedFiles] = field(default_factory=dict)


class Index:
    """The records and videos that this command and earlier ones have read.

    Args:
        path: the file; None to keep nothing for the next command.
    """

    def __init__(self, path: Path | None) -> None:
        self._path = path
        self._read = 0

    @cached_property
    def _content(self) -> _IndexContent:
        """The content of the file; nothing if it is damaged, or if another release wrote it."""
        if self._path is not None:
            with suppress(StoreError, msgspec.DecodeError, RecursionError):
                text = memoryview(read_bytes(self._path))
                digest, content = text[:DIGEST_BYTES], text[DIGEST_BYTES:]
                if hashlib.sha256(content).digest() == digest:
                    with gc_disabled():
                        known = msgspec.msgpack.decode(content, type=_IndexContent)
                    return known if known.written_by == _reader_version() else _IndexContent()
        return _IndexContent()

    def find_without_series(self, files: Folder, name: str) -> Record | None:
        """Returns a record without its series, None if there is none; reads its file only if that has changed."""
        state = files.stat(name)
        if state is None:
            return None
        known = self._content.outlines.get(name)
        if known is None or known[0] != state:
            files.fetch(name)
            known = self._content.outlines[name] = state, read_record(files.path / name, series=False)
            self._read += 1
        return known[1]

    def hash_video(self, path: Path, num_frames: int | None) -> HashedFiles:
        """Returns what `hash_video` does, and reads the video only if its files have changed."""
        name, marks = f"{num_frames} {path}", stat_fingerprint(path)
        known = self._content.videos.get(name)
        if known is None or not marks or known.marks != marks:
            known = self._content.videos[name] = hash_video(path, num_frames)
            self._read += 1
        return known

    def save(self) -> None:
        """Writes the file, if much had to be read; where it cannot be written, the next command reads all again.

        Files that changed a moment ago are left out: they could change again without another time.
        """
        if self._path is None or self._read < MIN_READS_TO_SAVE:
            return
        settled = time.time_ns() - TIMESTAMP_RESOLUTION * 1e9
        records = {name: (state, r) for name, (state, r) in self._content.outlines.items() if state.changed < settled}
        videos = {name: video for name, video in self._content.videos.items() if video.marks}
        with suppress(StoreError, UnicodeEncodeError, OverflowError):  # a name or a number that this form cannot hold
            content = msgspec.msgpack.encode(_IndexContent(_reader_version(), records, videos))
            with atomic_write(self._path) as temporary:
                temporary.write_bytes(hashlib.sha256(content).digest() + content)


def _reader_version() -> str:
    """Returns what decides how files are read."""
    return f"{current_release()}, frames {READER_VERSION}"
