"""Runs measurements on all cores, and makes one table of their rows.

Example:
    >>> from functools import partial
    >>> measured("cuts", [partial(list, [{"video": 0, "found": 2}])], workers=1).found.tolist()
    [2]
"""

from __future__ import annotations

import multiprocessing
import operator
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from typing import TypeVar

import pandas as pd

from bench._system.console import track_progress
from bench._system.resources import count_usable_cores

Rows = list[dict[str, object]]
"""Rows of a table, each by the names of its columns."""

Result = TypeVar("Result")


def collect_rows(title: str, tasks: Sequence[Callable[[], Rows]], workers: int = 0) -> pd.DataFrame:
    """Returns the rows of all tasks, in order, behind a progress bar with a title; see `run_in_parallel`."""
    done = track_progress(run_in_parallel(tasks, workers), title, len(tasks))
    return pd.DataFrame([row for rows in done for row in rows])


def run_in_parallel(tasks: Sequence[Callable[[], Result]], workers: int = 0) -> Iterator[Result]:
    """Yields the result of every task, in order.

    Args:
        tasks: partial functions of modules, so that other processes find them; results depend on nothing else.
        workers: processes, each with one thread of arithmetic; 0 for one per core, 1 for this process alone.
    """
    workers = workers or count_usable_cores()
    if workers == 1:
        yield from map(operator.call, tasks)
        return
    spawn = multiprocessing.get_context("spawn")  # torch does not survive a fork
    with ProcessPoolExecutor(workers, mp_context=spawn, initializer=_use_one_thread) as pool:
        yield from pool.map(operator.call, tasks)


def _use_one_thread() -> None:
    import cv2
    import torch

    torch.set_num_threads(1)
    cv2.setNumThreads(1)
