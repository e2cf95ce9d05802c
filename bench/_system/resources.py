"""Find the cores, memory, threads and open files that this process may use, within the limits of its job or container.

Linux limits cores and memory through CPU affinity and control groups. Where these do not exist, as on macOS, the whole
machine is available.

Source: Linux, Documentation/admin-guide/cgroup-v2.rst and cgroup-v1/memory.rst; getrlimit(2).
"""

import os
import sys
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple

MEMORY_FILES = (
    ("", "memory.max", "memory.current"),
    ("", "memory.high", "memory.current"),  # Above this limit, the kernel slows the processes down to a crawl.
    ("memory", "memory.limit_in_bytes", "memory.usage_in_bytes"),
)
"""The controller, which is "" for cgroup v2, and the files with a limit and with the usage."""

PAGE_CACHE_KEYS = {"": ("inactive_file", "active_file"), "memory": ("total_inactive_file", "total_active_file")}
"""The page cache in `memory.stat`, by controller. The kernel also reclaims active pages, which were read twice."""

SLURM_CORES = ("SLURM_CPUS_PER_TASK", "SLURM_CPUS_ON_NODE")


class Limit(NamedTuple):
    """A limit on threads or open files: how many are still free, and how a message names the limit."""

    free: int
    description: str


def count_visible_cores() -> int:
    """Return the number of cores by which libraries size their thread pools. OpenBLAS ignores a container's quota."""
    return os.process_cpu_count() or 1


def count_usable_cores(root: Path = Path("/")) -> int:
    """Return how many cores this process may keep busy.

    Slurm binds a job to some cores, or only states their number. Containers get a quota of CPU time instead.

    Args:
        root: The directory that contains `proc` and `sys`.
    """
    cores: float = count_visible_cores()
    for folder in _list_control_groups(root, ""):
        with suppress(OSError, ValueError):  # There is no limit if the file is missing or contains "max".
            quota, period = map(int, (folder / "cpu.max").read_text().split())
            cores = min(cores, quota / period)
    for folder in _list_control_groups(root, "cpu"):
        with suppress(OSError, ValueError):
            quota, period = (int((folder / f"cpu.cfs_{name}_us").read_text()) for name in ("quota", "period"))
            if quota > 0:
                cores = min(cores, quota / period)
    return max(1, min([int(cores), *_read_limits(*SLURM_CORES)]))


def available_memory(root: Path = Path("/")) -> int:
    """Return how many bytes this process and its children can allocate without swapping or exceeding a limit.

    Args:
        root: The directory that contains `proc` and `sys`.
    """
    import psutil

    available = int(psutil.virtual_memory().available)
    for controller, limit_file, usage_file in MEMORY_FILES:
        for folder in _list_control_groups(root, controller):
            with suppress(OSError, ValueError):  # There is no limit if the file is missing or contains "max".
                free = int((folder / limit_file).read_text()) - int((folder / usage_file).read_text())
                available = min(available, free + _read_reclaimable_bytes(folder, PAGE_CACHE_KEYS[controller]))
    slurm_megabytes = _read_limits("SLURM_MEM_PER_NODE")
    slurm_megabytes += [
        size * cores for size in _read_limits("SLURM_MEM_PER_CPU") for cores in _read_limits(*SLURM_CORES)
    ]
    slurm_megabytes += [
        size * gpus for size in _read_limits("SLURM_MEM_PER_GPU") for gpus in _read_limits("SLURM_GPUS_ON_NODE")
    ]
    for megabytes in slurm_megabytes:
        available = min(available, megabytes * 2**20)
    return max(0, available)


def find_thread_limit(root: Path = Path("/")) -> Limit | None:
    """Return the tightest limit on the threads of this process and its children, or None if there is none.

    Args:
        root: The directory that contains `proc` and `sys`.
    """
    limits = []
    for folder in (*_list_control_groups(root, ""), *_list_control_groups(root, "pids")):
        with suppress(OSError, ValueError):  # There is no limit if the file is missing or contains "max".
            allowed = int((folder / "pids.max").read_text())
            free = allowed - int((folder / "pids.current").read_text())
            limits.append(Limit(free, f"the limit of {allowed} threads in this container or job (`pids.max`)"))
    if sys.platform == "linux" and find_spec("resource"):  # Other systems count only processes.
        import resource

        allowed = resource.getrlimit(resource.RLIMIT_NPROC)[0]
        if allowed != resource.RLIM_INFINITY and os.getuid() != 0:  # The limit does not apply to root.
            free = allowed - _count_user_threads()
            limits.append(Limit(free, f"the limit of {allowed} threads per user (`ulimit -u`)"))
    return min(limits, default=None)


def _count_user_threads() -> int:
    import psutil

    threads = 0
    for process in psutil.process_iter():
        with suppress(psutil.Error):  # The process has ended, or is hidden from other users.
            if process.uids().real == os.getuid():
                threads += process.num_threads()
    return threads


def reserve_open_files(count: int) -> Limit | None:
    """Raise the soft limit if this process cannot open `count` more files. Return the limit if it remains too low."""
    if not find_spec("resource"):  # Windows has no such limit.
        return None
    import resource

    import psutil

    in_use = psutil.Process().num_fds()
    needed = in_use + count
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY or needed <= soft:
        return None
    raised = soft + count  # The rest of the program keeps the room that it had.
    if hard != resource.RLIM_INFINITY:
        raised = min(raised, hard)
    with suppress(OSError, ValueError):  # macOS has a maximum below the hard limit that it reports.
        resource.setrlimit(resource.RLIMIT_NOFILE, (raised, hard))
        soft = raised
    return None if needed <= soft else Limit(soft - in_use, f"the limit of {soft} open files (`ulimit -n`)")


def _read_limits(*variables: str) -> list[int]:
    """Return the values of those environment variables that are positive integers. To Slurm, 0 means no limit."""
    values = [os.environ.get(name, "") for name in variables]
    return [int(value) for value in values if value.isdecimal() and int(value) > 0]


def _read_reclaimable_bytes(folder: Path, keys: tuple[str, ...]) -> int:
    """Return the size of a control group's page cache, which counts as used but is freed on demand."""
    with suppress(OSError):
        entries = [line.partition(" ") for line in (folder / "memory.stat").read_text().splitlines()]
        return sum(int(value) for name, _, value in entries if name in keys)
    return 0


def _list_control_groups(root: Path, controller: str) -> list[Path]:
    """Return the directories of this process's control group and its ancestors. The controller is "" for cgroup v2."""
    group = Path()
    with suppress(OSError):
        for line in (root / "proc/self/cgroup").read_text().splitlines():
            controllers, _, path = line.partition(":")[2].partition(":")
            if controller in controllers.split(","):
                group = Path(path.lstrip("/"))
    return [root / "sys/fs/cgroup" / controller / folder for folder in (group, *group.parents)]
