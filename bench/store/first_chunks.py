"""Store the shared first chunks, so that all writers continue the same one without a lock.

A first chunk has up to three files, but storage can create only one file exclusively. A writer therefore

1. packs its files into one *pending* file, and creates that unless it exists,
2. reads the pending file, which may be another writer's,
3. unpacks it, with the JSON file last, unless a valid first chunk is stored by now, and
4. removes the pending file.

The first pending file stays until the chunk is complete, so all writers in step 3 write the same bytes. A later pending
file is never unpacked. Any writer can finish for one that was killed, and a corrupt chunk is replaced in the same way.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

import msgspec

from bench.config.provenance import current_release
from bench.errors import CorruptFileError
from bench.store.backends import Folder
from bench.store.ffv1 import encode_video, frames_digest, read_whole_video
from bench.store.file_operations import list_visible, make_folders, read_bytes, write_bytes
from bench.store.json_files import check_format, encode_json, read_json
from bench.store.records import Record
from generators.api import Frames, InitialChunk

START_FORMAT = 1
"""The current value of `format` in a first chunk's JSON file. Files without this field have format 1."""

PENDING_PREFIX = "starts/.pending-"

SHARED_FIELDS = ("format", "release", "sha256", "base_sha256", "base_differs")
"""The only fields of a first chunk's JSON file that a bundle contains."""


@dataclass(frozen=True)
class _PendingChunk:
    """The content of a first chunk's files. `base_video` is empty if the base frames equal the frames."""

    metadata: bytes
    video: bytes
    base_video: bytes


