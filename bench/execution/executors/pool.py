"""Distribute tasks to workers, and retry the tasks of workers that die.

A task can end without an outcome in three ways:

- Its worker died. The task is retried on a new worker up to `run.max_retries` times, then recorded as failed.
- Another command has locked its video. The task moves to the end of the queue, and then waits for the lock.
- The storage failed. The task is left for the next command, and this command ends with the storage error.

If the workers have different GPUs or machines, a failed task is tried on another one first. See `second_opinion`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import replace
from typing import Any, Protocol, Self

from bench._system.processes import describe_losses
from bench.errors import BenchError, StoreError, TransientStorageError
from bench.execution.executors.second_opinion import SecondOpinions
from bench.execution.worker import Worker
from bench.planning.grid import Grid, empty_record
from bench.planning.task import Outcome, Task
from bench.store.records import StoredScore
from bench.store.store import Store

MAX_FAILED_STARTS = 5
"""The number of consecutive workers that may die during startup before the run is aborted."""


class WorkerLost(Exception):
    """A worker died. The message says how, for example "killed by SIGKILL (signal 9)"."""


class WorkerHandle(Protocol):
    """A local or remote worker that runs one task at a time and keeps its weights loaded."""

    def submit(self, task: Task | None) -> Future[Any]:
        """Send a task. The first call passes None, and its future completes when the worker has started."""

    def result(self, future: Future[Any]) -> Outcome | None:
        """Return the outcome of a submitted task. Raise WorkerLost if the worker died, or the task's own error."""

    def end(self, *, now: bool) -> None:
        """Stop the worker, immediately if `now` is set and otherwise after it has cleaned up."""


class InProcessWorker:
    """A worker in this process. It runs a task when `result` is called."""

    def __init__(self, grid: Grid, store: Store) -> None:
        self._worker = Worker(grid, store)

    def submit(self, task: Task | None) -> Future[Task | None]:
        """Return a completed future that holds the task."""
        future = Future[Task | None]()
        future.set_result(task)
        return future

    def result(self, future: Future[Task | None]) -> Outcome | None:
        """Run the task and return its outcome."""
        task = future.result()
        return None if task is None else self._worker.run(task)

    def end(self, *, now: bool) -> None:
        """End the processes of the worker's methods."""
        self._worker.close(now=now)


