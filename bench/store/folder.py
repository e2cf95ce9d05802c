"""Where the files of a run are kept: a folder, or object storage.

Of objects there are copies in a local folder, in which files are read and written. Object storage has no rename and
needs none: an object appears complete or not at all.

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
import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from bench.errors import ConfigError, StoreError, TransientStorageError, wrap_errors
from bench.store.files import find_file, hold_lock, is_visible, remove_unlocked, retry_transient

LOCAL_FOLDER_PREFIX = "longvideo-bench-run-"
"""How the names of local folders begin; a lock beside each is held as long as its process lives."""

DOWNLOAD_BATCH_SIZE = 128
"""Objects that are asked for together; where one does not arrive, these are asked for again."""

PERMANENT_ERRORS = (PermissionError, FileNotFoundError, ValueError, TypeError, NotImplementedError)
"""Answers that no second request changes."""

CREDENTIALS_ERROR_SUFFIX = "CredentialsError"
"""End of the names of errors by which the clients of S3 and Google say that nobody gave them any."""

EXPIRED_CREDENTIALS_TEXT = "xpired"
"""Part of what storages say of credentials that have run out: whoever gives them out renews them, too."""


class FileState(NamedTuple):
    """Tells whether a file has changed.

    Attributes:
        size: in bytes.
        mark: another text after every change.
        changed: when it was changed last, permissions and names included, in nanoseconds; 0 where nobody says.
    """

    size: int
    mark: str
    changed: int = 0


class Folder:
    """The files of a run by name, such as "cells/still/0123.json", in a folder that all its processes see.

    They are read and written in `path`. Where they are kept elsewhere, `fetch` and `upload` carry them.
    """

    def __init__(self, path: Path) -> None:
        self.path = path

    @property
    def location(self) -> str:
        """Address for other processes and machines."""
        return str(self.path.absolute())

    def address(self, name: str = "") -> str:
        """Returns the address of a file, or of the run, as the user gave it."""
        return str(self.path / name)

    def refresh(self, *names: str) -> None:
        """Sees what others have written since: under these names, or anywhere."""

    def stat(self, name: str) -> FileState | None:
        """Returns the state of a file, None if there is none."""
        found = find_file(f"{self.path}/{name}")  # commands ask for every record several times
        return FileState(found.st_size, f"{found.st_ino}-{found.st_mtime_ns}", found.st_ctime_ns) if found else None

    def fetch(self, *names: str) -> None:
        """Brings files in `path` up to date; those that are not kept are removed there."""

    def upload(self, name: str, *, keep: bool = True) -> None:
        """Keeps a file that was written in `path`, if there is one; `keep` says whether it is still needed there."""


def create_local_folder() -> tuple[Path, ExitStack]:
    """Returns a new folder and a context that removes it; removes those of processes that were killed."""
    parent = Path(tempfile.gettempdir())
    for folder in parent.glob(f"{LOCAL_FOLDER_PREFIX}*/"):
        if remove_unlocked(_lock_path(folder)):
            shutil.rmtree(folder, ignore_errors=True)
    path = parent / f"{LOCAL_FOLDER_PREFIX}{secrets.token_hex(8)}"
    local = ExitStack()
    local.enter_context(hold_lock(_lock_path(path)))
    path.mkdir(mode=0o700)
    local.callback(shutil.rmtree, path, ignore_errors=True)
    return path, local


def _lock_path(folder: Path) -> Path:
    return folder.with_name(f"{folder.name}.lock")


class ObjectStorage(Folder):
    """The objects below an address of any kind that fsspec knows, with copies in a local folder.

    It knows the objects as they were at the latest `refresh`. `records` says whether to begin with all of them; a
    worker asks for those of its few cells.
    """

    def __init__(self, address: str, records: bool = True) -> None:
        import fsspec

        self._address = address.rstrip("/")
        # Folders exist in no object storage, but in a folder that stands for one. Other kinds hand options on to their
        # servers, which refuse what they do not know.
        options = {"auto_mkdir": True} if address.startswith("file://") else {}
        try:
            with wrap_errors(StoreError, f"{address}: the storage", passing=(ImportError, ValueError)):
                self._objects, self._root = fsspec.core.url_to_fs(self._address, **options)
        except (ImportError, ValueError) as cause:
            raise ConfigError(
                f"--out {address}: {cause}. For s3:// addresses: pip install 'longvideo-bench[remote]'"
            ) from cause
        path, remove = create_local_folder()
        super().__init__(path)
        weakref.finalize(self, remove.close)
        self._copies: dict[str, tuple[FileState, FileState | None]] = {}  # states of objects and of their copies here
        self._seen: dict[str, FileState] = {}
        if records:
            self.refresh()

    @property
    def location(self) -> str:
        """The address."""
        return self._address

    def address(self, name: str = "") -> str:
        """Returns the address of an object, or of the run."""
        return f"{self._address}/{name}" if name else self._address

    def refresh(self, *names: str) -> None:
        """Asks for the state of these objects; without names, lists all of them and fetches changed records."""
        for name in names:
            about = self._ask(f"look for {name}", partial(self._objects.info, f"{self._root}/{name}"), may_lack=True)
            self._seen.pop(name, None)
            if about:
                self._seen[name] = _object_state(about)
        if names:
            return
        found = self._ask("list the objects", lambda: self._objects.find(self._root, detail=True), may_lack=True) or {}
        named = {path.removeprefix(self._root).lstrip("/"): about for path, about in found.items()}
        self._seen = {name: _object_state(about) for name, about in named.items() if ".." not in name.split("/")}
        records = (name for name in self._seen if name.endswith(".json") and is_visible(name.rpartition("/")[2]))
        gone = self._copies.keys() - self._seen.keys()
        self.fetch(*gone, *(name for name in records if not name.startswith("report/")))

    def stat(self, name: str) -> FileState | None:
        """Returns the state of an object as it was seen last, None if there was none."""
        return self._seen.get(name)

    def fetch(self, *names: str) -> None:
        """Downloads objects that have changed; files whose objects are gone are removed."""
        wanted = []
        for name in names:
            state = self.stat(name)
            if state is None or name not in self._copies or self._copies[name][0] != state:
                self._forget(name)
                wanted += [name] if state else []
        for first in range(0, len(wanted), DOWNLOAD_BATCH_SIZE):
            self._download(wanted[first : first + DOWNLOAD_BATCH_SIZE])

    def upload(self, name: str, *, keep: bool = True) -> None:
        """Puts a file in the place of an object, unless it is a copy of that."""
        file = super().stat(name)
        if file is None:
            return
        if name not in self._copies or self._copies[name][1] != file:
            self._ask(f"write {name}", lambda: self._objects.put_file(str(self.path / name), f"{self._root}/{name}"))
            self.refresh(name)
            if (state := self.stat(name)) is not None:  # else it looks like another command's
                self._copies[name] = state, file
        if not keep:
            self._forget(name)

    @retry_transient
    def _download(self, names: Sequence[str]) -> None:
        """Downloads objects that are not here yet; raises PassingError if a part of one did not arrive."""
        left = [name for name in names if name not in self._copies]
        with self._asking("read"):
            for name in left:
                (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            self._objects.get([f"{self._root}/{name}" for name in left], [str(self.path / name) for name in left])
        for name in left:
            copy, state = super().stat(name), self.stat(name)
            size, whole = copy.size if copy else 0, state.size if state else 0
            if state is None or size != whole:
                self.refresh(name)  # it may have been replaced since it was seen
                raise TransientStorageError(f"{self.address(name)}: {size} bytes arrived of {whole}; try again")
            self._copies[name] = state, copy

    def _forget(self, name: str) -> None:
        (self.path / name).unlink(missing_ok=True)
        self._copies.pop(name, None)

    @retry_transient
    def _ask(self, what: str, request: Callable[[], Any], may_lack: bool = False) -> Any:
        """Returns the answer to a request; with `may_lack`, None where there is no such object."""
        lacking = [FileNotFoundError] if may_lack else []
        with self._asking(what), suppress(*lacking):
            return request()
        return None

    @contextmanager
    def _asking(self, what: str) -> Iterator[None]:
        """Returns a context for a request; its errors come out as PassingError, unless no second one changes them."""
        try:
            with wrap_errors(StoreError, f"{self._address}: the storage, asked to {what},"):
                self._objects.invalidate_cache()  # of lists: other commands write here, too
                yield
        except StoreError as error:
            cause = error.__cause__
            lasts = isinstance(cause, PERMANENT_ERRORS) or type(cause).__name__.endswith(CREDENTIALS_ERROR_SUFFIX)
            if lasts and EXPIRED_CREDENTIALS_TEXT not in str(cause):
                raise
            raise TransientStorageError(str(error)) from cause


def _object_state(about: Mapping[str, Any]) -> FileState:
    """Returns the state of an object from what its file system says of it, which S3, Azure and others name differently.

    Example:
        >>> _state({"size": 3, "etag": "0x8D", "last_modified": "2030-01-01"})
        FileState(size=3, mark='0x8D', changed=0)
    """
    marks = (about.get(key) for key in ("ETag", "etag", "mtime", "LastModified", "last_modified", "created"))
    return FileState(int(about["size"]), str(next(filter(None, marks), "")))
