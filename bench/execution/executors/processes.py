"""Run workers in local processes. They are spawned, because torch and CUDA do not survive a fork."""

import contextlib
import faulthandler
import gc
import multiprocessing
import os
import secrets
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import Future, ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from multiprocessing.connection import Connection, wait
from multiprocessing.context import SpawnContext, SpawnProcess
from multiprocessing.util import Finalize
from pathlib import Path
from types import ModuleType
from typing import Any

from bench._system.devices import VISIBLE_DEVICES_VARIABLE
from bench._system.garbage_collection import collect_less_often, keep_freed_memory
from bench._system.process_signals import SHUTDOWN_SECONDS, TERMINATION_SECONDS, delay_ctrl_c, ignore_ctrl_c
from bench._system.time_limits import wait_within_limit
from bench.config.environment import safe_path_env, temporary_env
from bench.config.importing.scopes import list_plugin_folders, mark_plugin_folders
from bench.errors import BenchError
from bench.execution.child_output import ChildOutput
from bench.execution.executors.budget import Footprint
from bench.execution.executors.gpus import Slot
from bench.execution.executors.pool import WorkerLost, WorkerTimeout
from bench.execution.method_process import get_input_descriptor
from bench.execution.thread_pools import PoolLimit
from bench.execution.worker import Worker
from bench.failures.causes import explain_exit, find_cause
from bench.planning.grid import Grid
from bench.planning.task import Outcome, Task
from bench.store.store import Store, name_log, open_store
from generators.supervision.first_error import ErrorFinder
from generators.supervision.process_tree import ProcessTree
from generators.supervision.redaction import find_secrets

ALLOCATOR_VARIABLES = {"THP_MEM_ALLOC_ENABLE": "1"}
"""Environment variables that make torch allocate large tensors in huge pages, which take fewer page faults."""

LOG_FOLDER = "workers"
"""The folder in `logs` that has one file for each worker that has printed anything."""


class ProcessWorker:
    """A handle to a worker in its own process.

    With `reads_input`, `input()` and `breakpoint()` work in the worker and in its methods. For `pool_size`, see
    `PoolLimit`.

    Attributes:
        slot: The GPUs that the worker sees.
        cores: The worker's share of the cores for the next tasks, or 0 for no limit.
        only_scores: Whether all videos are external, so that the worker generates nothing.
    """

    def __init__(
        self, grid: Grid, store: Store, slot: Slot = None, *, reads_input: bool = False, pool_size: int = 0
    ) -> None:
        self._store = store
        self._timeout = grid.profile.run.timeout
        self._log_name = name_log(LOG_FOLDER, f"{time.strftime('%Y%m%d-%H%M%S')}-{secrets.token_hex(4)}")
        self._tree: ProcessTree | None = None
        self._process: SpawnProcess | None = None
        self.slot = slot
        self._context = TrackingSpawnContext()
        self.cores = 0
        self.only_scores = not any(grid.methods.values())  # External videos have no settings.
        pool_limit = PoolLimit.create(pool_size, only_scores=self.only_scores)
        self._variables = ALLOCATOR_VARIABLES | pool_limit.variables
        descriptor = get_input_descriptor() if reads_input else None
        stdin = None if descriptor is None else Connection(os.dup(descriptor))  # It can be passed to a new process.
        # On Windows, a file descriptor cannot be passed in this way, so the worker keeps the console.
        self._output = None if sys.platform == "win32" else ChildOutput(find_secrets() | grid.secrets)
        self._child_end = None if self._output is None else Connection(self._output.descriptor)
        arguments = (grid, store.location, list_plugin_folders(), stdin, self._child_end, pool_limit)
        with safe_path_env():  # This also starts Python's resource tracker process.
            self._pool = ProcessPoolExecutor(1, self._context, _initialize_process, arguments)

    def submit(self, task: Task | None) -> Future[Any]:
        """Send a task, or start the process if `task` is None. If the process has died, `result` reports it."""
        if self._output is not None:
            self._output.begin(self._store.absolute().path / self._log_name)
        try:
            return self._start() if self._tree is None else self._pool.submit(_run_task, task, self.cores)
        except BrokenProcessPool as error:
            future: Future[Any] = Future()
            future.set_exception(error)
            return future

    def _start(self) -> Future[Any]:
        """Start the process, and return a future that completes once it is ready."""
        self._tree = ProcessTree()
        gpu_variables = {} if self.slot is None else {VISIBLE_DEVICES_VARIABLE: self.slot}
        variables = gpu_variables | self._variables | self._tree.variables
        with temporary_env(**variables), safe_path_env(), _without_main(), delay_ctrl_c():
            started = self._pool.submit(_run_task, None, self.cores)
            self._process = self._context.latest
            assert self._process.pid is not None
            self._tree.adopt(self._process.pid)
        if self._child_end is not None:
            self._child_end.close()
        return started

    def result(self, future: Future[Any]) -> Outcome | None:
        """Wait for a task and return its outcome."""
        outcome: Outcome | None = self._wait_for(future)
        return outcome

    def load_metrics(self, names: Sequence[str], prompt: str) -> Footprint:
        """Load metrics in the started process and return its footprint. Raises WorkerLost if one fails to load."""
        try:
            future = self._pool.submit(_load_metrics, names, prompt)
        except BrokenProcessPool as error:
            raise WorkerLost("died while starting") from error
        if not wait_within_limit(future, self._timeout):
            raise WorkerTimeout(self._timeout)
        footprint: Footprint = self._wait_for(future)
        return footprint

    def _wait_for(self, future: Future[Any]) -> Any:
        error = future.exception()
        if isinstance(error, BrokenProcessPool):
            self._pool.shutdown()  # The exit code is known only after the process is joined.
            cause, description = explain_exit(self._context.latest.exitcode, self._finish_output())
            raise WorkerLost(description, cause, self._log_name)
        self._finish_output()
        if isinstance(error, KeyboardInterrupt):
            raise WorkerLost("interrupted")
        return future.result()

    def _finish_output(self) -> ErrorFinder:
        """Wait until the output so far is printed and logged, and return its errors."""
        return ErrorFinder() if self._output is None else self._output.finish()

    def end(self, *, now: bool) -> None:
        """Stop the process, kill it if it does not exit in time, and end all processes that it has started."""
        # The worker first gives the process of a method as long to exit.
        kill_timer = threading.Timer(0.0 if now else 2 * SHUTDOWN_SECONDS, self._kill)
        kill_timer.start()
        self._pool.shutdown()
        kill_timer.cancel()
        kill_timer.join()
        if self._tree is not None:
            self._tree.end(TERMINATION_SECONDS)
        if self._child_end is not None:
            self._child_end.close()
        self._finish_output()
        self._store.coordination.save_log(self._log_name)

    def _kill(self) -> None:
        """Kill the worker before its descendants, so that it does not store their end as a failure."""
        if self._tree is None:
            return
        if self._process is not None:
            self._tree.remember_descendants()
            self._process.kill()
        self._tree.end(TERMINATION_SECONDS)


