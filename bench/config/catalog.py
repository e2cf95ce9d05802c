"""Find methods and metrics in installed packages, `baselines/`, plugin files and sections of a profile.

Packages register them in the entry-point groups `bench.methods` and `bench.metrics`. The built-in metrics are listed
in `metrics.registry`. A plugin that cannot be imported is listed with the reason, and raises an error only if it is
selected. A `[methods.NAME]` section with `class = "..."` defines a method. Its class is an entry point in the group
`bench.method_classes`, or another method, whose settings and description the section inherits.

Example:
    >>> catalog = find_plugins()
    >>> catalog.methods["still"].info.title
    'Still'
"""

import dataclasses
import difflib
import hashlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import reduce
from importlib.metadata import EntryPoint
from pathlib import Path
from typing import Any

from bench._system.console import split_commas, to_one_line
from bench._system.process_signals import announce_crash
from bench.config.discovery import UserModule, list_user_modules
from bench.config.environment import PACKAGE_ROOT
from bench.config.importing.plugin_import import import_entry_point, import_plugin_file, import_user_module
from bench.config.importing.scopes import forget_outdated_modules
from bench.config.inheritance import BUILT_IN_PREFIXES
from bench.config.plugin import DESCRIPTION_KEYS, Plugin, apply_start_setting, validate_info
from bench.config.plugin_trust import trust_plugin
from bench.config.presets import MODERN_PROFILE, load_presets
from bench.config.profile import convert_setting
from bench.config.profile_sections import CLASS_KEY, Settings, as_section, inherit_section
from bench.config.typed_values import read_section, read_text
from bench.errors import ConfigError, PluginError
from generators.api import MethodInfo
from metrics.api import MetricInfo
from metrics.cards import load_cards
from metrics.names import find_name, find_names
from metrics.registry import GROUPS, RESERVED_METRICS, find_entry_points, metric_entry_points
from metrics.runtime.standard_input import withhold_stdin

DEFAULT_GROUPS = ("table", "floor")
"""The method groups that `all` selects in every profile: the compared models and the trivial baselines."""

REFERENCE_GROUPS = ("floor", "ceiling")
"""The groups of the trivial baselines and the ground truth, which are neither ranked nor reviewed."""

SECTIONS_GROUP = "sections"
"""The group of a method that a section of a profile defines, unless the section names another."""

TABLE_1_GROUP = "table1"

PAPER_MODELS = (
    *("sparsectrl", "i2vgen_xl", "dynamicrafter_xl", "seine", "svd"),
    *("freenoise", "opensora", "opensora_plan", "streaming_t2v"),
)
"""The members of `TABLE_1_GROUP`: the nine models of StreamingT2V's Table 1, in the paper's order."""

ABLATIONS_GROUP = "ablations"

ABLATED_MODEL = "streaming_t2v"
"""The complete model, of which each built-in member of `ABLATIONS_GROUP` changes one part."""


RESERVED_WORDS = ("all", "first_chunk")
"""Names that no method or group may have. `all` selects methods, and `first_chunk` is a section of the profile."""


RESERVED_NAMES = frozenset(
    {
        *RESERVED_METRICS,
        *("dynamicrafter_xl", "freenoise", "freenoise_animatediff", "i2vgen_xl", "naive", "opensora", "opensora_plan"),
        *("pan", "seine", "sparsectrl", "still", "streaming_t2v", "streaming_t2v_concat", "streaming_t2v_no_apm"),
        *("streaming_t2v_no_cam", "streaming_t2v_sparse", "svd"),
    }
)
"""The reserved names. This list never grows: a plugin takes precedence over every other method, metric or group."""

FIRST_CHUNK = "first_chunk"
"""The reserved method name of the model that generates the shared first chunks."""


RESERVED_GROUPS = (ABLATIONS_GROUP,)
"""The reserved names of method groups."""


