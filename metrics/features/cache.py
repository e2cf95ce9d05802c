"""Disk cache of features, so that scoring a video again with other settings takes seconds.

An entry's key combines the video's content with everything else that affects the arrays: network, weights,
preprocessing and versions. When the cache exceeds its size limit, the least recently used entries are deleted. Entries
are NumPy archives that are read without pickle. They can safely be deleted at any time.
"""

import contextlib
import errno
import hashlib
import math
import os
import re
import secrets
import struct
import time
import warnings
import zipfile
import zlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from metrics.decoding import DEFAULT_FPS, READER_VERSION, frame_files, source_kind
from metrics.decoding.numpy_files import hash_array
from metrics.decoding.source_checks import stored_file
from metrics.errors import VideoError
from metrics.features.base import Arrays, Feature, FeatureReader, VideoInputs

DEFAULT_LIMIT = 2 * 1024**3
"""Maximum cache size in bytes. A 240-frame video takes about 0.5 MB, mostly for CLIP features."""

FILL_AFTER_EVICTION = 0.9
"""Eviction shrinks the cache to this fraction of its limit, so that many writes pass before the next scan."""

ABANDONED_AFTER_SECONDS = 86400
"""The age at which eviction deletes the temporary file of a killed process."""

TALLY_FILE, TALLY_UNIT = ".size", 1024
"""The file whose length, times `TALLY_UNIT`, estimates the cache's size. Processes append to it without a lock."""

_OWN_FILE_NAME = re.compile(r"[0-9a-f]{64}\.npz|([0-9a-f]{16}|tmp\w{8})\.part")
"""The names of entries and of their temporary files. The folder may also hold a user's own arrays."""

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
    """A folder of cached feature arrays. If the folder is unusable, the cache warns once and disables itself.

    Args:
        folder: The cache folder, created if necessary. None disables the cache; see `default_folder`.
        max_bytes: The maximum total size of all entries.
        warn: called once with the reason if the cache cannot be used; by default a Python warning.
    """

    def __init__(
        self, folder: Path | None, max_bytes: int = DEFAULT_LIMIT, warn: Callable[[str], None] = _warn
    ) -> None:
        self._folder = folder
        self._max_bytes = max_bytes
        self._warn = warn
        if folder is None:
            warn("Feature caching is disabled: there is no home folder. Set XDG_CACHE_HOME to a writable folder.")
            return
        if re.match(r"\w{2,}:/", folder.as_posix()) and not folder.exists():
            self._disable("is a URL, but must be local")
            return
        try:
            folder.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            self._disable(f"cannot be created ({error.strerror or error})")
            return
        if not os.access(folder, os.R_OK | os.W_OK | os.X_OK):
            self._disable("is read-only")

    @property
    def usable(self) -> bool:
        """True unless the cache has been disabled."""
        return self._folder is not None

    def get(self, content: str, identity: str) -> Arrays | None:
        """Return the arrays for a `content_hash` and a feature identity, or None if the entry is missing or corrupt."""
        if self._folder is None:
            return None
        path = self._path(self._folder, content, identity)
        try:
            with path.open("rb") as stream, np.load(stream, allow_pickle=False) as file:
                arrays = {name: file[name] for name in file.files}
        except FileNotFoundError:
            return None
        except PermissionError as error:
            self._disable(f"cannot be read ({error.strerror or error})")
            return None
        except _CORRUPT_ENTRY_ERRORS:
            with contextlib.suppress(OSError):
                path.unlink(missing_ok=True)
            return None
        with contextlib.suppress(OSError):  # entries of a read-only cache are still valid
            os.utime(path)
        return arrays

    def put(self, content: str, identity: str, arrays: Arrays) -> None:
        """Store arrays atomically, so that readers never see a partial entry."""
        if self._folder is None:
            return
        temporary = self._folder / f"{secrets.token_hex(8)}.part"  # `tempfile` would ignore the umask.
        try:
            with temporary.open("xb") as file:
                np.savez_compressed(file, allow_pickle=False, **arrays)
                size = file.tell()
            temporary.replace(self._path(self._folder, content, identity))
            self._enforce_limit(self._folder, size)
        except OSError as error:
            self._disable(f"cannot be written ({error.strerror or error})")
            with contextlib.suppress(OSError):
                temporary.unlink(missing_ok=True)

    def _disable(self, problem: str) -> None:
        self._warn(f"Feature caching is disabled: the cache folder {self._folder} {problem}.")
        self._folder = None

    @staticmethod
    def _path(folder: Path, content: str, identity: str) -> Path:
        return folder / (hashlib.sha256(f"{content}\n{identity}".encode(errors="surrogateescape")).hexdigest() + ".npz")

    def _enforce_limit(self, folder: Path, added_bytes: int) -> None:
        """Count a new entry, and evict entries if the cache may be too large. The amortized cost is constant."""
        tally = folder / TALLY_FILE
        is_counted = tally.exists()
        with tally.open("ab") as file:
            file.write(bytes(math.ceil(added_bytes / TALLY_UNIT)))
            file.flush()
            if not is_counted or file.tell() * TALLY_UNIT > self._max_bytes:
                file.truncate(math.ceil(self._evict(folder) / TALLY_UNIT))

    def _evict(self, folder: Path) -> int:
        """Delete the least recently used entries down to `FILL_AFTER_EVICTION`, and return the remaining size."""
        entries = []
        for path in folder.glob("*"):
            if not _OWN_FILE_NAME.fullmatch(path.name):
                continue
            with contextlib.suppress(FileNotFoundError):  # another process may have evicted the entry
                status = path.stat()
                if path.suffix == ".npz":
                    entries.append((status.st_mtime_ns, status.st_size, path))
                elif path.suffix == ".part" and time.time() - status.st_mtime > ABANDONED_AFTER_SECONDS:
                    path.unlink()
        total = sum(size for _, size, _ in entries)
        for _, size, path in sorted(entries):
            if total <= FILL_AFTER_EVICTION * self._max_bytes:
                break
            path.unlink(missing_ok=True)
            total -= size
        return total


