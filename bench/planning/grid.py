"""Build the grid of videos that a command generates or scores, each with its cache key.

A cache key is a hash of exactly those inputs that determine the bytes of a video. A later run therefore finds the same
video again, and a changed setting never reuses an old one. This module imports no heavy libraries, so that a run with
nothing to do ends right after reading its records.

Example:
    >>> content_key({"method": "still", "seed": 0}) == content_key({"seed": 0, "method": "still"})
    True
"""

import dataclasses
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime
from itertools import product
from typing import Any

import msgspec

from baselines.adapters.program.command import KEY_VALUES, Command
from bench._system.console import escape_text
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.method_source import MethodSource, locate_class, locate_method
from bench.config.plugin import Plugin, find_section
from bench.config.profile import Overrides, Profile
from bench.config.profile_sections import CLASS_KEY, Settings, as_section
from bench.config.prompt import Prompt, PromptSet
from bench.config.provenance import collect_provenance, current_release
from bench.config.resolved_settings import metric_settings, resolve_and_validate
from bench.config.settings import (
    cache_key_settings,
    construct,
    drop_added_defaults,
    list_unkeyed_names,
)
from bench.errors import ConfigError
from bench.failures.policy import decide
from bench.identity.keys import content_key
from bench.planning.prompt_selection import choose_prompts, warn_about_late_switches
from bench.store.cell import Cell, ExternalVideo
from bench.store.records import Failure, Record, Status
from bench.store.renaming import Rename
from bench.store.run_info import (
    SCHEMA,
    EarlierPaths,
    RunInfo,
    UnusedSection,
    VideoSet,
    column_order,
    external_method_info,
    select_video_settings,
)
from generators.api import MethodInfo
from generators.first_chunk import FirstChunk
from generators.native_format import NativeFormat, needs_crop
from generators.seeds import LARGEST_SEED
from generators.supervision.redaction import Secrets


@dataclass(frozen=True)
class Placement:
    """The processes in which plugins run. See `bench.execution.placement`. By default, all share their worker's.

    Attributes:
        own_process: The methods that generate in a process of their own.
        hidden_plugins: The plugin files that workers do not import, because they need nothing from them.
        plugin_folders: The folders of all plugins, where a method may find a module that its own folder lacks.
        uses_caller_state: The methods that stay in the calling program, because they use its modules.
        retried_in_own_process: The user's other methods in the calling program, which leave it for a retry.
        avoids_caller: Whether nothing is generated or scored in the calling process, even by the serial executor.
    """

    own_process: frozenset[str] = frozenset()
    hidden_plugins: frozenset[str] = frozenset()
    plugin_folders: tuple[str, ...] = ()
    uses_caller_state: frozenset[str] = frozenset()
    retried_in_own_process: frozenset[str] = frozenset()
    avoids_caller: bool = False