@dataclass(frozen=True)
class Catalog:
    """All methods and metrics that a run can select.

    Attributes:
        broken: The reasons why entry points or modules cannot be used, by "method NAME" or "metric NAME".
        classes: The classes that a section of a profile can name with `class`.
        unusable_methods: The names that the user's broken methods declare. No preset runs in their place.
        joins_preset_groups: Whether a user's method can join a group of presets. Otherwise its group replaces theirs.
    """

    methods: Mapping[str, Plugin[MethodInfo]]
    metrics: Mapping[str, Plugin[MetricInfo]]
    broken: Mapping[str, str]
    classes: Mapping[str, type[Any]] = field(default_factory=dict)
    unusable_methods: frozenset[str] = frozenset()
    joins_preset_groups: bool = False

    def with_sections(self, sections: Mapping[str, Settings]) -> Catalog:
        """Return a copy of the catalog that includes the methods which `[methods.NAME]` sections define."""
        definitions = {name: as_section(section) for name, section in sections.items() if CLASS_KEY in section}
        extends_modern = any(section.extends_modern for section in definitions.values())
        for name in sorted(definitions.keys() & self.methods.keys()):
            existing = self.methods[name]
            if name in RESERVED_NAMES or not (existing.is_built_in or name in load_presets()):
                raise ConfigError(f"[methods.{name}]: the name is taken by {existing.origin}; choose another")
            if not existing.is_built_in:
                del definitions[name]  # A plugin takes precedence over a preset.
        for name in definitions.keys() & self.unusable_methods:
            if definitions[name].is_preset:
                del definitions[name]
        methods = {**self.methods, **{name: self._resolve_section(name, definitions)[0] for name in definitions}}
        methods = {name: apply_start_setting(plugin, sections) for name, plugin in methods.items()}
        _check_group_names(methods)
        return replace(self, methods=methods, joins_preset_groups=extends_modern)

    def hashes(self, files: Sequence[str]) -> dict[str, str]:
        """Return the SHA-256 that each plugin file had when it was imported, by path."""
        digests = {plugin.origin: plugin.digest for plugin in self.methods.values()}
        digests |= {plugin.origin: plugin.digest for plugin in self.metrics.values()}
        return {file: digests[file] for file in files if file in digests}

    def method_class(self, section: Settings, where: str) -> type[Any]:
        """Return the class that a section names. `where` is the section's name, for error messages."""
        name = section[CLASS_KEY]
        if not isinstance(name, str):
            raise ConfigError(f'[{where}]: class must be a string such as "diffusers_video", got {name!r}')
        self._require(name, self.classes, "method class", [])
        return self.classes[name]

    def _resolve_section(
        self, name: str, definitions: Mapping[str, Settings], children: tuple[str, ...] = ()
    ) -> tuple[Plugin[MethodInfo], Settings]:
        """Return the method that a section defines, and the section merged with the definitions that it inherits.

        `children` are the sections that led here, to detect cycles.
        """
        section = definitions[name]
        parent_name = section[CLASS_KEY]
        is_class = not isinstance(parent_name, str) or parent_name in self.classes
        if is_class or f"method class {parent_name}" in self.broken:
            return self._define_method(name, section), section
        if parent_name in (*children, name):
            raise ConfigError(f'[methods.{name}]: class = "{parent_name}" leads back to itself. Name another method.')
        if parent_name in definitions:
            parent, inherited = self._resolve_section(parent_name, definitions, (*children, name))
            section = inherit_section(inherited, section)
        else:
            kind = "method" if f"method {parent_name}" in self.broken else "method class"
            self._require(
                parent_name, self.methods, kind, [*sorted(self.classes), *sorted(definitions.keys() - {name})]
            )
            parent = self.methods[parent_name]
        if parent.root.info.name in definitions:  # The settings decide how a method class uses the first chunk.
            info = self._define_method(name, section).info
        else:
            given = {key: read_text(section, key) for key in DESCRIPTION_KEYS if key in section}
            description = convert_setting(dict[str, str], given, f"methods.{name}")
            description["title"] = to_one_line(description.get("title", "")) or name
            info = validate_info(replace(parent.info, name=name, **description), f"[methods.{name}]")
        return replace(parent, info=info, parent=parent, is_preset=False), section

    def _define_method(self, name: str, section: Settings) -> Plugin[MethodInfo]:
        where = f"methods.{name}"
        cls = self.method_class(section, where)
        description = {key: convert_setting(str, read_text(section, key), f"{where}.{key}") for key in DESCRIPTION_KEYS}
        settings = read_section(cls, section).values if as_section(section).own else section
        continues = cls.class_info.continues_start(settings)
        follows = cls.class_info.follows_prompts
        info = MethodInfo(
            name=name,
            title=to_one_line(description["title"]) or name,
            paper=description["paper"],
            licence=description["licence"] or "not said",
            continues_start=continues,
            group=description["group"] or SECTIONS_GROUP,
            follows_prompts=follows(settings) if callable(follows) else follows and continues,
            note=description["note"],
        )
        is_preset = as_section(section).is_preset
        return Plugin(cls, validate_info(info, f"[{where}]"), f"[{where}]", section[CLASS_KEY], is_preset=is_preset)

    def choose_methods(self, selection: str, also: Sequence[str] = ()) -> list[str]:
        """Return the names of the selected methods, in order and without duplicates.

        Args:
            selection: Comma-separated names or titles of methods, names of groups, or "all".
            also: Methods that "all" selects in addition to `DEFAULT_GROUPS`.
        """
        if not self.methods:
            raise ConfigError("no methods found: install this package, for example with `pip install -e .`")
        if not split_commas(selection):
            raise ConfigError("no method selected. Pass comma-separated names, or all.")
        groups = self._list_groups(also)
        # A user's group takes precedence over a preset of its name.
        names = [name for name, plugin in self.methods.items() if not (plugin.is_preset and name in groups)]
        chosen = _expand_groups(self.find_method_names(split_commas(selection)), names, groups)
        for name in chosen:
            self._require(name, self.methods, "method", [*groups])
        return chosen

    def list_method_titles(self) -> list[tuple[str, str]]:
        """Return the name and the title of each method."""
        return [(name, plugin.info.title) for name, plugin in self.methods.items()]

    def find_method_names(self, words: Sequence[str]) -> list[str]:
        """Replace the titles in a list of methods with their names. Groups and unknown words stay as they are."""
        exact = {*self._list_groups(()), *self.list_broken("method")}
        return find_names(words, self.list_method_titles(), exact=exact, error=ConfigError)

    def list_broken(self, kind: str) -> list[str]:
        """Return the names that cannot be used. `kind` is "method" or "metric"."""
        return [key.removeprefix(f"{kind} ") for key in self.broken if key.startswith(f"{kind} ")]

    def _list_groups(self, also: Sequence[str]) -> dict[str, list[str]]:
        """Return the names of the methods in each group, including "all"."""
        own_groups = {plugin.info.group for plugin in self.methods.values() if not plugin.root.is_preset}
        replaced_groups = set() if self.joins_preset_groups else own_groups
        groups: dict[str, list[str]] = {"all": []}
        for name, plugin in self.methods.items():
            group = plugin.info.group
            if not (plugin.is_preset and group in replaced_groups and group == load_presets()[name].section["group"]):
                groups.setdefault(group, []).append(name)
            if group in DEFAULT_GROUPS or name in also:
                groups["all"].append(name)
        if TABLE_1_GROUP not in self.unusable_methods:  # A user's method keeps its name even if its import fails.
            groups.setdefault(TABLE_1_GROUP, list(PAPER_MODELS))
        return groups

    def note_unusable_methods(self) -> list[str]:
        """Return a note for each entry point or module whose methods cannot be selected."""
        reasons = [reason for key, reason in self.broken.items() if key.startswith("method ")]
        return [f"skipping {reason}" for reason in dict.fromkeys(reasons)]

    def choose_metrics(self, names: Iterable[str]) -> list[str]:
        """Expand metric names, groups in `metrics.GROUPS` and "all" into names, in order and without duplicates."""
        groups = {**GROUPS, "all": tuple(self.metrics)}
        chosen = _expand_groups(names, self.metrics, groups)
        for name in chosen:
            self._require(name, self.metrics, "metric", [*groups])
        return list(dict.fromkeys(map(self._find_scored_metric, chosen)))

    def _find_scored_metric(self, name: str) -> str:
        """Return the metric that is computed for a name. See `metrics.cards.MetricCard.scored_with`."""
        card = load_cards().get(name) if self.metrics[name].is_built_in else None
        return card.scored_with if card and card.scored_with else name

    def named_metrics(self, named: Iterable[str]) -> tuple[str, ...]:
        """Return the metrics that were requested by their own name, not through a group."""
        return tuple(dict.fromkeys(self._find_scored_metric(word) for word in named if word in self.metrics))

    def _require(self, name: str, known: Mapping[str, Any], kind: str, groups: Sequence[str]) -> None:
        """Raise an error with the reason or with suggestions if `name` is not in `known`."""
        if name in known:
            return
        if f"{kind} {name}" in self.broken:
            raise PluginError(f"{kind} {name!r} cannot be used: {self.broken[f'{kind} {name}']}")
        if kind != "metric" and name not in groups and _is_preset(name):
            raise ConfigError(
                f"unknown {kind} {name!r} in this profile. Presets need a profile for pretrained models, such as "
                f"{MODERN_PROFILE}, table1 or a file that extends one"
            )
        available = ", ".join([*groups, *sorted(known)]) or "none (install this package with `pip install -e .`)"
        message = f"unknown {kind} {name!r}. Available: {available}"
        if similar := difflib.get_close_matches(name.lower(), [*groups, *known], 1):
            message += f". Did you mean {similar[0]}?"
        elif kind == "method class":
            message += ". If a plugin file defines this method, pass --plugin FILE.py"
        else:
            message += f". To use your own {kind}, pass --plugin FILE.py"
            if kind == "method":
                message += f", or put the file into {PACKAGE_ROOT / 'baselines'}"
        raise ConfigError(message)


