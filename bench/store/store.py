"""The files of a run by name and format: run.json, first chunks, and a video and a record for every cell.

A file appears complete, and a record after its video: a killed run leaves nothing half done under a final name.
Several processes may write into the same run.
"""

from __future__ import annotations

import stat
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from bench._compat.earlier_scores import EarlierScores, holds_earlier_scores
from bench._system.console import escape_text
from bench._system.garbage_collection import gc_disabled
from bench.config.provenance import current_release
from bench.errors import CorruptFileError, StoreError
from bench.store.cell import Cell
from bench.store.external_videos import HashedFiles, verify_external_video
from bench.store.ffv1 import VideoWriter, frames_digest, read_verified_video, read_whole_video
from bench.store.files import (
    CREATE_RUN_HINT,
    check_format,
    file_digest,
    find_file,
    hold_lock,
    list_visible,
    make_folders,
    path_exists,
    read_json,
    remove_leftovers,
    storage_error,
    write_json,
)
from bench.store.folder import Folder, ObjectStorage
from bench.store.index import INDEX_FILE, Index
from bench.store.records import Record, read_record, with_finished_scores, write_record
from bench.store.run_info import RunInfo, read_info, write_info
from generators.api import Frames, InitialChunk
from metrics.decoding import read_frames
from metrics.decoding.sources import find_existing_spelling
from metrics.errors import VideoError

START_FORMAT = 1
"""Format of the JSON of a first chunk, in its field `format`; files without it are of the first."""


