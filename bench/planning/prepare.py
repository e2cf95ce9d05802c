"""Turn the options of `run` and `score` into a grid of videos and the store that will hold the results.

Both the command line and the Python API start here. Nothing is generated, scored or written yet. Notes about omitted
work are logged.

Example:
    >>> work = prepare_run(RunOptions(methods="still", prompts="2"))
    >>> [cell.method for cell in work.grid.cells]
    ['still', 'still']
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from pathlib import Path
from typing import Any

from bench._system.console import log_message, muted_messages, split_commas
from bench._system.garbage_collection import gc_disabled
from bench._system.portability import quote_argument
from bench.config.catalog import ABLATED_MODEL, ABLATIONS_GROUP, FIRST_CHUNK, Catalog, find_plugins
from bench.config.plugin import Plugin, find_section
from bench.config.profile import Overrides, Profile, is_set_by_user, load_profile, merge_overrides, refuse_conflict
from bench.config.profile_sections import Settings
from bench.config.resolved_settings import metric_settings
from bench.config.settings import review_settings
from bench.config.subclass_review import refuse_ignored_code, review_subclass
from bench.config.typed_names import find_metric_names, resolve_overrides
from bench.errors import ConfigError
from bench.inputs.manifest import VideoEntry
from bench.inputs.prompt_languages import describe_unreadable_prompts
from bench.inputs.reference_paths import select_reference_videos
from bench.planning.changed_files import refuse_changed_files
from bench.planning.detector_choice import select_variant, with_dinov2_metrics, with_usable_detector_device
from bench.planning.device_checks import (
    ON_CPU,
    apply_device_option,
    apply_worker_options,
    check_device_names,
    find_worker_option,
    list_network_devices,
    require_devices,
    without_unusable_device,
)
from bench.planning.external import plan_external
from bench.planning.grid import Grid, first_chunk_class, parse_shard, plan, select_shard, with_plugin_metrics
from bench.planning.ignored_settings import refuse_ignored_run_settings
from bench.planning.joining.inputs import choose_profile, take_table_options
from bench.planning.joining.joined_table import Table, find_table_to_join, join_in_new_folder
from bench.planning.joining.metrics import check_table_metrics
from bench.planning.joining.models import check_results_folder, leave_out_table_models
from bench.planning.joining.own_videos import keep_own_videos
from bench.planning.native_formats import describe_cropped_files, with_native_formats
from bench.planning.planned_run import PlannedRun, default_folder
from bench.planning.programs import describe_incomplete_programs
from bench.planning.prompt_selection import note_default_prompts
from bench.planning.readiness import describe_load_problems, refuse_unusable_pipelines
from bench.planning.reference_pairs import ReferencePairs, needs_reference, plan_pairs, shard_with_pairs
from bench.planning.requests import describe_unknown_words, describe_unsupported_sizes, find_unsupported_sizes
from bench.planning.reuse.accepted_edits import has_acceptable_edit, keep_accepted_videos
from bench.planning.reuse.earlier_keys.presets import (
    keep_inherited_settings,
    list_earlier_groups,
    plan_with_inheritance,
)
from bench.planning.reuse.edited_plugins import describe_unused_plugins, note_edited_plugins
from bench.planning.reuse.finished_table import check_run
from bench.planning.reuse.neighbors import advise_joining_table, advise_matching_folder, note_reusable_run
from bench.planning.reuse.repair import Repair
from bench.planning.reuse.stored_grid import open_stored_videos, plan_stored, refuse_report_files
from bench.planning.reuse.stored_videos import adopt_stored_videos, find_stored_folder
from bench.planning.reuse.unkeyed_settings import note_changed_settings, select_unkeyed_settings
from bench.planning.run_options import DEFAULT_RUN_PROFILE, RunOptions, ScoreOptions
from bench.planning.scoring_settings import (
    has_default_metrics,
    keep_color_conversion,
    scoring_profile,
    warn_of_unknown_settings,
    with_flow,
    with_folder_metrics,
    without_absent_metrics,
)
from bench.store.records import Record
from bench.store.renaming import rename_in_run_info
from bench.store.run_info import RunInfo, list_aliases
from bench.store.store import Store, open_store
from metrics.alignment.languages import reads_only_english
from metrics.names import find_name, pair_aliases
from metrics.reference.fidelity import NO_REFERENCE
from metrics.registry import GROUPS


@dataclass(frozen=True)
class PreparedWork:
    """Everything that is needed to execute a command.

    Attributes:
        grid: The videos of all shards.
        catalog: The available methods and metrics, including the methods that the profile defines.
        store: The results folder.
        shard: This command's 1-based shard number, and the number of shards.
        scale_workers: Whether the number of worker processes may adapt to the machine and the amount of work.
        table_advice: How to join the table of other models, in this or another results folder, or "".
        table: The table that the command joins, or None.
    """

    grid: Grid
    catalog: Catalog
    store: Store
    shard: tuple[int, int] = (1, 1)
    scale_workers: bool = False
    table_advice: str = ""
    table: Table | None = None

    @cached_property
    def pairs(self) -> ReferencePairs:
        """The reference video of each cell in the whole grid."""
        return plan_pairs(self.grid, self.catalog, self.store)

    @property
    def runs_user_code(self) -> bool:
        """True if a selected method or metric, or the first-chunk model, is not built in."""
        has_user_method = any(source.owner == "user" for source in self.grid.sources.values())
        return has_user_method or not all(self.catalog.metrics[name].is_built_in for name in self.grid.metrics)

    @property
    def is_shard(self) -> bool:
        """True if other commands have the rest of the grid."""
        _, num_shards = self.shard
        return num_shards > 1

    @property
    def part(self) -> Grid:
        """The grid restricted to this command's shard."""
        if self.pairs.partners and self.pairs.row in self.grid.methods:
            return shard_with_pairs(self.grid, self.shard, self.pairs)
        return select_shard(self.grid, self.shard)


