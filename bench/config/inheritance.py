"""Find what a subclass takes over from another method, and the settings that it declares in vain.

Example:
    >>> from baselines.opensora.method import OpenSora
    >>> @dataclasses.dataclass(kw_only=True)
    ... class Faster(OpenSora):
    ...     num_inference_steps: int = 10
    >>> apply_declared_defaults(Faster, OpenSora, {"num_inference_steps": 30, "dtype": "bfloat16"})
    {'dtype': 'bfloat16'}
"""

import dataclasses
from collections.abc import Iterator, Mapping
from typing import Any

from bench.config.profile_sections import Settings, as_section, inherit_section, merge_tables
from bench.config.typed_values import get_defaults
from generators.api import list_parent_methods
from metrics.registry import find_entry_points

BUILT_IN_PREFIXES = ("baselines.", "generators.", "metrics.")
"""Module prefixes of the built-in methods and metrics."""


def find_base_class(cls: type[Any]) -> type[Any]:
    """Follow `based_on` to the method that is based on no other. Most classes are their own base."""
    based_on = getattr(getattr(cls, "info", None), "based_on", "")
    return find_base_class(list_parent_methods(cls)[based_on]) if based_on else cls


def inherit_from_base(cls: type[Any], section: Settings, sections: Mapping[str, Settings]) -> Settings:
    """Merge the section of a class that has `based_on` over the settings that it inherits."""
    parent = list_parent_methods(cls)[cls.info.based_on]
    return inherit_section(select_inherited_section(cls, parent, sections), section)


def select_inherited_section(cls: type[Any], parent: type[Any], sections: Mapping[str, Settings]) -> Settings:
    """Return the settings that a class gets if it is based on one of its parents."""
    section = sections.get(parent.info.name, {})
    if not is_built_in_class(parent):
        section = as_section(section).without_built_in()
    if parent.info.based_on:
        section = inherit_from_base(parent, section, sections)
    return apply_declared_defaults(cls, parent, section)


def is_built_in_class(cls: type[Any]) -> bool:
    """Return whether the benchmark itself registers a class as a method."""
    location = f"{cls.__module__}:{cls.__qualname__}"
    is_registered = any(entry.value == location for entry in find_entry_points("bench.methods"))
    return is_registered and location.startswith(BUILT_IN_PREFIXES)


def apply_declared_defaults(cls: type[Any], parent: type[Any], section: Settings) -> Settings:
    """Return a parent's section for a subclass, whose own defaults take precedence.

    A field that the subclass declares again is one of three cases:

    - A table is merged by key: the subclass's default over the section, and the section over the parent's default.
    - `dtype` is written into the section, because a mere default would yield to `[run]`.
    - Any other field is removed from the section, so that the subclass's default applies.
    """
    inherited = dict(section)
    fields, defaults, parent_defaults = _get_fields(cls), get_defaults(cls), get_defaults(parent)
    declared = {}
    for name, parent_field in _get_fields(parent).items():
        is_redeclared = fields.get(name) is not parent_field
        if not is_redeclared:
            continue
        is_setting = name in defaults and fields[name].init and not name.startswith("_")
        is_table = is_setting and isinstance(defaults[name], dict) and isinstance(parent_defaults.get(name), dict)
        is_dtype = is_setting and name == "dtype"
        if is_table:
            inherited = merge_tables({name: parent_defaults[name]}, inherited)
            declared[name] = defaults[name]
        elif is_dtype:
            declared[name] = defaults[name]
        else:
            inherited.pop(name, None)
    return inherit_section(as_section(section).with_values(inherited), declared)


def find_shadowed_attributes(cls: type[Any]) -> Iterator[tuple[type[Any], dataclasses.Field[Any], Any]]:
    """Yield the class, field and value of each attribute that has a field's name, but is not its default."""
    for field in dataclasses.fields(cls):
        for owner in cls.__mro__:
            if _declares_field(owner, field.name):
                break
            if field.name not in vars(owner):
                continue
            value = vars(owner)[field.name]
            if isinstance(value, dataclasses.Field):
                value = value.default_factory() if callable(value.default_factory) else value.default
            if not hasattr(value, "__get__"):  # A property, a slot or a function is not a value.
                yield owner, field, value
            break


def has_dataclass_decorator(cls: type[Any]) -> bool:
    """Return whether a class has `@dataclass` itself. `is_dataclass` also accepts its plain subclasses."""
    return "__dataclass_fields__" in vars(cls)


def _declares_field(cls: type[Any], name: str) -> bool:
    field = _get_fields(cls).get(name)
    return field is not None and all(_get_fields(parent).get(name) is not field for parent in cls.__mro__[1:])


def _get_fields(cls: type[Any]) -> dict[str, dataclasses.Field[Any]]:
    """Return a class's fields by name. An inherited field is the same object as its parent's."""
    return getattr(cls, "__dataclass_fields__", {})
