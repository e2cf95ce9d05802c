"""Tell the author of a subclass which settings and methods lack the effect that its code suggests."""

import dataclasses
import inspect
from collections.abc import Iterator
from itertools import takewhile
from typing import Any

import numpy as np

from bench._system.console import escape_text, join_words
from bench._system.portability import quote_argument
from bench.config.adapter_settings import is_pipeline
from bench.config.inheritance import (
    find_base_class,
    find_shadowed_attributes,
    has_dataclass_decorator,
    is_built_in_class,
    select_inherited_section,
)
from bench.config.plugin import Plugin, find_section
from bench.config.profile import Profile
from bench.config.profile_sections import Settings, as_section, inherit_section
from bench.config.settings import construct, shared_settings
from bench.config.typed_values import get_defaults, read_section
from bench.errors import ConfigError, ConflictError
from generators.api import list_parent_methods
from generators.conditioning import ConditioningMixin
from generators.supervision.redaction import redact_settings


def review_subclass(plugin: Plugin[Any], profile: Profile, settings: Settings) -> list[str]:
    """Return the notes on a method or metric with these resolved settings."""
    return [] if plugin.root.is_built_in else list(map(escape_text, _note_missed_settings(plugin, profile, settings)))


def refuse_ignored_code(plugin: Plugin[Any], profile: Profile, settings: Settings) -> None:
    """Raise ConfigError if a method or metric would not use a value or an override that its class defines."""
    if problems := describe_ignored_code(plugin, profile, settings):
        values = {field.name: value for _, field, value in _find_ignored_values(plugin, profile, settings)}
        is_plain = all(map(_is_plain, values.values())) and redact_settings(values) == values
        if len(values) < len(problems) or not is_plain:
            raise ConfigError("\n".join(problems))
        overrides = {f"{plugin.kind}.{plugin.info.name}.{name}": value for name, value in values.items()}
        raise ConflictError("\n".join(problems), {"To apply it without an edit": {"--set": overrides}})


def _is_plain(value: object) -> bool:
    """Return whether `--set` can state a value."""
    if isinstance(value, list | tuple):
        return all(map(_is_plain, value))
    return value is None or type(value) in (str, int, float, bool)


def describe_ignored_code(plugin: Plugin[Any], profile: Profile, settings: Settings) -> list[str]:
    """Return a message for each value or override in a user's class that would have no effect."""
    if plugin.root.is_built_in:
        return []
    problems = [*_describe_ignored_values(plugin, profile, settings), *_describe_ignored_override(plugin, settings)]
    return [escape_text(f"{plugin.kind}.{plugin.info.name}: {problem}") for problem in problems]


def _note_missed_settings(plugin: Plugin[Any], profile: Profile, settings: Settings) -> Iterator[str]:
    """Yield a note if a subclass of a built-in model lacks `based_on`, and that option would change its settings.

    For example, a subclass of SVD without `based_on="svd"` misses the `weights` of the profile's [methods.svd], and
    uses the default of its class instead.
    """
    cls = find_base_class(plugin.cls)
    parents = [parent for parent in list_parent_methods(cls).values() if is_built_in_class(find_base_class(parent))]
    if is_built_in_class(cls) or not parents or "info" not in vars(cls):
        return
    parent = parents[0]
    # The parent gets the whole section. The subclass would not get a setting whose default it declares itself.
    parent_settings = select_inherited_section(parent, parent, profile.methods)
    inheritable = select_inherited_section(plugin.cls, parent, profile.methods)
    values_if_based_on = read_section(plugin.cls, inherit_section(inheritable, find_section(plugin, profile))).values
    names = [name for name in parent_settings if name in inheritable and name in settings]
    if missed := [name for name in names if not _has_value(settings[name], values_if_based_on[name])]:
        yield (
            f"note: {cls.info.name} is a subclass of {parent.info.name}, but does not get these settings of "
            f"[methods.{find_base_class(parent).info.name}]: {join_words(missed)}. "
            f'To inherit them, add based_on="{parent.info.name}" to its @method'
        )