class FirstChunks:
    """The first chunks of a run, by key."""

    def __init__(self, files: Folder) -> None:
        self._files = files

    def exists(self, key: str) -> bool:
        """Return whether a first chunk is stored, valid or not."""
        metadata_name, _, _ = _name_files(key)
        return self._files.stat(metadata_name) is not None

    def read_metadata(self, key: str) -> dict[str, Any]:
        """Return the content of a first chunk's JSON file, which is empty if that is missing or corrupt."""
        metadata_name, _, _ = _name_files(key)
        self._files.fetch(metadata_name)
        try:
            return read_json(self._files.path / metadata_name)
        except CorruptFileError:  # The chunk is generated when it is needed.
            return {}

    def read_fingerprints(self, key: str) -> dict[str, str]:
        """Return the fingerprints of the local files that a first chunk was generated with, if they were stored."""
        return dict(self.read_metadata(key).get("fingerprints", {}))

    def update_metadata(self, key: str, details: Mapping[str, Any]) -> None:
        """Replace some fields of a first chunk's JSON file."""
        name, _, _ = _name_files(key)
        path = self._files.path / name
        self._files.update(name, lambda: write_bytes(path, encode_json({**read_json(path), **details})))

    def discard(self, key: str) -> None:
        """Remove a first chunk's JSON file, so that the chunk is generated again."""
        metadata_name, _, _ = _name_files(key)
        self._files.discard(metadata_name)

    def list_keys(self) -> list[str]:
        """Return the keys of the stored first chunks."""
        return [path.stem for path in list_visible(self._files.path / "starts", "*.json")]

    def list_digests(self) -> list[str]:
        """Return the SHA-256 of each first chunk's frames, without reading the frames."""
        return list(self.read_digests().values())

    def read_digests(self) -> dict[str, str]:
        """Like `list_digests`, but by key."""
        digests = {key: self.read_metadata(key).get("sha256") for key in self.list_keys()}
        return {key: digest for key, digest in digests.items() if isinstance(digest, str)}

    def find_continued(self, records: Iterable[Record]) -> dict[tuple[str, int], tuple[str, Record]]:
        """Return the key of each prompt's and seed's stored first chunk, with the first record that has received it."""
        keys = {digest: key for key, digest in self.read_digests().items()}
        chunks: dict[tuple[str, int], tuple[str, Record]] = {}
        for record in records:
            if record.start in keys:
                chunks.setdefault((record.prompt_key, record.seed), (keys[record.start], record))
        return chunks

    def export(self, key: str, new_key: str) -> dict[str, Callable[[], bytes]]:
        """Return a function that reads each file of a first chunk, by the file's name in a bundle.

        Raises:
            CorruptFileError: The first chunk is missing or corrupt.
        """
        self.load(key)
        metadata = {name: value for name, value in self.read_metadata(key).items() if name in SHARED_FIELDS}
        _, video_name, base_name = _name_files(key)
        new_metadata_name, new_video_name, new_base_name = _name_files(new_key)
        readers: dict[str, Callable[[], bytes]] = {
            new_metadata_name: partial(encode_json, metadata),
            new_video_name: partial(self._read_file, video_name),
        }
        if metadata.get("base_differs"):
            readers[new_base_name] = partial(self._read_file, base_name)
        return readers

    def _read_file(self, name: str) -> bytes:
        with self._files.temporary_copy(name):
            self._files.fetch(name)
            return read_bytes(self._files.path / name)

    def load(self, key: str) -> tuple[InitialChunk, str]:
        """Return a first chunk and the SHA-256 of its frames. Raise CorruptFileError if it is missing or corrupt."""
        files = self._files
        metadata_name, video_name, base_name = _name_files(key)
        with files.naming_addresses(), files.temporary_copy(video_name), files.temporary_copy(base_name):
            files.fetch_latest(metadata_name)
            metadata = read_json(files.path / metadata_name)
            check_format(files.path / metadata_name, metadata, START_FORMAT)
            frames = self._read_frames(video_name)
            base = self._read_frames(base_name) if metadata.get("base_differs") else frames
        digest = frames_digest(frames)
        if (digest, frames_digest(base)) != (metadata.get("sha256"), metadata.get("base_sha256")):
            raise CorruptFileError(
                f"{files.address(video_name)}: the first chunk does not match its stored hash; `run` regenerates it"
            )
        return InitialChunk(frames, base), digest

    def _read_frames(self, name: str) -> Frames:
        self._files.fetch_latest(name)
        return read_whole_video(self._files.path / name)

    def publish(self, key: str, chunk: InitialChunk, fps: float, details: Mapping[str, Any]) -> None:
        """Store a first chunk with further fields for its JSON file, unless another writer is first."""
        make_folders(self._files.path, "starts")
        content = msgspec.msgpack.encode(_pack(chunk, fps, details))
        name = PENDING_PREFIX + key
        self._files.refresh(name)
        state = self._files.stat(name)
        if state is None or self._read_pending(key) is None:
            self._files.write_if_unchanged(name, content, state)
        self._finish(key)

    def finish_pending(self) -> None:
        """Complete the first chunks whose writers were killed. This does not disturb a writer that is still running."""
        for name in self._files.list_names(PENDING_PREFIX):
            self._finish(name.removeprefix(PENDING_PREFIX))

    def _finish(self, key: str) -> None:
        pending = self._read_pending(key)
        if pending is None:
            return
        try:
            self.load(key)  # This must follow the read above. Otherwise, a later pending file could pass for the first.
        except CorruptFileError:
            self._unpack(key, pending)
        self._files.discard(PENDING_PREFIX + key)

    def _read_pending(self, key: str) -> _PendingChunk | None:
        """Return the content of a pending file, or None if it is missing, discarded or corrupt."""
        name = PENDING_PREFIX + key
        self._files.fetch_latest(name)
        try:
            return msgspec.msgpack.decode(read_bytes(self._files.path / name), type=_PendingChunk)
        except CorruptFileError, msgspec.DecodeError:
            return None

    def _unpack(self, key: str, pending: _PendingChunk) -> None:
        metadata_name, video_name, base_name = _name_files(key)
        contents = {video_name: pending.video, base_name: pending.base_video, metadata_name: pending.metadata}
        for name, content in contents.items():
            if content:
                write_bytes(self._files.path / name, content)
                self._files.upload(name, keep=name == metadata_name)


def _name_files(key: str) -> tuple[str, str, str]:
    """Return the names of a first chunk's JSON file, its frames and its base frames."""
    return f"starts/{key}.json", f"starts/{key}.mkv", f"starts/{key}.base.mkv"


def _pack(chunk: InitialChunk, fps: float, details: Mapping[str, Any]) -> _PendingChunk:
    digest = frames_digest(chunk.frames)
    base_digest = frames_digest(chunk.base)
    base_differs = base_digest != digest
    hashes = {"sha256": digest, "base_sha256": base_digest, "base_differs": base_differs}
    metadata = encode_json({"format": START_FORMAT, "release": current_release(), **details, **hashes})
    base_video = encode_video(chunk.base, fps) if base_differs else b""
    return _PendingChunk(metadata, encode_video(chunk.frames, fps), base_video)
