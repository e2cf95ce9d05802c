"""Keep the videos of a project that was copied or moved, although its settings now hold other absolute paths.

A path in a setting is part of a video's key. If the stored settings differ from the current ones only in such paths,
and the files there have the same content, the keys are computed from the paths that the project had first. Videos that
are still missing get such keys too, so they equal those that the project would have generated in its first place.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path, PurePath
from typing import Any

from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.profile_sections import Settings
from bench.identity.comparison import Fingerprints
from bench.identity.current_files import CurrentIdentity
from bench.identity.environments import are_other_environments
from bench.planning.grid import Grid, first_chunk_class, identify_generator, resolve_start_settings, with_keys
from bench.store.run_info import EarlierPaths, RunInfo, VideoSet, list_video_sets, without_limits
from bench.store.store import Store
from generators.paths import exists
from generators.supervision.redaction import map_texts


def with_moved_videos(grid: Grid, catalog: Catalog, store: Store) -> Grid:
    """Return the grid with the keys that its videos had before the project was moved."""
    info = store.info_or_none()
    if info is None:
        return grid
    video_sets = list_video_sets(info)[::-1]
    for method in grid.methods:
        own_sets = [video_set for video_set in video_sets if video_set.method == method]
        own_sets.sort(key=lambda video_set: video_set.version != grid.versions[method])
        # A set without a version has lost its moved paths, but not its earlier settings.
        unknown = [video_set for video_set in own_sets if not video_set.version]
        own_sets += [replace(own, settings=settings) for own in unknown for settings in own.list_settings()[1:]]
        for video_set in own_sets:
            if moved := _adopt_video_set(grid, catalog, store, video_set):
                grid = moved
                break
    if FIRST_CHUNK in grid.earlier_paths:  # A new method continues the same first chunks as the others.
        for method in grid.methods.keys() - grid.earlier_paths.keys() - {video_set.method for video_set in video_sets}:
            grid = _with_earlier_paths(grid, catalog, method, {}, grid.earlier_paths[FIRST_CHUNK])
    return grid


def has_moved_with_project(grid: Grid, methods: Sequence[str], info: RunInfo) -> bool:
    """Return whether all paths that differ from a folder's, such as `weights_dir`, may lead to the same files.

    Args:
        grid: The result of `with_moved_videos` for that folder, which has already compared the paths in the keys.
    """
    sections = {
        "first_chunk": grid.first_chunk,
        "methods": {name: without_limits(grid.methods[name]) for name in methods},
    }
    explained = {path for paths in grid.earlier_paths.values() for path in paths}
    pairs = _pair_paths(sections, info.settings)
    return all(path == earlier or path in explained or _moves_project(grid, earlier, path) for path, earlier in pairs)


def relocate_fingerprints(fingerprints: Fingerprints, earlier_paths: EarlierPaths) -> Fingerprints:
    """Return stored fingerprints under the names that their files have now."""
    moves = [(_get_path(old), _get_path(new)) for new, olds in earlier_paths.items() for old in olds if old != new]
    return {_relocate_name(name, moves): fingerprint for name, fingerprint in fingerprints.items()}


def _relocate_name(name: str, moves: Sequence[tuple[str, str]]) -> str:
    for old, new in moves:
        if _is_at_or_below(name, old):
            return new + name.removeprefix(old)
    for old, new in moves:  # Other files of the project may have moved too.
        old_root, new_root = _find_moved_roots(old, new)
        candidate = f"{new_root}{name.removeprefix(str(old_root))}"
        if _is_at_or_below(name, str(old_root)) and exists(Path(candidate)):
            return candidate
    return name


def follow_move(grid: Grid, catalog: Catalog, video_set: VideoSet) -> Grid:
    """Return the grid with the keys that an edited method gets from the paths of a stored set, if they have moved."""
    paths, start_paths = _trace_moves(grid, video_set)
    return _with_earlier_paths(grid, catalog, video_set.method, paths, start_paths) if paths or start_paths else grid


def restore_stored_paths(
    settings: Settings, grid: Grid, catalog: Catalog, store: Store, video_set: VideoSet
) -> Settings:
    """Return planned settings with the paths of a stored set, if the same files have only moved since."""
    if not _has_moved(grid, follow_move(grid, catalog, video_set), catalog, store, video_set):
        return settings
    restored: Settings = _replace_paths(settings, dict(_pair_paths(settings, video_set.settings)))
    return restored


def _adopt_video_set(grid: Grid, catalog: Catalog, store: Store, video_set: VideoSet) -> Grid | None:
    """Return the grid with the keys of a stored set of videos, or None if it differs in more than a location."""
    method = video_set.method
    moved = follow_move(grid, catalog, video_set)
    if moved is grid:
        return grid if video_set.version == grid.versions[method] else None
    keys = {cell.key for cell in moved.cells if cell.method == method}
    if moved.versions[method] != video_set.version and keys.isdisjoint(video_set.keys):
        return None
    return moved if _has_moved(grid, moved, catalog, store, video_set) else None


def _trace_moves(grid: Grid, video_set: VideoSet) -> tuple[EarlierPaths, EarlierPaths]:
    """Return the moved paths of a set's method, and those of the first chunk."""
    stored, earlier_paths = video_set.settings, video_set.earlier_paths
    paths = _trace_paths(grid.methods[video_set.method], stored, earlier_paths)
    return paths, _trace_paths(grid.first_chunk, stored.get("first_chunk"), earlier_paths)