@dataclass(frozen=True)
class _RunCommand:
    """A `run` command and its videos, before its results folder is opened.

    Attributes:
        given: The user's options.
        options: These options, completed by the joined table or by the repair.
        selection: The names and groups in `--methods`.
        repair: The repair that `--redo mixed` asks for, or None.
    """

    given: RunOptions
    options: RunOptions
    plugins: Catalog
    planned: PlannedRun
    selection: Collection[str]
    repair: Repair | None


@gc_disabled()
def prepare_run(options: RunOptions) -> PreparedWork:
    """Plan a `run` command. Stored videos of the same command are reused, whatever their keys."""
    shard = parse_shard(options.shard)
    named_store = open_store(options.out) if options.out else None
    table = find_table_to_join(options.join, named_store)
    with join_in_new_folder(table):
        command = _list_videos(options, named_store, table)
        work, folder_notes = _open_results_folder(command, named_store, table)
        work, release_notes = _adopt_stored_keys(command, work)
        _check_plan(command, work)
        work = _explain_plan(command, work, folder_notes, release_notes)
    return replace(work, shard=shard)


def _list_videos(options: RunOptions, named_store: Store | None, table: Table | None) -> _RunCommand:
    """Load the plugins and the profile, and list the videos."""
    profile = options.profile or (choose_profile(table) if table else DEFAULT_RUN_PROFILE)
    options = replace(options, profile=profile, plugins=_absolute_paths(options.plugins))
    plugins = find_plugins(options.plugins)
    overrides = resolve_overrides(options.overrides, plugins, options.profile)
    if options.device:
        refuse_conflict(merge_overrides(overrides), "run.device", "--device", options.device)
        overrides = merge_overrides(overrides, {"run.device": options.device})
    options = replace(options, metrics=find_metric_names(options.metrics, plugins), overrides=overrides)
    given = options
    repair = None
    if table is not None:
        options, plugins = take_table_options(table, options, plugins, named_store)
    elif options.redo == "mixed":
        options = replace(options, out=options.out or _find_default_folder(options))
        repair = Repair(options, plugins, open_store(options.out))
        options = repair.restore_options()
    planned = _plan_run(options, plugins, ())
    if repair is None:
        note_default_prompts(options, planned.grid.profile)
    selection = planned.catalog.find_method_names(split_commas(options.methods))
    return _RunCommand(given, options, plugins, planned, selection, repair)


