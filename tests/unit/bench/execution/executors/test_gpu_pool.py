"""A full, reserved or broken GPU costs time, never a video, as long as another GPU works."""

import random
from collections import Counter
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from types import SimpleNamespace
from typing import Any

import pytest

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.prompt import Prompt
from bench.execution.executors.gpu_pool import GpuPool
from bench.execution.executors.pool import WorkerLost
from bench.planning.grid import Grid, plan
from bench.planning.task import Outcome, Task
from bench.store.cell import Cell
from bench.store.records import Failure

FAULTS = {"full": "out of memory", "reserved": "broken GPU", "crashing": "crash"}


@dataclass
class Server:
    """A machine whose GPUs are "free" or have one of the `FAULTS`. The states change after some finished videos.

    Attributes:
        phases: The state of each GPU, by the number of finished videos from which it applies.
        room: The number of workers that fit on a free GPU.
    """

    phases: dict[int, dict[str, str]]
    room: int = 100
    only_scores: bool = False
    finished: int = 0
    most_workers: int = 0
    workers: list[Worker] = field(default_factory=list)
    attempts: list[tuple[str, str]] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    @property
    def states(self) -> dict[str, str]:
        return self.phases[max(start for start in self.phases if start <= self.finished)]

    def start(self, slot: str) -> Worker:
        self.workers.append(Worker(self, slot))
        self.most_workers = max(self.most_workers, len(self.workers))
        return self.workers[-1]

    def find_slots(self) -> list[str]:
        """Like `nvidia-smi`, show a full GPU, but not a reserved one."""
        return [gpu for gpu, state in self.states.items() if state != "full"]

    def run(self, grid: Grid, slots: str, methods: list[str]) -> dict[str, str]:
        """Return the cause of each video's failure by its key, or "" if it has none."""
        cells = [Cell(f"{name}{number}", name, Prompt("p", "x"), 0, "") for number, name in enumerate(methods)]
        with GpuPool(grid, self.start, list(slots), self.find_slots) as pool:
            outcomes = list(pool.run([Task("video", cell) for cell in cells], self.notes.append))
        assert sorted(outcome.task.key for outcome in outcomes) == sorted(cell.key for cell in cells)
        assert self.most_workers <= len(slots)
        assert not self.workers
        failures = {outcome.task.key: outcome.failure or [*outcome.scoring_failures, None][0] for outcome in outcomes}
        return {key: failure.cause if failure else "" for key, failure in failures.items()}


class Worker:
    """Fails on a faulty or crowded GPU. The methods "faulty" and "huge" fail on every GPU."""

    def __init__(self, server: Server, slot: str) -> None:
        self.server, self.slot = server, slot

    def submit(self, task: Task | None) -> Future[Any]:
        future: Future[Any] = Future()
        is_crowded = sum(worker.slot == self.slot for worker in self.server.workers) > self.server.room
        future.set_result((task, is_crowded))
        return future

    def result(self, future: Future[Any]) -> Outcome | None:
        task, is_crowded = future.result()
        if task is None:
            return None
        self.server.attempts.append((task.key, self.slot))
        cause = FAULTS.get(self.server.states[self.slot], "out of memory" if is_crowded else "")
        cause = cause or {"faulty": "error", "huge": "out of memory"}.get(task.cell.method, "")
        if cause == "crash":
            raise WorkerLost("killed by SIGSEGV", "crash")
        if not cause:
            self.server.finished += 1
            return Outcome(task, "ok")
        if not self.server.only_scores:
            return Outcome.of_failure(task, Failure("generating", cause, cause))
        failure = Failure("scoring", cause, cause)
        if cause == "broken GPU":
            task = task.with_failure(failure)
        is_broken = cause == "broken GPU"
        return Outcome(task, "ok", scoring_failures=(failure,), breaks_worker=is_broken, needs_new_process=is_broken)

    def end(self, *, now: bool) -> None:
        self.server.workers.remove(self)


@pytest.fixture(scope="module")
def grid() -> Grid:
    return plan(find_plugins(), load_profile("mini"), methods="still", prompts="1")


