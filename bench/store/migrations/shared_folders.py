"""Repair a results folder in which release 0.15.0 gave a model the videos of its copy.

Once exp1/ours was deleted, that release translated the model exp1 to exp2/ours, which was the folder of the model exp2.
Scoring that folder then replaced the scores of exp1. Its own records are still stored, with the paths of the copy.
"""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from bench._system.grouping import group_by
from bench.errors import CorruptFileError
from bench.store.backends import Folder
from bench.store.cell_names import format_cell_name
from bench.store.file_operations import list_visible
from bench.store.index import Index
from bench.store.records import Record
from bench.store.run_info import RunInfo


def restore_displaced_scores(info: RunInfo, files: Folder, index: Index) -> RunInfo:
    """Leave a shared folder to the model that is named after it, and list the other models' own records again."""
    if len(info.locations) < 2:
        return info
    for folder, methods in group_by(info.folders, info.folders.__getitem__).items():
        for method in _list_misplaced_models(methods, folder, info):
            displaced = _find_displaced_cells(_read_records(method, files, index), set(info.cells), folder)
            folders = {name: path for name, path in info.folders.items() if name != method}
            info = replace(info, folders=folders, cells=tuple(displaced.get(cell, cell) for cell in info.cells))
    return info


def _list_misplaced_models(methods: list[str], folder: str, info: RunInfo) -> list[str]:
    """Return the models that share a folder with its owner, such as exp1 if exp1 and exp2 both have /exp2/ours."""
    titles = {name: method_info.title for name, method_info in info.method_infos.items()}
    owners = [name for name in methods if f"/{titles.get(name)}/" in f"{Path(folder).as_posix()}/"]
    if not owners:
        return []
    return [name for name in methods if name not in owners]


def _find_displaced_cells(records: dict[str, Record], listed: set[str], folder: str) -> dict[str, str]:
    """Map each listed cell in a folder to the oldest unlisted cell with its path, if that has another video."""
    oldest_by_path: dict[str, str] = {}
    for cell, record in records.items():  # The oldest record comes first.
        if cell not in listed:
            oldest_by_path.setdefault(record.source, cell)
    displaced = {}
    for cell in listed & records.keys():
        record = records[cell]
        oldest = oldest_by_path.get(record.source, cell)
        has_other_video = records[oldest].video_sha256 != record.video_sha256
        if has_other_video and Path(record.source).resolve().is_relative_to(folder):
            displaced[cell] = oldest
    return displaced


def may_be_displaced(record: Record, info: RunInfo) -> bool:
    """Return whether an unlisted record of a moved project names another model's folder. It must stay reachable."""
    other_folders = {folder for method, folder in info.folders.items() if method != record.method}
    shares_folder = record.method not in info.folders and str(Path(record.source).parent) in other_folders
    return len(info.locations) > 1 and (shares_folder or info.folders.get(record.method) in other_folders)


def _read_records(method: str, files: Folder, index: Index) -> dict[str, Record]:
    """Return a model's valid records by the names of their cells, oldest first."""
    cells = [format_cell_name(method, path.stem) for path in list_visible(files.path / "cells" / method, "*.json")]
    records = {}
    for cell in sorted(cells, key=lambda cell: files.modification_time(f"cells/{cell}.json")):
        with suppress(CorruptFileError):  # `verify` reports corrupt records.
            if record := index.find_without_series(files, f"cells/{cell}.json"):
                records[cell] = record
    return records