def _open_results_folder(
    command: _RunCommand, named_store: Store | None, table: Table | None
) -> tuple[PreparedWork, list[str]]:
    """Open the results folder, whose default name depends on the grid, and keep the settings of its scores."""
    options, planned = command.options, command.planned
    plan_run = partial(_plan_run, options, command.plugins)
    earlier_plans = list(plan_with_inheritance(planned, plan_run))
    folder = options.out or _find_folder_to_resume([planned, *earlier_plans], command.selection)
    store = named_store or open_store(folder or default_folder(planned.grid, planned.catalog))
    grid, catalog, settings, notes = keep_inherited_settings(planned, earlier_plans, store, plan_run)
    settings = select_variant(settings, catalog, store.info_or_none(), options.overrides, use_fetched=True)
    if not options.metrics and has_default_metrics(settings, options.profile, options.overrides):
        settings = with_dinov2_metrics(settings, catalog, store.info_or_none())
    if not options.device:
        settings = with_usable_detector_device(settings, catalog)
    settings, _ = keep_color_conversion(settings, store.info_or_none(), options.profile, options.overrides)
    grid = replace(grid, profile=settings, metrics=metric_settings(catalog, settings))
    if table is not None:
        check_results_folder(table, store)
        grid, model_notes = leave_out_table_models(table, grid, catalog, command.selection)
        table, metric_notes = check_table_metrics(table, grid, catalog)
        notes += [*model_notes, *metric_notes]
    return PreparedWork(grid, catalog, store, table=table), notes


def _adopt_stored_keys(command: _RunCommand, work: PreparedWork) -> tuple[PreparedWork, Sequence[str]]:
    """Adopt the keys of stored videos that are still valid, although a limit, a path or the release has changed."""
    given, store = command.given, work.store
    grid, catalog, notes = adopt_stored_videos(work.grid, work.catalog, store)
    if work.table is not None:
        grid = keep_own_videos(work.table, grid, catalog, store, given.profile)
    grid = keep_accepted_videos(grid, catalog, store)
    if command.repair is not None:
        grid = command.repair.select_cells(grid)
    unkeyed = {name: select_unkeyed_settings(catalog.methods[name].cls, grid.methods[name]) for name in grid.methods}
    grid = replace(grid, unkeyed_settings=unkeyed, profile_source=given.profile, overrides=given.overrides)
    return replace(work, grid=grid, catalog=catalog), notes


def _check_plan(command: _RunCommand, work: PreparedWork) -> None:
    """Refuse a plan that cannot run, or that conflicts with the stored videos."""
    grid, catalog, store = work.grid, work.catalog, work.store
    check_device_names(grid, catalog)
    refuse_unusable_pipelines(grid, catalog, store)
    if command.repair is None:  # A repair takes its prompts, seeds and metrics from the stored videos.
        refuse_ignored_run_settings(command.given, command.planned.grid)
        check_run(grid, catalog, store, partial(has_acceptable_edit, grid, catalog, store))
    refuse_changed_files(grid, catalog, store)


def _explain_plan(
    command: _RunCommand, work: PreparedWork, folder_notes: Sequence[str], release_notes: Sequence[str]
) -> PreparedWork:
    """Log what the user should know before the start, and add the formats and the advice on tables to the plan."""
    grid, catalog, store, table = work.grid, work.catalog, work.store, work.table
    notes = [*folder_notes, *note_changed_settings(grid, store), *note_edited_plugins(grid, catalog, store)]
    if table is None or ABLATED_MODEL not in table.rows:
        notes += _note_missing_complete_model(command.selection, grid, store)
    table_advice = ""
    reuse_notes: tuple[str, ...] = ()
    if not command.given.out and table is None:
        table_advice = advise_joining_table(grid, catalog, store)
        reuse_notes = note_reusable_run(grid, store, table_advice) if command.given.redo != "all" else ()
    elif command.repair is None and table is None and (table_advice := advise_matching_folder(grid, store)):
        notes.append(table_advice)
    grid, format_notes = with_native_formats(grid, catalog, store)
    if table is not None:
        grid = replace(grid, start_format=table.start_format)
    for note in (*format_notes, *notes, *note_if_too_short(grid, catalog), *release_notes, *reuse_notes):
        log_message(f"note: {note}")
    grid = replace(grid, unsupported_sizes=find_unsupported_sizes(grid, catalog))
    for warning in (*describe_unsupported_sizes(grid), *describe_unknown_words(grid, catalog)):
        log_message(f"warning: {warning}")
    for warning in describe_load_problems(grid.methods, grid):
        log_message(f"warning: {warning}")
    for warning in describe_incomplete_programs(grid, catalog, command.options):
        log_message(f"warning: {warning}")
    _check_plugins(grid, catalog)
    return replace(work, grid=grid, table_advice=table_advice)