def _expand_groups(words: Iterable[str], names: Collection[str], groups: Mapping[str, Sequence[str]]) -> list[str]:
    """Replace groups with their members, and drop repeats. One of `names` takes precedence over a group."""
    expanded = [(word,) if word in names else groups.get(word, (word,)) for word in words]
    return list(dict.fromkeys(name for members in expanded for name in members))


def _is_preset(text: str) -> bool:
    """Return whether some text is the name, the title or the group of a preset."""
    titles = [(name, preset.section["title"]) for name, preset in load_presets().items()]
    return text in _list_preset_groups() or find_name(text, titles, error=ConfigError) in load_presets()


def _list_preset_groups() -> set[str]:
    return {preset.section["group"] for preset in load_presets().values()}


@withhold_stdin()
def find_plugins(files: Sequence[str] = (), *, user_methods: bool = True) -> Catalog:
    """Return a catalog of the installed methods and metrics, the methods in `baselines/`, and those in `files`.

    Importing a method may change the whole process. A process that scores therefore passes `user_methods=False`, which
    leaves out the methods of other packages and the user's methods in `baselines/`.
    """
    forget_outdated_modules()
    broken: dict[str, str] = {}

    def find_method_entries(group: str) -> list[EntryPoint]:
        return [
            entry for entry in find_entry_points(group) if user_methods or entry.module.startswith(BUILT_IN_PREFIXES)
        ]

    entries: dict[str, EntryPoint] = {}
    for entry in find_method_entries("bench.methods"):
        # An installed method takes precedence over a built-in one, unless the name is reserved.
        if entry.name not in entries or entry.module.startswith(BUILT_IN_PREFIXES) == (entry.name in RESERVED_NAMES):
            entries[entry.name] = entry
    methods = _load_plugins("method", entries, MethodInfo, broken)
    metrics = _load_plugins("metric", metric_entry_points(), MetricInfo, broken)
    classes = _load_entry_points("method class", find_method_entries("bench.method_classes"), broken)
    unusable_methods = entries.keys() - methods.keys()
    if user_methods:
        unusable_methods |= _add_user_modules(methods, broken)
    _check_group_names(methods)
    return reduce(add_plugin_file, files, Catalog(methods, metrics, broken, classes, frozenset(unusable_methods)))


