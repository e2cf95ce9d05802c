"""Storage backends for the files of a run: a local folder, or object storage.

Objects are read and written through copies in a local folder. Object storage has no rename and needs none, because an
upload is atomic.

Example:
    >>> storage = ObjectStorage("memory://bucket/run")
    >>> _ = (storage.path / "run.log").write_text("done")
    >>> storage.upload("run.log")
    >>> storage.stat("run.log").size
    4
"""

from __future__ import annotations

import secrets
import shutil
import tempfile
import threading
import weakref
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from bench.errors import ConfigError, StoreError, TransientStorageError, wrap_errors
from bench.store.files import find_file, hold_lock, is_visible, remove_unlocked, retry_transient, storage_error

LOCAL_FOLDER_PREFIX = "longvideo-bench-run-"
"""The name prefix of temporary folders. Each has a lock file next to it, which the running process holds."""

DOWNLOAD_BATCH_SIZE = 128
"""The number of objects per download request. If one fails, the batch is retried."""

PERMANENT_ERRORS = (PermissionError, FileNotFoundError, ValueError, TypeError, NotImplementedError)
"""Errors that a retry cannot fix."""

CREDENTIALS_ERROR_SUFFIX = "CredentialsError"
"""The suffix of the error classes that the S3 and Google clients raise if they have no credentials."""

EXPIRED_CREDENTIALS_TEXT = "xpired"
"""A substring of errors about expired credentials. They are retried, because the provider usually renews them."""


class FileState(NamedTuple):
    """The metadata that shows whether a file has changed.

    Attributes:
        size: The size in bytes.
        mark: A string that differs after every change.
        changed: The time of the last change to content or metadata in nanoseconds, or 0 if it is unknown.
    """

    size: int
    mark: str
    changed: int = 0


class Folder:
    """The files of a run in a folder that all its processes share. Files have names like "cells/still/0123.json".

    Files are read and written under `path`. Subclasses that store them elsewhere transfer them in `fetch` and `upload`.
    """

    def __init__(self, path: Path) -> None:
        self.path = path

    @property
    def location(self) -> str:
        """The absolute path or URL, for use in other processes and on other machines."""
        return str(self.path.absolute())

    def address(self, name: str = "") -> str:
        """Return the path or URL of a file, or of the run itself, spelled as the user gave it."""
        return str(self.path / name)

    def refresh(self, *names: str) -> None:
        """Pick up changes that other processes made to the named files, or to all files if none is named."""

    def stat(self, name: str) -> FileState | None:
        """Return the state of a file, or None if it does not exist."""
        status = find_file(f"{self.path}/{name}")  # Avoids Path: this runs several times for every record.
        return (
            FileState(status.st_size, f"{status.st_ino}-{status.st_mtime_ns}", status.st_ctime_ns) if status else None
        )

    def list_names(self, prefix: str) -> list[str]:
        """Return the names of the files at the top of the run that start with `prefix`."""
        return [path.name for path in self.path.glob(f"{prefix}*")]

    def modification_time(self, name: str) -> int:
        """Return the time in nanoseconds at which an existing file was last written."""
        return (self.path / name).lstat().st_mtime_ns

    @contextmanager
    def temporary_copy(self, name: str) -> Iterator[None]:
        """Remove the local copy of a file after the block, unless another such block still needs it."""
        yield

    def fetch(self, *names: str) -> None:
        """Update the local copies of files under `path`, and remove copies of files that no longer exist."""

    def upload(self, name: str, *, keep: bool = True) -> None:
        """Store a file that was written under `path`, if it exists. Unless `keep` is set, drop the local copy."""

    @retry_transient
    def remove(self, name: str) -> None:
        """Delete a file if it exists."""
        try:
            (self.path / name).unlink(missing_ok=True)
        except OSError as cause:
            raise storage_error(f"{self.path / name}: cannot be deleted ({cause.strerror})", cause) from cause


