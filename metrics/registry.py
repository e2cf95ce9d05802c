"""Finds metrics by name: those of this package, and those that other installed packages add."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from importlib.metadata import EntryPoint, EntryPoints, entry_points
from types import MappingProxyType
from typing import Any

from metrics.api import Metric, MetricInfo
from metrics.cards import load_cards
from metrics.errors import SettingError, WeightsError

__all__ = [
    "BUILT_IN",
    "DEFAULT_METRICS",
    "GROUPS",
    "METRIC_ENTRY_POINT_GROUP",
    "PROFILE_ENTRY_POINT_GROUP",
    "RESERVED_METRICS",
    "find_entry_points",
    "metric_entry_points",
    "resolve_metrics",
]

DEFAULT_METRICS = ("mawe", "scuts")
"""Metrics of `metrics.score` where none are named."""


METRIC_ENTRY_POINT_GROUP = "bench.metrics"
"""The entry-point group in which a package announces its metrics; see docs/adding-a-method.md."""

PROFILE_ENTRY_POINT_GROUP = "bench.profiles"
"""The entry-point group in which a package announces the settings that its profiles give to metrics.

Its entries are functions: `metrics_of(profile, names)` returns metrics by name, those of the profile if `names` is
empty, with a `WeightsError` in place of each that lacks its weights."""

BUILT_IN: Mapping[str, str] = MappingProxyType({name: card.class_path for name, card in sorted(load_cards().items())})
"""The built-in metrics as "module:Class" by name, read from `cards.toml`. Class defaults are the published settings.

They are not entry points, so they are also found when the package is on the path without being installed."""

GROUPS: Mapping[str, tuple[str, ...]] = MappingProxyType(
    {
        "table1": ("mawe", "scuts", "clip"),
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
"""Metrics that are chosen together, by the name of the group."""

RESERVED_METRICS = frozenset({"clip", "mawe", "scuts", "seams", "stillness"})
"""Names reserved since 0.1.0. Later built-in names are not reserved, because a plugin may already use them."""


def find_entry_points(group: str) -> EntryPoints:
    """Returns the entry points that the installed packages have in a group."""
    return entry_points(group=group)


def metric_entry_points() -> dict[str, EntryPoint]:
    """Returns where the class of every metric is, by name: those of this package and of installed ones.

    An installed metric takes precedence over a built-in one of the same name, except for `RESERVED_METRICS`.
    """
    installed = {entry.name: entry for entry in find_entry_points(METRIC_ENTRY_POINT_GROUP)}
    built_in = {name: EntryPoint(name, target, METRIC_ENTRY_POINT_GROUP) for name, target in BUILT_IN.items()}
    overrides = {
        name: entry
        for name, entry in installed.items()
        # Metadata left by an editable install of an earlier release may list our own metrics.
        if name not in RESERVED_METRICS and not entry.module.startswith("metrics.")
    }
    return installed | built_in | overrides


def resolve_metrics(metrics: Sequence[str | Metric] | None, profile: str = "") -> dict[str, Metric | WeightsError]:
    """Returns metrics by name, with an error in place of each that is known to lack its weights.

    Args:
        metrics: names, and metric objects; None for those of the profile, or for `DEFAULT_METRICS` without one.
        profile: gives the metrics that are named their settings; empty for those of their classes.
    """
    if metrics is None:
        return _load_profile_metrics(profile, ()) if profile else resolve_metrics(DEFAULT_METRICS)
    given = [metric if isinstance(metric, str) else metric.info.name for metric in metrics]
    own = {metric.info.name: metric for metric in metrics if not isinstance(metric, str)}
    names = [metric for metric in metrics if isinstance(metric, str)]
    found = _load_profile_metrics(profile, names) if profile and names else {}
    if twice := [name for name in given if given.count(name) > 1] + [name for name in found if name in own]:
        raise SettingError(f"two metrics are called {twice[0]!r}: score them in two calls")
    if profile:
        return {**found, **own}
    return {name: own[name] if name in own else _create_metric(name) for name in given}


def _load_profile_metrics(profile: str, names: Sequence[str]) -> dict[str, Metric | WeightsError]:
    """Returns metrics with the settings and weights of a profile; see `PROFILE_ENTRY_POINT_GROUP`."""
    found = next(iter(find_entry_points(PROFILE_ENTRY_POINT_GROUP)), None)
    if found is None:
        raise SettingError(f"no installed package knows the profile {profile!r}: install longvideo-bench with pip")
    chosen: dict[str, Metric | WeightsError] = found.load()(profile, names)
    return chosen


def _create_metric(name: str) -> Metric:
    known = metric_entry_points()
    if name not in known:
        raise SettingError(f"no metric is called {name!r}: choose from {', '.join(sorted(known))}")
    entry = known[name]
    try:
        cls: Any = entry.load()
    except (ImportError, AttributeError) as error:
        raise SettingError(f"the metric {name!r} ({entry.value}) cannot be imported: {error}") from error
    info = vars(cls).get("info") if isinstance(cls, type) else None
    if not isinstance(info, MetricInfo) or info.name != name:
        raise SettingError(f"the metric {name!r} ({entry.value}) is not a class stamped with @metric and that name")
    made: Metric = cls()
    return made
