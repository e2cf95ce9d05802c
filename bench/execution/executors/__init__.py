"""Run tasks in this process, in local worker processes or on a Ray cluster. All generate identical videos."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace

from bench._system.console import count_noun
from bench._system.devices import get_device_index
from bench._system.resources import available_memory, count_usable_cores
from bench.config.profile import RunSettings
from bench.execution.executors.budget import BYTES_PER_PIXEL, GENERATING_WORKER_BYTES, count_fitting_workers
from bench.execution.executors.gpus import assign_gpus, check_gpu_index, visible_gpus
from bench.execution.executors.pool import InProcessWorker, Pool
from bench.execution.executors.processes import ProcessWorker
from bench.planning.grid import Grid
from bench.planning.readiness import GIGABYTE, networks_gb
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
    free_slots = worker_slots(run, visible_gpus, estimate_worker_bytes(grid))[:tasks]
    count = len(free_slots)
    worker_grid = replace(grid, cells=())

    def start_worker() -> ProcessWorker:
        worker = ProcessWorker(worker_grid, store.location, free_slots)
        if worker.only_scores:
            worker.cores = max(1, count_usable_cores() // count)
        return worker

    return Pool(grid, store, spawn=start_worker, size=lambda: count)


def estimate_worker_bytes(grid: Grid) -> int:
    """Return the host memory that a worker needs to generate the videos of a grid, as far as it is known."""
    sections = (grid.first_chunk, *grid.methods.values())
    weights_gb = [networks_gb(settings) or 0.0 for settings in sections if settings.get("device") == "cpu"]
    loaded_gb = sum(weights_gb) if grid.together else max(weights_gb, default=0.0)
    video = grid.profile.video
    return GENERATING_WORKER_BYTES + BYTES_PER_PIXEL * video.height * video.width + int(loaded_gb * GIGABYTE)


def worker_slots(
    run: RunSettings, gpus: Callable[[], Sequence[str]], worker_bytes: int = GENERATING_WORKER_BYTES
) -> list[str | None]:
    """Return one entry per local worker: its value of `CUDA_VISIBLE_DEVICES`, or None to leave that unchanged.

    Args:
        run: The settings. Unless they give the number of workers, the available memory limits it.
        gpus: Lists the available GPUs. It imports torch, so it is called only if the run uses GPUs.
        worker_bytes: The host memory that one worker needs.
    """
    slots = _list_requested_slots(run, gpus)
    return slots if run.workers else slots[: count_fitting_workers(available_memory(), worker_bytes)]


def _list_requested_slots(run: RunSettings, gpus: Callable[[], Sequence[str]]) -> list[str | None]:
    if run.device == "cuda":
        return list(assign_gpus(gpus(), run.gpus_per_worker, run.workers))
    if not run.device.startswith("cuda:"):
        return [None] * (run.workers or max(1, count_usable_cores() // run.threads))
    count = run.workers or 1
    if run.gpus_per_worker:
        count = len(assign_gpus([str(get_device_index(run.device))], run.gpus_per_worker, run.workers))
    return [None] * count  # A GPU index is valid only if no GPU is hidden.


def describe_workers(run: RunSettings, tasks: int, worker_bytes: int = GENERATING_WORKER_BYTES) -> tuple[int, str]:
    """Return the number of workers for `tasks` tasks and a description of them, without starting any."""
    check_gpu_index(run, visible_gpus)
    if run.executor == "serial":
        return 1, "this process"
    if run.executor == "ray":
        workers = f"{run.workers}" if run.workers else "as many as fit"
        return run.workers or 1, f"workers of a Ray cluster ({run.address}): {workers}"
    slots = worker_slots(run, visible_gpus, worker_bytes)[: max(1, tasks)]
    description = describe_processes(slots)
    if len(slots) < min(tasks, len(_list_requested_slots(run, visible_gpus))):
        description += ", as many as fit into the available memory"
    return len(slots), description


def describe_processes(slots: Sequence[str | None]) -> str:
    """Describe local workers and their GPUs.

    Example:
        >>> describe_processes(["0", "1", "0"])
        '3 processes on this machine sharing GPU 0; GPU 1'
    """
    text = f"{count_noun(len(slots), 'process', 'processes')} on this machine"
    gpus = list(dict.fromkeys(f"GPU {slot}" for slot in slots if slot is not None))
    verb = "sharing" if len(gpus) < len(slots) else "using"
    return f"{text} {verb} {'; '.join(gpus)}" if gpus else text


def note_idle_gpus(run: RunSettings, tasks: int) -> str:
    """Return a note if a serial run with several tasks would use only one of several GPUs, otherwise ""."""
    count = len(visible_gpus()) if run.executor == "serial" and run.device == "cuda" and tasks > 1 else 0
    return f"only one of {count} GPUs is used. Pass --executor processes to use all of them" if count > 1 else ""
