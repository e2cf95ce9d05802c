"""Run local workers on GPUs that other jobs may fill, reserve and free at any time.

`second_opinion` decides which GPU tries a failed task next. This pool starts a worker there if it has none, and moves
the workers of a retired GPU to unused ones. If a worker runs out of memory on a GPU that it shares with others, that
GPU gets one worker fewer, and the attempt does not count.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import replace

from bench.execution.executors.gpus import Slot, describe_slot
from bench.execution.executors.pool import Pool
from bench.execution.executors.processes import ProcessWorker
from bench.execution.executors.second_opinion import find_movable_failure
from bench.planning.grid import Grid
from bench.planning.task import Outcome


class GpuPool(Pool[ProcessWorker]):
    """A pool with up to one worker per entry of `slots`.

    Args:
        start: Starts a worker in a slot.
        find_slots: Measures the GPUs again, and returns the slots that have room now. It is called after each failure.
    """

    def __init__(
        self,
        grid: Grid,
        start: Callable[[Slot], ProcessWorker],
        slots: Sequence[Slot],
        find_slots: Callable[[], Sequence[Slot]],
    ) -> None:
        super().__init__(grid, lambda: start(self._list_free_slots()[0]), lambda: len(slots), workers_differ=True)
        self._start = start
        self._slots = list(slots)
        self._find_slots = find_slots
        self._crowded: set[ProcessWorker] = set()  # Their current task began beside a worker that has been removed.
        self._opinions.gpus.update(slots)

    def locate(self, worker: ProcessWorker) -> Hashable:
        """Return the worker's GPU, which outlives it."""
        return worker.slot

    def describe_place(self, place: Hashable) -> str:
        """Name a GPU."""
        return describe_slot(place if isinstance(place, str) else None)

    def start_workers(self, unfinished: int) -> None:
        """Leave the retired GPUs, and start workers for the failed tasks and then for the queue."""
        for worker in self._list_workers_without_retry():
            if worker.slot in self._opinions.retired:
                self._end_worker(worker)
        self._start_worker_for_retry()
        for slot in filter(self._opinions.accepts_new_tasks, self._list_free_slots()):
            if self._waiting and len(self.workers) < min(self.size(), unfinished):
                self.add_worker(self._start(slot))

    def _start_worker_for_retry(self) -> None:
        """Start a worker if no running one may try a failed task. In a full pool, it replaces an idle worker."""
        running = [worker.slot for worker in self.workers]
        free = self._list_free_slots()
        for askable in self._opinions.find_askable([*running, *free]):
            if not askable or askable[0] in running:
                continue
            if len(self.workers) >= self.size() and (idle := self._list_workers_without_retry()):
                self._end_worker(idle[0])
            if len(self.workers) < self.size():
                self.add_worker(self._start(next(slot for slot in free if slot in askable)))
            return

    def _list_workers_without_retry(self) -> list[ProcessWorker]:
        return [worker for worker in self.idle_workers if not any(self._opinions.find_askable([worker.slot]))]

    def _list_free_slots(self) -> list[Slot]:
        """Return the slots without a worker, in their order of preference."""
        taken = Counter(worker.slot for worker in self.workers)
        free = []
        for slot in self._slots:
            taken[slot] -= 1
            if taken[slot] < 0:
                free.append(slot)
        return free

    def conclude(self, worker: ProcessWorker, outcome: Outcome, note: Callable[[str], None]) -> Iterator[Outcome]:
        """After a failure, look for further GPUs, and make room on a crowded one."""
        was_crowded = worker in self._crowded
        self._crowded.discard(worker)
        failure = find_movable_failure(outcome)
        if failure is not None:
            self._add_new_gpus()
        if failure is not None and failure.cause == "out of memory" and (self._make_room(worker, note) or was_crowded):
            self.requeue(replace(outcome.task, is_retry=True))
        else:
            yield from super().conclude(worker, outcome, note)

    def _add_new_gpus(self) -> None:
        for slot in self._find_slots():
            if _get_first_gpu(slot) not in map(_get_first_gpu, self._slots):
                self._slots.append(slot)
                self._opinions.gpus.add(slot)

    def _make_room(self, worker: ProcessWorker, note: Callable[[str], None]) -> bool:
        """Remove a worker and its slot if others use the same GPU. Return whether they do."""
        others = [other for other in self.workers if other is not worker and other.slot == worker.slot]
        if not others:
            return False
        if worker in self.workers:
            self._end_worker(worker)
        while self._slots.count(worker.slot) > len(others):
            self._slots.remove(worker.slot)
        self._crowded.update(set(others) & set(self.busy_workers))
        note(f"{describe_slot(worker.slot)} gets one worker fewer, because its memory ran out")
        return True


def _get_first_gpu(slot: Slot) -> Slot:
    return slot and slot.partition(",")[0]
