"""Measure the time that methods spend loading weights, so that it can be reported separately from generation.

Example:
    >>> seconds: list[float] = []
    >>> with load_times(seconds), loading_weights():
    ...     time.sleep(0.01)
    >>> [took >= 0.01 for took in seconds]
    [True]
"""

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_listener: ContextVar[list[float] | None] = ContextVar("_listener", default=None)
_untimed_seconds: ContextVar[float] = ContextVar("_untimed_seconds", default=0.0)


def get_untimed_seconds() -> float:
    """Return the total duration of all `untimed` blocks so far."""
    return _untimed_seconds.get()


@contextmanager
def untimed() -> Iterator[None]:
    """Exclude a block from any loading time that is being measured."""
    start = _read_clock()
    try:
        yield
    finally:
        seconds = _read_clock() - start
        _untimed_seconds.set(get_untimed_seconds() + seconds)


def _read_clock() -> float:
    return time.perf_counter() - get_untimed_seconds()


@contextmanager
def loading_weights() -> Iterator[None]:
    """Count the duration of a block, or of a decorated function, as loading time.

    Nested uses are counted once. Outside `load_times`, this has no effect.
    """
    listener = _listener.get()
    start = _read_clock()
    token = _listener.set(None)
    try:
        yield
    finally:
        _listener.reset(token)
        if listener is not None:
            listener.append(_read_clock() - start)


@contextmanager
def timed_imports() -> Iterator[None]:
    """Count a block of imports as loading time if it imports anything new.

    The benchmark excludes the libraries that all methods share, such as torch, because only the first imports them.
    """
    listener = _listener.get()
    start = _read_clock()
    num_modules = len(sys.modules)
    yield
    if listener is not None and len(sys.modules) > num_modules:
        listener.append(_read_clock() - start)


@contextmanager
def load_times(seconds: list[float]) -> Iterator[None]:
    """Append the duration of every `loading_weights` and `timed_imports` block inside this context to `seconds`."""
    token = _listener.set(seconds)
    try:
        yield
    finally:
        _listener.reset(token)