@withhold_stdin()
def add_plugin_file(catalog: Catalog, file: str) -> Catalog:
    """Return a catalog with the methods and metrics of one more file. Raise PluginError if it cannot be used."""
    found_methods, found_metrics = load_plugin_file(file)
    methods, metrics = dict(catalog.methods), dict(catalog.metrics)
    _add_plugins(methods, found_methods, file)
    _add_plugins(metrics, found_metrics, file)
    _check_group_names(methods)
    return replace(catalog, methods=methods, metrics=metrics)


def _add_user_modules(methods: dict[str, Plugin[MethodInfo]], broken: dict[str, str]) -> set[str]:
    """Add the user's methods in `baselines/`, and return the names of those that fail. Record reasons in `broken`."""
    unusable: set[str] = set()
    modules = []
    for path in list_user_modules():
        if path.name.startswith("_"):
            continue
        try:
            modules.append(UserModule(path))
        except PluginError as error:
            broken[f"method {path.stem}"] = str(error)
    for module in modules:
        try:
            found = _load_user_module(module, methods)
        except PluginError as error:
            free = [name for name in module.declared_names if name not in methods and f"method {name}" not in broken]
            broken.update({f"method {name}": str(error) for name in free or [module.name]})
            unusable.update(free)
            continue
        methods.update(found)
        if module.sources and not found and not any(other.imports(module) for other in modules):
            broken[f"method {module.name}"] = (
                f"{module.origin}: has no class with @method; see docs/guides/add-a-method.md. "
                "If it is not a method, start its name with an underscore"
            )
    return unusable


