"""Finds methods and metrics: the entry points of installed packages, plugin files, and sections of a profile.

Packages register them in the entry-point groups `bench.methods` and `bench.metrics`; the benchmark's own metrics are
listed in `metrics.named`. A plugin that cannot be imported is listed with the reason, and only choosing it is an error.
A section `[methods.NAME]` with `class = "..."` defines a method; the class is an entry point of the group
`bench.method_classes`.

Example:
    >>> catalog = find_plugins()
    >>> catalog.methods["still"].info.title
    'Still'
"""

from __future__ import annotations

import contextlib
import dataclasses
import difflib
import hashlib
import re
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from importlib.metadata import EntryPoint
from pathlib import Path
from types import ModuleType
from typing import Any, Generic, TypeVar

from bench._system.console import split_commas, to_one_line
from bench.config.profile import Profile, Settings, convert_setting, load_profile, packaged_profiles, packaged_sections
from bench.errors import ConfigError, PluginError, wrap_errors
from generators.api import NAME_PATTERN, MethodInfo
from metrics.api import MetricInfo
from metrics.registry import GROUPS, RESERVED_METRICS, find_entry_points, metric_entry_points

DEFAULT_GROUPS = ("table", "floor")
"""The groups that `all` means in every profile."""

Info = TypeVar("Info", MethodInfo, MetricInfo)

CLASS_KEY = "class"
"""Key of a section that defines a method."""

DESCRIPTION_KEYS = ("title", "paper", "licence", "group", "note")
"""Keys of such a section that describe the method and are no settings."""

RESERVED_WORDS = ("all", "first_chunk")
"""Names that no method or group may have: `all` selects methods, `first_chunk` has a section of its own."""


@dataclass(frozen=True)
class Plugin(Generic[Info]):
    """A method or metric, and where it was found.

    Attributes:
        cls: the class; constructing it loads nothing.
        info: its `info`, as `@method` or `@metric` set it.
        origin: the entry point or the file.
        digest: part of the cache key: SHA-256 of a plugin file, the name of the class for a section of a profile, empty
            for installed packages.
    """

    cls: type[Any]
    info: Info
    origin: str
    digest: str = ""

    @property
    def is_built_in(self) -> bool:
        """Whether the benchmark itself registers this method or metric."""
        return not self.digest and self.origin.startswith(BUILT_IN_PREFIXES)


def find_section(plugin: Plugin[Any], profile: Profile) -> Settings:
    """Return the section of a profile that configures a method or metric.

    Packaged profiles configure built-in methods and metrics. A plugin that took one of their names gets only the
    settings that the user added.
    """
    name = plugin.info.name
    kind = "methods" if isinstance(plugin.info, MethodInfo) else "metrics"
    section: Settings = getattr(profile, kind).get(name, {})
    if not section or plugin.is_built_in or plugin.digest == section.get(CLASS_KEY):
        return section
    packaged = [getattr(load_profile(source), kind).get(name, {}) for source in packaged_profiles()]
    # The section extends a packaged one only if it has all of its keys.
    inherited = [other for other in packaged if other.keys() <= section.keys()]
    return {key: value for key, value in section.items() if all(other.get(key) != value for other in inherited)}


def strip_description(section: Settings) -> Settings:
    """Returns the settings of a section, without its class and its description.

    Example:
        >>> own_settings({"class": "command", "title": "Mine", "takes": "image"})
        {'takes': 'image'}
    """
    if CLASS_KEY not in section:
        return section
    return {key: value for key, value in section.items() if key not in (CLASS_KEY, *DESCRIPTION_KEYS)}


RESERVED_NAMES = frozenset(
    {
        *RESERVED_METRICS,
        *("dynamicrafter_xl", "freenoise", "freenoise_animatediff", "i2vgen_xl", "naive", "opensora", "opensora_plan"),
        *("pan", "seine", "sparsectrl", "still", "streaming_t2v", "streaming_t2v_concat", "streaming_t2v_no_apm"),
        *("streaming_t2v_no_cam", "streaming_t2v_sparse", "svd"),
    }
)
"""Names reserved since 0.1.0. A plugin takes precedence over every method, metric or group that was added later."""

RESERVED_GROUPS = ("ablations",)
"""Names of method groups reserved since 0.1.0."""

BUILT_IN_PREFIXES = ("baselines.", "generators.", "metrics.")
"""Module prefixes of the built-in methods and metrics."""


