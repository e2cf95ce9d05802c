"""One mechanism measures the GPUs and assigns them to the workers of `run` and `score`."""

import random

import pytest

from bench._system.devices import VISIBLE_DEVICES_VARIABLE
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import ConfigError
from bench.execution.executors.budget import MAX_SCORING_WORKERS_PER_GPU, WorkerBudget
from bench.execution.executors.gpus import Gpu, assign_gpus, check_gpu_index, find_gpus, select_gpus, visible_gpus
from bench.execution.executors.local_workers import choose_slots, describe_slot_plan, find_slots_with_room, plan_slots
from bench.planning.grid import Grid, plan
from tests.support.fake_gpus import report_gpus

MIG_INSTANCES = ["MIG-4f1c", "MIG-GPU-8a2b/1/0", "MIG-9d3e"]


@pytest.fixture(autouse=True)
def ample_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bench.execution.executors.local_workers.available_memory", lambda: 10**12)


def plan_run(*settings: str, profile: str = "mini", method: str = "still") -> Grid:
    overrides = [f"run.{text}" for text in settings]
    return plan(find_plugins(), load_profile(profile, overrides), methods=method, prompts="1")


@pytest.mark.parametrize(
    ("num_gpus", "per_worker", "workers", "expected"),
    [
        (2, 0, 0, ["0", "1"]),
        (2, 1, 1, ["0"]),
        (5, 2, 0, ["0,1", "2,3"]),
        (2, 0.5, 0, ["0", "1", "0", "1"]),
        (2, 0.5, 3, ["0", "1", "0"]),
        (1, 1 / 3, 0, ["0", "0", "0"]),
    ],
)
def test_every_worker_sees_its_own_gpus(num_gpus, per_worker, workers, expected, monkeypatch) -> None:
    report_gpus(monkeypatch, [24] * num_gpus)
    assert choose_slots(plan_run("device=cuda", f"gpus_per_worker={per_worker}", f"workers={workers}")) == expected


@pytest.mark.parametrize(
    ("free_gb", "options", "slots"),
    [
        ([70, 0.3], ["executor=processes"], ["0"]),
        ([5, 70, 70], ["executor=processes"], ["1", "2"]),
        ([5, 70], ["executor=processes", "workers=1"], ["1"]),
        ([5, 70], ["executor=processes", "workers=2"], ["1"]),
        ([70, 5, 70], ["executor=processes", "gpus_per_worker=2"], ["0,2"]),
        ([5, 70], ["executor=serial"], ["1,0"]),
        ([70, 70], ["executor=serial"], [None]),
        ([9, 8], ["executor=processes"], ["0", "1"]),
        ([0.3, 0.3], ["executor=processes"], ["0", "1"]),
    ],
)
def test_a_run_avoids_gpus_without_enough_free_memory(free_gb, options, slots, monkeypatch, capsys) -> None:
    report_gpus(monkeypatch, free_gb)
    grid = plan_run(*options, profile="paper", method="svd")
    assert plan_slots(grid).slots == choose_slots(grid) == slots
    assert capsys.readouterr().err.count("is not used, because") == (max(free_gb) > 2 * min(free_gb))


def test_a_serial_run_can_move_to_each_gpu_with_room_and_still_sees_all(monkeypatch) -> None:
    report_gpus(monkeypatch, [70, 0.3, 70])
    assert find_slots_with_room(plan_run("device=cuda", "executor=serial")) == [None, "2,0,1"]


def test_a_gpu_that_shares_the_hosts_memory_can_use_the_page_cache(monkeypatch) -> None:
    report_gpus(monkeypatch, [1], is_integrated=True)
    monkeypatch.setattr("bench._system.devices.available_memory", lambda: 100 * 10**9)
    assert find_gpus() == [Gpu("0", 50 * 10**9)]


def test_only_the_gpus_of_the_job_are_assigned(monkeypatch) -> None:
    report_gpus(monkeypatch, [24, 24])
    monkeypatch.setenv(VISIBLE_DEVICES_VARIABLE, "6,GPU-5")
    assert choose_slots(plan_run("device=cuda")) == ["6", "GPU-5"]


def test_a_gpu_for_which_torch_has_no_kernels_is_left_out(monkeypatch) -> None:
    report_gpus(monkeypatch, [24, 24, 24])
    monkeypatch.setattr("torch.cuda.get_device_capability", lambda index: (6, 1) if index == 1 else (8, 0))
    assert choose_slots(plan_run("device=cuda")) == ["0", "2"]


def test_more_memory_never_takes_a_gpu_or_a_worker_from_it() -> None:
    chance = random.Random(0)
    for _ in range(500):
        others = [Gpu(str(index), int(chance.uniform(0, 40e9))) for index in range(1, chance.randint(1, 4))]
        needed = chance.uniform(1e9, 30e9)
        counts = [
            assign_gpus(select_gpus([Gpu("0", free_gb * 10**9), *others], needed), 0.25, needed).count("0")
            for free_gb in range(0, 80, 3)
        ]
        assert counts == sorted(counts)
        assert counts[-1] >= 1