class Store:
    """The files of one run. Reading creates nothing.

    Records are read whole, by `find` and `records`, or without the series of their scores, by `outline` and `outlines`.

    Every method raises CorruptFileError for a file that is damaged for certain and is to be made anew, and StoreError
    where a file could not be read or written, which says nothing about its content.
    """

    def __init__(self, path: Path | str, files: Folder | None = None) -> None:
        self._files = files or Folder(Path(path))
        self._damage: tuple[str, ...] = ()
        self._index = Index(self.path / INDEX_FILE if files is None else None)

    @property
    def path(self) -> Path:
        """Folder of the run, or of its local copies."""
        return self._files.path

    def __str__(self) -> str:
        """Returns the folder or address as the user gave it."""
        return self._files.address()

    @property
    def location(self) -> str:
        """Address for other processes and machines: `open_store` opens the run there."""
        return self._files.location

    def absolute(self) -> Store:
        """Returns the same store with an absolute path, for when the working directory may change."""
        return self if self.path.is_absolute() else Store(self.path.absolute())

    def refresh(self) -> None:
        """Reads what other processes have written since."""
        self._files.refresh()

    def upload(self, name: str) -> str:
        """Upload a file of this run if the run is in object storage, and return the file's path or address."""
        self._files.upload(name)
        return self._files.address(name)

    def upload_report(self, page: Path) -> str:
        """Uploads a page of this run with the files beside it; returns its address."""
        if not page.is_relative_to(self.path):
            return str(page)
        files = [path for path in sorted(page.parent.rglob("*")) if path.is_file()]
        for name in [path.relative_to(self.path).as_posix() for path in (*files, page)]:
            self._files.upload(name)
        return self._files.address(name)

    # -- the run ---------------------------------------------------------------------------------------------------

    def exists(self) -> bool:
        """Returns whether there is a run."""
        found = find_file(self.path / "run.json")
        return found is not None and stat.S_ISREG(found.st_mode)

    def open(self, info: RunInfo) -> tuple[str, ...]:
        """Makes the folders and writes run.json, keeping the creation time; returns a sentence if it was corrupt."""
        make_folders(self.path, "starts", *(f"cells/{method}" for method in info.methods))
        remove_leftovers(self.path)
        damage: tuple[str, ...] = ()
        if find_file(self.path / "run.json") is not None:
            try:
                info = replace(info, created=self.info().created or info.created)
            except CorruptFileError as error:
                damage = (str(error),)
        write_info(self.path / "run.json", info)
        self._files.upload("run.json")
        return damage

    def info(self) -> RunInfo:
        """Returns the content of run.json."""
        self._fetch_latest("run.json")
        return read_info(self.path / "run.json")

    def info_or_none(self) -> RunInfo | None:
        """Returns the content of run.json; None if there is none, or if it is corrupt and `open` is to replace it."""
        try:
            return self.info()
        except CorruptFileError:
            return None

    # -- records ---------------------------------------------------------------------------------------------------

    def records(self) -> list[Record]:
        """Returns the records of the grid in run.json, in its order; raises CorruptFileError if one is damaged."""
        records, _ = self.load_records()
        self.raise_if_corrupt()
        return records

    def raise_if_corrupt(self) -> None:
        """Raises CorruptFileError if the latest `survey` found a damaged record."""
        if self._damage:
            more = f" (and {len(self._damage) - 1} more)" if len(self._damage) > 1 else ""
            raise CorruptFileError(self._damage[0] + more)

    @gc_disabled()
    def load_records(self) -> tuple[list[Record], tuple[str, ...]]:
        """Returns the sound records of the grid in run.json, in its order, and a sentence per corrupt one.

        A record keeps the id that its prompt had when it was made. Another prompt may have that id today, so ids are
        taken from run.json, by the text.
        """
        info = self.info()
        today = {prompt.text_hash: prompt for prompt in info.prompts}
        records, damage = [], []
        for name in info.cells:
            path = self.path / "cells" / f"{name}.json"
            if find_file(path) is None:
                continue
            try:
                record = read_record(path)
            except CorruptFileError as error:
                damage.append(str(error))
            else:
                named = today.get(record.prompt.text_hash, record.prompt)
                records.append(replace(record, prompt=replace(record.prompt, id=named.id, tags=named.tags)))
        self._damage = tuple(damage)
        return records, self._damage

    def unlisted_records(self) -> list[Record]:
        """Returns the sound records of rows that run.json does not list, the latest of every prompt and seed.

        There are such rows where an earlier version wrote run.json, or where it was corrupt and was replaced.
        """
        listed = set(self.info().methods)
        rows = [folder.name for folder in list_visible(self.path / "cells") if folder.name not in listed]
        found = {(r.method, r.prompt_key, r.seed): r for r in self.records_of_methods(rows)}
        return list(found.values())

    def records_of_methods(self, names: Iterable[str]) -> list[Record]:
        """Returns the sound records of rows, those of earlier commands included, the latest last."""
        paths = [path for name in names for path in list_visible(self.path / "cells" / name, "*.json")]
        found = []
        for path in sorted(paths, key=lambda path: (path.lstat().st_mtime, path.name)):
            with suppress(CorruptFileError):  # `verify` names it
                found.append(read_record(path))
        return found

    def has_record(self, cell: Cell) -> bool:
        """Returns whether a cell has a record, sound or not."""
        return self._files.stat(_file_name(cell, ".json")) is not None

    def find(self, cell: Cell | Record) -> Record | None:
        """Returns the record of a cell, None if there is none; raises CorruptFileError if a file of it is damaged."""
        name = _file_name(cell, ".json")
        self._files.fetch(name)
        record = read_record(self.path / name) if path_exists(self.path / name) else None
        self._check_size(record)
        return record

    def find_valid(self, cell: Cell | Record) -> Record | None:
        """Returns the record of a cell; None if there is none, or if it is damaged and the cell is to be made anew."""
        try:
            return self.find(cell)
        except CorruptFileError:
            return None

    def find_without_series(self, cell: Cell) -> Record | None:
        """Returns what `find` returns, without the series; commands go through all cells so, several times."""
        record = self._index.find_without_series(self._files, _file_name(cell, ".json"))
        self._check_size(record)
        return record

    def records_without_series(self) -> Iterator[Record]:
        """Yields the sound records of the grid in run.json without their series, in its order; none without a grid."""
        info = self.info_or_none()
        for name in info.cells if info is not None else ():
            with suppress(CorruptFileError):
                if (record := self._index.find_without_series(self._files, f"cells/{name}.json")) is not None:
                    yield record

    def hash_video(self, path: Path, num_frames: int | None) -> HashedFiles:
        """Returns what `hash_video` does; a video that has not changed is not read again."""
        return self._index.hash_video(path, num_frames)

    def save_index(self) -> None:
        """Notes what this command has read, so that the next one is quick; see `bench.store.index`."""
        self._index.save()

    def _check_size(self, record: Record | None) -> None:
        """Raises CorruptFileError if the video of a record is missing or cut off."""
        if record is None or record.status != "ok" or record.source:
            return
        name = _file_name(record, ".mkv")
        video = self._files.stat(name)
        if video is None:
            raise CorruptFileError(f"{self.path / name}: the video is missing; it is made anew")
        if video.size != record.video_bytes:
            raise CorruptFileError(
                f"{self.path / name}: the video has {video.size} bytes, not {record.video_bytes}; it is made anew"
            )

    def save(self, record: Record) -> Record:
        """Stores the record of a cell, after its video if there is one; returns the record that is stored now.

        A finished cell stays as it is when a later attempt fails or is skipped, and so does a score of its video.
        """
        name, video = _file_name(record, ".json"), _file_name(record, ".mkv")
        self._files.refresh(name, video)
        stored = self.find_valid(record)
        if stored is not None and stored.status == "ok":
            if record.status != "ok":
                return stored
            record = with_finished_scores(record, stored)
        write_record(self.path / name, record)
        if record.status == "ok" and not record.source:
            self._files.upload(video, keep=False)
        self._files.upload(name)
        return record

    # -- videos ----------------------------------------------------------------------------------------------------

    def record_path(self, record: Record) -> Path:
        """Returns the path of a record."""
        return self.path / _file_name(record, ".json")

    def video_path(self, record: Record) -> Path:
        """Returns the path of a record's video: in the folder, or that of the external video.

        Of external videos a bundle has the names alone; nothing lies below its folder under them.
        """
        return self.path / (record.source or _file_name(record, ".mkv"))

    def prepare_video_path(self, cell: Cell) -> Path:
        """Returns the path under which the video of a cell is to be written."""
        make_folders(self.path, f"cells/{cell.method}")
        return self.path / _file_name(cell, ".mkv")

    def verified_video(self, record: Record) -> Path:
        """Returns the path of a record's video after comparing its SHA-256; raises CorruptFileError if it differs."""
        if record.source:
            return verify_external_video(replace(record, source=str(self.video_path(record))))
        path = self.video_path(record)
        self._files.fetch(_file_name(record, ".mkv"))
        if file_digest(path) != record.video_sha256:
            raise CorruptFileError(f"{path}: damaged, its SHA-256 is not the one in its record; it is made anew")
        return path

    def frames(self, record: Record) -> Generator[Frames, None, None]:
        """Yields the frames [t, H, W, 3] of a finished video as they were scored, after checking its bytes."""
        path = self.verified_video(record)
        if not record.source:
            yield from read_verified_video(path, record.num_frames)
            return
        try:
            yield from read_frames(path, num_frames=record.num_frames, wanted=record.wanted)
        except VideoError as error:
            raise StoreError(f"{escape_text(str(path))}: {error}") from error

    # -- first chunks ----------------------------------------------------------------------------------------------

    def has_start(self, key: str) -> bool:
        """Returns whether a first chunk is stored."""
        return self._files.stat(f"starts/{key}.json") is not None

    def save_start(
        self,
        key: str,
        start: InitialChunk,
        fps: float,
        cost: Mapping[str, float | None] | None = None,
        memory: str = "",
    ) -> None:
        """Stores a first chunk: its frames, its base frames where they differ, and last a JSON with their hashes."""
        make_folders(self.path, "starts")
        digest, base_digest = frames_digest(start.frames), frames_digest(start.base)
        videos = {f"starts/{key}.mkv": start.frames}
        videos |= {f"starts/{key}.base.mkv": start.base} if base_digest != digest else {}
        for name, frames in videos.items():
            with VideoWriter(self.path / name, fps) as writer:
                writer.write(frames)
            self._files.upload(name)
        about = {"format": START_FORMAT, "release": current_release(), "cost": cost or {}, "memory": memory}
        hashes = {"sha256": digest, "base_sha256": base_digest, "base_differs": base_digest != digest}
        write_json(self.path / f"starts/{key}.json", {**about, **hashes})
        self._files.upload(f"starts/{key}.json")

    def load_start(self, key: str) -> tuple[InitialChunk, str]:
        """Returns a stored first chunk and the SHA-256 of its frames; raises CorruptFileError if they differ."""
        names = [f"starts/{key}{ending}" for ending in (".json", ".mkv", ".base.mkv")]
        self._fetch_latest(*names)
        listing, video, base_video = (self.path / name for name in names)
        about = read_json(listing)
        check_format(listing, about, START_FORMAT)
        frames = read_whole_video(video)
        base = read_whole_video(base_video) if about.get("base_differs") else frames
        digest = frames_digest(frames)
        if (digest, frames_digest(base)) != (about.get("sha256"), about.get("base_sha256")):
            raise CorruptFileError(f"{video}: the first chunk is not the one that was stored; it is drawn again")
        return InitialChunk(frames, base), digest

    # -- other processes -------------------------------------------------------------------------------------------

    @contextmanager
    def lock(self, cell: Cell, *, start: bool = False, wait: bool = False) -> Iterator[bool]:
        """Holds the lock of a cell, or of its first chunk; yields False if another process does, unless told to wait.

        The holder sees what others have written of it. Object storage has no locks: everybody gets them, and commands
        should share the work by `--shard`.
        """
        folder, key = ("starts", cell.start_key) if start else (f"cells/{cell.method}", cell.key)
        with hold_lock(self.path / folder / f".lock-{key}", wait=wait) as mine:
            self._files.refresh(f"{folder}/{key}.json", f"{folder}/{key}.mkv")
            yield mine

    def _fetch_latest(self, *names: str) -> None:
        self._files.refresh(*names)
        self._files.fetch(*names)

    def log(self, entries: Sequence[str]) -> None:
        """Appends entries to run.log; in object storage, of two commands at the same moment one's may be lost."""
        if not entries:
            return
        self._fetch_latest("run.log")
        try:
            with (self.path / "run.log").open("a", encoding="utf-8") as log:
                log.writelines(entries)
        except OSError as cause:
            raise storage_error(f"{self.path / 'run.log'}: cannot be written ({cause.strerror})", cause) from cause
        self._files.upload("run.log")


