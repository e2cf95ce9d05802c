"""Access the files of a run: run.json, the first chunks, and a video and a record for each cell.

A cell is one combination of model, prompt and seed. Its record is a JSON file with the video's status and scores.

Every file is written atomically, and a record is written after its video. A killed run therefore leaves no incomplete
file under a final name. Several processes may write to the same run; see `bench.store.coordination`.
"""

import stat
from collections.abc import Callable, Container, Generator, Iterable, Iterator
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path

from bench._system.console import escape_text, log_message
from bench._system.garbage_collection import gc_disabled
from bench._system.portability import parse_stored_path
from bench._system.urls import find_url
from bench.errors import CorruptFileError, StoreError
from bench.store.backends import Folder, ObjectStorage
from bench.store.cell import Cell
from bench.store.cell_names import format_cell_name
from bench.store.coordination import Coordination
from bench.store.export_log import ExportLog
from bench.store.external_videos import (
    HashedFiles,
    may_be_uncompressed,
    size_on_disk,
    verify_external_video,
    video_state,
)
from bench.store.ffv1 import read_verified_video
from bench.store.file_operations import (
    file_digest,
    find_file,
    list_visible,
    make_folders,
    path_exists,
    remove_leftovers,
)
from bench.store.first_chunks import FirstChunks
from bench.store.index import INDEX_FILE, Index
from bench.store.joined_previews import JoinedPreviews
from bench.store.migrations.score_folders import EarlierScores, holds_earlier_scores
from bench.store.migrations.shared_folders import restore_displaced_scores
from bench.store.migrations.stored_run import StoredRun
from bench.store.migrations.upgrade import complete_record, read_upgraded_info, read_upgraded_record
from bench.store.own_files import is_taken, set_aside_stored, warn_of_renames, write_outputs
from bench.store.record_merging import has_new_video, merge_records
from bench.store.record_secrets import RecordRedactor
from bench.store.records import Record, write_record
from bench.store.relocation import Relocation
from bench.store.remote_report import RemoteReport
from bench.store.run_info import RunInfo, external_methods, read_secrets, with_current_prompt_ids, write_info
from bench.store.scored_files import ScoredFiles
from generators.api import Frames
from generators.paths import exists, is_dir, is_file
from generators.supervision.redaction import find_secrets
from metrics.decoding import ColorConversion, read_frames
from metrics.decoding.source_checks import absolute_path, find_existing_spelling
from metrics.errors import VideoError


