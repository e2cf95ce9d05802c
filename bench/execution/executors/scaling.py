"""Choose how many processes score external videos and where their networks run, and start them.

Single-threaded workers use the cores best, and lose the least time beside other jobs. Their number is limited by the
job's cores, by the available memory, and by the amount of work: starting a process takes about a second, so a few small
videos are scored in the calling process. The first worker loads the metrics and reports the memory that they need. If
there are fewer workers than cores, torch's threads use the others.

Decoding and pixel metrics need the cores even if the networks run on GPUs, so several workers share each GPU, as far as
its free memory allows. Every GPU with room gets at least one. If the CPU alone is predicted to finish sooner, the GPUs
are not used. A plugin with a `device` setting gets one worker per GPU, because its memory use is unknown.
"""

import multiprocessing
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import Any

from bench._system.console import count_noun, join_words, log_message
from bench._system.devices import get_device_type
from bench._system.resources import available_memory, count_usable_cores
from bench.config.catalog import Catalog
from bench.config.environment import sleeping_threads
from bench.errors import ConfigError
from bench.execution.executors import open_executor
from bench.execution.executors.budget import (
    WITH_GPU,
    WITH_TORCH,
    WITHOUT_NETWORKS,
    Footprint,
    WorkerBudget,
)
from bench.execution.executors.gpu_pool import GpuPool
from bench.execution.executors.gpus import (
    MIN_FREE_BYTES,
    Gpu,
    Slot,
    check_gpu_index,
    find_gpus,
    select_gpus,
    visible_gpus,
)
from bench.execution.executors.local_workers import SlotPlan, describe_processes, describe_slot_plan, plan_slots
from bench.execution.executors.pool import Pool, WorkerLost
from bench.execution.executors.processes import ProcessWorker
from bench.execution.executors.ray import choose_address
from bench.execution.executors.system_limits import Capacity, explain_reached_limits, fit_into_limits
from bench.failures.policy import GPU_FAULTS
from bench.planning.device_checks import may_use_device
from bench.planning.estimates.network_cost import GPU_ACTIVATION_BYTES
from bench.planning.estimates.time_estimate import SHORT_JOB_SECONDS, TimeEstimate, describe_estimate, estimate_time
from bench.planning.grid import Grid
from bench.planning.hardware import GIGABYTE
from bench.planning.prepare import PreparedWork
from bench.planning.readiness import missing_weights
from bench.planning.task import Task
from bench.store.store import Store

MIN_PIXELS_PER_WORKER = 150_000_000
"""The least work that justifies starting a process: about two seconds of pixel metrics, or 375 frames at 832x480."""

MIN_TOTAL_PIXELS = 450_000_000
"""The smallest job for which any workers are started by default.

The calling process already decodes and scores in parallel threads. On a smaller job, starting workers costs a tenth
more CPU time and saves only a second or two.
"""

MIN_NETWORK_SECONDS, MIN_TORCH_SECONDS = 3.0, 15.0
"""The least CPU time that justifies a process for slow metrics: without torch, and with it, as it is slow to load."""


