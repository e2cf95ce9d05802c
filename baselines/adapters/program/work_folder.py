"""Temporary folders for the files of external programs, which hold whole videos and must not pile up after kills."""

import errno
import platform
import secrets
import shutil
import tempfile
import time
import zlib
from contextlib import suppress
from pathlib import Path

from generators.file_systems import acquire_lock, make_lock

PREFIX = "bench_command_"

ABANDONED_AFTER_SECONDS = 7 * 86400
"""The age at which another machine's folder is removed. Machines may share TMPDIR without sharing their locks."""

PROBE_BYTES = 2**18
"""A disk counts as full if a file of this size does not fit."""


class WorkFolder:
    """A temporary folder with a lock file beside it. Creating one removes the folders of processes that were killed."""

    def __init__(self) -> None:
        parent = Path(tempfile.gettempdir())
        own_prefix = f"{PREFIX}{zlib.crc32(platform.node().encode()):08x}"
        for lock_path in parent.glob(f"{PREFIX}*.lock"):
            with suppress(OSError):  # The folder is in use, is another user's, or is about to be created.
                age = time.time() - lock_path.with_suffix("").stat().st_mtime
                if lock_path.name.startswith(own_prefix) or age > ABANDONED_AFTER_SECONDS:
                    with make_lock(lock_path).acquire(blocking=False):
                        _remove(lock_path)
        self.path = parent / f"{own_prefix}{secrets.token_hex(4)}"
        self._lock = make_lock(self.path.with_suffix(".lock"))
        with suppress(OSError):  # On a file system without locks, no folder counts as abandoned.
            acquire_lock(self._lock, wait=True)
        self.path.mkdir(mode=0o700)

    def __enter__(self) -> Path:
        """Return the folder."""
        return self.path

    def __exit__(self, *_: object) -> None:
        """Remove the folder."""
        self.cleanup()

    def cleanup(self) -> None:
        """Remove the folder and its lock."""
        _remove(self.path.with_suffix(".lock"))
        self._lock.release()


def is_disk_full(folder: Path) -> bool:
    """Return whether a folder's disk is full. Only an attempt to write also reveals a quota or a lack of inodes."""
    try:
        with tempfile.TemporaryFile(dir=folder) as probe:
            probe.write(secrets.token_bytes(PROBE_BYTES))  # A file system may compress zeros.
    except OSError as error:
        return error.errno in (errno.ENOSPC, errno.EDQUOT)
    return False


def _remove(lock_path: Path) -> None:
    shutil.rmtree(lock_path.with_suffix(""), ignore_errors=True)
    lock_path.unlink(missing_ok=True)