@dataclass(frozen=True)
class Grid:
    """The videos of a command (methods x prompts x seeds), with everything that a worker needs to process them.

    Attributes:
        profile: The profile, with overrides applied.
        prompt_set: The label of the prompt list.
        methods: Resolved settings by method name, in command order. The settings are empty for external videos.
        titles: Display names by method name.
        metrics: Resolved settings by metric name, in table order.
        first_chunk: Resolved settings of the first-chunk model.
        plugins: Paths of the plugin files.
        cells: One `Cell` (a method, prompt and seed) per video, ordered by method.
        plugin_hashes: The SHA-256 of each plugin file at planning time.
        feature_cache: The cache folder for features of external videos, or "" to disable caching.
        named_metrics: The metrics that the command requests by name rather than through a group or the profile.
        reference: The name of the model that the others are compared with, or "".
        redo: Which videos to process again: "failed", "all", "mixed" or "".
        accepts_changes: Whether stored results stay valid although their plugin or its files have changed.
        accepted_code: `VideoSet.accepted_code` of each edited method whose videos that option keeps.
        keeps_methods_loaded: Whether workers keep the built-in methods loaded and proceed prompt by prompt.
        profile_named: Whether a `score` command names its profile.
        folders: The folder of each model that is named after it.
        renames: The stored models that get another name before the command starts.
        unsupported_sizes: Why a method cannot generate the requested resolution or length, by method name.
        native_formats: The own format of each method that states one, or that has a finished video.
        start_format: The own format of the first chunks if they are cropped.
        versions: For each generated method, a hash of all that determines its videos, except their prompts and seeds.
        related_keys: The keys of stored videos that have these versions, but that run.json assigns to no version yet.
        earlier_paths: The moved paths of each method and of `FIRST_CHUNK`. See `bench.planning.reuse.moved_project`.
        sources: Where each generating method comes from, including `FIRST_CHUNK`.
        unkeyed_settings: Each method's value of `Record.unkeyed_settings`.
        placement: The processes in which the methods and metrics run.
        redo_id: Identifies a `--redo all`, which does not process a video with this ID again.
        resumed_ids: The IDs of the earlier commands whose `--redo all` this one finishes. Their videos are kept too.
        wrong_starts: For `--redo mixed`, the hash of the first chunk that each video to replace has continued, by key.
        owner: Identifies the command, and its repetitions, in the marks of `bench.execution.interruptions`.
        is_stored: Whether the cells are the finished videos of the results folder, which only get more scores.
        num_unfinished: The number of that folder's videos that are left out, because they failed or have no record.
        kept_keys: The stored external videos of the command's models that it does not name, and that stay listed.
        profile_source, overrides: The `--profile` and `--set` of a `run` command.
        secrets: Those in the settings, and in the variables that plugins set when they are imported.
    """

    profile: Profile
    prompt_set: str
    prompts: tuple[Prompt, ...]
    seeds: tuple[int, ...]
    methods: Mapping[str, Settings]
    titles: Mapping[str, str]
    metrics: Mapping[str, Settings]
    first_chunk: Settings
    plugins: tuple[str, ...]
    cells: tuple[Cell, ...]
    plugin_hashes: Mapping[str, str] = field(default_factory=dict)
    feature_cache: str = ""
    named_metrics: tuple[str, ...] = ()
    reference: str = ""
    redo: str = ""
    accepts_changes: bool = False
    accepted_code: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    keeps_methods_loaded: bool = False
    profile_named: bool = False
    folders: Mapping[str, str] = field(default_factory=dict)
    renames: tuple[Rename, ...] = ()
    unsupported_sizes: Mapping[str, str] = field(default_factory=dict)
    versions: Mapping[str, str] = field(default_factory=dict)
    related_keys: Mapping[str, Sequence[str]] = field(default_factory=dict)
    earlier_paths: Mapping[str, EarlierPaths] = field(default_factory=dict)
    sources: Mapping[str, MethodSource] = field(default_factory=dict)
    unkeyed_settings: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    placement: Placement = field(default_factory=Placement)
    redo_id: str = ""
    native_formats: Mapping[str, NativeFormat] = field(default_factory=dict)
    start_format: NativeFormat | None = None
    is_stored: bool = False
    num_unfinished: int = 0
    profile_source: str = ""
    overrides: Overrides = field(default=(), repr=False)
    secrets: Secrets = field(default_factory=dict, repr=False)
    resumed_ids: frozenset[str] = frozenset()
    wrong_starts: Mapping[str, str] = field(default_factory=dict)
    owner: str = ""
    kept_keys: frozenset[str] = frozenset()

    @property
    def generates_videos(self) -> bool:
        """False if the command only scores videos, which are external or stored."""
        return bool(self.sources)

    @property
    def redone_ids(self) -> frozenset[str]:
        """The values of `Record.redo_id` whose videos `--redo all` does not process again."""
        return (self.resumed_ids | {self.redo_id}) - {""}

    def get_base_name(self, method: str) -> str:
        """Return the name under which a method's weights, memory and speed are listed. See `MethodInfo.based_on`."""
        source = self.sources.get(method)
        return source.base_name if source is not None and source.base_name else method

    def needs_first_chunk(self, method: str) -> bool:
        """Return whether any video of a method continues a first chunk."""
        return any(cell.start_key for cell in self.cells if cell.method == method)

    def select_with_first_chunk(self, methods: Collection[str]) -> dict[str, Settings]:
        """Return the settings of some methods by name, and those of `FIRST_CHUNK` if one of the methods needs it."""
        models = {name: settings for name, settings in self.methods.items() if name in methods}
        if any(self.needs_first_chunk(name) for name in models):
            models[FIRST_CHUNK] = self.first_chunk
        return models


def external_key(video: ExternalVideo, row: str, prompt: str | list[object], seed: int) -> str:
    """Return the cache key of an external video. `row` is the model's name and `prompt` is `Prompt.identity`."""
    seams: object
    if isinstance(video.seams, range):
        seams = {"first": video.seams.start, "chunk": video.seams.step}
    else:
        seams = list(video.seams)
    parts = {
        "schema": SCHEMA,
        "video": video.content or escape_text(video.path),
        "num_frames": video.num_frames,
        "seams": seams,
        "row": row,
        "prompt": prompt,
        "seed": seed,
    }
    if video.max_damaged is not None:
        parts["max_damaged"] = video.max_damaged
    if video.wanted is not None:
        parts["format"] = asdict(video.wanted)
    return content_key(parts)