def _has_moved(grid: Grid, moved: Grid, catalog: Catalog, store: Store, video_set: VideoSet) -> bool:
    """Return whether the current paths lead to the files of a set's videos, and of their first chunks."""
    method, keys = video_set.method, set(video_set.keys)
    paths, start_paths = _trace_moves(grid, video_set)
    stored = [*store.list_earlier_records(store.info()), *store.records_without_series()]
    finished = [record for record in stored if record.key in keys and record.status == "ok"]
    identity = CurrentIdentity(catalog.methods[method].cls, grid.methods[method], grid.profile.run)
    if not _has_same_files(grid, identity, paths, video_set, [record.fingerprints or {} for record in finished]):
        return False
    start_keys = {cell.start_key for cell in moved.cells if cell.method == method and cell.start_key}
    start_keys = set(filter(store.first_chunks.exists, start_keys))
    if not start_paths or not start_keys:
        return True
    identity = CurrentIdentity(first_chunk_class(catalog, grid.profile), grid.first_chunk, grid.profile.run)
    start_fingerprints = [store.first_chunks.read_fingerprints(key) for key in start_keys]
    return _has_same_files(grid, identity, start_paths, video_set, start_fingerprints)


def _trace_paths(current: Settings, stored: Any, earlier_paths: EarlierPaths) -> EarlierPaths:
    """Return all earlier forms of each path in the current settings that has ever moved."""
    traced = {}
    for path, stored_path in _pair_paths(current, stored):
        forms = tuple(dict.fromkeys((*earlier_paths.get(stored_path, ()), stored_path)))
        if forms != (path,):
            traced[path] = forms
    return traced


def _has_same_files(
    grid: Grid, identity: CurrentIdentity, paths: EarlierPaths, video_set: VideoSet, stored: Sequence[Fingerprints]
) -> bool:
    """Return whether the paths that have moved since the latest command lead to the files of a stored result.

    A path without a fingerprint, such as a folder for outputs, must have moved with the whole project. A copy with
    other files is a new experiment. A project that has left its old place is not, so its changes are refused instead.
    """
    stored_paths = {path for path, _ in _pair_paths(video_set.settings, video_set.settings)}
    moves = {new: old for new in paths.keys() - stored_paths for old in paths[new] if old in stored_paths}
    if not moves:  # From now on, a changed file is refused, as in a project that never moved.
        return True
    if any(is_other_environment(grid, old, new) for new, old in moves.items()):
        return False
    is_same_project = grid.accepts_changes or not any(exists(Path(_get_path(old))) for old in moves.values())
    if is_same_project and all(_moves_project(grid, old, new) for new, old in moves.items()):
        return True
    for fingerprints in (relocate_fingerprints(own, paths) for own in stored):
        comparable = fingerprints.keys() & identity.files.keys()
        is_explained = all(
            (_get_path(new) in comparable and PurePath(new).name == PurePath(old).name)
            or (_get_path(new) not in fingerprints.keys() - comparable and _moves_project(grid, old, new))
            for new, old in moves.items()
        )
        if is_explained and not identity.list_changes(fingerprints):
            return True
    return False


