"""Compute the fingerprint of a file.

A file of up to 16 MiB has the fingerprint "HASH". A larger one has "SAMPLES/TIME/HASH": the hash of evenly spaced
blocks, the modification time, and the hash of the whole file. The hashes are kept in the user's cache, so a
checkpoint is read only once. A stored fingerprint may also be "SAMPLES/TIME", and may begin with tags such as "fresh:".
"""

import hashlib
import operator
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import BinaryIO, NamedTuple

from bench._system.console import escape_text, log_message
from bench._system.file_state import FileState, is_settled, read_state

BLOCK_BYTES = 2**16
MAX_BLOCKS = 256
"""The number of blocks that are sampled from a large file."""

HASH_DIGITS = 16

ANNOUNCED_BYTES = 2**32
"""The size from which hashing a file takes long enough to deserve a note."""


UNKNOWN = "unknown"
"""The fingerprint of content that was used, but was overwritten before it could be hashed."""


class FileVersion:
    """The content that a file had when this object was created.

    A small file is hashed at once. A large one is hashed on first use, which keeps that time out of a method's cost.

    Args:
        path: The file.
        samples_only: Whether to leave out the hash of the whole of a large file.
    """

    def __init__(self, path: Path, *, samples_only: bool = False) -> None:
        self.path = path
        self._samples_only = samples_only
        self._state = read_state(path)
        self._is_settled = self._state is None or is_settled(self._state.changed_ns)
        if self._state is None or self._state.size <= MAX_BLOCKS * BLOCK_BYTES:
            self.fingerprint = self._compute_fingerprint()

    def mark_overwritten(self, label: str) -> None:
        """Stand for an earlier content, which is lost. Lost contents with different labels differ."""
        self._state = None
        self.fingerprint = f"{UNKNOWN}-{label}" if label else UNKNOWN

    @cached_property
    def fingerprint(self) -> str:
        """The fingerprint, or "" if the file cannot be read. The plugin reports that error if it uses the file."""
        return self._compute_fingerprint()

    @property
    def changed_ns(self) -> int:
        """The latest time of a status change after which the file is known to have had this content."""
        return 0 if self._state is None else self._state.changed_ns

    def is_current(self) -> bool:
        """Return whether the file still has this content."""
        if self._is_settled and read_state(self.path) == self._state:
            return True
        now = FileVersion(self.path, samples_only=self._samples_only)
        is_same = operator.eq if self._samples_only else has_same_content  # With samples, the time counts too.
        if not is_same(self.fingerprint, now.fingerprint):
            return False
        self._state, self._is_settled = now._state, now._is_settled
        return True

    def _compute_fingerprint(self) -> str:
        state = self._state
        if state is None:
            return ""
        try:
            with self.path.open("rb") as file:
                if state.size <= MAX_BLOCKS * BLOCK_BYTES:
                    return hashlib.sha256(file.read(state.size)).hexdigest()[:HASH_DIGITS]
                parts = [self._hash_once("samples", _hash_samples, file, state), str(state.modified_ns)]
                if not self._samples_only:
                    parts.append(self._hash_once("fingerprints", _hash_whole_file, file, state))
        except OSError:
            return ""
        return "/".join(parts) if read_state(self.path) == state else UNKNOWN

    def _hash_once(self, kind: str, compute: Callable[[BinaryIO, int], str], file: BinaryIO, state: FileState) -> str:
        """Return a hash from the folder `kind` of the user's cache, or compute and cache it."""
        entry = locate_cache_entry(kind, str(self.path.resolve()))
        stamp = "-".join(map(str, state))
        if entry is not None:
            with suppress(OSError):
                cached_stamp, _, digest = entry.read_text("ascii", errors="replace").partition(" ")
                if cached_stamp == stamp and len(digest) == HASH_DIGITS:
                    return digest
        digest = compute(file, state.size)
        if entry is not None and self._is_settled:
            with suppress(OSError):  # Without the entry, the next command reads the file again.
                entry.parent.mkdir(parents=True, exist_ok=True)
                entry.write_text(f"{stamp} {digest}", "ascii")
        return digest


def _hash_whole_file(file: BinaryIO, size: int) -> str:
    from generators.weights.local_copies import find_downloaded_hash

    if published := find_downloaded_hash(Path(file.name)):
        return published[:HASH_DIGITS]
    if size >= ANNOUNCED_BYTES:
        log_message(f"note: hashing {escape_text(Path(file.name).name)} ({size / 1e9:.0f} GB) to identify it")
    file.seek(0)
    digest = hashlib.sha256()
    while block := file.read(2**20):
        digest.update(block)
    return digest.hexdigest()[:HASH_DIGITS]


def _hash_samples(file: BinaryIO, size: int) -> str:
    digest = hashlib.sha256(str(size).encode())
    for block in range(MAX_BLOCKS):
        file.seek((size - BLOCK_BYTES) * block // (MAX_BLOCKS - 1))
        digest.update(file.read(BLOCK_BYTES))
    return digest.hexdigest()[:HASH_DIGITS]


def locate_cache_entry(folder: str, key: str) -> Path | None:
    """Return the file for `key` in a folder of the user's cache, or None without a cache directory."""
    from metrics.features.cache import default_folder

    features = default_folder()
    name = hashlib.sha256(key.encode(errors="surrogateescape")).hexdigest()
    return None if features is None else features.parent / folder / name


class Fingerprint(NamedTuple):
    """The parts of a fingerprint.

    Attributes:
        quick_hash: The hash of a small file, or of the samples of a large one.
        modified_ns: The modification time of a large file.
        whole_hash: The hash of all of a large file, or "" if it was not computed.
    """

    quick_hash: str
    modified_ns: int | None
    whole_hash: str

    @classmethod
    def parse(cls, text: str) -> Fingerprint:
        """Split a stored fingerprint."""
        quick_hash, _, rest = text.rpartition(":")[2].partition("/")
        modified, _, whole_hash = rest.partition("/")
        return cls(quick_hash, int(modified) if modified.removeprefix("-").isdecimal() else None, whole_hash)

    @property
    def has_only_samples(self) -> bool:
        """True if only samples of the file were hashed, instead of its whole content."""
        return self.modified_ns is not None and not self.whole_hash


def get_best_hash(fingerprint: str) -> str:
    """Return the most reliable part of a fingerprint that depends only on the content."""
    parts = Fingerprint.parse(fingerprint)
    return parts.whole_hash or parts.quick_hash


def has_same_content(first: str, second: str) -> bool:
    """Return whether two fingerprints agree in all hashes that both have. A copy of a file always does."""
    own, other = Fingerprint.parse(first), Fingerprint.parse(second)
    if own.whole_hash and other.whole_hash and own.whole_hash != other.whole_hash:
        return False
    return own.quick_hash == other.quick_hash