def open_store(location: str, records: bool = True) -> Store:
    """Returns the store of a run, in a folder or at an address such as s3://bucket/run.

    `records` says whether to fetch all records from there now; a worker needs only those of its own cells.
    """
    if "://" in location:
        return Store(location, ObjectStorage(location, records))
    folder = find_existing_spelling(Path(location))
    return Store(folder, EarlierScores(folder) if holds_earlier_scores(folder) else None)


def find_latest_run(results: Path) -> Path:
    """Returns the folder of the run that was worked on last, by the time in run.json: copies change that of files."""
    runs = [folder for folder in list_visible(results) if Store(folder).exists()]
    if not runs:
        raise StoreError(f"{results}: no run there; {CREATE_RUN_HINT}, or name a folder with --out")
    return max(runs, key=_last_used)


def _last_used(run: Path) -> tuple[datetime, float]:
    """Returns the time in a run.json, and for ties that of the file; a damaged one has none."""
    info, time = Store(run).info_or_none(), datetime.min
    with suppress(ValueError):
        time = datetime.fromisoformat((info.latest or info.created) if info else "")
    return time.replace(tzinfo=time.tzinfo or UTC), (run / "run.json").stat().st_mtime


def _file_name(cell: Cell | Record, ending: str) -> str:
    """Returns the name of a cell's file in the folder."""
    return f"cells/{cell.method}/{cell.key}{ending}"
