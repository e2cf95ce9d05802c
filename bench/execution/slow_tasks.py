"""Name the videos in progress, and warn about those that are overdue."""

import threading
import time
from collections.abc import Callable

from bench.planning.task import Task

OVERDUE_FACTOR = 3
"""A task is overdue once it takes this many times as long as expected."""

MIN_OVERDUE_SECONDS = 30.0

UNKNOWN_SECONDS = 600.0
"""The time after which a task is mentioned if nothing says how long it should take."""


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
