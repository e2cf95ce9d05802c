"""File operations for the store: atomic writes, complete reads, and the removal of abandoned temporary files."""

import errno
import hashlib
import os
import platform
import re
import secrets
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache
from io import BufferedReader
from pathlib import Path

from filelock import Timeout

from bench._system.portability import (
    delete_locked_file,
    describe_write_error,
    is_missing_file_error,
    open_without_blocking,
    retry_while_open,
    sync_to_disk,
)
from bench.errors import CorruptFileError, StoreError, TransientStorageError
from bench.store.file_locks import PATH_ERRNOS, PERMISSION_HINT, hold_lock, remove_unlocked
from bench.store.storage_retries import retry_transient, storage_error
from generators.file_systems import FILE_SYNC_FAULTS, STORAGE_FAULTS, make_lock, skip_if_unsupported
from generators.paths import exists

WRITER_LOCK = ".lock"
"""Suffix of the lock file that the writer of a temporary file holds."""

MAX_TEMPORARY_ENDING = 50
"""The number of characters that a temporary file takes from its final name. The result fits into 255 bytes."""

TEMPORARY_PATTERN = ".tmp-*.*.*~*.tmp*"
"""Matches the temporary files of this release and their locks, in one folder."""

ABANDONED_AFTER_SECONDS = 86400.0
"""The time without a change after which a temporary file is removed, if no lock shows whether its writer is alive."""

CREATE_RUN_HINT = "create it with `python -m bench run`, or from your own videos with `python -m bench score`"
"""The advice in errors about a missing run."""


MOUNT_HINT = (
    "On a mounted drive or bucket, turn on the mount's write cache (rclone: --vfs-cache-mode writes), "
    "write to the bucket directly with --out s3://BUCKET/RUN, or choose a local folder with --out"
)

SYSTEM_FILE_NAMES = frozenset({"__macosx", "icon\r", "thumbs.db", "ehthumbs.db", "desktop.ini", "@eadir", "lost+found"})
"""Lowercase names of files without a leading dot that macOS, Windows, network drives and file systems create."""


@contextmanager
def atomic_write(path: Path) -> Iterator[Path]:
    """Yield a temporary path that replaces `path` if the block succeeds.

    The content is synced to disk before the rename, so a power failure leaves either the old file or the new one.
    The temporary path has another extension, so a library that writes to it must be told the format.
    """
    with temporary_file(path) as temporary:
        yield temporary
        with skip_if_unsupported(FILE_SYNC_FAULTS):
            sync_to_disk(temporary)
        retry_while_open(lambda: temporary.replace(path))


@contextmanager
def temporary_file(path: Path) -> Iterator[Path]:
    """Yield a new file beside `path`, and remove it afterward. Errors are reported as failures to write `path`."""
    temporary = _temporary_path(path.parent, path.name)
    try:
        # The lock tells `remove_leftovers` that the writer is alive. It is a separate file because locks on SMB mounts
        # are mandatory: a locked file cannot be written through another descriptor (see flock(2), "CIFS details").
        with hold_lock(temporary.with_name(temporary.name + WRITER_LOCK), wait=True):
            try:
                temporary.touch()
                yield temporary
            finally:
                with suppress(OSError):
                    temporary.unlink(missing_ok=True)
        with skip_if_unsupported():
            sync_to_disk(path.parent)
    except OSError as cause:
        message = f"{path}: cannot be written ({describe_write_error(cause)})"
        if cause.errno not in STORAGE_FAULTS | PATH_ERRNOS:
            message += f". {MOUNT_HINT}"
        raise storage_error(message, cause) from cause


@retry_transient
def create_exclusively(path: Path, content: bytes) -> bool:
    """Write a file atomically unless it exists, and return whether this call has created it.

    Unlike a rename, a hard link never replaces a file, also on NFS. Without hard links, a short race remains.
    """
    with temporary_file(path) as temporary:
        temporary.write_bytes(content)
        with skip_if_unsupported(FILE_SYNC_FAULTS):
            sync_to_disk(temporary)
        try:
            if _try_hard_link(temporary, path):
                return True
        except FileExistsError:
            return False
        if path_exists(path):
            return False
        temporary.replace(path)
        return True