@dataclass(frozen=True)
class Catalog:
    """All methods and metrics that a run can choose from.

    Attributes:
        broken: entry points that cannot be imported, as "method NAME" or "metric NAME", with the reason.
        classes: classes of methods that are sections of a profile, by name.
    """

    methods: Mapping[str, Plugin[MethodInfo]]
    metrics: Mapping[str, Plugin[MetricInfo]]
    broken: Mapping[str, str]
    classes: Mapping[str, type[Any]] = field(default_factory=dict)

    def with_sections(self, sections: Mapping[str, Settings]) -> Catalog:
        """Returns the catalog with the methods that sections [methods.NAME] of a profile define."""
        own = {name: section for name, section in sections.items() if CLASS_KEY in section}
        for name in sorted(own.keys() & self.methods.keys()):
            existing = self.methods[name]
            if name in RESERVED_NAMES or not (existing.is_built_in or name in packaged_sections()):
                raise ConfigError(f"[methods.{name}]: the name is taken by {existing.origin}; choose another")
            if not existing.is_built_in:
                del own[name]  # a plugin takes precedence over a method of a packaged profile
        methods = {**self.methods, **{name: self._defined(name, section) for name, section in own.items()}}
        _refuse_group_names(methods)
        return replace(self, methods=methods)

    def hashes(self, files: Sequence[str]) -> dict[str, str]:
        """Returns the SHA-256 of plugin files by path, as they were when they were imported."""
        found = {plugin.origin: plugin.digest for plugin in self.methods.values()}
        found |= {plugin.origin: plugin.digest for plugin in self.metrics.values()}
        return {file: found[file] for file in files if file in found}

    def method_class(self, section: Settings, where: str) -> type[Any]:
        """Returns the class that a section names."""
        name = section[CLASS_KEY]
        if not isinstance(name, str):
            raise ConfigError(f'[{where}]: class must be a text such as "diffusers_video", not {name!r}')
        self._require(name, self.classes, "method class", [])
        return self.classes[name]

    def _defined(self, name: str, section: Settings) -> Plugin[MethodInfo]:
        where = f"methods.{name}"
        cls = self.method_class(section, where)
        about = {key: convert_setting(str, section.get(key, ""), f"{where}.{key}") for key in DESCRIPTION_KEYS}
        continues, follows = cls.class_info.continues_start(section), cls.class_info.follows_prompts
        info = MethodInfo(
            name=name,
            title=to_one_line(about["title"]) or name,
            paper=about["paper"],
            licence=about["licence"] or "not said",
            continues_start=continues,
            group=about["group"] or "sections",
            follows_prompts=follows(section) if callable(follows) else follows and continues,
            note=about["note"],
        )
        return Plugin(cls, _checked(info, f"[{where}]"), f"[{where}]", section[CLASS_KEY])

    def choose_methods(self, selection: str, also: Sequence[str] = ()) -> list[str]:
        """Returns the names of the selected methods, in order and without repeats.

        "all" are systems and floors, and those that the profile names in `also`; a group such as "ablations" is all of
        it.
        """
        if not self.methods:
            raise ConfigError("no methods found: install this package, for example with `pip install -e .`")
        groups: dict[str, list[str]] = {"all": []}
        for name, plugin in self.methods.items():
            groups.setdefault(plugin.info.group, []).append(name)
            if plugin.info.group in DEFAULT_GROUPS or name in also:
                groups["all"].append(name)
        if not split_commas(selection):
            raise ConfigError("nothing selected; give names separated by commas, or all")
        return self._chosen(split_commas(selection), self.methods, "method", groups)

    def choose_metrics(self, names: Iterable[str]) -> list[str]:
        """Returns the metrics of names, groups of `metrics.GROUPS` or "all", in this order and without repeats."""
        return self._chosen(names, self.metrics, "metric", {**GROUPS, "all": tuple(self.metrics)})

    def named_metrics(self, named: Iterable[str]) -> tuple[str, ...]:
        """Returns those of the words that name one metric; the others are groups."""
        return tuple(word for word in dict.fromkeys(named) if word in self.metrics)

    def _chosen(
        self, named: Iterable[str], known: Mapping[str, Any], kind: str, groups: Mapping[str, Sequence[str]]
    ) -> list[str]:
        """Expand group names and drop repeats. A method or metric takes precedence over a group of the same name."""
        expanded = [(word,) if word in known else groups.get(word, (word,)) for word in named]
        chosen = list(dict.fromkeys(name for names in expanded for name in names))
        for name in chosen:
            self._require(name, known, kind, [*groups])
        return chosen

    def _require(self, name: str, known: Mapping[str, Any], kind: str, groups: Sequence[str]) -> None:
        if name in known:
            return
        if f"{kind} {name}" in self.broken:
            raise PluginError(f"{kind} {name!r} cannot be used: {self.broken[f'{kind} {name}']}")
        names = ", ".join([*groups, *sorted(known)]) or "none: install this package with `pip install -e .`"
        near = difflib.get_close_matches(name, [*groups, *known], 1)
        meant = f"; did you mean {near[0]}?" if near else ""
        brought = f"; a {kind} of your own needs --plugin FILE.py" if kind != "method class" and not near else ""
        raise ConfigError(f"unknown {kind} {name!r}; there are {names}{meant}{brought}")


