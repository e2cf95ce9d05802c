"""The grid of cells that a command makes or scores, from its profile and its choices, each cell with its cache key.

A cache key is a hash of everything that decides the bytes of a video and of nothing else: a later run finds the same
cell again, and a changed setting never picks up an old video. Nothing heavy is imported here: a run with nothing to do
ends after reading its own records.

Example:
    >>> content_key({"method": "still", "seed": 0}) == content_key({"seed": 0, "method": "still"})
    True
"""

from __future__ import annotations

import dataclasses
import hashlib
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from functools import partial
from itertools import product
from typing import Any

import msgspec

from bench._system.console import escape_text
from bench.config.catalog import CLASS_KEY, Catalog, find_section, strip_description
from bench.config.profile import Profile, RunSettings, Settings
from bench.config.prompt import Prompt, PromptSet
from bench.config.provenance import collect_provenance, current_release
from bench.config.settings import cache_key_settings, construct, drop_added_defaults, resolve_settings, shared_settings
from bench.errors import ConfigError
from bench.inputs.prompt_lists import load_prompts
from bench.store.cell import Cell, ExternalVideo
from bench.store.records import Record, Status
from bench.store.run_info import SCHEMA, RunInfo, column_order, external_method_info
from generators.first_chunk import FirstChunk
from generators.seeds import LARGEST_SEED

FIRST_CHUNK = "first_chunk"
"""Stands for the model that draws first chunks where a method is named; no method may have this name."""


