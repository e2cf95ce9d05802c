"""Spend less time on freeing memory: collect garbage less often, and reuse freed blocks."""

import atexit
import ctypes
import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager

NEW_OBJECTS_PER_COLLECTION = 50_000
"""Python's default is 700, at which collections take a quarter of the time of importing pandas or PyTorch."""

REUSED_BYTES = 2**30
"""Size up to which freed memory stays with the process."""

OLD_GLIBC_MMAP_LIMIT = 2**25
"""The largest mapping threshold that glibc 2.34 and older accept."""

M_TRIM_THRESHOLD, M_MMAP_THRESHOLD = -1, -3
"""Parameters of `mallopt`, as in malloc.h."""


def collect_less_often() -> None:
    """Raise the collector's threshold. Only the benchmark's own processes call this, never its Python interface."""
    gc.set_threshold(NEW_OBJECTS_PER_COLLECTION)


@contextmanager
def creating_long_lived_objects() -> Iterator[None]:
    """Keep the collector from scanning the objects that are created inside the block, such as imported modules.

    Like `collect_less_often`, this is only for the benchmark's own processes. Do not use it after a user's code has
    run: it reorders the collector's objects, so that a file that is left open may be closed before it is flushed.
    """
    with gc_disabled():
        yield
        gc.freeze()
        gc.unfreeze()  # Together, these calls move all objects to the oldest generation without a scan.


def skip_final_collection() -> None:
    """Leave reference cycles to the operating system at exit. Freeing those of pandas and PyTorch takes over a second.

    Do not call this after a user's code has run. It may rely on that collection to flush a file that it left open.
    """
    atexit.register(_freeze_objects)


def _freeze_objects() -> None:
    if "triton" not in sys.modules:  # Its bindings would print dozens of lines about the objects that they "leaked".
        gc.freeze()


def keep_freed_memory() -> None:
    """Make glibc keep freed memory for the next array, instead of returning it to the kernel, which has to clear it.

    Like `collect_less_often`, this is only for the benchmark's own processes.
    """
    if sys.platform == "linux" and hasattr(library := ctypes.CDLL(None), "mallopt"):
        _raise_malloc_thresholds(library)


def _raise_malloc_thresholds(library: ctypes.CDLL) -> None:
    # Setting the trim threshold alone would freeze the mapping threshold at 128 KiB, which is worse than the default.
    for threshold in (REUSED_BYTES, OLD_GLIBC_MMAP_LIMIT):
        if library.mallopt(M_MMAP_THRESHOLD, threshold):
            library.mallopt(M_TRIM_THRESHOLD, REUSED_BYTES)
            return


@contextmanager
def gc_disabled() -> Iterator[None]:
    """Disable the cyclic garbage collector inside a `with` block or a decorated function.

    While thousands of records are loaded, the collector rescans the earlier ones, which takes a third of the time.
    """
    was_enabled = gc.isenabled()
    if was_enabled:  # Otherwise, another thread may be about to enable it for good.
        gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