def _note_missing_complete_model(selection: Collection[str], grid: Grid, store: Store) -> list[str]:
    """Return a note if `--methods` selects the ablations, but their complete model is neither planned nor stored."""
    if ABLATIONS_GROUP not in selection or ABLATED_MODEL in grid.methods:
        return []
    if any(record.method == ABLATED_MODEL and record.status == "ok" for record in store.records_without_series()):
        return []
    methods = quote_argument(",".join([ABLATED_MODEL, *selection]))
    return [f"the complete StreamingT2V is missing. To compare the ablations with it, pass --methods {methods}"]


def _find_default_folder(options: RunOptions) -> str:
    with muted_messages():
        return str(prepare_run(replace(options, redo="")).store)


def _find_folder_to_resume(plans: Sequence[PlannedRun], selection: Collection[str]) -> str | None:
    """Return the first existing folder of these plans. `selection` has the names and groups in `--methods`."""
    for planned in plans:
        for grid in (planned.grid, *list_earlier_groups(planned, selection)):
            if folder := find_stored_folder(grid, planned.catalog):
                return folder
    return None


def _plan_run(options: RunOptions, catalog: Catalog, inherited_presets: Collection[str]) -> PlannedRun:
    """Load the profile of a `run` command, and list its videos. `inherited_presets` is as in `load_profile`."""
    length_override = {} if options.frames is None else {"video.num_frames": options.frames}
    metrics_override = {"run.metrics": list(options.metrics)} if options.metrics else {}
    overrides = merge_overrides(options.overrides, length_override, metrics_override)
    profile = load_profile(options.profile, overrides, inherited_presets=inherited_presets)
    if options.device:
        profile = apply_device_option(profile, options.profile, options.overrides)
    profile = apply_worker_options(profile, options.overrides, generates=True)
    profile, notes = with_plugin_metrics(profile, catalog, named=bool(options.metrics))
    profile = with_fidelity(profile, catalog, options.reference)
    grid = plan(
        catalog,
        select_variant(profile, catalog, None, options.overrides),
        methods=options.methods,
        prompts=options.prompts,
        seeds=options.seeds,
        plugins=options.plugins,
        switch_every=options.switch_every,
        score_prompt=options.score_prompt,
    )
    notes += catalog.note_unusable_methods()
    catalog = catalog.with_sections(profile.methods)
    reference = find_reference_method(options.reference, grid.titles, aliases={})
    grid = replace(grid, reference=reference, redo=options.redo, named_metrics=catalog.named_metrics(options.metrics))
    return PlannedRun(replace(grid, accepts_changes=options.accept_changes), catalog, profile, notes)


@gc_disabled()
def prepare_scoring(videos: Sequence[VideoEntry], options: ScoreOptions, *, use_fetched: bool = False) -> PreparedWork:
    """Return the grid of the given external videos or, without any, of the videos in the results folder.

    `use_fetched` lets `fetch degradation` change the default variant (see `bench.planning.detector_choice`), and the
    folder add to the default metrics. A `Monitor` sets it to False, so that other commands cannot slow down the
    training.
    """
    files = _absolute_paths(options.plugins)
    shard = parse_shard(options.shard)
    store = open_store(options.out) if videos else open_stored_videos(options)
    catalog = find_plugins(files, user_methods=False)
    options = _resolve_metric_titles(options, catalog, store)
    settings, profile_notes = _choose_scoring_profile(options, catalog, store, use_fetched=use_fetched)
    settings = without_unusable_device(settings, catalog)
    chose_executor = is_set_by_user("run.executor", options.profile, options.overrides)
    chose_serial = chose_executor and settings.run.executor == "serial"
    scale_workers = not chose_serial or bool(find_worker_option(settings, options.overrides))
    if videos:
        refuse_report_files(videos, options)
        grid, notes = plan_external(catalog, settings, videos, replace(options, plugins=files), store)
        notes += describe_cropped_files(grid)
    else:
        grid, notes = plan_stored(catalog, settings, replace(options, plugins=files), store)
    check_device_names(grid, catalog)
    for note in (*profile_notes, *notes):
        log_message(f"note: {note}")
    reference = find_external_reference(grid, store.info_or_none(), options.reference)
    if grid.is_stored and not reference and needs_reference(catalog, grid.metrics) == grid.metrics:
        raise ConfigError(f"{NO_REFERENCE}. Available: {', '.join(grid.titles.values())}")
    grid = replace(grid, reference=reference, redo=options.redo, named_metrics=catalog.named_metrics(options.metrics))
    grid = replace(grid, accepts_changes=options.accept_changes)
    _check_plugins(grid, catalog)
    return PreparedWork(grid, catalog, store, shard, scale_workers)


