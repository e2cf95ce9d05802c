"""Find the finished videos whose checkpoint or source files have changed since they were generated."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text
from bench.config.catalog import Catalog
from bench.planning.fingerprints import find_method_files, fingerprint_files, has_same_hash
from bench.planning.grid import FIRST_CHUNK, Grid, first_chunk_class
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
            changes.append(_list_newer_files(files, store.video_path(record)))
        else:
            changes.append(_list_changes(record.fingerprints, current))
    names = sorted({name for change in changes for name in change})
    if not names:
        return ""
    videos = count_noun(sum(map(bool, changes)), "video")
    return escape_text(
        f"{abbreviate(names)} changed after {grid.titles[method]} generated {videos}. "
        "The old videos are kept, and the table shows their scores."
    )


def _check_first_chunks(keys: Sequence[str], grid: Grid, catalog: Catalog, store: Store) -> str:
    current = fingerprint_files(find_method_files(first_chunk_class(catalog, grid.profile), grid.first_chunk))
    if not current:
        return ""
    names = sorted({name for key in keys for name in _list_changes(store.load_start_fingerprints(key), current)})
    if not names:
        return ""
    return escape_text(
        f"{abbreviate(names)} changed after the shared first chunks were generated. They are kept, because every "
        "model continues them. For new first chunks, choose another folder with --out."
    )


def _list_changes(stored: Mapping[str, str], current: Mapping[str, str]) -> list[str]:
    """Return the names of the files that differ. A file that is not on this machine cannot be compared."""
    changed = [name for name in stored if name in current and stored[name] != current[name]]
    return [_name_timestamp(name) if has_same_hash(stored[name], current[name]) else name for name in changed]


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
