"""Run tasks in this process, in local worker processes or on a Ray cluster. All generate identical videos."""

from __future__ import annotations

from contextlib import AbstractContextManager
from dataclasses import replace
from functools import cache

from bench._system.resources import count_usable_cores
from bench.execution.executors.gpus import check_gpu_index, visible_gpus
from bench.execution.executors.local_workers import choose_slots
from bench.execution.executors.pool import InProcessWorker, Pool
from bench.execution.executors.processes import ProcessWorker
from bench.planning.grid import Grid
from bench.store.store import Store


def open_executor(grid: Grid, store: Store, tasks: int) -> AbstractContextManager[Pool]:
    """Open the pool of workers that the profile selects, with at most one worker per task."""
    run = grid.profile.run
    if tasks:
        check_gpu_index(run, visible_gpus)
    if run.executor == "ray" and tasks:
        from bench.execution.executors.ray import open_actor_pool

        return open_actor_pool(grid, store, tasks)
    is_serial = run.executor == "serial"
    if not tasks or (is_serial and not grid.placement.avoids_caller):
        # The worker outlives its losses, because it remembers which methods must not be loaded here again.
        return Pool(grid, spawn=cache(lambda: InProcessWorker(grid, store)), size=lambda: 1)
    free_slots = choose_slots(grid)[:tasks]
    count = len(free_slots)
    workers_differ = len(set(free_slots)) > 1
    worker_grid = replace(grid, cells=())

    def start_worker() -> ProcessWorker:
        worker = ProcessWorker(worker_grid, store, free_slots, reads_input=is_serial)
        if worker.only_scores:
            worker.cores = max(1, count_usable_cores() // count)
        return worker

    return Pool(grid, spawn=start_worker, size=lambda: count, workers_differ=workers_differ)
