"""Start commands, workers and the processes of methods by forking, which takes milliseconds instead of seconds.

They remain real processes that real signals kill. The calling process must have no threads and no torch.
"""

import gc
import importlib
import io
import os
import signal
import subprocess
import sys
import traceback
from contextlib import contextmanager, redirect_stdout, suppress
from functools import cache
from multiprocessing.context import ForkContext, ForkProcess
from pathlib import Path
from types import SimpleNamespace

from bench._system.console import muted_messages
from bench.cli import main
from bench.config.provenance import collect_provenance
from bench.execution import method_process
from bench.execution.executors import processes
from bench.failures.causes import find_cause
from tests.support.fork_server import Child

PRELOADED = (
    *(
        "av",
        "cv2",
        "psutil",
        "PIL.Image",
        "PIL.ImageOps",
        "PIL.ImageSequence",
        "numpy.random",
        "numpy.ma",
        "numpy.fft",
        "bench.execution.run",
        "bench.cli.run_progress",
        "bench.api",
        "bench.reporting.terminal.score_summary",
    ),
    *("metrics.decoding.color", "metrics.decoding.containers", "metrics.decoding.orientation"),
    *("multiprocessing.popen_fork", "multiprocessing.synchronize"),
)

CACHED = (
    "bench.config.discovery.list_user_modules",
    *("bench.identity.plugin_files.list_strings", "bench.identity.plugin_files.list_imports"),
)
"""Functions that read the installation or the plugins' source, which no schedule changes."""


def warm_up(dry_run_words):
    """Do once what every forked process would repeat: imports, and searches of the installed packages."""
    os.fsync = lambda descriptor: None
    for name in PRELOADED:
        importlib.import_module(name)
    for path in CACHED:
        module_name, _, name = path.rpartition(".")
        module = importlib.import_module(module_name)
        setattr(module, name, cache(getattr(module, name)))
    collect_provenance()
    find_cause(ValueError())
    with redirect_stdout(io.StringIO()), muted_messages():
        main(dry_run_words)
    gc.freeze()


class Forked(Child):
    """Calls a function in a child process."""

    def __init__(self, function):
        super().__init__(os.fork())
        if self.pid == 0:
            code = 1
            try:
                gc.freeze()
                function()
                code = 0
            except SystemExit as ended:
                code = ended.code
            except BaseException:  # noqa: BLE001 - as at the end of a program
                traceback.print_exc()
            finally:
                os._exit(code)


@contextmanager
def deferred_signals():
    """Handle signals only after the block. Python would swallow their exceptions in its hooks for forking."""
    received = []
    handlers = {}
    for number in (signal.SIGINT, signal.SIGTERM):
        handlers[number] = signal.signal(number, lambda number, frame: received.append(number))
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for number in received:
            signal.raise_signal(number)


class ForkedWorker(ForkProcess):
    def start(self):
        with deferred_signals():
            super().start()


class TrackingForkContext(ForkContext):
    def Process(self, *arguments, **options):
        self.latest = ForkedWorker(*arguments, **options)
        return self.latest


def fork_method(argv, *, pass_fds, stderr, **_):
    def serve():
        os.dup2(stderr.fileno(), 1)
        os.dup2(stderr.fileno(), 2)
        for descriptor in map(int, os.listdir("/proc/self/fd")):  # noqa: PTH208
            if descriptor > 2 and descriptor not in pass_fds:  # The worker's locks must end with the worker.
                with suppress(OSError):
                    os.close(descriptor)
        method_process.serve(pass_fds[0])

    with deferred_signals():
        return Forked(serve)


def fork_command(words, log: Path):
    """Start a command in a process group of its own."""

    def run():
        os.setpgid(0, 0)
        with log.open("w") as output:
            os.dup2(output.fileno(), 1)
            os.dup2(output.fileno(), 2)
        sys.stdout.reconfigure(line_buffering=True)
        os.register_at_fork(after_in_child=lambda: signal.signal(signal.SIGTERM, signal.SIG_DFL))  # as after `exec`
        processes.TrackingSpawnContext = TrackingForkContext
        method_process.subprocess = SimpleNamespace(**{**vars(subprocess), "Popen": fork_method})
        sys.modules["bench.reporting.first_pass"] = SimpleNamespace(log_first_pass=lambda *_: None)  # It draws.
        Path("command").symlink_to(str(os.getpid()))
        main(words)

    return Forked(run)
