"""Run measurements in parallel and collect their rows in a DataFrame.

Example:
    >>> from functools import partial
    >>> collect_rows("cuts", [partial(list, [{"video": 0, "found": 2}])], workers=1).found.tolist()
    [2]
"""

import multiprocessing
import operator
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor

import cv2
import pandas as pd
import torch

from bench._system.console import track_progress
from bench._system.resources import count_usable_cores

Rows = list[dict[str, object]]
"""Table rows, each a mapping from column name to value."""


def collect_rows(title: str, tasks: Sequence[Callable[[], Rows]], workers: int = 0) -> pd.DataFrame:
    """Run the tasks with `run_in_parallel`, show a progress bar, and return their rows in order."""
    results = track_progress(run_in_parallel(tasks, workers), title, len(tasks))
    return pd.DataFrame([row for rows in results for row in rows])


def run_in_parallel[Result](tasks: Sequence[Callable[[], Result]], workers: int = 0) -> Iterator[Result]:
    """Yield the result of each task, in order.

    Args:
        tasks: Picklable callables that do not depend on process state.
        workers: The number of single-threaded processes. 0 means one per core, and 1 runs the tasks in this process.
    """
    workers = workers or count_usable_cores()
    if workers == 1:
        yield from map(operator.call, tasks)
        return
    spawn = multiprocessing.get_context("spawn")  # torch is not fork-safe.
    with ProcessPoolExecutor(workers, mp_context=spawn, initializer=_use_one_thread) as pool:
        yield from pool.map(operator.call, tasks)


def _use_one_thread() -> None:
    torch.set_num_threads(1)
    cv2.setNumThreads(1)
