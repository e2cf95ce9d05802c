"""Let several threads call the Python API, although a call changes the state of the whole process."""

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import wraps

_READING_LOCKS: dict[int, threading.RLock] = {}
"""A lock per process ID. A forked child must not wait for a thread of its parent."""


@contextmanager
def take_turns() -> Iterator[None]:
    """Let only one thread read results at a time.

    msgspec crashes the process if two threads decode a dataclass for the first time. Importing a plugin also changes
    `sys.path` and the environment for a while.
    """
    with _READING_LOCKS.setdefault(os.getpid(), threading.RLock()):
        yield


def share_between_threads(function: Callable[[], Iterator[None]]) -> Callable[[], Iterator[None]]:
    """Make a change when the first thread enters its block, and undo it when the last thread leaves.

    Otherwise, a thread would save another thread's temporary state, and restore it for good. Apply this decorator below
    `contextmanager`.
    """
    lock = threading.RLock()
    change = ExitStack()
    num_blocks = 0

    @wraps(function)
    def shared() -> Iterator[None]:
        nonlocal num_blocks
        with lock:
            if num_blocks == 0:
                change.enter_context(contextmanager(function)())
            num_blocks += 1
        try:
            yield
        finally:
            with lock:
                num_blocks -= 1
                if num_blocks == 0:
                    change.close()

    return shared
