"""Limit torch's threads to the cores of this process, or spend them on independent calls.

Profiles fix the number of threads, so that the published metrics round alike everywhere. With more threads than cores,
however, the threads wait for each other: SigLIP takes 1.7 times as long with eight threads on two cores.
"""

import os
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager

MAX_PARALLEL_CALLS = 8
"""The most calls that a `SingleThreadedPool` runs at once. Each needs its own memory."""


def count_cores() -> int:
    """Return the number of cores that this process may run on."""
    return os.process_cpu_count() or 1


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


class SingleThreadedPool:
    """Applies a function to items in parallel, with torch limited to one thread in each call.

    torch's own threads split single operations, which changes their rounding. These results are the same for any
    number of threads.

    The allocator keeps freed memory for each thread separately. To reuse that memory, the calling thread takes its
    share of the items, and the other threads live as long as the pool.

    Attributes:
        size: The number of calls that run at once: one for each of torch's threads that has a core.
    """

    def __init__(self) -> None:
        import torch

        self.size = min(torch.get_num_threads(), count_cores(), MAX_PARALLEL_CALLS)
        self._executor = ThreadPoolExecutor(max(self.size - 1, 1))  # It starts no thread until it gets a task.

    def map[Item, Result](self, function: Callable[[Item], Result], items: Sequence[Item]) -> list[Result]:
        """Return the results in order. Settings that torch keeps per thread belong inside the function."""
        import torch

        def call(item: Item) -> Result:
            if torch.get_num_threads() > 1:  # A thread's first query applies the global default, so it must come first.
                torch.set_num_threads(1)
            return function(item)

        threads = torch.get_num_threads()
        futures = {index: self._executor.submit(call, item) for index, item in enumerate(items) if index % self.size}
        try:
            results = {index: call(item) for index, item in enumerate(items) if index not in futures}
            results |= {index: future.result() for index, future in futures.items()}
            return [results[index] for index in range(len(items))]
        finally:
            wait([future for future in futures.values() if not future.cancel()])
            if threads > 1:
                torch.set_num_threads(threads)  # The limit has also changed the default for new threads.
