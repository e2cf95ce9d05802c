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

import secrets
import shutil
import tempfile
import threading
import weakref
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from bench.errors import ConfigError, StoreError, TransientStorageError, describe_exception, wrap_errors
from bench.store.file_locks import hold_lock, remove_unlocked
from bench.store.file_operations import (
    create_exclusively,
    find_file,
    is_visible,
    make_writer_tag,
    may_have_other_writer,
    read_bytes,
    supports_hard_links,
    write_bytes,
)
from bench.store.storage_errors import is_denied, is_failed_condition, is_permanent, is_unknown_condition
from bench.store.storage_retries import retry_transient, storage_error
from generators.paths import list_folder

LOCAL_FOLDER_PREFIX = "longvideo-bench-run-"
"""The name prefix of temporary folders. Each has a lock file next to it, which the running process holds."""

DOWNLOAD_BATCH_SIZE = 128
"""The number of objects that are downloaded together. If one fails, the batch is retried."""

DOWNLOAD_THREADS = 16

MAX_CONFLICTS = 100
"""How often a read or an update starts over, because other writers have changed the object in the meantime."""


class FileStamp(NamedTuple):
    """The version of a stored file, in a form that both folders and buckets provide.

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

    is_remote = False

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

    def stat(self, name: str) -> FileStamp | None:
        """Return the state of a file, or None if it does not exist."""
        status = find_file(f"{self.path}/{name}")  # Avoids Path: this runs several times for every record.
        return (
            FileStamp(status.st_size, f"{status.st_ino}-{status.st_mtime_ns}", status.st_ctime_ns) if status else None
        )

    def list_names(self, prefix: str) -> list[str]:
        """Return the names of the files that start with `prefix`."""
        pattern = self.path / f"{prefix}*"
        return [path.relative_to(self.path).as_posix() for path in list_folder(pattern.parent, pattern.name)]

    def modification_time(self, name: str) -> int:
        """Return the time in nanoseconds at which an existing file was last written."""
        return (self.path / name).lstat().st_mtime_ns

    @contextmanager
    def temporary_copy(self, name: str) -> Iterator[None]:
        """Remove the local copy of a file after the block, unless another such block still needs it."""
        yield

    def fetch(self, *names: str) -> None:
        """Update the local copies of files under `path`, and remove copies of files that no longer exist."""

    def fetch_latest(self, name: str) -> None:
        """Like `fetch`, but first pick up the changes of other processes."""
        self.refresh(name)
        self.fetch(name)

    def remove_copy(self, name: str) -> None:
        """Remove the local copy of a file that is stored elsewhere."""

    def upload(self, name: str, *, keep: bool = True) -> None:
        """Store a file that was written under `path`, if it exists. Unless `keep` is set, drop the local copy."""

    def update[T](self, name: str, rewrite: Callable[[], T]) -> T:
        """Let `rewrite` read a small file under `path` and write it again, without losing another writer's update.

        `rewrite` may be called several times. If locks do not reach the other writer, an update can still be lost
        between its read and its write.
        """
        path = self.path / name
        with hold_lock(path.with_name(f".lock-{path.name}.lock"), wait=True):  # "*.json" must not match it.
            result = rewrite()
        self.upload(name)
        return result

    def write_if_unchanged(self, name: str, content: bytes, state: FileStamp | None) -> bool:
        """Write a file only if it still has this state, or is still missing. Return whether it was written."""
        if state is None:
            return create_exclusively(self.path / name, content)
        is_unchanged = self.stat(name) == state
        if is_unchanged:
            write_bytes(self.path / name, content)
        return is_unchanged

    def can_create_exclusively(self) -> bool:
        """Test whether only one of several writers can create a file."""
        return supports_hard_links(self.path)

    def has_unguarded_updates(self) -> bool:
        """Test whether `update` is known to overwrite other writers. One machine cannot test how far locks reach."""
        return False

    def require_storage(self) -> None:
        """Raise StoreError if the run cannot be created, because its bucket does not exist."""

    @contextmanager
    def naming_addresses(self) -> Iterator[None]:
        """Make the errors in the block name the stored files instead of their local copies."""
        try:
            yield
        except StoreError as error:
            if self.is_remote:
                error.args = (str(error).replace(str(self.path), self.address()),)
            raise

    def discard(self, name: str) -> None:
        """Remove a file that writers have used to coordinate, so that `list_names` omits it."""
        self.remove(name)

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
        with suppress(FileNotFoundError):  # Its process has just ended.
            if not may_have_other_writer(folder) and remove_unlocked(_lock_path(folder)):
                shutil.rmtree(folder, ignore_errors=True)
    path = parent / f"{LOCAL_FOLDER_PREFIX}{make_writer_tag()}"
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

    is_remote = True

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
        self._copies: dict[str, tuple[FileStamp, FileStamp | None]] = {}  # (remote state, local state) by name
        self._remote_states: dict[str, FileStamp] = {}
        self._readers: Counter[str] = Counter()  # the number of open `temporary_copy` blocks by name
        self._readers_lock = threading.Lock()
        self._is_s3 = address.startswith(("s3://", "s3a://"))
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
        listing = self._request("list the objects", self._list_objects, allow_missing=True) or {}
        named = {path.removeprefix(self._root).lstrip("/"): details for path, details in listing.items()}
        self._remote_states = {
            name: _object_state(details) for name, details in named.items() if ".." not in name.split("/")
        }
        records = (
            name for name in self._remote_states if name.endswith(".json") and is_visible(name.rpartition("/")[2])
        )
        deleted = self._copies.keys() - self._remote_states.keys()
        self.fetch(*deleted, *(name for name in records if not name.startswith("report/")))

    def _list_objects(self) -> Any:
        try:
            return self._objects.find(self._root, detail=True)
        except PermissionError as error:
            # After an empty listing, s3fs asks whether "run" is an object, which a policy for "run/*" forbids.
            if getattr(error.__cause__, "operation_name", "") == "HeadObject":
                return {}
            raise

    def require_storage(self) -> None:
        """Raise StoreError if the bucket does not exist."""
        if self._is_s3 and not self._remote_states:
            bucket, _, run = self._root.partition("/")
            request = partial(self._objects.call_s3, "list_objects_v2", Bucket=bucket, Prefix=f"{run}/", MaxKeys=1)
            self._request("list the objects", request)

    def stat(self, name: str) -> FileStamp | None:
        """Return the last known state of an object, or None if it did not exist."""
        return self._remote_states.get(name)

    def list_names(self, prefix: str) -> list[str]:
        """Return the names of the last known objects that start with `prefix`, except empty ones."""
        return [name for name, state in self._remote_states.items() if name.startswith(prefix) and state.size]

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
                    self.remove_copy(name)

    def fetch(self, *names: str) -> None:
        """Download objects that have changed, and remove the copies of deleted ones."""
        outdated = []
        for name in names:
            state = self.stat(name)
            if state is None or name not in self._copies or self._copies[name][0] != state:
                self.remove_copy(name)
                if state:
                    outdated.append(name)
        for first in range(0, len(outdated), DOWNLOAD_BATCH_SIZE):
            self._download(outdated[first : first + DOWNLOAD_BATCH_SIZE])

    def remove(self, name: str) -> None:
        """Delete an object and its local copy, if it exists."""
        self._request(f"delete {name}", lambda: self._objects.rm_file(f"{self._root}/{name}"), allow_missing=True)
        self._remote_states.pop(name, None)
        self.remove_copy(name)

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
            self.remove_copy(name)

    def discard(self, name: str) -> None:
        """Delete an object that writers have used to coordinate. Without permission to delete, leave an empty one."""
        try:
            self.remove(name)
        except StoreError as error:
            if not is_denied(error.__cause__):
                raise
            self._request(f"write {name}", partial(self._put, name, b"", {}))
            self.remove_copy(name)
            self.refresh(name)

    def update[T](self, name: str, rewrite: Callable[[], T]) -> T:
        """Let `rewrite` change the local copy of an object, and start over if another writer stores its own first."""
        for _ in range(MAX_CONFLICTS):
            self.fetch_latest(name)
            state, copy = self._copies.get(name, (None, None))
            result = rewrite()
            if super().stat(name) == copy:
                return result
            if self.write_if_unchanged(name, read_bytes(self.path / name), state):
                self.fetch(name)
                return result
        raise StoreError(f"{self.address(name)}: other commands keep changing this file. Run the command again.")

    def write_if_unchanged(self, name: str, content: bytes, state: FileStamp | None) -> bool:
        """Write an object with `If-None-Match` or `If-Match`, as far as the storage supports these conditions."""
        self.remove_copy(name)
        if state is None:
            is_written = self._request(f"write {name}", partial(self._put, name, content, {"mode": "create"}))
        else:
            is_written = self._is_s3 and self._put_if_match(name, content, state.mark)
        self.refresh(name)
        is_unsupported = is_written is None or (not is_written and state is not None)
        if is_unsupported and self.stat(name) == state:  # Some servers refuse even an ETag that matches.
            is_written = self._request(f"write {name}", partial(self._put, name, content, {}))
            self.refresh(name)
        return bool(is_written)

    def _put_if_match(self, name: str, content: bytes, etag: str) -> bool:
        """Replace an S3 object if it has this ETag. Ceph and DigitalOcean Spaces accept it only without its quotes."""
        for spelling in dict.fromkeys((etag, etag.strip('"'))):
            if self._request(f"write {name}", partial(self._put, name, content, {"IfMatch": spelling})):
                return True
        return False

    def _put(self, name: str, content: bytes, condition: Mapping[str, str]) -> bool | None:
        """Write an object. Return False if the condition does not hold, and None if the storage does not know it."""
        try:
            self._objects.pipe_file(f"{self._root}/{name}", content, **condition)
        except Exception as error:
            if condition and is_failed_condition(error):
                return False
            if condition and is_unknown_condition(error):
                return None
            raise
        return True

    def can_create_exclusively(self) -> bool:
        """Create an object twice, because some servers ignore the condition without an error."""
        if not self._objects.async_impl:  # Unlike the cloud clients, these look for the file and then write it.
            return False
        name = f".tmp-{secrets.token_hex(8)}"
        create = partial(self._request, f"write {name}", partial(self._put, name, b"", {"mode": "create"}))
        create()
        is_refused = create() is False
        self.discard(name)
        return is_refused

    def has_unguarded_updates(self) -> bool:
        """Update an object twice with the same ETag. Only the first update may succeed."""
        if not self._is_s3:
            return True
        name = f".tmp-{secrets.token_hex(8)}"
        self.write_if_unchanged(name, b"", None)
        state = self.stat(name)
        updates = [self._put_if_match(name, content, state.mark) for content in (b"1", b"2")] if state else []
        self.discard(name)
        return updates != [True, False]

    @retry_transient
    def _download(self, names: Sequence[str]) -> None:
        """Download the objects that have no local copy, and again at once those that change in the meantime."""
        for _ in range(MAX_CONFLICTS):
            missing = {name: state for name in names if name not in self._copies and (state := self.stat(name))}
            if not missing:
                return
            with self._translate_errors("read"), ThreadPoolExecutor(DOWNLOAD_THREADS) as pool:
                is_parallel = self._objects.async_impl and len(missing) > 1  # Other clients may not be thread-safe.
                list(pool.map(self._get, missing) if is_parallel else map(self._get, missing))
            for name, state in missing.items():
                self._accept_copy(name, state)
        raise TransientStorageError(f"{self._address}: other commands keep changing its files; try again")

    def _get(self, name: str) -> None:
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        with suppress(FileNotFoundError):  # `_accept_copy` finds out whether the object was deleted.
            self._objects.get_file(f"{self._root}/{name}", str(self.path / name))

    def _accept_copy(self, name: str, state: FileStamp) -> None:
        """Register a download, unless its object has changed. Raise TransientStorageError if it is incomplete."""
        copy = super().stat(name)
        if copy is not None and copy.size == state.size:
            self._copies[name] = state, copy
            return
        self.remove_copy(name)
        self.refresh(name)
        if self.stat(name) == state:
            size = copy.size if copy else 0
            raise TransientStorageError(f"{self.address(name)}: received {size} of {state.size} bytes; try again")

    def remove_copy(self, name: str) -> None:
        """Remove the local copy of an object."""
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
            self._objects.invalidate_cache()  # Cached listings go stale when other commands write.
            yield
        except Exception as cause:
            message = f"{self._address}: the storage, asked to {action}, raised {describe_exception(cause)}"
            if is_permanent(cause):
                raise StoreError(message) from cause
            raise TransientStorageError(message) from cause


def _object_state(details: Mapping[str, Any]) -> FileStamp:
    """Return the state of an object from fsspec's details, whose keys differ between S3, Azure and others.

    Example:
        >>> _object_state({"size": 3, "etag": "0x8D", "last_modified": "1970-01-01T00:00:02Z"})
        FileStamp(size=3, mark='0x8D', changed=2000000000)
    """
    time = next(filter(None, map(details.get, ("mtime", "LastModified", "last_modified", "updated", "created"))), "")
    mark = details.get("ETag") or details.get("etag") or time
    return FileStamp(int(details["size"]), str(mark), _to_nanoseconds(time))


def _to_nanoseconds(time: object) -> int:
    """Convert a datetime, an ISO 8601 string or seconds since the epoch. Return 0 for anything else."""
    if isinstance(time, str):
        with suppress(ValueError):
            time = datetime.fromisoformat(time)
    seconds = time.timestamp() if isinstance(time, datetime) else time
    return int(seconds * 1e9) if isinstance(seconds, int | float) else 0
