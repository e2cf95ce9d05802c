"""Find the stored videos that a command can keep, although its keys or its default folder differ from theirs.

Some settings enter a key although they cannot change a frame:

- An external program's `timeout` and `logs` do in some stored keys. New keys hold their defaults; see `pin_settings`.
- The settings of the first chunk do even for a method that never sees it, and `run.threads` does for a program.

Removing them would change every stored key. Instead, the keys are computed again with each value that these settings
have had in the results folder, and a video keeps the key under which it is stored.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import PurePath

import msgspec

from baselines.adapters.program.command import KEY_VALUES, Command
from bench.config.catalog import Catalog
from bench.config.profile_sections import CLASS_KEY, Settings
from bench.errors import ConfigError, CorruptFileError, StoreError
from bench.identity.keys import content_key
from bench.planning.grid import Grid, identify_generator, pin_settings, resolve_start_settings, with_keys
from bench.planning.planned_run import default_folder
from bench.planning.reuse.earlier_keys.corrected_settings import explain_regenerated_videos
from bench.planning.reuse.earlier_keys.earlier_videos import find_earlier_folder, find_related_keys, with_earlier_videos
from bench.planning.reuse.earlier_keys.own_first_frames import keep_own_first_frames
from bench.planning.reuse.edited_plugins import ignore_new_folders
from bench.planning.reuse.moved_project import has_moved_with_project, with_moved_videos
from bench.store.cell import Cell
from bench.store.cell_names import format_cell_name
from bench.store.run_info import RunInfo, list_video_sets, select_video_settings, without_limits
from bench.store.store import Store, open_store
from generators.supervision.redaction import redact_settings, restore_hidden

PROGRESS = ("missing", "skipped", "failed", "corrupt", "ok")
"""The states of a video under one key, from worst to best. Unlike a failed video, a corrupt one is always repeated."""


def adopt_stored_videos(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, Catalog, tuple[str, ...]]:
    """Return the grid with the keys of the stored videos that are still valid, its catalog, and notes for the user."""
    grid, catalog, mode_notes = keep_own_first_frames(grid, catalog, store)
    pinned = {name: pin_settings(catalog.methods[name].cls, settings) for name, settings in grid.methods.items()}
    unchanged = replace(grid, methods=pinned)
    adopted, catalog = ignore_new_folders(with_moved_videos(unchanged, catalog, store), catalog, store)
    adopted, notes = _with_videos_of_earlier_releases(adopted, catalog, store)
    if (info := store.info_or_none()) is not None:
        for method in grid.methods:
            for variant in _list_variants(unchanged, method, grid.methods[method], catalog, info):
                moved = with_moved_videos(variant, catalog, store)
                earlier, variant_notes = _with_videos_of_earlier_releases(moved, catalog, store)
                adopted = _take_better_cells(adopted, earlier, method, store, info)
                notes += tuple(note for note in variant_notes if note not in notes)
    if grid.redo != "all":
        without_program_limits = {name: without_limits(settings) for name, settings in grid.methods.items()}
        notes += tuple(explain_regenerated_videos(replace(adopted, methods=without_program_limits), catalog, store))
    return replace(adopted, methods=grid.methods), catalog, (*mode_notes, *notes)


def _with_videos_of_earlier_releases(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, tuple[str, ...]]:
    grid, notes = with_earlier_videos(grid, catalog, store)
    return replace(grid, related_keys=find_related_keys(grid, catalog, store)), notes


def _list_variants(grid: Grid, method: str, given: Settings, catalog: Catalog, info: RunInfo) -> Iterator[Grid]:
    """Yield a grid of one method for each other combination of values that gives the same frames under other keys.

    Args:
        grid: The command's grid, with pinned settings.
        given: The method's settings as the user has given them.
    """
    cells = tuple(cell for cell in grid.cells if cell.method == method)
    own_grid = replace(grid, methods={method: grid.methods[method]}, cells=cells)
    is_program = issubclass(catalog.methods[method].cls, Command)
    reads_start = any(cell.start_key for cell in cells)
    own_sets = [video_set for video_set in list_video_sets(info) if video_set.method == method]
    stored = [settings for video_set in reversed(own_sets) for settings in video_set.list_settings()]
    variants = {_identify_variant(own_grid): own_grid}
    given_limits = {name: value for name, value in given.items() if name in KEY_VALUES}
    for settings in (*stored, given_limits):
        variant = own_grid if reads_start else with_start_settings(own_grid, settings, is_program)
        variants.setdefault(_identify_variant(variant), variant)
        if is_program:  # A stored key may contain the real limits.
            variant = replace(variant, methods={method: _with_limits(grid.methods[method], settings)})
            variants.setdefault(_identify_variant(variant), variant)
    for variant in list(variants.values())[1:]:
        try:
            _, start = resolve_start_settings(catalog, variant.profile)
        except ConfigError:  # The stored settings belong to another class of first-chunk model.
            continue
        yield with_keys(variant, method, start, identify_generator(catalog.methods[method], variant.methods[method]))


def _identify_variant(grid: Grid) -> str:
    settings = {"methods": grid.methods, "first_chunk": grid.first_chunk, "run": {"threads": grid.profile.run.threads}}
    (method,) = grid.methods
    return content_key(select_video_settings(settings, method))


def _with_limits(settings: Settings, stored: Settings) -> Settings:
    """Return a program's settings with the stored `timeout` and `logs`. JSON stores an infinite number as null."""
    limits = {name: math.inf if stored[name] is None else stored[name] for name in KEY_VALUES if name in stored}
    return {**settings, **limits}


