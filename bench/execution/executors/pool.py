"""Distribute tasks to workers, replace the workers that die, hang or are damaged, and retry tasks in new processes.

This is the only place that retries a task in a new process, whether it has lost its worker, the process of its method
or its program. `bench.failures.policy` says when. Two more things can keep a task from finishing:

- Another command has locked its video. The task moves to the end of the queue, and then waits for the lock.
- The storage failed. The task is left for the next command, and this command ends with the storage error.

If the workers have different GPUs or machines, a failed task is tried on another one first. See `second_opinion`.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import replace
from typing import Any, Protocol, Self

from bench._system.time_limits import TimeLimitExceeded, format_longer_limit, time_limit
from bench.errors import BenchError, StoreError, TransientStorageError
from bench.execution.executors.second_opinion import SecondOpinions, find_movable_failure
from bench.execution.slow_tasks import RunningTasks
from bench.execution.worker import Worker
from bench.failures.causes import has_broken_gpu_context
from bench.failures.policy import decide, revise_cause
from bench.planning.grid import Grid
from bench.planning.task import Outcome, Task
from bench.store.records import Cause, Failure
from bench.store.store import Store
from generators.supervision.deadline import Deadline

MAX_FAILED_STARTS = 5
"""The number of consecutive workers that may die during startup before the run is aborted."""


class WorkerLost(Exception):
    """A worker died. The message says how, for example "killed by SIGKILL (signal 9)".

    Attributes:
        log_name: The file of the run that has the worker's output, or "".
    """

    def __init__(self, message: str, cause: Cause = "killed", log_name: str = "") -> None:
        super().__init__(message)
        self.cause = cause
        self.log_name = log_name


class WorkerTimeout(WorkerLost):
    """A worker has exceeded `run.timeout`."""

    def __init__(self, seconds: float) -> None:
        super().__init__(f"timed out after {seconds:g} s (run.timeout)", "timeout")


class WorkerHandle(Protocol):
    """A local or remote worker that runs one task at a time and keeps its weights loaded."""

    def __hash__(self) -> int:
        """Return a hash of the handle's identity."""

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
        if task is None:
            return None
        seconds = self._worker.grid.profile.run.timeout
        try:
            with time_limit(seconds):
                return self._worker.run(task)
        except TimeLimitExceeded:
            raise WorkerTimeout(seconds) from None

    def end(self, *, now: bool) -> None:
        """End the processes of the worker's methods. After a fault, also unload those in this process."""
        self._worker.close(now=now)
        if now:
            self._worker.unload_methods()


