"""File locks between processes."""

import errno
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from filelock import BaseFileLock, Timeout

from bench._system.portability import delete_locked_file, describe_write_error
from bench.errors import TRANSIENT_ERRNOS
from bench.store.storage_retries import retry_transient, storage_error
from generators.file_systems import STORAGE_FAULTS, acquire_lock, make_lock

PATH_ERRNOS = frozenset({errno.EACCES, errno.EROFS, errno.ENOENT, errno.ENOTDIR, errno.EISDIR, errno.ENAMETOOLONG})
"""The error codes of a path that cannot be written on any kind of file system."""

PERMISSION_HINT = "make it writable (to share a folder, its owner can run `chmod -R g+w` and use `umask 002`)"


@contextmanager
def hold_lock(path: Path, *, wait: bool = False) -> Iterator[bool]:
    """Hold a file lock during the block. Yield False if another process holds it and `wait` is not set.

    The lock is released if its process is killed. On a file system without locks, every process acquires it. A lock
    can therefore only save work; see `bench.store.coordination`.
    """
    lock = make_lock(path)
    acquired = _acquire(lock, path, wait)
    try:
        yield acquired
    finally:
        if acquired:
            _release(lock, path)


def _release(lock: BaseFileLock, path: Path) -> None:
    """Delete a lock's file and release the lock, even after Ctrl-C, because this process may need it again."""
    try:
        with suppress(OSError):  # Unlink before releasing: a lock on a deleted file cannot be acquired.
            delete_locked_file(path)
    finally:
        with suppress(OSError):  # A plugin may have closed the file, which releases the lock.
            lock.release()


@retry_transient
def _acquire(lock: BaseFileLock, path: Path, wait: bool) -> bool:
    try:
        acquire_lock(lock, wait=wait)
    except Timeout:
        return False
    except OSError as cause:
        # An error with a file name comes from opening the file, not from locking it.
        is_unwritable = cause.filename is not None and cause.errno in PATH_ERRNOS | TRANSIENT_ERRNOS
        if is_unwritable or cause.errno in STORAGE_FAULTS:
            message = f"{path.parent}: cannot be written ({describe_write_error(cause)}); "
            message += PERMISSION_HINT if isinstance(cause, PermissionError) else "make it writable"
            raise storage_error(message, cause) from cause
    return True


def remove_unlocked(path: Path) -> bool:
    """Remove a file unless a process holds a lock on it. Return False if it is locked or its state is unknown."""
    with suppress(OSError), make_lock(path).acquire(blocking=False):
        delete_locked_file(path)
        return True
    return False