def is_other_environment(grid: Grid, old: str, new: str) -> bool:
    """Return whether two paths are the interpreters of different environments, and not of a project and its copy."""
    is_interpreter = all(PurePath(path).name.startswith("python") for path in (old, new))
    return is_interpreter and are_other_environments(old, new) and not _moves_project(grid, old, new)


def _moves_project(grid: Grid, old: str, new: str) -> bool:
    """Return whether a path has moved together with the working directory or with a method's code."""
    _, new_root = _find_moved_roots(_get_path(old), _get_path(new))
    code = [Path(source.location) for source in grid.sources.values() if source.kind != "entry point"]
    return any(place.is_relative_to(new_root) for place in (Path.cwd(), *code))


def _with_earlier_paths(
    grid: Grid, catalog: Catalog, method: str, paths: EarlierPaths, start_paths: EarlierPaths
) -> Grid:
    """Return the grid with the keys that a method's videos get from the first form of each path."""
    _, start = resolve_start_settings(catalog, grid.profile)
    start = _replace_paths(start, {path: forms[0] for path, forms in start_paths.items()})
    generator = identify_generator(catalog.methods[method], grid.methods[method])
    generator = _replace_paths(generator, {path: forms[0] for path, forms in paths.items()})
    earlier_paths = {**grid.earlier_paths, method: {**start_paths, **paths}}
    if start_paths:
        earlier_paths[FIRST_CHUNK] = start_paths
    return replace(with_keys(grid, method, start, generator), earlier_paths=earlier_paths)


def _pair_paths(current: Any, stored: Any) -> Iterator[tuple[str, str]]:
    """Yield the strings with an absolute path that two settings have in the same position."""
    if isinstance(current, Mapping) and isinstance(stored, Mapping):
        for name in current.keys() & stored.keys():
            yield from _pair_paths(current[name], stored[name])
    elif isinstance(current, list | tuple) and isinstance(stored, list | tuple):
        for own, other in zip(current, stored, strict=False):
            yield from _pair_paths(own, other)
    elif isinstance(current, str) and isinstance(stored, str):
        path, stored_path = _get_path(current), _get_path(stored)
        if path and stored_path and current.removesuffix(path) == stored.removesuffix(stored_path):
            yield current, stored


def _replace_paths(settings: Any, replacements: Mapping[str, str]) -> Any:
    return map_texts(settings, lambda _name, text: replacements.get(text, text))


def _get_path(text: str) -> str:
    """Return the absolute path in a setting or in an argument such as "--model=/a/b", or "" if there is none."""
    return next((part for part in (text, text.partition("=")[2]) if PurePath(part).is_absolute()), "")


def _find_moved_roots(old: str, new: str) -> tuple[PurePath, PurePath]:
    """Return two paths without the parts that both end with.

    Example:
        >>> [root.as_posix() for root in _find_moved_roots("/home/ours/weights/last.pt", "/disk/copy/weights/last.pt")]
        ['/home/ours', '/disk/copy']
    """
    old_root, new_root = PurePath(old), PurePath(new)
    while old_root.name and old_root.name == new_root.name:
        old_root, new_root = old_root.parent, new_root.parent
    return old_root, new_root


def _is_at_or_below(name: str, folder: str) -> bool:
    return name == folder or name.startswith(f"{folder.rstrip('/')}/")
