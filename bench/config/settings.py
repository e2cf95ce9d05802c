"""Resolve the settings of methods, metrics and the first chunk, and select those that enter the cache key.

Settings are the fields of a dataclass, and a section of the profile sets them by name. `device`, `dtype`,
`weights_dir` and `clip_encoding` are inherited from `[run]` unless the section sets them.

Example:
    >>> import dataclasses
    >>> @dataclasses.dataclass
    ... class Hold:
    ...     chunk: int = 8
    ...     device: str = "cpu"
    >>> resolve_settings(Hold, {"chunk": 4}, {"device": "cuda"}, "methods.hold")
    {'chunk': 4, 'device': 'cuda'}
"""

import dataclasses
import difflib
import hashlib
import json
import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from enum import Enum
from functools import cache
from pathlib import Path
from typing import Any

import msgspec

from bench._system.file_state import FileState, is_settled, read_state
from bench.config.importing.scopes import use_modules_of
from bench.config.plugin import DESCRIPTION_KEYS, Plugin, strip_description
from bench.config.pretrained_weights import find_weight_files, resolve_weights_path
from bench.config.profile import RunSettings, convert_setting
from bench.config.profile_sections import Settings
from bench.config.provenance import installed_version
from bench.config.relative_paths import describe_relative_paths, with_absolute_paths
from bench.config.typed_values import format_paths, get_defaults, read_section, restore_paths
from bench.config.value_types import read_annotation
from bench.errors import ConfigError, PluginError, wrap_errors
from generators.paths import is_file, list_files_below
from generators.supervision.redaction import are_equal_as_stored, has_hidden, redact_settings, restore_hidden
from generators.weights import MissingWeightsError, resolve_weights
from metrics.api import MetricInfo, SupportsResolvedSettings
from metrics.runtime.availability import OMITTED
from metrics.runtime.standard_input import withhold_stdin
from metrics.vbench.clips import DEFAULT_ENCODING

OFFLOAD = "offload"
"""A method setting that trades time for GPU memory without changing the frames. See `generators.pipelines`."""

NOT_INSTALLED = "not installed"
"""The placeholder for the version of a package that is not installed."""

UNRECORDED_VERSIONS = ("opencv",)
"""Libraries whose version affects scores, but which a stored score may not name."""

COLOR_CONVERSION = "run.color_conversion"
"""The entry in a score's settings for a color conversion other than "exact". Generated videos never have it."""

CLIP_ENCODING = "clip_encoding"

WEIGHT_SETTINGS = ("weights", "head", "pretrained", "model")
"""The endings of the names of a metric's settings that may be paths of weights."""

WEIGHT_SCHEMES = ("mini:", "hub:", "unreleased:")
"""Prefixes of settings that name weights; see `generators.weights`."""


ADDED_KEY = "added"
"""The key in a dataclass field's metadata that names the release which added the setting, such as "0.2.0"."""

BEFORE_KEY = "before"
"""The key for the value that reproduces the releases before an added setting, if its default does not."""

AFFECTS_FRAMES_KEY = "affects_frames"
"""The key in a dataclass field's metadata that is False for a setting, such as a limit, that enters no cache key."""


def shared_settings(run: RunSettings) -> Settings:
    """Return the settings in `[run]` that every class with a field of the same name inherits."""
    shared = {"device": run.device, "dtype": run.dtype, "weights_dir": run.weights_dir}
    if run.clip_encoding != DEFAULT_ENCODING:  # A plugin may have used this name before `[run]` did.
        shared[CLIP_ENCODING] = run.clip_encoding
    return shared


