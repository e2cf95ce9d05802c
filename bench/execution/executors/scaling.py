"""Choose how many processes score external videos on a CPU, and start them.

Single-threaded workers use the cores best, and lose the least time beside other jobs. Their number is limited by the
job's cores, by the available memory, and by the amount of work: starting a process takes about a second, so a few small
videos are scored in the calling process. The first worker loads the metrics and reports the memory that they need. If
there are fewer workers than cores, torch's threads use the others.
"""

from __future__ import annotations

import multiprocessing
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace

from bench._system.console import log_message
from bench._system.resources import available_memory, count_usable_cores
from bench.config.environment import sleeping_threads
from bench.config.profile import RunSettings
from bench.execution.executors import describe_workers, open_executor
from bench.execution.executors.pool import Pool, WorkerLost
from bench.execution.executors.processes import Footprint, ProcessWorker
from bench.planning.grid import Grid
from bench.planning.readiness import missing_weights
from bench.planning.task import Task
from bench.planning.time_estimate import SHORT_JOB_SECONDS, TimeEstimate, describe_estimate
from bench.store.cell import ExternalVideo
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

BYTES_PER_PIXEL = 600
"""Memory for the chunks that a worker decodes and scores at one time, per pixel of one frame."""

ACTIVATION_BYTES = 1_500_000_000
"""Memory reserved for a network's activations, in addition to its weights."""

USABLE_MEMORY = 0.8
"""The fraction of the available memory that workers may take."""

WITHOUT_NETWORKS = Footprint(resident_bytes=200_000_000, uses_torch=False)
"""The footprint that is assumed until a worker has reported its own."""

WITH_TORCH = Footprint(resident_bytes=1_500_000_000, uses_torch=True)
"""The same for a job that is known to run a network in torch."""


@dataclass(frozen=True)
class WorkerBudget:
    """The limits on the number of workers.

    Attributes:
        max_workers: The most workers that the work can keep busy, or the number that the user chose.
        fixed: Whether the user chose the number. Cores and memory do not limit it then.
        cores: Cores that this job may use.
        memory: Available memory in bytes, before any worker has started.
        frame_pixels: Pixels in a frame of the largest video.
        expected: The footprint of a worker, as far as it is known before one has started.
    """

    max_workers: int
    fixed: bool
    cores: int
    memory: int
    frame_pixels: int
    expected: Footprint = WITHOUT_NETWORKS

    def count_workers(self, footprint: Footprint | None = None) -> int:
        """Return how many workers with this footprint, or the expected one, to use, at least one."""
        if self.fixed:
            return self.max_workers
        footprint = footprint or self.expected
        memory = footprint.resident_bytes + BYTES_PER_PIXEL * self.frame_pixels
        if footprint.uses_torch:
            memory += ACTIVATION_BYTES
        return max(1, min(self.max_workers, self.cores, int(USABLE_MEMORY * self.memory / memory)))


def plan_workers(grid: Grid, store: Store, tasks: Sequence[Task], estimate: TimeEstimate) -> WorkerBudget | None:
    """Return the limits for scoring these tasks in processes, or None to use the profile's executor as it is."""
    run = grid.profile.run
    devices = {run.device, *(settings.get("device", "cpu") for settings in grid.metrics.values())}
    if devices != {"cpu"} or run.executor == "ray" or (run.executor == "processes" and run.workers):
        return None
    if multiprocessing.current_process().daemon:  # Python does not allow it to start processes.
        return None
    videos = _find_videos_to_decode(grid, store, tasks)
    if len(videos) < 2:
        return None
    max_workers = len(videos)
    if run.executor == "serial":
        max_workers = min(max_workers, run.workers or _count_worthwhile_workers(estimate))
    budget = WorkerBudget(
        max_workers,
        fixed=bool(run.workers),
        cores=count_usable_cores(),
        memory=available_memory(),
        frame_pixels=estimate.frame_pixels,
        expected=WITH_TORCH if estimate.torch_seconds else WITHOUT_NETWORKS,
    )
    return None if run.executor == "serial" and budget.count_workers() == 1 else budget


