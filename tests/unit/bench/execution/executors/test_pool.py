"""The pool assigns tasks to workers, and decides what follows when a worker is lost."""

from collections import Counter
from concurrent.futures import Future
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from bench._system.process_signals import describe_exit
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.prompt import Prompt
from bench.errors import BenchError, StoreError, TransientStorageError
from bench.execution.cost import describe_machine
from bench.execution.executors.pool import Pool, WorkerLost
from bench.planning.grid import Grid, empty_record, plan, run_info
from bench.planning.task import Outcome, Task, TaskPlanner, store_failure
from bench.store.cell import Cell
from bench.store.records import Failure, Record
from bench.store.store import open_store


def task(method: str, key: str = "key") -> Task:
    return Task("video", Cell(key, method, Prompt("p", "x"), 0, "s"))


class Mortal:
    """A worker that dies on the videos listed in `deadly`, as often as specified there, and can also die at startup."""

    def __init__(self, pool: Fake) -> None:
        self.pool = pool

    def submit(self, task: Task | None) -> Future[Any]:
        assert self not in self.pool.ended
        self.pool.started += task is None
        self.pool.given.setdefault(self, []).extend([task.cell.key] if task else [])
        future: Future[Any] = Future()
        if self.pool.hangs(task):
            return future
        future.set_result(task)
        return future

    def result(self, future: Future[Any]) -> Outcome | None:
        task = future.result()
        key = task.cell.key if task else ""
        if key.startswith("hindered"):
            raise TransientStorageError(key)
        if key == "unwritable":
            raise StoreError("disk full")
        if self.pool.deadly.get(key, 0):
            self.pool.deadly[key] -= 1
            raise WorkerLost("killed by SIGKILL (signal 9)")
        if key == "locked" and self.pool.is_locked:
            self.pool.is_locked = not task.only_waits
            return Outcome(task, "locked")
        return Outcome(task, "ok") if task else None

    def end(self, *, now: bool) -> None:
        self.pool.ended.append(self)


class Fake(Pool):
    def __init__(self, grid: Grid, size: int, deadly: dict[str, int]) -> None:
        super().__init__(grid, spawn=lambda: Mortal(self), size=lambda: size)
        self.deadly, self.given = dict(deadly), dict[Mortal, list[str]]()
        self.is_locked = True
        self.hangs = lambda task: False
        self.started, self.ended = 0, list[Mortal]()


@pytest.fixture
def grid() -> Grid:
    made = plan(find_plugins(), load_profile("mini", ["run.max_retries=2"]), methods="still", prompts="1")
    return replace(made, titles={"b": "B"})


@pytest.mark.parametrize("order", ["a1 a2 b1 b2 c1 c2", "a1 b1 b2 b3 a2 a3"])
def test_workers_prefer_methods_that_no_other_worker_has_loaded(order: str, grid: Grid) -> None:
    with Fake(grid, 2, {}) as pool:
        list(pool.run([task(key[0], key) for key in order.split()], print))
    methods = [{key[0] for key in keys} - {"c"} for keys in pool.given.values()]
    assert sorted(map(sorted, methods)) == [["a"], ["b"]]
    assert [len(keys) for keys in pool.given.values()] == [3, 3]


def test_a_locked_video_is_retried_last(grid: Grid) -> None:
    with Fake(grid, 1, {}) as pool:
        outcomes = list(pool.run([task("a", "locked"), task("a", "a1")], print))
    assert [(outcome.task.cell.key, outcome.status) for outcome in outcomes] == [("a1", "ok"), ("locked", "ok")]


def test_a_worker_that_aborts_for_lack_of_memory_is_retried_like_a_killed_one(grid: Grid, monkeypatch) -> None:
    def abort(self: Mortal, future: Future[Any]) -> None:
        if future.result() is not None:
            raise WorkerLost("killed by SIGABRT; std::bad_alloc", "out of memory")

    monkeypatch.setattr(Mortal, "result", abort)
    with Fake(grid, 1, {}) as pool:
        (outcome,) = pool.run([task("a")], print)
    assert (outcome.failure.cause, len(outcome.task.lost)) == ("killed", 3)


