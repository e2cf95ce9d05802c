"""The sections of a profile that configure a method, a metric or the first chunk, and how their layers are merged."""

import copy
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from bench.config.override_text import Override

Settings = Mapping[str, Any]
"""The settings of a method, a metric or the first chunk, by name. Values have types that TOML and JSON share."""

CLASS_KEY = "class"
"""The key that makes a section of a profile define a method."""


class Section(dict[str, Any]):
    """The merged settings of a section, which also knows where they came from.

    Use `section | changes` or `with_values` to derive another section. A plain dictionary counts as the user's own.

    Attributes:
        layers: The section in each profile file and override that has contributed to it, the oldest first. An
            override's layer has an `Override` in place of its value.
        own_layers: Those of the layers that the user has written.
        own: The settings that the user has set, without those of built-in profiles and presets.
        is_preset: Whether the section is a preset, which the user may have adjusted.
        extends_modern: Whether the profile extends `modern`, where a user's method can join a group of presets.
    """

    def __init__(self, values: Settings, layers: Sequence[Settings] = ()) -> None:
        super().__init__(values)
        self.layers = tuple(layers) or (values,)
        self.own_layers = self.layers
        self.own = values
        self.is_preset = False
        self.extends_modern = False

    def trace(self, path: Sequence[str]) -> Iterator[object]:
        """Yield what each layer has at a path of keys, the oldest first."""
        for layer in self.layers:
            entry: object = layer
            for key in path:
                table = entry.value if isinstance(entry, Override) else entry
                if not isinstance(table, Mapping) or key not in table:
                    break
                entry = table[key]
            else:
                yield entry

    def with_values(self, values: Settings) -> Section:
        """Return a section with other values and the same origin."""
        derived = copy.copy(self)
        derived.clear()
        derived.update(values)
        return derived

    def without_built_in(self) -> Section:
        """Return only the settings that the user has set."""
        return Section(self.own, self.own_layers)

    def __or__(self, changes: Any) -> Any:
        derived = self.with_values({**self, **changes})
        derived.layers = (*self.layers, changes)
        derived.own_layers = (*self.own_layers, changes)
        derived.own = {**self.own, **changes}
        return derived


def as_section(settings: Settings) -> Section:
    """Return settings as a `Section`."""
    return settings if isinstance(settings, Section) else Section(settings)


def inherit_section(parent: Settings, section: Settings) -> Section:
    """Merge a section over that of the method which `class` or `based_on` names. The title is not inherited."""
    inherited = {key: value for key, value in parent.items() if key != "title"}
    own = {key: value for key, value in section.items() if key != CLASS_KEY}
    values = merge_tables(inherited, own)
    if CLASS_KEY in section:
        values = {CLASS_KEY: section[CLASS_KEY], **values}
    return Section(values, (*as_section(parent).layers, *as_section(section).layers))


def merge_tables(parent: dict[str, Any], child: dict[str, Any]) -> dict[str, Any]:
    """Merge two tables recursively. The child's values win, and a section with another `class` inherits nothing."""
    if CLASS_KEY in child and child[CLASS_KEY] != parent.get(CLASS_KEY):
        return child
    merged = dict(parent)
    for key, value in child.items():
        inherited = merged.get(key)
        if isinstance(inherited, dict) and isinstance(value, dict):
            merged[key] = merge_tables(inherited, value)
        else:
            merged[key] = value
    return merged


def find_table(raw: Settings, path: Sequence[str]) -> dict[str, Any]:
    """Return the nested table at `path`, or an empty one if there is none."""
    table: Any = raw
    for name in path:
        table = table.get(name) if isinstance(table, dict) else None
        table = table.value if isinstance(table, Override) else table
    return table if isinstance(table, dict) else {}
