"""Score the new models like those of the joined table, and find the metrics whose scores would still differ.

The table's settings are taken over unless they could name a file. Only the user may name weights that we have neither
bundled nor published.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import replace
from statistics import mode

from bench._system.console import escape_text, join_words
from bench._system.grouping import list_strings
from bench._system.portability import quote_argument
from bench.config.catalog import Catalog
from bench.config.degradation_default import VARIANT_METRICS
from bench.config.importing.file_versions import has_same_content
from bench.config.plugin import Plugin, find_section
from bench.config.profile import load_profile, merge_overrides
from bench.config.profile_sections import Settings, as_section
from bench.config.settings import WEIGHT_SETTINGS, matches_settings, resolve_settings, score_settings, shared_settings
from bench.errors import ConfigError
from bench.identity.comparison import Fingerprints, is_checkpoint, list_differences, without_local_paths
from bench.identity.current_files import CurrentIdentity
from bench.identity.plugin_files import read_versions
from bench.planning.grid import Grid
from bench.planning.joining.joined_table import Table
from bench.planning.readiness import missing_weights
from bench.planning.run_options import RunOptions
from bench.store.records import StoredScore
from generators.weights.entries import weights_table
from metrics.api import MetricInfo
from metrics.features.hub_models import PINNED_REVISIONS
from metrics.registry import BUILT_IN, GROUPS
from metrics.stability.variants import LABELS, variant_of

FILE_SETTINGS = (*WEIGHT_SETTINGS, "reference")
"""The endings of the names of a built-in metric's settings that may be paths."""

TOY_WEIGHTS = re.compile(r"mini:\w+(/\w+)*")
HUB_WEIGHTS = re.compile(r"hub:(?P<repository>[\w.-]+/[\w.-]+)(@\w+)?(/(?P<file>.+))?")


def select_safe_settings(table: Table, metric: str) -> Settings:
    """Return the table's settings for a metric, without its device and without any text that may name a file."""
    section = dict(table.find_section("metrics", metric) or {})
    if metric in VARIANT_METRICS:  # The setting may be the folder into which its authors fetched our weights.
        variants = [score.parts.get("variant") for score in _list_scores(table, metric)]
        if known := [variant for variant in variants if variant in LABELS]:
            section["model"] = mode(known)
    is_built_in = metric in BUILT_IN and all(info.is_built_in for info in table.info.metrics if info.name == metric)
    return {
        name: value
        for name, value in section.items()
        if name != "device" and all(is_built_in and is_safe_setting(name, text) for text in list_strings(value))
    }


def is_safe_setting(setting: str, text: str) -> bool:
    """Return whether a built-in metric's setting is a plain option, or names our bundled or published weights."""
    if not setting.endswith(FILE_SETTINGS):
        return re.fullmatch(r"[\w-]*", text) is not None
    if match := HUB_WEIGHTS.fullmatch(text):
        published: set[tuple[str, str | None]] = {(repository, None) for repository in PINNED_REVISIONS}
        published |= {(entry.repository, file) for entry in weights_table() for file in (None, *entry.files)}
        return (match["repository"], match["file"]) in published
    names = {name for entry in weights_table() if "/" in entry.known_as for name in entry.known_as.split("/")}
    is_model_name = setting.endswith(("model", "pretrained")) and text in (*names, *LABELS)
    return text == "" or is_model_name or TOY_WEIGHTS.fullmatch(text) is not None


def take_table_metrics(table: Table, options: RunOptions, catalog: Catalog) -> dict[str, object]:
    """Return the overrides that select and configure the table's metrics.

    Raises:
        ConfigError: A selected metric needs a plugin or weights that the user has not passed.
    """
    given = merge_overrides(options.overrides)
    profile = load_profile(options.profile, given)
    overrides: dict[str, object] = {}
    names = options.metrics or (profile.run.metrics if "run.metrics" in given else None)
    if names is None:
        overrides["run.metrics"] = names = _list_table_metrics(table, catalog)
    selected = catalog.choose_metrics(names)
    sets_variant = any(f"metrics.{metric}.model" in given for metric in VARIANT_METRICS)
    for metric in (metric for metric in selected if _list_scores(table, metric)):
        plugin = catalog.metrics[metric]
        section = as_section(find_section(plugin, profile))
        own = resolve_settings(plugin.cls, section, shared_settings(profile.run), f"metrics.{metric}")
        safe = select_safe_settings(table, metric)
        for name, value in (table.find_section("metrics", metric) or {}).items():
            key = f"metrics.{metric}.{name}"
            is_variant = metric in VARIANT_METRICS and name == "model"
            if name not in own or name == "device" or value is None or (is_variant and sets_variant):
                continue
            if name in safe and (plugin.is_built_in or not any(list_strings(value))):
                overrides[key] = safe[name]
            elif name not in section.own and list(list_strings(value)) != list(list_strings(own[name])):
                raise ConfigError(
                    f"{table.label} was scored with {escape_text(f'{key} = {value!r}')}, and a table may not choose "
                    f"the files that are loaded. Pass --set {key}=VALUE with your own copy of the weights, or with "
                    f"that value if it names no file. {_advise_leaving_out([metric], selected)}"
                )
    return overrides


