"""The number of workers follows the cores of the job or container, not those of the machine."""

import os
import sys
from collections.abc import Mapping
from pathlib import Path
from types import SimpleNamespace

import pytest

from bench._system.resources import available_memory, count_usable_cores, find_thread_limit
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.execution.executors.local_workers import choose_slots
from bench.planning.grid import plan


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({}, 8),
        ({"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/cpu.max": "max 100000\n"}, 8),
        ({"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/cpu.max": "400000 100000\n"}, 4),
        ({"proc/self/cgroup": "0::/job/step\n", "sys/fs/cgroup/job/cpu.max": "250000 100000\n"}, 2),
        ({"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/cpu.max": "50000 100000\n"}, 1),
        ({"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/cpu.max": "3200000 100000\n"}, 8),
    ],
)
def test_cpu_quota_limits_the_core_count(
    files: Mapping[str, str], expected: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "sched_getaffinity", lambda process: set(range(8)), raising=False)
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert count_usable_cores(tmp_path) == expected


def test_there_is_a_worker_for_every_core_of_the_job(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "cpu_count", lambda: 128)
    monkeypatch.setattr(os, "sched_getaffinity", lambda process: {17}, raising=False)
    assert choose_slots(plan(find_plugins(), load_profile("mini"), methods="still", prompts="1")) == [None]


def write_files(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def test_cgroup_v1_quota_is_read(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "sched_getaffinity", lambda process: set(range(8)), raising=False)
    quotas = {"job/cpu.cfs_quota_us": "300000", "job/cpu.cfs_period_us": "100000"}
    quotas |= {"cpu.cfs_quota_us": "-1", "cpu.cfs_period_us": "100000"}
    write_files(tmp_path / "sys/fs/cgroup/cpu", quotas)
    write_files(tmp_path, {"proc/self/cgroup": "4:memory:/other\n3:cpu,cpuacct:/job\n"})
    assert count_usable_cores(tmp_path) == 3


@pytest.mark.parametrize(
    ("group", "files", "expected"),
    [
        ("0::/", {"memory.max": "max", "memory.current": "100"}, 9000),
        ("0::/", {"memory.max": "99000", "memory.current": "100"}, 9000),
        (
            "0::/job/step",
            {"job/memory.max": "4000", "job/memory.current": "3000", "job/memory.stat": "anon 5\ninactive_file 500\n"},
            1500,
        ),
        ("0::/", {"memory.max": "64", "memory.current": "63", "memory.stat": "active_file 58\ninactive_file 4\n"}, 63),
        ("0::/", {"memory.max": "max", "memory.high": "3000", "memory.current": "100"}, 2900),
        ("0::/", {"memory.max": "2000", "memory.high": "max", "memory.current": "100"}, 1900),
        ("4:memory:/job", {"memory/job/memory.limit_in_bytes": "4000", "memory/job/memory.usage_in_bytes": "1"}, 3999),
    ],
)
def test_memory_is_limited_by_control_groups(tmp_path, monkeypatch, group, files, expected):
    monkeypatch.setattr("psutil.virtual_memory", lambda: SimpleNamespace(available=9000))
    write_files(tmp_path / "sys/fs/cgroup", files)
    write_files(tmp_path, {"proc/self/cgroup": group})
    assert available_memory(tmp_path) == expected


def test_without_proc_and_control_groups_the_whole_machine_counts(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "process_cpu_count", lambda: 10)
    monkeypatch.setattr("psutil.virtual_memory", lambda: SimpleNamespace(available=9000))
    assert (count_usable_cores(tmp_path), available_memory(tmp_path)) == (10, 9000)


@pytest.mark.parametrize("variable", ["SLURM_CPUS_PER_TASK", "SLURM_CPUS_ON_NODE"])
@pytest.mark.parametrize(("value", "expected"), [("4", 4), ("64", 8), ("0", 8), ("4(x2)", 8)])
def test_slurm_limits_a_job_that_is_not_bound(variable, value, expected, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(8), raising=False)
    monkeypatch.setenv(variable, value)
    assert count_usable_cores(tmp_path) == expected


def test_slurm_limits_the_memory(tmp_path, monkeypatch):
    monkeypatch.setenv("SLURM_MEM_PER_NODE", "10")
    assert available_memory(tmp_path) == 10 * 2**20
    monkeypatch.setenv("SLURM_MEM_PER_CPU", "2")
    monkeypatch.setenv("SLURM_CPUS_PER_TASK", "3")
    assert available_memory(tmp_path) == 6 * 2**20
    monkeypatch.setenv("SLURM_MEM_PER_GPU", "2")
    monkeypatch.setenv("SLURM_GPUS_ON_NODE", "2")
    assert available_memory(tmp_path) == 4 * 2**20


@pytest.mark.parametrize(("group", "folder"), [("0::/job/step", "job"), ("5:pids:/job/step", "pids/job")])
def test_a_job_limits_the_threads_of_its_steps(tmp_path, monkeypatch, group, folder):
    monkeypatch.setattr(os, "getuid", lambda: 0)
    write_files(tmp_path, {"proc/self/cgroup": group, f"sys/fs/cgroup/{folder}/step/pids.max": "max\n"})
    assert find_thread_limit(tmp_path) is None
    write_files(tmp_path / "sys/fs/cgroup" / folder, {"pids.max": "2048\n", "pids.current": "48\n"})
    assert find_thread_limit(tmp_path).free == 2000


@pytest.mark.skipif(sys.platform != "linux", reason="`ulimit -u` counts threads only on Linux")
def test_all_threads_of_a_user_count_toward_the_limit(tmp_path, monkeypatch):
    def make_process(user, threads):
        return SimpleNamespace(uids=lambda: SimpleNamespace(real=user), num_threads=lambda: threads)

    monkeypatch.setattr("psutil.process_iter", lambda: [make_process(7, 90), make_process(7, 6), make_process(8, 500)])
    monkeypatch.setattr("resource.getrlimit", lambda kind: (4096, 8192))
    monkeypatch.setattr(os, "getuid", lambda: 7)
    assert find_thread_limit(tmp_path).free == 4000
    monkeypatch.setattr(os, "getuid", lambda: 0)
    assert find_thread_limit(tmp_path) is None
