"""Fit local workers into the system's limits on threads and open files.

The cheaper remedies come first: smaller thread pools, and a higher soft limit on open files. Only then are fewer
workers started.

The workers that start divide `THREADS_PER_LIBRARY` among themselves, so 128 workers fit into a limit of 4,096 threads.
With VBench-Long's encoders, only 35 fit. The threads of external programs and of Ray's workers are not limited.
"""

import errno
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from bench._system.console import count_noun, log_message
from bench._system.resources import (
    Limit,
    count_usable_cores,
    count_visible_cores,
    find_thread_limit,
    reserve_open_files,
)
from bench.config.settings import reencodes_clips
from bench.errors import FEWER_WORKERS_HINT, THREAD_LIMIT, TransientStorageError, is_refused_thread
from bench.execution.thread_pools import POOLS, read_user_size
from bench.planning.grid import Grid

THREADS_PER_LIBRARY = 256
"""The total size of one library's pools in all workers. Up to 16 workers on 16 cores keep the libraries' defaults."""

MAX_RESERVED_SHARES = 8
"""`--workers N` limits the pools even if fewer workers start, but leaves each an eighth of the total size."""

THREADS_PER_WORKER = 16
"""A worker's threads outside the libraries' pools, including its watchdog and the threads that serve it here."""

THREADS_PER_METHOD_PROCESS = 6
"""The same for the process of a user's method."""

REENCODING_THREADS = 100
"""The threads of VBench-Long's three encoders at 1080p. Their number is fixed, because it affects the scores."""

FILES_PER_WORKER = 11
"""The pipes and the log that this process keeps open for each worker."""

SPARE_FILES = 8
"""The files that this process opens briefly, for example to start a worker."""


class Capacity(NamedTuple):
    """The workers that the limits allow.

    Attributes:
        pool_size: Their `PoolLimit.size`.
        max_pool_size: The largest size that fits. A worker that only scores may use it for its share of the cores.
    """

    workers: int
    pool_size: int
    max_pool_size: int


def fit_into_limits(grid: Grid, workers: int) -> Capacity:
    """Make room for the workers that have a task and fit into the memory. Log a note if a limit allows only fewer."""
    if file_limit := reserve_open_files(SPARE_FILES + workers * FILES_PER_WORKER):
        workers = _reduce_workers(workers, (file_limit.free - SPARE_FILES) // FILES_PER_WORKER, file_limit)
    cores = count_visible_cores()
    total_size = max(THREADS_PER_LIBRARY, cores)
    max_pool_size = total_size
    if thread_limit := find_thread_limit():
        workers = _reduce_workers(workers, thread_limit.free // _estimate_threads(grid, pool_size=1), thread_limit)
        while max_pool_size > 1 and workers * _estimate_threads(grid, max_pool_size) > thread_limit.free:
            max_pool_size -= 1
    num_shares = max(workers, min(grid.profile.run.workers, MAX_RESERVED_SHARES))
    pool_size = min(max(1, total_size // num_shares), max_pool_size)
    if pool_size >= cores:  # The libraries' defaults fit.
        return Capacity(workers, 0, max_pool_size)
    return Capacity(workers, min(pool_size, count_usable_cores()), max_pool_size)


def _estimate_threads(grid: Grid, pool_size: int) -> int:
    """Return the threads of a worker that uses every pool. A pool's size includes the thread that calls it."""
    sizes = [read_user_size(variables) or pool_size for variables in POOLS]
    pool_threads = sum(min(size, count_visible_cores()) - 1 for size in sizes)
    if grid.generates_videos:  # A worker that only scores gets no more torch threads than its share of the cores.
        pool_threads += grid.profile.run.threads - 1
    threads = THREADS_PER_WORKER + pool_threads
    if grid.placement.own_process:
        threads += THREADS_PER_METHOD_PROCESS + pool_threads
    if any(map(reencodes_clips, grid.metrics.values())):
        threads += REENCODING_THREADS
    return threads


def _reduce_workers(wanted: int, fitting: int, limit: Limit) -> int:
    """Return the number of workers that a limit allows. One worker is always tried, because its needs are estimated."""
    workers = max(1, min(wanted, fitting))
    if workers < wanted:
        log_message(
            f"note: using {count_noun(workers, 'worker')} instead of {wanted}, because of {limit.description}. "
            f"For more workers, raise that limit. To avoid this note, pass --workers {workers}"
        )
    return workers


@contextmanager
def explain_reached_limits() -> Iterator[None]:
    """Name the limit if this process runs out of threads or files, for example because other jobs have taken them."""
    try:
        yield
    except (OSError, RuntimeError) as error:
        is_refused_process = isinstance(error, BlockingIOError) and error.filename is None
        if is_refused_process or is_refused_thread(error):
            limit = THREAD_LIMIT
        elif isinstance(error, OSError) and error.errno == errno.EMFILE:
            limit = "the limit on open files (`ulimit -n`)"
        else:
            raise
        raise TransientStorageError(f"{limit} was reached. {FEWER_WORKERS_HINT}. Finished videos are kept.") from error