def with_start_settings(grid: Grid, stored: Settings, is_program: bool) -> Grid:
    """Return the grid with the stored settings of the first chunk and, for a program, the stored number of threads."""
    if not isinstance(stored.get("first_chunk"), Mapping):
        return grid
    section = {name: value for name, value in stored["first_chunk"].items() if not name.startswith("_")}
    section = restore_hidden(section, known=redact_settings(grid.first_chunk))
    for name, value in redact_settings(grid.first_chunk).items():
        if name in section and section[name] == value:  # Keys contain the real value of a secret.
            section[name] = grid.first_chunk[name]
    if CLASS_KEY in grid.profile.first_chunk:
        section[CLASS_KEY] = grid.profile.first_chunk[CLASS_KEY]
    profile = msgspec.structs.replace(grid.profile, first_chunk=section)
    if is_program and (threads := stored.get("run", {}).get("threads")):
        profile = profile.with_run_settings(threads=threads)
    return replace(grid, profile=profile, first_chunk=stored["first_chunk"])


def _take_better_cells(grid: Grid, variant: Grid, method: str, store: Store, info: RunInfo) -> Grid:
    """Return the grid with each key of a variant under which the work on its video has come further."""
    listed = set(info.cells)

    def rank(cell: Cell) -> tuple[int, bool]:
        try:
            record = store.find_without_series(cell)
            state: str = "missing" if record is None else record.status
        except CorruptFileError:  # The planner reports the file.
            state = "corrupt"
        # Another command may be generating a listed video right now, and only its key leads to its lock.
        return PROGRESS.index(state), format_cell_name(method, cell.key) in listed

    others = {(cell.prompt, cell.seed): cell for cell in variant.cells}
    cells = tuple(
        max(cell, others[cell.prompt, cell.seed], key=rank) if cell.method == method else cell for cell in grid.cells
    )
    related_keys = {
        **grid.related_keys,
        method: [*grid.related_keys.get(method, ()), *variant.related_keys.get(method, ())],
    }
    earlier_paths = {**variant.earlier_paths, **grid.earlier_paths} if cells != grid.cells else grid.earlier_paths
    return replace(grid, cells=cells, related_keys=related_keys, earlier_paths=earlier_paths)


