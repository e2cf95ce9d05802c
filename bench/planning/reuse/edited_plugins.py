"""Keep the videos of a method whose plugin file or package was edited, if the edit cannot have changed them.

The hash of that code is part of each key, so any other edit generates the videos again.
"""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from bench._system.console import abbreviate, escape_text
from bench.config.catalog import Catalog
from bench.config.discovery import UserModule, list_python_files
from bench.config.method_source import locate_method
from bench.config.plugin import Plugin
from bench.config.settings import cache_key_settings, list_unkeyed_names
from bench.identity.keys import content_key
from bench.identity.plugin import Identity
from bench.planning.grid import Grid, identify_generator, resolve_start_settings, video_keys, with_keys
from bench.store.records import Record
from bench.store.run_info import VideoSet, list_video_sets, select_video_settings
from bench.store.store import Store
from generators.api import MethodInfo


def keep_accepted_videos(grid: Grid, catalog: Catalog, store: Store) -> Grid:
    """Return the grid with the keys of the videos that `--accept-changes` keeps now, or has kept before.

    Accepting an edit puts the old keys into the `VideoSet` of the new version, where later commands find them.
    """
    info = store.info_or_none()
    if info is None or grid.redo == "all" or not (grid.accepts_changes or info.accepted_changes):
        return grid
    stored = [*store.list_earlier_records(info), *store.records_without_series()]
    finished = {record.key: record for record in stored if record.status == "ok"}
    used_sets = [video_set for video_set in list_video_sets(info) if not finished.keys().isdisjoint(video_set.keys)]
    for method in (method for method in grid.methods if grid.sources[method].digest):
        matches = [video_set for video_set in used_sets if video_set.version == grid.versions[method]]
        if grid.accepts_changes and not matches:
            own_sets = [video_set for video_set in used_sets if video_set.method == method]
            matches = [other for other in own_sets if _differs_only_in_code(other, finished, grid, catalog)]
            grid = replace(grid, edited_methods=(*grid.edited_methods, method)) if matches else grid
        if matches:
            grid = _adopt_keys(grid, matches[-1], finished)
    return grid


def _differs_only_in_code(video_set: VideoSet, finished: dict[str, Record], grid: Grid, catalog: Catalog) -> bool:
    """Return whether stored videos have the grid's format and settings. The edit may add or remove a setting."""
    method, video = video_set.method, grid.profile.video
    example = next(finished[key] for key in video_set.keys if key in finished)
    settings = {"methods": grid.methods, "first_chunk": grid.first_chunk, "run": {"threads": grid.profile.run.threads}}
    current = select_video_settings(settings, method)
    names = (current.keys() & video_set.settings.keys()) - set(list_unkeyed_names(catalog.methods[method].cls))
    if not grid.needs_first_chunk(method):
        names.discard("first_chunk")
    keys = {
        content_key(cache_key_settings({name: own[name] for name in names})) for own in (current, video_set.settings)
    }
    has_format = all(
        getattr(example, name) == getattr(video, name) for name in ("num_frames", "height", "width", "fps")
    )
    return len(keys) == 1 and has_format


def _adopt_keys(grid: Grid, video_set: VideoSet, finished: dict[str, Record]) -> Grid:
    method = video_set.method
    records = [finished[key] for key in reversed(video_set.keys) if key in finished]  # The latest comes last.
    keys = {(method, repr(record.prompt.identity), record.seed): record.key for record in records}
    cells = tuple(
        cell
        if cell.key in finished
        else replace(cell, key=keys.get((cell.method, repr(cell.prompt.identity), cell.seed), cell.key))
        for cell in grid.cells
    )
    related_keys = {**grid.related_keys, method: [*grid.related_keys.get(method, ()), *video_set.keys]}
    earlier_paths = {method: video_set.earlier_paths, **grid.earlier_paths}
    return replace(grid, cells=cells, related_keys=related_keys, earlier_paths=earlier_paths)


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
        identity = Identity(catalog.methods[method].cls, grid.methods[method])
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
        if added.isdisjoint(Identity(plugin.cls, grid.methods[name]).list_imported_files()):
            yield replace(plugin, digest=UserModule(package, files).digest, files=files), record
