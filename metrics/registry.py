"""Lookup of built-in and installed metrics by name. Built-in metrics are registered in `metrics/cards`."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, lru_cache
from importlib import import_module
from importlib.metadata import EntryPoint, EntryPoints, distributions, entry_points
from itertools import groupby
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

from metrics.api import Metric, MetricInfo
from metrics.cards import load_cards
from metrics.errors import SettingError, WeightsError
from metrics.names import find_names, list_metric_titles
from metrics.runtime.standard_input import withhold_stdin

if TYPE_CHECKING:
    from metrics.decoding import ColorConversion

DEFAULT_METRICS = ("mawe", "scuts")
"""The metrics that `metrics.score` computes by default."""


METRIC_ENTRY_POINT_GROUP = "bench.metrics"
"""The entry point group in which other packages register metrics. See docs/guides/add-a-metric.md."""

PROFILE_ENTRY_POINT_GROUP = "bench.profiles"
"""The entry point group through which `bench` provides the metric settings of its profiles.

Each entry is a function of `(profile, names)` that returns metrics by name, or all of the profile's metrics if `names`
is empty. A `WeightsError` takes the place of each metric whose weights are missing.
"""

BUILT_IN: Mapping[str, str] = MappingProxyType(
    {name: card.class_path for name, card in sorted(load_cards().items()) if card.class_path}
)
"""The built-in metrics as "module:Class" by name, read from their cards. Class defaults are the published settings.

They are not entry points, so they are also found when the package is on the path without being installed."""

FAILURE_GROUP = "time_to_failure"
"""A metric without a class. Its name selects the metrics from whose scores `metrics.failures` derives it."""

GROUPS: Mapping[str, tuple[str, ...]] = MappingProxyType(
    {
        "table1": ("mawe", "scuts", "clip"),
        FAILURE_GROUP: ("degradation", "stillness", "exposure", "collapse"),
        "drift": ("exposure", "collapse", "repetition"),
        "fidelity": ("psnr", "ssim", "lpips"),
        "vbench": (
            "subject_consistency",
            "background_consistency",
            "flickering",
            "motion_smoothness",
            "dynamic_degree",
            "aesthetic_quality",
            "imaging_quality",
        ),
        "vbench-long": ("subject_consistency_long", "background_consistency_long"),
    }
)
"""Named groups of metrics that can be selected together."""

RESERVED_METRICS = frozenset({"clip", "mawe", "scuts", "seams", "stillness"})
"""The reserved names. Other built-in names are not reserved, because a plugin may already use them."""


def find_entry_points(group: str) -> EntryPoints:
    """Return the entry points that installed packages register in `group`.

    Reading the metadata of all packages is slow. It is repeated only if a folder with packages has changed.
    """
    folders = [(folder, _read_modification_time(folder)) for folder in sys.path]
    package_folders = tuple((folder, modified) for folder, modified in folders if _has_packages(folder, modified))
    select_entry_points = _scan_entry_points(package_folders)
    return select_entry_points(group)


@lru_cache(maxsize=256)
def _has_packages(folder: str, modification_time: int) -> bool:
    """Return whether packages are installed in a folder. `modification_time` is only the cache key.

    Only such folders can change the entry points. The working directory, for example, changes with every result.
    """
    return any(distributions(path=[folder]))


@lru_cache(maxsize=1)
def _scan_entry_points(folders: tuple[tuple[str, int], ...]) -> Callable[[str], EntryPoints]:
    """Read the metadata of all packages, and return a function that selects a group of their entry points.

    `folders` is only the cache key: installing a package changes its folder.
    """
    installed = entry_points()
    return cache(lambda group: installed.select(group=group))


def _read_modification_time(folder: str) -> int:
    return Path(folder).stat().st_mtime_ns if os.access(folder or ".", os.F_OK) else 0


def metric_entry_points() -> dict[str, EntryPoint]:
    """Return the entry point of every built-in and installed metric by name.

    An installed metric takes precedence over a built-in one of the same name, except for `RESERVED_METRICS`.
    """
    installed = {entry.name: entry for entry in find_entry_points(METRIC_ENTRY_POINT_GROUP)}
    built_in = {name: EntryPoint(name, target, METRIC_ENTRY_POINT_GROUP) for name, target in BUILT_IN.items()}
    overrides = {name: entry for name, entry in installed.items() if name not in RESERVED_METRICS}
    return installed | built_in | overrides


def resolve_metrics(
    metrics: str | Metric | Sequence[str | Metric] | None, profile: str = ""
) -> dict[str, Metric | WeightsError]:
    """Return metric objects by name. A `WeightsError` replaces each metric whose weights are known to be missing.

    Args:
        metrics: Metric names or titles, names of `GROUPS` or metric objects, or one comma-separated string. None or
            "" selects the profile's metrics, or `DEFAULT_METRICS` without a profile.
        profile: The profile that configures the metrics given by name. If empty, they use their class defaults.
    """
    if isinstance(metrics, str):
        metrics = [name.strip() for name in metrics.split(",") if name.strip()] or None
    if metrics is None:
        return _load_profile_metrics(profile, ()) if profile else resolve_metrics(DEFAULT_METRICS)
    if not isinstance(metrics, Iterable):
        metrics = [metrics]
    metrics = _replace_titles(list(metrics))
    requested = _expand_groups(metrics)
    names = [metric for metric in requested if isinstance(metric, str)]
    given = {metric.info.name: metric for metric in requested if not isinstance(metric, str)}

    configured = _load_profile_metrics(profile, names) if profile and names else {}
    if FAILURE_GROUP in metrics and _is_group(FAILURE_GROUP):
        configured |= {name: metric for name, metric in _load_failure_inputs(profile).items() if name in names}

    order = [_get_name(metric) for metric in requested]
    _reject_duplicates(order)
    _reject_duplicates([*configured, *given])  # A profile may turn a name into several metrics.
    resolved = {**configured, **given}
    if profile:
        return resolved
    return {name: resolved[name] if name in resolved else _create_metric(name) for name in order}


def _replace_titles(metrics: Sequence[str | Metric]) -> list[str | Metric]:
    """Replace each title with its metric's name. Only a title makes it necessary to import all metrics."""
    entries = metric_entry_points()
    if all(metric in entries or metric in GROUPS for metric in metrics if isinstance(metric, str)):
        return list(metrics)
    titles = list_metric_titles(filter(None, map(_load_info, entries.values())))
    titles.append((FAILURE_GROUP, load_cards()[FAILURE_GROUP].display_title))
    replaced: list[str | Metric] = []
    for is_text, items in groupby(metrics, lambda metric: isinstance(metric, str)):
        if is_text:
            replaced += find_names(list(map(str, items)), titles, exact={*entries, *GROUPS}, error=SettingError)
        else:
            replaced += items
    return replaced


