"""Notice edits to a method's plugin file or package. The hash of that code is part of each key."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from bench._system.console import abbreviate, escape_text
from bench.config.catalog import Catalog
from bench.config.discovery import UserModule, list_python_files
from bench.config.method_source import locate_method
from bench.config.plugin import Plugin
from bench.identity.current_files import CurrentIdentity
from bench.planning.grid import Grid, identify_generator, resolve_start_settings, video_keys, with_keys
from bench.store.records import Record
from bench.store.store import Store
from generators.api import MethodInfo


def note_edited_plugins(grid: Grid, catalog: Catalog, store: Store) -> Iterator[str]:
    """Yield a note for each method whose videos are about to be replaced because its own code has changed.

    A reverted edit gets no note, because the videos of that version return.
    """
    info = store.info_or_none()
    if info is None or grid.accepts_changes:
        return
    planned = {cell.key for cell in grid.cells}
    for method in (method for method in grid.methods if grid.sources[method].digest):
        earlier = (record for record in store.list_earlier_records(info) if record.status == "ok")
        if any(record.method == method and record.key in planned for record in earlier):
            continue
        finished = [record for record in store.records_without_series() if record.status == "ok"]
        replaced = [record for record in finished if record.method == method and record.key not in planned]
        identity = CurrentIdentity(catalog.methods[method].cls, grid.methods[method], grid.profile.run)
        if replaced and (names := identity.list_source_changes(replaced[-1].fingerprints or {})):
            yield escape_text(
                f"{abbreviate(names)} changed, so {grid.titles[method]} generates its videos again. If the edit "
                "changes no frame, stop this command and repeat it with --accept-changes"
            )


def describe_unused_plugins(grid: Grid) -> list[str]:
    """Return a warning for each plugin file that is not used."""
    return [
        f"{escape_text(file)} is not used, because another plugin file is a copy of it. To compare the two, give their "
        "methods different names."
        for file in grid.plugins
        if file not in grid.plugin_hashes
    ]


def ignore_new_folders(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, Catalog]:
    """Keep the keys of a package in `baselines/` that has only gained folders which it does not import.

    Loggers copy the code into such folders. `OUTPUT_FOLDERS` has the usual names, and this function covers all others.
    """
    for name in (name for name in grid.methods if catalog.methods[name].is_discovered):
        for earlier, record in _list_earlier_packages(grid, catalog.methods[name], store):
            _, start = resolve_start_settings(catalog, grid.profile)
            made_by = identify_generator(earlier, grid.methods[name])
            if video_keys(grid.profile, start, name, made_by, record.prompt, record.seed)[0] != record.key:
                continue
            sources = {**grid.sources, name: locate_method(earlier)}
            grid = replace(with_keys(grid, name, start, made_by), sources=sources)
            catalog = replace(catalog, methods={**catalog.methods, name: earlier})
            break
    return grid, catalog


def _list_earlier_packages(
    grid: Grid, plugin: Plugin[MethodInfo], store: Store
) -> Iterator[tuple[Plugin[MethodInfo], Record]]:
    """Yield a method as it is without its new folders, for each set of files that its stored videos have recorded."""
    name = plugin.info.name
    package = Path(grid.sources[name].location)
    on_disk = {f"{plugin.origin}/{file.relative_to(package).as_posix()}": file for file in list_python_files(package)}
    finished = [record for record in store.records_without_series() if record.method == name and record.status == "ok"]
    records = {
        tuple(on_disk[key] for key in on_disk if key in (record.fingerprints or ())): record for record in finished
    }
    for files, record in records.items():
        added = set(plugin.files) - set(files)
        known_folders = {folder for file in files for folder in file.parents}
        if not files or files == plugin.files or any(file.parent in known_folders for file in added):
            continue
        if added.isdisjoint(CurrentIdentity(plugin.cls, grid.methods[name], grid.profile.run).list_imported_files()):
            yield replace(plugin, digest=UserModule(package, files).digest, files=files), record
