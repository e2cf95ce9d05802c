"""Measures how long methods load weights that they keep, for the harness that runs them.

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
    """Counts the time of a block, or as a decorator that of a function, as loading weights.

    What is loaded within counts once. Where nobody measures, nothing happens.
    """
    listener, began = _listener.get(), time.perf_counter()
    outer = _listener.set(None)
    try:
        yield
    finally:
        _listener.reset(outer)
        if listener is not None:
            listener.append(time.perf_counter() - began)


@contextmanager
def timed_imports() -> Iterator[None]:
    """Counts a block of imports as loading, if it is their first time: those of networks take seconds."""
    listener, began, known = _listener.get(), time.perf_counter(), len(sys.modules)
    yield
    if listener is not None and len(sys.modules) > known:
        listener.append(time.perf_counter() - began)


@contextmanager
def load_times(seconds: list[float]) -> Iterator[None]:
    """Returns a context in which a list takes the seconds of every `loading_weights`."""
    outer = _listener.set(seconds)
    try:
        yield
    finally:
        _listener.reset(outer)
