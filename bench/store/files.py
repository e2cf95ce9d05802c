"""Files that appear complete or not at all, locks between processes, and JSON in which an undefined number is null.

Most errors of networks and busy machines are over a moment later: what the storage refused is tried again.

Example:
    >>> write_json(Path("a.json"), {"mean": float("nan")})
    >>> read_json(Path("a.json"))
    {'mean': None}
"""

from __future__ import annotations

import errno
import hashlib
import json
import math
import os
import platform
import secrets
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import cache, wraps
from io import BufferedReader
from pathlib import Path
from typing import Any, ParamSpec, TypeVar

import msgspec
from filelock import FileLock, Timeout

from bench._system.console import log_message
from bench.config.provenance import current_release
from bench.errors import TRANSIENT_ERRNOS, ConfigError, CorruptFileError, StoreError, TransientStorageError

P = ParamSpec("P")
T = TypeVar("T")

RETRY_DELAYS = (0.1, 0.5, 2.0, 5.0, 20.0, 60.0)
"""Seconds between the tries of one request: a storage may be away for a minute."""

MIN_ANNOUNCED_DELAY = 5.0
"""Seconds from which on a pause is announced."""

LOCKS_UNSUPPORTED = (errno.ENOSYS, errno.ENOLCK, errno.EOPNOTSUPP)
"""How file systems answer that have no locks."""

WRITER_LOCK = ".lock"
"""Suffix of the lock file that the writer of a temporary file holds."""

ABANDONED_AFTER_SECONDS = 86400.0
"""Seconds without a change after which a temporary file of another machine is removed."""

CREATE_RUN_HINT = "make it with `python -m bench run`, or from your videos with `python -m bench score`"
"""What to do where there is no run."""


SYSTEM_FILE_NAMES = frozenset({"__macosx", "icon\r", "thumbs.db", "ehthumbs.db", "desktop.ini", "@eadir", "lost+found"})
"""Names without a dot before them, in small letters: of macOS, Windows, network drives and file systems."""


# -- storage that fails for a moment -----------------------------------------------------------------------------------


def retry_transient(request: Callable[P, T]) -> Callable[P, T]:
    """Returns a request that is made again after each of `RETRY_DELAYS` as long as it raises PassingError.

    After the last one the storage counts as gone: that is a StoreError, for which nobody waits once more.
    """

    @wraps(request)
    def tried(*args: P.args, **kwargs: P.kwargs) -> T:
        pauses = iter(RETRY_DELAYS)
        while True:
            try:
                return request(*args, **kwargs)
            except TransientStorageError as error:
                if (pause := next(pauses, None)) is None:
                    raise StoreError(str(error)) from error
                if pause >= MIN_ANNOUNCED_DELAY:
                    log_message(f"note: trying again in {pause:g} s: {error}")
                time.sleep(pause)

    return tried


def storage_error(sentence: str, cause: OSError) -> StoreError:
    """Returns the error to raise for a system's error: PassingError if another try may succeed."""
    return TransientStorageError(sentence) if cause.errno in TRANSIENT_ERRNOS else StoreError(sentence)


# -- locks -------------------------------------------------------------------------------------------------------------


@contextmanager
def hold_lock(path: Path, *, wait: bool = False) -> Iterator[bool]:
    """Holds a lock while the block runs; yields False if another process holds it. A killed process holds nothing.

    Where the file system has no locks, everybody gets them: then two commands may do the same work, and the later
    result replaces an equal one.
    """
    lock = _lock(path)
    mine = _acquire(lock, path, wait)
    try:
        yield mine
    finally:
        if mine:
            with suppress(OSError):  # while it is held: nobody gets a lock whose file is gone
                path.unlink(missing_ok=True)
            with suppress(OSError):  # a plugin may have closed the file, and the lock with it
                lock.release()


@retry_transient
def _acquire(lock: FileLock, path: Path, wait: bool) -> bool:
    try:
        lock.acquire(blocking=wait)
    except Timeout:
        return False
    except OSError as cause:
        if cause.errno in LOCKS_UNSUPPORTED:
            return True
        sentence = f"{path.parent}: cannot be written ({cause.strerror}); make it writable"
        raise storage_error(sentence, cause) from cause
    return True


def remove_unlocked(path: Path) -> bool:
    """Removes a file on which no process holds a lock; returns False if one does, or if nobody can tell."""
    with suppress(OSError), _lock(path).acquire(blocking=False):
        path.unlink(missing_ok=True)
        return True
    return False


def _lock(path: Path) -> FileLock:
    return FileLock(path, thread_local=False, fallback_to_soft=False)


# -- files -------------------------------------------------------------------------------------------------------------


