"""The plan of a `run` command before its results folder is opened, and the default name of that folder."""

from typing import NamedTuple

from bench.config.catalog import Catalog
from bench.config.profile import Profile
from bench.config.profile_sections import Settings
from bench.config.settings import drop_added_defaults
from bench.planning.grid import Grid, first_chunk_class, run_name
from bench.planning.reuse.earlier_keys.own_first_frames import revert_shared_start


class PlannedRun(NamedTuple):
    """The videos of a `run` command, before its results folder is known.

    Attributes:
        catalog: The available plugins, including the methods that the profile defines.
        profile: The profile, before a variant of `degradation` is chosen.
        notes: What the user should know about the plan.
    """

    grid: Grid
    catalog: Catalog
    profile: Profile
    notes: list[str]


def default_folder(grid: Grid, catalog: Catalog) -> str:
    """Return the results folder that a new run gets without `--out`."""
    methods, start = select_folder_settings(grid, catalog)
    return f"results/{run_name(grid, methods, start)}"


def select_folder_settings(grid: Grid, catalog: Catalog) -> tuple[dict[str, Settings], Settings]:
    """Return the settings of the methods and of the first chunk that determine the default folder's name."""
    # A user's methods in `baselines/` join the folder of the other methods, whose videos are therefore reused.
    registered = [name for name in grid.methods if not catalog.methods[name].is_discovered]
    methods: dict[str, Settings] = {
        name: drop_added_defaults(catalog.methods[name].cls, revert_shared_start(grid, catalog, name))
        for name in registered or grid.methods
    }
    return methods, drop_added_defaults(first_chunk_class(catalog, grid.profile), grid.first_chunk)
