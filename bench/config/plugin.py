"""A method or metric in the catalog: its class, its description, and its section of a profile."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from bench.config.inheritance import BUILT_IN_PREFIXES, inherit_from_base
from bench.config.profile import Profile, convert_setting
from bench.config.profile_sections import CLASS_KEY, Settings, as_section, inherit_section
from bench.errors import ConfigError, PluginError
from generators.api import NAME_PATTERN, MethodInfo
from metrics.api import MetricInfo

DESCRIPTION_KEYS = ("title", "paper", "licence", "group", "note")
"""The keys in such a section that describe the method and are not settings."""


@dataclass(frozen=True)
class Plugin[Info: (MethodInfo, MetricInfo)]:
    """A method or metric, and where it was found.

    Attributes:
        cls: The class. Instantiating it loads no weights.
        info: The description that `@method` or `@metric` attached to the class.
        origin: The entry point, the file or the section.
        digest: Part of the cache key: the SHA-256 of a plugin file, or the `class` of a section. Empty for installed
            packages.
        is_discovered: Whether the method is a user's module in `baselines/`. `digest` then covers its Python files.
        files: Those Python files.
        code: The content of a method's plugin file.
        parent: The method that a section names with `class`. The section's method has the parent's code and origin.
        is_preset: Whether the method is a preset; see `bench.config.presets`.
    """

    cls: type[Any]
    info: Info
    origin: str
    digest: str = ""
    is_discovered: bool = False
    files: tuple[Path, ...] = ()
    code: bytes = field(default=b"", repr=False)
    parent: Plugin[Info] | None = None
    is_preset: bool = False

    @property
    def is_built_in(self) -> bool:
        """True if the benchmark itself registers this method or metric."""
        return self.parent is None and not self.digest and self.origin.startswith(BUILT_IN_PREFIXES)

    @property
    def kind(self) -> str:
        """The table of a profile that has the plugin's section: "methods" or "metrics"."""
        return "methods" if isinstance(self.info, MethodInfo) else "metrics"

    @property
    def root(self) -> Plugin[Info]:
        """The first ancestor, which has no parent. Most plugins are their own root."""
        return self if self.parent is None else self.parent.root

    @property
    def inherited_class(self) -> Settings:
        """The setting that names the root of a method with a parent, for cache keys and run.json. Otherwise empty."""
        return {} if self.parent is None else {CLASS_KEY: self.root.info.name}


def find_section(plugin: Plugin[Any], profile: Profile) -> Settings:
    """Return the section of a profile that configures a method or metric.

    A plugin that has the name of a preset, or of a built-in method or metric, gets only the settings that the user has
    set. A method inherits the section of the method that it names with `class` or `based_on`.
    """
    return _select_section(plugin, getattr(profile, plugin.kind))


def _select_section(plugin: Plugin[Any], sections: Mapping[str, Settings]) -> Settings:
    section = as_section(sections.get(plugin.info.name, {}))
    root = plugin.root
    is_defined_by_section = root.origin == f"[methods.{root.info.name}]"
    if not root.is_built_in and not is_defined_by_section:
        section = section.without_built_in()
    if plugin.parent is not None:
        return inherit_section(_select_section(plugin.parent, sections), section)
    if isinstance(plugin.info, MethodInfo) and plugin.info.based_on:
        return inherit_from_base(plugin.cls, section, sections)
    return section


def apply_start_setting(plugin: Plugin[MethodInfo], sections: Mapping[str, Settings]) -> Plugin[MethodInfo]:
    """Set `continues_start` for a method that continues the first chunk only with some settings, as FreeNoise does."""
    continues_with = getattr(plugin.cls, "continues_start_with", None)
    if continues_with is None or not continues_with(_select_section(plugin, sections)):
        return plugin
    return replace(plugin, info=replace(plugin.info, continues_start=True))


def strip_description(section: Settings) -> Settings:
    """Return the settings in a section, without `class` and the keys that describe the method.

    Example:
        >>> strip_description({"class": "command", "title": "Mine", "takes": "image"})
        {'takes': 'image'}
    """
    if CLASS_KEY not in section:
        return section
    settings = {key: value for key, value in section.items() if key not in (CLASS_KEY, *DESCRIPTION_KEYS)}
    return as_section(section).with_values(settings)


def is_from_plugin_file(metric: MetricInfo) -> bool:
    """Return whether a metric was loaded from a plugin file. Its version then ends with "+" and the file's hash."""
    return metric.version != strip_file_hash(metric.version)


def strip_file_hash(version: str) -> str:
    """Return a metric's version as its author declared it, without the hash of a plugin file."""
    return version.partition("+")[0]


def validate_info[Info: (MethodInfo, MetricInfo)](info: Info, where: str) -> Info:
    """Validate and return a plugin's `info`. Names are restricted because they appear in paths and on command lines."""
    try:
        convert_setting(type(info), vars(info), "`info`")
    except ConfigError as error:
        raise PluginError(f"{where}: {error}") from None
    for name, value in vars(info).items():
        if isinstance(value, str) and not value.isprintable():
            raise PluginError(f"{where}: `info`.{name} is {value!r}, but must be a single line of printable text")
    for word, name in (("name", info.name), ("group", info.group if isinstance(info, MethodInfo) else "table")):
        if not re.fullmatch(NAME_PATTERN, name):
            raise PluginError(f"{where}: {word} {name!r} must be 1 to 64 lower case letters, digits and underscores")
    return info