@dataclass(frozen=True)
class Grid:
    """A grid of cells with everything a worker needs to run any of them.

    Attributes:
        profile: the profile, overrides applied.
        prompt_set: label of the prompts.
        methods: resolved settings by method name, in the order of the command; empty for external videos.
        titles: name in tables by method name.
        metrics: resolved settings by metric name, in the order of the table.
        first_chunk: resolved settings of the shared first chunk.
        plugins: plugin files with methods or metrics.
        cells: the grid, method by method.
        plugin_hashes: SHA-256 of those files when the grid was planned.
        feature_cache: folder where features of external videos are kept; empty for none.
        named_metrics: those that the command names, not a group or the profile.
        reference: row whose videos the others are compared with; empty for none.
        redo: which finished cells are done again: "failed", "all", or none.
        together: workers keep all methods loaded, and the grid is done prompt by prompt. The profile says that all fit;
            of plugin files, programs and other sections nobody knows what they load.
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
    together: bool = False


def content_key(parts: Settings) -> str:
    """Returns 16 hex digits that depend on the content of `parts` alone, not on the order of its keys."""
    text = json.dumps(parts, sort_keys=True, ensure_ascii=False, separators=(",", ":"), default=list)
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def external_key(video: ExternalVideo, row: str, prompt: str | list[object], seed: int) -> str:
    """Returns the key of the cell of a video made elsewhere; `prompt` is `Prompt.identity`."""
    seams = (
        {"first": video.seams.start, "chunk": video.seams.step} if isinstance(video.seams, range) else list(video.seams)
    )
    parts = {
        "schema": SCHEMA,
        "video": video.content or escape_text(video.path),
        "num_frames": video.num_frames,
        "seams": seams,
        "row": row,
        "prompt": prompt,
        "seed": seed,
    }
    parts |= {} if video.max_damaged is None else {"max_damaged": video.max_damaged}
    return content_key(parts | ({} if video.wanted is None else {"format": asdict(video.wanted)}))


def video_keys(
    profile: Profile, start: Settings, method: str, made_by: Settings, prompt: Prompt, seed: int
) -> tuple[str, str]:
    """Returns the keys of a video and of its first chunk, from all that decides their bytes.

    `start` and `made_by` are the settings of the first chunk and of the method that do. The number of threads does,
    too: sums of floats depend on it.
    """
    video = msgspec.structs.asdict(profile.video)
    shape = {name: value for name, value in video.items() if name != "num_frames"}
    shared = {"schema": SCHEMA, "threads": profile.run.threads, "seed": seed, "start": start}
    made = {"prompt": prompt.identity, "method": method, "made_by": made_by, "video": video}
    return content_key(shared | made), content_key(shared | {"prompt": prompt.text, "video": shape})


def empty_record(grid: Grid, cell: Cell, status: Status, reason: str) -> Record:
    """Returns the record of a cell without a video."""
    title = grid.titles[cell.method]
    return Record(cell.key, cell.method, title, cell.prompt, cell.seed, status, reason, release=current_release())


def choose_prompts(
    selection: str | Sequence[str],
    profile: Profile,
    switch_every: str = "",
    score_prompt: str | Sequence[str] = "",
) -> PromptSet:
    """Returns the prompts of a command.

    `selection` is "" for the profile's number of the profile's set, a number of them, "all" of them, or a packaged name
    or a file, taken whole; or the texts themselves.
    """
    video = profile.video
    load = partial(
        load_prompts, fps=video.fps, switch_every=switch_every, score_prompt=score_prompt, num_frames=video.num_frames
    )
    if not isinstance(selection, str):
        return load(selection)
    is_number = re.fullmatch(r"-?\d+", selection, re.ASCII) is not None
    if selection not in ("", "all") and not is_number:
        return load(selection)
    chosen = load(profile.run.prompts)
    whole = len(chosen.prompts)
    usual = whole if selection == "all" else profile.run.num_prompts or whole
    count = int(selection) if is_number else usual
    if not 1 <= count <= whole:
        raise ConfigError(f"--prompts {selection or count}: {chosen.label} has 1 to {whole} prompts")
    if count == whole:
        return chosen
    return PromptSet(f"first {count} of {chosen.label}", chosen.prompts[:count])


def plan(
    catalog: Catalog,
    profile: Profile,
    *,
    methods: str = "all",
    prompts: str | Sequence[str] = "",
    seeds: Sequence[int] = (),
    plugins: Sequence[str] = (),
    switch_every: str = "",
    score_prompt: str | Sequence[str] = "",
) -> Grid:
    """Returns the grid of a command, method by method."""
    catalog = catalog.with_sections(profile.methods)
    _reject_unknown_sections(catalog, profile)
    names = catalog.choose_methods(methods, profile.run.also)
    chosen = choose_prompts(prompts, profile, switch_every, score_prompt)
    start, start_identity = _start_settings(catalog, profile)
    by_method = {
        name: _resolve_and_validate(
            catalog.methods[name].cls, find_section(catalog.methods[name], profile), profile.run, f"methods.{name}"
        )
        for name in names
    }
    seeds = tuple(dict.fromkeys(seeds or profile.run.seeds))
    for seed in seeds:
        if type(seed) is not int or not 0 <= seed <= LARGEST_SEED:
            raise ConfigError(f"seed {seed!r}: give whole numbers from 0 to {LARGEST_SEED}")
    cells: list[Cell] = []
    for name in names:
        plugin = catalog.methods[name]
        reads_start = plugin.info.reads_start and getattr(
            construct(plugin.cls, by_method[name], name), "needs_start", True
        )
        made_by = {
            "settings": cache_key_settings(drop_added_defaults(plugin.cls, by_method[name])),
            "digest": plugin.digest,
        }
        for number, (prompt, seed) in enumerate(product(chosen.prompts, seeds)):
            key, start_key = video_keys(profile, start_identity, name, made_by, prompt, seed)
            start_key = start_key if reads_start else ""
            cells.append(Cell(key, name, prompt, seed, start_key, counts_flops=number == 0))
    return Grid(
        profile=profile,
        prompt_set=chosen.label,
        prompts=chosen.prompts,
        seeds=seeds,
        methods=by_method,
        titles={name: catalog.methods[name].info.title for name in names},
        metrics=metric_settings(catalog, profile),
        first_chunk=start,
        plugins=tuple(plugins),
        plugin_hashes=catalog.hashes(plugins),
        cells=tuple(cells),
        together=profile.together and not any(catalog.methods[name].digest for name in names),
    )


def metric_settings(catalog: Catalog, profile: Profile) -> dict[str, Settings]:
    """Returns the resolved settings of a profile's metrics by name, in the order of the table. Raises like `plan`."""
    return {
        name: _resolve_and_validate(
            catalog.metrics[name].cls, find_section(catalog.metrics[name], profile), profile.run, f"metrics.{name}"
        )
        for name in catalog.choose_metrics(profile.run.metrics)
    }