def video_keys(
    profile: Profile, start: Settings, method: str, made_by: Settings, prompt: Prompt, seed: int
) -> tuple[str, str]:
    """Return the cache keys of a generated video and of its first chunk.

    `start` and `made_by` hold the settings of the first-chunk model and of the method that affect the frames. The
    thread count is part of both keys, because it changes the rounding of floating-point sums.
    """
    video = msgspec.structs.asdict(profile.video)
    shape = {name: value for name, value in video.items() if name != "num_frames"}
    shared = {"schema": SCHEMA, "threads": profile.run.threads, "seed": seed, "start": start}
    video_parts = {"prompt": prompt.identity, "method": method, "made_by": made_by, "video": video}
    if crops_first_chunk(start, profile.video.height, profile.video.width):
        shape["cropped"] = True  # A stored chunk without this entry is stretched, and must not be continued.
    return content_key(shared | video_parts), content_key(shared | {"prompt": prompt.text, "video": shape})


def crops_first_chunk(start: Settings, height: int, width: int) -> bool:
    """Return whether these are the settings of a `FirstChunk` whose aspect ratio differs from the video's."""
    size = start.get("base_height", 0), start.get("base_width", 0)
    is_known = all(isinstance(side, int) and side > 0 for side in (*size, height, width))
    return "refiner" in start and is_known and needs_crop(size, (height, width))


def with_keys(grid: Grid, method: str, start: Settings, made_by: Settings) -> Grid:
    """Return the grid with the keys and the version that a method has under other arguments of `video_keys`."""
    cells = list(grid.cells)
    for index, cell in enumerate(cells):
        if cell.method == method:
            key, start_key = video_keys(grid.profile, start, method, made_by, cell.prompt, cell.seed)
            cells[index] = replace(cell, key=key, start_key=start_key if cell.start_key else "")
    version, _ = video_keys(grid.profile, start, method, made_by, Prompt("", ""), seed=0)
    return replace(grid, cells=tuple(cells), versions={**grid.versions, method: version})


def pin_settings(cls: type[Any], settings: Settings) -> Settings:
    """Return a method's settings with the values that its keys hold. See `bench.planning.reuse.stored_videos`."""
    if not issubclass(cls, Command):
        return settings
    return {name: KEY_VALUES.get(name, value) for name, value in settings.items()}


def identify_generator(method: Plugin[MethodInfo], settings: Settings) -> Settings:
    """Return the settings and the hash of the code with which a method enters the keys of its videos."""
    key_settings = cache_key_settings(drop_added_defaults(method.cls, settings))
    return {"settings": key_settings, "digest": method.digest, **method.inherited_class}


def empty_record(grid: Grid, cell: Cell, status: Status, reason: str) -> Record:
    """Return a record that has no video and no scores. The record of an external video names its file."""
    title = grid.titles[cell.method]
    record = Record(cell.key, cell.method, title, cell.prompt, cell.seed, status, reason, release=current_release())
    if cell.external is None:
        return replace(record, unkeyed_settings=grid.unkeyed_settings.get(cell.method, {}), extra=cell.extra)
    return replace(record, source=cell.external.path, content=cell.external.content, extra=cell.extra)


def failed_record(grid: Grid, cell: Cell, failure: Failure) -> Record:
    """Return the record of a video that could not be generated or read."""
    status = decide(failure.stage, failure.cause).stored
    record = empty_record(grid, cell, status, failure.reason)
    return replace(record, failure=failure, traceback=failure.traceback, refused=failure.cause == "unsupported")