def with_time_limit(grid: Grid) -> Grid:
    return replace(grid, profile=load_profile("mini", ["run.timeout=0.01"]))


def test_waiting_too_long_for_a_lock_stores_no_failure(grid: Grid) -> None:
    with Fake(with_time_limit(grid), 1, {}) as pool:
        pool.hangs = lambda task: task is not None and task.only_waits
        with pytest.raises(TransientStorageError, match="still locked by another process"):
            list(pool.run([task("a", "locked")], print, store_failure=lambda *_: pytest.fail("it was stored")))


def test_the_time_limit_ends_a_worker_that_hangs_while_it_starts(grid: Grid) -> None:
    with Fake(with_time_limit(grid), 1, {}) as pool:
        pool.hangs = lambda task: pool.started == 1
        assert [outcome.status for outcome in pool.run([task("a")], print)] == ["ok"]
    with Fake(with_time_limit(grid), 1, {}) as pool:
        pool.hangs = lambda task: True
        with pytest.raises(BenchError, match=r"during startup.*timed out.*pass --set run\.timeout=1"):
            list(pool.run([task("a")], print))


@pytest.mark.parametrize("size", [1, 2, 3])
def test_lost_task_is_reassigned_and_abandoned_after_three_attempts(size: int, grid: Grid) -> None:
    tasks = [task(method, f"{method}{i}") for method in "ab" for i in range(4)]
    notes: list[str] = []
    with Fake(grid, size, {"a1": 2, "b2": 3}) as pool:
        outcomes = list(pool.run(tasks, notes.append))
    assert Counter(outcome.task.cell.key for outcome in outcomes) == Counter(task.cell.key for task in tasks)
    (failed,) = (outcome for outcome in outcomes if outcome.status == "failed")
    assert (failed.task.cell.key, failed.reason) == (
        "b2",
        "its worker was lost: killed by SIGKILL (signal 9); tried 3 times",
    )
    (survivor,) = (outcome for outcome in outcomes if outcome.task.cell.key == "a1")
    assert survivor.status == "ok"
    assert len(notes) == 4
    assert "a · p: its worker was lost: killed by SIGKILL (signal 9); retrying in a new process" in notes
    assert len(pool.ended) == pool.started


class OnGpu(Mortal):
    """A worker that fails every video if its GPU is full, and those of the method "broken" in any case."""

    def __init__(self, pool: Fake, is_full: bool) -> None:
        super().__init__(pool)
        self.is_full = is_full

    def result(self, future: Future[Any]) -> Outcome | None:
        task = future.result()
        if task is None:
            return None
        reason = "out of memory" if self.is_full else "missing tensor" if task.cell.method == "broken" else ""
        return Outcome.of_failure(task, Failure("generating", "error", reason)) if reason else Outcome(task, "ok")


@pytest.mark.parametrize("full", [[False, True], [True, False], [True, True, False], [False, False], [True, True]])
def test_a_worker_that_fails_where_others_succeed_loses_no_video(full, grid, monkeypatch) -> None:
    monkeypatch.setattr("bench.execution.executors.pool.wait", lambda futures, *_: SimpleNamespace(done=list(futures)))
    tasks = [task(method, f"{method}{i}") for method in ("a", "broken", "b") for i in range(8)]
    log = Fake(grid, len(full), {})
    workers = [OnGpu(log, is_full) for is_full in full]
    notes: list[str] = []
    with Pool(grid, iter(workers).__next__, lambda: len(full), workers_differ=True) as pool:
        outcomes = list(pool.run(tasks, notes.append))
    assert sorted(outcome.task.cell.key for outcome in outcomes) == sorted(task.cell.key for task in tasks)
    results = {(outcome.task.cell.method, outcome.reason) for outcome in outcomes}
    if all(full):
        assert {reason for _, reason in results} == {"out of memory"}
    else:
        assert results == {("a", ""), ("broken", "missing tensor"), ("b", "")}
    assert len(notes) == (0 if all(full) else sum(full))
    assert all("fails where others succeed. Its last error: out of memory" in note for note in notes)


