"""Tell a faulty worker from a faulty model, by trying a failed task once more on a worker that succeeds.

A worker on a full or broken GPU fails within seconds. It is therefore idle soonest, and would fail most of the queue.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import NamedTuple

from bench.failures.policy import generalize_error, needs_other_worker
from bench.planning.task import Outcome, Task

MAX_OPEN_FAILURES = 3
"""A worker gets no new task while this many of its failures wait for another worker."""

MAX_OWN_FAILURES = 2
"""A worker is retired after it has failed this many tasks in a row that another worker then finished."""


class _Failure(NamedTuple):
    """A failure that waits for another worker. `is_repeated` says that an unproven worker has already tried it."""

    worker: object
    outcome: Outcome
    is_repeated: bool = False


class SecondOpinions:
    """Holds back the failures of a pool's workers until a proven worker, which has finished a task, has tried them.

    Attributes:
        retired: The workers that get no more tasks, each with its latest error.
    """

    def __init__(self) -> None:
        self.retired: dict[object, str] = {}
        self._proven: set[object] = set()
        self._open: list[_Failure] = []
        self._retrying: dict[tuple[str, str], _Failure] = {}
        self._latest_errors: dict[object, str] = {}
        self._own_failures = Counter[object]()

    def __len__(self) -> int:
        """Return the number of failures that wait for another worker."""
        return len(self._open)

    def holds(self, worker: object, outcome: Outcome) -> bool:
        """Take note of an outcome, and return whether it is a failure that another worker should try first."""
        task = outcome.task
        if task.kind == "scores" or task.cell.external is not None:
            return False
        earlier = self._retrying.pop(_identify(task), None)
        if outcome.status == "ok":
            self._proven.add(worker)
            del self._own_failures[worker]
            if earlier is not None:
                self._own_failures[earlier.worker] += 1
                if self._own_failures[earlier.worker] >= MAX_OWN_FAILURES:
                    self.retired.setdefault(earlier.worker, earlier.outcome.reason)
        if outcome.failure is None or not needs_other_worker(outcome.failure):
            return False
        if earlier is not None and worker in self._proven:
            return False
        self._latest_errors[worker] = _generalize(outcome)
        self._open.append(_Failure(worker, outcome, is_repeated=earlier is not None))
        return True

    def take_retry(self, worker: object, *, is_stuck: bool) -> Task | None:
        """Return a task that another worker has failed, if this worker can tell more about it.

        If all workers are paused before any is proven, a worker may try a task that failed in another way than its own.
        """
        for index, failure in enumerate(self._open):
            has_other_error = _generalize(failure.outcome) != self._latest_errors.get(worker)
            is_last_resort = is_stuck and not self._proven and has_other_error and not failure.is_repeated
            if failure.worker is not worker and (worker in self._proven or is_last_resort):
                self._retrying[_identify(failure.outcome.task)] = self._open.pop(index)
                return replace(failure.outcome.task, is_retry=True, failures=())
        return None

    def is_paused(self, worker: object) -> bool:
        """Return whether a worker must wait until others have tried its failed tasks."""
        return sum(failure.worker is worker for failure in self._open) >= MAX_OPEN_FAILURES

    def release(self) -> list[Outcome]:
        """Return and forget the open failures. Call this if no worker is left that could try them."""
        outcomes = [failure.outcome for failure in self._open]
        self._open.clear()
        return outcomes


def _generalize(outcome: Outcome) -> str:
    return generalize_error(outcome.reason.removeprefix(outcome.task.generator))


def _identify(task: Task) -> tuple[str, str]:
    return task.kind, task.cell.key