def plan(
    catalog: Catalog,
    profile: Profile,
    *,
    methods: str = "all",
    prompts: str | Sequence[str] | PromptSet = "",
    seeds: Sequence[int] = (),
    plugins: Sequence[str] = (),
    switch_every: str = "",
    score_prompt: str | Sequence[str] = "",
) -> Grid:
    """Return the grid of a `run` command, ordered by method."""
    catalog = catalog.with_sections(profile.methods)
    _reject_unknown_sections(catalog, profile)
    names = catalog.choose_methods(methods, profile.run.also)
    prompt_set = (
        prompts if isinstance(prompts, PromptSet) else choose_prompts(prompts, profile, switch_every, score_prompt)
    )
    warn_about_late_switches(prompt_set, profile.video.num_frames)
    start, start_identity = resolve_start_settings(catalog, profile)
    method_settings = {
        name: resolve_and_validate(
            catalog.methods[name].cls, find_section(catalog.methods[name], profile), profile.run, f"methods.{name}"
        )
        for name in names
    }
    seeds = tuple(dict.fromkeys(seeds or profile.run.seeds))
    for seed in seeds:
        if type(seed) is not int or not 0 <= seed <= LARGEST_SEED:
            raise ConfigError(f"invalid seed {seed!r}: seeds must be integers from 0 to {LARGEST_SEED}")
    cells: list[Cell] = []
    versions = {}
    for name in names:
        plugin = catalog.methods[name]
        reads_start = plugin.info.reads_start and getattr(
            construct(plugin.cls, method_settings[name], name), "needs_start", True
        )
        generator_settings = identify_generator(plugin, pin_settings(plugin.cls, method_settings[name]))
        versions[name], _ = video_keys(profile, start_identity, name, generator_settings, Prompt("", ""), seed=0)
        for number, (prompt, seed) in enumerate(product(prompt_set.prompts, seeds)):
            key, start_key = video_keys(profile, start_identity, name, generator_settings, prompt, seed)
            start_key = start_key if reads_start else ""
            extra = tuple(prompt_set.extra.get(prompt.id, {}).items())
            cells.append(Cell(key, name, prompt, seed, start_key, counts_flops=number == 0, prompt_extra=extra))
    sources = {name: locate_method(catalog.methods[name]) for name in names}
    sources[FIRST_CHUNK] = locate_class(
        first_chunk_class(catalog, profile), from_section=CLASS_KEY in profile.first_chunk
    )
    return Grid(
        profile=profile,
        prompt_set=prompt_set.label,
        prompts=prompt_set.prompts,
        seeds=seeds,
        methods=method_settings,
        titles={name: catalog.methods[name].info.title for name in names},
        metrics=metric_settings(catalog, profile),
        first_chunk=start,
        plugins=tuple(plugins),
        plugin_hashes=catalog.hashes(plugins),
        cells=tuple(cells),
        versions=versions,
        keeps_methods_loaded=profile.together,
        sources=sources,
    )


def with_plugin_metrics(profile: Profile, catalog: Catalog, named: bool) -> tuple[Profile, list[str]]:
    """Append the metrics of plugin files to the profile's metrics, and return the profile and notes.

    If the command selects metrics itself (`named`), none is appended, and each omitted metric gets a note.
    """
    chosen = catalog.choose_metrics(profile.run.metrics)
    plugin_metrics = [name for name, plugin in catalog.metrics.items() if plugin.digest and name not in chosen]
    if named:
        return profile, [
            f"plugin metric {name} is not scored, because it is not in --metrics" for name in plugin_metrics
        ]
    return profile.with_metrics((*profile.run.metrics, *plugin_metrics)), []


def run_name(grid: Grid, methods: Mapping[str, Settings] | None = None, start: Settings | None = None) -> str:
    """Return the default name of the results folder, which is the same each time a command is repeated.

    The name does not depend on the metrics, so that a new metric is scored on the existing videos.
    """
    parts = {
        "video": msgspec.to_builtins(grid.profile.video),
        "methods": grid.methods if methods is None else methods,
        "prompts": [prompt.identity for prompt in grid.prompts],
        "seeds": grid.seeds,
        "start": grid.first_chunk if start is None else start,
    }
    return f"{grid.profile.name}-{content_key(parts)[:8]}"