def _load_user_module(module: UserModule, known: Mapping[str, Plugin[MethodInfo]]) -> dict[str, Plugin[MethodInfo]]:
    """Return a module's methods by name. Raise PluginError if one is invalid or conflicts with a `known` method."""
    found: dict[str, Plugin[MethodInfo]] = {}
    for cls in _import_with_crash_notice(module):
        info = validate_info(cls.info, module.origin)
        _require_functions(cls, ["generate"], module.origin)
        if other := known.get(info.name) or found.get(info.name):
            raise PluginError(f"{module.origin}: the name {info.name!r} is taken by {other.origin}; choose another")
        found[info.name] = Plugin(
            cls, info, module.origin, module.digest, is_discovered=True, files=tuple(module.sources)
        )
    _check_group_names({**known, **found})
    return found


def _import_with_crash_notice(module: UserModule) -> list[type[Any]]:
    """Import a module in `baselines/`. Every command does so unasked, and must name a module that kills it."""
    if not module.list_method_files():
        return []
    notice = (
        f"error: Python ended while it imported {module.path}. Every command imports the methods in baselines/. "
        "Move the code that crashes into `generate`, or start the name with an underscore to disable the method."
    )
    with announce_crash(notice):
        return import_user_module(module)


def load_plugin_file(file: str) -> tuple[list[Plugin[MethodInfo]], list[Plugin[MetricInfo]]]:
    """Import a plugin file and return its methods and metrics. The file is trusted from then on.

    Raises:
        PluginError: The file cannot be imported, or defines no valid method or metric.
    """
    path = Path(file)
    if path.suffix != ".py":
        raise PluginError(f"plugin {file}: not a Python file. The name must end in .py")
    try:
        source = path.read_bytes()
    except OSError as cause:
        raise PluginError(f"plugin {file}: cannot be read ({cause.strerror}); check the path") from cause
    digest = hashlib.sha256(source).hexdigest()
    trust_plugin(path, digest)
    described = [(cls, vars(cls).get("info")) for cls in import_plugin_file(file, source, digest)]
    methods = [
        Plugin(cls, validate_info(info, file), file, digest, code=source)
        for cls, info in described
        if isinstance(info, MethodInfo)
    ]
    metrics = [
        Plugin(
            cls, dataclasses.replace(validate_info(info, file), version=f"{info.version}+{digest[:8]}"), file, digest
        )
        for cls, info in described
        if isinstance(info, MetricInfo)
    ]
    if not methods and not metrics:
        raise PluginError(f"plugin {file}: has no class with @method or @metric; see docs/guides/add-a-method.md")
    for method in methods:
        _require_functions(method.cls, ["generate"], f"plugin {file}")
    for metric in metrics:
        _require_functions(metric.cls, ["begin", "window"], f"plugin {file}")
    return methods, metrics


