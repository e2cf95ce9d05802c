"""Keep the videos that a results folder has generated from the table's first chunks before it joined the table.

Their keys hold the settings of the first-chunk model, where those of a joined video hold the table's ID.
"""

from collections.abc import Iterator
from dataclasses import replace

import msgspec

from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.profile import load_profile
from bench.errors import ConfigError
from bench.identity.keys import content_key
from bench.planning.grid import Grid, identify_generator, pin_settings, resolve_start_settings, with_keys
from bench.planning.joining.joined_table import TABLE_ID, Table
from bench.planning.reuse.stored_videos import adopt_stored_videos, with_start_settings
from bench.store.run_info import list_video_sets
from bench.store.store import Store


def keep_own_videos(table: Table, grid: Grid, catalog: Catalog, store: Store, profile: str) -> Grid:
    """Return the grid with the keys of those finished videos. `profile` names the command's profile."""
    info = store.info_or_none()
    if info is None:
        return grid
    stored = [*store.list_earlier_records(info), *store.records_without_series()]
    starts = {record.key: record.start for record in stored if record.status == "ok"}
    keys = {}
    for method in filter(grid.needs_first_chunk, grid.methods):
        for own_grid in _list_unjoined_grids(method, grid, catalog, store, profile):
            for cell in own_grid.cells:
                if starts.get(cell.key) == table.chunks[cell.prompt.text, cell.seed].digest:
                    keys[method, cell.prompt, cell.seed] = cell.key
    cells = (
        cell if cell.key in starts else replace(cell, key=keys.get((cell.method, cell.prompt, cell.seed), cell.key))
        for cell in grid.cells
    )
    return replace(grid, cells=tuple(cells))


def _list_unjoined_grids(method: str, grid: Grid, catalog: Catalog, store: Store, profile: str) -> Iterator[Grid]:
    """Yield a grid of one method for each first-chunk model that it has continued in the folder."""
    own_sets = [video_set for video_set in list_video_sets(store.info()) if video_set.method == method]
    stored = (settings for video_set in own_sets for settings in video_set.list_settings())
    unjoined = {
        content_key(settings[FIRST_CHUNK]): settings
        for settings in stored
        if settings.get(FIRST_CHUNK) and TABLE_ID not in settings[FIRST_CHUNK]
    }
    plugin = catalog.methods[method]
    made_by = identify_generator(plugin, pin_settings(plugin.cls, grid.methods[method]))
    for settings in unjoined.values():
        own_grid = replace(
            grid,
            profile=msgspec.structs.replace(grid.profile, first_chunk=load_profile(profile).first_chunk),
            methods={method: grid.methods[method]},
            cells=tuple(cell for cell in grid.cells if cell.method == method),
        )
        own_grid = with_start_settings(own_grid, settings, is_program=False)
        try:
            _, start = resolve_start_settings(catalog, own_grid.profile)
        except ConfigError:  # The stored settings belong to another class of first-chunk model than the profile's.
            continue
        yield adopt_stored_videos(with_keys(own_grid, method, start, made_by), catalog, store)[0]