def resolve_settings(cls: type[Any], section: Settings, offered: Settings, where: str) -> dict[str, Any]:
    """Return the value of every setting of a class.

    Args:
        cls: A dataclass. Its defaults have the lowest precedence.
        section: The class's section of the profile, which has the highest. A dictionary is merged with its default.
        offered: The settings inherited from `[run]`.
        where: The name of the section, for error messages.

    Raises:
        ConfigError: The section has an unknown setting or a value of the wrong type.
        PluginError: The class is not a dataclass, or a setting has no value.
    """
    if not dataclasses.is_dataclass(cls):
        raise PluginError(f"{where}: {cls.__name__} is not a dataclass; decorate it with @dataclasses.dataclass")
    fields = {field.name: field for field in dataclasses.fields(cls) if field.init and not field.name.startswith("_")}
    typed = read_section(cls, drop_hidden_defaults(cls, section))
    if typed.errors:
        raise ConfigError(f"{where}.{typed.errors[0]}")
    section = typed.values
    unknown = sorted(section.keys() - fields.keys())
    if unknown:
        valid = ", ".join(sorted(fields)) or "none"
        similar = difflib.get_close_matches(unknown[0], [*fields, *DESCRIPTION_KEYS], 1)
        suggestion = f". Did you mean {similar[0]}?" if similar else ""
        if unknown[0] in DESCRIPTION_KEYS:
            suggestion = f". Only a section that defines a new method with `class` can set `{unknown[0]}`"
        raise ConfigError(f"{where}: unknown setting {unknown[0]!r}. Available: {valid}{suggestion}")
    settings: dict[str, Any] = {}
    defaults = get_defaults(cls)
    for name, field in fields.items():
        default = defaults[name]
        if name in section:
            settings[name] = _replace_default(default, section[name], f"{where}.{name}")
        elif offered.get(name, "") != "":
            settings[name] = offered[name]
        elif default is dataclasses.MISSING:
            raise PluginError(f"{where}: the setting {name!r} has no default; give it one")
        else:
            settings[name] = default
        if _has_custom_type(field):
            settings[name] = msgspec.to_builtins(settings[name])
    if hasattr(cls, "add_stored_settings"):  # Such settings are read from files, and enter the key like any other.
        return format_paths(cls.add_stored_settings(restore_paths(cls, settings)))
    return settings


def drop_hidden_defaults(cls: type[Any], stored: Settings) -> Settings:
    """Return stored settings without the secrets that equal their default, which the class then supplies."""
    if not has_hidden(stored):
        return stored
    defaults = redact_settings(get_defaults(cls))
    restored = restore_hidden(stored, known=defaults)
    hidden = [name for name, value in stored.items() if has_hidden(value) and restored[name] == defaults.get(name)]
    return {name: value for name, value in stored.items() if name not in hidden}


def require_secrets(metric: str, settings: Settings) -> None:
    """Skip a metric, as if its weights were missing, if a setting is only the placeholder from a results folder."""
    if options := [f"--set metrics.{metric}.{name}=VALUE" for name, value in settings.items() if has_hidden(value)]:
        raise MissingWeightsError(f"secrets are not stored, so pass {' '.join(options)}")


def _replace_default(default: Any, value: Any, where: str) -> Any:
    """Return a value in the class of the default if it is of that kind, and a dictionary merged with the default."""
    has_default = default is not None and default is not dataclasses.MISSING
    if not has_default or value is None or not read_annotation(type(default)).accepts(value):
        return tuple(value) if isinstance(value, list) else value
    converted = convert_setting(type(default), value, where)
    return {**default, **converted} if isinstance(default, dict) else converted


def _has_custom_type(field: dataclasses.Field[Any]) -> bool:
    """Return whether a setting is an enum such as a `StrEnum`, or a named tuple.

    Only the plugin's own process can import such a type, so the resolved setting is a plain value until `construct`.
    """
    is_named_tuple = isinstance(field.default, tuple) and hasattr(field.default, "_fields")
    return is_named_tuple or (isinstance(field.default, Enum) and isinstance(field.default, str | int | float))


def drop_added_defaults(cls: type[Any], settings: Settings) -> Settings:
    """Remove the settings that a later release added and that have their default value.

    This keeps the cache keys of earlier results valid. Such fields are marked with `ADDED_KEY` in their metadata.
    Settings that are marked with `AFFECTS_FRAMES_KEY` are removed whatever their value.

    Example:
        >>> @dataclasses.dataclass
        ... class Hold:
        ...     chunk: int = 8
        ...     fade: bool = dataclasses.field(default=False, metadata={"added": "0.2.0"})
        >>> drop_added_defaults(Hold, {"chunk": 8, "fade": False})
        {'chunk': 8}
        >>> drop_added_defaults(Hold, {"chunk": 8, "fade": True})
        {'chunk': 8, 'fade': True}
    """
    ignored = set(list_unkeyed_names(cls))
    ignored |= {name for name, default in get_added_defaults(cls).items() if settings.get(name) == default}
    return {name: value for name, value in settings.items() if name not in ignored}


def list_unkeyed_names(cls: type[Any]) -> tuple[str, ...]:
    """Return the settings that a class marks as unable to change a frame."""
    return tuple(field.name for field in dataclasses.fields(cls) if not field.metadata.get(AFFECTS_FRAMES_KEY, True))


