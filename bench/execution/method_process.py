"""Run a method in a fresh process of its own, which imports no other plugin and keeps the model loaded.

Research code changes its whole process: it patches libraries, enters autocast, changes the directory and sets
variables. These changes apply to all of the method's videos, and to no other method or metric.

The worker sends a `Setup`, and then one `Attempt` at a time. The process answers each attempt with the chunks of the
video, followed by a `Reply`. The worker stores these and its output, so it may be killed at any moment. It
exits after a failure, because a loader that has stopped halfway cannot run again: it may have patched a library.
"""

import faulthandler
import gc
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from multiprocessing.connection import Connection, Pipe
from pathlib import Path
from types import FrameType

from bench._system.garbage_collection import collect_less_often, keep_freed_memory
from bench._system.process_signals import SHUTDOWN_SECONDS, TERMINATION_SECONDS
from bench.config.importing.scopes import list_plugin_folders, mark_plugin_folders
from bench.config.method_source import MethodSource
from bench.config.profile_sections import Settings
from bench.errors import InterruptHandler, PluginError, TransientStorageError, format_traceback, storage_errors
from bench.execution.child_output import ChildOutput
from bench.execution.cost import MemoryBaseline
from bench.execution.isolation import isolated_state
from bench.execution.methods import Attempt, AttemptFailed, Generation, LoadedMethod, release_free_memory
from bench.execution.thread_pools import PoolLimit
from bench.failures.causes import add_child_error, explain_exit, find_cause, has_broken_gpu_context
from bench.failures.policy import decide
from bench.store.records import Failure, Stage
from generators.api import Frames
from generators.supervision.process_tree import ProcessTree
from generators.supervision.redaction import Secrets, find_secrets
from metrics.runtime.standard_input import withhold_stdin

BOOTSTRAP = (
    "import sys; sys.path[:] = sys.argv[2:]; "
    "import signal; signal.signal(signal.SIGINT, lambda *_: None); "
    "from bench.execution.method_process import serve; serve(int(sys.argv[1]))"
)
"""The program of the new process. It ignores Ctrl-C from its first line, and the command then stops it.

`multiprocessing` would fix the start method of the method's own subprocesses, and would close its standard input.
"""

POLL_SECONDS = 0.5
"""The interval at which the worker checks that the process is alive. Its children may keep the connection open."""

GPU_DEVICE_FILES = ("/dev/nvidia", "/dev/kfd")
"""The files that a Linux process maps once it uses an NVIDIA or AMD GPU, through any framework."""


@dataclass(frozen=True)
class Setup:
    """The information that a process needs to load a method.

    Attributes:
        threads: The number of torch threads.
        plugin_folders: See `Placement`.
        device: The method's device, or else the run's.
    """

    name: str
    source: MethodSource
    settings: Settings
    weights_dir: str
    threads: int
    plugin_folders: tuple[str, ...] = ()
    secrets: Secrets = field(default_factory=dict, repr=False)
    pool_limit: PoolLimit = field(default_factory=PoolLimit)
    device: str = "cpu"


@dataclass(frozen=True)
class Reply:
    """The end of an attempt.

    Attributes:
        is_last: Whether the process exits, because it cannot generate any more.
    """

    result: Generation | AttemptFailed | TransientStorageError
    warnings: list[str]
    is_last: bool


class MethodProcess:
    """A `MethodRunner` that starts its process for the first attempt, and again after it has ended.

    Args:
        environment: The variables of the process.
        reads_input: Whether `input()` and `breakpoint()` in the method read this process's standard input.
    """

    def __init__(self, setup: Setup, environment: Mapping[str, str], *, reads_input: bool) -> None:
        self.warnings: list[str] = []
        self._setup = setup
        self._environment = environment
        self._reads_input = reads_input
        self._process: subprocess.Popen[bytes] | None = None

    def generate(self, attempt: Attempt, write: Callable[[Frames], None]) -> Generation:
        """Pass each new chunk of a video to `write`, or generate a first chunk. Raise AttemptFailed otherwise."""
        try:
            if self._process is not None:
                self._output.begin(attempt.log_path)
            process = self._process or self._start(attempt.log_path)
            self._send(attempt)
            while not isinstance(reply := self._receive(process, attempt), Reply):
                write(reply)
            self._tree.remember_descendants()  # The process may die while it is idle.
        except BaseException:  # The process is in the middle of a video.
            self.kill()
            raise
        self.warnings += reply.warnings
        if reply.is_last:
            self.unload()
        errors = self._output.finish()
        if isinstance(reply.result, AttemptFailed):
            raise AttemptFailed(add_child_error(reply.result.failure, errors))
        if isinstance(reply.result, Exception):
            raise reply.result
        return reply.result

    def measure_idle_bytes(self) -> float:
        """Return the resident memory of the process and its children, or infinity if one of them occupies a GPU."""
        import psutil

        if self._process is None:
            return 0
        total = 0.0
        with suppress(psutil.Error, OSError):
            child = psutil.Process(self._process.pid)
            for process in (child, *child.children(recursive=True)):
                total += float("inf") if _uses_gpu(process.pid) else process.memory_info().rss
        return total

    def unload(self) -> None:
        """Let the process exit, so that its `atexit` functions run. Kill it if that takes too long."""
        if self._process is None:
            return
        self._tree.remember_descendants()
        try:
            self._send(None)
            with suppress(subprocess.TimeoutExpired):
                self._process.wait(SHUTDOWN_SECONDS)
        finally:
            self.kill()

    def kill(self) -> None:
        """Kill the process and its descendants."""
        if self._process is None:
            return
        self._tree.end(TERMINATION_SECONDS)
        self._process.wait()
        self._connection.close()
        self._output.finish()
        self._process = None

    def _start(self, log_path: Path | None) -> subprocess.Popen[bytes]:
        self._connection, other_end = Pipe()
        plugin_folders = list_plugin_folders()
        search_path = [entry for entry in sys.path if isinstance(entry, str) and entry not in plugin_folders]
        stdin = get_input_descriptor() if self._reads_input else None
        self._tree = ProcessTree()
        self._output = ChildOutput(find_secrets(environment=self._environment) | self._setup.secrets)
        self._output.begin(log_path)
        with other_end, os.fdopen(self._output.descriptor, "wb") as output:
            self._process = subprocess.Popen(  # noqa: S603
                [sys.executable, "-c", BOOTSTRAP, str(other_end.fileno()), *search_path],
                stdin=subprocess.DEVNULL if stdin is None else stdin,
                stdout=output,
                stderr=output,
                env={**self._environment, **self._tree.variables, **self._setup.pool_limit.variables},
                pass_fds=[other_end.fileno()],
            )
        self._tree.adopt(self._process.pid)
        self._send(self._setup)
        return self._process

    def _send(self, message: object) -> None:
        with suppress(ConnectionError):  # `_receive` reports how the process died.
            self._connection.send(message)

    def _receive(self, process: subprocess.Popen[bytes], attempt: Attempt) -> Frames | Reply:
        with suppress(EOFError, OSError):
            while process.poll() is None:
                if self._connection.poll(POLL_SECONDS):
                    break
            if self._connection.poll():
                message: Frames | Reply = self._connection.recv()
                return message
        with suppress(subprocess.TimeoutExpired):
            process.wait(SHUTDOWN_SECONDS)
        cause, how = explain_exit(process.returncode, self._output.finish())
        stage: Stage = "first chunk" if attempt.start is None else "generating"
        reason = f"{self._setup.name} lost its process: {how}"
        raise AttemptFailed(Failure(stage, cause, reason))