class TrackingSpawnContext(SpawnContext):
    """A multiprocessing context that spawns processes and remembers the latest one."""

    latest: SpawnProcess

    def Process(self, *args: Any, **options: Any) -> SpawnProcess:  # type: ignore[override]
        """Create a process. `ProcessPoolExecutor` calls this method."""
        self.latest = SpawnProcess(*args, **options)
        return self.latest


@contextlib.contextmanager
def _without_main() -> Iterator[None]:
    """Prevent processes that start in this block from importing the caller's `__main__`.

    Importing it would run a script again if it has no `if __name__ == "__main__"` guard. Workers do not need it.
    """
    main = sys.modules["__main__"]
    sys.modules["__main__"] = ModuleType("__main__")
    try:
        yield
    finally:
        sys.modules["__main__"] = main


# -- in the process ----------------------------------------------------------------------------------------------------

WORKERS: list[Worker | BenchError] = []
"""The worker of a spawned process, or the error that prevented its creation."""


def _initialize_process(
    grid: Grid,
    location: str,
    plugin_folders: Sequence[str],
    stdin: Connection | None,
    output: Connection | None,
    pool_limit: PoolLimit,
) -> None:
    if output is not None:
        os.dup2(output.fileno(), 1)
        os.dup2(output.fileno(), 2)
        faulthandler.enable(2)  # A segmentation fault then prints where it happened.
        _withhold_descriptors()
    if stdin is not None:
        sys.stdin = os.fdopen(os.dup(stdin.fileno()))
    mark_plugin_folders(plugin_folders)
    until_exit = contextlib.ExitStack()
    Finalize(None, until_exit.close, exitpriority=0)  # `multiprocessing` runs no `atexit` functions.
    until_exit.enter_context(pool_limit.apply())
    collect_less_often()
    keep_freed_memory()
    gc.freeze()  # Collections, including the one at exit, then skip the modules that are loaded by now.
    threading.Thread(target=_end_with_parent, daemon=True).start()
    ignore_ctrl_c()  # Tasks handle Ctrl-C. Between tasks, the parent stops this process.
    from tqdm import tqdm

    # The default lock of tqdm is a system semaphore. If this process is killed, Python warns that it leaked.
    tqdm.set_lock(threading.RLock())
    try:
        worker = Worker(grid, open_store(location, records=False), pool_limit.size)
    except BenchError as error:  # An initializer's exception is printed as a traceback and never reaches the parent.
        WORKERS.append(error)
        return
    WORKERS.append(worker)
    until_exit.callback(worker.close)


def _withhold_descriptors() -> None:
    """Keep this process's pipes from the programs that a metric starts. The command would not notice its death."""
    with contextlib.suppress(OSError):
        for descriptor in [int(path.name) for path in Path("/dev/fd").iterdir()]:
            if descriptor > 2:
                with contextlib.suppress(OSError):  # The listing had a descriptor of its own.
                    os.set_inheritable(descriptor, False)


def _get_worker() -> Worker:
    worker = WORKERS[0]
    if isinstance(worker, BenchError):
        raise WorkerLost(f"could not start: {worker}")
    return worker


def _run_task(task: Task | None, cores: int) -> Outcome | None:
    worker = _get_worker()
    if cores:
        worker.limit_cores(cores)
    return None if task is None else worker.run(task)


def _load_metrics(names: Sequence[str], prompt: str) -> Footprint:
    import psutil

    try:
        _get_worker().load_metrics(names, prompt)
    except BenchError as error:
        raise WorkerLost(f"could not load the metrics: {error}", find_cause(error)) from error
    torch = sys.modules.get("torch")
    gpu_bytes = 0
    if torch is not None and torch.cuda.is_initialized():
        gpu_bytes = max(torch.cuda.memory_reserved(index) for index in range(torch.cuda.device_count()))
    return Footprint(psutil.Process().memory_info().rss, torch is not None, gpu_bytes)


def _end_with_parent() -> None:
    """Exit as soon as the parent process dies, even during a task. An orphan could keep running for hours."""
    parent = multiprocessing.parent_process()
    if parent is not None:
        wait([parent.sentinel])
        os._exit(1)