def _has_value(actual: Any, expected: Any) -> bool:
    """Return whether a setting has a value. A table may have further keys, and a list equals a tuple."""
    if isinstance(actual, dict) and isinstance(expected, dict):
        return all(key in actual and _has_value(actual[key], value) for key, value in expected.items())
    if isinstance(actual, list | tuple) and isinstance(expected, list | tuple):
        return len(actual) == len(expected) and all(map(_has_value, actual, expected, strict=True))
    return np.array_equal(actual, expected)


def _find_ignored_values(
    plugin: Plugin[Any], profile: Profile, settings: Settings
) -> Iterator[tuple[type[Any], dataclasses.Field[Any], object]]:
    """Yield the class, the field and the value of each attribute that the constructor overwrites with another value."""
    own_settings = as_section(getattr(profile, plugin.kind).get(plugin.info.name, {})).own
    where = f"{plugin.kind}.{plugin.info.name}"
    has_base = find_base_class(plugin.cls) is not plugin.cls
    for owner, field, value in find_shadowed_attributes(plugin.cls):
        name = field.name
        if name not in settings or name in own_settings:  # A setting also overrides a declared default.
            continue
        if not has_base and _has_value(get_defaults(plugin.cls)[name], value):  # An annotation would change nothing.
            continue
        instance = construct(plugin.cls, settings, where)  # Its constructor may apply the value after all.
        if not _has_value(getattr(instance, name, value), value):
            yield owner, field, value


def _describe_ignored_values(plugin: Plugin[Any], profile: Profile, settings: Settings) -> Iterator[str]:
    where = f"{plugin.kind}.{plugin.info.name}"
    has_base = find_base_class(plugin.cls) is not plugin.cls
    for owner, field, value in _find_ignored_values(plugin, profile, settings):
        name = field.name
        line = _format_declaration(field, value)
        if has_dataclass_decorator(owner):
            problem = f"has no type annotation. Write `{line}`"
        else:
            problem = f"is not in a dataclass. Put `@dataclass` directly above the class, and write `{line}`"
        if name in shared_settings(profile.run) and not (has_base and name == "dtype"):
            setting = quote_argument(f"{where}.{name}={value}")
            problem = f"yields to run.{name}. Add --set {setting}"
        yield f"{owner.__name__}.{name} would be ignored, because it {problem}"


def _describe_ignored_override(plugin: Plugin[Any], settings: Settings) -> Iterator[str]:
    """Yield a message if a subclass of a built-in model has a `prepare_conditioning` that the model cannot call."""
    cls = plugin.cls
    function = getattr(cls, "prepare_conditioning", None)
    is_override = inspect.isfunction(function) and function is not ConditioningMixin.prepare_conditioning
    if not is_override or not any(map(is_built_in_class, cls.__mro__)):
        return
    model = construct(cls, settings, f"{plugin.kind}.{plugin.info.name}")
    name = f"{cls.__name__}.prepare_conditioning"
    if issubclass(cls, ConditioningMixin) and (not is_pipeline(settings) or model.needs_start):
        try:
            inspect.signature(model.prepare_conditioning).bind("frames", "start")
        except TypeError:
            yield f"{name} must take (self, frames, start). If it is a helper that your own code calls, rename it"
    elif not _calls_override(cls):
        yield f"{name} would never be called, because this model has no conditioning frames to change. Remove it"


def _calls_override(cls: type[Any]) -> bool:
    """Return whether the user's own methods call `prepare_conditioning`."""
    own_classes = takewhile(lambda owner: not is_built_in_class(owner), cls.__mro__)
    functions = [value for owner in own_classes for value in vars(owner).values() if inspect.isfunction(value)]
    return any({"prepare_conditioning", "build_editor"}.intersection(f.__code__.co_names) for f in functions)


def _format_declaration(field: dataclasses.Field[Any], value: object) -> str:
    """Return the line that gives a field another default."""
    annotation = field.type if isinstance(field.type, str) else inspect.formatannotation(field.type)
    if not annotation.isidentifier() and value is not None:  # The user's file may not import the annotation's names.
        annotation = type(value).__name__
    default = repr(redact_settings({field.name: value})[field.name])
    if isinstance(value, list | dict | set):
        default = f"dataclasses.field(default_factory=lambda: {default})"
    return f"{field.name}: {annotation} = {default}"
