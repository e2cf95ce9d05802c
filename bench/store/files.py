"""File operations for the store: atomic writes, locks between processes, and JSON with null for undefined numbers.

Most errors of network storage and busy machines are brief, so failed requests are retried.

Example:
    >>> write_json(Path("a.json"), {"mean": float("nan")})
    >>> read_json(Path("a.json"))
    {'mean': None}
"""

from __future__ import annotations

import dataclasses
import errno
import hashlib
import json
import math
import os
import platform
import re
import secrets
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import cache, wraps
from io import BufferedReader
from pathlib import Path
from typing import Any, ParamSpec, TypeVar

import msgspec
from filelock import BaseFileLock, Timeout

from bench._system.console import log_message
from bench._system.portability import (
    delete_locked_file,
    describe_write_error,
    is_missing_file_error,
    open_without_blocking,
    retry_while_open,
    sync_to_disk,
)
from bench.config.provenance import current_release
from bench.errors import TRANSIENT_ERRNOS, ConfigError, CorruptFileError, StoreError, TransientStorageError
from generators.file_systems import FILE_SYNC_FAULTS, STORAGE_FAULTS, acquire_lock, make_lock, skip_if_unsupported
from generators.paths import exists, is_dir, is_file

P = ParamSpec("P")
T = TypeVar("T")

RETRY_DELAYS = (0.1, 0.5, 2.0, 5.0, 20.0, 60.0)
"""The delays in seconds between the attempts at one request. They outlast an outage of a minute."""

MIN_ANNOUNCED_DELAY = 5.0
"""The shortest retry delay in seconds that is reported to the user."""

PATH_ERRNOS = frozenset({errno.EACCES, errno.EROFS, errno.ENOENT, errno.ENOTDIR, errno.EISDIR, errno.ENAMETOOLONG})
"""The error codes of a path that cannot be written on any kind of file system."""

WRITER_LOCK = ".lock"
"""Suffix of the lock file that the writer of a temporary file holds."""

MAX_TEMPORARY_ENDING = 50
"""The number of characters that a temporary file takes from its final name. The result fits into 255 bytes."""

ABANDONED_AFTER_SECONDS = 86400.0
"""The time without a change after which a temporary file is removed, if no lock shows whether its writer is alive."""

CREATE_RUN_HINT = "create it with `python -m bench run`, or from your own videos with `python -m bench score`"
"""The advice in errors about a missing run."""

PERMISSION_HINT = "make it writable (to share a folder, its owner can run `chmod -R g+w` and use `umask 002`)"

MOUNT_HINT = (
    "On a mounted drive or bucket, turn on the mount's write cache (rclone: --vfs-cache-mode writes), "
    "write to the bucket directly with --out s3://BUCKET/RUN, or choose a local folder with --out"
)

SYSTEM_FILE_NAMES = frozenset({"__macosx", "icon\r", "thumbs.db", "ehthumbs.db", "desktop.ini", "@eadir", "lost+found"})
"""Lowercase names of files without a leading dot that macOS, Windows, network drives and file systems create."""


# -- transient storage errors ------------------------------------------------------------------------------------------


def retry_transient(request: Callable[P, T]) -> Callable[P, T]:
    """Decorate a function so that it is retried after each of `RETRY_DELAYS` while it raises TransientStorageError.

    The last failure is raised as a plain StoreError, so that callers do not retry it again.
    """

    @wraps(request)
    def wrapper(*args: P.args, **kwargs: P.kwargs) -> T:
        delays = iter(RETRY_DELAYS)
        while True:
            try:
                return request(*args, **kwargs)
            except TransientStorageError as error:
                if (delay := next(delays, None)) is None:
                    raise StoreError(str(error)) from error
                if delay >= MIN_ANNOUNCED_DELAY:
                    log_message(f"note: retrying in {delay:g} s: {error}")
                time.sleep(delay)

    return wrapper


def storage_error(message: str, cause: OSError) -> StoreError:
    """Convert an OSError to TransientStorageError if a retry may succeed, otherwise to StoreError."""
    return TransientStorageError(message) if cause.errno in TRANSIENT_ERRNOS else StoreError(message)


# -- locks -------------------------------------------------------------------------------------------------------------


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
            with suppress(OSError):  # Unlink before releasing: a lock on a deleted file cannot be acquired.
                delete_locked_file(path)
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


# -- files -------------------------------------------------------------------------------------------------------------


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


def encode_json(content: Mapping[str, Any]) -> bytes:
    """Return the bytes of a JSON file. NaN and infinities become null."""
    return _encode_text(json.dumps(nan_to_none(content), indent=1, ensure_ascii=False, allow_nan=False) + "\n")


def _encode_text(text: str) -> bytes:
    # File names that are not UTF-8 contain surrogates. Their backslash escapes are also valid JSON escapes.
    return text.encode(errors="backslashreplace")


def write_json(path: Path, content: Mapping[str, Any]) -> None:
    """Write a JSON file atomically. NaN and infinities become null."""
    write_bytes(path, encode_json(content))


def write_text(path: Path, text: str) -> None:
    """Write a text file atomically."""
    write_bytes(path, _encode_text(text))


@retry_transient
def write_bytes(path: Path, content: bytes) -> None:
    """Write a file atomically."""
    with atomic_write(path) as temporary:
        temporary.write_bytes(content)


