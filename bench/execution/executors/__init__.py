"""Run tasks in this process, in local worker processes or on a Ray cluster. All generate identical videos."""

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from functools import cache, partial
from typing import Any

from bench._system.devices import get_device_type
from bench._system.resources import count_usable_cores
from bench.config.catalog import Catalog
from bench.execution.executors.gpu_pool import GpuPool
from bench.execution.executors.gpus import Slot, check_gpu_index, visible_gpus
from bench.execution.executors.local_workers import choose_slots, find_slots_with_room
from bench.execution.executors.node_inputs import Workload, collect_workload
from bench.execution.executors.pool import InProcessWorker, Pool
from bench.execution.executors.processes import ProcessWorker
from bench.execution.executors.system_limits import explain_reached_limits, fit_into_limits
from bench.planning.grid import Grid
from bench.planning.task import Task
from bench.store.store import Store


def open_pool(grid: Grid, catalog: Catalog, store: Store, tasks: Sequence[Task]) -> AbstractContextManager[Pool[Any]]:
    """Call `open_executor` for these tasks."""
    is_remote = tasks and grid.profile.run.has_remote_workers
    return open_executor(grid, store, len(tasks), collect_workload(grid, catalog, store, tasks) if is_remote else None)


def open_executor(
    grid: Grid, store: Store, tasks: int, workload: Workload | None = None
) -> AbstractContextManager[Pool[Any]]:
    """Open the pool of workers that the profile selects, with at most one worker per task.

    `workload` has the inputs for which the nodes of a cluster are checked.
    """
    run = grid.profile.run
    if tasks:
        check_gpu_index(run, visible_gpus)
    if run.executor == "ray" and tasks:
        from bench.execution.executors.ray_pool import open_actor_pool

        return open_actor_pool(grid, store, tasks, workload or Workload())
    if not tasks or (run.executor == "serial" and not grid.placement.avoids_caller):
        # The worker outlives its losses, because it remembers which methods must not be loaded here again.
        return Pool(grid, spawn=cache(lambda: InProcessWorker(grid, store)), size=lambda: 1)
    return _open_process_pool(grid, store, choose_slots(grid)[:tasks])


@contextmanager
def _open_process_pool(grid: Grid, store: Store, slots: list[Slot]) -> Iterator[Pool[Any]]:
    run = grid.profile.run
    count, pool_size, max_pool_size = fit_into_limits(grid, len(slots))
    worker_grid = replace(grid, cells=())

    def start_worker(slot: Slot = None) -> ProcessWorker:
        worker = ProcessWorker(worker_grid, store, slot, reads_input=run.executor == "serial", pool_size=pool_size)
        if worker.only_scores:
            worker.cores = min(max(1, count_usable_cores() // count), max_pool_size)
        return worker

    pool = Pool(grid, spawn=start_worker, size=lambda: count)
    if get_device_type(run.device) == "cuda":
        pool = GpuPool(grid, start_worker, slots[:count], partial(find_slots_with_room, grid))
    with explain_reached_limits(), pool:
        yield pool
