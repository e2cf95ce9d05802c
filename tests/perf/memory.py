"""Measure memory in a process whose heap no earlier test has used."""

import ctypes
import gc
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import psutil
import pytest


class HeapStatistics(ctypes.Structure):
    """glibc's `struct mallinfo2`."""

    _fields_ = tuple(
        (name, ctypes.c_size_t)
        for name in (
            "arena",
            "ordblks",
            "smblks",
            "hblks",
            "hblkhd",
            "usmblks",
            "fsmblks",
            "uordblks",
            "fordblks",
            "keepcost",
        )
    )


needs_heap_statistics = pytest.mark.skipif(not hasattr(ctypes.CDLL(None), "mallinfo2"), reason="needs glibc 2.33")


def measure_allocated():
    """Return the MiB that have been allocated with `malloc` and not freed. This does not depend on the load."""
    gc.collect()
    mallinfo2 = ctypes.CDLL(None).mallinfo2
    mallinfo2.restype = HeapStatistics
    heap = mallinfo2()
    return (heap.uordblks + heap.hblkhd) / 2**20


def measure_resident():
    """Return the resident MiB. They include the heap's free blocks, which vary by 50 MiB between identical runs."""
    gc.collect()
    return psutil.Process().memory_info().rss / 2**20


def run_in_fresh_process(function, *arguments):
    """Return the result of a module-level function. A heap with free memory would hide any growth."""
    with ProcessPoolExecutor(1, get_context("spawn")) as pool:
        return pool.submit(function, *arguments).result()