def check_output(path: Path, option: str, ending: str, made: Path) -> None:
    """Raise ConfigError unless the output file that an option names can be written. Nothing is left behind.

    Args:
        path: The output file.
        option: The name of the option, for error messages.
        ending: The required file extension. It prevents `--json *.mp4` from overwriting a video.
        made: A folder that the command will create, and that therefore need not exist yet.
    """
    parent = path.absolute().parent
    while not exists(parent) and parent in (made.absolute(), *made.absolute().parents):
        parent = parent.parent
    probe = _temporary_path(parent, path.name)
    try:
        if is_dir(path):
            raise ConfigError(f"{option} {path}: this is a folder; specify a file")
        if path.suffix != ending:
            raise ConfigError(f"{option} {path}: the file name must end in {ending}")
        if exists(path) and not is_file(path):
            raise ConfigError(f"{option} {path}: this is a pipe or a device; specify a regular file")
        probe.touch()
        probe.unlink()
    except OSError as cause:
        raise ConfigError(
            f"{option} {path}: cannot write this file ({cause.strerror}); choose a writable folder"
        ) from cause


def read_json(path: Path) -> dict[str, Any]:
    """Read a JSON file that contains an object."""
    return parse_json(path, read_bytes(path))


def parse_json(path: Path, text: bytes) -> dict[str, Any]:
    """Parse the content of a JSON file. Raise CorruptFileError unless it is a valid JSON object."""
    try:
        content = json.loads(text.decode(), parse_constant=_parse_finite_float, parse_float=_parse_finite_float)
    except (ValueError, RecursionError) as cause:
        raise CorruptFileError(f"{path}: corrupt ({cause}); the same `run` command regenerates it") from cause
    if not isinstance(content, dict):
        raise CorruptFileError(f"{path}: corrupt (not a JSON object); the same `run` command regenerates it")
    return content


def parse_as(raw: Mapping[str, Any], kind: type[T], path: Path) -> T:
    """Convert parsed JSON to an instance of `kind`. Raise CorruptFileError if a field has the wrong type."""
    try:
        return msgspec.convert(raw, kind)
    except msgspec.ValidationError as cause:
        raise schema_error(path, str(cause).replace("`$.", "`").replace(" - at ", " at ")) from cause


def schema_error(path: Path, problem: str) -> CorruptFileError:
    """Return the error for a file with invalid content. `problem` describes what is wrong."""
    return CorruptFileError(f"{path}: invalid content ({problem}); `run` regenerates it")


def check_format(where: str | Path, content: Mapping[str, Any], known: int | str, key: str = "format") -> None:
    """Raise StoreError if the content's format is newer than `known`. Content without a format has format 1."""
    stored_format = content.get(key, 1)
    if _format_number(stored_format) > _format_number(known):
        stored_release = content.get("release")
        writer = (
            f"release {stored_release}" if isinstance(stored_release, str) and stored_release else "a newer release"
        )
        raise StoreError(
            f"{where}: {key} {stored_format}, written by {writer}. This release, {current_release()}, reads up to "
            f"{key} {known}. Update longvideo-bench."
        )


def _format_number(form: object) -> int:
    """Return the version number in a format such as 2 or "judgements 2", or 0 if it has none."""
    number = form.rpartition(" ")[2] if isinstance(form, str) else str(form)
    return int(number) if number.isdecimal() else 0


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
    except (FileNotFoundError, NotADirectoryError):
        return []
    except OSError as cause:
        raise read_error(folder, cause) from cause


def nan_to_none(value: Any) -> Any:
    """Return a copy of JSON content in which NaN and infinities are replaced by None, and dataclasses by dicts."""
    if isinstance(value, float):
        return value if math.isfinite(value) else None
    if isinstance(value, Mapping):
        return {str(key): nan_to_none(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [nan_to_none(item) for item in value]
    if dataclasses.is_dataclass(value):  # `dataclasses.asdict` would call `deepcopy` on every number of every series.
        return {field.name: nan_to_none(getattr(value, field.name)) for field in dataclasses.fields(value)}
    return value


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


def remove_leftovers(folder: Path) -> None:
    """Remove the temporary files and locks that killed processes left below a folder.

    Locks may not be visible across machines, so another machine's files are removed only after a day without a change.
    So are all temporary files on a file system without locks.
    """
    with suppress(OSError):  # The next command tries again.
        for path in sorted(folder.rglob(".*")):
            with suppress(OSError):  # Its writer has finished in the meantime, or is another user.
                _remove_if_abandoned(path)


def _remove_if_abandoned(path: Path) -> None:
    if "~" not in path.name and path.lstat().st_size:  # It is the user's: temporary names have a "~", locks are empty.
        return
    temporary = path.with_name(path.name.removesuffix(WRITER_LOCK)) if path.name.startswith(".tmp-") else path
    if path.name.startswith(f".tmp-{_machine_id()}."):
        if not exists(path) or may_have_other_writer(path):  # A lock is removed with its temporary file.
            return
        lock = temporary.with_name(temporary.name + WRITER_LOCK)
        try:
            with make_lock(lock).acquire(blocking=False):
                temporary.unlink(missing_ok=True)
                delete_locked_file(lock)
        except Timeout:
            return
        except OSError:
            _remove_if_old(path, temporary)
    elif path.name.startswith((f".tmp-{_machine_id()}-", ".lock-")):  # Earlier releases lock the temporary file itself.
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


def _parse_finite_float(text: str) -> float:
    """Parse a float. Raise ValueError for NaN and infinities, which `write_json` never writes."""
    if not math.isfinite(value := float(text)):
        raise ValueError(f"{text} is not a finite number")
    return value
