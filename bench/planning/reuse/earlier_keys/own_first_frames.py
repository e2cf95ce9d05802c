"""Up to 0.15.0, the toy FreeNoise generated its own first frames. The toy profiles now continue the shared first chunk.

A results folder with such videos stays in the earlier mode, also for further prompts, so that no row mixes both modes.
"""

from dataclasses import replace

from bench._system.console import count_noun, escape_text
from bench._system.portability import join_arguments
from bench.config.catalog import Catalog
from bench.config.plugin import Plugin
from bench.config.profile_sections import Settings, as_section
from bench.planning.grid import Grid, identify_generator, resolve_start_settings, with_keys
from bench.store.migrations.releases import predates
from bench.store.run_info import list_video_sets
from bench.store.store import Store
from generators.api import MethodInfo

RELEASE = (0, 16)
SETTING = "shared_start"


def revert_shared_start(grid: Grid, catalog: Catalog, method: str) -> Settings:
    """Return a method's settings with the earlier default of the toy profiles. A value that the user chose stays."""
    settings = grid.methods[method]
    plugin = catalog.methods[method]
    if plugin.root.is_built_in and settings.get(SETTING) == "continue" and not _is_chosen_by_user(grid, plugin):
        return {**settings, SETTING: "none"}
    return settings


def _is_chosen_by_user(grid: Grid, plugin: Plugin[MethodInfo]) -> bool:
    if SETTING in as_section(grid.profile.methods.get(plugin.info.name, {})).own:
        return True
    return plugin.parent is not None and _is_chosen_by_user(grid, plugin.parent)


def keep_own_first_frames(grid: Grid, catalog: Catalog, store: Store) -> tuple[Grid, Catalog, list[str]]:
    """Return the grid and the catalog in the mode of a folder's videos from earlier releases, and notes on them."""
    notes = []
    for method, settings in grid.methods.items():
        earlier = revert_shared_start(grid, catalog, method)
        if earlier == settings or grid.redo == "all":
            continue
        if count := _count_earlier_videos(store, method):
            grid, catalog = _plan_without_first_chunk(grid, catalog, method, earlier)
            options = join_arguments(["--set", f"methods.{method}.{SETTING}=continue", "--out", str(store)])
            note = (
                f"keeping {count_noun(count, 'video')} of {grid.titles[method]} from an earlier release, "
                "whose default did not continue the shared first chunk. To use the current default, repeat this "
                f"command with {options}"
            )
            notes.append(escape_text(note))
    return grid, catalog, notes


def _count_earlier_videos(store: Store, method: str) -> int:
    """Return the number of a method's finished videos from earlier releases, or 0 if its mode has been changed."""
    info = store.info_or_none()
    if info is None:
        return 0
    video_sets = [video_set for video_set in list_video_sets(info) if video_set.method == method]
    if not video_sets or video_sets[-1].settings.get(SETTING) == "continue":
        return 0
    records = [*store.records_without_series(), *store.list_earlier_records(info)]
    finished = [record for record in records if record.method == method and record.status == "ok"]
    return sum(predates(record.release, RELEASE) for record in finished)


def _plan_without_first_chunk(grid: Grid, catalog: Catalog, method: str, settings: Settings) -> tuple[Grid, Catalog]:
    info = replace(catalog.methods[method].info, continues_start=False)
    plugin = replace(catalog.methods[method], info=info)
    grid = replace(
        grid,
        methods={**grid.methods, method: settings},
        sources={**grid.sources, method: replace(grid.sources[method], info=info)},
        cells=tuple(replace(cell, start_key="") if cell.method == method else cell for cell in grid.cells),
    )
    _, start = resolve_start_settings(catalog, grid.profile)
    grid = with_keys(grid, method, start, identify_generator(plugin, settings))
    return grid, replace(catalog, methods={**catalog.methods, method: plugin})
