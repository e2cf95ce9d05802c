"""Resolves the settings of methods, metrics and the first chunk, and selects those that are part of the cache key.

Settings are the fields of a dataclass. A section of the profile sets them by name; `device`, `dtype` and `weights_dir`
come from [run] where the class has such a field and its own section does not set it.

Example:
    >>> import dataclasses
    >>> @dataclasses.dataclass
    ... class Hold:
    ...     chunk: int = 8
    ...     device: str = "cpu"
    >>> resolve_settings(Hold, {"chunk": 4}, {"device": "cuda"}, "methods.hold")
    {'chunk': 4, 'device': 'cuda'}
"""

from __future__ import annotations

import dataclasses
import difflib
import hashlib
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from bench.config.catalog import DESCRIPTION_KEYS, Plugin
from bench.config.pretrained_weights import find_weight_files, resolve_weights_path
from bench.config.profile import RunSettings, Settings, convert_setting
from bench.config.provenance import installed_version
from bench.errors import ConfigError, PluginError, wrap_errors
from generators.weights import MissingWeightsError, resolve_weights
from metrics._compat.signatures import rename_arguments
from metrics.api import MetricInfo, SupportsResolvedSettings
from metrics.runtime.availability import OMITTED

OFFLOAD = "offload"
"""Setting of methods that trades time for GPU memory and draws the same frames, see `generators.pipelines`."""

NOT_INSTALLED = "not installed"
"""Version of a package that is missing here."""

UNRECORDED_VERSIONS = ("opencv",)
"""Versions of libraries that scores of earlier releases do not state, though they depend on them."""

WEIGHT_SCHEMES = ("mini:", "hub:", "unreleased:")
"""Prefixes of settings that name weights; see `generators.weights`."""


ADDED_KEY = "added"
"""Key in the metadata of a dataclass field: the release that added the setting, such as "0.2.0"."""


def shared_settings(run: RunSettings) -> Settings:
    """Returns the settings of [run] that fill the fields of the same names in every class."""
    return {"device": run.device, "dtype": run.dtype, "weights_dir": run.weights_dir}


def resolve_settings(cls: type[Any], section: Settings, offered: Settings, where: str) -> dict[str, Any]:
    """Returns every setting of a class by name: its defaults, then what [run] offers, then its own section.

    A setting that is a table keeps the default of every key that the section does not set.
    """
    if not dataclasses.is_dataclass(cls):
        raise PluginError(f"{where}: {cls.__name__} is not a dataclass; decorate it with @dataclasses.dataclass")
    fields = {f.name: f for f in dataclasses.fields(cls) if f.init and not f.name.startswith("_")}
    try:
        section = rename_arguments(cls.__name__, section, getattr(cls, "renamed", {}))
    except TypeError as error:
        raise ConfigError(f"{where}: {error}") from None
    unknown = sorted(section.keys() - fields.keys())
    if unknown:
        valid = ", ".join(sorted(fields)) or "none"
        near = difflib.get_close_matches(unknown[0], [*fields, *DESCRIPTION_KEYS], 1)
        meant = f"; did you mean {near[0]}?" if near else ""
        raise ConfigError(f"{where}: unknown setting {unknown[0]!r}; there are {valid}{meant}")
    settings: dict[str, Any] = {}
    for name, field in fields.items():
        default = _default(field)
        if name in section:
            value = section[name]
            if default in (None, dataclasses.MISSING):
                value = tuple(value) if isinstance(value, list) else value
            elif value is not None:  # as JSON has an infinite number
                value = convert_setting(type(default), value, f"{where}.{name}")
            settings[name] = {**default, **value} if isinstance(default, dict) else value
        elif offered.get(name, "") != "":
            settings[name] = offered[name]
        elif default is dataclasses.MISSING:
            raise PluginError(f"{where}: the setting {name!r} has no default; give it one")
        else:
            settings[name] = default
    return settings


def drop_added_defaults(cls: type[Any], settings: Settings) -> Settings:
    """Returns the settings that may enter a key: a setting that a release added does not while it has its default.

    So what was made before has the same key after. The field says which release added it.

    Example:
        >>> @dataclasses.dataclass
        ... class Hold:
        ...     chunk: int = 8
        ...     fade: bool = dataclasses.field(default=False, metadata={"added": "0.2.0"})
        >>> keyed_settings(Hold, {"chunk": 8, "fade": False}), keyed_settings(Hold, {"chunk": 8, "fade": True})
        ({'chunk': 8}, {'chunk': 8, 'fade': True})
    """
    added = {field.name: field for field in dataclasses.fields(cls) if ADDED_KEY in field.metadata}
    return {name: value for name, value in settings.items() if name not in added or value != _default(added[name])}