class Pool[Handle: WorkerHandle]:
    """A context manager that starts workers as tasks need them and stops them on exit.

    A subclass may extend the public methods that `run` calls, such as `start_workers` and `handle_outcome`.

    Args:
        spawn: Starts another worker.
        size: Returns the current maximum number of workers.
        poll_seconds: How often to call `size` while no task finishes, or None if the size is constant.
        workers_differ: Whether a task that fails on one worker may succeed on another.
    """

    def __init__(
        self,
        grid: Grid,
        spawn: Callable[[], Handle],
        size: Callable[[], int],
        poll_seconds: float | None = None,
        *,
        workers_differ: bool = False,
    ) -> None:
        self._grid = grid
        self._spawn = spawn
        self.size = size
        self._poll_seconds = poll_seconds
        self._loaded: dict[Handle, set[str]] = {}  # The methods that each worker has run.
        self._idle: list[Handle] = []
        self._busy: dict[Future[Any], tuple[Handle, Task | None]] = {}
        self._deadlines: dict[Future[Any], Deadline] = {}  # Of the starts and tasks, if there is a time limit.
        self._running: RunningTasks | None = None
        self._waiting: list[Task] = []
        self._failed_starts = 0
        self._workers_differ = workers_differ
        self._opinions = SecondOpinions(grid.profile.run.max_retries)
        self._retired: set[Handle] = set()  # They stay alive, so that no new worker gets their GPU.

    def __enter__(self) -> Self:
        """Return the pool."""
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Stop all workers in parallel, immediately if an exception occurred."""
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda worker: worker.end(now=kind is not None), self._loaded))

    def run(
        self,
        tasks: Sequence[Task],
        note: Callable[[str], None],
        running: RunningTasks | None = None,
        store_failure: Callable[[Task, Failure], Outcome] = Outcome.of_failure,
    ) -> Iterator[Outcome]:
        """Yield one outcome per task in order of completion.

        Args:
            note: Is called for each postponed or retried task.
            store_failure: Stores the failure of a task whose worker was lost.

        Raises:
            StoreError: The storage failed during a task. After a transient failure, all other tasks run first.
                Otherwise only the running ones are finished.
            BenchError: Workers cannot start, or the GPU of this process is broken.
        """
        self._waiting = list(tasks)
        self._running = running
        errors: list[StoreError] = []
        while unfinished := self._count_unfinished():
            self.start_workers(unfinished)
            self._dispatch(is_stuck=False)
            if not self._busy:
                self._dispatch(is_stuck=True)
            if not self._busy:
                yield from self._opinions.release()
            for future in self._wait():
                worker, task = self._busy.pop(future)
                self._idle.append(worker)
                if task is None:
                    self.check_start(worker, future)
                    continue
                try:
                    yield from self._finish_task(worker, task, future, note, store_failure)
                except StoreError as error:
                    self._stop_watching(task)
                    note(f"left for the next run: {error}")
                    errors.append(error)
                    if not isinstance(error, TransientStorageError):
                        self._waiting.clear()
        if errors:
            raise min(errors, key=lambda error: isinstance(error, TransientStorageError))

    def withdraw(self, method: str) -> list[Task]:
        """Remove the tasks of a method or of `FIRST_CHUNK` from the queue of the current `run`, and return them."""
        withdrawn = [task for task in self._waiting if task.generator == method]
        self._waiting = [task for task in self._waiting if task.generator != method]
        return withdrawn

    @property
    def workers(self) -> list[Handle]:
        """All workers that have not been ended."""
        return list(self._loaded)

    @property
    def active_workers(self) -> set[Handle]:
        """The workers that may get further tasks."""
        return self._loaded.keys() - self._retired

    @property
    def idle_workers(self) -> list[Handle]:
        """The workers that wait for a task."""
        return self._idle.copy()

    @property
    def busy_workers(self) -> list[Handle]:
        """The workers that are starting or running a task, in the order in which they began."""
        return [worker for worker, _ in self._busy.values()]

    def requeue(self, task: Task) -> None:
        """Put a task at the front of the queue."""
        self._waiting.insert(0, task)

    def cancel(self, worker: Handle) -> None:
        """End an idle or busy worker at once. Its task is requeued, without counting as a failure."""
        for future, (owner, task) in list(self._busy.items()):
            if owner is worker:
                del self._busy[future]
                self._deadlines.pop(future, None)
                self._idle.append(worker)
                if task is not None:
                    self.requeue(task)
        self._end_worker(worker)

    def continue_startup(self, worker: Handle) -> None:
        """Wait for another step of an idle worker's startup before it gets a task."""
        self._idle.remove(worker)
        self._submit(worker, None)

    def _count_unfinished(self) -> int:
        return len(self._waiting) + len(self._opinions) + sum(task is not None for _, task in self._busy.values())

    def start_workers(self, unfinished: int) -> None:
        """Start as many workers as the pool's size and the number of unfinished tasks allow."""
        wanted = min(max(1, self.size() - len(self._retired)), unfinished)
        for _ in range(wanted - len(self.active_workers)):
            self.add_worker(self._spawn())

    def add_worker(self, worker: Handle) -> None:
        """Take over a new worker, and wait for its startup before it gets a task."""
        self._loaded[worker] = set()
        self._submit(worker, None)

    def locate(self, worker: Handle) -> Hashable:
        """Return the place that is blamed for a worker's faults; see `second_opinion`."""
        return worker

    def describe_place(self, place: Hashable) -> str:
        """Name a result of `locate` in a message."""
        return "a worker"

    def _submit(self, worker: Handle, task: Task | None) -> None:
        """Send a task to a worker, or start the worker if `task` is None. Each has the whole time limit."""
        future = worker.submit(task)
        self._busy[future] = worker, task
        if seconds := self._grid.profile.run.timeout:
            self._deadlines[future] = Deadline(seconds)

    def _dispatch(self, *, is_stuck: bool) -> None:
        """Give a task to each idle worker. `is_stuck` says that all of them wait for a second opinion."""
        for worker in self.idle_workers:
            if worker in self._retired:
                self._idle.remove(worker)
            elif task := self._opinions.take_retry(self.locate(worker), is_stuck=is_stuck) or self._take_task(worker):
                self._idle.remove(worker)
                if task.kind != "start" and task.cell.external is None:  # Others do not load the cell's method.
                    self._loaded[worker].add(task.cell.method)
                if self._running is not None and not task.only_waits:
                    self._running.start(task)
                self._submit(worker, task)

    def _wait(self) -> list[Future[Any]]:
        """Wait until a task finishes or runs out of time, and return the futures of all such tasks."""
        delays = [deadline.poll_seconds() for deadline in self._deadlines.values()]
        if self._poll_seconds is not None:
            delays.append(self._poll_seconds)
        done = wait(self._busy, min(delays, default=None), FIRST_COMPLETED).done
        expired = [future for future, deadline in self._deadlines.items() if deadline.has_expired()]
        return [future for future in self._busy if future in done or future in expired]

    def _collect(self, worker: Handle, future: Future[Any]) -> Outcome | None:
        """Return the outcome of a task that `_wait` has returned. Raise WorkerLost if it is still running."""
        self._deadlines.pop(future, None)
        if not future.done():
            raise WorkerTimeout(self._grid.profile.run.timeout)
        outcome = worker.result(future)
        self._failed_starts = 0
        return outcome

    def check_start(self, worker: Handle, future: Future[Any]) -> None:
        """End a worker that has failed to start. Raise BenchError if that keeps happening."""
        try:
            self._collect(worker, future)
        except WorkerTimeout as timeout:
            self._end_worker(worker)
            # On a cluster, a worker may only be waiting for the resources that the running ones hold.
            if not any(task is not None for _, task in self._busy.values()):
                option = format_longer_limit(self._grid.profile.run.timeout)
                self.count_failed_start(worker, f"{timeout}. If nothing hangs, pass {option}")
        except WorkerLost as lost:
            self._end_lost_worker(worker, Failure("loading", lost.cause, str(lost)))
            self.count_failed_start(worker, str(lost))

    def count_failed_start(self, worker: Handle, reason: str) -> None:
        """Count a worker that could not start. Raise BenchError after `MAX_FAILED_STARTS` in a row."""
        self._failed_starts += 1
        if self._failed_starts == MAX_FAILED_STARTS:
            raise BenchError(f"{MAX_FAILED_STARTS} workers died during startup. The last one: {reason}")

    def _finish_task(
        self,
        worker: Handle,
        task: Task,
        future: Future[Any],
        note: Callable[[str], None],
        store_failure: Callable[[Task, Failure], Outcome],
    ) -> Iterator[Outcome]:
        """Yield the outcome of a task that has ended or has lost its worker, unless it is tried again."""
        try:
            outcome = self._collect(worker, future)
        except WorkerLost as lost:
            self._stop_watching(task)
            failure = _describe_loss(task, lost)
            self._end_lost_worker(worker, failure)
            if task.only_waits:
                advice = "Run the same command again once that process has ended."
                raise TransientStorageError(f"{task.label} is still locked by another process. {advice}") from lost
            seconds = self._grid.profile.run.timeout if isinstance(lost, WorkerTimeout) else 0.0
            outcome = replace(store_failure(task, failure), seconds=seconds, log_name=lost.log_name)
            if self._opinions.gpus:  # A cluster chooses the place of the next worker itself.
                yield from self.conclude(worker, outcome, note)
            elif not self._retry_in_new_process(outcome, note):
                yield outcome
            return
        assert outcome is not None
        self._stop_watching(task, outcome.seconds if outcome.status == "ok" else 0.0)
        yield from self.handle_outcome(worker, outcome, note)

    def _stop_watching(self, task: Task, seconds: float = 0.0) -> None:
        if self._running is not None:
            self._running.stop(task, seconds)

    def _take_task(self, worker: Handle) -> Task | None:
        """Take the first task whose method the worker has loaded or no other worker has, or else the first of all."""
        if not self._waiting or not self._opinions.accepts_new_tasks(self.locate(worker)):
            return None
        loaded_elsewhere = set[str]().union(*self._loaded.values()) - self._loaded[worker]
        indices = (index for index, task in enumerate(self._waiting) if task.cell.method not in loaded_elsewhere)
        return self._waiting.pop(next(indices, 0))

    def handle_outcome(self, worker: Handle, outcome: Outcome, note: Callable[[str], None]) -> Iterator[Outcome]:
        """End a worker that its task has broken, and yield the outcome unless the task is tried again."""
        if outcome.breaks_worker and isinstance(worker, InProcessWorker) and has_broken_gpu_context():
            yield outcome
            raise BenchError(
                f"the GPU is unusable in this process since {outcome.task.label}. Finished videos are kept. Start the "
                "program again, or use the executor `processes`, which replaces a broken worker"
            )
        if outcome.breaks_worker:
            self._end_worker(worker)
        if outcome.task.only_waits:  # The lock is free now. The work gets its own time limit.
            self.requeue(replace(outcome.task, only_waits=False))
        elif outcome.status == "locked":
            note(f"{_task_label(outcome.task)}: locked by another process; will retry after the others")
            self._waiting.append(replace(outcome.task, only_waits=True))
        else:
            yield from self.conclude(worker, outcome, note)

    def conclude(self, worker: Handle, outcome: Outcome, note: Callable[[str], None]) -> Iterator[Outcome]:
        """Yield an outcome unless a new process or another place tries its task again, and retire faulty places."""
        opinions = self._opinions
        if not opinions.visits_gpus(find_movable_failure(outcome)) and self._retry_in_new_process(outcome, note):
            return
        retired_before = set(opinions.retired)
        has_others = bool(self.active_workers - {worker}) or self.size() - len(self._retired) > 1
        has_others &= len(opinions.gpus) != 1
        if not (self._workers_differ and opinions.holds(self.locate(worker), outcome, has_other_workers=has_others)):
            yield outcome
        self._retired.update(self._loaded.keys() & opinions.retired.keys())
        for place in opinions.retired.keys() - retired_before:
            reason = f"it fails where others succeed. Its last error: {opinions.retired[place]}"
            note(f"{self.describe_place(place)} gets no more videos, because {reason}")

    def _retry_in_new_process(self, outcome: Outcome, note: Callable[[str], None]) -> bool:
        """Queue a task again if it needs a new process and has a retry left. Return whether it was queued."""
        task = outcome.task
        if not outcome.needs_new_process or len(task.lost) > self._grid.profile.run.max_retries:
            return False
        note(f"{_task_label(task)}: {task.failures[-1].reason}; retrying in a new process")
        self.requeue(replace(task, is_retry=True))
        return True

    def _end_lost_worker(self, worker: Handle, failure: Failure) -> None:
        """End a lost worker. If its machine is to blame, end all idle ones, since each could cost the task a retry."""
        is_machine_fault = decide(failure.stage, failure.cause).blame == "machine"
        for stopped in self.idle_workers if is_machine_fault else [worker]:
            self._end_worker(stopped)

    def _end_worker(self, worker: Handle) -> None:
        self._idle.remove(worker)
        del self._loaded[worker]
        self._retired.discard(worker)
        worker.end(now=True)


def _describe_loss(task: Task, lost: WorkerLost) -> Failure:
    """Return the failure of a task whose worker was lost."""
    reason = str(lost) if isinstance(lost, WorkerTimeout) else f"its worker was lost: {lost}"
    if task.kind == "start":
        reason = f"first chunk: {reason}"
    return revise_cause(Failure(task.stage, lost.cause, reason), "lost worker")


def _task_label(task: Task) -> str:
    return f"{task.cell.method} · {task.cell.prompt.id}"
