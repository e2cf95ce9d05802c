"""The pool assigns tasks and GPUs to workers, and decides what follows when a worker is lost."""

from __future__ import annotations

from collections import Counter
from concurrent.futures import Future
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import torch

from bench._system.devices import VISIBLE_DEVICES_VARIABLE
from bench._system.process_signals import describe_exit
from bench.config.catalog import find_plugins
from bench.config.profile import RunSettings, load_profile
from bench.config.prompt import Prompt
from bench.errors import BenchError, ConfigError, StoreError, TransientStorageError
from bench.execution.cost import describe_machine
from bench.execution.executors.gpus import assign_gpus, check_gpu_index, visible_gpus
from bench.execution.executors.local_workers import choose_slots, describe_workers, worker_slots
from bench.execution.executors.pool import Pool, WorkerLost
from bench.planning.grid import Grid, empty_record, plan, run_info
from bench.planning.task import Outcome, Task, TaskPlanner, store_failure
from bench.store.cell import Cell
from bench.store.records import Failure, Record
from bench.store.store import open_store
from tests.support.fake_gpus import report_gpus


@pytest.fixture(autouse=True)
def ample_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bench.execution.executors.local_workers.available_memory", lambda: 10**12)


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


@pytest.mark.parametrize(
    ("free_gb", "options", "slots"),
    [
        ([70, 0.3], ["run.executor=processes"], ["0"]),
        ([5, 70, 70], ["run.executor=processes"], ["1", "2"]),
        ([5, 70], ["run.executor=processes", "run.workers=1"], ["1"]),
        ([5, 70], ["run.executor=serial"], ["1,0"]),
        ([70, 70], ["run.executor=serial"], [None]),
        ([9, 8], ["run.executor=processes"], ["0", "1"]),
    ],
)
def test_a_run_avoids_gpus_without_enough_free_memory(free_gb, options, slots, monkeypatch, capsys) -> None:
    report_gpus(monkeypatch, free_gb)
    assert choose_slots(plan(find_plugins(), load_profile("paper", options), methods="svd", prompts="1")) == slots
    assert ("is not used, because" in capsys.readouterr().err) == (max(free_gb) > 2 * min(free_gb))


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


@pytest.mark.parametrize(
    ("gpus", "per_worker", "workers", "expected"),
    [
        ("01", 0, 0, ["0", "1"]),
        ("01", 1, 1, ["0"]),
        ("01234", 2, 0, ["0,1", "2,3"]),
        ("01", 0.5, 0, ["0", "1", "0", "1"]),
        ("01", 0.5, 3, ["0", "1", "0"]),
        ("0", 1 / 3, 0, ["0", "0", "0"]),
    ],
)
def test_every_worker_sees_its_own_gpus(gpus: str, per_worker: float, workers: int, expected: list[str]) -> None:
    assert assign_gpus(tuple(gpus), per_worker, workers) == expected


def test_every_mig_instance_gets_a_worker(monkeypatch: pytest.MonkeyPatch) -> None:
    """CUDA reports only one MIG instance, however many exist."""
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 1)
    monkeypatch.setenv(VISIBLE_DEVICES_VARIABLE, "MIG-4f1c,MIG-GPU-8a2b/1/0, MIG-9d3e")
    slices = ["MIG-4f1c", "MIG-GPU-8a2b/1/0", "MIG-9d3e"]
    assert worker_slots(run_of("device=cuda"), visible_gpus) == slices
    assert worker_slots(run_of("device=cuda", "gpus_per_worker=0.5"), visible_gpus) == slices * 2
    with pytest.raises(ConfigError, match="only one MIG instance"):
        worker_slots(run_of("device=cuda", "gpus_per_worker=2"), visible_gpus)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 0)
    assert visible_gpus() == ()


def test_a_gpu_that_a_worker_does_not_have_is_refused_before_it_starts() -> None:
    check_gpu_index(run_of("device=cuda:1"), lambda: ("0", "1"))
    with pytest.raises(ConfigError, match=r'"cuda:2", but this process sees 2 GPUs'):
        check_gpu_index(run_of("device=cuda:2"), lambda: ("0", "1"))
    with pytest.raises(ConfigError, match=r"--set run\.device=cuda$"):
        check_gpu_index(run_of("device=cuda:1", "executor=ray"), lambda: ("0", "1"))


@pytest.mark.parametrize(
    ("gpus", "per_worker", "workers", "words"),
    [
        ("", 0, 0, "this machine has no CUDA GPU"),
        ("01", 4, 0, "--gpus-per-worker 4: this machine has only 2 GPUs"),
        ("0", 1, 2, "Use --workers 1 or fewer"),
        ("01", 0.5, 5, "Use --workers 4 or fewer"),
    ],
)
def test_workers_that_do_not_fit_are_refused(gpus: str, per_worker: float, workers: int, words: str) -> None:
    with pytest.raises(ConfigError, match=words):
        assign_gpus(tuple(gpus), per_worker, workers)


def run_of(*overrides: str) -> RunSettings:
    return load_profile("mini", [f"run.{text}" for text in overrides]).run


def test_a_run_fits_its_workers_into_the_available_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bench.execution.executors.local_workers.count_usable_cores", lambda: 32)
    assert describe_workers(run_of(), 64) == (32, "32 processes on this machine")
    monkeypatch.setattr("bench.execution.executors.local_workers.available_memory", lambda: 8 * 10**9)
    assert describe_workers(run_of(), 64) == (
        5,
        "5 processes on this machine, as many as fit into the available memory",
    )
    assert describe_workers(run_of("workers=16"), 64) == (16, "16 processes on this machine")


def test_workers_share_a_gpu_that_is_named_by_its_index() -> None:
    assert worker_slots(run_of("device=cuda:1", "gpus_per_worker=0.25"), tuple) == [None] * 4


def test_gpus_are_asked_for_only_where_the_run_uses_them() -> None:
    def none() -> tuple[str, ...]:
        raise AssertionError("asked")

    assert worker_slots(run_of("workers=3"), none) == [None] * 3
    assert worker_slots(run_of("device=cuda:1"), none) == [None]
    assert worker_slots(run_of("device=cuda"), lambda: ("0", "GPU-5")) == ["0", "GPU-5"]


@pytest.mark.parametrize(
    ("gpus", "per_worker", "seen"),
    [("01234567", "1", list("01234567")), ("01234567", "2", ["0,1", "2,3", "4,5", "6,7"]), ("0", "0.25", ["0"] * 4)],
)
@pytest.mark.parametrize("profile", ["paper", "modern"])
def test_gpu_assignment_matches_the_scaling_guide(profile: str, gpus: str, per_worker: str, seen: list[str]) -> None:
    run = load_profile(profile, ["run.executor=processes", f"run.gpus_per_worker={per_worker}"]).run
    assert worker_slots(run, lambda: tuple(gpus)) == seen


@pytest.mark.parametrize("value", ["-1", "1.5", "nan", "inf"])
def test_an_invalid_gpu_fraction_is_rejected(value: str) -> None:
    with pytest.raises(ConfigError, match="gpus_per_worker"):
        run_of(f"gpus_per_worker={value}")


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