def find_plugins(files: Sequence[str] = ()) -> Catalog:
    """Returns the installed methods and metrics and those of plugin files."""
    broken: dict[str, str] = {}
    entries: dict[str, EntryPoint] = {}
    for entry in find_entry_points("bench.methods"):
        # An installed method takes precedence over a built-in one, unless the name is reserved.
        if entry.name not in entries or entry.module.startswith(BUILT_IN_PREFIXES) == (entry.name in RESERVED_NAMES):
            entries[entry.name] = entry
    methods = _described("method", entries, MethodInfo, broken)
    metrics = _described("metric", metric_entry_points(), MetricInfo, broken)
    classes = _installed("method class", find_entry_points("bench.method_classes"), broken)
    for file in files:
        found_methods, found_metrics = load_plugin_file(file)
        _add(methods, found_methods, file)
        _add(metrics, found_metrics, file)
    _refuse_group_names(methods)
    return Catalog(methods, metrics, broken, classes)


def load_plugin_file(file: str) -> tuple[list[Plugin[MethodInfo]], list[Plugin[MetricInfo]]]:
    """Returns the methods and the metrics of a plugin file that this user has named, which is remembered."""
    path = Path(file)
    if path.suffix != ".py":
        raise PluginError(f"plugin {file}: not a Python file; give one that ends in .py")
    try:
        source = path.read_bytes()
    except OSError as cause:
        raise PluginError(f"plugin {file}: cannot be read ({cause.strerror}); check the path") from cause
    digest = hashlib.sha256(source).hexdigest()
    if (mark := _mark(path, digest)) is not None:
        with contextlib.suppress(OSError):  # without it, `report` asks for the file again
            mark.parent.mkdir(parents=True, exist_ok=True)
            mark.touch()
    name = f"bench_plugin_{digest[:16]}"
    module = ModuleType(name)
    module.__file__ = str(path)
    sys.modules[name] = module  # dataclasses and pickle look a class's module up there
    beside = (str(path.resolve().parent), str(Path.cwd()))
    sys.path += [folder for folder in dict.fromkeys(beside) if folder not in sys.path]  # for what the file imports
    with contextlib.chdir(Path.cwd()), wrap_errors(PluginError, f"plugin {file}: import"):
        exec(compile(source, str(path), "exec"), vars(module))  # noqa: S102 - an import would miss an edit of this second
    classes = dict.fromkeys(c for c in vars(module).values() if isinstance(c, type) and c.__module__ == name)
    described = [(c, vars(c).get("info")) for c in classes]
    methods = [Plugin(c, _checked(info, file), file, digest) for c, info in described if isinstance(info, MethodInfo)]
    metrics = [
        Plugin(c, dataclasses.replace(_checked(info, file), version=f"{info.version}+{digest[:8]}"), file, digest)
        for c, info in described
        if isinstance(info, MetricInfo)
    ]
    if not methods and not metrics:
        raise PluginError(f"plugin {file}: has no class with @method or @metric; see docs/adding-a-method.md")
    required = [(p.cls, "generate") for p in methods] + [(p.cls, name) for p in metrics for name in ("begin", "window")]
    for cls, function in required:
        if not callable(getattr(cls, function, None)):
            raise PluginError(f"plugin {file}: class {cls.__name__} has no `{function}`; write it")
    return methods, metrics


