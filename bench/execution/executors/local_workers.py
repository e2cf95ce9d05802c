"""Choose the number of local workers and their GPUs, and describe that choice."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence

from bench._system.console import count_noun, log_message
from bench._system.devices import get_device_index
from bench._system.resources import available_memory, count_usable_cores
from bench.config.profile import RunSettings
from bench.execution.executors.budget import (
    GENERATING_WORKER_BYTES,
    count_fitting_workers,
    estimate_generation_gpu_bytes,
    estimate_worker_bytes,
)
from bench.execution.executors.gpus import assign_gpus, check_gpu_index, find_busy_gpus, visible_gpus
from bench.execution.executors.ray import choose_address
from bench.planning.grid import Grid
from bench.planning.hardware import GIGABYTE


def choose_slots(grid: Grid) -> list[str | None]:
    """Return the `worker_slots` of a grid's worker processes, without the GPUs that other jobs have filled."""
    run = grid.profile.run
    gpus = visible_gpus() if run.device == "cuda" and grid.generates_videos else ()
    busy = _find_busy_gpus(grid, gpus)
    free = [gpu for gpu in gpus if gpu not in busy]
    ordered = [*free, *busy]
    slots: list[str | None]
    if run.executor == "serial":  # Its method may use several GPUs, so they all stay visible.
        slots = [None] if ordered[:1] == list(gpus[:1]) else [",".join(ordered)]
    else:
        slots = worker_slots(run, lambda: ordered or visible_gpus(), estimate_worker_bytes(grid))
        if gpus and len(slots) < len(_list_requested_slots(run, lambda: ordered)):
            log_message(
                f"note: RAM limits the run to {count_noun(len(slots), 'worker')}. It needs {describe_worker_ram(grid)}"
            )
    usable = [slot for slot in slots if slot is None or busy.keys().isdisjoint(slot.split(","))]
    for gpu, problem in busy.items():
        log_message(f"note: GPU {gpu} is not used, because {problem}")
    return usable or slots


def _find_busy_gpus(grid: Grid, gpus: Sequence[str]) -> dict[str, str]:
    """Return why each of several GPUs is too full to generate. A single GPU is always tried."""
    return find_busy_gpus(gpus, estimate_generation_gpu_bytes(grid)) if len(gpus) > 1 and grid.generates_videos else {}


def describe_worker_ram(grid: Grid, methods: Collection[str] | None = None) -> str:
    """Describe the result of `estimate_worker_bytes`, and compare it with this machine unless a cluster is used."""
    needed = estimate_worker_bytes(grid, methods)
    text = f"about {needed / GIGABYTE:.0f} GB of RAM per worker (estimated)"
    if grid.profile.run.has_remote_workers:
        return text
    available = available_memory()
    if available < needed:
        return f"{text}, but only {available / GIGABYTE:.0f} GB are available, so the system may kill the worker"
    return f"{text}; {available / GIGABYTE:.0f} GB are available"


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
        return run.workers or 1, f"workers of a Ray cluster ({choose_address(run)}): {workers}"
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


def note_idle_gpus(run: RunSettings, tasks: int, grid: Grid | None = None) -> str:
    """Return a note if a serial run with several tasks would use only one of several GPUs, otherwise "".

    With a `grid`, GPUs that are too full for its methods do not count.
    """
    if run.executor != "serial" or run.device != "cuda" or tasks < 2:
        return ""
    gpus = visible_gpus()
    busy = _find_busy_gpus(grid, gpus) if grid is not None else {}
    count = len(gpus) - len(busy)
    if count < 2:
        return ""
    return f"only one of {count} {'free ' if busy else ''}GPUs is used. Pass --executor processes to use all of them"
