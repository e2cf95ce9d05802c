"""Find the videos that the exported names in a result file stand for.

The evidence is the run's export log, and the receipts of the folders that the file names. Without either, a video has
the name that `export` would give it now.
"""

import os
import posixpath
from collections.abc import Iterator, Sequence
from enum import IntEnum, auto
from functools import cached_property
from pathlib import Path, PurePosixPath, PureWindowsPath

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
    select_finished,
)
from bench.inputs.result_files.video_paths import reverse_any_path
from bench.store.export_log import ExportedName
from bench.store.records import Record
from bench.store.store import Store


class Doubt(IntEnum):
    """The evidence that a result file describes other videos than the current ones, from none to proof."""

    NONE = auto()
    REUSED_NAME = auto()
    OLDER_FILE = auto()
    OTHER_VIDEO = auto()
    IMPORTED_BEFORE = auto()


class ExportHistory:
    """The exports of the generated videos of a run, which may consist of several results folders."""

    def __init__(self, run: RunRecords) -> None:
        self._run = run
        self._folders: dict[Path, _FolderExports] = {}
        self._paths: dict[tuple[frozenset[str], ...], ExportedPaths] = {}

    @cached_property
    def _generated(self) -> dict[str, list[Record]]:
        """The generated videos by model, including the failed ones."""
        return group_by((own for own in self._run.records if own.is_generated_here), lambda record: record.method)

    @cached_property
    def _stores(self) -> list[Store]:
        return list({store.path: store for store, stored in self._run.places.values() if not stored.source}.values())

    def _open(self, store: Store) -> _FolderExports:
        if store.path not in self._folders:
            self._folders[store.path] = _FolderExports(store)
        return self._folders[store.path]

    def list_folder_names(self) -> set[str]:
        """Return the last component of each recorded export's path."""
        return {PurePosixPath(entry.folder).name for store in self._stores for entry in self._open(store).log}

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

    def find_doubt(self, file: ModelResults, written: float) -> tuple[Doubt, str]:
        """Return the strongest doubt that a file from the POSIX time `written` scored a model's current videos.

        Returns:
            The doubt, and the path of a video to which it applies.
        """
        records = self._generated.get(file.method, [])
        finished = select_finished(records, file.method)
        matched = self._match(file, finished)
        samples = set(map(identify_sample, records))
        hashes = {record.video_sha256 for record in finished}
        places = {(store, stored.method) for store, stored in (self._run.places[own.key] for own in records)}
        doubts = [(Doubt.NONE, "")]
        for path in file.results.paths:
            in_folder = [entry for store, _ in places for entry in self._open(store).find_in_folder(path)]
            logged = [entry for store, method in places for entry in self._open(store).find_candidates(method, path)]
            candidates = in_folder or logged
            is_of_another_run = matched and path not in matched and samples.isdisjoint(own.sample for own in candidates)
            if candidates and not is_of_another_run:
                current = {matched[path].video_sha256} if path in matched else hashes
                doubts.append((_weigh(current, candidates, logged, written), path))
        return max(doubts, key=lambda doubt: doubt[0])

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


def _weigh(
    current: set[str], candidates: Sequence[ExportedName], logged: Sequence[ExportedName], written: float
) -> Doubt:
    """Return the doubt that one of the `current` videos was scored, given the videos that a path may have named.

    A file cannot describe a later export. Its time proves nothing else, because copying a file may renew it.
    """
    if current.isdisjoint(entry.source for entry in candidates):
        return Doubt.OTHER_VIDEO
    if current.issuperset(entry.source for entry in (*candidates, *logged)):
        return Doubt.NONE
    possible = {entry.source for entry in candidates if entry.time <= written}
    if current.isdisjoint(possible):
        return Doubt.OLDER_FILE
    return Doubt.NONE if possible <= current else Doubt.REUSED_NAME


class _FolderExports:
    """The export log of one results folder, and the receipts that result files have led to."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.log = store.export_log.read()
        self._logged = group_by(self.log, lambda entry: (entry.method, _get_name(entry.name)))
        self._by_export = group_by(self.log, lambda entry: entry.folder)
        self._by_path = group_by(self.log, _get_location)
        self._read_exports: set[str] = set()
        self._located: dict[str, frozenset[str]] = {}

    @cached_property
    def _records(self) -> Sequence[Record]:
        """The records as `export` reads them. Those of other folders, or hidden ones, would shift the indices."""
        with muted_messages():
            return read_results_folder(self._store).records

    def name_videos(self, exports: frozenset[str]) -> ExportedPaths:
        """Return the paths of the videos by stored key. Their names in some exports take precedence."""
        preferred = (entry for export in sorted(exports) for entry in self._by_export.get(export, ()))
        return list_exported_paths(self._records, [*sorted(preferred, key=lambda entry: -entry.time), *self.log])

    def find_logged(self, method: str, path: str) -> list[ExportedName]:
        """Return the videos of a model that have had the name at the end of a path, in any export."""
        return self._logged.get((method, _get_name(path)), [])

    def find_candidates(self, method: str, path: str) -> list[ExportedName]:
        """Like `find_logged`, but prefer the model whose name the path's folder has."""
        return self.find_logged(_get_model_folder(path), path) or self.find_logged(method, path)

    def find_in_folder(self, path: str) -> list[ExportedName]:
        """Return the videos that have had a path, if it leads into an export."""
        exports = self._locate(posixpath.dirname(path))
        locations = ((export, _get_model_folder(path), _get_name(path)) for export in exports)
        return [entry for location in locations for entry in self._by_path.get(location, ())]

    def locate_all(self, results: ResultsFile) -> frozenset[str]:
        """Return the absolute paths of the exports into which the paths of a file may lead."""
        return frozenset().union(*map(self._locate, set(map(posixpath.dirname, results.paths))))

    def _locate(self, model_folder: str) -> frozenset[str]:
        """Return the exports that a model's folder may be in. A relative path may start in any working directory."""
        if model_folder not in self._located:
            spelled = posixpath.dirname(model_folder)
            exports = {entry for entry in self._by_export if entry and _may_be_spelling(spelled, entry)}
            if os.access(Path(spelled, RECEIPTS_FOLDER), os.R_OK | os.X_OK):
                exports.add(self._read_receipts(Path(spelled).resolve()))
            self._located[model_folder] = frozenset(exports)
        return self._located[model_folder]

    def _read_receipts(self, export: Path) -> str:
        location = export.as_posix()
        if location not in self._read_exports:
            self._read_exports.add(location)
            for _, video in read_receipts(export):
                entry = video.to_log_entry(location)
                self._by_export.setdefault(location, []).append(entry)
                self._by_path.setdefault(_get_location(entry), []).append(entry)
        return location


def _get_name(path: str) -> str:
    return reverse_any_path(path)[0]


def _get_model_folder(path: str) -> str:
    return posixpath.basename(posixpath.dirname(path))


def _get_location(entry: ExportedName) -> tuple[str, str, str]:
    return entry.folder, entry.method, _get_name(entry.name)


def _may_be_spelling(path: str, export: str) -> bool:
    """Return whether a normalized path in a result file may lead to the absolute path of an export.

    Example:
        >>> _may_be_spelling("../videos", "/lab/videos"), _may_be_spelling("/copy/videos", "/lab/videos")
        (True, False)
    """
    if PureWindowsPath(path).anchor:  # It knows the absolute paths of all platforms.
        return path == export
    names = [name for name in path.split("/") if name not in ("", "..")]
    return not names or export.split("/")[-len(names) :] == names