def test_only_the_user_puts_more_scoring_workers_on_a_gpu_than_the_limit() -> None:
    def count_workers(gpu: Gpu, *, fixed: bool) -> int:
        return WorkerBudget(99, fixed, cores=99, memory=10**12, frame_pixels=1, gpus=(gpu,)).count_workers()

    assert count_workers(Gpu("0", 10**12), fixed=False) == MAX_SCORING_WORKERS_PER_GPU
    assert count_workers(Gpu("0", 10**12), fixed=True) == 99
    assert count_workers(Gpu("0", 10**12, is_exclusive=True), fixed=True) == 1


def test_each_mig_instance_counts_with_its_own_memory(monkeypatch) -> None:
    report_gpus(monkeypatch, [0.5, 10, 40])
    monkeypatch.setenv(VISIBLE_DEVICES_VARIABLE, ",".join(MIG_INSTANCES))
    assert [gpu.free_bytes / 1e9 for gpu in find_gpus()] == [0.5, 10, 40]
    assert choose_slots(plan_run("device=cuda")) == MIG_INSTANCES[:0:-1]
    with pytest.raises(ConfigError, match="only one MIG instance"):
        choose_slots(plan_run("device=cuda", "gpus_per_worker=2"))


@pytest.mark.parametrize(("first_gb", "used"), [(0.5, MIG_INSTANCES[1:]), (40, MIG_INSTANCES)])
def test_mig_instances_that_an_old_driver_does_not_count_get_a_worker(first_gb, used, monkeypatch) -> None:
    report_gpus(monkeypatch, [first_gb])
    monkeypatch.setenv(VISIBLE_DEVICES_VARIABLE, ", ".join(MIG_INSTANCES))
    assert choose_slots(plan_run("device=cuda")) == used
    assert choose_slots(plan_run("device=cuda", "gpus_per_worker=0.5")) == used * 2
    monkeypatch.setattr("torch.cuda.device_count", lambda: 0)
    assert visible_gpus() == ()


def test_a_gpu_that_a_worker_does_not_have_is_refused_before_it_starts() -> None:
    check_gpu_index(plan_run("device=cuda:1").profile.run, lambda: ("0", "1"))
    with pytest.raises(ConfigError, match=r'"cuda:2", but this process sees 2 GPUs'):
        check_gpu_index(plan_run("device=cuda:2").profile.run, lambda: ("0", "1"))
    with pytest.raises(ConfigError, match=r"--device cuda$"):
        check_gpu_index(plan_run("device=cuda:1", "executor=ray").profile.run, lambda: ("0", "1"))


@pytest.mark.parametrize(
    ("num_gpus", "per_worker", "workers", "words"),
    [
        (0, 0, 0, "this machine has no CUDA GPU"),
        (2, 4, 0, "--gpus-per-worker 4: this machine has only 2 GPUs"),
        (1, 1, 2, "Use --workers 1 or fewer"),
        (2, 0.5, 5, "Use --workers 4 or fewer"),
    ],
)
def test_workers_that_do_not_fit_are_refused_but_can_be_planned(num_gpus, per_worker, workers, words, monkeypatch):
    report_gpus(monkeypatch, [24] * num_gpus)
    grid = plan_run("device=cuda", f"gpus_per_worker={per_worker}", f"workers={workers}")
    with pytest.raises(ConfigError, match=words):
        choose_slots(grid)
    assert len(plan_slots(grid).slots) == max(1, workers)


def test_a_run_fits_its_workers_into_the_available_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    def describe(*settings):
        grid = plan_run(*settings)
        return describe_slot_plan(grid.profile.run, plan_slots(grid), 64)

    monkeypatch.setattr("bench.execution.executors.local_workers.count_usable_cores", lambda: 32)
    assert describe() == "32 processes on this machine"
    monkeypatch.setattr("bench.execution.executors.local_workers.available_memory", lambda: 8 * 10**9)
    assert describe() == "5 processes on this machine, as many as fit into the available memory"
    assert describe("workers=16") == "16 processes on this machine"


def test_gpus_are_asked_for_only_where_the_run_chooses_among_them(monkeypatch) -> None:
    monkeypatch.setattr("torch.cuda.device_count", lambda: pytest.fail("the GPUs were counted"))
    assert choose_slots(plan_run("workers=3")) == [None] * 3
    assert choose_slots(plan_run("device=cuda:1")) == [None]
    assert choose_slots(plan_run("device=cuda:1", "gpus_per_worker=0.25")) == [None] * 4


@pytest.mark.parametrize("value", ["-1", "1.5", "nan", "inf"])
def test_an_invalid_gpu_fraction_is_rejected(value: str) -> None:
    with pytest.raises(ConfigError, match="gpus_per_worker"):
        plan_run(f"gpus_per_worker={value}")
