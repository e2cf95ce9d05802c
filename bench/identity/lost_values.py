"""Warn about values that cannot reach a method or a metric, because it runs in another process."""

from collections.abc import Collection, Iterator, Mapping

from bench._system.console import escape_text, join_words, log_message, pluralize
from bench.identity.plugin_files import Identity
from bench.identity.program_libraries import list_libraries_at_risk, select_program_libraries
from bench.identity.shared_variables import find_shared_variables

MAX_NAMED = 4
"""The number of plugins, libraries or variables that a warning names."""

Plugins = Mapping[str, Identity]


def warn_about_lost_values(
    methods: Plugins, metrics: Plugins, own_process: Collection[str], *, is_serial_api_call: bool, avoids_caller: bool
) -> None:
    """Log the warnings on the processes in which the user's methods and metrics run.

    Args:
        methods, metrics: The user's plugins by name.
        own_process: The methods that have a process of their own.
        is_serial_api_call: Whether a script runs the serial executor, and therefore expects to share its values.
        avoids_caller: Whether the metrics run outside that script.
    """
    outside = {name: method for name, method in methods.items() if name in own_process}
    inside = {name: method for name, method in methods.items() if name not in own_process}
    warnings = list(_describe_shared_variables(outside, metrics))
    if is_serial_api_call:
        warnings += _describe_lost_libraries({**outside, **metrics} if avoids_caller else outside)
        if len(methods) > 1:
            warnings += _describe_lost_isolation(inside)
    for warning in warnings:
        log_message(f"warning: {escape_text(warning)}")


def _describe_shared_variables(methods: Plugins, metrics: Plugins) -> Iterator[str]:
    for metric_name, metric in metrics.items():
        for method_name, method in methods.items():
            shared = find_shared_variables(method.class_name, method.code_files, metric.class_name, metric.code_files)
            for file, variables in shared.items():
                yield (
                    f"{file}: the metric {metric_name} does not see what the method {method_name} stores in "
                    f"{join_words(variables, most=MAX_NAMED)}, because the method runs in a process of its own. Pass "
                    'the values through a file, or call bench.run with executor="serial" and only this method'
                )


def _describe_lost_libraries(plugins: Plugins) -> Iterator[str]:
    """Yield a warning if plugins outside the program use libraries that the program may have configured."""
    at_risk = {name: list_libraries_at_risk(plugin.imported_packages) for name, plugin in plugins.items()}
    names = [name for name in plugins if at_risk[name]]
    if names:
        libraries = sorted(set().union(*at_risk.values()))
        yield (
            f"{join_words(names, most=MAX_NAMED)} {pluralize(len(names), 'runs', 'run')} outside this program, without "
            f"any values that it has set in {join_words(libraries, 'or', most=MAX_NAMED)}. Set such values in the "
            'plugin, or in a module of yours that both import. If there are none, pass executor="processes"'
        )


def _describe_lost_isolation(methods: Plugins) -> Iterator[str]:
    """Yield a warning if methods stay in the program only because of an installed library."""
    shared = {
        name: select_program_libraries(method.imported_packages)
        for name, method in methods.items()
        if not method.uses_program_state(libraries=False)
    }
    names = [name for name in shared if shared[name]]
    if names:
        libraries = sorted(set().union(*shared.values()))
        yield (
            f"{join_words(names, most=MAX_NAMED)} {pluralize(len(names), 'runs', 'run')} inside this program, to get "
            f"its values in {join_words(libraries, most=MAX_NAMED)}. If a method patches a library, that affects the "
            'other methods there and the metrics. To prevent this, pass executor="processes"'
        )
