"""Use the optional features of a file system, such as locks and hard links, without requiring them.

There is no standard error for a missing feature: rclone gives EIO, exFAT EPERM, and Cray's DVS the unnamed code 524.
This module therefore lists the real faults. Any other error means that the feature is missing.
"""

import errno
import secrets
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from filelock import BaseFileLock, FileLock, Timeout

STORAGE_FAULTS = frozenset(
    {
        *(errno.ENOSPC, errno.EDQUOT, errno.EFBIG),  # A full disk
        *(errno.EMFILE, errno.ENFILE, errno.ENOMEM),  # An exhausted machine
        *(errno.ESTALE, errno.ETIMEDOUT, errno.ENOTCONN, errno.ECONNRESET, errno.ECONNABORTED),  # A lost connection
        *(errno.ECONNREFUSED, errno.ENETDOWN, errno.ENETUNREACH, errno.EHOSTDOWN, errno.EHOSTUNREACH),
    }
)
"""The error codes that never mean a missing feature."""

FILE_SYNC_FAULTS = STORAGE_FAULTS | {errno.EIO, getattr(errno, "EREMOTEIO", errno.EIO)}
"""The faults of syncing a file's content, where an I/O error means that data is lost."""


@contextmanager
def skip_if_unsupported(faults: Collection[int] = STORAGE_FAULTS) -> Iterator[None]:
    """Suppress an OSError in the block, unless its code is one of `faults`."""
    try:
        yield
    except OSError as error:
        if error.errno in faults:
            raise


def make_lock(path: Path) -> BaseFileLock:
    """Return a lock that any thread may release. It is never a soft lock, which would outlive a killed process."""
    return FileLock(path, thread_local=False, fallback_to_soft=False)


def acquire_lock(lock: BaseFileLock, *, wait: bool) -> None:
    """Acquire a lock, without waiting forever on a file system that reports every lock as taken.

    Raises:
        Timeout: Another process holds the lock, and `wait` is not set.
        OSError: The lock's file cannot be opened or locked.
    """
    path = Path(lock.lock_file)
    with suppress(OSError):  # rclone stores a new file when it is closed, even if it has been deleted by then.
        path.touch(exist_ok=False)
    with suppress(Timeout):
        lock.acquire(blocking=False)
        return
    probe = path.with_name(f".lock-{secrets.token_hex(8)}")
    try:
        with make_lock(probe).acquire(blocking=False):
            pass
    except Timeout as cause:
        raise OSError(errno.ENOLCK, "even a new file cannot be locked") from cause
    finally:
        probe.unlink(missing_ok=True)
    lock.acquire(blocking=wait)
