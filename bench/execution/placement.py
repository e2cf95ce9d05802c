"""Decide which process runs each method, and which one scores.

| Code | Process |
|---|---|
| A user's method, including a diffusers pipeline | Its own; see `bench.execution.method_process` |
| Built-in methods, and the adapter of an external program | The worker's |
| Metrics | The worker's, which imports only those plugin files that define a selected metric |

The *caller* is the process that plans the run: the command line, or a user's script that calls the Python API. The
serial executor's worker normally runs in the caller. Two facts complicate this:

- The caller imports every plugin to read its settings, and an import may already patch a library. The serial worker
  then moves to another process.
- A new process lacks the values that a script has set. A plugin therefore stays in the caller if it is the only user
  method of a serial API call, or if it uses the script's modules (`Identity.uses_program_state`).

The script's modules are those that both the method and the script import: the user's own, or installed libraries other
than the standard library and the benchmark's dependencies. A method is the only one if the call selects no other user
method, and no other plugin file or module in `baselines/` defines one. A method in the caller sees all of the script's
values. For any other method, a warning names the libraries that it shares with the script.
"""

from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.importing.scopes import get_scope, list_plugin_folders
from bench.identity.lost_values import Plugins, warn_about_lost_values
from bench.identity.plugin_files import Identity
from bench.planning.grid import Grid, Placement


def place_plugins(grid: Grid, catalog: Catalog, *, is_command_line: bool) -> Placement:
    """Return the placement of a grid's methods and metrics, and warn about values that cannot reach them."""
    needs_supervision = is_command_line and _needs_supervision(grid)
    if not grid.generates_videos and not needs_supervision:
        return Placement()
    is_serial = grid.profile.run.executor == "serial"
    is_serial_api_call = is_serial and not is_command_line
    methods, metrics = _identify_user_plugins(grid, catalog)

    # A user's method gets its own process, unless the caller keeps it.
    uses_caller_state = _select_with_caller_state(methods, is_serial_api_call) if is_serial else frozenset()
    in_caller = uses_caller_state
    if is_serial_api_call and _is_only_user_method(methods, catalog):
        in_caller = frozenset(methods)
    own_process = frozenset(name for name, source in grid.sources.items() if source.owner == "user") - in_caller
    if is_serial_api_call:
        own_process -= {FIRST_CHUNK}  # It shares the worker, like the built-in model that it replaces.

    # The worker runs everything else. It can leave the caller only if none of that needs the caller.
    worker_origins = {catalog.metrics[name].origin for name in grid.metrics}
    worker_origins |= {catalog.methods[name].origin for name in in_caller}
    caller_may_be_patched = bool(_list_imported_origins(catalog) - worker_origins)
    needs_caller = in_caller or _select_with_caller_state(metrics, is_serial_api_call)
    avoids_caller = not needs_caller and (caller_may_be_patched or needs_supervision)

    warn_about_lost_values(
        methods, metrics, own_process, is_serial_api_call=is_serial_api_call, avoids_caller=avoids_caller
    )
    return Placement(
        own_process=own_process,
        uses_caller_state=uses_caller_state,
        retried_in_own_process=in_caller - uses_caller_state,
        hidden_plugins=frozenset(grid.plugins) - worker_origins,
        plugin_folders=tuple(list_plugin_folders()),
        avoids_caller=avoids_caller,
    )


def _needs_supervision(grid: Grid) -> bool:
    """Return whether a command must be able to end or replace its worker."""
    if grid.profile.run.timeout > 0:  # Only another process can end a hang in C code.
        return True
    if grid.generates_videos and grid.profile.run.device == "cuda":  # Only a new process can generate on another GPU.
        return True
    return _has_large_built_in_model(grid)  # The command must outlive a model that the system kills.


def _identify_user_plugins(grid: Grid, catalog: Catalog) -> tuple[Plugins, Plugins]:
    """Return the user's methods and the user's metrics."""
    methods = [name for name in grid.methods if name in grid.sources and grid.sources[name].owner == "user"]
    metrics = [name for name in grid.metrics if not catalog.metrics[name].is_built_in]
    return (
        {name: Identity(catalog.methods[name].cls, grid.methods[name]) for name in methods},
        {name: Identity(catalog.metrics[name].cls, grid.metrics[name]) for name in metrics},
    )


def _select_with_caller_state(plugins: Plugins, is_serial_api_call: bool) -> frozenset[str]:
    """Return the plugins that may read values which only the caller has."""
    return frozenset(
        name for name, plugin in plugins.items() if plugin.uses_program_state(libraries=is_serial_api_call)
    )


def _is_only_user_method(methods: Plugins, catalog: Catalog) -> bool:
    """Return whether there is one method, and this process has imported no other method's file."""
    return len(methods) == 1 and _list_imported_origins(catalog) <= {catalog.methods[name].origin for name in methods}


def _list_imported_origins(catalog: Catalog) -> set[str]:
    """Return the files and packages with user's methods that this process has imported for the catalog."""
    return {plugin.origin for plugin in catalog.methods.values() if get_scope(plugin.cls) is not None}


def _has_large_built_in_model(grid: Grid) -> bool:
    """Return whether a built-in model loads pretrained weights."""
    sections = {} if grid.keeps_methods_loaded else {FIRST_CHUNK: grid.first_chunk, **grid.methods}
    return any(
        settings.get("weights") and not str(settings["weights"]).startswith("mini:")
        for name, settings in sections.items()
        if name in grid.sources and grid.sources[name].owner == "benchmark"
    )