def find_stored_folder(grid: Grid, catalog: Catalog) -> str | None:
    """Return the existing folder in which a grid's videos were begun without `--out`, under any default name.

    The name is a hash of all settings. It therefore changes if the project moves, or if the user follows the advice to
    raise a limit or to offload a model.
    """
    default = open_store(find_earlier_folder(grid, catalog) or default_folder(grid, catalog))
    if default.exists():
        return str(default)
    files = sorted(default.path.parent.glob(f"{grid.profile.name}-{'[0-9a-f]' * 8}/run.json"))
    stores = [store for store in (Store(str(file.parent)) for file in files) if _has_same_videos(grid, catalog, store)]
    return str(max(stores, key=_count_finished_videos)) if stores else None


def _has_same_videos(grid: Grid, catalog: Catalog, store: Store) -> bool:
    """Return whether the command that has created a folder asked for the same videos."""
    try:
        info = store.info()
    except StoreError:  # An unreadable folder of another command must not stop this one.
        return False
    # As in the folder's name, a user's methods in `baselines/` count only if there are no others.
    methods = [name for name in grid.methods if not catalog.methods[name].is_discovered] or list(grid.methods)
    others = [name for name in info.methods if name not in methods]
    if any(name in catalog.methods and not catalog.methods[name].is_discovered for name in others):
        return False
    if not set(methods) <= set(info.methods) or _describe_samples(grid) != _describe_samples(info):
        return False
    adopted, _, _ = adopt_stored_videos(replace(grid, redo=""), catalog, store)
    is_same = all(
        _has_same_keys(adopted, method, info) or _has_same_settings(adopted, method, info) for method in methods
    )
    return is_same and has_moved_with_project(adopted, methods, info) and not _may_load_other_weights(grid, store)


def _may_load_other_weights(grid: Grid, store: Store) -> bool:
    """Return whether another `weights_dir` may give a folder's finished videos other weights, such as fine-tuned ones.

    If weights were missing, the user has set it on our advice instead.
    """
    records = list(store.records_without_series())
    failures = [record.find_failure() for record in records]
    failures += [score.find_failure() for record in records for score in record.latest_scores.values()]
    if any(failure is not None and failure.cause == "missing weights" for failure in failures):
        return False
    stored = store.info().settings
    finished = {record.method for record in records if record.status == "ok"} & grid.methods.keys()
    sections = [(grid.methods[name], stored.get("methods", {}).get(name, {})) for name in finished]
    if any(cell.start_key for cell in grid.cells if cell.method in finished):
        sections.append((grid.first_chunk, stored.get("first_chunk", {})))
    for current, earlier in sections:
        folders = {str(section.get("weights_dir", "")) for section in (current, earlier)}
        # `has_moved_with_project` compares absolute paths.
        if len(folders) > 1 and not all(PurePath(folder).is_absolute() for folder in folders):
            return True
    return False


def _describe_samples(run: Grid | RunInfo) -> tuple[object, Sequence[int]]:
    return [prompt.identity for prompt in run.prompts], run.seeds


def _has_same_keys(grid: Grid, method: str, info: RunInfo) -> bool:
    stored = {key for video_set in list_video_sets(info) if video_set.method == method for key in video_set.keys}
    return all(cell.key in stored for cell in grid.cells if cell.method == method)


def _has_same_settings(grid: Grid, method: str, info: RunInfo) -> bool:
    """Return whether a method has the stored settings. Its code may have changed, which the folder's name ignores."""
    settings = {"methods": grid.methods, "first_chunk": grid.first_chunk, "run": info.settings.get("run", {})}
    current, stored = (without_limits(select_video_settings(own, method)) for own in (settings, info.settings))
    stored = restore_hidden(stored, known=current)
    has_same_format = msgspec.to_builtins(grid.profile.video) == info.settings.get("video")
    # The values of `env` are not stored.
    return has_same_format and not current.get("env") and content_key(current) == content_key(stored)


def _count_finished_videos(store: Store) -> int:
    return sum(record.status == "ok" for record in store.records_without_series())