def _default(field: dataclasses.Field[Any]) -> Any:
    return field.default_factory() if callable(field.default_factory) else field.default


def cache_key_settings(settings: Settings) -> dict[str, Any]:
    """Returns the settings that are part of the cache key: no folders, no device index, no `offload`.

    These change no result. Packaged weights are identified by a hash of their files, since training them again keeps
    the name; hub weights by repository and revision; files by their path.
    """
    kept = {name: value for name, value in settings.items() if name not in ("weights_dir", OFFLOAD)}
    if isinstance(kept.get("device"), str):
        kept["device"] = kept["device"].partition(":")[0]
    return {name: _with_content(value) for name, value in kept.items()}


def matches_settings(stored: Settings, wanted: Settings) -> bool:
    """Returns whether a score was computed with these settings; a package that is missing here matches any version.

    Otherwise a valid score would be replaced by a skipped one. What a score of an earlier release does not state, from
    `UNRECORDED_VERSIONS`, matches too. An optional part that was omitted is not a setting; see `Wanted.stale`.
    """
    known = {
        name: stored.get(name) if value == NOT_INSTALLED else value
        for name, value in wanted.items()
        if name in stored or name not in UNRECORDED_VERSIONS
    }
    return known == {name: value for name, value in stored.items() if name != OMITTED}


def score_settings(metric: Plugin[MetricInfo], settings: Settings) -> dict[str, Any]:
    """Returns the settings that are stored with a score: `resolve_key_settings` and the version of the metric's package.

    The version is `NOT_INSTALLED` if the package is missing.
    """
    package = metric.info.package
    version = {package: installed_version(package) or NOT_INSTALLED} if package else {}
    return resolve_key_settings(metric, drop_added_defaults(metric.cls, settings)) | version


def resolve_key_settings(metric: Plugin[MetricInfo], settings: Settings) -> dict[str, Any]:
    """Returns `cache_key_settings` as it reads after JSON, and what the metric adds or says instead: `metrics.api.SupportsResolvedSettings`."""
    own: dict[str, Any] = json.loads(json.dumps(cache_key_settings(settings), default=list))
    if not issubclass(metric.cls, SupportsResolvedSettings):
        return own
    try:
        local = with_local_weights(metric.info.name, settings, "")
    except MissingWeightsError:  # what weights decide is open without them, and a score cannot be computed either
        local = dict(settings)
    made: SupportsResolvedSettings = construct(metric.cls, local, metric.info.name)
    return own | dict(made.resolved())


def construct(cls: type[Any], settings: Settings, where: str) -> Any:
    """Returns an instance with these settings; cheap, since plugins load nothing before they are used."""
    with wrap_errors(ConfigError, f"{where}: its settings"):
        return cls(**settings)


def with_local_weights(metric: str, settings: Settings, weights_dir: str) -> dict[str, Any]:
    """Returns the settings of a metric with local paths in place of "mini:…", "hub:…" and names of released weights."""
    known = {**settings, **find_weight_files(metric, settings, weights_dir)}
    return {
        name: resolve_weights_path(metric, known, name, weights_dir)
        if isinstance(value, str) and value.startswith(WEIGHT_SCHEMES)
        else value
        for name, value in known.items()
    }


def list_weight_locations(sections: Mapping[str, Settings]) -> dict[str, str]:
    """Returns the weights that settings name, as "owner.setting" -> location."""
    found: dict[str, str] = {}
    for owner, settings in sections.items():
        for name, value in settings.items():
            if isinstance(value, dict):
                found |= list_weight_locations({f"{owner}.{name}": value})
            elif isinstance(value, str) and value.startswith(WEIGHT_SCHEMES):
                found[f"{owner}.{name}"] = value
    return found


def _with_content(value: Any) -> Any:
    """Returns a setting with the hash of the files appended to names of packaged weights, in tables too."""
    if isinstance(value, dict):
        return {key: _with_content(inner) for key, inner in value.items()}
    if isinstance(value, str) and value.startswith("mini:"):
        return f"{value}#{_fingerprint(value)}"
    return value


def _fingerprint(location: str) -> str:
    try:
        folder = resolve_weights(location)
    except MissingWeightsError:
        return "missing"
    digest = hashlib.sha256()
    for path in sorted([folder] if folder.is_file() else folder.rglob("*"), key=Path.as_posix):
        if path.is_file():
            digest.update(path.relative_to(folder).as_posix().encode())
            digest.update(hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()[:12]
