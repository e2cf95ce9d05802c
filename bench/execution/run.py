"""Carries out a grid: plans what is left, draws the shared first chunks, makes and scores the videos.

Example:
    >>> import tempfile
    >>> from bench.planning.options import RunOptions
    >>> from bench.planning.prepare import prepare_run
    >>> quick = ["video.num_frames=16", "run.metrics=[]", "first_chunk.num_inference_steps=1"]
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
from bench.execution.executors.scaling import open_scaled_pool
from bench.execution.reference_phase import compare_with_reference
from bench.execution.summary import RunSummary, summarize_run
from bench.planning.grid import Grid, empty_record, run_info
from bench.planning.prepare import PreparedWork
from bench.planning.references import needs_reference
from bench.planning.task import Outcome, Task, find_pending_work, save_skipped, update_records
from bench.store.cell import Cell
from bench.store.records import Record, Status
from bench.store.run_info import merge_run_info
from bench.store.store import Store


class Progress:
    """Hears how a run goes, and shows nothing; the command line has one that does (`bench.cli.progress`)."""

    def phase(self, name: str, tasks: Sequence[Task], workers: int) -> AbstractContextManager[None]:
        """Returns a context in which the tasks of a phase, "first chunks" or "cells", run by so many workers."""
        return nullcontext()

    def done(self, outcome: Outcome) -> None:
        """Takes the outcome of a task of the phase."""

    def note(self, sentence: str) -> None:
        """Takes a sentence about something that happened."""


def execute(work: PreparedWork, progress: Progress | None = None) -> RunSummary:
    """Makes and scores what is left of a grid, or of one shard of it."""
    catalog, store, whole, progress = work.catalog, work.store, work.part, progress or Progress()
    compared = needs_reference(catalog, whole.metrics)  # once all videos are there
    grid = replace(whole, metrics={name: own for name, own in whole.metrics.items() if name not in compared})
    info, left = run_info(work.grid, catalog, Path(str(store)).name), find_pending_work(grid, catalog, store)
    tasks = _sort_tasks(left.tasks, grid)
    executor: AbstractContextManager[Pool]
    if work.scale_workers:
        executor = open_scaled_pool(grid, store, tasks, progress.note)
    else:
        executor = open_executor(grid, store, len(tasks))
    with executor as pool:  # first: a setting that it refuses is not to be the folder's
        damage = store.open(merge_run_info(store.info_or_none(), info))
        update_records(grid, catalog, left.renamed, store)
        kept = save_skipped(grid, left.skipped, store)
        for sentence in filter(None, (left.explain_rescoring(), note_idle_gpus(grid.profile.run, len(tasks)))):
            progress.note(sentence)
        starts = _run_phase("first chunks", _first_chunk_tasks(tasks, store), pool, store, progress)
        outcomes = starts + _run_phase(
            "cells", _drop_tasks_without_first_chunk(tasks, starts, grid, store), pool, store, progress
        )
    store.refresh()
    if compared:
        compare_with_reference(whole, work.pairs, catalog, store, progress.note)
    now = store.info_or_none()
    if now is not None and not set(info.methods) <= set(now.methods):  # another command wrote run.json at the same time
        store.open(merge_run_info(info, now))
    summary = summarize_run(
        whole, filter(None, map(store.find_without_series, whole.cells)), outcomes, [*damage, *left.damage], kept
    )
    store.save_index()
    return summary


def _sort_tasks(tasks: Sequence[Task], grid: Grid) -> list[Task]:
    """Returns tasks one part of the table after another: prompt by prompt where all methods stay loaded, or by row.

    Parts have the order of the whole grid, so that a run that goes on completes the prompt where it was interrupted.
    """

    def part(cell: Cell) -> str:
        return f"{cell.prompt.id}, {cell.seed}" if grid.together else cell.method

    place = {name: number for number, name in enumerate(dict.fromkeys(map(part, grid.cells)))}
    return sorted((replace(task, part=part(task.cell)) for task in tasks), key=lambda task: place[task.part])


def _first_chunk_tasks(tasks: Sequence[Task], store: Store) -> list[Task]:
    """Returns a task for every first chunk that the videos need and the store does not have."""
    cells = [task.cell for task in tasks if task.kind == "video" and task.cell.start_key]
    missing = {cell.start_key: cell for cell in cells if not store.has_start(cell.start_key)}
    return [Task("start", cell) for cell in missing.values()]


def _drop_tasks_without_first_chunk(
    tasks: Sequence[Task], starts: Sequence[Outcome], grid: Grid, store: Store
) -> list[Task]:
    """Returns the tasks that can go on; the others get a record that says why there is no first chunk."""
    without = {start.task.cell.start_key: start for start in starts if start.status != "ok"}
    ready = []
    for task in tasks:
        start = without.get(task.cell.start_key) if task.kind == "video" else None
        if start is None:
            ready.append(task)
        else:
            status: Status = "skipped" if start.status == "skipped" else "failed"
            store.save(empty_record(grid, task.cell, status, start.reason))
    return ready


def _run_phase(name: str, tasks: Sequence[Task], pool: Pool, store: Store, progress: Progress) -> list[Outcome]:
    """Runs tasks and returns their outcomes, without the records, which would fill the memory."""
    outcomes, log = list[Outcome](), list[str]()
    with progress.phase(name, tasks, pool.size()) if tasks else nullcontext():
        for outcome in pool.run(tasks, progress.note):
            progress.done(outcome)
            log += _log_entries(outcome.record) if outcome.record is not None else []
            outcomes.append(replace(outcome, record=None))
    try:
        store.log(log)
    except StoreError as error:  # what failed, and why, is in the records
        progress.note(str(error))
    return outcomes


def _log_entries(record: Record) -> list[str]:
    """Returns an entry of run.log for everything in a record that failed with a traceback."""
    found = {"video": (record.reason, record.traceback)}
    found |= {name: (score.reason, score.traceback) for name, score in record.scores.items()}
    return [
        f"{record.method}/{record.key}, {what}: {reason}\n{trace}\n" for what, (reason, trace) in found.items() if trace
    ]
