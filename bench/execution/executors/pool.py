"""Hands tasks to workers, wherever these are, and again to another one where one was lost.

A task that ends without an outcome goes one of three ways:

- Its worker was lost: it waits for a fresh one, `run.max_retries` times at most; then its cell is recorded as failed.
- Another command has locked its cell: it goes to the end of the line, and its next worker waits for the lock.
- The storage failed it: it is left to the next command, and this one ends with that error.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import replace
from typing import Any, Protocol, Self

from bench.errors import BenchError, StoreError, TransientStorageError
from bench.execution.worker import Worker
from bench.planning.grid import Grid, empty_record
from bench.planning.task import Outcome, Task
from bench.store.records import StoredScore
from bench.store.store import Store

MAX_FAILED_STARTS = 5
"""Workers that may die while they start, one after another, before the run ends."""


class WorkerLost(Exception):
    """A worker is gone; the text says how it ended, in a clause such as "killed by SIGKILL (signal 9)"."""


class WorkerHandle(Protocol):
    """A worker somewhere, which does a task at a time and keeps its weights loaded."""

    def submit(self, task: Task | None) -> Future[Any]:
        """Gives it a task, or none first: that is done when it has started."""

    def result(self, future: Future[Any]) -> Outcome | None:
        """Returns what became of the task; raises WorkerLost, or what ends the run."""

    def end(self, *, now: bool) -> None:
        """Ends it: at once, or after it has put its things away."""


class InProcessWorker:
    """A worker in this process, which does its task when it is asked for the answer."""

    def __init__(self, grid: Grid, store: Store) -> None:
        self._worker = Worker(grid, store)

    def submit(self, task: Task | None) -> Future[Task | None]:
        """Returns a future that holds the task."""
        future = Future[Task | None]()
        future.set_result(task)
        return future

    def result(self, future: Future[Task | None]) -> Outcome | None:
        """Does the task."""
        task = future.result()
        return None if task is None else self._worker.run(task)

    def end(self, *, now: bool) -> None:
        """Does nothing: this process goes on."""


class Pool:
    """Workers that are started when there is work for them, and end with the block.

    Args:
        hire: starts a further worker.
        size: says how many there may be now.
        patience: seconds after which `size` is asked again although nobody has finished; None where it never changes.
    """

    def __init__(
        self,
        grid: Grid,
        store: Store,
        hire: Callable[[], WorkerHandle],
        size: Callable[[], int],
        patience: float | None = None,
    ) -> None:
        self._grid, self._store, self._hire, self.size, self._patience = grid, store, hire, size, patience
        self._loaded: dict[WorkerHandle, set[str]] = {}  # all workers, and the methods of the tasks that each has had
        self._idle: list[WorkerHandle] = []
        self._busy: dict[Future[Any], tuple[WorkerHandle, Task | None]] = {}
        self._failed_starts = 0

    def __enter__(self) -> Self:
        """Returns itself."""
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Ends the workers; at once if something went wrong."""
        with ThreadPoolExecutor() as together:
            list(together.map(lambda hand: hand.end(now=kind is not None), self._loaded))

    def run(self, tasks: Sequence[Task], note: Callable[[str], None]) -> Iterator[Outcome]:
        """Yields one outcome per task, in the order they finish; `note` takes a sentence about each that has to wait.

        Raises:
            StoreError: the storage failed a task; the others are done before, or where it is gone, those under way.
            BenchError: workers cannot start.
        """
        waiting, errors = list(tasks), list[StoreError]()
        while missing := len(waiting) + sum(task is not None for _, task in self._busy.values()):
            self._hand_out(waiting, missing)
            for future in wait(self._busy, self._patience, FIRST_COMPLETED).done:
                hand, task = self._busy.pop(future)
                self._idle.append(hand)
                try:
                    outcome = hand.result(future)
                except WorkerLost as lost:
                    yield from self._lost(task, str(lost), waiting, note)
                    continue
                except StoreError as error:
                    if task is None:
                        raise
                    note(f"left for later: {error}")
                    errors.append(error)
                    if not isinstance(error, TransientStorageError):
                        waiting.clear()
                    continue
                self._failed_starts = 0
                if outcome is not None and outcome.status == "locked":
                    note(f"{_task_label(outcome.task)}: another command is at it; this one waits for it in the end")
                    waiting.append(replace(outcome.task, waits=True))
                elif outcome is not None:
                    yield outcome
        if errors:
            raise errors[0]

    def _hand_out(self, waiting: list[Task], missing: int) -> None:
        """Starts workers that are missing, and gives a task to each that has none.

        It takes the first one whose method it has loaded, or nobody has; else the first of all.
        """
        for _ in range(min(self.size(), missing) - len(self._loaded)):
            hand = self._hire()
            self._loaded[hand] = set()
            self._busy[hand.submit(None)] = hand, None
        while self._idle and waiting:
            hand = self._idle.pop(0)
            of_others = set[str]().union(*self._loaded.values()) - self._loaded[hand]
            place = next((place for place, task in enumerate(waiting) if task.cell.method not in of_others), 0)
            task = waiting.pop(place)
            if task.cell.external is None:  # An external video needs no method, so any worker can take it.
                self._loaded[hand].add(task.cell.method)
            self._busy[hand.submit(task)] = hand, task

    def _lost(self, task: Task | None, how: str, waiting: list[Task], note: Callable[[str], None]) -> Iterator[Outcome]:
        """Ends a lost worker and lets its task wait again; yields the task's outcome if that has happened too often.

        All that have no task go with it: their machine may be the one that is gone, and each would cost the task a try.
        """
        while self._idle:
            gone = self._idle.pop()
            del self._loaded[gone]
            gone.end(now=True)
        if task is None:
            self._failed_starts += 1
            if self._failed_starts == MAX_FAILED_STARTS:
                raise BenchError(f"{MAX_FAILED_STARTS} workers died while they started, the last one so: {how}")
        elif len(task.lost) < self._grid.profile.run.max_retries:
            note(f"{_task_label(task)}: worker {how}; tried again on another one")
            waiting.insert(0, replace(task, lost=(*task.lost, how)))
        else:
            yield record_lost_task(self._grid, self._store, replace(task, lost=(*task.lost, how)))


def record_lost_task(grid: Grid, store: Store, task: Task) -> Outcome:
    """Returns the outcome of a task whose workers were lost too often; the record of its cell says how they ended.

    A video or a score that was finished meanwhile stays: `Store.save` sees to that.
    """
    times = f"{len(task.lost)} times" if len(task.lost) > 1 else "once"
    reason = f"its worker was lost {times}: {'; then '.join(dict.fromkeys(task.lost))}"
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
