"""Prepares what `run` and `score` do: settings, plugins, prompts and videos become a grid and the store it fills.

Nothing is made, scored or written here; notes about what was left out go to standard error. The commands and the
functions of `bench` both start here.

Example:
    >>> work = prepare_run(RunOptions(methods="still", prompts="2"))
    >>> [cell.method for cell in work.grid.cells]
    ['still', 'still']
"""

from __future__ import annotations

import os
import shlex
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

from baselines.adapters.program.command import Command
from bench._compat.earlier_videos import default_folder, with_earlier_videos
from bench._system.console import escape_text, join_words, log_message
from bench._system.garbage_collection import gc_disabled
from bench.config.catalog import Catalog, find_plugins
from bench.config.profile import Profile, format_override, is_set_by_user, load_profile
from bench.errors import ConfigError
from bench.inputs.manifest import VideoEntry
from bench.inputs.reference_paths import select_reference_videos
from bench.planning.external import note_replaced_videos, plan_external
from bench.planning.grid import Grid, metric_settings, parse_shard, plan, select_shard, with_plugin_metrics
from bench.planning.options import RunOptions, ScoreOptions
from bench.planning.references import ReferencePairs, plan_pairs, shard_with_pairs
from bench.planning.scoring_settings import scoring_profile, with_flow, without_absent_metrics
from bench.planning.variants import select_variant
from bench.store.records import Record
from bench.store.run_info import RunInfo
from bench.store.store import Store, open_store
from metrics.api import BESIDE
from metrics.registry import GROUPS


@dataclass(frozen=True)
class PreparedWork:
    """A grid, where its methods and metrics were found, and where results go.

    Attributes:
        catalog: with the methods that sections of the profile define.
        shard: which part of the grid is this command's, as `parse_shard` returns it.
        scale_workers: whether the number of worker processes may follow the machine and the amount of work.
    """

    grid: Grid
    catalog: Catalog
    store: Store
    shard: tuple[int, int] = (1, 1)
    scale_workers: bool = False

    @cached_property
    def pairs(self) -> ReferencePairs:
        """The reference video of each cell in the whole grid."""
        return plan_pairs(self.grid, self.catalog, self.store)

    @property
    def part(self) -> Grid:
        """The grid with the cells of this command alone."""
        if self.pairs.partners and self.pairs.row in self.grid.methods:
            return shard_with_pairs(self.grid, self.shard, self.pairs)
        return select_shard(self.grid, self.shard)


@gc_disabled()
def prepare_run(options: RunOptions) -> PreparedWork:
    """Returns the grid of methods, prompts and seeds; videos that an earlier release made for it are found again."""
    metrics, out, redo, shard = options.metrics, options.out, options.redo, parse_shard(options.shard)
    chosen = [format_override("video.num_frames", options.frames)] if options.frames is not None else []
    chosen += [format_override("run.metrics", list(metrics))] if metrics else []
    files = _absolute_paths(options.plugins)
    catalog = find_plugins(files)
    profile = load_profile(options.profile, [*options.overrides, *chosen])
    settings, notes = with_plugin_metrics(profile, catalog, named=bool(metrics))
    settings = with_fidelity(settings, catalog, options.reference)
    grid = plan(
        catalog,
        select_variant(settings, catalog, None, options.overrides),
        methods=options.methods,
        prompts=options.prompts,
        seeds=options.seeds,
        plugins=files,
        switch_every=options.switch_every,
        score_prompt=options.score_prompt,
    )
    catalog, reference = catalog.with_sections(settings.methods), find_reference_method(options.reference, grid.titles)
    grid = replace(grid, reference=reference, redo=redo, named_metrics=catalog.named_metrics(metrics))
    store = open_store(out or default_folder(grid, catalog))
    settings = select_variant(
        grid.profile, catalog, store.info_or_none(), options.overrides
    )  # the folder is known only now
    grid = replace(grid, profile=settings, metrics=metric_settings(catalog, settings))
    grid, earlier = with_earlier_videos(grid, catalog, store)
    changed = note_changed_programs(grid, catalog, store) if redo != "all" else ()
    beside = note_reusable_run(grid, store) if not out and redo != "all" else ()
    for note in (*notes, *note_if_too_short(grid, catalog), *earlier, *changed, *beside):
        log_message(f"note: {note}")
    return PreparedWork(grid, catalog, store, shard)


@gc_disabled()
def prepare_scoring(videos: Sequence[VideoEntry], options: ScoreOptions, *, use_fetched: bool = False) -> PreparedWork:
    """Return the grid of external videos, which are added to the results folder.

    `use_fetched` lets `fetch degradation` change the default variant (see `bench.planning.variants`).
    """
    metrics, profile, files = options.metrics, options.profile, _absolute_paths(options.plugins)
    shard = parse_shard(options.shard)
    store, catalog = open_store(options.out), find_plugins(files)
    run = store.info_or_none() if any(map(_is_result, store.records_without_series())) else None
    chosen = [format_override("run.metrics", list(metrics))] if metrics else []
    settings = scoring_profile(run, profile, [*options.overrides, *chosen], options.device)
    chose_executor = is_set_by_user("run.executor", profile, options.overrides)
    scale_workers = not (chose_executor and settings.run.executor == "serial")
    if settings.run.executor == "serial" and not is_set_by_user("run.workers", profile, options.overrides):
        settings = settings.with_workers(0)  # The folder's number was chosen for an earlier command.
    settings, absent = (settings, []) if metrics or profile is not None else without_absent_metrics(settings, catalog)
    settings, left_out = with_plugin_metrics(settings, catalog, named=bool(metrics))
    settings = with_flow(catalog, settings, options.flow, options.flow_weights, options.overrides)
    settings = with_fidelity(settings, catalog, options.reference)
    settings = select_variant(settings, catalog, run, options.overrides, use_fetched=use_fetched)
    grid, notes = plan_external(catalog, settings, videos, replace(options, plugins=files), store)
    for note in (*absent, *left_out, *notes, *note_replaced_videos(store, grid)):
        log_message(f"note: {note}")
    reference = find_external_reference(grid, store.info_or_none(), options.reference)
    grid = replace(grid, reference=reference, redo=options.redo, named_metrics=catalog.named_metrics(metrics))
    return PreparedWork(grid, catalog, store, shard, scale_workers)