def create_local_folder() -> tuple[Path, ExitStack]:
    """Create a temporary folder, and return it with a context that removes it. Also remove abandoned ones."""
    parent = Path(tempfile.gettempdir())
    for folder in parent.glob(f"{LOCAL_FOLDER_PREFIX}*/"):
        if remove_unlocked(_lock_path(folder)):
            shutil.rmtree(folder, ignore_errors=True)
    path = parent / f"{LOCAL_FOLDER_PREFIX}{secrets.token_hex(8)}"
    cleanup = ExitStack()
    cleanup.enter_context(hold_lock(_lock_path(path)))
    path.mkdir(mode=0o700)
    cleanup.callback(shutil.rmtree, path, ignore_errors=True)
    return path, cleanup


def _lock_path(folder: Path) -> Path:
    return folder.with_name(f"{folder.name}.lock")


class ObjectStorage(Folder):
    """The objects under any URL that fsspec supports, with copies in a local folder.

    The object listing dates from the latest `refresh`. If `records` is set, all records are downloaded at once.
    Workers turn this off and fetch only the few records that they need.
    """

    def __init__(self, address: str, records: bool = True) -> None:
        import fsspec

        self._address = address.rstrip("/")
        # Only file:// needs folders to be created. Other backends pass options on to their servers, which reject
        # unknown ones.
        options = {"auto_mkdir": True} if address.startswith("file://") else {}
        try:
            with wrap_errors(StoreError, f"{address}: the storage", passing=(ImportError, ValueError)):
                self._objects, self._root = fsspec.core.url_to_fs(self._address, **options)
        except (ImportError, ValueError) as cause:
            raise ConfigError(
                f'--out {address}: {cause}. For s3:// addresses: pip install "longvideo-bench[remote]"'
            ) from cause
        path, remove = create_local_folder()
        super().__init__(path)
        weakref.finalize(self, remove.close)
        self._copies: dict[str, tuple[FileState, FileState | None]] = {}  # (remote state, local state) by name
        self._remote_states: dict[str, FileState] = {}
        self._readers: Counter[str] = Counter()  # the number of open `temporary_copy` blocks by name
        self._readers_lock = threading.Lock()
        if records:
            self.refresh()

    @property
    def location(self) -> str:
        """The URL of the run."""
        return self._address

    def address(self, name: str = "") -> str:
        """Return the URL of an object, or of the run itself."""
        return f"{self._address}/{name}" if name else self._address

    def refresh(self, *names: str) -> None:
        """Query the state of the named objects. Without names, list all objects and download changed records."""
        for name in names:
            details = self._request(
                f"look for {name}", partial(self._objects.info, f"{self._root}/{name}"), allow_missing=True
            )
            self._remote_states.pop(name, None)
            if details:
                self._remote_states[name] = _object_state(details)
        if names:
            return
        listing = (
            self._request("list the objects", lambda: self._objects.find(self._root, detail=True), allow_missing=True)
            or {}
        )
        named = {path.removeprefix(self._root).lstrip("/"): details for path, details in listing.items()}
        self._remote_states = {
            name: _object_state(details) for name, details in named.items() if ".." not in name.split("/")
        }
        records = (
            name for name in self._remote_states if name.endswith(".json") and is_visible(name.rpartition("/")[2])
        )
        deleted = self._copies.keys() - self._remote_states.keys()
        self.fetch(*deleted, *(name for name in records if not name.startswith("report/")))

    def stat(self, name: str) -> FileState | None:
        """Return the last known state of an object, or None if it did not exist."""
        return self._remote_states.get(name)

    def list_names(self, prefix: str) -> list[str]:
        """Return the names of the last known objects that start with `prefix`."""
        return [name for name in self._remote_states if name.startswith(prefix)]

    def modification_time(self, name: str) -> int:
        """Return the time of an object's upload. Its local copy has the time of the download."""
        state = self.stat(name)
        return state.changed if state and state.changed else super().modification_time(name)

    @contextmanager
    def temporary_copy(self, name: str) -> Iterator[None]:
        """Remove the local copy of an object after the block, unless another such block still needs it."""
        with self._readers_lock:
            self._readers[name] += 1
        try:
            yield
        finally:
            with self._readers_lock:
                self._readers[name] -= 1
                if not self._readers[name] and name in self._copies:
                    self._remove_copy(name)

    def fetch(self, *names: str) -> None:
        """Download objects that have changed, and remove the copies of deleted ones."""
        outdated = []
        for name in names:
            state = self.stat(name)
            if state is None or name not in self._copies or self._copies[name][0] != state:
                self._remove_copy(name)
                if state:
                    outdated.append(name)
        for first in range(0, len(outdated), DOWNLOAD_BATCH_SIZE):
            self._download(outdated[first : first + DOWNLOAD_BATCH_SIZE])

    def remove(self, name: str) -> None:
        """Delete an object and its local copy, if it exists."""
        self._request(f"delete {name}", lambda: self._objects.rm_file(f"{self._root}/{name}"), allow_missing=True)
        self._remote_states.pop(name, None)
        self._remove_copy(name)

    def upload(self, name: str, *, keep: bool = True) -> None:
        """Upload a local file, unless it is an unchanged copy of the object."""
        file = super().stat(name)
        if file is None:
            return
        if name not in self._copies or self._copies[name][1] != file:
            self._request(
                f"write {name}", lambda: self._objects.put_file(str(self.path / name), f"{self._root}/{name}")
            )
            self.refresh(name)
            if (state := self.stat(name)) is not None:  # Otherwise our own upload would look like a remote change.
                self._copies[name] = state, file
        if not keep:
            self._remove_copy(name)

    @retry_transient
    def _download(self, names: Sequence[str]) -> None:
        """Download the objects that have no local copy. Raise TransientStorageError if one is incomplete."""
        missing = [name for name in names if name not in self._copies]
        with self._translate_errors("read"):
            for name in missing:
                (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            self._objects.get([f"{self._root}/{name}" for name in missing], [str(self.path / name) for name in missing])
        for name in missing:
            copy = super().stat(name)
            state = self.stat(name)
            size = copy.size if copy else 0
            expected_size = state.size if state else 0
            if state is None or size != expected_size:
                self.refresh(name)  # The object may have been replaced since it was listed.
                raise TransientStorageError(
                    f"{self.address(name)}: received {size} of {expected_size} bytes; try again"
                )
            self._copies[name] = state, copy

    def _remove_copy(self, name: str) -> None:
        (self.path / name).unlink(missing_ok=True)
        self._copies.pop(name, None)

    @retry_transient
    def _request(self, action: str, request: Callable[[], Any], allow_missing: bool = False) -> Any:
        """Send a request with retries and return its result. With `allow_missing`, a missing object gives None."""
        ignored_errors = [FileNotFoundError] if allow_missing else []
        with self._translate_errors(action), suppress(*ignored_errors):
            return request()
        return None

    @contextmanager
    def _translate_errors(self, action: str) -> Iterator[None]:
        """Convert the errors of a request to TransientStorageError, or to StoreError if they are permanent."""
        try:
            with wrap_errors(StoreError, f"{self._address}: the storage, asked to {action},"):
                self._objects.invalidate_cache()  # Cached listings go stale when other commands write.
                yield
        except StoreError as error:
            cause = error.__cause__
            is_permanent = isinstance(cause, PERMANENT_ERRORS) or type(cause).__name__.endswith(
                CREDENTIALS_ERROR_SUFFIX
            )
            if is_permanent and EXPIRED_CREDENTIALS_TEXT not in str(cause):
                raise
            raise TransientStorageError(str(error)) from cause


def _object_state(details: Mapping[str, Any]) -> FileState:
    """Return the state of an object from fsspec's details, whose keys differ between S3, Azure and others.

    Example:
        >>> _object_state({"size": 3, "etag": "0x8D", "last_modified": "1970-01-01T00:00:02Z"})
        FileState(size=3, mark='0x8D', changed=2000000000)
    """
    time = next(filter(None, map(details.get, ("mtime", "LastModified", "last_modified", "updated", "created"))), "")
    mark = details.get("ETag") or details.get("etag") or time
    return FileState(int(details["size"]), str(mark), _to_nanoseconds(time))


def _to_nanoseconds(time: object) -> int:
    """Convert a datetime, an ISO 8601 string or seconds since the epoch. Return 0 for anything else."""
    if isinstance(time, str):
        with suppress(ValueError):
            time = datetime.fromisoformat(time)
    seconds = time.timestamp() if isinstance(time, datetime) else time
    return int(seconds * 1e9) if isinstance(seconds, int | float) else 0
