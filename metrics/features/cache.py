"""Disk cache of features, so that scoring a video again with other settings takes seconds.

An entry is named by the content of the video, and by everything else its arrays depend on: network, weights,
preprocessing, versions. The folder never grows beyond its limit; the least recently used entries are deleted first.
Entries are data (NumPy arrays, read without pickle) and may be deleted at any time.
"""

from __future__ import annotations

import contextlib
import errno
import hashlib
import os
import struct
import tempfile
import warnings
import zipfile
import zlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from metrics.decoding import DEFAULT_FPS, READER_VERSION, frame_files, source_kind
from metrics.decoding.arrays import hash_array
from metrics.decoding.sources import stored_file
from metrics.errors import VideoError
from metrics.features.base import Arrays, Feature, FeatureReader

__all__ = [
    "DEFAULT_LIMIT",
    "CachedFeatures",
    "FeatureCache",
    "content_hash",
    "content_name",
    "default_folder",
    "file_hashes",
]

DEFAULT_LIMIT = 2 * 1024**3
"""Bytes a cache may take. A 240-frame video takes about half a megabyte, nearly all of it CLIP features."""


_CORRUPT_ENTRY_ERRORS = (
    OSError,
    ValueError,
    EOFError,
    KeyError,
    NotImplementedError,
    zipfile.BadZipFile,
    zlib.error,
    struct.error,
)


def _warn(text: str) -> None:
    warnings.warn(text, stacklevel=3)


class FeatureCache:
    """A folder of arrays by name. If it cannot be used, nothing is cached, after one warning.

    Args:
        folder: made if it is not there; None where there is none to use, see `default_folder`.
        max_bytes: limit of all entries together.
        warn: called once with the reason if the cache cannot be used; by default a Python warning.
    """

    def __init__(
        self, folder: Path | None, max_bytes: int = DEFAULT_LIMIT, warn: Callable[[str], None] = _warn
    ) -> None:
        self._folder, self._max_bytes, self._warn = folder, max_bytes, warn
        if folder is None:
            warn("there is no home folder for a cache: nothing computed is kept (set XDG_CACHE_HOME to a folder)")
            return
        try:
            folder.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            self._give_up(f"cannot be made ({error.strerror or error})")
            return
        if not os.access(folder, os.R_OK | os.W_OK | os.X_OK):
            self._give_up("is read-only")

    @property
    def usable(self) -> bool:
        """Whether anything is cached; False after the warning."""
        return self._folder is not None

    def get(self, content: str, identity: str) -> Arrays | None:
        """Returns the arrays kept under a `content_hash` and a feature's identity; None without sound ones."""
        if self._folder is None:
            return None
        path = self._path(self._folder, content, identity)
        try:
            with path.open("rb") as stream, np.load(stream, allow_pickle=False) as file:
                arrays = {name: file[name] for name in file.files}
        except FileNotFoundError:
            return None
        except PermissionError as error:
            self._give_up(f"cannot be read ({error.strerror or error})")
            return None
        except _CORRUPT_ENTRY_ERRORS:
            with contextlib.suppress(OSError):
                path.unlink(missing_ok=True)
            return None
        with contextlib.suppress(OSError):  # read-only: what it holds is as good
            os.utime(path)
        return arrays

    def put(self, content: str, identity: str, arrays: Arrays) -> None:
        """Keeps arrays under a name: written beside it first, so that a reader never sees half of them."""
        if self._folder is None:
            return
        part: Path | None = None
        try:
            with tempfile.NamedTemporaryFile(dir=self._folder, suffix=".part", delete=False) as file:
                part = Path(file.name)
                np.savez_compressed(file, allow_pickle=False, **arrays)
            part.replace(self._path(self._folder, content, identity))
            self._shrink(self._folder)
        except OSError as error:
            self._give_up(f"cannot be written ({error.strerror or error})")
            if part is not None:
                with contextlib.suppress(OSError):
                    part.unlink(missing_ok=True)

    def _give_up(self, what: str) -> None:
        self._warn(f"the cache folder {self._folder} {what}: nothing computed is kept")
        self._folder = None

    @staticmethod
    def _path(folder: Path, content: str, identity: str) -> Path:
        return folder / (hashlib.sha256(f"{content}\n{identity}".encode(errors="surrogateescape")).hexdigest() + ".npz")

    def _shrink(self, folder: Path) -> None:
        """Deletes the least recently used entries until the limit holds."""
        entries = []
        for path in folder.glob("*.npz"):
            with contextlib.suppress(FileNotFoundError):  # another process may be shrinking, too
                status = path.stat()
                entries.append((status.st_mtime_ns, status.st_size, path))
        total = sum(size for _, size, _ in entries)
        for _, size, path in sorted(entries):
            if total <= self._max_bytes:
                return
            path.unlink(missing_ok=True)
            total -= size


@dataclass(frozen=True)
class CachedFeatures:
    """Reads and writes the cached features of one video; `content` is its `content_hash`."""

    cache: FeatureCache
    content: str
    prompt: str

    def find(self, metrics: Mapping[str, object], fps: float = DEFAULT_FPS) -> dict[Feature, Arrays]:
        """Returns the cached arrays of the features that these metrics read from a video with this frame rate."""
        readers = (metric for metric in metrics.values() if isinstance(metric, FeatureReader))
        features = dict.fromkeys(feature for reader in readers for feature in reader.features_at(fps))
        found = {feature: self.cache.get(self.content, feature.identity(self.prompt)) for feature in features}
        return {feature: arrays for feature, arrays in found.items() if arrays is not None}

    def keep(self, tables: Mapping[Feature, Arrays], known: Mapping[Feature, Arrays]) -> None:
        """Keeps the arrays that the cache does not hold yet."""
        for feature, arrays in tables.items():
            if feature not in known:
                self.cache.put(self.content, feature.identity(self.prompt), arrays)


def default_folder() -> Path | None:
    """Returns where features are kept for this user, by the XDG convention; None if the user has no home."""
    try:
        return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "longvideo-bench" / "features"
    except RuntimeError:
        return None


def content_hash(path: Path, num_frames: int | None = None) -> str:
    """Returns a name for the first frames of a video, None for all: a hash of its bytes and of how they are read."""
    return content_name(file_hashes(path), num_frames)


def content_name(hashes: Sequence[bytes], num_frames: int | None) -> str:
    """Returns the `content_hash` of a video whose files have these hashes."""
    return hashlib.sha256(b"".join([f"{READER_VERSION} {num_frames}".encode(), *hashes])).hexdigest()


def file_hashes(path: Path) -> list[bytes]:
    """Returns the SHA-256 of a video file, or of each picture in a folder, in order.

    Raises:
        VideoError: it is no file that can be read twice, or cannot be read to its end.
    """
    if stored_file(path) != path:
        return [hash_array(path)]
    hashes = []
    for file in frame_files(path) if source_kind(path) == "folder" else [path]:
        try:
            with file.open("rb") as stream:
                hashes.append(hashlib.file_digest(stream, "sha256").digest())
                if stream.tell() != os.fstat(stream.fileno()).st_size:
                    raise OSError(errno.EIO, "it ends before its size says")
        except OSError as error:
            raise VideoError("unreadable", f"{file} cannot be read: {error.strerror or error}") from error
    return hashes
