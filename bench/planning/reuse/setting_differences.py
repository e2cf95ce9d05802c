"""Compare the settings of stored videos with the settings that a command plans for their method."""

from collections.abc import Iterator, Mapping

from bench.config.catalog import Catalog
from bench.config.plugin import find_section
from bench.config.profile_sections import Settings
from bench.config.settings import cache_key_settings, drop_added_defaults
from bench.config.typed_values import get_defaults
from bench.identity.keys import content_key
from bench.planning.grid import Grid
from bench.planning.reuse.moved_project import restore_stored_paths
from bench.store.run_info import VideoSet, select_video_settings
from bench.store.store import Store


def list_setting_differences(grid: Grid, catalog: Catalog, store: Store, video_set: VideoSet) -> list[str]:
    """Describe the settings of stored videos that the command changes or drops."""
    method = video_set.method
    plugin = catalog.methods[method]
    sections = {
        "methods": {method: {**grid.methods[method], **plugin.inherited_class}},
        "first_chunk": grid.first_chunk,
        "run": {"threads": grid.profile.run.threads},
    }
    planned = restore_stored_paths(select_video_settings(sections, method), grid, catalog, store, video_set)

    # The videos lack any setting that an edit has added. It differs only if the user has changed its default.
    chosen, defaults = find_section(plugin, grid.profile), get_defaults(plugin.cls)
    assumed = {name: defaults.get(name) if name in chosen else value for name, value in planned.items()}
    stored = cache_key_settings(drop_added_defaults(plugin.cls, {**assumed, **video_set.settings}))
    planned = cache_key_settings(drop_added_defaults(plugin.cls, planned))
    if not grid.needs_first_chunk(method):
        del planned["first_chunk"], stored["first_chunk"]
    return list(_describe_differences(stored, planned))


def _describe_differences(stored: Settings, planned: Settings, prefix: str = "") -> Iterator[str]:
    for name, value in stored.items():
        if name not in planned:
            yield f"{prefix}{name} = {value!r} (now removed)"
        elif name in ("first_chunk", "run") and not prefix and isinstance(value, Mapping):
            yield from _describe_differences(cache_key_settings(value), cache_key_settings(planned[name]), f"{name}.")
        elif content_key({name: value}) != content_key({name: planned[name]}):
            yield f"{prefix}{name} = {value!r} (now {planned[name]!r})"
