"""Choose the number of local workers and their GPUs, and describe that choice."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from bench._system.console import count_noun, log_message
from bench._system.devices import get_device_index, get_device_type, has_gpu_index
from bench._system.resources import available_memory, count_usable_cores
from bench.config.profile import RunSettings
from bench.execution.executors.budget import count_fitting_workers, estimate_generation_gpu_bytes, estimate_worker_bytes
from bench.execution.executors.gpus import (
    MIN_FREE_BYTES,
    Gpu,
    Slot,
    assign_gpus,
    check_gpu_count,
    count_requested_gpus,
    describe_slot,
    find_gpus,
    select_gpus,
    visible_gpus,
)
from bench.planning.grid import Grid
from bench.planning.hardware import GIGABYTE


class SlotPlan(NamedTuple):
    """The worker processes of a run on this machine, or on the one that a dry run describes.

    Attributes:
        slots: The slot of each worker.
        num_requested: The number of workers that the settings and the GPUs allow. RAM may allow fewer.
        full_gpus: The GPUs that are left out, because others have more room.
    """

    slots: list[Slot]
    num_requested: int
    full_gpus: list[Gpu]


def plan_slots(grid: Grid, *, is_starting: bool = False) -> SlotPlan:
    """Measure the GPUs and the RAM, and assign the workers. A mere plan may assume a machine with more GPUs."""
    run = grid.profile.run
    if not is_starting and needs_other_machine(run):
        gpus = [Gpu(str(index), 0) for index in range(count_requested_gpus(run))]
        slots = _list_requested_slots(run, gpus, gpus)
        return SlotPlan(slots, len(slots), [])
    gpus, free = _measure_gpus(grid)
    slots = _list_requested_slots(run, gpus, free)
    count = len(slots) if run.workers else count_fitting_workers(available_memory(), estimate_worker_bytes(grid))
    return SlotPlan(slots[:count], len(slots), [gpu for gpu in gpus if free and gpu not in free])


def choose_slots(grid: Grid) -> list[Slot]:
    """Return a slot for each worker process of a grid, and log why there are fewer than this machine's GPUs suggest.

    Raises:
        ConfigError: The requested workers need more GPUs than this process sees.
    """
    run = grid.profile.run
    if run.executor != "serial" and run.device == "cuda":
        check_gpu_count(run, visible_gpus())
    plan = plan_slots(grid, is_starting=True)
    for gpu in plan.full_gpus:
        needed_bytes = max(MIN_FREE_BYTES, estimate_generation_gpu_bytes(grid))
        log_message(
            f"note: {describe_slot(gpu.slot)} is not used, because the run needs {needed_bytes / GIGABYTE:.1f} GB "
            f"of its memory, and can use {gpu.free_bytes / GIGABYTE:.1f} GB"
        )
    if run.device == "cuda" and len(plan.slots) < plan.num_requested:
        workers = count_noun(len(plan.slots), "worker")
        log_message(f"note: RAM limits the run to {workers}. It needs {describe_worker_ram(grid)}")
    return plan.slots


def find_slots_with_room(grid: Grid) -> list[Slot]:
    """Return all slots whose GPUs have room now, whatever the number of workers."""
    return _arrange_gpus(grid.profile.run, *_measure_gpus(grid))


def needs_other_machine(run: RunSettings) -> bool:
    """Return whether a run asks for more local GPUs than this process sees, as in a dry run on a login node."""
    if run.has_remote_workers or get_device_type(run.device) != "cuda":
        return False
    if has_gpu_index(run.device):
        return len(visible_gpus()) <= get_device_index(run.device)
    return len(visible_gpus()) < (1 if run.executor == "serial" else count_requested_gpus(run))


def _measure_gpus(grid: Grid) -> tuple[list[Gpu], list[Gpu]]:
    """Return the GPUs among which a grid's workers choose, and those with room. A single GPU is always tried."""
    names = visible_gpus() if grid.profile.run.device == "cuda" else ()
    if len(names) < 2:
        gpus = [Gpu(name, 0) for name in names]
        return gpus, gpus
    gpus = find_gpus()
    return gpus, select_gpus(gpus, estimate_generation_gpu_bytes(grid))