class Pool:
    """A context manager that starts workers as tasks need them and stops them on exit.

    Args:
        spawn: Starts another worker.
        size: Returns the current maximum number of workers.
        poll_seconds: How often to call `size` while no task finishes, or None if the size is constant.
        workers_differ: Whether a task that fails on one worker may succeed on another.
    """

    def __init__(
        self,
        grid: Grid,
        store: Store,
        spawn: Callable[[], WorkerHandle],
        size: Callable[[], int],
        poll_seconds: float | None = None,
        *,
        workers_differ: bool = False,
    ) -> None:
        self._grid = grid
        self._store = store
        self._spawn = spawn
        self.size = size
        self._poll_seconds = poll_seconds
        self._loaded: dict[WorkerHandle, set[str]] = {}  # The methods that each worker has run.
        self._idle: list[WorkerHandle] = []
        self._busy: dict[Future[Any], tuple[WorkerHandle, Task | None]] = {}
        self._waiting: list[Task] = []
        self._failed_starts = 0
        self._workers_differ = workers_differ
        self._opinions = SecondOpinions()
        self._retired: set[WorkerHandle] = set()  # They stay alive, so that no new worker gets their GPU.

    def __enter__(self) -> Self:
        """Return the pool."""
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Stop all workers in parallel, immediately if an exception occurred."""
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda worker: worker.end(now=kind is not None), self._loaded))

    def run(self, tasks: Sequence[Task], note: Callable[[str], None]) -> Iterator[Outcome]:
        """Yield one outcome per task in order of completion. `note` is called for each postponed or retried task.

        Raises:
            StoreError: The storage failed during a task. After a transient failure, all other tasks run first.
                Otherwise only the running ones are finished.
            BenchError: Workers cannot start.
        """
        self._waiting = list(tasks)
        errors: list[StoreError] = []
        while unfinished := self._count_unfinished():
            self._start_workers(unfinished)
            self._dispatch(is_stuck=False)
            if not self._busy:
                self._dispatch(is_stuck=True)
            if not self._busy:
                yield from self._opinions.release()
            for future in wait(self._busy, self._poll_seconds, FIRST_COMPLETED).done:
                worker, task = self._busy.pop(future)
                self._idle.append(worker)
                try:
                    outcome = worker.result(future)
                except WorkerLost as lost:
                    yield from self._handle_lost_worker(task, str(lost), note)
                    continue
                except StoreError as error:
                    if task is None:
                        raise
                    note(f"left for the next run: {error}")
                    errors.append(error)
                    if not isinstance(error, TransientStorageError):
                        self._waiting.clear()
                    continue
                self._failed_starts = 0
                if outcome is not None:
                    yield from self._handle_outcome(worker, outcome, note)
        if errors:
            raise errors[0]

    def withdraw(self, method: str) -> list[Task]:
        """Remove the tasks of a method or of `FIRST_CHUNK` from the queue of the current `run`, and return them."""
        withdrawn = [task for task in self._waiting if task.generator == method]
        self._waiting = [task for task in self._waiting if task.generator != method]
        return withdrawn

    def _count_unfinished(self) -> int:
        return len(self._waiting) + len(self._opinions) + sum(task is not None for _, task in self._busy.values())

    def _start_workers(self, unfinished: int) -> None:
        wanted = min(max(1, self.size() - len(self._retired)), unfinished)
        for _ in range(wanted - len(self._loaded.keys() - self._retired)):
            worker = self._spawn()
            self._loaded[worker] = set()
            self._busy[worker.submit(None)] = worker, None

    def _dispatch(self, *, is_stuck: bool) -> None:
        """Give a task to each idle worker. `is_stuck` says that all of them wait for a second opinion."""
        for worker in self._idle.copy():
            if worker in self._retired:
                self._idle.remove(worker)
            elif task := self._opinions.take_retry(worker, is_stuck=is_stuck) or self._take_task(worker):
                self._idle.remove(worker)
                if task.kind != "start" and task.cell.external is None:  # Others do not load the cell's method.
                    self._loaded[worker].add(task.cell.method)
                self._busy[worker.submit(task)] = worker, task

    def _take_task(self, worker: WorkerHandle) -> Task | None:
        """Take the first task whose method the worker has loaded or no other worker has, or else the first of all."""
        if not self._waiting or self._opinions.is_paused(worker):
            return None
        loaded_elsewhere = set[str]().union(*self._loaded.values()) - self._loaded[worker]
        indices = (index for index, task in enumerate(self._waiting) if task.cell.method not in loaded_elsewhere)
        return self._waiting.pop(next(indices, 0))

    def _handle_outcome(self, worker: WorkerHandle, outcome: Outcome, note: Callable[[str], None]) -> Iterator[Outcome]:
        """Yield an outcome, unless its task is going to be tried again."""
        if outcome.breaks_worker and worker in self._idle and not isinstance(worker, InProcessWorker):
            self._idle.remove(worker)
            del self._loaded[worker]
            worker.end(now=True)
        if outcome.status == "locked":
            note(f"{_task_label(outcome.task)}: locked by another process; will retry after the others")
            self._waiting.append(replace(outcome.task, waits=True))
        elif not (self._workers_differ and self._opinions.holds(worker, outcome)):
            yield outcome
        elif self._loaded.keys() - self._retired == {worker} and self.size() - len(self._retired) <= 1:
            yield from self._opinions.release()  # No other worker could try it.
        for other in self._loaded.keys() - self._retired:
            if other in self._opinions.retired:
                self._retired.add(other)
                error = self._opinions.retired[other]
                note(f"a worker gets no more videos, because it fails where others succeed. Its last error: {error}")

    def _handle_lost_worker(self, task: Task | None, cause: str, note: Callable[[str], None]) -> Iterator[Outcome]:
        """Stop a lost worker and queue its task again, or yield a failed outcome if the task is out of retries.

        All idle workers are stopped too. They may be on the same failed machine, and each would cost the task a retry.
        """
        while self._idle:
            idle_worker = self._idle.pop()
            del self._loaded[idle_worker]
            self._retired.discard(idle_worker)
            idle_worker.end(now=True)
        if task is None:
            self._failed_starts += 1
            if self._failed_starts == MAX_FAILED_STARTS:
                raise BenchError(f"{MAX_FAILED_STARTS} workers died during startup. The last one: {cause}")
        elif len(task.lost) < self._grid.profile.run.max_retries:
            note(f"{_task_label(task)}: worker {cause}; retrying on another worker")
            self._waiting.insert(0, replace(task, lost=(*task.lost, cause)))
        else:
            yield record_lost_task(self._grid, self._store, replace(task, lost=(*task.lost, cause)))


def record_lost_task(grid: Grid, store: Store, task: Task) -> Outcome:
    """Record a task as failed after it has lost too many workers, and return its outcome.

    The record lists how each worker died. `Store.save` keeps any video or score that was finished in the meantime.
    """
    reason = describe_losses(task.lost)
    if task.kind == "start":
        return Outcome(task, "failed", reason)
    store.refresh()
    record = store.find_valid(task.cell) if task.kind == "scores" else None
    if record is None:
        record = empty_record(grid, task.cell, "failed", reason)
    failed = dict.fromkeys(task.stale, StoredScore(None, reason=reason, status="failed"))
    saved = store.save(replace(record, scores={**record.scores, **failed}, lost=(*record.lost, *task.lost)))
    return Outcome(task, "failed", reason, record=saved, unscored=failed)


def _task_label(task: Task) -> str:
    return f"{task.cell.method} · {task.cell.prompt.id}"