def get_added_defaults(cls: type[Any]) -> dict[str, Any]:
    """Return the value that each added setting had in effect before it was added. Results omit these values."""
    added = [field for field in dataclasses.fields(cls) if ADDED_KEY in field.metadata]
    defaults = get_defaults(cls)
    return {field.name: field.metadata.get(BEFORE_KEY, defaults[field.name]) for field in added}


def cache_key_settings(settings: Settings) -> dict[str, Any]:
    """Return the settings that enter a cache key.

    `weights_dir`, `offload` and the device index are dropped, because they do not change results. Bundled weights are
    identified by a hash of their files, because retraining keeps their name. Hub weights are identified by repository
    and revision, and other files by their path.
    """
    kept = {name: value for name, value in settings.items() if name not in ("weights_dir", OFFLOAD)}
    if isinstance(kept.get("device"), str):
        kept["device"] = kept["device"].partition(":")[0]
    return {name: _append_weights_hash(value) for name, value in kept.items()}


def matches_settings(stored: Settings, wanted: Settings) -> bool:
    """Return whether a score with the `stored` settings is valid for the `wanted` settings.

    A package that is not installed matches any stored version. Otherwise a valid score would be replaced by a skipped
    one. A version in `UNRECORDED_VERSIONS` matches if it was not stored. The marker of an omitted optional part and the
    color conversion are not settings of the metric, and are ignored here. So is the device, which changes a score by
    rounding at most.
    """
    expected = {
        name: stored.get(name) if value == NOT_INSTALLED else value
        for name, value in wanted.items()
        if name != "device" and (name in stored or name not in UNRECORDED_VERSIONS)
    }
    ignored = ("device", OMITTED, COLOR_CONVERSION)
    actual = {name: value for name, value in stored.items() if name not in ignored}
    return expected == actual or are_equal_as_stored(expected, actual)


def score_settings(metric: Plugin[MetricInfo], settings: Settings, color_conversion: str = "exact") -> dict[str, Any]:
    """Return the settings to store with a score: `resolve_key_settings`, package version and color conversion."""
    package = metric.info.package
    version = {package: installed_version(package) or NOT_INSTALLED} if package else {}
    conversion = {} if color_conversion == "exact" else {COLOR_CONVERSION: color_conversion}
    if metric.info.is_built_in and not reencodes_clips(settings):
        settings = {name: value for name, value in settings.items() if name != CLIP_ENCODING}
    return resolve_key_settings(metric, drop_added_defaults(metric.cls, settings)) | version | conversion


def reencodes_clips(settings: Settings) -> bool:
    """Return whether a metric scores re-encoded clips, as VBench-Long does."""
    return bool(settings.get("reencode") or settings.get("clip_seconds"))


def reads_frame_rate(info: MetricInfo, settings: Settings) -> bool:
    """Return whether a score depends on the frame rate. It always does if the metric cuts the video into clips."""
    return "fps" in info.inputs or bool(settings.get("clip_seconds"))


def get_color_conversion(stored: Settings) -> str:
    """Return the color conversion in the settings of a score."""
    return str(stored.get(COLOR_CONVERSION, "exact"))


def resolve_key_settings(metric: Plugin[MetricInfo], settings: Settings) -> dict[str, Any]:
    """Return `cache_key_settings` as JSON values, updated with the settings that the metric resolves itself.

    See `metrics.api.SupportsResolvedSettings`.
    """
    key_settings: dict[str, Any] = json.loads(json.dumps(cache_key_settings(settings), default=list))
    if not issubclass(metric.cls, SupportsResolvedSettings):
        return key_settings
    try:
        local = with_local_weights(metric.info.name, settings, "")
    except MissingWeightsError:  # Settings that depend on the weights stay unresolved. No score is computed anyway.
        local = dict(settings)
    instance: SupportsResolvedSettings = construct(metric.cls, local, metric.info.name)
    with use_modules_of(metric.cls):
        return key_settings | dict(instance.resolved())


def construct(cls: type[Any], settings: Settings, where: str) -> Any:
    """Instantiate a method or metric. This is cheap, because plugins load their weights on first use."""
    with withhold_stdin(), use_modules_of(cls), wrap_errors(ConfigError, f"{where}: its settings"):
        return instantiate(cls, _restore_custom_types(cls, with_absolute_paths(cls, settings, get_defaults(cls))))


