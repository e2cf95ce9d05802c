"""Tell a faulty GPU or worker from a faulty model, by trying a failed task again in another place.

A place is a GPU of this machine, or a worker of a cluster. A worker on a full or broken GPU fails within seconds. It is
therefore idle soonest, and would fail most of the queue.

A task that lacks memory or meets a broken GPU visits the GPUs in turn. It fails for good once all of them have tried
it, and `run.max_retries` further attempts have failed too, because another job may have ended in the meantime. Any
other failure is tried once more in a proven place, which has finished a task.
"""

from collections import Counter
from collections.abc import Hashable
from dataclasses import replace
from typing import NamedTuple

from bench.failures.policy import GPU_FAULTS, generalize_error, needs_other_worker
from bench.planning.task import Outcome, Task
from bench.store.records import Failure

MAX_OPEN_FAILURES = 3
"""A place gets no new task while this many of its failures wait for another one."""

MAX_OWN_FAILURES = 2
"""A place is retired after it has failed this many tasks in a row that another one then finished."""


class _OpenFailure(NamedTuple):
    """A task that waits for another place, with its latest failure and the places of all its attempts, in order."""

    outcome: Outcome
    failure: Failure
    places: tuple[Hashable, ...]


class SecondOpinions:
    """Holds back the failures of a pool until other places have tried them.

    Attributes:
        gpus: The places that are GPUs of this machine, whether or not a worker runs there.
        retired: The places that get no new tasks, each with its latest error. Finishing a task ends the retirement.
    """

    def __init__(self, max_retries: int) -> None:
        self.gpus: set[Hashable] = set()
        self.retired: dict[Hashable, str] = {}
        self._max_retries = max_retries
        self._proven: set[Hashable] = set()
        self._open: list[_OpenFailure] = []
        self._retrying: dict[str, _OpenFailure] = {}
        self._latest_errors: dict[Hashable, str] = {}
        self._own_failures = Counter[Hashable]()

    def __len__(self) -> int:
        """Return the number of failures that wait for another place."""
        return len(self._open)

    def visits_gpus(self, failure: Failure | None) -> bool:
        """Return whether a failure is tried on all GPUs in turn."""
        return failure is not None and failure.cause in GPU_FAULTS and len(self.gpus) > 1

    def holds(self, place: Hashable, outcome: Outcome, *, has_other_workers: bool) -> bool:
        """Take note of an outcome, and return whether it is a failure that another place should try first."""
        earlier = self._retrying.pop(outcome.task.key, None)
        places = () if earlier is None else earlier.places
        failure = find_movable_failure(outcome)
        if failure is None:
            if outcome.status == "ok":
                self._count_success(place, places)
            return False
        self._latest_errors[place] = failure.reason.removeprefix(outcome.task.generator).strip()
        held = _OpenFailure(outcome, failure, (*places, place))
        if self.visits_gpus(failure):
            is_final = self.gpus <= set(held.places) and len(held.places) >= len(self.gpus) + self._max_retries
        else:
            is_confirmed = bool(places) and place in self._proven
            is_final = is_confirmed or not (has_other_workers or self._is_first_crash(held))
        if not is_final:
            self._open.append(held)
        return not is_final

    def _count_success(self, place: Hashable, failed_places: tuple[Hashable, ...]) -> None:
        self._proven.add(place)
        self.retired.pop(place, None)
        del self._own_failures[place]
        for failed in set(failed_places) - {place}:
            self._own_failures[failed] += 1
            if self._own_failures[failed] >= MAX_OWN_FAILURES:
                self._proven.discard(failed)
                self.retired.setdefault(failed, self._latest_errors[failed])

    def find_askable(self, places: list[Hashable]) -> list[list[Hashable]]:
        """Return, for each open failure, those of these places that may try it."""
        return [[place for place in places if self._may_try(place, held)] for held in self._open]

    def take_retry(self, place: Hashable, *, is_stuck: bool) -> Task | None:
        """Return a task that has failed elsewhere, if this place can tell more about it.

        If all places are paused before any is proven, one may try a task that failed in another way than its own.
        """
        for index, held in enumerate(self._open):
            if self._may_try(place, held) or (is_stuck and self._is_last_resort(place, held)):
                self._retrying[held.outcome.task.key] = self._open.pop(index)
                return replace(held.outcome.task, is_retry=True, failures=())
        return None

    def _may_try(self, place: Hashable, held: _OpenFailure) -> bool:
        if self.visits_gpus(held.failure):
            return place not in held.places[1 - len(self.gpus) :]
        return place != held.places[-1] and (place in self._proven or self._is_first_crash(held))

    def _is_first_crash(self, held: _OpenFailure) -> bool:
        """Return whether any other GPU may try a task. A GPU with a hardware fault causes crashes like a model's."""
        return held.failure.cause == "crash" and len(held.places) == 1 and len(self.gpus) > 1

    def _is_last_resort(self, place: Hashable, held: _OpenFailure) -> bool:
        first, *later = held.places
        reason = held.failure.reason.removeprefix(held.outcome.task.generator).strip()
        has_other_error = generalize_error(reason) != generalize_error(self._latest_errors.get(place, ""))
        return not self._proven and not later and place != first and has_other_error

    def accepts_new_tasks(self, place: Hashable) -> bool:
        """Return False if a place is retired, or must wait until others have tried its failed tasks."""
        return place not in self.retired and sum(place in held.places for held in self._open) < MAX_OPEN_FAILURES

    def release(self) -> list[Outcome]:
        """Return and forget the open failures. Call this if no place is left that could try them."""
        outcomes = [held.outcome for held in self._open]
        self._open.clear()
        return outcomes


def find_movable_failure(outcome: Outcome) -> Failure | None:
    """Return a failure of a task, or of one of its metrics, that another place might avoid."""
    failures = filter(None, (outcome.failure, *outcome.scoring_failures))
    return next(filter(needs_other_worker, failures), None)
