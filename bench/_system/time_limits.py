"""Enforce `run.timeout` on a future, or on a block in this process. The time of a suspension does not count."""

import math
import signal
import threading
from collections.abc import Iterator
from concurrent.futures import Future, wait
from contextlib import contextmanager
from types import FrameType
from typing import Any

from bench.errors import InterruptHandler
from generators.supervision.deadline import Deadline

REPEAT_ALARM_SECONDS = 15.0
"""The interval at which a plugin that catches the interruption is interrupted again."""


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
