"""Coordinate the commands and workers that write to one run: locks, marks, unfinished redos and logs.

Locks only save work. Buckets have none, and those of many cluster file systems reach only one node. Results therefore
rest on two operations of the storage itself:

| Files | Operation | Folder | Bucket |
|---|---|---|---|
| First chunks (`first_chunks.py`) | `Folder.write_if_unchanged`: the first writer wins | Hard link | `If-None-Match` |
| Records, run.json | `Folder.update`: read, merge and write | Brief lock | `If-Match`, on S3 |

Without shared locks or `If-Match`, one of two simultaneous updates can be lost. Repeating its command restores it.

`gs://` and `az://` keep one first chunk per prompt, but their updates are unconditional. Storage without hard links,
shared locks or conditional writes guarantees neither. Shards warn in both cases.

If two commands finish the same video at the same moment, the video can differ from its record. The next `run` repairs
that if the file sizes differ. Otherwise only `verify` and later metrics notice it.
"""

import secrets
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from functools import cached_property
from typing import Annotated

from msgspec import Meta

from bench.errors import CorruptFileError, StoreError
from bench.store.backends import Folder
from bench.store.cell import Cell
from bench.store.file_locks import hold_lock
from bench.store.file_operations import encode_text, path_exists, read_bytes, remove_leftovers, write_bytes
from bench.store.json_files import parse_as, read_json, write_json
from bench.store.mounts import describe_limited_mount

REDO_PREFIX = "redo-"

MARK_PREFIX = ".started-"
"""Precedes the key of a video or first chunk that is in progress. The file has one line for each unfinished attempt."""


@dataclass(frozen=True)
class Redo:
    """One command's part in an unfinished `--redo all`. See `bench.execution.redo`.

    Attributes:
        id: The value of `Record.redo_id` in the videos that the command has replaced.
        whole_grid: The key of the videos of all shards.
        shard: The command's shard, and the number of shards.
        is_finished: Whether this shard has tried all its videos.
    """

    id: str
    whole_grid: str = ""
    shard: tuple[int, Annotated[int, Meta(ge=1, le=10**6)]] = (1, 1)
    is_finished: bool = False