@dataclass(frozen=True)
class WorkPlan:
    """The plan for running the pending tasks of a command.

    Attributes:
        grid: The grid for the workers. Its devices and its executor may differ from those that the command stores.
        estimate: The predicted time of one worker.
        num_tasks: The number of pending tasks.
        budget: The limits for scoring in processes, or None to use the grid's executor as it is.
        note: Why a GPU is not used, or is not shared; "" if there is nothing to explain.
    """

    grid: Grid
    estimate: TimeEstimate
    num_tasks: int
    budget: WorkerBudget | None = None
    note: str = ""

    def describe_workers(self) -> str:
        """Describe the workers without starting any."""
        if self.budget:
            return f"up to {describe_processes(self.budget.assign_slots())}"
        run = self.grid.profile.run
        if run.executor == "ray":
            check_gpu_index(run, visible_gpus)
            return f"workers of a Ray cluster ({choose_address(run)}): {run.workers or 'as many as fit'}"
        if run.executor == "serial":
            return "this process"
        return describe_slot_plan(run, self._slot_plan, self.num_tasks)

    def count_active_workers(self) -> int:
        """Return how many workers will work at the same time."""
        run = self.grid.profile.run
        if run.has_remote_workers:
            return run.workers or 1
        workers = len(self.list_slots())
        is_limited_by_cores = self.budget or run.device == "cpu"
        return min(workers, max(count_usable_cores(), self.count_gpus())) if is_limited_by_cores else workers

    def predict_seconds(self) -> float:
        """Return the predicted duration on an idle machine."""
        run = self.grid.profile.run
        workers = self.count_active_workers()
        threads = run.threads if run.has_remote_workers else max(1, min(run.threads, count_usable_cores() // workers))
        return self.estimate.compute_duration(workers, threads, self.count_gpus())

    def count_gpus(self) -> int:
        """Return how many GPUs, or groups of GPUs, the workers use if they use any."""
        run = self.grid.profile.run
        return (run.workers or 1) if run.has_remote_workers else len(set(self.list_slots()))

    def announce(self) -> None:
        """Log the note and the duration, unless the job is short or runs on a cluster, whose hardware is unknown."""
        if self.note:
            log_message(f"note: {self.note}")
        if self.grid.profile.run.has_remote_workers:
            return
        if message := describe_estimate(self.estimate, self.predict_seconds()):
            log_message(message)

    def list_slots(self) -> list[Slot]:
        """Return the slot of each local worker."""
        run = self.grid.profile.run
        if self.budget:
            return self.budget.assign_slots()
        if run.executor == "serial":
            return [None]
        return self._slot_plan.slots[: max(1, self.num_tasks)]

    @cached_property
    def _slot_plan(self) -> SlotPlan:
        """The GPUs are measured once, so that all statements about this plan agree."""
        return plan_slots(self.grid)


def plan_work(
    work: PreparedWork, tasks: Sequence[Task], shard: Grid | None = None, *, is_dry_run: bool = False
) -> WorkPlan:
    """Return the fastest way to run these tasks that the command's options allow. `shard` replaces `work.part`.

    Raises:
        ConfigError: The job needs a GPU, but none has room for one worker. A dry run gets a note instead.
    """
    grid = shard or work.part
    run = grid.profile.run
    plan = WorkPlan(grid, estimate_time(grid, work.catalog, work.store, tasks), len(tasks))
    if not tasks or not work.scale_workers or run.has_remote_workers:
        return plan
    if run.gpus_per_worker and get_device_type(run.device) == "cuda":
        if not _can_start_processes():
            return plan
        return replace(plan, grid=replace(grid, profile=grid.profile.with_run_settings(executor="processes")))
    num_videos = _count_videos_to_decode(grid, work.store, tasks)
    gpu_metrics = _list_gpu_metrics(plan, work.catalog)
    on_cpu = plan
    if cpu_grid := _move_to_cpu(grid):
        on_cpu = WorkPlan(cpu_grid, estimate_time(cpu_grid, work.catalog, work.store, tasks), len(tasks))
    if not gpu_metrics:
        return _add_cpu_workers(on_cpu, num_videos)

    on_gpu, obstacle = _add_gpu_workers(plan, num_videos, gpu_metrics, work.catalog)
    has_cost_model = plan.estimate.unmodeled_metrics.isdisjoint(gpu_metrics)
    can_avoid_gpu = not _list_gpu_metrics(on_cpu, work.catalog)  # A metric may have a device of its own.
    if has_cost_model and can_avoid_gpu:
        on_cpu = _add_cpu_workers(on_cpu, num_videos)
        if on_cpu.predict_seconds() < on_gpu.predict_seconds():
            return replace(on_cpu, note=_explain_unused_gpu(on_gpu))
    if obstacle and not is_dry_run:
        raise ConfigError(obstacle)
    return replace(on_gpu, note=obstacle or on_gpu.note)


def _can_start_processes() -> bool:
    """Return False in a daemon process, which Python does not allow to have children."""
    return not multiprocessing.current_process().daemon


def _explain_unused_gpu(on_gpu: WorkPlan) -> str:
    """Return the note that the CPU was preferred, with the option that runs the GPU plan instead."""
    device = on_gpu.grid.profile.run.device
    option = "--executor serial"
    if get_device_type(device) == "cuda":
        slots = on_gpu.list_slots()
        workers_per_gpu = slots.count(slots[0])
        fraction = (10_000 // workers_per_gpu) / 10_000  # Rounding up would leave no room for the last worker.
        option = f"--gpus-per-worker {fraction:g}"
    return (
        f"scoring on the CPU, which should finish this job sooner than {device}. To use the GPU anyway, pass {option}"
    )


def _list_gpu_metrics(plan: WorkPlan, catalog: Catalog) -> list[str]:
    """Return the pending metrics that will compute on a device other than the CPU."""
    weights_dir = plan.grid.profile.run.weights_dir
    names = []
    for name, settings in plan.grid.metrics.items():
        if get_device_type(settings.get("device", "cpu")) == "cpu":
            continue
        is_unmodeled = name in plan.estimate.unmodeled_metrics
        if name in plan.estimate.gpu_bytes or (is_unmodeled and may_use_device(name, settings, catalog, weights_dir)):
            names.append(name)
    return names


def _move_to_cpu(grid: Grid) -> Grid | None:
    """Return the grid with the CPU in place of the run's device, or None if that is the CPU already."""
    run = grid.profile.run
    if run.device == "cpu":
        return None
    metrics = {
        name: {**settings, "device": "cpu"} if settings.get("device") == run.device else settings
        for name, settings in grid.metrics.items()
    }
    return replace(grid, metrics=metrics, profile=grid.profile.with_run_settings(device="cpu"))


def _create_budget(plan: WorkPlan, num_videos: int) -> WorkerBudget:
    """Return the limits that the work and the host set."""
    run = plan.grid.profile.run
    max_workers = min(num_videos, run.workers or num_videos)
    if run.executor == "serial" and not run.workers:
        max_workers = min(max_workers, _count_worthwhile_workers(plan.estimate))
    return WorkerBudget(
        max(1, max_workers),
        fixed=bool(run.workers),
        cores=count_usable_cores(),
        memory=available_memory(),
        frame_pixels=plan.estimate.frame_pixels,
        expected=WITH_TORCH if plan.estimate.torch_seconds else WITHOUT_NETWORKS,
    )


def _add_cpu_workers(plan: WorkPlan, num_videos: int) -> WorkPlan:
    """Return the plan with a budget for worker processes, or unchanged if it needs none."""
    run = plan.grid.profile.run
    user_chose_processes = run.executor == "processes" and run.workers
    if num_videos < 2 or user_chose_processes or not _can_start_processes():
        return plan
    budget = _create_budget(plan, num_videos)
    if run.executor == "serial" and budget.count_workers() == 1:
        return plan
    return replace(plan, budget=budget)


def _add_gpu_workers(
    plan: WorkPlan, num_videos: int, gpu_metrics: Sequence[str], catalog: Catalog
) -> tuple[WorkPlan, str]:
    """Return the plan with workers that share the GPUs, and why it cannot be run, or "" if it can."""
    run = plan.grid.profile.run
    if not _can_start_processes():
        return plan, ""
    activations = max(plan.estimate.gpu_bytes.get(name, GPU_ACTIVATION_BYTES) for name in gpu_metrics)
    budget = replace(_create_budget(plan, num_videos), expected=WITH_GPU, gpu_activation_bytes=activations)
    devices = {str(plan.grid.metrics[name]["device"]) for name in gpu_metrics}
    device_types = set(map(get_device_type, devices))
    if device_types == {"cuda"}:
        gpus = select_gpus(find_gpus(devices, assumed_count=run.workers), 0)
    elif device_types == {"mps"}:  # Apple's GPU uses the memory of the host.
        budget = replace(budget, memory=budget.memory // 2)
        gpus = [Gpu(None, max(MIN_FREE_BYTES, budget.memory))]
    else:  # The memory of other devices is unknown, so they get one worker, or the requested number.
        return (_add_cpu_workers(plan, num_videos) if run.workers else plan), ""
    if not gpus:
        return plan, (
            f"no GPU has {MIN_FREE_BYTES / GIGABYTE:g} GB of free memory. Wait for the processes that `nvidia-smi` "
            "lists, or pass --device cpu"
        )

    note = ""
    if not budget.fixed:
        budget = replace(budget, max_workers=max(budget.max_workers, min(num_videos, len(gpus))))
    plugins = [name for name in gpu_metrics if not catalog.metrics[name].info.is_built_in]
    if plugins and not run.workers and budget.count_workers() > len(gpus):
        gpus = [gpu._replace(is_exclusive=True) for gpu in gpus]
        note = (
            f"each GPU gets one worker, because the memory that {join_words(plugins)} needs is unknown. "
            "To share the GPUs, pass --workers N"
        )
    budget = replace(budget, gpus=tuple(gpus))
    slots = budget.assign_slots()
    if budget.fixed and len(slots) < budget.max_workers:
        note = _describe_excess_workers(budget, budget.expected)
        budget = replace(budget, max_workers=len(slots))
    has_one_gpu = slots[0] is None or len(visible_gpus()) == 1  # Only a new process can move to another GPU.
    if run.executor == "serial" and len(slots) == 1 and has_one_gpu:
        return replace(plan, note=note), ""  # This process can do the work of the only worker.
    return replace(plan, budget=budget, note=note), ""


def _describe_excess_workers(budget: WorkerBudget, footprint: Footprint) -> str:
    count = budget.count_workers(footprint)
    return (
        f"--workers {budget.max_workers}: the free GPU memory suffices for {count_noun(count, 'worker')} of about "
        f"{budget.estimate_gpu_bytes(footprint) / GIGABYTE:.1f} GB, so no more are started. To assign the GPUs "
        "yourself, pass a fraction as --gpus-per-worker"
    )


def _count_worthwhile_workers(estimate: TimeEstimate) -> int:
    """Return how many processes would have enough work to repay their start."""
    workers = 1
    if estimate.work_pixels >= MIN_TOTAL_PIXELS:
        workers = int(estimate.work_pixels // MIN_PIXELS_PER_WORKER)
    if estimate.has_pretrained_network or estimate.total_seconds >= SHORT_JOB_SECONDS:
        least_seconds = MIN_TORCH_SECONDS if estimate.torch_seconds or estimate.gpu_bytes else MIN_NETWORK_SECONDS
        workers = max(workers, int(estimate.total_seconds // least_seconds))
    return workers


@contextmanager
def open_scaled_pool(
    grid: Grid, store: Store, tasks: Sequence[Task], budget: WorkerBudget | None, note: Callable[[str], None]
) -> Iterator[Pool[Any]]:
    """Open a process pool within the budget from `plan_work`, or the profile's executor if there is no budget.

    The profile's executor is also used, with a note, if the metrics cannot be loaded in a worker process.
    """
    with sleeping_threads(), ExitStack() as stack:
        pool = None
        if budget:
            try:
                pool = stack.enter_context(_open_processes(grid, store, tasks, budget))
            except WorkerLost as error:
                if grid.profile.run.executor == "serial":
                    note(f"scoring one video at a time, because a worker process {error}")
        yield pool or stack.enter_context(open_executor(grid, store, len(tasks)))


@contextmanager
def _open_processes(grid: Grid, store: Store, tasks: Sequence[Task], budget: WorkerBudget) -> Iterator[Pool[Any]]:
    """Start the workers, measure the first one, and open a pool of those that fit. Raises WorkerLost on entry."""
    pending_metrics = {name for task in tasks for name in (grid.metrics if task.kind == "video" else task.stale)}
    metrics = [name for name in grid.metrics if name in pending_metrics]
    prompt = next((task.cell.prompt.scored_text for task in tasks if task.cell.prompt.scored_text), "")

    most_workers = budget.count_workers(WITHOUT_NETWORKS)  # The measured footprint may be smaller than expected.
    capacity = fit_into_limits(grid, most_workers)
    budget = replace(budget, max_workers=capacity.workers)

    with explain_reached_limits(), closing(_WorkerSupply(grid, store, budget, capacity)) as supply:
        supply.start_workers()
        footprint = supply.measure_footprint(metrics, prompt)
        num_workers = budget.count_workers(footprint)
        if budget.fixed and num_workers < budget.max_workers:
            log_message(f"note: {_describe_excess_workers(budget, footprint)}")
        supply.fit_to(footprint)
        pool = Pool(grid, spawn=supply.take_worker, size=lambda: num_workers)
        if budget.gpus:
            slots = budget.assign_slots(footprint)
            pool = GpuPool(grid, supply.take_worker, slots, partial(_find_slots_with_room, budget, footprint))
        with pool:
            yield pool


def _find_slots_with_room(budget: WorkerBudget, footprint: Footprint) -> list[Slot]:
    """Measure the GPUs again, unless the metrics name their device."""
    if budget.gpus[0].slot is None:
        return []
    return [gpu.slot for gpu in select_gpus(find_gpus(), budget.estimate_gpu_bytes(footprint))]


class _WorkerSupply:
    """The source of a pool's workers. It starts them early, so that one can be measured before the pool opens."""

    def __init__(self, grid: Grid, store: Store, budget: WorkerBudget, capacity: Capacity) -> None:
        self._grid = replace(grid, cells=())
        self._store = store
        self._budget = budget
        self._capacity = capacity
        self._cores_per_worker = 0
        self._waiting: list[ProcessWorker] = []  # Started, but not yet taken by the pool.

    def start_workers(self) -> None:
        """Start as many workers as the budget expects to fit. Raises WorkerLost if the system allows no process."""
        try:
            for slot in self._budget.assign_slots():
                worker = self._create_worker(slot)
                self._waiting.append(worker)
                worker.submit(None)  # The others import their modules while the first one loads the metrics.
        except (OSError, NotImplementedError) as error:  # Some sandboxes have no semaphores or limit processes.
            raise WorkerLost(f"could not be started: {error}") from error

    def measure_footprint(self, metrics: Sequence[str], prompt: str) -> Footprint:
        """Load the metrics in the first worker, and return the memory that it then uses.

        If its GPU is to blame for a failure, the expected footprint stands in, and the pool deals with that GPU.
        """
        try:
            return self._waiting[0].load_metrics(metrics, prompt)
        except WorkerLost as lost:
            if not self._budget.gpus or lost.cause not in (*GPU_FAULTS, "crash"):
                raise
        self._waiting.pop(0).end(now=True)
        return self._budget.expected

    def fit_to(self, footprint: Footprint) -> None:
        """End the workers for which the measured footprint leaves no room."""
        slots = self._budget.assign_slots(footprint)
        self._cores_per_worker = min(max(1, self._budget.cores // len(slots)), self._capacity.max_pool_size)
        for worker in self._waiting.copy():
            if worker.slot in slots:
                slots.remove(worker.slot)
            else:
                self._waiting.remove(worker)
                worker.end(now=True)

    def take_worker(self, slot: Slot = None) -> ProcessWorker:
        """Return a worker that waits in this slot, or else a new one."""
        slots = [worker.slot for worker in self._waiting]
        worker = self._waiting.pop(slots.index(slot)) if slot in slots else self._create_worker(slot)
        worker.cores = self._cores_per_worker
        return worker

    def close(self) -> None:
        """End the workers that the pool never took."""
        for worker in self._waiting:
            worker.end(now=True)

    def _create_worker(self, slot: Slot) -> ProcessWorker:
        return ProcessWorker(self._grid, self._store, slot, pool_size=self._capacity.pool_size)


def _count_videos_to_decode(grid: Grid, store: Store, tasks: Sequence[Task]) -> int:
    """Count the tasks' videos, except those that need only metrics whose weights are still missing."""
    weights_dir = grid.profile.run.weights_dir
    stale = {name for task in tasks if task.kind == "scores" for name in task.stale}
    unavailable = {name for name in stale if any(missing_weights(name, grid.metrics[name], weights_dir))}

    def is_skipped_again(task: Task) -> bool:
        if task.kind != "scores" or not unavailable.issuperset(task.stale):
            return False
        record = store.find_without_series(task.cell)
        scores = {} if record is None else record.scores
        return all(name in scores and scores[name].status == "skipped" for name in task.stale)

    return sum(not is_skipped_again(task) for task in tasks)