def instantiate(cls: type[Any], settings: Settings) -> Any:
    """Call a dataclass, but do not let its validation reject the placeholder of a hidden setting.

    A metric with a placeholder only serves to plan and to read stored series. `require_secrets` keeps it from scoring.
    """
    hidden = {name: value for name, value in settings.items() if has_hidden(value)}
    settings = restore_paths(cls, settings)
    if not hidden or not isinstance(getattr(cls, "info", None), MetricInfo):
        return cls(**settings)
    metric = object.__new__(cls)
    visible = {name: value for name, value in settings.items() if name not in hidden}
    for arguments in (settings, visible):
        with suppress(Exception):  # Even if the default is rejected too, a dataclass has set its fields by then.
            metric.__init__(**arguments)
            break
    for name, placeholder in hidden.items():  # A default must not pass for the hidden value.
        object.__setattr__(metric, name, placeholder)
    return metric


def review_settings(cls: type[Any], section: Settings, settings: Settings, where: str) -> Iterator[str]:
    """Yield the warnings on a section's values, and the notes on relative paths in its resolved `settings`."""
    for warning in read_section(cls, strip_description(section)).warnings:
        yield f"warning: {where}.{warning}"
    with use_modules_of(cls):
        notes = describe_relative_paths(cls, settings, get_defaults(cls))
    for note in notes:
        yield f"note: {where}.{note}"


def _restore_custom_types(cls: type[Any], settings: Settings) -> Settings:
    restored = dict(settings)
    for field in filter(_has_custom_type, dataclasses.fields(cls)):
        kind: Any = type(field.default)
        value = settings.get(field.name)
        if isinstance(value, tuple | list):
            restored[field.name] = kind(*value)
        elif issubclass(kind, Enum) and value in list(kind):  # A value inherited from `[run]` may not be a member.
            restored[field.name] = kind(value)
    return restored


def with_local_weights(metric: str, settings: Settings, weights_dir: str) -> dict[str, Any]:
    """Return a metric's settings with local paths in place of "mini:...", "hub:..." and names of pretrained weights."""
    located = {**settings, **find_weight_files(metric, settings, weights_dir)}
    local = dict(located)
    for name, value in located.items():
        if isinstance(value, str) and value.startswith(WEIGHT_SCHEMES):
            local[name] = resolve_weights_path(metric, located, name, weights_dir)
        elif isinstance(value, str) and name.endswith(WEIGHT_SETTINGS):
            local[name] = os.path.expanduser(value)  # noqa: PTH111 - Path.expanduser raises for a user without a home
    return local


def list_weight_locations(sections: Mapping[str, Settings]) -> dict[str, str]:
    """Return all weight locations in these sections, by "section.setting". Nested tables are included."""
    locations: dict[str, str] = {}
    for owner, settings in sections.items():
        for name, value in settings.items():
            if isinstance(value, dict):
                locations |= list_weight_locations({f"{owner}.{name}": value})
            elif isinstance(value, str) and value.startswith(WEIGHT_SCHEMES):
                locations[f"{owner}.{name}"] = value
    return locations


def _append_weights_hash(value: Any) -> Any:
    """Append the hash of their files to names of bundled weights, also inside nested tables."""
    if isinstance(value, dict):
        return {key: _append_weights_hash(inner) for key, inner in value.items()}
    if isinstance(value, str) and value.startswith("mini:"):
        return f"{value}#{_hash_weights(value)}"
    return value


def _hash_weights(location: str) -> str:
    try:
        folder = resolve_weights(location)
    except MissingWeightsError:
        return "missing"
    digest = hashlib.sha256()
    for path in sorted([folder] if is_file(folder) else list_files_below(folder), key=Path.as_posix):
        digest.update(path.relative_to(folder).as_posix().encode())
        digest.update(_hash_file(path))
    return digest.hexdigest()[:12]


def _hash_file(path: Path) -> bytes:
    """Return the SHA-256 of a file. Many methods name the same weights, so an unchanged file is read only once."""
    state = read_state(path)
    if state is None or not is_settled(state.changed_ns):
        return hashlib.sha256(path.read_bytes()).digest()
    return _hash_settled_file(path, state)


@cache
def _hash_settled_file(path: Path, state: FileState) -> bytes:
    """Return the SHA-256 of a file. `state` is only part of the cache's key."""
    return hashlib.sha256(path.read_bytes()).digest()
