"""Replace the titles that a user typed with the names of the catalog's methods and metrics. See `metrics.names`.

Only names reach profiles, cache keys and records. An unknown word stays as it is, and is reported where it is used.

Example:
    >>> from bench.config.catalog import find_plugins
    >>> resolve_overrides(["methods.SVD.num_frames=9"], find_plugins(), "mini")
    {'methods.svd.num_frames': 9}
"""

import re
from collections.abc import Callable, Collection, Sequence
from functools import partial

from bench._system.console import to_one_line
from bench.config.catalog import Catalog, find_plugins
from bench.config.presets import PRETRAINED_PROFILE
from bench.config.profile import MergedOverrides, Overrides, Profile, load_profile, merge_overrides
from bench.config.profile_sections import CLASS_KEY
from bench.config.typed_values import read_text
from bench.errors import ConfigError
from generators.weights import required_weights
from metrics.cards import load_cards
from metrics.names import find_name, find_names, list_metric_titles
from metrics.registry import FAILURE_GROUP, GROUPS

METHOD_LISTS = ("run.also", "run.extra_methods")
"""The settings that list methods."""

Finder = Callable[[Sequence[str]], list[str]]
"""A function that replaces the titles in a list with names."""


def find_metric_names(words: Sequence[str], catalog: Catalog, stored: Collection[str] = ()) -> list[str]:
    """Return the names of the metrics in a list. `stored` has the names in a results folder, which stay too."""
    exact = {*GROUPS, "all", *catalog.list_broken("metric"), *stored}
    return find_names(words, _list_metric_titles(catalog), exact=exact, error=ConfigError)


def _list_metric_titles(catalog: Catalog) -> list[tuple[str, str]]:
    titles = list_metric_titles(plugin.info for plugin in catalog.metrics.values())
    titles.append((FAILURE_GROUP, load_cards()[FAILURE_GROUP].display_title))
    return titles


def resolve_overrides(
    overrides: Overrides, catalog: Catalog, profile: str | None = None, stored: Collection[str] = ()
) -> MergedOverrides:
    """Return overrides with names in keys such as "methods.SVD.num_frames", and in lists of methods or metrics.

    Args:
        overrides: The settings as they were typed.
        catalog: The available plugins, without the methods that a profile defines.
        profile: The profile that may define further methods, or None if the command runs no method.
        stored: See `find_metric_names`.
    """
    typed = merge_overrides(overrides)
    has_methods = any(key.startswith("methods.") or key in METHOD_LISTS for key in typed)
    if profile is not None and has_methods:
        catalog = catalog.with_sections(load_profile(profile, typed).methods)
    return _replace_titles(typed, catalog.find_method_names, lambda words: find_metric_names(words, catalog, stored))


def resolve_plugin_overrides(overrides: Overrides, catalog: Catalog, profile: Profile) -> MergedOverrides:
    """Like `resolve_overrides`, but do not build the profile's methods, which may need plugins that `catalog` lacks."""
    titles = catalog.list_method_titles()
    for name, section in profile.methods.items():
        if CLASS_KEY in section:
            titles.append((name, to_one_line(str(read_text(section, "title")))))
    find_methods = partial(find_names, titles=titles, error=ConfigError)
    return _replace_titles(merge_overrides(overrides), find_methods, partial(find_metric_names, catalog=catalog))


def _replace_titles(typed: MergedOverrides, find_methods: Finder, find_metrics: Finder) -> MergedOverrides:
    finders = {"methods": find_methods, "metrics": find_metrics}
    kinds_of_lists = {"run.metrics": "metrics", **dict.fromkeys(METHOD_LISTS, "methods")}
    resolved = MergedOverrides()
    for typed_key, typed_value in typed.items():
        key, value, text = typed_key, typed_value, typed.texts[typed_key]
        kind, _, path = key.partition(".")
        if kind in finders and path:
            key = f"{kind}.{_resolve_path(path, finders[kind])}"
            if not re.fullmatch(r"[A-Za-z0-9_.-]+", key):
                raise ConfigError(f"invalid setting name {key!r}: expected {kind}.NAME.key; see `list {kind}`")
        elif key in kinds_of_lists and isinstance(value, list) and all(isinstance(word, str) for word in value):
            value = finders[kinds_of_lists[key]](value)
            text = text if value == typed_value else None
        resolved.pop(key, None)  # As in `merge_overrides`, the last one is applied last.
        resolved[key] = value
        resolved.texts[key] = text
    return resolved


def _resolve_path(path: str, find: Finder) -> str:
    """Replace the title at the start of a dotted path. A title may contain dots, as in "Wan 2.1 I2V 14B.steps"."""
    parts = path.split(".")
    for length in range(len(parts), 0, -1):
        title = ".".join(parts[:length])
        (name,) = find([title])
        if name != title:
            return ".".join([name, *parts[length:]])
    return path


def resolve_fetch_arguments(
    names: Sequence[str], overrides: Overrides, plugins: Sequence[str]
) -> tuple[tuple[str, ...], MergedOverrides]:
    """Return the arguments of `fetch` with names for titles. Names that have weights import no user code."""
    typed = merge_overrides(overrides)
    sections = [key.split(".")[1] for key in typed if key.startswith("metrics.")]
    if all(map(required_weights, (*names, *sections))):
        return tuple(names), typed
    catalog = find_plugins(plugins)
    with_presets = catalog.with_sections(load_profile(PRETRAINED_PROFILE).methods)
    titles = [*with_presets.list_method_titles(), *_list_metric_titles(catalog)]
    found = tuple(name if required_weights(name) else find_name(name, titles, error=ConfigError) for name in names)
    return found, resolve_overrides(typed, catalog)