@pytest.mark.parametrize("only_scores", [False, True], ids=["run", "score"])
def test_no_video_is_lost_while_other_jobs_fill_reserve_and_free_the_gpus(grid, only_scores, monkeypatch) -> None:
    for seed in range(300):
        chance = random.Random(seed)
        monkeypatch.setattr(
            "bench.execution.executors.pool.wait",
            lambda futures, *_, chance=chance: SimpleNamespace(done=chance.sample(list(futures), min(1, len(futures)))),
        )
        gpus = "01234567"[: chance.randint(2, 8)]
        phases = {}
        for start in (0, *chance.sample(range(1, 30), chance.randint(0, 3))):
            phases[start] = {gpu: chance.choice(["free", "full", "reserved"]) for gpu in gpus}
            phases[start][chance.choice(gpus)] = "free"
        server = Server(phases, room=chance.randint(1, 3), only_scores=only_scores)
        slots = (3 * "".join(chance.sample(gpus, len(gpus))))[: chance.randint(1, 3 * len(gpus))]
        one_tour_per_change = grid.profile.with_run_settings(max_retries=(len(phases) - 1) * len(gpus))
        causes = server.run(replace(grid, profile=one_tour_per_change), slots, ["a"] * chance.randint(1, 40))
        assert set(causes.values()) == {""}, f"seed {seed}"


@pytest.mark.parametrize("slots", ["0", "01"])
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("num_videos", [1, 30])
def test_a_faulty_gpu_is_left_after_a_few_videos(grid, slots, fault, num_videos) -> None:
    server = Server({0: {"0": fault, "1": "free"}})
    assert set(server.run(grid, slots, ["a"] * num_videos).values()) == {""}
    if fault != "crashing":  # A crash is first retried in a new process, on any GPU.
        assert sum(gpu == "0" for _, gpu in server.attempts) <= 4
        assert len(server.notes) == (slots == "01" and num_videos > 1)
        assert all(note.startswith("GPU 0 gets no more videos") for note in server.notes)


def test_a_retired_gpu_takes_over_when_it_is_freed_and_the_other_one_fills(grid) -> None:
    server = Server({0: {"0": "full", "1": "free"}, 10: {"0": "free", "1": "full"}})
    assert set(server.run(grid, "01", ["a"] * 20).values()) == {""}
    assert [note[:5] for note in server.notes] == ["GPU 0", "GPU 1"]


def test_a_gpu_that_is_known_to_be_full_is_not_tried(grid) -> None:
    server = Server({0: {"0": "full", "1": "free"}})
    assert server.run(grid, "1", ["huge", "a"]) == {"huge0": "out of memory", "a1": ""}
    assert server.attempts == [("huge0", "1"), ("a1", "1")]


def test_a_failure_of_the_model_costs_few_attempts_and_no_gpu(grid) -> None:
    server = Server({0: dict.fromkeys("0123", "free")})
    causes = server.run(grid, "0123", ["a"] * 8 + ["faulty", "huge"] * 4 + ["a"] * 8)
    assert Counter(causes.values()) == {"": 16, "error": 4, "out of memory": 4}
    attempts = Counter(key for key, _ in server.attempts)
    assert {(key.rstrip("0123456789"), count) for key, count in attempts.items()} == {
        ("a", 1),
        ("faulty", 2),
        ("huge", 4 + grid.profile.run.max_retries),
    }
    assert not server.notes


def test_one_worker_does_not_move_because_of_a_models_error(grid) -> None:
    server = Server({0: dict.fromkeys("01", "free")})
    server.run(grid, "0", ["faulty", "a"])
    assert server.attempts == [("faulty0", "0"), ("a1", "0")]


@pytest.mark.parametrize("workers", range(1, 6))
def test_what_fits_with_one_worker_on_a_gpu_fits_with_more(grid, workers) -> None:
    server = Server({0: {"0": "free"}}, room=1, only_scores=True)
    assert set(server.run(grid, "0" * workers, ["a"] * 12).values()) == {""}
    assert server.notes == ["GPU 0 gets one worker fewer, because its memory ran out"] * (workers - 1)
