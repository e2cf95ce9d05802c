"""Name the videos in progress, warn about those that are overdue, and enforce `run.timeout`."""

from __future__ import annotations

import math
import signal
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from contextlib import contextmanager
from types import FrameType
from typing import Any

from bench.errors import InterruptHandler
from bench.planning.task import Task
from generators.supervision.deadline import Deadline

OVERDUE_FACTOR = 3
"""A task is overdue once it takes this many times as long as expected."""

MIN_OVERDUE_SECONDS = 30.0

UNKNOWN_SECONDS = 600.0
"""The time after which a task is mentioned if nothing says how long it should take."""

REPEAT_ALARM_SECONDS = 15.0
"""The interval at which a plugin that catches the interruption is interrupted again."""


class RunningTasks:
    """Watches the tasks that workers are running.

    Args:
        expected_seconds: The time of one video by model, as far as it is known. Finished tasks update it.
        log: Prints a line. It is also called from other threads, because a serial worker blocks the main one.
    """

    def __init__(self, expected_seconds: dict[str, float], log: Callable[[str], None]) -> None:
        self._expected_seconds = expected_seconds
        self._log = log
        self._stop_events: dict[str, threading.Event] = {}

    def start(self, task: Task) -> None:
        """Announce a task, and begin to watch it."""
        self._log(f"[started] {task.label}")
        stopped = self._stop_events[task.label] = threading.Event()
        threading.Thread(target=self._warn_until, args=(task, stopped), daemon=True).start()

    def stop(self, task: Task, seconds: float = 0.0) -> None:
        """Stop watching a task. `seconds` is its time if it has succeeded."""
        if stopped := self._stop_events.pop(task.label, None):
            stopped.set()
        if task.generator:
            self._expected_seconds[task.generator] = max(seconds, self._expected_seconds.get(task.generator, 0.0))

    def stop_all(self) -> None:
        """Name the tasks that an interruption has left unfinished."""
        while self._stop_events:
            label, stopped = self._stop_events.popitem()
            stopped.set()
            self._log(f"[interrupted] {label}")

    def _warn_until(self, task: Task, stopped: threading.Event) -> None:
        """Warn when a task is overdue, and again whenever its time has doubled."""
        start_time = time.monotonic()
        expected = self._expected_seconds.get(task.generator, 0.0)
        seconds = max(MIN_OVERDUE_SECONDS, OVERDUE_FACTOR * expected) if expected else UNKNOWN_SECONDS
        while not stopped.wait(start_time + seconds - time.monotonic()):
            running = f"{task.label} has been running for {_format_time(seconds)}"
            if expected:
                advice = "To go on after a video that hangs, use --set run.timeout=SECONDS"
                self._log(f"warning: {running}, and is overdue: {_format_time(expected)} were expected. {advice}")
            else:
                self._log(f"note: {running}")
            seconds *= 2


def _format_time(seconds: float) -> str:
    return f"{seconds / 60:.0f} min" if seconds >= 120 else f"{seconds:.0f} s"


def format_longer_limit(seconds: float) -> str:
    """Return the option that raises `run.timeout` from this value.

    Example:
        >>> format_longer_limit(600.0)
        '--set run.timeout=1200'
    """
    return f"--set run.timeout={math.ceil(2 * seconds)}"


def wait_within_limit(future: Future[Any], seconds: float) -> bool:
    """Wait for a future, and return False if it takes more than `seconds`. 0 means no limit."""
    deadline = Deadline(seconds or math.inf)
    while not future.done() and not deadline.has_expired():
        wait([future], deadline.poll_seconds())
    return future.done()


class TimeLimitExceeded(Exception):
    """A block of `time_limit` was interrupted."""


@contextmanager
def time_limit(seconds: float) -> Iterator[None]:
    """Interrupt the block as Ctrl-C does once it has taken `seconds`, and raise TimeLimitExceeded. 0 means no limit.

    This needs the main thread of a POSIX system, and cannot interrupt C code. A worker process is killed instead.
    """
    if not seconds or not hasattr(signal, "SIGALRM") or threading.current_thread() is not threading.main_thread():
        yield
        return
    has_expired = False

    def interrupt(number: int, frame: FrameType | None) -> None:
        nonlocal has_expired
        has_expired = True
        if isinstance(handler := signal.getsignal(signal.SIGINT), InterruptHandler):
            handler.seen = True  # Otherwise the exception would count as the plugin's own.
        raise KeyboardInterrupt

    block = Future[None]()
    alarm = threading.Thread(target=_alarm_until, args=(block, seconds), daemon=True)
    previous_handler = signal.signal(signal.SIGALRM, interrupt)
    try:
        try:
            alarm.start()
            yield
        finally:
            block.set_result(None)
            alarm.join()
    except KeyboardInterrupt:
        if has_expired:
            raise TimeLimitExceeded from None
        raise
    finally:
        signal.signal(signal.SIGALRM, previous_handler)


def _alarm_until(block: Future[None], seconds: float) -> None:
    """Send SIGALRM to the main thread once a block has taken `seconds`, and then repeatedly until it ends."""
    main_thread = threading.main_thread().ident
    assert main_thread is not None
    while not wait_within_limit(block, seconds):
        signal.pthread_kill(main_thread, signal.SIGALRM)
        seconds = REPEAT_ALARM_SECONDS
