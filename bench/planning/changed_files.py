"""Find the finished videos whose checkpoint or source files have changed since they were generated."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text
from bench.config.catalog import Catalog
from bench.planning.fingerprints import (
    find_method_files,
    find_package_files,
    fingerprint_files,
    has_same_hash,
    is_checkpoint,
    is_unchanged,
)
from bench.planning.grid import FIRST_CHUNK, Grid, first_chunk_class
from bench.store.records import Record
from bench.store.store import Store


def describe_changed_files(grid: Grid, catalog: Catalog, store: Store) -> dict[str, str]:
    """Return a warning for each method, and for `FIRST_CHUNK`, whose stored videos come from other files."""
    generated = [cell for cell in grid.cells if cell.external is None]
    methods = dict.fromkeys(cell.method for cell in generated)
    warnings = {method: _check_method(method, grid, catalog, store) for method in methods}
    if start_keys := sorted({cell.start_key for cell in generated if cell.start_key}):
        warnings[FIRST_CHUNK] = _check_first_chunks(start_keys, grid, catalog, store)
    return {name: warning for name, warning in warnings.items() if warning}


def _check_method(method: str, grid: Grid, catalog: Catalog, store: Store) -> str:
    files = find_method_files(catalog.methods[method].cls, grid.methods[method])
    if not files:
        return ""
    keys = {cell.key for cell in grid.cells if cell.method == method}
    records = [record for record in store.records_without_series() if record.key in keys and record.status == "ok"]
    # Modules that only a running method can find are stored under their absolute paths.
    stored_names = {name for record in records for name in record.fingerprints or ()}
    late_imports = {name: Path(name) for name in stored_names if Path(name).is_absolute() and name.endswith(".py")}
    current = fingerprint_files(late_imports | files)
    changes = []
    for record in records:
        if record.fingerprints is None:
            change = _list_newer_files(files, store.video_path(record))
        else:
            # Release 0.7.0 did not fingerprint the checkpoints that a configuration names.
            stored = record.fingerprints
            checkpoints = {name: path for name, path in files.items() if is_checkpoint(name) and name not in stored}
            change = _list_changes(stored, current, files) or _list_newer_files(checkpoints, store.video_path(record))
        changes.append(change)
    names = sorted({name for change in changes for name in change})
    if not names:
        return ""
    videos = count_noun(sum(map(bool, changes)), "video")
    return escape_text(
        f"{abbreviate(names)} changed after {grid.titles[method]} generated {videos}. "
        "The old videos are kept, and the table shows their scores."
    )


def _check_first_chunks(keys: Sequence[str], grid: Grid, catalog: Catalog, store: Store) -> str:
    files = find_method_files(first_chunk_class(catalog, grid.profile), grid.first_chunk)
    current = fingerprint_files(files)
    if not current:
        return ""
    names = sorted({name for key in keys for name in _list_changes(store.load_start_fingerprints(key), current, files)})
    if not names:
        return ""
    return escape_text(
        f"{abbreviate(names)} changed after the shared first chunks were generated. They are kept, because every "
        "model continues them. For new first chunks, choose another folder with --out."
    )


def note_changed_packages(grid: Grid, catalog: Catalog, store: Store) -> Iterator[str]:
    """Yield a note for each package in `baselines/` whose videos are about to be replaced because its code changed."""
    planned = {cell.key for cell in grid.cells}
    for method in grid.methods:
        plugin = catalog.methods[method]
        files = find_package_files(plugin.cls)
        if not files:
            continue
        finished = [record for record in store.records_without_series() if record.status == "ok"]
        replaced = [record for record in finished if record.method == method and record.key not in planned]
        if replaced and (names := _list_changed_sources(replaced[-1], plugin.origin, files, store)):
            yield escape_text(
                f"{abbreviate(names)} changed, so {grid.titles[method]} generates its videos again. Every Python file "
                f"in {plugin.origin} counts as its code. To keep the old videos, undo the change"
            )


def _list_changed_sources(record: Record, package: str, files: Mapping[str, Path], store: Store) -> list[str]:
    """Return the Python files of a package that were edited, added or removed since a video was generated."""
    stored, current = record.fingerprints or {}, fingerprint_files(files)
    if package not in stored:  # Release 0.7.0 stored only the imported files.
        return _list_newer_files(files, store.video_path(record))
    sources = {name for name in (*stored, *current) if name.startswith(f"{package}/") and name.endswith(".py")}
    return [_name_change(name, stored, current) for name in sorted(sources) if stored.get(name) != current.get(name)]


def _list_changes(stored: Mapping[str, str], current: Mapping[str, str], files: Mapping[str, Path]) -> list[str]:
    """Return the files that differ. A file or a folder that is not on this machine cannot be compared.

    A new file in a folder counts only if it is a checkpoint, because programs also write their outputs there.
    """
    names = {name for name in stored if name in current and not is_unchanged(stored[name], current[name])}
    folders = {name: path for name, path in files.items() if name in stored and name not in names and path.is_dir()}
    for folder, path in folders.items():
        for name in stored.keys() ^ current.keys():
            if Path(name).is_relative_to(folder):
                is_new = name in current and is_checkpoint(name)
                is_removed = name in stored and not (path / Path(name).relative_to(folder)).exists()
                if is_new or is_removed:
                    names.add(name)
    return [_name_change(name, stored, current) for name in names]


def _name_change(name: str, stored: Mapping[str, str], current: Mapping[str, str]) -> str:
    if name not in stored:
        return f"{name} (new)"
    if name not in current:
        return f"{name} (removed)"
    return _name_timestamp(name) if has_same_hash(stored[name], current[name]) else name


def _list_newer_files(files: Mapping[str, Path], video: Path) -> list[str]:
    """Return the files that were modified after a video. Earlier releases stored no fingerprints."""
    if not video.is_file():  # It is in object storage.
        return []
    generated = video.stat().st_mtime
    return [
        _name_timestamp(name) for name, path in files.items() if path.is_file() and path.stat().st_mtime > generated
    ]


def _name_timestamp(name: str) -> str:
    return f"the modification time of {name}"
