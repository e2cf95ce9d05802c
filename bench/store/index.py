"""Cache parsed records and video hashes, so that the next command reads only the files that have changed.

The index file is safe to delete. An entry is valid only while its file's size, timestamps and inode are unchanged, so a
modified, removed or corrupted file is read again.
"""

import hashlib
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

import msgspec

from bench._system.file_state import is_settled
from bench._system.garbage_collection import gc_disabled
from bench.config.provenance import current_release
from bench.errors import StoreError, raise_if_transient
from bench.store.backends import FileStamp, Folder
from bench.store.external_videos import HashedFiles, has_stored_size, hash_video, size_on_disk, stat_fingerprint
from bench.store.file_operations import atomic_write, find_file, read_bytes
from bench.store.migrations.upgrade import read_upgraded_record
from bench.store.own_files import is_taken, set_aside, warn_of_renames
from bench.store.records import Record
from bench.store.storage_retries import retry_transient
from generators.paths import is_file
from metrics.decoding import READER_VERSION
from metrics.decoding.source_checks import stored_file
from metrics.errors import VideoError

INDEX_FILE = ".index"
"""The name of the index file in the results folder."""

MIN_READS_TO_SAVE = 100
"""`Index.save` writes only if a command had to read this many files. Reading fewer takes no noticeable time."""

BYTES_PER_READ = 2**20
"""A large video counts as one more file for each of these."""

DIGEST_BYTES = 32


@dataclass
class _IndexContent:
    """The content of the index file: (file state, record without series) by name, and hashes by length and path."""

    written_by: str = ""
    outlines: dict[str, tuple[FileStamp, Record]] = field(default_factory=dict)
    videos: dict[str, HashedFiles] = field(default_factory=dict)


class Index:
    """The records and video hashes that this command and earlier ones have read.

    Args:
        path: The index file, or None to keep the index in memory only.
    """

    def __init__(self, path: Path | None) -> None:
        self._path = path
        self._num_reads = 0
        self._has_new_hashes = False

    @cached_property
    def _content(self) -> _IndexContent:
        """The content of the index file. It is empty if the file is corrupt or was written by another release."""
        if self._path is not None:
            with suppress(StoreError, msgspec.DecodeError, RecursionError):
                if (content := _read_verified(self._path)) is not None:
                    with gc_disabled():
                        stored = msgspec.msgpack.decode(content, type=_IndexContent)
                    return stored if stored.written_by == _reader_version() else _IndexContent()
        return _IndexContent()

    def find_without_series(self, files: Folder, name: str) -> Record | None:
        """Return a record without its series, or None if it does not exist. Read its file only if it has changed."""
        state = files.stat(name)
        if state is None:
            return None
        entry = self._content.outlines.get(name)
        if entry is None or entry[0] != state:
            files.fetch(name)
            entry = self._content.outlines[name] = state, read_upgraded_record(files.path / name, series=False)
            self._num_reads += 1
        return entry[1]

    def hash_video(self, path: Path, num_frames: int | None) -> HashedFiles:
        """Return the hashes of a video. Read its files only if they have changed."""
        name = f"{num_frames} {path}"
        marks = stat_fingerprint(path)
        entry = self._content.videos.get(name)
        if entry is None or not marks or entry.marks != marks:
            entry = self._content.videos[name] = hash_video(path, num_frames)
            self._num_reads += 1 + size_on_disk(path) // BYTES_PER_READ
            self._has_new_hashes |= bool(entry.marks)
        return entry

    @retry_transient
    def hash_if_readable(self, path: Path, num_frames: int | None) -> HashedFiles:
        """Like `hash_video`, but return empty hashes if the video is missing or unreadable."""
        if find_file(stored_file(path)) is not None:
            try:
                return self.hash_video(path, num_frames)
            except (VideoError, OSError) as error:
                raise_if_transient(error)
        return HashedFiles("", "", "")

    def has_video(self, path: str, record: Record) -> bool:
        """Return whether a path holds the video that a record has scored. A file of another size is not read."""
        return has_stored_size(path, record) and self.hash_if_readable(Path(path), None).sha256 == record.video_sha256

    def save(self) -> None:
        """Write the index file if many files had to be read."""
        if self._num_reads >= MIN_READS_TO_SAVE:
            self._write()

    def save_hashes(self) -> None:
        """Write the index file if a video had to be hashed."""
        if self._has_new_hashes:
            self._write()

    def _write(self) -> None:
        """Write the index file. If writing fails, the next command reads the files again.

        Very recent files are left out, because they could change again without getting a new timestamp.
        """
        if self._path is None:
            return
        records = {
            name: (state, record)
            for name, (state, record) in self._content.outlines.items()
            if is_settled(state.changed)
        }
        videos = {name: video for name, video in self._content.videos.items() if video.marks}
        with suppress(StoreError, OSError, UnicodeEncodeError, OverflowError):  # msgpack cannot encode everything.
            content = msgspec.msgpack.encode(_IndexContent(_reader_version(), records, videos))
            if is_taken(self._path) and (not is_file(self._path) or _read_verified(self._path) is None):
                warn_of_renames({INDEX_FILE: set_aside(self._path).name})
            with atomic_write(self._path) as temporary:
                temporary.write_bytes(hashlib.sha256(content).digest() + content)


def _read_verified(path: Path) -> memoryview | None:
    """Return the content of an index file, or None if it does not match its hash."""
    text = memoryview(read_bytes(path))
    digest, content = text[:DIGEST_BYTES], text[DIGEST_BYTES:]
    return content if hashlib.sha256(content).digest() == digest else None


def _reader_version() -> str:
    """Return the versions that determine how files are read."""
    return f"{current_release()}, frames {READER_VERSION}"