def _count_worthwhile_workers(estimate: TimeEstimate) -> int:
    """Return how many processes would have enough work to repay their start."""
    workers = 1
    if estimate.work_pixels >= MIN_TOTAL_PIXELS:
        workers = int(estimate.work_pixels // MIN_PIXELS_PER_WORKER)
    if estimate.has_pretrained_network or estimate.total_seconds >= SHORT_JOB_SECONDS:
        least_seconds = MIN_TORCH_SECONDS if estimate.torch_seconds else MIN_NETWORK_SECONDS
        workers = max(workers, int(estimate.total_seconds // least_seconds))
    return workers


def predict_parallelism(run: RunSettings, budget: WorkerBudget | None, num_tasks: int) -> tuple[int, int]:
    """Return how many workers will work at the same time, and how many torch threads each of them has."""
    workers = budget.count_workers() if budget else describe_workers(run, num_tasks)[0]
    if run.executor == "ray":
        return workers, run.threads
    cores = count_usable_cores()
    if run.device == "cpu":
        workers = min(workers, cores)
    return workers, max(1, min(run.threads, cores // workers))


def announce_estimate(estimate: TimeEstimate, run: RunSettings, budget: WorkerBudget | None, num_tasks: int) -> None:
    """Log how long scoring will take, unless the job is short or runs on a cluster, whose hardware is unknown here."""
    if run.executor == "ray":
        return
    if message := describe_estimate(estimate, *predict_parallelism(run, budget, num_tasks)):
        log_message(message)


@contextmanager
def open_scaled_pool(
    grid: Grid, store: Store, tasks: Sequence[Task], budget: WorkerBudget | None, note: Callable[[str], None]
) -> Iterator[Pool]:
    """Open a process pool within the budget from `plan_workers`, or the profile's executor if there is no budget.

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
def _open_processes(grid: Grid, store: Store, tasks: Sequence[Task], budget: WorkerBudget) -> Iterator[Pool]:
    """Start the workers, measure the first one, and open a pool of those that fit. Raises WorkerLost on entry."""
    worker_grid = replace(grid, cells=())
    started: list[ProcessWorker] = []

    def start_worker() -> ProcessWorker:
        return ProcessWorker(worker_grid, store.location, [None])

    try:
        try:
            for _ in range(budget.count_workers()):
                started.append(start_worker())
                started[-1].submit(None)  # The others import their modules while the first one loads the metrics.
        except (OSError, NotImplementedError) as error:  # Some sandboxes have no semaphores or limit processes.
            raise WorkerLost(f"could not be started: {error}") from error
        metrics = {name for task in tasks for name in (grid.metrics if task.kind == "video" else task.stale)}
        prompt = next((task.cell.prompt.scored_text for task in tasks if task.cell.prompt.scored_text), "")
        footprint = started[0].load_metrics([name for name in grid.metrics if name in metrics], prompt)
        count = budget.count_workers(footprint)
        while len(started) > count:
            started.pop().end(now=True)

        def next_worker() -> ProcessWorker:
            worker = started.pop(0) if started else start_worker()
            worker.cores = max(1, budget.cores // count)
            return worker

        with Pool(grid, store, spawn=next_worker, size=lambda: count) as pool:
            yield pool
    finally:
        for unused in started:
            unused.end(now=True)


def _find_videos_to_decode(grid: Grid, store: Store, tasks: Sequence[Task]) -> list[ExternalVideo]:
    """Return the tasks' videos, except those that need only metrics whose weights are still missing."""
    weights_dir = grid.profile.run.weights_dir
    stale = {name for task in tasks if task.kind == "scores" for name in task.stale}
    unavailable = {name for name in stale if any(missing_weights(name, grid.metrics[name], weights_dir))}

    def is_skipped_again(task: Task) -> bool:
        if task.kind != "scores" or not unavailable.issuperset(task.stale):
            return False
        record = store.find_without_series(task.cell)
        scores = {} if record is None else record.scores
        return all(name in scores and scores[name].status == "skipped" for name in task.stale)

    return [task.cell.external for task in tasks if task.cell.external is not None and not is_skipped_again(task)]