def _is_result(record: Record) -> bool:
    """Returns whether a record has a video that was made, or a score: else its settings may be what went wrong."""
    return record.status == "ok" and (not record.source or any(s.status == "ok" for s in record.scores.values()))


def _absolute_paths(plugins: Sequence[str]) -> list[str]:
    """Returns the absolute paths of plugin files: workers may have another working directory."""
    return [str(Path(plugin).resolve()) for plugin in plugins]


def note_if_too_short(grid: Grid, catalog: Catalog) -> list[str]:
    """Returns a note where videos end with the shared first chunk: they would be the same for all that continue it."""
    methods, shared = catalog.methods, grid.first_chunk.get("num_frames", 0)
    continuing = [grid.titles[name] for name in grid.methods if methods[name].info.continues_start]
    if not continuing or grid.profile.video.num_frames > shared:
        return []
    return [
        f"{grid.profile.video.num_frames} frames lie within the shared first chunk of {shared}: "
        f"{', '.join(continuing)} would add no frame of their own; give --frames more than {shared}"
    ]


def note_reusable_run(grid: Grid, store: Store) -> tuple[str, ...]:
    """Returns a sentence about the run that has most videos of a new grid; none if no run has any."""
    if store.exists():
        return ()
    wanted = {f"{cell.method}/{cell.key}.mkv" for cell in grid.cells}
    videos = store.path.parent.glob("*/cells/*/*.mkv")
    runs = Counter(video.parents[2] for video in videos if f"{video.parent.name}/{video.name}" in wanted)
    return tuple(
        f"{run} has {count} of these {len(wanted)} videos: with --out {shlex.quote(str(run))} only the others are made"
        for run, count in runs.most_common(1)
    )


def note_changed_programs(grid: Grid, catalog: Catalog, store: Store) -> Iterator[str]:
    """Yields a sentence per method whose command names files that are newer than videos it has in a folder here."""
    plugins, keys = catalog.methods, {cell.key for cell in grid.cells}
    commands = [method for method in grid.methods if issubclass(plugins[method].cls, Command)]
    records = [record for record in store.records_without_series() if record.key in keys] if commands else []
    for method in commands:
        settings = grid.methods[method]
        videos = [time for r in records if r.method == method and (time := _modification_time(store.video_path(r)))]
        files = program_files(settings["argv"], settings["cwd"])
        newer = [file for file in files if videos and _modification_time(file) > min(videos)]
        if newer:
            older = sum(time < max(map(_modification_time, newer)) for time in videos)
            yield (
                f"{join_words([escape_text(file.name) for file in newer])} changed after {older} of the videos of "
                f"{grid.titles[method]} were made, and these are kept: --redo all makes them anew"
            )


def program_files(argv: Sequence[str], cwd: str) -> list[Path]:
    """Returns the files that a command names, seen from its folder; an interpreter under a full path is none."""
    folder = Path(os.path.expanduser(cwd))  # noqa: PTH111 - Path.expanduser raises for a user without a home
    words = argv[1:] if Path(argv[0]).is_absolute() else argv
    return [path for word in words if (path := folder / word).is_file()]


def _modification_time(path: Path) -> float:
    """Returns when a file was last written; 0 if it is not here, as in a bucket."""
    try:
        return path.stat().st_mtime
    except OSError:
        return 0.0


def with_fidelity(profile: Profile, catalog: Catalog, reference: str) -> Profile:
    """Returns a profile that measures the fidelity to a reference, if there is one and it names no such metric."""
    chosen = catalog.choose_metrics(profile.run.metrics)
    if not reference or any(catalog.metrics[name].info.reads == BESIDE for name in chosen):
        return profile
    return profile.with_metrics((*profile.run.metrics, *GROUPS["fidelity"]))


def find_reference_method(reference: str, titles: Mapping[str, str]) -> str:
    """Returns the name of the row that has this name or title; empty for no reference."""
    found = [name for name, title in titles.items() if reference in (name, title)]
    if reference and not found:
        raise ConfigError(f"--reference {reference}: name one of the rows, {', '.join(titles)}")
    return found[0] if found else ""


def find_external_reference(grid: Grid, run: RunInfo | None, reference: str) -> str:
    """Returns the name of the reference row where videos are given; without a word, that of the folder.

    `reference` is the folder of its videos, a glob that matches them, or the name of the row.
    """
    if not reference:
        return "" if run is None else run.reference
    row_of = {cell.external.path: cell.method for cell in grid.cells if cell.external}
    rows = {row_of[path] for path in select_reference_videos(reference, row_of)}
    if len(rows) == 1:
        return rows.pop()
    earlier = {} if run is None else {name: info.title for name, info in run.method_infos.items()}
    return find_reference_method(reference, {**earlier, **grid.titles})