def _list_table_metrics(table: Table, catalog: Catalog) -> list[str]:
    """Return the metrics that were scored on the table's videos, apart from those that need its reference videos."""
    scored = [
        metric
        for metric in table.info.metrics
        if table.find_section("metrics", metric.name) is not None  # Derived and imported columns have no settings.
        and not metric.needs_reference
        and _list_scores(table, metric.name)
    ]
    usable = [metric.name for metric in scored if _is_available(metric, catalog)]
    if plugins := [
        escape_text(metric.name) for metric in scored if not metric.is_built_in and metric.name not in usable
    ]:
        raise ConfigError(
            f"{table.label} has scores of {join_words(plugins)} from a plugin, and a table brings no code. Get the "
            f"plugin from its authors, and pass --plugin FILE.py. {_advise_leaving_out(plugins, usable)}"
        )
    return usable


def _is_available(metric: MetricInfo, catalog: Catalog) -> bool:
    return metric.name in catalog.metrics and (metric.is_built_in or not catalog.metrics[metric.name].is_built_in)


def _advise_leaving_out(names: list[str], selected: list[str]) -> str:
    others = ",".join(name for name in selected if name not in names) or "METRICS"
    return f"To join without {join_words(names)}, pass --metrics {quote_argument(others)}"


def _list_scores(table: Table, metric: str) -> list[StoredScore]:
    scores = (record.scores.get(metric) for record in table.records)
    return [score for score in scores if score is not None and score.status == "ok"]


def check_table_metrics(table: Table, grid: Grid, catalog: Catalog) -> tuple[Table, list[str]]:
    """Compare the planned scores with the table's. Return the table and a note for each metric that differs.

    Equivalent scores of the table get the command's profile, and its paths of the same weights.

    Raises:
        ConfigError: One of Table 1's metrics differs from most of the table's scores.
    """
    notes = []
    planned = {name: _PlannedScore(catalog.metrics[name], grid) for name in grid.metrics}
    for name, planned_score in planned.items():
        findings = Counter(planned_score.describe_differences(score) for score in _list_scores(table, name))
        if not findings or 2 * findings[""] >= findings.total():
            continue
        del findings[""]
        ((differences, _),) = findings.most_common(1)
        problem = f"{table.label} has {name} with {escape_text(differences)}"
        if name in GROUPS["table1"] and grid.methods:
            raise ConfigError(
                f"{problem}, so the new rows could not be compared. Use the table's settings and weights, and its "
                f"release ({escape_text(table.info.release or 'unknown')}). "
                f"{_advise_leaving_out([name], list(grid.metrics))}"
            )
        notes.append(f"{problem}, so the new rows are not compared with its rows in {name}")
    records = []
    for record in table.records:
        adopted = {name: planned[name].adopt(score) for name, score in record.scores.items() if name in planned}
        records.append(replace(record, scores={**record.scores, **adopted}))
    return replace(table, records=tuple(records)), notes


def read_own_fingerprints(identity: CurrentIdentity) -> Fingerprints:
    """Return the fingerprints of the files that the user's own code and settings name, as a bundle would have them."""
    versions = read_versions(identity.files)
    fingerprints = {name: versions[path].fingerprint for name, path in identity.files.items() if path in versions}
    return without_local_paths(identity.tag_unwatched(fingerprints))


class _PlannedScore:
    """The version, settings and files with which a command computes a metric."""

    def __init__(self, plugin: Plugin[MetricInfo], grid: Grid) -> None:
        self._info = plugin.info
        self._profile = grid.profile.name
        settings, weights_dir = grid.metrics[plugin.info.name], grid.profile.run.weights_dir
        self._settings = score_settings(plugin, settings)
        # Some settings depend on the weights. They are compared after the download, which the plan asks for.
        self._has_weights = not any(missing_weights(plugin.info.name, settings, weights_dir))
        identity = CurrentIdentity(plugin.cls, settings, grid.profile.run)
        self._fingerprints = read_own_fingerprints(identity)
        self._paths = {name: text for name, text in self._settings.items() if str(text) in identity.files}

    def describe_differences(self, score: StoredScore) -> str:
        """Return how a stored score was computed differently, or "" if it was not."""
        if score.version != self._info.version:
            return f"version {score.version} instead of {self._info.version}"
        if files := list_differences(self._fingerprints, score.fingerprints):
            return f"another version of {join_words(files)}"
        stored = self._with_own_paths(score)
        if not self._has_weights or matches_settings(stored, self._settings):
            return ""
        return join_words(list(_describe_settings(stored, self._settings)))

    def adopt(self, score: StoredScore) -> StoredScore:
        """Return a stored score as this command would store it, if both compute it in the same way."""
        if score.status != "ok" or not self._has_weights or self.describe_differences(score):
            return score
        return replace(score, settings=self._with_own_paths(score), profile=self._profile)

    def _with_own_paths(self, score: StoredScore) -> Mapping[str, object]:
        """Return a score's settings with this machine's paths, if these lead to the same weights."""
        if self._info.is_built_in and self._info.name in VARIANT_METRICS:
            model = self._settings["model"]
            return (
                {**score.settings, "model": model}
                if variant_of(model) == score.parts.get("variant")
                else score.settings
            )
        checkpoints = [own for name, own in self._fingerprints.items() if is_checkpoint(name)]
        stored = score.fingerprints.values()
        is_same = checkpoints and all(any(has_same_content(own, other) for other in stored) for own in checkpoints)
        return {**score.settings, **self._paths} if is_same else score.settings


def _describe_settings(stored: Settings, own: Settings) -> Iterator[str]:
    for name in sorted(stored.keys() | own.keys()):
        theirs, ours = ({name: settings[name]} if name in settings else {} for settings in (stored, own))
        if not matches_settings(theirs, ours):
            yield f"{name} = {stored.get(name)!r} instead of {own.get(name)!r}"