class Store:
    """The files of one run. Reading never creates files.

    `find` and `records` return complete records. `find_without_series` and `records_without_series` are faster, because
    they omit per-frame values. Methods that return lists of records pack their series; see `metrics.packed_series`.
    All return upgraded records, with the current paths of external videos; see `migrations` and `relocation`.

    Methods raise CorruptFileError for a file that is certainly corrupt and must be regenerated. They raise StoreError
    if a file could not be read or written, in which case the file may still be valid.

    Attributes:
        coordination: The locks and the files through which writers tell each other what they are doing.
        first_chunks, joined_previews: The shared first chunks, and the previews that `run --join` has copied.
        export_log: The names that `export` has given the videos.
        remote_report: The report, if the run is in object storage.
        checks_video_sizes: Whether a record counts as corrupt if its generated video is missing or truncated. A command
            that cannot regenerate the video turns this off, so that the record keeps its scores.
        reads_scores_only: Whether the caller neither writes nor reads frames, so that moved videos need not be hashed.
    """

    def __init__(self, path: Path | str, files: Folder | None = None) -> None:
        self._files = files or Folder(Path(path))
        self._corruption_errors: tuple[str, ...] = ()
        self._index = Index(self.path / INDEX_FILE if files is None else None)
        self.coordination = Coordination(self._files)
        self.first_chunks = FirstChunks(self._files)
        self.joined_previews = JoinedPreviews(self._files)
        self.export_log = ExportLog(self._files)
        self.remote_report = RemoteReport(self._files)
        self.redactor = RecordRedactor()
        self.checks_video_sizes = True
        self.reads_scores_only = False

    @property
    def path(self) -> Path:
        """The results folder, or the folder of local copies for object storage."""
        return self._files.path

    def __str__(self) -> str:
        """Return the path or URL as the user gave it."""
        return self._files.address()

    @property
    def location(self) -> str:
        """The absolute path or URL that `open_store` accepts in other processes and on other machines."""
        return self._files.location

    @property
    def is_remote(self) -> bool:
        """Whether the run is in object storage."""
        return self._files.is_remote

    def require_storage(self) -> None:
        """Raise StoreError if the run's bucket does not exist."""
        self._files.require_storage()

    def absolute(self) -> Store:
        """Return this store with an absolute path, so that it survives a change of the working directory."""
        store = self if self.path.is_absolute() else Store(self.path.absolute())
        store.redactor = self.redactor
        return store

    def refresh(self) -> None:
        """Pick up changes that other processes have made."""
        self._files.refresh()

    def upload(self, name: str) -> str:
        """Upload a file of this run if the run is in object storage, and return the file's path or address."""
        self._files.upload(name)
        return self._files.address(name)

    def write_output(self, name: str, content: bytes) -> str:
        """Write a file for the user to read, and return its path or address. See `bench.store.own_files`."""
        write_outputs(self._files, {name: content})
        return self._files.address(name)

    def upload_report(self, page: Path) -> str:
        """Upload a report that belongs in object storage, and return the page's path or URL."""
        if not self.is_remote or page.parent != self.remote_report.path:
            return str(page)
        self.remote_report.upload(page.name)
        return self._files.address(f"report/{page.name}")

    # -- the run ---------------------------------------------------------------------------------------------------

    def exists(self) -> bool:
        """Return whether the folder contains a run."""
        status = find_file(self.path / "run.json")
        return status is not None and stat.S_ISREG(status.st_mode)

    def open(self, info: RunInfo) -> tuple[str, ...]:
        """Like `update_info`, but replace the content of run.json. Only for a folder that has no other writer."""
        return self.update_info(lambda stored: info)

    def update_info(self, change: Callable[[RunInfo | None], RunInfo]) -> tuple[str, ...]:
        """Prepare the folder for writing, and update run.json. Return a message if that file was corrupt.

        `change` gets the latest content, or None if there is none. It is called again if another writer is faster.
        """
        stored = None
        damage: tuple[str, ...] = ()
        if self.exists():
            try:
                stored = self.info()
            except CorruptFileError as error:
                damage = (str(error),)
        planned = change(stored)
        if stored is None and self._holds_foreign_info():
            warn_of_renames({"run.json": set_aside_stored(self._files, "run.json")})
            damage = ()
        make_folders(self.path, "starts", *(f"cells/{method}" for method in planned.methods))
        remove_leftovers(self.path)
        self.first_chunks.finish_pending()
        self.redactor.add(find_secrets(planned.settings))
        if stored is not None:
            self._redact_earlier_records()
            self._save_moved_records()

        def rewrite() -> None:
            latest = self.info_or_none()
            info = planned if latest == stored else change(latest)
            if latest is not None and latest.created:
                info = replace(info, created=latest.created)
            if external_methods(info.method_infos) and not self.is_remote:
                info = replace(info, locations=(*self.relocation.earlier, self.relocation.folder))
            write_info(self.path / "run.json", info)

        self._files.update("run.json", rewrite)
        vars(self).pop("relocation", None)  # The move is stored, and must not apply to new records.
        vars(self).pop("_stored_run", None)
        return damage

    def _holds_foreign_info(self) -> bool:
        """Return whether run.json is another program's, because it is invalid in a folder that never held a run."""
        is_unused = is_taken(self.path / "run.json") and not self._files.list_names("cells/")
        return is_unused and not (self.exists() and self.info_or_none())  # Another command may have just started.

    def redact(self, records: Iterable[Record]) -> list[Record]:
        """Return records without the secrets of this process, and without any that run.json still contains."""
        self.redactor.add({**find_secrets(), **read_secrets(self.path / "run.json")})
        return [self.redactor.redact(record) for record in records]

    def _redact_earlier_records(self) -> None:
        """Remove the secrets of an earlier release's run.json from the records, while that file still names them."""
        if secrets := read_secrets(self.path / "run.json"):
            self.redactor.add(secrets)
            for record in self.records_of_methods(folder.name for folder in list_visible(self.path / "cells")):
                if self.redactor.redact(record) != record:
                    self.amend_record(record)

    def _save_moved_records(self) -> None:
        """Store the new paths of moved videos."""
        for record in self.records_without_series() if self.relocation.earlier else ():
            stored = self._index.find_without_series(self._files, _file_name(record, ".json"))
            if stored is not None and stored != self.relocation.update_record(stored):
                self.amend_record(record)

    def amend_record(self, record: Record, change: Callable[[Record], Record] = lambda record: record) -> None:
        """Store a record again as it is read now, with its current path, without secrets, and after a `change`."""
        self._update_record(record, lambda: change(self.read_record(self.record_path(record))))

    @cached_property
    def relocation(self) -> Relocation:
        """The translation of stored paths. No local video has a place relative to a folder in object storage."""
        unmoved = Relocation(str(absolute_path(self.path)), self._index, trusts_sizes=self.reads_scores_only)
        if self.is_remote:
            return unmoved
        return unmoved.trace(self._files)

    def info(self) -> RunInfo:
        """Return the content of run.json."""
        info = restore_displaced_scores(self._read_info(), self._files, self._index)
        return self.relocation.update_info(info) if external_methods(info.method_infos) else info

    def _read_info(self) -> RunInfo:
        self._files.fetch_latest("run.json")
        with self._files.naming_addresses():
            return read_upgraded_info(self.path / "run.json")

    @cached_property
    def _stored_run(self) -> StoredRun | None:
        """The description from which old records are completed, or None if run.json is missing or corrupt."""
        with suppress(CorruptFileError):
            return StoredRun(self._read_info())
        return None

    def info_or_none(self) -> RunInfo | None:
        """Return the content of run.json, or None if it is missing or corrupt."""
        try:
            return self.info()
        except CorruptFileError:
            return None

    # -- records ---------------------------------------------------------------------------------------------------

    def read_record(self, path: Path) -> Record:
        """Read one of this folder's records. Raise CorruptFileError if it is corrupt."""
        with self._files.naming_addresses():
            record = read_upgraded_record(path)
        return self._complete(record)

    def _read_without_series(self, name: str) -> Record | None:
        with self._files.naming_addresses():
            record = self._index.find_without_series(self._files, name)
        return record and self._complete(record)

    def _complete(self, record: Record) -> Record:
        if self._stored_run is not None:
            record = complete_record(record, self._stored_run)
        return self.relocation.update_record(record) if record.source else record

    def records(self) -> list[Record]:
        """Return the records that run.json lists, in order. Raise CorruptFileError if one is corrupt."""
        records, _ = self.load_records()
        self.raise_if_corrupt()
        return records

    def raise_if_corrupt(self) -> None:
        """Raise CorruptFileError if the latest call of `load_records` found a corrupt record."""
        if self._corruption_errors:
            more = f" (and {len(self._corruption_errors) - 1} more)" if len(self._corruption_errors) > 1 else ""
            raise CorruptFileError(self._corruption_errors[0] + more)

    @gc_disabled()
    def load_records(self) -> tuple[list[Record], tuple[str, ...]]:
        """Return the valid records that run.json lists, in order, and a message for each corrupt one.

        A record stores the ID that its prompt had at the time, which may now belong to another prompt. IDs are
        therefore looked up in run.json by the prompt's text.
        """
        info = self.info()
        records, errors = [], []
        for name in info.cells:
            path = self.path / "cells" / f"{name}.json"
            if find_file(path) is None:
                continue
            try:
                records.append(self.read_record(path).with_packed_series())
            except CorruptFileError as error:
                errors.append(str(error))
        self._corruption_errors = tuple(errors)
        return list(with_current_prompt_ids(records, info)), self._corruption_errors

    def unlisted_records(self) -> list[Record]:
        """Return the latest valid record for each prompt and seed of the models that run.json does not list.

        Such models exist if an earlier release wrote run.json, or if it was replaced after corruption.
        """
        info = self.info()
        listed = set(info.methods).union(*info.former_names.values())
        methods = [folder.name for folder in list_visible(self.path / "cells") if folder.name not in listed]
        latest = {
            (record.method, record.prompt_key, record.seed): record for record in self.records_of_methods(methods)
        }
        return list(latest.values())

    def list_earlier_records(self, info: RunInfo) -> list[Record]:
        """Return the valid records of run.json's models that it no longer lists, oldest first and without series."""
        records = []
        for file in self._list_record_files(info.methods, without=set(info.cells)):
            with suppress(CorruptFileError):  # `verify` reports corrupt records.
                records.append(self._read_without_series(file))
        return list(filter(None, records))

    def records_of_methods(self, names: Iterable[str]) -> list[Record]:
        """Return all valid records of the named models, including those of earlier commands, oldest first."""
        records = []
        for file in self._list_record_files(names):
            with suppress(CorruptFileError):  # `verify` reports corrupt records.
                records.append(self.read_record(self.path / file).with_packed_series())
        return records

    def _list_record_files(self, methods: Iterable[str], without: Container[str] = ()) -> list[str]:
        """Return the record files of some models, oldest first, except those of the cells named in `without`."""
        files = [
            f"cells/{method}/{path.name}"
            for method in methods
            for path in list_visible(self.path / "cells" / method, "*.json")
            if format_cell_name(method, path.stem) not in without
        ]
        return sorted(files, key=lambda file: (self._files.modification_time(file), file))

    def lock(self, cell: Cell, *, start: bool = False, wait: bool = False) -> AbstractContextManager[bool]:
        """See `Coordination.lock`."""
        return self.coordination.lock(cell, start=start, wait=wait)

    def has_record(self, cell: Cell) -> bool:
        """Return whether a cell has a record file, valid or not."""
        return self._files.stat(_file_name(cell, ".json")) is not None

    def find(self, cell: Cell | Record) -> Record | None:
        """Return a cell's record, or None if it has none. Raise CorruptFileError if the record or video is corrupt."""
        name = _file_name(cell, ".json")
        self._files.fetch(name)
        record = self.read_record(self.path / name) if path_exists(self.path / name) else None
        self._check_size(record)
        return record

    def find_valid(self, cell: Cell | Record) -> Record | None:
        """Return a cell's record, or None if it is missing or corrupt."""
        try:
            return self.find(cell)
        except CorruptFileError:
            return None

    def find_without_series(self, cell: Cell) -> Record | None:
        """Like `find`, but without per-frame values and cached, because commands scan all cells several times."""
        record = self._read_without_series(_file_name(cell, ".json"))
        self._check_size(record)
        return record

    def records_without_series(self) -> Iterator[Record]:
        """Yield the valid records that run.json lists, in order and without per-frame values."""
        info = self.info_or_none()
        for name in info.cells if info is not None else ():
            with suppress(CorruptFileError):
                if (record := self._read_without_series(f"cells/{name}.json")) is not None:
                    yield record

    def hash_video(self, path: Path, num_frames: int | None) -> HashedFiles:
        """Return the hashes of an external video. A video that has not changed is not read again."""
        return self._index.hash_video(path, num_frames)

    def hash_if_readable(self, path: Path, num_frames: int | None) -> HashedFiles:
        """Return the hashes of a video, or empty hashes if it cannot be read. Scoring reports the error later."""
        return self._index.hash_if_readable(path, num_frames)

    def save_index(self) -> None:
        """Save the index, which speeds up the next command; see `bench.store.index`."""
        self._index.save()

    def save_video_hashes(self) -> None:
        """Save the index only if a video was hashed. Reading records alone leaves the folder unchanged."""
        self._index.save_hashes()

    def _check_size(self, record: Record | None) -> None:
        """Raise CorruptFileError if a record's generated video is missing or has the wrong size."""
        if (
            record is None
            or record.status != "ok"
            or record.source
            or record.joined_from
            or not self.checks_video_sizes
        ):
            return
        if mismatch := self.describe_size_mismatch(record):
            raise CorruptFileError(mismatch)

    def describe_size_mismatch(self, record: Record) -> str:
        """Return a message if a finished, generated video is missing or has the wrong size, otherwise ""."""
        name = _file_name(record, ".mkv")
        video = self._files.stat(name)
        if video is None or video.size != record.video_bytes:
            self._files.refresh(name)  # The record may be newer than the listing.
            video = self._files.stat(name)
        if video is not None and video.size == record.video_bytes:
            return ""
        problem = "is missing" if video is None else f"has {video.size} bytes, not {record.video_bytes}"
        return f"{self._files.address(name)}: the video {problem}; `run` regenerates it"

    def save(self, record: Record) -> Record:
        """Like `save_changes`, for a record that takes the place of the one that is stored now."""
        self._files.refresh(_file_name(record, ".json"))
        return self.save_changes(record, self.find_valid(record))

    def save_changes(self, record: Record, base: Record | None, *, keep_video: bool = False) -> Record:
        """Store a record without secrets, after its video if it has one, and return the record that is now stored.

        A failed or skipped attempt never replaces a finished video or a finished score, but a failure is stored beside
        it. If another writer has replaced the video, its record stays.

        Args:
            record: The result of this writer's work.
            base: The record that was stored when the work began. Scores that others have stored since are kept.
            keep_video: Whether to keep the local copy of a video in object storage, until the record is saved again.
        """
        video = _file_name(record, ".mkv")
        has_video = record.status == "ok" and not record.source

        def merge() -> Record:
            if not record.source:
                self._files.refresh(video)
            stored = self.find_valid(record)
            if has_video and stored is not None and self._has_other_writers_video(stored, record, base):
                return stored
            if has_video:
                self._files.upload(video, keep=keep_video)
            return merge_records(record, stored, base)

        return self._update_record(record, merge)

    def _update_record(self, cell: Record, merge: Callable[[], Record]) -> Record:
        """Store the result of `merge`, which reads the latest record. Every record is written here."""

        def rewrite() -> Record:
            record = self.redactor.redact(merge())
            write_record(self.record_path(cell), record)
            return record

        return self._files.update(_file_name(cell, ".json"), rewrite)

    def _has_other_writers_video(self, stored: Record, record: Record, base: Record | None) -> bool:
        """Return whether another writer has stored different frames since `base`, and the file still has them."""
        if not has_new_video(stored, base) or stored.video_sha256 == record.video_sha256:
            return False
        name = _file_name(stored, ".mkv")
        self._files.remove_copy(name)
        self._files.fetch(name)
        return file_digest(self.path / name) == stored.video_sha256

    def has_video_since(self, cell: Cell, base: Record | None) -> bool:
        """Return whether another writer has finished a video of the cell since its record was `base`."""
        self._files.refresh(_file_name(cell, ".json"))
        stored = self.find_valid(cell)
        return stored is not None and has_new_video(stored, base)

    # -- videos ----------------------------------------------------------------------------------------------------

    def record_path(self, record: Record) -> Path:
        """Return the path of a record's JSON file."""
        return self.path / _file_name(record, ".json")

    def video_path(self, record: Record) -> Path:
        """Return the path of a record's generated or external video.

        A bundle stores only the file names of external videos, so the returned path does not exist in that case.
        """
        if parse_stored_path(record.source).is_absolute():  # It may be a path of another operating system.
            return Path(record.source)
        return self.path / (record.source or _file_name(record, ".mkv"))

    def has_video_file(self, record: Record) -> bool:
        """Return whether the file of a video is accessible on this machine or in the bucket. A bundle has none."""
        if self.is_remote and not record.source:
            return self._files.stat(_file_name(record, ".mkv")) is not None
        return video_state(self.video_path(record)) == "present"

    def get_video_time(self, record: Record) -> int:
        """Return the time in nanoseconds at which a generated video was stored, or 0 if its file is missing."""
        return self._files.modification_time(_file_name(record, ".mkv")) if self.has_video_file(record) else 0

    def prepare_video_path(self, cell: Cell) -> Path:
        """Create the folder for a cell's video, and return the path to write the video to."""
        make_folders(self.path, f"cells/{cell.method}")
        return self.path / _file_name(cell, ".mkv")

    def temporary_video(self, record: Record) -> AbstractContextManager[None]:
        """Return a context in which a video is downloaded from object storage at most once, and removed at the end."""
        return self._files.temporary_copy(_file_name(record, ".mkv"))

    def verified_video(self, record: Record) -> Path:
        """Return the path of a record's video. Raise CorruptFileError if its SHA-256 does not match the record.

        Call this inside `temporary_video`, or a generated video from object storage stays on the local disk.
        """
        if record.joined_from:
            raise StoreError(escape_text(f"{record.title}: its videos stayed in the joined table {record.joined_from}"))
        if record.source:
            try:
                return verify_external_video(replace(record, source=str(self.video_path(record))))
            except CorruptFileError as error:
                if problem := self.scored_files.describe_successor(record):
                    raise CorruptFileError(escape_text(f"{record.source}: {problem}.")) from error
                raise
        path = self.video_path(record)
        self._files.fetch(_file_name(record, ".mkv"))
        with self._files.naming_addresses():
            if file_digest(path) != record.video_sha256:
                raise CorruptFileError(f"{path}: corrupt (its SHA-256 does not match the record); `run` regenerates it")
        return path

    def is_overwritten(self, record: Record, *, trusts_size: bool = False) -> bool:
        """Return whether the path of an external video now has other content. A missing video is not overwritten."""
        path = Path(record.source)
        if not path.is_absolute() or not record.video_sha256:  # A bundle stores only file names.
            return False
        try:
            if video_state(path) != "present":
                return False
            if size_on_disk(path) != record.video_bytes:
                return True
            needs_hash = not trusts_size or may_be_uncompressed(record.source, record)
            return needs_hash and self.hash_video(path, None).sha256 != record.video_sha256
        except VideoError, OSError:  # `verified_video` reports a missing or unreadable video.
            return False

    @cached_property
    def scored_files(self) -> ScoredFiles:
        """The external videos that had scores when this property was first read."""
        return ScoredFiles(self.records_without_series(), self.relocation)

    def frames(self, record: Record, color_conversion: ColorConversion = "exact") -> Generator[Frames]:
        """Verify a finished video, and yield its frames [t, H, W, 3] as they were scored."""
        if not record.source:
            with self.temporary_video(record):
                yield from read_verified_video(self.verified_video(record), record.num_frames)
            return
        path = self.verified_video(record)
        try:
            yield from read_frames(
                path, num_frames=record.num_frames, wanted=record.wanted, color_conversion=color_conversion
            )
        except VideoError as error:
            raise StoreError(f"{escape_text(str(path))}: {error}") from error


