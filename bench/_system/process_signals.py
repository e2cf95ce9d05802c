"""Report how a process ended, and keep Ctrl-C from processes that are starting."""

import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from bench._system.console import escape_text

SHUTDOWN_SECONDS = 10.0
"""The time that a process has to exit before it is killed."""

TERMINATION_SECONDS = 2.0
"""The time between SIGTERM and SIGKILL for what a child has started. Clients such as `docker run` forward SIGTERM."""

WATCHER = "import sys; sys.stdin.read(1) or print(sys.argv[1], file=sys.stderr)"
"""The program of a second process. If its input ends without a character, the first process has died."""


def describe_exit(exit_code: int | None) -> str:
    """Describe how a process ended. `multiprocessing` reports death by a signal as a negative exit code.

    Example:
        >>> describe_exit(-15)
        'killed by SIGTERM (signal 15)'
    """
    if exit_code is None or exit_code >= 0:
        return f"ended with exit code {exit_code}"
    name = signal.Signals(-exit_code).name
    hint = ", probably because memory ran out; free some RAM or use fewer --workers" if name == "SIGKILL" else ""
    return f"killed by {name} (signal {-exit_code}){hint}"


@contextmanager
def delay_ctrl_c() -> Iterator[None]:
    """Block SIGINT in this thread. A process that starts in the block inherits that, until it calls `ignore_ctrl_c`.

    Otherwise, Ctrl-C makes each worker that is still importing its modules print a traceback.
    """
    if not hasattr(signal, "pthread_sigmask"):  # Windows
        yield
        return
    previous = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous)


def ignore_ctrl_c() -> None:
    """Ignore SIGINT until a handler is installed, and discard one that `delay_ctrl_c` has kept back."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    if hasattr(signal, "pthread_sigmask"):
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})


@contextmanager
def announce_crash(message: str) -> Iterator[None]:
    """Have `message` printed to standard error if this process dies inside the block."""
    watcher = subprocess.Popen(  # noqa: S603
        [sys.executable, "-I", "-S", "-c", WATCHER, escape_text(message)],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        start_new_session=True,  # Ctrl-C must not reach it.
    )
    try:
        yield
    finally:
        watcher.communicate(b".")