def is_trusted_plugin(file: str) -> bool:
    """Returns whether this user has named a plugin file on this machine before, with the content that it has now.

    A run.json names files, too, and may come from somebody else: importing a file runs it.
    """
    path = Path(file)
    if not path.is_absolute() or not path.is_file():
        return False
    try:
        mark = _mark(path, hashlib.sha256(path.read_bytes()).hexdigest())
    except OSError:
        return False
    return mark is not None and mark.is_file()


def _mark(path: Path, digest: str) -> Path | None:
    """Returns the empty file that stands for a plugin file that was named; None where the user has no cache folder."""
    from metrics.features.cache import default_folder

    features = default_folder()
    name = hashlib.sha256(f"{path.resolve()}\n{digest}".encode(errors="surrogateescape")).hexdigest()
    return None if features is None else features.parent / "plugins" / name


def _installed(word: str, entries: Iterable[EntryPoint], broken: dict[str, str]) -> dict[str, Any]:
    """Returns the classes of entry points by name; `broken` takes the reasons why others cannot be imported."""
    found = {}
    for entry in sorted(entries, key=lambda entry: entry.name):
        try:
            with wrap_errors(PluginError, f"entry point {entry.value}: import"):
                found[entry.name] = entry.load()
        except PluginError as error:
            broken[f"{word} {entry.name}"] = str(error)
    return found


def _described(
    word: str, entries: Mapping[str, EntryPoint], kind: type[Info], broken: dict[str, str]
) -> dict[str, Plugin[Info]]:
    """Returns installed methods or metrics by name."""
    found = {}
    for name, cls in _installed(word, entries.values(), broken).items():
        origin, info = entries[name].value, vars(cls).get("info") if isinstance(cls, type) else None
        try:
            if not isinstance(info, kind) or info.name != name:
                raise PluginError(f"entry point {origin}: not a method or metric with the name {name!r}")
            found[name] = Plugin(cls, _checked(info, f"entry point {origin}"), origin)
        except PluginError as error:
            broken[f"{word} {name}"] = str(error)
    return found


def _checked(info: Info, where: str) -> Info:
    """Returns an `info` whose fields have been checked, since names become paths and words of the command line."""
    try:
        convert_setting(type(info), vars(info), "`info`")
    except ConfigError as error:
        raise PluginError(f"{where}: {error}") from None
    for name, value in vars(info).items():
        if isinstance(value, str) and not value.isprintable():
            raise PluginError(f"{where}: `info`.{name} is {value!r}; give a text on one line")
    for word, name in (("name", info.name), ("group", info.group if isinstance(info, MethodInfo) else "table")):
        if not re.fullmatch(NAME_PATTERN, name):
            raise PluginError(f"{where}: {word} {name!r}: give 1 to 64 lower case letters, digits and underscores")
    return info


def _add(known: dict[str, Plugin[Info]], found: Iterable[Plugin[Info]], file: str) -> None:
    """Adds the plugins of a file; one that has the name of a method or metric of a later release replaces it."""
    for plugin in found:
        name = plugin.info.name
        same = name in known and (known[name].digest, known[name].cls.__name__) == (plugin.digest, plugin.cls.__name__)
        if name in known and not same and (name in RESERVED_NAMES or known[name].digest):
            raise PluginError(f"plugin {file}: the name {name!r} is taken by {known[name].origin}; choose another")
        known[name] = plugin


def _refuse_group_names(methods: Mapping[str, Plugin[MethodInfo]]) -> None:
    """Raise PluginError if a method has a reserved name, or the name of a group that the user defined."""
    groups = {
        plugin.info.group: plugin.origin
        for name, plugin in methods.items()
        if plugin.info.group not in (name, *DEFAULT_GROUPS) and not plugin.is_built_in
    }
    user_groups = set(groups)
    if user_groups & methods.keys():
        user_groups -= {"sections", *(section.get("group") for section in packaged_sections().values())}
    names = {name for name, plugin in methods.items() if name in RESERVED_NAMES or not plugin.is_built_in}
    taken = [
        (methods[name].origin, "method", name) for name in names & {*user_groups, *RESERVED_GROUPS, *RESERVED_WORDS}
    ]
    taken += [(groups[name], "group", name) for name in groups.keys() & {*RESERVED_WORDS}]
    for origin, what, name in sorted(taken):
        raise PluginError(f"{origin}: a {what} {name!r} has the name of a group that is there already; choose another")
