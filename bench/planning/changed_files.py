"""Find and describe the finished videos and scores whose code or checkpoint has changed. See `bench.identity`."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text
from bench.config.catalog import FIRST_CHUNK, Catalog, Plugin
from bench.config.discovery import UserModule, list_python_files
from bench.config.method_source import locate_method
from bench.config.prompt import Prompt
from bench.identity.mixtures import describe_mixed_scores, describe_mixed_videos
from bench.identity.plugin import Identity
from bench.planning.grid import Grid, first_chunk_class, identify_generator, resolve_start_settings, video_keys
from bench.planning.reuse.moved_project import relocate_fingerprints
from bench.store.records import Record
from bench.store.store import Store
from generators.api import MethodInfo


def describe_unused_plugins(grid: Grid) -> list[str]:
    """Return a warning for each plugin file that is not used."""
    return [
        f"{escape_text(file)} is not used, because another plugin file is a copy of it. To compare the two, give their "
        "methods different names."
        for file in grid.plugins
        if file not in grid.plugin_hashes
    ]


def describe_changed_files(grid: Grid, catalog: Catalog, store: Store) -> dict[str, str]:
    """Return a warning for each method, and for `FIRST_CHUNK`, whose stored videos come from other files."""
    generated = [cell for cell in grid.cells if cell.external is None]
    methods = dict.fromkeys(cell.method for cell in generated)
    warnings = {method: _check_method(method, grid, catalog, store) for method in methods}
    if start_keys := sorted({cell.start_key for cell in generated if cell.start_key}):
        warnings[FIRST_CHUNK] = _check_first_chunks(start_keys, grid, catalog, store)
    return {name: warning for name, warning in warnings.items() if warning}


def _check_method(method: str, grid: Grid, catalog: Catalog, store: Store) -> str:
    identity = Identity(catalog.methods[method].cls, grid.methods[method])
    if not identity.may_have_files:
        return ""
    keys = {cell.key for cell in grid.cells if cell.method == method}
    earlier_paths = grid.earlier_paths.get(method, {})
    changes = []
    for record in store.records_without_series():
        if record.key in keys and record.status == "ok":
            stored = record.fingerprints and relocate_fingerprints(record.fingerprints, earlier_paths)
            change = identity.list_changes(stored or {})
            changes.append(change or identity.list_newer_files(store.video_path(record), stored))
    names = sorted({name for change in changes for name in change})
    if not names:
        return ""
    videos = count_noun(sum(map(bool, changes)), "video")
    return escape_text(
        f"{abbreviate(names)} changed after {grid.titles[method]} generated {videos}. "
        "The old videos are kept, and the table shows their scores."
    )


def _check_first_chunks(keys: Sequence[str], grid: Grid, catalog: Catalog, store: Store) -> str:
    identity = Identity(first_chunk_class(catalog, grid.profile), grid.first_chunk)
    if not identity.may_have_files:
        return ""
    earlier_paths = grid.earlier_paths.get(FIRST_CHUNK, {})
    stored = [relocate_fingerprints(store.load_start_fingerprints(key), earlier_paths) for key in keys]
    names = sorted({name for fingerprints in stored for name in identity.list_changes(fingerprints)})
    if not names:
        return ""
    return escape_text(
        f"{abbreviate(names)} changed after the shared first chunks were generated. They are kept, because every "
        "model continues them. For new first chunks, choose another folder with --out."
    )


def ignore_new_folders(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, Catalog]:
    """Keep the keys of a package in `baselines/` that has only gained folders which it does not import.

    Loggers copy the code into such folders. `OUTPUT_FOLDERS` has the usual names, and this function covers all others.
    """
    for name in (name for name in grid.methods if catalog.methods[name].is_discovered):
        for earlier, record in _list_earlier_packages(grid, catalog.methods[name], store):
            _, start = resolve_start_settings(catalog, grid.profile)
            compute_keys = partial(
                video_keys, grid.profile, start, name, identify_generator(earlier, grid.methods[name])
            )
            if compute_keys(record.prompt, record.seed)[0] != record.key:
                continue
            cells = [
                replace(cell, key=compute_keys(cell.prompt, cell.seed)[0]) if cell.method == name else cell
                for cell in grid.cells
            ]
            version, _ = compute_keys(Prompt("", ""), 0)
            sources = {**grid.sources, name: locate_method(earlier)}
            grid = replace(grid, cells=tuple(cells), versions={**grid.versions, name: version}, sources=sources)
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


def note_changed_packages(grid: Grid, catalog: Catalog, store: Store) -> Iterator[str]:
    """Yield a note for each package in `baselines/` whose videos are about to be replaced because its code changed."""
    planned = {cell.key for cell in grid.cells}
    for method, settings in grid.methods.items():
        plugin = catalog.methods[method]
        if not plugin.is_discovered:
            continue
        finished = [record for record in store.records_without_series() if record.status == "ok"]
        replaced = [record for record in finished if record.method == method and record.key not in planned]
        if not replaced:
            continue
        identity = Identity(plugin.cls, settings)
        if names := identity.list_package_changes(store.video_path(replaced[-1]), replaced[-1].fingerprints or {}):
            yield escape_text(
                f"{abbreviate(names)} changed, so {grid.titles[method]} generates its videos again. Every Python file "
                f"in {plugin.origin} counts as its code. To keep the old videos, undo the change"
            )


def describe_unverified_scores(grid: Grid, catalog: Catalog, store: Store) -> Iterator[str]:
    """Yield a warning for each plugin metric whose files are newer than scores that have no fingerprints.

    Call this before any record is written, because the time of the record stands for the time of its scores.
    """
    for metric, settings in grid.metrics.items() if grid.redo != "all" else ():
        plugin = catalog.metrics[metric]
        identity = Identity(plugin.cls, settings)
        if plugin.is_built_in or not identity.files:
            continue
        names = set()
        for record in store.records_without_series():
            score = record.scores.get(metric)
            if score and score.status == "ok" and score.version == plugin.info.version and not score.fingerprints:
                names.update(identity.list_newer_files(store.record_path(record), None))
        if names:
            yield escape_text(
                f"{abbreviate(sorted(names))} changed after an earlier release computed {metric}. The old scores are "
                "kept. To compute them again, raise the metric's `version`."
            )


def describe_mixed_files(store: Store, outdated_methods: Collection[str]) -> tuple[str, ...]:
    """Return a warning for each model and metric of a folder that mixes versions. Outdated methods have their own."""
    records = list(store.records_without_series())
    others = [record for record in records if record.method not in outdated_methods]
    return (*describe_mixed_videos(others), *describe_mixed_scores(records))