def _arrange_gpus(run: RunSettings, gpus: Sequence[Gpu], free: Sequence[Gpu]) -> list[Slot]:
    """Return the slots on the `free` ones of some GPUs."""
    if run.executor != "serial":
        return assign_gpus(free, run.gpus_per_worker or 1.0)
    # A serial run's method may use several GPUs, so they all stay visible, in another order.
    return [
        None if first == gpus[0] else ",".join(str(gpu.slot) for gpu in dict.fromkeys([first, *free, *gpus]))
        for first in free
    ]


def _list_requested_slots(run: RunSettings, gpus: Sequence[Gpu], free: Sequence[Gpu]) -> list[Slot]:
    count = 1 if run.executor == "serial" else run.workers
    if gpus and run.device == "cuda":
        return (_arrange_gpus(run, gpus, free) or _arrange_gpus(run, gpus, gpus))[: count or None]
    if has_gpu_index(run.device):  # An index is valid only if no GPU is hidden.
        return [None] * (count or len(assign_gpus([Gpu(None, 0)], min(1.0, run.gpus_per_worker or 1.0))))
    return [None] * (count or max(1, count_usable_cores() // run.threads))


def describe_worker_ram(grid: Grid, methods: Collection[str] | None = None, workers: int = 1) -> str:
    """Describe the RAM of one worker and of all local ones. On this machine, compare it with the available RAM."""
    run = grid.profile.run
    each = estimate_worker_bytes(grid, methods)
    text = f"about {each / GIGABYTE:.0f} GB of RAM per worker"
    if run.has_remote_workers:
        return f"{text} (estimated)"
    text += (
        f", or {workers * each / GIGABYTE:.0f} GB for {workers} workers (estimated)" if workers > 1 else " (estimated)"
    )
    if needs_other_machine(run):
        return text
    available = available_memory()
    if available < workers * each:
        victim = "a worker. Pass a smaller --workers" if workers > 1 else "the worker"
        return f"{text}, but only {available / GIGABYTE:.0f} GB are available, so the system may kill {victim}"
    return f"{text}; {available / GIGABYTE:.0f} GB are available"


def describe_slot_plan(run: RunSettings, plan: SlotPlan, tasks: int) -> str:
    """Describe the worker processes for `tasks` tasks."""
    slots = plan.slots[: max(1, tasks)]
    if needs_other_machine(run):
        processes = count_noun(len(slots), "process", "processes")
        gpus = f"{run.device}" if has_gpu_index(run.device) else count_noun(count_requested_gpus(run), "GPU")
        return f"{processes} on a machine with {gpus}. This machine has {count_noun(len(visible_gpus()), 'GPU')}"
    limit = ", as many as fit into the available memory" if len(slots) < min(tasks, plan.num_requested) else ""
    return describe_processes(slots) + limit


def describe_processes(slots: Sequence[Slot]) -> str:
    """Describe local workers and their GPUs.

    Example:
        >>> describe_processes(["0", "1", "0"])
        '3 processes on this machine sharing GPU 0; GPU 1'
    """
    text = f"{count_noun(len(slots), 'process', 'processes')} on this machine"
    gpus = list(dict.fromkeys(describe_slot(slot) for slot in slots if slot is not None))
    verb = "sharing" if len(gpus) < len(slots) else "using"
    return f"{text} {verb} {'; '.join(gpus)}" if gpus else text


def note_idle_gpus(grid: Grid, tasks: int) -> str:
    """Return a note if a serial run with several tasks would use only one of several GPUs with room, otherwise ""."""
    if grid.profile.run.executor != "serial" or tasks < 2:
        return ""
    gpus, free = _measure_gpus(grid)
    if len(free) < 2:
        return ""
    kind = "free GPUs" if len(free) < len(gpus) else "GPUs"
    return f"only one of {len(free)} {kind} is used. Pass --executor processes to use all of them"
