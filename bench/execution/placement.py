"""Decide which process runs each method, and which one scores.

| Code | Process |
|---|---|
| A user's method, including a diffusers pipeline | Its own; see `bench.execution.method_process` |
| Built-in methods, and the adapter of an external program | The worker's |
| Metrics | The worker's, which imports only those plugin files that define a selected metric |

The command itself imports every plugin to read its settings, and an import may already patch a library. The serial
executor then starts its worker in another process, too. A new process lacks the values that a calling Python program
has set, so a plugin stays in the program if it is the call's only user method, or if `Identity.uses_program_state`.
"""

from __future__ import annotations

from bench.config.catalog import Catalog
from bench.config.importing.scopes import get_scope, list_plugin_folders
from bench.identity.lost_values import warn_about_lost_values
from bench.identity.plugin import Identity
from bench.planning.grid import FIRST_CHUNK, Grid, Placement


def place_plugins(grid: Grid, catalog: Catalog, *, is_command_line: bool) -> Placement:
    """Return the placement of a grid's methods and metrics, and warn about values that cannot reach them."""
    has_time_limit = is_command_line and grid.profile.run.timeout > 0  # Only another process can end a hang in C code.
    if not grid.sources and not has_time_limit:  # All videos are external.
        return Placement()
    is_serial = grid.profile.run.executor == "serial"
    is_in_program = is_serial and not is_command_line
    user_code = {name for name, source in grid.sources.items() if source.owner == "user"}
    if is_in_program:
        user_code.discard(FIRST_CHUNK)  # It shares the worker, like the built-in model that it replaces.
    user_methods = [name for name in grid.methods if name in user_code]
    methods = {name: Identity(catalog.methods[name].cls, grid.methods[name]) for name in user_methods}
    user_metrics = [name for name in grid.metrics if not catalog.metrics[name].is_built_in]
    metrics = {name: Identity(catalog.metrics[name].cls, grid.metrics[name]) for name in user_metrics}
    in_caller = _select_for_caller(methods, catalog, is_in_program) if is_serial else set()

    worker_origins = {catalog.metrics[name].origin for name in grid.metrics}
    worker_origins |= {catalog.methods[name].origin for name in in_caller}
    has_other_code = bool(_list_imported_origins(catalog) - worker_origins)
    # The command must outlive a model that the system kills, and only a new process can be given another GPU.
    needs_supervision = is_command_line and (grid.profile.run.device == "cuda" or _has_large_built_in_model(grid))
    needs_supervision |= has_time_limit
    needs_caller = in_caller or any(metric.uses_program_state(libraries=is_in_program) for metric in metrics.values())
    own_process = frozenset(user_code - in_caller)
    avoids_caller = not needs_caller and (has_other_code or needs_supervision)
    warn_about_lost_values(methods, metrics, own_process, is_in_program=is_in_program, avoids_caller=avoids_caller)
    uses_caller_state = {name for name in in_caller if methods[name].uses_program_state(libraries=is_in_program)}
    return Placement(
        own_process=own_process,
        uses_caller_state=frozenset(uses_caller_state),
        retried_apart=frozenset(in_caller - uses_caller_state),
        hidden_plugins=frozenset(grid.plugins) - worker_origins,
        plugin_folders=tuple(list_plugin_folders()),
        avoids_caller=avoids_caller,
    )


def _select_for_caller(methods: dict[str, Identity], catalog: Catalog, is_in_program: bool) -> set[str]:
    """Return the user's methods that the serial executor keeps in the calling process."""
    if len(methods) == 1 and is_in_program:
        (name,) = methods
        if _list_imported_origins(catalog) <= {catalog.methods[name].origin}:
            return {name}
    return {name for name, method in methods.items() if method.uses_program_state(libraries=is_in_program)}


def _list_imported_origins(catalog: Catalog) -> set[str]:
    """Return the files and packages with user's methods that this process has imported for the catalog."""
    return {plugin.origin for plugin in catalog.methods.values() if get_scope(plugin.cls) is not None}


def _has_large_built_in_model(grid: Grid) -> bool:
    """Return whether a built-in model loads pretrained weights."""
    sections = {} if grid.together else {FIRST_CHUNK: grid.first_chunk, **grid.methods}
    return any(
        settings.get("weights") and not str(settings["weights"]).startswith("mini:")
        for name, settings in sections.items()
        if name in grid.sources and grid.sources[name].owner == "benchmark"
    )