def check_scoring_device(options: ScoreOptions, cpu_option: str = ON_CPU, *, use_fetched: bool = False) -> None:
    """Raise ConfigError if a metric's network needs the requested device, and that device does not work.

    Call this before the videos are found and hashed, which can take minutes. `cpu_option` is the caller's way to choose
    the CPU. A Ray cluster is not checked, because its workers are on other machines.
    """
    if merge_overrides(options.overrides).get("run.device", options.device) in (None, "", "cpu"):
        return
    catalog = find_plugins(_absolute_paths(options.plugins))
    store = open_store(options.out)
    options = _resolve_metric_titles(options, catalog, store)
    with muted_messages():  # `prepare_scoring` logs them.
        profile, _ = _choose_scoring_profile(options, catalog, store, use_fetched=use_fetched)
    if not profile.run.has_remote_workers:
        require_devices(list_network_devices(profile, catalog), cpu_option)


def _resolve_metric_titles(options: ScoreOptions, catalog: Catalog, store: Store) -> ScoreOptions:
    run = store.info_or_none()
    stored = [] if run is None else [metric.name for metric in run.metrics if metric.name not in catalog.metrics]
    overrides = resolve_overrides(options.overrides, catalog, stored=stored)
    return replace(options, metrics=find_metric_names(options.metrics, catalog, stored), overrides=overrides)


def _choose_scoring_profile(
    options: ScoreOptions, catalog: Catalog, store: Store, *, use_fetched: bool
) -> tuple[Profile, list[str]]:
    """Return the settings of a `score` command, and notes on the settings and metrics that it does not take over."""
    metrics, profile = options.metrics, options.profile
    run = store.info_or_none()
    continues_named_profile = run is not None and run.profile_named and not (options.paths or options.manifest)
    if not continues_named_profile and not any(map(_is_result, store.records_without_series())):
        run = options.origin
    metrics_override = {"run.metrics": list(metrics)} if metrics else {}
    settings = scoring_profile(run, profile, merge_overrides(options.overrides, metrics_override), options.device)
    settings, kept_conversion = keep_color_conversion(settings, run, profile, options.overrides)
    settings = apply_worker_options(settings, options.overrides, generates=False)
    settings = _without_stored_workers(settings, profile, options.overrides)
    absent: list[str] = []
    chose_metrics = metrics or is_set_by_user("run.metrics", profile, options.overrides)
    if run is not None and use_fetched and not chose_metrics:
        settings = with_folder_metrics(settings, catalog, run, options)
    if not metrics and profile is None:
        settings, absent = without_absent_metrics(settings, catalog)
    settings, left_out = with_plugin_metrics(settings, catalog, named=bool(metrics))
    settings = with_flow(catalog, settings, options.flow, options.flow_weights, options.overrides)
    settings = with_fidelity(settings, catalog, options.reference)
    settings = select_variant(settings, catalog, run, options.overrides, use_fetched=use_fetched)
    if use_fetched and not metrics and has_default_metrics(settings, profile, options.overrides):
        settings = with_dinov2_metrics(settings, catalog, run)
    if run is not None and profile is None:
        warn_of_unknown_settings(run, catalog.choose_metrics(settings.run.metrics))
    return settings, [*kept_conversion, *absent, *left_out]


def _check_plugins(grid: Grid, catalog: Catalog) -> None:
    for message in dict.fromkeys(_review_settings(grid, catalog)):
        log_message(message)
    for warning in describe_unused_plugins(grid):
        log_message(f"warning: {warning}")
    for warning in _predict_unreadable_prompts(grid, catalog):
        log_message(f"warning: {warning}")