@withhold_stdin()
def _load_info(entry: EntryPoint) -> MetricInfo | None:
    """Return the description of a metric, or None if it is broken. `_create_metric` explains why if it is requested."""
    try:
        info = getattr(entry.load(), "info", None)
    except Exception:  # noqa: BLE001 - A broken plugin must not affect the other metrics.
        return None
    return info if isinstance(info, MetricInfo) else None


def _get_name(metric: str | Metric) -> str:
    return metric if isinstance(metric, str) else metric.info.name


def _is_group(name: str) -> bool:
    """Return whether a name selects a group. An installed metric of the same name takes precedence."""
    return name in GROUPS and name not in metric_entry_points()


def _reject_duplicates(names: Sequence[str]) -> None:
    for name in names:
        if names.count(name) > 1:
            raise SettingError(f"two metrics are named {name!r}: score them in separate calls")


def _load_failure_inputs(profile: str) -> dict[str, Metric | WeightsError]:
    """Create the inputs of the time to failure as the command `score` does, which uses DINOv2 once it is fetched."""
    if not profile and not find_entry_points(PROFILE_ENTRY_POINT_GROUP):
        return {}
    return _load_profile_metrics(profile or "paper", [FAILURE_GROUP])


def _find_source(name: str) -> str:
    """Return the `scored_with` of a built-in metric, or "". An installed metric of the same name has none."""
    card = load_cards().get(name)
    return (
        card.scored_with if card and card.scored_with and metric_entry_points()[name].value == card.class_path else ""
    )


def _expand_groups(metrics: Sequence[str | Metric]) -> list[str | Metric]:
    """Replace the name of a group with its metrics, and a metric with its `scored_with`, unless they are listed."""
    listed = {_get_name(metric) for metric in metrics}
    expanded: list[str | Metric] = []
    for metric in metrics:
        if isinstance(metric, str) and _is_group(metric):
            expanded += [name for name in GROUPS[metric] if name not in listed and name not in expanded]
        elif isinstance(metric, str) and (source := _find_source(metric)):
            expanded += [] if source in listed or source in expanded else [source]
        else:
            expanded.append(metric)
    return expanded


def find_profile_color_conversion(profile: str) -> ColorConversion:
    """Return the color conversion of a profile, or "exact" if `profile` is empty."""
    if not profile:
        return "exact"
    conversion: ColorConversion = import_module(_find_profile_provider(profile).module).read_color_conversion(profile)
    return conversion


def _find_profile_provider(profile: str) -> EntryPoint:
    entry = next(iter(find_entry_points(PROFILE_ENTRY_POINT_GROUP)), None)
    if entry is None:
        raise SettingError(f"no installed package provides the profile {profile!r}: install longvideo-bench with pip")
    return entry


def _load_profile_metrics(profile: str, names: Sequence[str]) -> dict[str, Metric | WeightsError]:
    """Create metrics with the settings and weights of a profile. See `PROFILE_ENTRY_POINT_GROUP`."""
    metrics: dict[str, Metric | WeightsError] = _find_profile_provider(profile).load()(profile, names)
    return metrics


@withhold_stdin()
def _create_metric(name: str) -> Metric:
    entries = metric_entry_points()
    if name not in entries:
        raise SettingError(f"unknown metric {name!r}. Available: {', '.join(sorted(entries))}")
    entry = entries[name]
    try:
        cls: Any = entry.load()
    except (ImportError, AttributeError) as error:
        raise SettingError(f"the metric {name!r} ({entry.value}) cannot be imported: {error}") from error
    info = vars(cls).get("info") if isinstance(cls, type) else None
    if not isinstance(info, MetricInfo) or info.name != name:
        raise SettingError(f"the metric {name!r} ({entry.value}) must be a class with @metric(name={name!r})")
    instance: Metric = cls()
    return instance