def run_info(grid: Grid, catalog: Catalog, name: str) -> RunInfo:
    """Return the content of run.json for a grid. The folder already lists the models and videos of a stored grid."""
    if grid.is_stored:
        grid = replace(grid, methods={}, cells=())
    external = {cell.method for cell in grid.cells if cell.external is not None}
    method_settings = {
        method: settings if method in external else {**settings, **catalog.methods[method].inherited_class}
        for method, settings in grid.methods.items()
    }
    settings = msgspec.to_builtins(grid.profile) | {
        "first_chunk": grid.first_chunk,
        "methods": method_settings,
        "metrics": grid.metrics,
    }
    history = []
    for method, version in grid.versions.items():
        keys = (*(cell.key for cell in grid.cells if cell.method == method), *grid.related_keys.get(method, ()))
        earlier_paths = grid.earlier_paths.get(method, {})
        video_set = VideoSet(method, version, select_video_settings(settings, method), keys, earlier_paths)
        history.append(replace(video_set, accepted_code=grid.accepted_code.get(method, ())))
    methods = catalog.methods
    videos = [cell.external for cell in grid.cells if cell.external]
    now = datetime.now(UTC)
    return RunInfo(
        schema=SCHEMA,
        name=name,
        created=now.isoformat(timespec="seconds"),
        latest=now.isoformat(),
        prompt_set=grid.prompt_set,
        methods=tuple(grid.methods),
        metrics=tuple(catalog.metrics[metric].info for metric in grid.metrics),
        prompts=grid.prompts,
        seeds=grid.seeds,
        profile=grid.profile.name,
        settings=settings,
        provenance=collect_provenance(),
        plugins=grid.plugins,
        cells=tuple(cell.cell_name for cell in grid.cells),
        method_infos={
            name: external_method_info(name, grid.titles[name]) if name in external else methods[name].info
            for name in grid.methods
        },
        release=current_release(),
        columns=column_order(list(cell.extra) for cell in grid.cells),
        reference=grid.reference,
        profile_named=grid.profile_named,
        named_metrics=grid.named_metrics,
        folders=grid.folders,
        history=tuple(history),
        unkeyed_names={method: list_unkeyed_names(methods[method].cls) for method in grid.versions},
        stated_rates={video.path: (video.sha256, video.fps) for video in videos if video.fps and video.sha256},
        unused_sections={
            metric: UnusedSection(msgspec.to_builtins(section), msgspec.to_builtins(as_section(section).own))
            for metric, section in grid.profile.metrics.items()
            if metric not in grid.metrics
        },
    )


def parse_shard(text: str) -> tuple[int, int]:
    """Parse a shard such as "2/8" into its 1-based number and the number of shards. "" means "1/1"."""
    number, slash, parts = (text or "1/1").partition("/")
    if not (slash and number.isdecimal() and parts.isdecimal() and 1 <= int(number) <= int(parts)):
        if number == "0" and parts.isdecimal() and int(parts):
            raise ConfigError(
                f"invalid shard {text!r}: shards are numbered from 1. Use 1/{parts} to {parts}/{parts}, "
                f"which is --array=1-{parts} in Slurm"
            )
        raise ConfigError(f"invalid shard {text!r}: expected the shard's number and the number of shards, such as 2/8")
    return int(number), int(parts)


def select_shard(grid: Grid, shard: tuple[int, int]) -> Grid:
    """Return the grid with every n-th cell only. Different shards never share a cell."""
    number, shards = shard
    return dataclasses.replace(grid, cells=grid.cells[number - 1 :: shards])


def resolve_start_settings(catalog: Catalog, profile: Profile) -> tuple[Settings, Settings]:
    """Return the settings of the first-chunk model, and the part of them that enters cache keys."""
    cls = first_chunk_class(catalog, profile)
    settings = resolve_and_validate(cls, profile.first_chunk, profile.run, "first_chunk")
    class_setting = {CLASS_KEY: profile.first_chunk[CLASS_KEY]} if CLASS_KEY in profile.first_chunk else {}
    return settings, cache_key_settings(drop_added_defaults(cls, settings)) | class_setting


def first_chunk_class(catalog: Catalog, profile: Profile) -> type[Any]:
    """Return the class that generates first chunks: the one that [first_chunk] names, or `FirstChunk` by default."""
    if CLASS_KEY not in profile.first_chunk:
        return FirstChunk
    cls = catalog.method_class(profile.first_chunk, "first_chunk")
    if not cls.class_info.draws_start:
        raise ConfigError(f'[first_chunk]: class = "{profile.first_chunk[CLASS_KEY]}" cannot generate first chunks')
    return cls


def _reject_unknown_sections(catalog: Catalog, profile: Profile) -> None:
    for kind, sections, available in (
        ("method", profile.methods, catalog.methods),
        ("metric", profile.metrics, catalog.metrics),
    ):
        for name in sorted(sections.keys() - available.keys()):
            if f"{kind} {name}" not in catalog.broken:
                names = ", ".join(sorted(available))
                message = f"profile {profile.name}: unknown {kind} in [{kind}s.{name}]. Available: {names}"
                if kind == "method":
                    classes = ", ".join(sorted(catalog.classes))
                    message += f". To define a new method, set `class` to one of: {classes}, or to another method"
                raise ConfigError(message)