def supports_hard_links(folder: Path) -> bool:
    """Return whether the file system of a writable folder has hard links."""
    with temporary_file(folder / "link") as source, temporary_file(folder / "link") as target:
        target.unlink(missing_ok=True)
        return _try_hard_link(source, target)


def _try_hard_link(source: Path, target: Path) -> bool:
    try:
        os.link(source, target)
    except OSError as error:
        if error.errno in STORAGE_FAULTS | {errno.EEXIST}:
            raise
        return False
    return True


def encode_text(text: str) -> bytes:
    """Encode text as UTF-8. Surrogates, from file names that are not UTF-8, become valid JSON escapes."""
    return text.encode(errors="backslashreplace")


def write_text(path: Path, text: str) -> None:
    """Write a text file atomically."""
    write_bytes(path, encode_text(text))


@retry_transient
def write_bytes(path: Path, content: bytes) -> None:
    """Write a file atomically."""
    with atomic_write(path) as temporary:
        temporary.write_bytes(content)


@retry_transient
def read_bytes(path: Path) -> bytes:
    """Return the complete content of a file. Raise CorruptFileError if the file does not exist."""
    with _read_whole(path) as file:
        return file.read()


@retry_transient
def file_digest(path: Path) -> str:
    """Return the SHA-256 of a file without loading it into memory. Raise the same errors as `read_bytes`."""
    with _read_whole(path) as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


@contextmanager
def _read_whole(path: Path) -> Iterator[BufferedReader]:
    """Open a file, and check afterwards that the block read all of it. A pipe reads as empty instead of blocking."""
    try:
        with open(path, "rb", opener=open_without_blocking) as file:
            yield file
            size = os.fstat(file.fileno()).st_size
            read = file.tell() if size else 0
    except OSError as cause:
        raise read_error(path, cause) from cause
    if read != size:
        raise TransientStorageError(f"{path}: only {read} of {size} bytes could be read. Run the command again.")


@retry_transient
def find_file(path: Path | str) -> os.stat_result | None:
    """Return the result of `os.stat`, or None if the file certainly does not exist. Raise StoreError if unsure."""
    try:
        return os.stat(path)  # noqa: PTH116 - constructing a Path is slower than the call itself
    except OSError as cause:
        if isinstance(error := read_error(Path(path), cause), CorruptFileError):
            return None
        raise error from cause


def path_exists(path: Path) -> bool:
    """Return whether a file or folder exists. Raise StoreError if the file system cannot tell."""
    return find_file(path) is not None


def read_error(path: Path, cause: OSError) -> StoreError:
    """Convert a failed read to CorruptFileError if the file certainly does not exist, otherwise to StoreError."""
    if is_missing_file_error(cause):
        return CorruptFileError(f"{path}: not found; {CREATE_RUN_HINT}")
    message = f"{path}: cannot be read ({cause.strerror or cause}). Run the command again once it is readable."
    return storage_error(message, cause)


def is_visible(name: str) -> bool:
    """Return whether a file or folder name is neither hidden nor created by the operating system."""
    return not name.startswith(".") and name.lower() not in SYSTEM_FILE_NAMES


@retry_transient
def list_visible(folder: Path, pattern: str = "*") -> list[Path]:
    """Return the sorted visible entries of a folder that match a pattern, or [] if the folder does not exist."""
    try:
        return sorted(path for path in folder.iterdir() if is_visible(path.name) and path.match(pattern))
    except FileNotFoundError, NotADirectoryError:
        return []
    except OSError as cause:
        raise read_error(folder, cause) from cause


@retry_transient
def make_folders(folder: Path, *names: str) -> None:
    """Create a results folder and the named subfolders if they do not exist. Raise StoreError on failure."""
    try:
        for path in (folder, *(folder / name for name in names)):
            path.mkdir(parents=True, exist_ok=True)
    except OSError as cause:
        message = f"{cause.filename or folder}: cannot write results there ({cause.strerror}); "
        advice = PERMISSION_HINT if isinstance(cause, PermissionError) else "remove whatever is in the way"
        message += f"{advice}, or choose another folder with --out"
        raise storage_error(message, cause) from cause