def name_log(owner: str, key: str) -> str:
    """Return the file of a run that keeps the output of child processes, such as those of a method for one video."""
    return f"logs/{owner}/{key}.log"


def open_store(location: str, records: bool = True) -> Store:
    """Open the run in a folder or at a URL such as s3://bucket/run.

    If `records` is set, all records in object storage are downloaded now, and a folder without run.json is converted.
    Workers need only the records of their own cells. If they converted the folder too, they would overwrite run.json.
    """
    if "://" not in location and (url := find_url(location)):  # `pathlib` has merged its slashes.
        if not is_file(Path(location, "run.json")):
            return open_store(url, records)
        log_message(f"warning: {location} is a local folder, not {url}. Move the folder, or pass the URL as a string")
    if "://" in location:
        return Store(location, ObjectStorage(location, records))
    folder = find_existing_spelling(Path(location))
    return Store(folder, EarlierScores(folder) if records and holds_earlier_scores(folder) else None)


def read_record_file(path: Path) -> Record:
    """Read the scores of a record without opening its folder. It may lack what only `Store.read_record` fills in."""
    return read_upgraded_record(path)


def is_results_folder(path: Path) -> bool:
    """Return whether `open_store` finds results in a local folder."""
    return is_dir(path) and (exists(path / "run.json") or holds_earlier_scores(path))


def _file_name(cell: Cell | Record, extension: str) -> str:
    """Return the path of a cell's file relative to the results folder."""
    return f"cells/{cell.cell_name}{extension}"