def with_plugin_metrics(profile: Profile, catalog: Catalog, named: bool) -> tuple[Profile, list[str]]:
    """Returns the profile with the metrics of plugin files behind its own, and notes about those left out.

    They are scored without being named, unless the command names others.
    """
    chosen = catalog.choose_metrics(profile.run.metrics)
    brought = [name for name, plugin in catalog.metrics.items() if plugin.digest and name not in chosen]
    if named:
        why = "is not scored, because --metrics leaves it out"
        return profile, [f"metric {name} of a --plugin file {why}" for name in brought]
    return profile.with_metrics((*profile.run.metrics, *brought)), []


def run_name(grid: Grid, methods: Mapping[str, Settings] | None = None, start: Settings | None = None) -> str:
    """Returns the default name of a run's folder: the same command finds the same folder again.

    Metrics do not enter: another metric is scored on the same videos.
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
    """Returns what to write into run.json."""
    external = {cell.method for cell in grid.cells if cell.external is not None}
    settings = msgspec.to_builtins(grid.profile) | {
        "first_chunk": grid.first_chunk,
        "methods": grid.methods,
        "metrics": grid.metrics,
    }
    methods, now = catalog.methods, datetime.now(UTC)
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
        cells=tuple(f"{cell.method}/{cell.key}" for cell in grid.cells),
        method_infos={
            name: external_method_info(name, grid.titles[name]) if name in external else methods[name].info
            for name in grid.methods
        },
        release=current_release(),
        columns=column_order([name for name, _ in cell.external.extra] for cell in grid.cells if cell.external),
        reference=grid.reference,
    )


def parse_shard(text: str) -> tuple[int, int]:
    """Returns which part of a grid "2/8" means: (number from 1 on, number of parts); "" is the whole."""
    number, slash, parts = (text or "1/1").partition("/")
    if not (slash and number.isdecimal() and parts.isdecimal() and 1 <= int(number) <= int(parts)):
        if number == "0" and parts.isdecimal() and int(parts):
            raise ConfigError(f"shard {text!r}: parts count from 1: give 1/{parts} to {parts}/{parts}")
        raise ConfigError(f"shard {text!r}: give the number of the part and the number of parts, such as 2/8")
    return int(number), int(parts)


def select_shard(grid: Grid, shard: tuple[int, int]) -> Grid:
    """Returns a grid with every n-th of its cells only, so that no two shards share one."""
    number, shards = shard
    return dataclasses.replace(grid, cells=grid.cells[number - 1 :: shards])


def _resolve_and_validate(cls: type[Any], section: Settings, run: RunSettings, where: str) -> Settings:
    """Returns the resolved settings of a section; a class that refuses them says so before the run."""
    settings = resolve_settings(cls, strip_description(section), shared_settings(run), where)
    construct(cls, settings, where)
    return settings


def _start_settings(catalog: Catalog, profile: Profile) -> tuple[Settings, Settings]:
    """Returns the settings of the first chunk, and what of them and of its class decides the bytes."""
    cls = first_chunk_class(catalog, profile)
    settings = _resolve_and_validate(cls, profile.first_chunk, profile.run, "first_chunk")
    named = {CLASS_KEY: profile.first_chunk[CLASS_KEY]} if CLASS_KEY in profile.first_chunk else {}
    return settings, cache_key_settings(drop_added_defaults(cls, settings)) | named


def first_chunk_class(catalog: Catalog, profile: Profile) -> type[Any]:
    """Returns the class that draws first chunks: that of [first_chunk], where it names one, or `FirstChunk`."""
    if CLASS_KEY not in profile.first_chunk:
        return FirstChunk
    cls = catalog.method_class(profile.first_chunk, "first_chunk")
    if not cls.class_info.draws_start:
        raise ConfigError(f'[first_chunk]: class = "{profile.first_chunk[CLASS_KEY]}" cannot draw first chunks')
    return cls


def _reject_unknown_sections(catalog: Catalog, profile: Profile) -> None:
    for word, sections, known in (
        ("method", profile.methods, catalog.methods),
        ("metric", profile.metrics, catalog.metrics),
    ):
        for name in sorted(sections.keys() - known.keys()):
            if f"{word} {name}" not in catalog.broken:
                names = ", ".join(sorted(known))
                new = f"; a new one says its class: {', '.join(sorted(catalog.classes))}" if word == "method" else ""
                raise ConfigError(f"profile {profile.name}: [{word}s.{name}] is no {word}; there are {names}{new}")
