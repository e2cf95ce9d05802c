"""Build the output of `--dry-run`: pending videos, workers, and the estimated time and disk space."""

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import replace

from bench._system.console import abbreviate, count_noun, escape_text
from bench._system.devices import get_device_type
from bench.cli.plan_totals import MAX_LISTED_MODELS, PlanTotals, average_megabytes, format_gpu_hours
from bench.cli.pretrained_plan import PretrainedPlan, detect_target_machine, needs_pretrained_plan
from bench.cli.run_progress import format_duration
from bench.config.catalog import FIRST_CHUNK
from bench.errors import StoreError
from bench.execution.executors.gpus import ASSUMED_GPU_BYTES
from bench.execution.executors.local_workers import note_idle_gpus
from bench.execution.executors.scaling import WorkPlan, plan_work
from bench.execution.redo import resume_redo
from bench.planning.device_checks import describe_unusable_device, list_needed_devices
from bench.planning.grid import Grid
from bench.planning.hardware import describe_gpu_problem, list_pipeline_memory
from bench.planning.metric_weights import predict_missing_models
from bench.planning.prepare import PreparedWork
from bench.planning.readiness import NO_TORCH, describe_missing_paths
from bench.planning.task import PendingWork, find_pending_work
from bench.planning.unusable_metrics import find_unusable_metrics
from bench.reporting.terminal.plan_table import format_path
from bench.reporting.terminal.screen import detect_screen
from bench.store.inspection.mixed_videos import describe_repair
from bench.store.store import Store

MAX_LISTED_VIDEOS = 5
"""The maximum number of missing videos to list."""


def describe_dry_run(work: PreparedWork) -> Iterator[str]:
    """Yield the lines of `--dry-run`. The results folder does not have to exist."""
    store = work.store
    try:
        store.require_storage()
    except StoreError as error:
        yield f"warning: {error}. Create the bucket, or correct --out"
    grid, redo_note = resume_redo(work, work.part)
    if redo_note:
        yield redo_note
    if grid.generates_videos and not grid.redo and (repair := describe_repair(store)):
        yield f"warning: {repair}"
    pending = find_pending_work(grid, work.catalog, store)
    missing = [task.cell.external for task in pending.tasks if task.cell.external and not task.cell.external.content]
    pending.tasks = [task for task in pending.tasks if task.cell.external is None or task.cell.external.content]
    yield from pending.damage

    new = Counter(task.cell.method for task in pending.tasks if task.kind == "video")
    rescored = Counter(task.cell.method for task in pending.tasks if task.kind == "scores")
    num_tasks = new.total() + rescored.total()
    if not grid.profile.run.has_remote_workers:  # A cluster's files are unknown here.
        yield from _describe_unusable_weights(work, pending)
    plan = plan_work(work, pending.tasks, is_dry_run=True)
    if needs_pretrained_plan(grid, pending):
        yield from _describe_pretrained_run(work, pending, plan)
        return
    only_scores = not grid.generates_videos
    yield _format_table(grid, store, plan, new, rescored)
    verb = "score" if only_scores else "generate"
    yield (
        f"{count_noun(new.total(), 'video')} to {verb}, {rescored.total()} to score again, by {plan.describe_workers()}"
    )
    if explanation := pending.explain_rescoring():
        yield explanation
    yield from _describe_scoring_device(work, pending) if only_scores else _describe_gpu_memory(work, new)
    if not work.scale_workers and (idle_note := note_idle_gpus(grid, num_tasks)):
        yield f"note: {idle_note}"

    without_torch = pending.skip_counts[NO_TORCH]
    if num_tasks or without_torch:
        yield from predict_missing_models(
            grid.metrics if num_tasks else {}, grid.profile.run.weights_dir, without_torch
        )
    if num_tasks:
        yield from _describe_unusable_metrics(work)
    if missing:
        paths = abbreviate([escape_text(format_path(video.path)) for video in missing], MAX_LISTED_VIDEOS)
        videos_are = count_noun(len(missing), "video is", "videos are")
        yield f"{videos_are} missing or cannot be read: {paths}; check the paths"

    if num_tasks and only_scores:
        plan.announce()
        yield _describe_scoring_totals(grid, store, plan)
    elif num_tasks:
        cells = [task.cell for task in pending.tasks if task.kind == "video"]
        seconds = {name: seconds for name, seconds in plan.estimate.seconds.items() if seconds}
        metrics = sorted(plan.estimate.unmeasured_metrics)
        yield from PlanTotals(work, cells, rescored, seconds, plan.count_active_workers(), metrics).describe()


