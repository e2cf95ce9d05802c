"""Load the methods and metrics that a report needs to read stored series."""

from collections.abc import Iterable, Sequence
from pathlib import Path, PurePath

from bench._system.console import escape_text, join_words
from bench._system.portability import chain_commands, join_arguments
from bench.analysis.records.sources import Sources
from bench.analysis.titles import display_title
from bench.config.catalog import Catalog, add_plugin_file, find_plugins
from bench.config.plugin import is_from_plugin_file
from bench.config.plugin_trust import is_trusted_plugin
from bench.errors import PluginError
from bench.store.bundles import LISTING_FILE
from bench.store.run_info import RunInfo
from generators.paths import is_file
from metrics.api import MetricInfo
from metrics.cards import load_cards


def load_report_catalog(info: RunInfo, named: Sequence[str]) -> tuple[Catalog, tuple[str, ...]]:
    """Load the methods and metrics for a report, and return them with notes on the curves that it lacks.

    A plugin file listed in run.json is untrusted. It is imported only if this user has passed it to a command before.

    Raises:
        PluginError: A named file does not exist.
    """
    if missing := [file for file in named if not is_file(Path(file))]:
        raise PluginError(f"plugin {missing[0]}: no such file; check the path")
    given_names = {PurePath(file).name for file in named}
    others = [file for file in info.plugins if PurePath(file).name not in given_names]
    trusted = [file for file in others if is_trusted_plugin(file)]
    catalog, errors = load_usable_plugins([*named, *trusted])
    plugin_metrics = [metric for metric in info.metrics if _may_need_plugin_file(metric, info)]
    absent = [display_title(metric) for metric in plugin_metrics if not _is_available(metric, catalog)]
    if not absent:
        skipped = (errors[file] for file in named if file in errors)
        return catalog, tuple(f"A file that no curve needs was skipped: {error}." for error in skipped)
    reasons = [f"{error}." for error in errors.values()]
    if untrusted := [PurePath(file).name for file in others if file not in trusted]:
        reasons.append(
            "plugin files listed in run.json are not imported automatically. "
            f"If you trust {join_words(untrusted, 'or')}, pass it with --plugin."
        )
    return catalog, tuple(f"No curves for {join_words(absent)}: {reason}" for reason in reasons)


def load_usable_plugins(files: Iterable[str]) -> tuple[Catalog, dict[str, PluginError]]:
    """Return a catalog with the plugin files that can be loaded, and the error of each other file.

    Stored scores need no plugin, so a broken file costs only the curves of its own metrics.
    """
    catalog = find_plugins()
    errors = {}
    for file in dict.fromkeys(files):
        try:
            catalog = add_plugin_file(catalog, file)
        except PluginError as error:
            errors[file] = error
    return catalog, errors


def describe_changed_directions(sources: Sources, catalog: Catalog) -> list[str]:
    """Return a note on each plugin metric whose `better` differs from the stored one, which the report keeps."""
    notes = []
    for stored in sources.info.metrics:
        plugin = catalog.metrics.get(stored.name)
        if plugin is None or plugin.is_built_in or plugin.info.better == stored.better:
            continue
        options = ["--metrics", stored.name]
        if is_from_plugin_file(plugin.info):
            options += ["--plugin", plugin.origin]
        commands = []
        for store in sources.stores:
            if any(metric.name == stored.name for metric in store.info().metrics):
                folder = "FOLDER" if is_file(store.path / LISTING_FILE) else str(store)  # A bundle cannot be scored.
                commands.append(f"python -m bench score {join_arguments([*options, '--out', folder])}")
        notes.append(
            f'{stored.name} now declares better="{plugin.info.better}", but this report uses the stored '
            f'better="{stored.better}". To update it, run {escape_text(chain_commands(commands))}'
        )
    return notes


def _may_need_plugin_file(metric: MetricInfo, info: RunInfo) -> bool:
    """Return whether a metric may come from a plugin file. A run that names no release has no hash that shows it."""
    if is_from_plugin_file(metric):
        return True
    return not info.release and metric.name not in load_cards()


def _is_available(metric: MetricInfo, catalog: Catalog) -> bool:
    """Return whether a catalog has a metric of a run. A built-in metric does not replace a plugin of the same name."""
    plugin = catalog.metrics.get(metric.name)
    if plugin is None:
        return False
    return is_from_plugin_file(plugin.info) or not is_from_plugin_file(metric)
