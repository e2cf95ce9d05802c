"""Run tasks in this process, in local worker processes or on a Ray cluster. All generate identical videos."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace

from bench._system.resources import count_usable_cores
from bench.config.profile import RunSettings
from bench.execution.executors.gpus import assign_gpus, check_gpu_index, visible_gpus
from bench.execution.executors.pool import InProcessWorker, Pool
from bench.execution.executors.processes import ProcessWorker
from bench.planning.grid import Grid
from bench.store.store import Store


def open_executor(grid: Grid, store: Store, tasks: int) -> AbstractContextManager[Pool]:
    """Open the pool of workers that the profile selects, with at most one worker per task."""
    run = grid.profile.run
    if tasks:
        check_gpu_index(run, visible_gpus)
    if run.executor == "serial" or not tasks:
        return Pool(grid, store, spawn=lambda: InProcessWorker(grid, store), size=lambda: 1)
    if run.executor == "ray":
        from bench.execution.executors.ray import open_actor_pool

        return open_actor_pool(grid, store, tasks)
    free_slots = worker_slots(run, visible_gpus)[:tasks]
    count = len(free_slots)
    worker_grid = replace(grid, cells=())

    def start_worker() -> ProcessWorker:
        worker = ProcessWorker(worker_grid, store.location, free_slots)
        if worker.only_scores and run.device == "cpu":
            worker.cores = max(1, count_usable_cores() // count)
        return worker

    return Pool(grid, store, spawn=start_worker, size=lambda: count)


def worker_slots(run: RunSettings, gpus: Callable[[], Sequence[str]]) -> list[str | None]:
    """Return one entry per local worker: its value of `CUDA_VISIBLE_DEVICES`, or None to leave that unchanged.

    `gpus` lists the available GPUs. It imports torch, so it is called only if the run uses GPUs.
    """
    if run.device == "cuda":
        return list(assign_gpus(gpus(), run.gpus_per_worker, run.workers))
    if run.device.startswith("cuda:"):
        return [None] * (run.workers or 1)  # A GPU index is valid only if no GPU is hidden.
    return [None] * (run.workers or max(1, count_usable_cores() // run.threads))


def describe_workers(run: RunSettings, tasks: int) -> tuple[int, str]:
    """Return the number of workers for `tasks` tasks and a description of them, without starting any."""
    check_gpu_index(run, visible_gpus)
    if run.executor == "serial":
        return 1, "this process"
    if run.executor == "ray":
        workers = f"{run.workers}" if run.workers else "as many as fit"
        return run.workers or 1, f"workers of a Ray cluster ({run.address}): {workers}"
    slots = worker_slots(run, visible_gpus)[: max(1, tasks)]
    gpu_names = [f"GPU {slot}" for slot in slots if slot is not None]
    processes = "1 process" if len(slots) == 1 else f"{len(slots)} processes"
    return len(slots), f"{processes} on this machine" + (f" using {'; '.join(gpu_names)}" if gpu_names else "")


def note_idle_gpus(run: RunSettings, tasks: int) -> str:
    """Return a note if a serial run with several tasks would use only one of several GPUs, otherwise ""."""
    count = len(visible_gpus()) if run.executor == "serial" and run.device == "cuda" and tasks > 1 else 0
    return f"only one of {count} GPUs is used. Pass --executor processes to use all of them" if count > 1 else ""
