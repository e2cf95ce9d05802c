"""Puts off Python's search for unused objects where a command makes many that it keeps."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def gc_disabled() -> Iterator[None]:
    """Keeps the search from running in a block, or in a function that this decorates.

    While thousands of records are read, it would look at all earlier ones again and again: a third of the time.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