@contextmanager
def atomic_write(path: Path) -> Iterator[Path]:
    """Yields a temporary path beside `path` that replaces it when the block ends without an error.

    The content is on the disk before the name is, so that a power cut leaves the old file or the new one.
    """
    temporary = _temporary_path(path.parent, path.name)
    try:
        # The lock tells `remove_leftovers` that the writer is alive. It is a separate file because locks on SMB mounts
        # are mandatory: a locked file cannot be written through another descriptor (see flock(2), "CIFS details").
        with hold_lock(temporary.with_name(temporary.name + WRITER_LOCK), wait=True):
            try:
                temporary.touch()
                yield temporary
                _sync(temporary)
                temporary.replace(path)
            except BaseException:
                with suppress(OSError):
                    temporary.unlink(missing_ok=True)
                raise
        _sync(path.parent)
    except OSError as cause:
        raise storage_error(f"{path}: cannot be written ({cause.strerror or cause})", cause) from cause


def write_json(path: Path, content: Mapping[str, Any]) -> None:
    """Writes a JSON file in one step; NaN and infinities become null."""
    text = json.dumps(nan_to_none(content), indent=1, ensure_ascii=False, allow_nan=False)
    write_text(path, text + "\n")


@retry_transient
def write_text(path: Path, text: str) -> None:
    """Writes a text file in one step."""
    with atomic_write(path) as temporary:
        # A file name that is not UTF-8 holds surrogates: escaped by a backslash they are JSON's own escapes.
        temporary.write_text(text, encoding="utf-8", errors="backslashreplace")


def check_output(path: Path, option: str, ending: str, made: Path) -> None:
    """Raises ConfigError unless a file can be written under the name that an option gives; leaves nothing there.

    It needs the right `ending`, so that a shell's `--json *.mp4` costs nobody a video. `made` is a folder that the
    command makes if it is not there.
    """
    place = path.absolute().parent
    while not place.exists() and place in (made.absolute(), *made.absolute().parents):
        place = place.parent
    probe = _temporary_path(place, path.name)
    try:
        if path.is_dir():
            raise ConfigError(f"{option} {path}: a folder lies there; name a file")
        if path.suffix != ending:
            raise ConfigError(f"{option} {path}: name it FILE{ending}")
        if path.exists() and not path.is_file():
            raise ConfigError(f"{option} {path}: a pipe or a device, which a file cannot replace; name a file")
        probe.touch()
        probe.unlink()
    except OSError as cause:
        raise ConfigError(
            f"{option} {path}: no file can be written there ({cause.strerror}); name one in a folder that you can write"
        ) from cause


def read_json(path: Path) -> dict[str, Any]:
    """Returns the object in a JSON file."""
    return parse_json(path, read_bytes(path))


def parse_json(path: Path, text: bytes) -> dict[str, Any]:
    """Returns the object in the text of a JSON file; raises CorruptFileError if there is none."""
    try:
        content = json.loads(text.decode(), parse_constant=_parse_finite_float, parse_float=_parse_finite_float)
    except (ValueError, RecursionError) as cause:
        raise CorruptFileError(f"{path}: corrupt ({cause}); the same `run` command makes it anew") from cause
    if not isinstance(content, dict):
        raise CorruptFileError(f"{path}: corrupt (no JSON object); the same `run` command makes it anew")
    return content


def parse_as(raw: Mapping[str, Any], kind: type[T], path: Path) -> T:
    """Returns the content of a file as an object of a class; a field of another type is damage."""
    try:
        return msgspec.convert(raw, kind)
    except msgspec.ValidationError as cause:
        raise schema_error(path, str(cause).replace("`$.", "`").replace(" - at ", " at ")) from cause


def schema_error(path: Path, problem: str) -> CorruptFileError:
    """Returns the complaint about a file whose content cannot be right; `problem` is a clause."""
    return CorruptFileError(f"{path}: not as this version writes it ({problem}); `run` makes it anew")


def check_format(where: str | Path, content: Mapping[str, Any], known: int | str, key: str = "format") -> None:
    """Raises StoreError if content is of a newer format than this release reads; without one it is of the first."""
    found = content.get(key, 1)
    if _format_number(found) > _format_number(known):
        written = content.get("release")
        by = f"release {written}" if isinstance(written, str) and written else "a newer release"
        raise StoreError(
            f"{where}: {key} {found}, written by {by}; this one, {current_release()}, reads up to {key} {known}: "
            "update longvideo-bench"
        )


def _format_number(form: object) -> int:
    """Returns the number of a format: of 2 and of "judgements 2" it is 2; 0 if there is none."""
    number = form.rpartition(" ")[2] if isinstance(form, str) else str(form)
    return int(number) if number.isdecimal() else 0


@retry_transient
def read_bytes(path: Path) -> bytes:
    """Returns the content of a file, all of it; raises CorruptFileError if there is none."""
    with _read_whole(path) as file:
        return file.read()


@retry_transient
def file_digest(path: Path) -> str:
    """Returns the SHA-256 of a file, read in pieces; raises like `read_bytes`."""
    with _read_whole(path) as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