def _format_table(grid: Grid, store: Store, plan: WorkPlan, new: Counter[str], rescored: Counter[str]) -> str:
    megabytes = average_megabytes(grid, store)
    verb = "generate" if grid.generates_videos else "score"
    rows = [("model", "videos", f"to {verb}", "to score again", "s/video", "MB/video")]
    for method, count in Counter(cell.method for cell in grid.cells).items():
        name = method if grid.generates_videos else grid.titles[method]
        seconds = plan.estimate.seconds.get(method)
        speed = f"{seconds / (new[method] + rescored[method]):.1f}" if seconds else "-"
        size = f"{megabytes[method]:.1f}" if method in megabytes else "-"
        rows.append((name, str(count), str(new[method]), str(rescored[method]), speed, size))
    return detect_screen().fit_table(rows)


def _describe_gpu_memory(work: PreparedWork, models: Collection[str]) -> Iterator[str]:
    """Yield what these models need of a GPU, and whether this machine lacks it."""
    machine = detect_target_machine(work)
    if machine is None:
        return
    problems = [f"{name}: {reason}" for name in models for reason in describe_gpu_problem(name, work.grid, machine)]
    yield from problems
    for pipeline in list_pipeline_memory(models, work.grid):
        if not any(pipeline.describe(machine.largest_gpu_gb) in problem for problem in problems):
            yield pipeline.format_for_plan(machine.largest_gpu_gb)


def _describe_scoring_device(work: PreparedWork, pending: PendingWork) -> Iterator[str]:
    if problem := describe_unusable_device(list_needed_devices(work.part, work.catalog, work.store, pending.tasks)):
        gpus = "one working GPU per worker" if work.grid.profile.run.workers > 1 else "a working GPU"
        yield f"warning: {problem}. This plan assumes {gpus} with {ASSUMED_GPU_BYTES / 1e9:g} GB."


def _describe_unusable_weights(work: PreparedWork, pending: PendingWork) -> Iterator[str]:
    """Yield the missing paths and damaged files of the models that will generate, now or after a download."""
    grid = work.part
    cells = grid.cells if pending.skip_counts else [task.cell for task in pending.tasks if task.kind == "video"]
    models = {cell.method: grid.methods[cell.method] for cell in cells}
    if any(cell.start_key and not work.store.first_chunks.exists(cell.start_key) for cell in cells):
        models[FIRST_CHUNK] = grid.first_chunk
    for name, settings in models.items():
        yield from describe_missing_paths(name, settings, grid.profile.run.weights_dir)


def _describe_pretrained_run(work: PreparedWork, pending: PendingWork, work_plan: WorkPlan) -> Iterator[str]:
    plan = PretrainedPlan(work, pending, work_plan.estimate)
    num_rescored = sum(task.kind == "scores" for task in pending.tasks)
    work_plan = replace(work_plan, num_tasks=plan.new.total() + num_rescored)
    yield plan.format_table()
    workers = work_plan.describe_workers()
    yield f"{count_noun(plan.new.total(), 'video')} to generate, {num_rescored} to score again, by {workers}"
    if explanation := pending.explain_rescoring():
        yield explanation
    yield from plan.describe(len(work_plan.list_slots()))
    yield from _describe_unusable_metrics(work)
    if without_torch := pending.skip_counts[NO_TORCH]:
        yield from predict_missing_models({}, work.grid.profile.run.weights_dir, without_torch)
    if idle_note := note_idle_gpus(work.grid, work_plan.num_tasks):
        yield f"note: {idle_note}"
    if work_plan.num_tasks:
        yield from plan.add_up(work_plan.count_active_workers()).describe()


def _describe_unusable_metrics(work: PreparedWork) -> Iterator[str]:
    grid = work.grid
    for name, reason in find_unusable_metrics(work.catalog, grid.metrics, grid.profile.run.weights_dir).items():
        yield f"skipping {name}: {reason}"


def _describe_scoring_totals(grid: Grid, store: Store, plan: WorkPlan) -> str:
    """Describe the time that `score` takes, which is a lower bound if timings are missing. It stores no videos."""
    estimate = plan.estimate
    line = "expected: unknown"
    if estimate.total_seconds:
        bound = "at least " if estimate.is_lower_bound else ""
        seconds = plan.predict_seconds()
        line = f"expected: {bound}{format_duration(seconds)} on {count_noun(plan.count_active_workers(), 'worker')}"
        if get_device_type(plan.grid.profile.run.device) == "cuda":
            line += f", or {format_gpu_hours(plan.count_gpus() * seconds / 3600)}"
    models = sorted(grid.titles[method] for method in estimate.unmeasured_models)
    if unmeasured := [*models, *sorted(estimate.unmeasured_metrics)]:
        line += f"; {store} has no timings yet for: {abbreviate(unmeasured, MAX_LISTED_MODELS)}"
    return line
