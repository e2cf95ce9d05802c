"""Carries tasks out, in this process or in several; which one never changes a byte."""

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
    """Returns the workers that the profile names, as a context; no more than there are tasks."""
    run = grid.profile.run
    if tasks:
        check_gpu_index(run, visible_gpus)
    if run.executor == "serial" or not tasks:
        return Pool(grid, store, hire=lambda: InProcessWorker(grid, store), size=lambda: 1)
    if run.executor == "ray":
        from bench.execution.executors.ray import open_actor_pool

        return open_actor_pool(grid, store, tasks)
    free = worker_slots(run, visible_gpus)[:tasks]
    count, sent = len(free), replace(grid, cells=())
    return Pool(grid, store, hire=lambda: ProcessWorker(sent, store.location, free), size=lambda: count)


def worker_slots(run: RunSettings, gpus: Callable[[], Sequence[str]]) -> list[str | None]:
    """Returns what each process of this machine sees: its GPUs as `CUDA_VISIBLE_DEVICES` has them, or None for all.

    `gpus` says which there are; it imports torch, and is asked only where the run is to use them.
    """
    if run.device == "cuda":
        return list(assign_gpus(gpus(), run.gpus_per_worker, run.workers))
    if run.device.startswith("cuda:"):
        return [None] * (run.workers or 1)  # one GPU, named by its number: nobody else's is hidden
    return [None] * (run.workers or max(1, count_usable_cores() // run.threads))


def describe_workers(run: RunSettings, tasks: int) -> tuple[int, str]:
    """Returns how many workers would do so many tasks, and who they are, in words; nothing is started or asked."""
    check_gpu_index(run, visible_gpus)
    if run.executor == "serial":
        return 1, "this process"
    if run.executor == "ray":
        workers = f"{run.workers}" if run.workers else "as many as there is room for"
        return run.workers or 1, f"workers of a Ray cluster ({run.address}): {workers}"
    places = worker_slots(run, visible_gpus)[: max(1, tasks)]
    seen = [f"GPU {place}" for place in places if place is not None]
    processes = "1 process" if len(places) == 1 else f"{len(places)} processes"
    return len(places), f"{processes} of this machine" + (f" on {'; '.join(seen)}" if seen else "")


def note_idle_gpus(run: RunSettings, tasks: int) -> str:
    """Returns a sentence where this process would use one of several GPUs for so many tasks; empty elsewhere."""
    count = len(visible_gpus()) if run.executor == "serial" and run.device == "cuda" and tasks > 1 else 0
    return f"one of {count} GPUs is used: --executor processes uses all of them" if count > 1 else ""