def remove_leftovers(folder: Path, pattern: str = "**/.*") -> None:
    """Remove the temporary files and locks that killed processes left below a folder, among those that match a pattern.

    Locks may not be visible across machines, so another machine's files are removed only after a day without a change.
    So are all temporary files on a file system without locks.
    """
    with suppress(OSError):  # The next command tries again.
        for path in sorted(folder.glob(pattern)):
            with suppress(OSError):  # Its writer has finished in the meantime, or is another user.
                _remove_if_abandoned(path)


def _remove_if_abandoned(path: Path) -> None:
    """Remove a temporary file or a lock, unless its writer may be alive. With `HERE` for this machine's id, they are:

    .tmp-HERE.4711.9f3a01bc~run.json.tmp       a temporary file of process 4711
    .tmp-HERE.4711.9f3a01bc~run.json.tmp.lock  its lock
    .lock-KEY                                  the lock of a video or of a shared file
    .tmp-OTHER.4711.9f3a01bc~run.json.tmp      a temporary file of another machine
    """
    if "~" not in path.name and path.lstat().st_size:  # It is the user's: temporary names have a "~", locks are empty.
        return
    temporary = path.with_name(path.name.removesuffix(WRITER_LOCK)) if path.name.startswith(".tmp-") else path
    if path.name.startswith(f".tmp-{_machine_id()}."):
        if not exists(path) or may_have_other_writer(path):  # A lock is removed with its temporary file.
            return
        lock = temporary.with_name(temporary.name + WRITER_LOCK)
        try:
            with make_lock(lock).acquire(blocking=False):
                if exists(temporary):
                    temporary.unlink()
                delete_locked_file(lock)
        except Timeout:
            return
        except OSError:
            _remove_if_old(path, temporary)
    elif path.name.startswith(".lock-"):
        remove_unlocked(path)
    elif path.name.startswith(".tmp-"):
        _remove_if_old(path, temporary)


def _remove_if_old(path: Path, temporary: Path) -> None:
    written = temporary if exists(temporary) else path  # A lock stays as long as its temporary file does.
    if time.time() - written.lstat().st_mtime > ABANDONED_AFTER_SECONDS:
        path.unlink()


def make_writer_tag() -> str:
    """Return a unique part of a file name, which also identifies this machine and process."""
    return f"{_machine_id()}.{os.getpid()}.{secrets.token_hex(4)}"


def may_have_other_writer(path: Path) -> bool:
    """Return whether the process in a path's `make_writer_tag` may still run. Its lock may be invisible from here."""
    import psutil

    tag = re.search(r"-(?P<machine>[0-9a-f]{12})\.(?P<pid>[0-9]{1,9})\.", path.name)
    if tag is None:
        return False
    if tag["machine"] != _machine_id():
        return time.time() - path.stat().st_mtime <= ABANDONED_AFTER_SECONDS
    if int(tag["pid"]) == os.getpid():
        return False
    try:
        process = psutil.Process(int(tag["pid"]))
        has_reused_id = process.create_time() > path.stat().st_mtime + 1  # Both times may be rounded.
        return not has_reused_id and process.status() != psutil.STATUS_ZOMBIE
    except psutil.Error:
        return False


def _temporary_path(folder: Path, name: str) -> Path:
    """Return a new path for a temporary file. It has its own extension, because `Path.glob` also finds hidden files.

    Earlier releases remove every unlocked ".tmp-MACHINE-*" file at once. With a dot after the machine, they treat the
    file as another machine's and leave it alone for a day.
    """
    ending = name[-MAX_TEMPORARY_ENDING:]
    return folder / f".tmp-{make_writer_tag()}~{ending}.tmp"


@cache
def _machine_id() -> str:
    """Return 12 hex digits that identify the running kernel. All its processes, even in containers, share locks."""
    boot = Path("/proc/sys/kernel/random/boot_id")
    name = boot.read_text() if boot.exists() else platform.node()
    return hashlib.sha256(name.encode()).hexdigest()[:12]