@contextmanager
def _read_whole(path: Path) -> Iterator[BufferedReader]:
    """Opens a file for a block that reads all of it; a pipe in its place is empty, and nobody waits for it."""
    try:
        with open(path, "rb", opener=lambda name, flags: os.open(name, flags | os.O_NONBLOCK)) as file:
            yield file
            size = os.fstat(file.fileno()).st_size
            read = file.tell() if size else 0
    except OSError as cause:
        raise read_error(path, cause) from cause
    if read != size:
        raise TransientStorageError(f"{path}: {read} of {size} bytes could be read; give the same command again")


@retry_transient
def find_file(path: Path | str) -> os.stat_result | None:
    """Returns size and times of a file; None only if there certainly is none."""
    try:
        return os.stat(path)  # noqa: PTH116 - a Path takes longer to make than this
    except OSError as cause:
        if isinstance(error := read_error(Path(path), cause), CorruptFileError):
            return None
        raise error from cause


def path_exists(path: Path) -> bool:
    """Returns whether there is a file or folder; raises StoreError if the file system does not say."""
    return find_file(path) is not None


def read_error(path: Path, cause: OSError) -> StoreError:
    """Returns the error to raise for a file that cannot be read: CorruptFileError only if it certainly is not there."""
    if cause.errno in (errno.ENOENT, errno.ENOTDIR):
        return CorruptFileError(f"{path}: not found; {CREATE_RUN_HINT}")
    sentence = f"{path}: cannot be read ({cause.strerror or cause}); give the same command again once it can"
    return storage_error(sentence, cause)


def is_visible(name: str) -> bool:
    """Returns whether a file or folder of this name is somebody's content."""
    return not name.startswith(".") and name.lower() not in SYSTEM_FILE_NAMES


@retry_transient
def list_visible(folder: Path, pattern: str = "*") -> list[Path]:
    """Returns what lies in a folder under names that fit a pattern, sorted; nothing if there is no folder."""
    try:
        return sorted(path for path in folder.iterdir() if is_visible(path.name) and path.match(pattern))
    except (FileNotFoundError, NotADirectoryError):
        return []
    except OSError as cause:
        raise read_error(folder, cause) from cause


def nan_to_none(value: Any) -> Any:
    """Returns plain JSON content in which numbers that are not finite are None."""
    if isinstance(value, float):
        return value if math.isfinite(value) else None
    if isinstance(value, Mapping):
        return {str(key): nan_to_none(item) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [nan_to_none(item) for item in value]
    return value


@retry_transient
def make_folders(folder: Path, *names: str) -> None:
    """Makes the folder of a run and folders in it, where they do not exist; raises StoreError where it cannot."""
    try:
        for path in (folder, *(folder / name for name in names)):
            path.mkdir(parents=True, exist_ok=True)
    except OSError as cause:
        sentence = f"{cause.filename or folder}: cannot write results there ({cause.strerror}); "
        sentence += "move what lies there away, or choose a folder with --out"
        raise storage_error(sentence, cause) from cause


def remove_leftovers(folder: Path) -> None:
    """Remove the temporary files and locks that killed processes left below a folder.

    Locks may not be visible across machines, so another machine's files are removed only after a day without a change.
    """
    with suppress(OSError):  # The next command tries again.
        for path in sorted(folder.rglob(".*")):
            with suppress(FileNotFoundError):  # Its writer has finished in the meantime.
                _remove_if_abandoned(path)


def _remove_if_abandoned(path: Path) -> None:
    temporary = path.with_name(path.name.removesuffix(WRITER_LOCK)) if path.name.startswith(".tmp-") else path
    if path.name.startswith(f".tmp-{_machine_id()}."):
        lock = temporary.with_name(temporary.name + WRITER_LOCK)
        with suppress(OSError), _lock(lock).acquire(blocking=False):
            temporary.unlink(missing_ok=True)
            lock.unlink()
    elif path.name.startswith((f".tmp-{_machine_id()}-", ".lock-")):  # Earlier releases lock the temporary file itself.
        remove_unlocked(path)
    elif path.name.startswith(".tmp-"):
        written = temporary if temporary.exists() else path  # A lock stays as long as its temporary file does.
        if time.time() - written.lstat().st_mtime > ABANDONED_AFTER_SECONDS:
            path.unlink()


def _temporary_path(folder: Path, name: str) -> Path:
    """Return a new path for a temporary file.

    Earlier releases remove every unlocked ".tmp-MACHINE-*" file at once. With a dot after the machine, they treat the
    file as another machine's and leave it alone for a day.
    """
    return folder / f".tmp-{_machine_id()}.{secrets.token_hex(4)}~{name}"


@cache
def _machine_id() -> str:
    """Returns 12 hex digits for the running kernel: all its processes, in containers too, see each other's locks."""
    boot = Path("/proc/sys/kernel/random/boot_id")
    name = boot.read_text() if boot.exists() else platform.node()
    return hashlib.sha256(name.encode()).hexdigest()[:12]


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _parse_finite_float(text: str) -> float:
    """Returns the number in a text; raises ValueError for NaN and infinities, which `write_json` never writes."""
    if not math.isfinite(value := float(text)):
        raise ValueError(f"{text} is not a finite number")
    return value