def _review_settings(grid: Grid, catalog: Catalog) -> Iterator[str]:
    """Yield the notes and warnings on the settings of the first chunk and of the selected methods and metrics."""
    profile = grid.profile
    if grid.first_chunk:
        yield from review_settings(
            first_chunk_class(catalog, profile), profile.first_chunk, grid.first_chunk, FIRST_CHUNK
        )
    # External videos have no settings, and no entry in the catalog.
    selected: list[tuple[Plugin[Any], Settings]] = []
    selected += [(catalog.methods[name], settings) for name, settings in grid.methods.items() if settings]
    selected += [(catalog.metrics[name], settings) for name, settings in grid.metrics.items()]
    for plugin, settings in selected:
        where = f"{plugin.kind}.{plugin.info.name}"
        yield from review_settings(plugin.cls, find_section(plugin, profile), settings, where)
        refuse_ignored_code(plugin, profile, settings)
        yield from review_subclass(plugin, profile, settings)


def _without_stored_workers(profile: Profile, source: str | None, overrides: Overrides) -> Profile:
    """Ignore the number of workers and their share of a GPU if only an earlier `score` command chose them."""
    if profile.run.executor != "serial":
        return profile
    if not is_set_by_user("run.gpus_per_worker", source, overrides):
        profile = profile.with_run_settings(gpus_per_worker=0.0)
    return profile if is_set_by_user("run.workers", source, overrides) else profile.with_workers(0)


def _is_result(record: Record) -> bool:
    """Return whether a record has a generated video or a score.

    If no record of a run has either, the run's stored settings are untested and may be wrong.
    """
    return record.status == "ok" and (
        not record.source or any(score.status == "ok" for score in record.scores.values())
    )


def _absolute_paths(plugins: Sequence[str]) -> list[str]:
    """Return the absolute paths of plugin files, because workers may have a different working directory."""
    return [str(Path(plugin).resolve()) for plugin in plugins]


def note_if_too_short(grid: Grid, catalog: Catalog) -> list[str]:
    """Return a note if the videos are no longer than the shared first chunk, which would make them all identical."""
    methods = catalog.methods
    shared = grid.first_chunk.get("num_frames", 0)
    continuing = [grid.titles[name] for name in grid.methods if methods[name].info.continues_start]
    if not continuing or grid.profile.video.num_frames > shared:
        return []
    return [
        f"{grid.profile.video.num_frames} frames fit within the shared first chunk of {shared} frames, so "
        f"{', '.join(continuing)} would generate nothing. Set --frames to more than {shared}"
    ]


def with_fidelity(profile: Profile, catalog: Catalog, reference: str) -> Profile:
    """Add the fidelity metrics to the profile if there is a reference and the profile has none of them."""
    chosen = catalog.choose_metrics(profile.run.metrics)
    if not reference or any(catalog.metrics[name].info.needs_reference for name in chosen):
        return profile
    return profile.with_metrics((*profile.run.metrics, *GROUPS["fidelity"]))


def find_reference_method(reference: str, titles: Mapping[str, str], aliases: Mapping[str, str]) -> str:
    """Return the name of the model whose name, title or alias is `reference`, or "" if `reference` is empty."""
    name = find_name(reference, titles.items(), pair_aliases(aliases), error=ConfigError)
    if reference and name not in titles:
        raise ConfigError(f"--reference {reference}: unknown model. Available: {', '.join(titles)}")
    return name


def find_external_reference(grid: Grid, run: RunInfo | None, reference: str) -> str:
    """Return the name of the reference model for a `score` command.

    `reference` is a folder of videos, a glob that matches them, or a model's name. If it is empty, the reference stored
    in the results folder is used.
    """
    if run is not None:
        run = rename_in_run_info(run, grid.renames)
    if not reference:
        return "" if run is None else run.reference
    method_by_path = {cell.external.path: cell.method for cell in grid.cells if cell.external}
    methods = {method_by_path[path] for path in select_reference_videos(reference, method_by_path)}
    if len(methods) == 1:
        return methods.pop()
    stored_titles = {} if run is None else {name: info.title for name, info in run.method_infos.items()}
    return find_reference_method(reference, {**stored_titles, **grid.titles}, {} if run is None else list_aliases(run))


def _predict_unreadable_prompts(grid: Grid, catalog: Catalog) -> Iterator[str]:
    """Yield a warning for each metric that is about to score prompts in a script that it cannot read."""
    for name, settings in grid.metrics.items():
        plugin = catalog.metrics[name]
        if plugin.is_built_in and reads_only_english(name, settings):
            yield from describe_unreadable_prompts(plugin.info.title, (cell.prompt for cell in grid.cells))
