"""Limit torch's threads to the cores of this process, or spend them on independent calls.

Profiles fix the number of threads, so that the published metrics round alike everywhere. With more threads than cores,
however, the threads wait for each other: SigLIP takes 1.7 times as long with eight threads on two cores.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import TypeVar

Item = TypeVar("Item")
Result = TypeVar("Result")

MAX_PARALLEL_CALLS = 8
"""The most calls that `map_single_threaded` runs at once. Each needs its own memory."""


def count_cores() -> int:
    """Return the number of cores that this process may run on."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


@contextmanager
def at_most_one_thread_per_core() -> Iterator[None]:
    """Lower torch's number of threads to the number of cores inside the block. The number is never raised."""
    import torch

    threads = torch.get_num_threads()
    torch.set_num_threads(min(threads, count_cores()))
    try:
        yield
    finally:
        torch.set_num_threads(threads)


def count_parallel_calls() -> int:
    """Return how many calls `map_single_threaded` runs at once: one for each of torch's threads that has a core."""
    import torch

    return min(torch.get_num_threads(), count_cores(), MAX_PARALLEL_CALLS)


def map_single_threaded(function: Callable[[Item], Result], items: Sequence[Item]) -> list[Result]:
    """Apply a function to all items in parallel, with torch limited to one thread in each call.

    torch's own threads split single operations, which changes their rounding. These results are the same for any
    number of threads. Settings that torch keeps per thread, such as its inference mode, belong inside the function.
    """
    import torch

    threads = torch.get_num_threads()
    if threads == 1 or not items:
        return [function(item) for item in items]

    def limit_to_one_thread() -> None:
        torch.get_num_threads()  # A thread's first call applies the global default, and would undo the limit later.
        torch.set_num_threads(1)

    try:
        with ThreadPoolExecutor(count_parallel_calls(), initializer=limit_to_one_thread) as executor:
            return list(executor.map(function, items))
    finally:
        torch.set_num_threads(threads)  # The limit has also changed the default for new threads.