@dataclass(frozen=True)
class CachedFeatures:
    """Reads and writes the cached features of one video; `content` is its `content_hash`."""

    cache: FeatureCache
    content: str
    prompt: str

    def find(self, metrics: Mapping[str, object], fps: float = DEFAULT_FPS) -> dict[Feature, Arrays]:
        """Return the cached arrays of the features that these metrics read from a video with this frame rate."""
        readers = (metric for metric in metrics.values() if isinstance(metric, FeatureReader))
        inputs = VideoInputs(self.prompt, fps)
        features = dict.fromkeys(feature for reader in readers for feature in reader.select_features(inputs))
        cached = {feature: self.cache.get(self.content, feature.identity(self.prompt)) for feature in features}
        return {feature: arrays for feature, arrays in cached.items() if arrays is not None}

    def keep(self, tables: Mapping[Feature, Arrays], known: Mapping[Feature, Arrays]) -> None:
        """Store the arrays of the features that are not in `known`."""
        for feature, arrays in tables.items():
            if feature not in known:
                self.cache.put(self.content, feature.identity(self.prompt), arrays)


def default_folder() -> Path | None:
    """Return the user's feature cache folder (XDG convention), or None if there is no home folder."""
    try:
        return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "longvideo-bench" / "features"
    except RuntimeError:
        return None


def content_hash(path: Path, num_frames: int | None = None) -> str:
    """Hash a video's bytes, the reader version and the number of frames to read (None for all)."""
    return content_name(file_hashes(path), num_frames)


def content_name(hashes: Sequence[bytes], num_frames: int | None) -> str:
    """Return the `content_hash` of a video whose files have these hashes."""
    return hashlib.sha256(b"".join([f"{READER_VERSION} {num_frames}".encode(), *hashes])).hexdigest()


def file_hashes(path: Path) -> list[bytes]:
    """Return the SHA-256 of a video file, or of each image in a folder, in order.

    Raises:
        VideoError: The path is not a regular file or folder, or cannot be read completely.
    """
    if stored_file(path) != path:
        return [hash_array(path)]
    hashes = []
    for file in frame_files(path) if source_kind(path) == "folder" else [path]:
        try:
            with file.open("rb") as stream:
                hashes.append(hashlib.file_digest(stream, "sha256").digest())
                if stream.tell() != os.fstat(stream.fileno()).st_size:
                    raise OSError(errno.EIO, "the file is shorter than its reported size")
        except OSError as error:
            raise VideoError("unreadable", f"{file} cannot be read: {error.strerror or error}") from error
    return hashes