def test_running_tasks_finish_after_a_permanent_storage_error(grid: Grid) -> None:
    tasks, done = [task("a", key) for key in ("unwritable", "a1", "a2", "a3")], list[str]()
    with Fake(grid, 2, {}) as pool, pytest.raises(StoreError, match="disk full"):
        done.extend(outcome.task.cell.key for outcome in pool.run(tasks, print))
    assert done == ["a1"]


def test_a_transient_storage_error_postpones_only_its_own_task(grid: Grid) -> None:
    keys, done, notes = ["hindered 1", "a1", "hindered 2", "a2"], list[str](), list[str]()
    with Fake(grid, 1, {}) as pool, pytest.raises(StoreError, match="hindered 1"):
        done.extend(outcome.task.cell.key for outcome in pool.run([task("a", key) for key in keys], notes.append))
    assert done == ["a1", "a2"]
    assert notes == ["left for the next run: hindered 1", "left for the next run: hindered 2"]


def test_worker_startup_failure_ends_the_run_without_using_task_attempts(grid: Grid) -> None:
    with Fake(grid, 2, {"": 4}) as pool:
        assert [outcome.status for outcome in pool.run([task("a")], print)] == ["ok"]
    with (
        Fake(grid, 2, {"": 5}) as pool,
        pytest.raises(BenchError, match="5 workers died during startup"),
    ):
        list(pool.run([task("a")], print))


@pytest.mark.parametrize("scheme", ["", "file://"])
def test_finished_video_survives_the_loss_of_its_worker(tmp_path: Path, scheme: str) -> None:
    spec = plan(find_plugins(), load_profile("mini", ["run.metrics=[]"]), methods="still", prompts="1")
    (cell,) = spec.cells
    store = open_store(f"{scheme}{tmp_path}")
    store.open(run_info(spec, find_plugins(), "run"))
    planner = TaskPlanner(spec, find_plugins())
    lost = Task("video", cell)
    failure = Failure("generating", "killed", "its worker was lost")
    assert store_failure(lost, failure, spec, planner, store).record.reason == store.find(cell).reason == failure.reason
    other = open_store(store.location)
    other.prepare_video_path(cell).write_bytes(b"abc")
    made = other.save(finished(spec, cell))
    assert store_failure(lost, failure, spec, planner, store).record == store.find(cell) == made


def finished(spec: Grid, cell: Cell) -> Record:
    return replace(empty_record(spec, cell, "ok", ""), num_frames=240, height=64, width=64, fps=10.0, video_bytes=3)


def test_the_note_on_a_killed_process_says_what_may_have_killed_it() -> None:
    assert describe_exit(-9).startswith("killed by SIGKILL (signal 9), probably because memory ran out")
    assert describe_exit(3) == "ended with exit code 3"


def test_the_record_names_the_machine(tmp_path: Path) -> None:
    (tmp_path / "driver/nvidia").mkdir(parents=True)
    message = "NVRM version: NVIDIA UNIX Open Kernel Module for x86_64  570.86.15  Release Build"
    (tmp_path / "driver/nvidia/version").write_text(message)
    (tmp_path / "cpuinfo").write_text("processor\t: 0\nmodel name\t: AMD EPYC  9654\n")
    assert set(describe_machine("cpu", tmp_path)) == {"node", "device", "processor"}
    assert describe_machine("cpu", tmp_path)["processor"] == "AMD EPYC 9654"
    assert describe_machine("cuda", tmp_path)["driver"] == "570.86.15"
