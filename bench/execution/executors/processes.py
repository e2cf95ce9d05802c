"""Workers in processes of this machine, which are spawned, not forked: torch and CUDA do not survive a fork."""

from __future__ import annotations

import contextlib
import multiprocessing
import os
import signal
import sys
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import Future, ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from multiprocessing.connection import wait
from multiprocessing.context import SpawnContext, SpawnProcess
from types import ModuleType
from typing import Any, NamedTuple

from tqdm import tqdm

from bench.config.environment import safe_path_env, temporary_env
from bench.errors import BenchError
from bench.execution.executors.gpus import VISIBLE_DEVICES_VARIABLE
from bench.execution.executors.pool import WorkerLost
from bench.execution.worker import Worker
from bench.planning.grid import Grid
from bench.planning.task import Outcome, Task
from bench.store.store import open_store

SHUTDOWN_SECONDS = 10.0
"""Seconds that a process gets to end by itself."""

ALLOCATOR_VARIABLES = {
    "MALLOC_MMAP_THRESHOLD_": str(2**30),
    "MALLOC_TRIM_THRESHOLD_": str(2**30),
    "THP_MEM_ALLOC_ENABLE": "1",
}
"""Variables by which the GNU C library and torch keep the memory that they free, for the next tensor.

Else every large block goes back to the kernel at once, the next layer of a network asks for one of the same size, and
each of its pages is cleared and mapped anew: a tenth of the time of a small network.
"""


class Footprint(NamedTuple):
    """What a worker process needs once it has loaded its metrics."""

    resident_bytes: int
    uses_torch: bool


class ProcessWorker:
    """A process with a worker.

    `free` holds the GPUs that no process sees, as `CUDA_VISIBLE_DEVICES` names them, or None for all; it takes the
    first, and gives it back in the end.

    Attributes:
        opencv_threads: The size of OpenCV's thread pool for the next tasks, or 0 to leave it at one thread per core.
    """

    def __init__(self, grid: Grid, location: str, free: list[str | None]) -> None:
        self._free, self._gpus = free, free.pop(0)
        self._context = TrackingSpawnContext()
        self.opencv_threads = 0
        with safe_path_env():  # Python starts a process of its own that looks after semaphores
            self._pool = ProcessPoolExecutor(1, self._context, _initialize_process, (grid, location))

    def submit(self, task: Task | None) -> Future[Any]:
        """Sends a task, or starts the process; one that died meanwhile is found by `answer`."""
        seen = {} if self._gpus is None else {VISIBLE_DEVICES_VARIABLE: self._gpus}
        try:
            with temporary_env(**seen, **ALLOCATOR_VARIABLES), safe_path_env(), _without_main():
                return self._pool.submit(_run_task, task, self.opencv_threads)
        except BrokenProcessPool as error:
            future: Future[Any] = Future()
            future.set_exception(error)
            return future

    def result(self, future: Future[Any]) -> Outcome | None:
        """Returns what the process has answered."""
        answer: Outcome | None = self._wait_for(future)
        return answer

    def load_metrics(self, names: Sequence[str], prompt: str) -> Footprint:
        """Load metrics in the started process and return its footprint. Raises WorkerLost if one fails to load."""
        try:
            future = self._pool.submit(_load_metrics, names, prompt)
        except BrokenProcessPool as error:
            raise WorkerLost("died while starting") from error
        footprint: Footprint = self._wait_for(future)
        return footprint

    def _wait_for(self, future: Future[Any]) -> Any:
        error = future.exception()
        if isinstance(error, BrokenProcessPool):
            self._pool.shutdown()  # it knows how the process ended when it has waited for it
            raise WorkerLost(describe_exit(self._context.latest.exitcode))
        if isinstance(error, KeyboardInterrupt):
            raise WorkerLost("interrupted")
        return future.result()

    def end(self, *, now: bool) -> None:
        """Ends the process, by force if it does not end by itself."""
        force = threading.Timer(0.0 if now else SHUTDOWN_SECONDS, self._context.latest.kill)
        force.start()
        self._pool.shutdown()
        force.cancel()
        self._free.append(self._gpus)


class TrackingSpawnContext(SpawnContext):
    """Starts processes anew, not as copies of this one, and remembers the latest."""

    latest: SpawnProcess

    def Process(self, *args: Any, **options: Any) -> SpawnProcess:  # type: ignore[override]
        """Returns a process to start; an executor asks its context for them."""
        self.latest = SpawnProcess(*args, **options)
        return self.latest


@contextlib.contextmanager
def _without_main() -> Iterator[None]:
    """Keeps processes that start in this context from importing the caller's `__main__`.

    That would run a script once more where it has no `if __name__ == "__main__"`. Workers need nothing of it.
    """
    main = sys.modules["__main__"]
    sys.modules["__main__"] = ModuleType("__main__")
    try:
        yield
    finally:
        sys.modules["__main__"] = main


def describe_exit(exit_code: int | None) -> str:
    """Returns how a process ended, in a clause; `multiprocessing` gives minus the number of a signal that ended it.

    Example:
        >>> ending(-15)
        'killed by SIGTERM (signal 15)'
    """
    if exit_code is None or exit_code >= 0:
        return f"ended with exit code {exit_code}"
    memory = ", as the kernel does where memory runs out: try fewer --workers" if exit_code == -signal.SIGKILL else ""
    return f"killed by {signal.Signals(-exit_code).name} (signal {-exit_code}){memory}"


# -- in the process ----------------------------------------------------------------------------------------------------

WORKERS: list[Worker | BenchError] = []
"""The worker of a spawned process, or the error that prevented its creation."""


def _initialize_process(grid: Grid, location: str) -> None:
    threading.Thread(target=_end_with_parent, daemon=True).start()
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # a task hears Ctrl-C; between two, the parent ends this process
    # The lock that tqdm makes for itself is a semaphore of the system, and Python warns of those that a process leaves
    # behind: this one may be killed.
    tqdm.set_lock(threading.RLock())
    try:
        WORKERS.append(Worker(grid, open_store(location, records=False)))
    except BenchError as error:  # An initializer's exception is printed as a traceback and never reaches the parent.
        WORKERS.append(error)


def _get_worker() -> Worker:
    worker = WORKERS[0]
    if isinstance(worker, BenchError):
        raise WorkerLost(f"could not start: {worker}")
    return worker


def _run_task(task: Task | None, opencv_threads: int) -> Outcome | None:
    if opencv_threads:
        import cv2

        cv2.setNumThreads(opencv_threads)
    worker = _get_worker()
    return None if task is None else worker.run(task)


def _load_metrics(names: Sequence[str], prompt: str) -> Footprint:
    import psutil

    try:
        _get_worker().load_metrics(names, prompt)
    except BenchError as error:
        raise WorkerLost(f"could not load the metrics: {error}") from error
    return Footprint(psutil.Process().memory_info().rss, "torch" in sys.modules)


def _end_with_parent() -> None:
    """Ends this process when its parent is gone, in the middle of a cell too: an orphan would go on for hours."""
    parent = multiprocessing.parent_process()
    if parent is not None:
        wait([parent.sentinel])
        os._exit(1)