def _require_functions(cls: type[Any], names: Sequence[str], where: str) -> None:
    for name in names:
        if not callable(getattr(cls, name, None)):
            raise PluginError(f"{where}: class {cls.__name__} has no `{name}` method. Implement it.")


def _load_entry_points(kind: str, entries: Iterable[EntryPoint], broken: dict[str, str]) -> dict[str, Any]:
    """Import entry points and return their classes by name. Record import errors in `broken`."""
    classes = {}
    for entry in sorted(entries, key=lambda entry: entry.name):
        try:
            classes[entry.name] = import_entry_point(entry)
        except PluginError as error:
            broken[f"{kind} {entry.name}"] = str(error)
    return classes


def _load_plugins[Info: (MethodInfo, MetricInfo)](
    kind: str, entries: Mapping[str, EntryPoint], info_type: type[Info], broken: dict[str, str]
) -> dict[str, Plugin[Info]]:
    """Load and validate installed methods or metrics, and return them by name. Record errors in `broken`."""
    plugins = {}
    for name, cls in _load_entry_points(kind, entries.values(), broken).items():
        origin = entries[name].value
        info = vars(cls).get("info") if isinstance(cls, type) else None
        try:
            if not isinstance(info, info_type) or info.name != name:
                raise PluginError(f"entry point {origin}: not a method or metric with the name {name!r}")
            plugins[name] = Plugin(cls, validate_info(info, f"entry point {origin}"), origin)
        except PluginError as error:
            broken[f"{kind} {name}"] = str(error)
    return plugins


def _add_plugins[Info: (MethodInfo, MetricInfo)](
    known: dict[str, Plugin[Info]], plugins: Iterable[Plugin[Info]], file: str
) -> None:
    """Add a file's plugins to `known`. A plugin replaces an installed one of the same name, unless that is reserved."""
    for plugin in plugins:
        name = plugin.info.name
        same = name in known and (known[name].digest, known[name].cls.__name__) == (plugin.digest, plugin.cls.__name__)
        is_from_other_file = name in known and known[name].digest and not known[name].is_discovered
        if name in known and not same and (name in RESERVED_NAMES or is_from_other_file):
            raise PluginError(f"plugin {file}: the name {name!r} is taken by {known[name].origin}; choose another")
        known[name] = plugin


def _check_group_names(methods: Mapping[str, Plugin[MethodInfo]]) -> None:
    """Raise PluginError if a method has a reserved name, or the name of a group that the user defined."""
    groups = {
        plugin.info.group: plugin.origin
        for name, plugin in methods.items()
        if plugin.info.group not in (name, *DEFAULT_GROUPS) and not plugin.is_built_in
    }
    user_groups = set(groups)
    if user_groups & methods.keys():
        user_groups -= {"sections", *_list_preset_groups()}
    own_names = {name for name, plugin in methods.items() if not plugin.is_built_in and not plugin.is_preset}
    names = own_names | (RESERVED_NAMES & methods.keys())
    taken = [
        (methods[name].origin, "method", name) for name in names & {*user_groups, *RESERVED_GROUPS, *RESERVED_WORDS}
    ]
    taken += [(groups[name], "group", name) for name in groups.keys() & {*RESERVED_WORDS}]
    for origin, kind, name in sorted(taken):
        raise PluginError(f"{origin}: the {kind} name {name!r} is already used by a group. Choose another name.")