class Coordination:
    """The files of a run that hold no results."""

    def __init__(self, files: Folder) -> None:
        self._files = files

    # -- locks ---------------------------------------------------------------------------------------------------------

    @contextmanager
    def lock(self, cell: Cell, *, start: bool = False, wait: bool = False) -> Iterator[bool]:
        """Lock a cell, or its first chunk if `start` is set. Yield False if it is locked and `wait` is not set.

        The holder sees everything that other processes have written for the cell.
        """
        folder, key = ("starts", cell.start_key) if start else (f"cells/{cell.method}", cell.key)
        with hold_lock(self._files.path / folder / f".lock-{key}", wait=wait) as acquired:
            self._files.refresh(f"{folder}/{key}.json", f"{folder}/{key}.mkv")
            yield acquired

    def remove_leftovers(self) -> None:
        """Remove the temporary files and locks of killed processes."""
        remove_leftovers(self._files.path)

    @cached_property
    def is_writable(self) -> bool:
        """Whether the storage accepts a new file. Only an attempt shows that for a bucket."""
        name = f".tmp-{secrets.token_hex(8)}"
        try:
            self._files.write_if_unchanged(name, b"", None)
        except StoreError:
            return False
        self._files.discard(name)
        return True

    def list_storage_warnings(self, *, is_shard: bool) -> list[str]:
        """Test the storage, and return a warning for each limit that concerns this command."""
        warnings = [] if self._files.is_remote else [describe_limited_mount(self._files.path)]
        if is_shard:
            warnings.append(self.describe_unsafe_storage())
        return list(filter(None, warnings))

    def describe_unsafe_storage(self) -> str:
        """Return a warning for shards if the storage cannot keep simultaneous writers apart, otherwise ""."""
        endangered = "first chunks or scores"
        try:
            if not self._files.can_create_exclusively():
                feature = "conditional writes" if self._files.is_remote else "hard links"
                problem = f"this storage has no {feature} for exclusive creation"
            elif self._files.has_unguarded_updates():
                problem, endangered = "updates to this storage are unconditional", "scores or run.json"
            else:
                return ""
        except StoreError as error:
            problem = f"this storage could not be tested ({error})"
        return (
            f"{self._files.address()}: {problem}, so simultaneous shards may overwrite each other's {endangered}. "
            "When all shards have ended, repeat the command without --shard, which finds such videos"
        )

    # -- marks: see `bench.execution.interruptions` --------------------------------------------------------------------

    def add_mark(self, key: str, owner: str) -> None:
        """Mark a video or first chunk as being in progress in the command that `owner` identifies."""
        name = MARK_PREFIX + key
        with suppress(StoreError, OSError):  # Marks affect only the order. Storing the result reports the problem.
            self._files.fetch_latest(name)
            with (self._files.path / name).open("ab") as mark:
                mark.write(f"{owner}\n".encode())
            self._files.upload(name)

    def remove_mark(self, key: str) -> None:
        """Remove the mark of a video or first chunk, if it has one."""
        with suppress(StoreError):
            self._files.discard(MARK_PREFIX + key)

    def find_marks(self) -> dict[str, list[str]]:
        """Return the owner of each unfinished attempt by the key of a video or first chunk. It is "" if unknown."""
        marks = {}
        with suppress(StoreError, OSError):
            names = self._files.list_names(MARK_PREFIX)
            self._files.fetch(*names)
            for name in names:
                with suppress(CorruptFileError):  # Its task has just ended.
                    owners = read_bytes(self._files.path / name).decode(errors="replace").splitlines()
                    marks[name.removeprefix(MARK_PREFIX)] = owners or [""]  # A full disk leaves the file empty.
        return marks

    # -- `--redo all` --------------------------------------------------------------------------------------------------

    def find_redos(self) -> dict[str, Redo]:
        """Return the parts of all unfinished `--redo all` commands, by file name."""
        redos = {}
        for name in sorted(self._files.list_names(REDO_PREFIX)):
            path = self._files.path / name
            if path.suffix == ".json":
                self._files.fetch(name)
                with suppress(CorruptFileError):  # Its command starts over.
                    redos[name] = parse_as(read_json(path), Redo, path)
        return redos

    def save_redo(self, name: str, redo: Redo) -> None:
        """Store how far a command has come with its `--redo all`."""
        write_json(self._files.path / name, asdict(redo))
        self._files.upload(name)

    def remove_redo(self, name: str) -> None:
        """Remove a part of a `--redo all` that has ended."""
        self._files.discard(name)

    # -- logs ----------------------------------------------------------------------------------------------------------

    @contextmanager
    def writing_log(self, name: str) -> Iterator[None]:
        """Let child processes append to the local file of a log inside the block, and then store it. See `name_log`."""
        with suppress(StoreError):  # A video must not fail because of its log.
            self._files.fetch_latest(name)
        try:
            yield
        finally:
            self.save_log(name)

    def save_log(self, name: str) -> None:
        """Upload a log to object storage, if its process has printed anything."""
        with suppress(StoreError):
            self._files.upload(name, keep=False)

    def find_log(self, name: str) -> str:
        """Return the path or URL of a log, or "" if its process has printed nothing."""
        return self._files.address(name) if self._files.stat(name) is not None else ""

    def log(self, entries: Sequence[str]) -> None:
        """Append the entries that run.log lacks."""
        path = self._files.path / "run.log"

        def append() -> None:
            # Some mounts cannot append to a file.
            logged = read_bytes(path) if path_exists(path) else b""
            new_entries = [entry for entry in map(encode_text, entries) if entry not in logged]
            if new_entries:
                write_bytes(path, logged + b"".join(new_entries))

        if entries:
            self._files.update("run.log", append)
