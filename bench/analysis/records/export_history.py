"""Find the videos that the exported names in a result file stand for.

The evidence is the run's export log, and the receipts of the folders that the file names. Without either, a video has
the name that `export` would give it now, and dates from its generation.
"""

import os
import posixpath
from collections.abc import Iterable, Iterator, Sequence
from enum import IntFlag, auto
from functools import cache, cached_property
from pathlib import Path

from bench._system.console import muted_messages
from bench._system.grouping import group_by
from bench.analysis.records.results_folder import RunRecords, read_results_folder
from bench.inputs.export_names import list_exported_paths
from bench.inputs.export_receipts import RECEIPTS_FOLDER, identify_sample, read_receipts
from bench.inputs.result_files.reader import ResultsFile
from bench.inputs.result_files.video_matching import (
    ExportedPaths,
    ModelResults,
    index_by_name,
    match_videos,
    select_closest,
    select_finished,
)
from bench.inputs.result_files.video_paths import reverse_any_path
from bench.store.export_log import ExportedName
from bench.store.records import Record
from bench.store.store import Store


class Doubt(IntFlag):
    """The evidence that a result file describes other videos. Each flag outweighs all earlier ones together."""

    NONE = 0
    REUSED_NAME = auto()
    OTHER_VIDEO = auto()
    OLDER_FILE = auto()
    IMPORTED_BEFORE = auto()


class ExportHistory:
    """The exports of the generated videos of a run, which may consist of several results folders."""

    def __init__(self, run: RunRecords) -> None:
        self._run = run
        self._open = cache(_FolderExports)
        self._paths: dict[tuple[frozenset[str], ...], ExportedPaths] = {}

    @cached_property
    def _generated(self) -> dict[str, list[Record]]:
        """The generated videos by model, including the failed ones."""
        return group_by((own for own in self._run.records if own.is_generated_here), lambda record: record.method)

    @cached_property
    def _stores(self) -> list[Store]:
        return list({store.path: store for store, stored in self._run.places.values() if not stored.source}.values())

    def list_folder_names(self) -> set[str]:
        """Return the last component of each recorded export's path."""
        return {posixpath.basename(own) for store in self._stores for own in self._open(store).logged_exports}

    def find_paths(self, results: ResultsFile) -> ExportedPaths:
        """Return the exported paths of the generated videos. Files from the same exports get the same object."""
        exports = tuple(self._open(store).locate_all(results) for store in self._stores)
        if exports not in self._paths:
            stored_paths = {
                store.path: self._open(store).name_videos(own) for store, own in zip(self._stores, exports, strict=True)
            }
            places = {key: place for key, place in self._run.places.items() if not place[1].source}
            self._paths[exports] = {
                key: stored_paths[store.path].get(stored.key, ()) for key, (store, stored) in places.items()
            }
        return self._paths[exports]

    def find_former_owner(self, results: ResultsFile) -> str:
        """Return the model whose export a file describes if it lacks one of these videos now, and otherwise "".

        By its name alone, such a video would match no model, or another one.
        """
        folders = {_get_model_folder(path) for path in results.paths}
        places = {method: self._run.places[records[0].key] for method, records in self._generated.items()}
        named = [method for method, (_, stored) in places.items() if folders == {stored.method}]
        if len(owners := named or list(places)) != 1:
            return ""
        store, stored = places[owners[0]]
        exported = (path for path in results.paths if self._open(store).find_logged(stored.method, path))
        current = index_by_name(select_finished(self._generated[owners[0]], ""), self.find_paths(results))
        return owners[0] if any(_get_name(path) not in current for path in exported) else ""

    def find_doubt(self, file: ModelResults, started: float) -> tuple[Doubt, str]:
        """Return the doubt about an evaluation that began by a POSIX time, and the path of its most doubtful video."""
        records = self._generated.get(file.method, [])
        finished = select_finished(records, file.method)
        matched = self._match(file, finished)
        places = {(store, stored.method) for store, stored in (self._run.places[own.key] for own in records)}
        entries = [entry for store, _ in places for entry in self._open(store).list_entries(file.results)]
        times = self._date_videos(finished, entries)
        available = max((times[own.video_sha256] for own in matched.values()), default=min(times.values(), default=0))

        methods = {method for _, method in places} | set(map(_get_model_folder, file.results.paths))
        earlier = (entry for entry in entries if entry.method in methods and entry.time <= max(started, available))
        by_name = group_by(earlier, lambda entry: _get_name(entry.name))
        samples = set(map(identify_sample, records))
        doubts = {Doubt.NONE: ""}
        for path in file.results.paths:
            namesakes = by_name.get(_get_name(path), ())
            candidates = select_closest(path, namesakes, lambda own: f"{own.folder}/{own.method}/{own.name}")
            is_of_another_run = matched and path not in matched and samples.isdisjoint(own.sample for own in candidates)
            current = {matched[path].video_sha256} if path in matched else times.keys()
            sources = {entry.source for entry in candidates}
            if not sources <= current and not is_of_another_run:
                doubts[Doubt.OTHER_VIDEO if sources.isdisjoint(current) else Doubt.REUSED_NAME] = path
        doubt, path = max(doubts.items())
        return (doubt | Doubt.OLDER_FILE if started < available else doubt), path

    def _date_videos(self, records: Iterable[Record], entries: Iterable[ExportedName]) -> dict[str, float]:
        """Return the POSIX time of each video's first export, or else of its generation, by the video's hash."""
        times = {}
        by_source = group_by((entry for entry in entries if entry.time), lambda entry: entry.source)
        for record in records:
            store, stored = self._run.places[record.key]
            exported = min((entry.time for entry in by_source.get(record.video_sha256, ())), default=0)
            started_ns = stored.weight_origins.started_ns if stored.weight_origins else 0  # A copy keeps this time.
            times[record.video_sha256] = exported or (started_ns or store.get_video_time(stored)) / 1e9
        return times

    def list_scored_names(self, file: ModelResults) -> Iterator[ExportedName]:
        """Yield the exported names under which a file lists a model's videos, unless the log has them."""
        paths = self.find_paths(file.results)
        for path, record in self._match(file, select_finished(self._generated.get(file.method, []), "")).items():
            store, stored = self._run.places[record.key]
            if any(own.source == record.video_sha256 for own in self._open(store).find_logged(stored.method, path)):
                continue
            for exported in paths[record.key]:
                if _get_name(exported) == _get_name(path):
                    name = posixpath.basename(exported)
                    yield ExportedName(stored.method, name, identify_sample(record), record.video_sha256)

    def _match(self, file: ModelResults, finished: Sequence[Record]) -> dict[str, Record]:
        return match_videos(file.results, index_by_name(finished, self.find_paths(file.results)))