def get_input_descriptor() -> int | None:
    """Return the file descriptor from which `sys.stdin` reads, or None if it has none, as in a notebook."""
    try:
        return sys.stdin.fileno()
    except AttributeError, OSError, ValueError:
        return None


def _uses_gpu(pid: int) -> bool:
    maps = Path(f"/proc/{pid}/maps")
    mapped = maps.read_text(errors="replace") if maps.exists() else ""
    return any(file in mapped for file in GPU_DEVICE_FILES)


# -- in the process ----------------------------------------------------------------------------------------------------


class _PassiveHandler(InterruptHandler):
    """Leaves Ctrl-C to the command. A KeyboardInterrupt in this process is therefore an error of the method."""

    def __call__(self, number: int, frame: FrameType | None) -> None:
        """Do nothing. Unlike an ignored signal, this is not inherited by the programs that the method starts."""


def serve(descriptor: int) -> None:
    """Load one method, and answer attempts until the worker sends None."""
    from tqdm import tqdm

    os.set_inheritable(descriptor, False)
    faulthandler.enable()  # A segmentation fault then prints where it happened.
    signal.signal(signal.SIGINT, _PassiveHandler())
    collect_less_often()
    keep_freed_memory()
    gc.freeze()  # Collections, including the one at exit, then visit only the objects of the method.
    tqdm.set_lock(threading.RLock())  # Its default lock is a system semaphore, which a killed process would leak.
    connection = Connection(descriptor)
    os.register_at_fork(after_in_child=connection.close)  # Otherwise the worker would block if this process died.
    with suppress(EOFError, ConnectionError):  # The worker has died.
        setup: Setup = connection.recv()
        sys.argv = [setup.source.location]
        folders = [folder for folder in setup.plugin_folders if folder not in sys.path]
        sys.path += folders
        mark_plugin_folders(folders)
        with setup.pool_limit.apply(), withhold_stdin(), isolated_state(0, setup.threads, [], setup.device):
            _answer_attempts(connection, setup)


def _answer_attempts(connection: Connection, setup: Setup) -> None:
    baseline = MemoryBaseline()
    attempt = connection.recv()
    try:
        with baseline.add_library_imports():
            cls = setup.source.import_class()
    except (PluginError, TransientStorageError) as error:
        if isinstance(error, TransientStorageError) and error.__cause__ is None:  # The code changed after planning.
            connection.send(Reply(error, [], is_last=True))
            return
        reason = str(error) if attempt.start else f"first chunk: {error}"
        failure = Failure("loading", find_cause(error.__cause__), reason, format_traceback(error))
        connection.send(Reply(AttemptFailed(failure), [], is_last=True))
        return
    method = LoadedMethod(setup.name, cls, setup.settings, setup.weights_dir, baseline.bytes)
    with method.activate():
        while attempt is not None:
            connection.send(_answer(method, attempt, connection.send))
            attempt = connection.recv()
    method.record_exit()


def _answer(method: LoadedMethod, attempt: Attempt, write: Callable[[Frames], None]) -> Reply:
    result: Generation | AttemptFailed | TransientStorageError
    try:
        with storage_errors():
            result = method.generate(attempt, write)
    except (AttemptFailed, TransientStorageError) as error:
        result = error
    warnings, method.warnings = method.warnings, []
    is_last = isinstance(result, TransientStorageError) or has_broken_gpu_context()
    if isinstance(result, AttemptFailed):
        is_last |= decide(result.failure.stage, result.failure.cause).process == "replaced"
    if not is_last:
        release_free_memory()  # The metrics need the GPU next.
    return Reply(result, warnings, is_last)
