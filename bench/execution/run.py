"""Execute a planned command: generate the shared first chunks, then generate and score the videos.

Example:
    >>> import tempfile
    >>> from bench.planning.options import RunOptions
    >>> from bench.planning.prepare import prepare_run
    >>> quick = ["video.num_frames=16", "run.metrics=[]", "run.executor=serial", "first_chunk.num_inference_steps=1"]
    >>> work = prepare_run(RunOptions(methods="still", prompts="1", overrides=quick, out=tempfile.mkdtemp()))
    >>> execute(work).sentence()
    '1 video ok'
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from pathlib import Path

from bench.errors import StoreError
from bench.execution.executors import note_idle_gpus, open_executor
from bench.execution.executors.pool import Pool
from bench.execution.executors.scaling import open_scaled_pool, plan_work
from bench.execution.interim_saves import describe_interim_saves
from bench.execution.reference_phase import compare_with_reference
from bench.execution.summary import RunSummary, add_folder_notes, summarize_run
from bench.planning.changed_files import describe_changed_files, describe_mixed_files
from bench.planning.devices import require_needed_devices
from bench.planning.grid import Grid, empty_record, run_info
from bench.planning.prepare import PreparedWork
from bench.planning.references import needs_reference
from bench.planning.task import Outcome, Task, find_pending_work, save_skipped, update_records
from bench.store.cell import Cell
from bench.store.records import Record, Status
from bench.store.renaming import rename_models
from bench.store.run_info import merge_run_info
from bench.store.store import Store
from metrics.runtime.standard_input import withhold_stdin


class Progress:
    """A progress listener that displays nothing.

    The command line uses the listener in `bench.cli.progress`.
    """

    def phase(self, name: str, tasks: Sequence[Task], workers: int) -> AbstractContextManager[None]:
        """Return a context that spans one phase, "first chunks" or "videos", whose tasks run on `workers` workers."""
        return nullcontext()

    def done(self, outcome: Outcome) -> None:
        """Report that a task of the current phase has finished."""

    def note(self, sentence: str) -> None:
        """Report a message for the user."""


@withhold_stdin()
def execute(work: PreparedWork, progress: Progress | None = None) -> RunSummary:
    """Generate and score whatever is missing in a grid, or in one shard of it."""
    progress = progress or Progress()
    catalog = work.catalog
    store = work.store
    shard = work.part

    # Metrics that need a reference run last, when all videos exist.
    reference_metrics = needs_reference(catalog, shard.metrics)
    other_metrics = {name: settings for name, settings in shard.metrics.items() if name not in reference_metrics}
    grid = replace(shard, metrics=other_metrics)
    info = run_info(work.grid, catalog, Path(str(store)).name)
    pending = find_pending_work(grid, catalog, store)
    tasks = _sort_tasks(pending.tasks, grid)

    require_needed_devices(shard, catalog, store, tasks)

    executor: AbstractContextManager[Pool]
    if tasks and all(task.cell.external is not None for task in tasks):
        plan = plan_work(work, tasks)
        plan.announce()
        worker_grid = replace(plan.grid, metrics={name: plan.grid.metrics[name] for name in other_metrics})
        executor = open_scaled_pool(worker_grid, store, tasks, plan.budget, progress.note)
    else:
        executor = open_executor(grid, store, len(tasks))
    idle_gpus = "" if work.scale_workers else note_idle_gpus(grid.profile.run, len(tasks))
    # Open the executor first: if it rejects a setting, that setting must not be stored in run.json.
    with executor as pool:
        rename_models(store, grid.renames)
        corruption_notes = store.open(merge_run_info(store.info_or_none(), info))
        update_records(grid, catalog, pending.renamed, store)
        warnings = save_skipped(grid, pending.skipped, store)
        for note in (pending.explain_rescoring(), idle_gpus):
            if note:
                progress.note(note)
        first_chunks = _run_phase("first chunks", _first_chunk_tasks(tasks, store), pool, store, progress)
        ready = _drop_tasks_without_first_chunk(tasks, first_chunks, grid, store)
        outcomes = first_chunks + _run_phase("videos", ready, pool, store, progress)

    store.refresh()
    if reference_metrics:
        compare_with_reference(shard, work.pairs, catalog, store, progress.note)
    stored_info = store.info_or_none()
    if stored_info is not None and not set(info.methods) <= set(stored_info.methods):
        store.open(merge_run_info(info, stored_info))  # A concurrent command has overwritten run.json.

    records = list(filter(None, map(store.find_without_series, shard.cells)))
    warnings += describe_interim_saves(records, load_series=lambda record: store.find_valid(record) or record)
    summary = summarize_run(shard, records, outcomes, [*corruption_notes, *pending.damage], warnings)
    if any(cell.external is None for cell in shard.cells):
        summary = replace(summary, reused=pending.reused, changed_files=describe_changed_files(shard, catalog, store))
        summary = add_folder_notes(summary, store)
    if any(record.fingerprints or any(score.fingerprints for score in record.scores.values()) for record in records):
        summary = replace(summary, mixed_files=describe_mixed_files(store, summary.outdated_methods))
    store.save_index()
    return summary


def _sort_tasks(tasks: Sequence[Task], grid: Grid) -> list[Task]:
    """Group tasks by prompt and seed if all methods stay loaded, and otherwise by method.

    Groups follow the order of the whole grid, so that a resumed run first completes the interrupted group.
    """

    def group_name(cell: Cell) -> str:
        return f"{cell.prompt.id}, {cell.seed}" if grid.together else cell.method

    position = {name: number for number, name in enumerate(dict.fromkeys(map(group_name, grid.cells)))}
    return sorted((replace(task, part=group_name(task.cell)) for task in tasks), key=lambda task: position[task.part])


def _first_chunk_tasks(tasks: Sequence[Task], store: Store) -> list[Task]:
    """Return a task for each first chunk that is needed and not yet stored."""
    cells = [task.cell for task in tasks if task.kind == "video" and task.cell.start_key]
    missing = {cell.start_key: cell for cell in cells if not store.has_start(cell.start_key)}
    return [Task("start", cell) for cell in missing.values()]


def _drop_tasks_without_first_chunk(
    tasks: Sequence[Task], starts: Sequence[Outcome], grid: Grid, store: Store
) -> list[Task]:
    """Return the tasks that can run. For the others, store a record that explains why the first chunk is missing."""
    failed_starts = {start.task.cell.start_key: start for start in starts if start.status != "ok"}
    ready = []
    for task in tasks:
        start = failed_starts.get(task.cell.start_key) if task.kind == "video" else None
        if start is None:
            ready.append(task)
        else:
            status: Status = "skipped" if start.status == "skipped" else "failed"
            store.save(empty_record(grid, task.cell, status, start.reason))
    return ready


def _run_phase(name: str, tasks: Sequence[Task], pool: Pool, store: Store, progress: Progress) -> list[Outcome]:
    """Run tasks and return their outcomes. The records are dropped from the outcomes to save memory."""
    outcomes: list[Outcome] = []
    log: list[str] = []
    with progress.phase(name, tasks, pool.size()) if tasks else nullcontext():
        for outcome in pool.run(tasks, progress.note):
            progress.done(outcome)
            if outcome.record is not None:
                log += _log_entries(outcome.record)
            outcomes.append(replace(outcome, record=None))
    try:
        store.log(log)
    except StoreError as error:  # The log is optional, because the records also hold the errors.
        progress.note(str(error))
    return outcomes


def _log_entries(record: Record) -> list[str]:
    """Return an entry of run.log for each traceback in a record."""
    failures = {"video": (record.reason, record.traceback)}
    failures |= {name: (score.reason, score.traceback) for name, score in record.scores.items()}
    return [
        f"{record.method}/{record.key}, {subject}: {reason}\n{trace}\n"
        for subject, (reason, trace) in failures.items()
        if trace
    ]