class _FolderExports:
    """The export log of one results folder, and the receipts that result files have led to."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._log = store.export_log.read()
        self.logged_exports = {entry.folder for entry in self._log}
        self._logged = group_by(self._log, lambda entry: (entry.method, _get_name(entry.name)))
        self._read_receipts = cache(_read_entries)

    @cached_property
    def _records(self) -> Sequence[Record]:
        """The records as `export` reads them. Those of other folders, or hidden ones, would shift the indices."""
        with muted_messages():
            return read_results_folder(self._store).records

    def name_videos(self, exports: frozenset[str]) -> ExportedPaths:
        """Return the paths of the videos by stored key. Their own names in some exports take precedence."""
        current = {record.video_sha256 for record in self._records}
        preferred = (own for own in self._add_receipts(exports) if own.folder in exports and own.source in current)
        return list_exported_paths(self._records, [*preferred, *self._log])

    def find_logged(self, method: str, path: str) -> list[ExportedName]:
        """Return the videos of a model that have had the name at the end of a path, in any export."""
        return self._logged.get((method, _get_name(path)), [])

    def list_entries(self, results: ResultsFile) -> list[ExportedName]:
        """Return the entries of the log, and of the exports on this machine that the paths of a file name."""
        return self._add_receipts(set().union(*map(self._find_local, _list_export_folders(results))))

    def locate_all(self, results: ResultsFile) -> frozenset[str]:
        """Return the exports into which the paths of a file may lead."""
        exports = set()
        for folder in _list_export_folders(results):  # The suffix keeps ".v2" from counting as a file extension.
            candidates = self.logged_exports | self._find_local(folder)
            exports.update(select_closest(f"{folder}/_", candidates, lambda export: f"{export}/_"))
        return frozenset(exports)

    def _find_local(self, folder: str) -> set[str]:
        """Return the exports at a path, and those with its name in the working directory or beside a logged one."""
        parents = {Path(), *(Path(export).parent for export in self.logged_exports)}
        paths = {Path(folder), *(parent / posixpath.basename(folder) for parent in parents)}
        return set(filter(self._read_receipts, (path.absolute().as_posix() for path in paths)))

    def _add_receipts(self, exports: Iterable[str]) -> list[ExportedName]:
        return [*self._log, *(entry for export in sorted(exports) for entry in self._read_receipts(export))]


def _read_entries(export: str) -> list[ExportedName]:
    """Return the videos that an export has held, the latest first, if it is on this machine."""
    receipts = read_receipts(Path(export)) if os.access(Path(export, RECEIPTS_FOLDER), os.R_OK | os.X_OK) else ()
    return sorted((video.to_log_entry(export) for _, video in receipts), key=lambda entry: -entry.time)


def _get_name(path: str) -> str:
    return reverse_any_path(path)[0]


def _get_model_folder(path: str) -> str:
    return posixpath.basename(posixpath.dirname(path))


def _list_export_folders(results: ResultsFile) -> set[str]:
    return set(map(posixpath.dirname, set(map(posixpath.dirname, results.paths))))
