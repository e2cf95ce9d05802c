"""Measure the time that methods spend loading weights, so that it can be reported separately from generation.

Example:
    >>> seconds: list[float] = []
    >>> with load_times(seconds), loading_weights():
    ...     time.sleep(0.01)
    >>> [took >= 0.01 for took in seconds]
    [True]
"""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

__all__ = ["load_times", "loading_weights", "timed_imports"]

_listener: ContextVar[list[float] | None] = ContextVar("_listener", default=None)


@contextmanager
def loading_weights() -> Iterator[None]:
    """Count the duration of a block, or of a decorated function, as loading time.

    Nested uses are counted once. Outside `load_times`, this has no effect.
    """
    listener = _listener.get()
    start = time.perf_counter()
    token = _listener.set(None)
    try:
        yield
    finally:
        _listener.reset(token)
        if listener is not None:
            listener.append(time.perf_counter() - start)


@contextmanager
def timed_imports() -> Iterator[None]:
    """Count a block of imports as loading time if it imports anything new. Model libraries take seconds to import."""
    listener = _listener.get()
    start = time.perf_counter()
    num_modules = len(sys.modules)
    yield
    if listener is not None and len(sys.modules) > num_modules:
        listener.append(time.perf_counter() - start)


@contextmanager
def load_times(seconds: list[float]) -> Iterator[None]:
    """Append the duration of every `loading_weights` and `timed_imports` block inside this context to `seconds`."""
    token = _listener.set(seconds)
    try:
        yield
    finally:
        _listener.reset(token)
