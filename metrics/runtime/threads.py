"""Limit torch's threads to the cores of this process.

Profiles fix the number of threads, so that the published metrics round alike everywhere. With more threads than cores,
however, the threads wait for each other: SigLIP takes 1.7 times as long with eight threads on two cores.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager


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
