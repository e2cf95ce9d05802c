"""Identify the training process that logs a video, and detect whether an earlier one has ended."""

import errno
import fcntl
import os
import sys
import time
import uuid
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from urllib.parse import quote

from bench._system.urls import find_url
from bench.errors import ConfigError, StoreError


@dataclass(frozen=True)
class Writer:
    """A training process.

    Attributes:
        id: unique across machines and restarts.
        rank: its rank in distributed training; 0 for a single process.
        started: Unix time at which the process started.
        world_size: the number of ranks; 0 in the logs of releases that did not store it.
        is_in_group: whether it has joined a process group, whose ranks all start before any of them can log.
    """

    id: str
    rank: int
    started: float
    world_size: int = 0
    is_in_group: bool = False


def find_video_folder(out: str) -> Path:
    """Return the local folder for the logged videos of a results folder. A bucket receives only the scores."""
    url = find_url(out)
    if not url or Path(out, "logged").is_dir():  # A local folder may be named like the URL.
        return Path(out)
    return Path("logged-videos", quote(url.partition("://")[2].rpartition("@")[2].strip("/"), safe=""))


def register_writer(out: Path) -> Writer:
    """Return the current process, and mark it as running in the results folder until it ends.

    The mark is a POSIX lock on a file that stays open. The system releases the lock however the process ends, forked
    data loaders do not inherit it, and other machines see it on a shared file system.
    """
    writer_id, started = _process_identity(os.getpid())
    path = _lock_path(out, writer_id)
    if not path.exists():
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            descriptor = os.open(path, os.O_CREAT | os.O_WRONLY, 0o666)
        except OSError as error:
            raise StoreError(f"cannot write results to {out} ({error.strerror}): choose another `out`") from error
        with suppress(OSError):  # Without file locks, the start time alone tells earlier processes apart.
            fcntl.lockf(descriptor, fcntl.LOCK_EX)
    distributed = sys.modules.get("torch.distributed")
    if distributed is not None and distributed.is_available() and distributed.is_initialized():
        rank, world_size = int(distributed.get_rank()), int(distributed.get_world_size())
        return Writer(writer_id, rank, started, world_size, is_in_group=True)
    rank, world_size = _read_rank_and_world_size()
    return Writer(writer_id, rank, started, world_size)


def is_running(out: Path, writer_id: str) -> bool:
    """Return whether a writer still holds its lock. A writer must not ask this about itself."""
    try:
        with _lock_path(out, writer_id).open("rb") as file:
            fcntl.lockf(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError as error:
        return error.errno in (errno.EACCES, errno.EAGAIN)
    return False


def _lock_path(out: Path, writer_id: str) -> Path:
    return out / "logged" / ".writers" / writer_id


def _read_rank_and_world_size() -> tuple[int, int]:
    """Read `RANK` and `WORLD_SIZE`."""
    size = os.environ.get("WORLD_SIZE", "")
    world_size = int(size) if size.isdecimal() else 1
    rank = os.environ.get("RANK") or "0"
    try:
        return max(0, int(rank)), world_size  # Several trainers use -1 for "not distributed".
    except ValueError:
        raise ConfigError(f"the environment variable RANK must be an integer, got {rank!r}") from None


@cache
def _process_identity(pid: int) -> tuple[str, float]:
    """Return a random id and the start time of this process. A forked process has another `pid`, and so its own id."""
    import psutil

    started: float = psutil.Process(pid).create_time()
    if sys.platform == "linux":
        # psutil adds a boot time in whole seconds, which is too coarse for a job that restarts at once.
        started += time.time() - time.clock_gettime(time.CLOCK_BOOTTIME) - psutil.boot_time()
    return uuid.uuid4().hex, started
