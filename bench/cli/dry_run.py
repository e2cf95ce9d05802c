"""Build the output of `--dry-run`: pending videos, workers, and the estimated time and disk space."""

from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from statistics import fmean

from bench._system.console import abbreviate, count_noun, escape_text
from bench.cli.pretrained_plan import PretrainedPlan, needs_pretrained_plan
from bench.cli.run_progress import format_duration
from bench.config.catalog import FIRST_CHUNK
from bench.errors import StoreError
from bench.execution.executors.budget import estimate_worker_bytes
from bench.execution.executors.gpus import ASSUMED_GPU_BYTES
from bench.execution.executors.local_workers import describe_workers, note_idle_gpus
from bench.execution.executors.scaling import WorkPlan, plan_work
from bench.execution.redo import resume_redo
from bench.planning.device_checks import SCORE_ON_CPU, describe_unusable_device, list_needed_devices
from bench.planning.estimates.comparable_videos import find_comparable_videos
from bench.planning.estimates.time_estimate import TimeEstimate
from bench.planning.grid import Grid
from bench.planning.hardware import Machine, describe_missing_hardware, list_pipeline_memory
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

MAX_LISTED_MODELS = 20
"""The maximum number of models to list in one line."""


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
    plan = plan_work(work, pending.tasks)
    estimate = plan.estimate
    if needs_pretrained_plan(grid, pending):
        yield from _describe_pretrained_run(work, pending, estimate)
        return
    megabytes = _average_megabytes(grid, store)

    only_scores = not grid.generates_videos
    names = grid.titles if only_scores else {method: method for method in grid.titles}
    verb = "score" if only_scores else "generate"
    rows = [("model", "videos", f"to {verb}", "to score again", "s/video", "MB/video")]
    for method, count in Counter(cell.method for cell in grid.cells).items():
        seconds = estimate.seconds.get(method)
        speed = f"{seconds / (new[method] + rescored[method]):.1f}" if seconds else "-"
        size = f"{megabytes[method]:.1f}" if method in megabytes else "-"
        rows.append((names[method], str(count), str(new[method]), str(rescored[method]), speed, size))
    yield detect_screen().fit_table(rows)

    yield (
        f"{count_noun(new.total(), 'video')} to {verb}, {rescored.total()} to score again, by {plan.describe_workers()}"
    )
    if explanation := pending.explain_rescoring():
        yield explanation
    without_torch = pending.skip_counts[NO_TORCH]
    if not only_scores and not grid.profile.run.has_remote_workers:
        machine = Machine.detect(grid.profile.run.device, Path(store.location))
        problems = [f"{name}: {reason}" for name in new for reason in describe_missing_hardware(name, grid, machine)]
        yield from problems
        for pipeline in list_pipeline_memory(new, grid):
            if not any(pipeline.describe(machine.largest_gpu_gb) in problem for problem in problems):
                yield pipeline.format_for_plan(machine.largest_gpu_gb)
    if only_scores:
        devices = list_needed_devices(grid, work.catalog, store, pending.tasks)
        if problem := describe_unusable_device(devices, SCORE_ON_CPU):
            yield f"warning: {problem}. This plan assumes a working GPU with {ASSUMED_GPU_BYTES / 1e9:g} GB."
    if not work.scale_workers and (idle_note := note_idle_gpus(grid.profile.run, num_tasks, grid)):
        yield f"note: {idle_note}"

    if num_tasks:
        total_megabytes = sum(megabytes.get(method, 0.0) * count for method, count in new.items())
        line = f"expected: {_describe_total(plan, total_megabytes)}"
        models = sorted(names[method] for method in estimate.unmeasured_models)
        if unmeasured := [*models, *sorted(estimate.unmeasured_metrics)]:
            line += f"; {store} has no timings yet for: {abbreviate(unmeasured, MAX_LISTED_MODELS)}"
        yield line
        if only_scores:
            plan.announce()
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


def _describe_unusable_weights(work: PreparedWork, pending: PendingWork) -> Iterator[str]:
    """Yield the missing paths and damaged files of the models that will generate, now or after a download."""
    grid = work.part
    cells = grid.cells if pending.skip_counts else [task.cell for task in pending.tasks if task.kind == "video"]
    models = {cell.method: grid.methods[cell.method] for cell in cells}
    if any(cell.start_key and not work.store.first_chunks.exists(cell.start_key) for cell in cells):
        models[FIRST_CHUNK] = grid.first_chunk
    for name, settings in models.items():
        yield from describe_missing_paths(name, settings, grid.profile.run.weights_dir)


def _describe_pretrained_run(work: PreparedWork, pending: PendingWork, estimate: TimeEstimate) -> Iterator[str]:
    run = work.grid.profile.run
    plan = PretrainedPlan(work, pending, estimate)
    num_rescored = sum(task.kind == "scores" for task in pending.tasks)
    num_tasks = plan.new.total() + num_rescored
    _, worker_text = describe_workers(run, num_tasks, estimate_worker_bytes(work.grid))
    yield plan.format_table()
    yield f"{count_noun(plan.new.total(), 'video')} to generate, {num_rescored} to score again, by {worker_text}"
    if explanation := pending.explain_rescoring():
        yield explanation
    yield from plan.describe()
    yield from _describe_unusable_metrics(work)
    if without_torch := pending.skip_counts[NO_TORCH]:
        yield from predict_missing_models({}, run.weights_dir, without_torch)
    if idle_note := note_idle_gpus(run, num_tasks, work.grid):
        yield f"note: {idle_note}"


def _describe_unusable_metrics(work: PreparedWork) -> Iterator[str]:
    grid = work.grid
    for name, reason in find_unusable_metrics(work.catalog, grid.metrics, grid.profile.run.weights_dir).items():
        yield f"skipping {name}: {reason}"


def _describe_total(plan: WorkPlan, megabytes: float) -> str:
    """Describe the time and disk space of the pending videos. The time is a lower bound if timings are missing."""
    estimate = plan.estimate
    if not estimate.total_seconds:
        return "unknown"
    bound = "at least " if estimate.is_lower_bound else ""
    duration = format_duration(plan.predict_seconds())
    return f"{bound}{duration} on {count_noun(plan.count_active_workers(), 'worker')}, {megabytes:.1f} MB"


def _average_megabytes(grid: Grid, store: Store) -> dict[str, float]:
    """Return the mean size of a stored video, for each model that has comparable videos. External ones stay put."""
    return {
        method: fmean(0 if record.source else record.video_bytes / 1e6 for record in records)
        for method, records in find_comparable_videos(grid, store).items()
    }
