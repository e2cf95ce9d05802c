"""The limit on torch's threads."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import torch

from metrics.runtime.threads import at_most_one_thread_per_core, map_single_threaded


@pytest.mark.parametrize(("threads", "expected"), [(1, 1), (8, 3)])
def test_threads_are_limited_to_the_cores_and_restored(monkeypatch, request, threads, expected):
    monkeypatch.setattr(os, "sched_getaffinity", lambda process: {0, 1, 2}, raising=False)
    original = torch.get_num_threads()
    request.addfinalizer(lambda: torch.set_num_threads(original))
    torch.set_num_threads(threads)
    with at_most_one_thread_per_core():
        assert torch.get_num_threads() == expected
    assert torch.get_num_threads() == threads


def test_parallel_calls_have_one_thread_each_and_restore_the_default(monkeypatch, request):
    monkeypatch.setattr("metrics.runtime.threads.count_cores", lambda: 2)
    original = torch.get_num_threads()
    request.addfinalizer(lambda: torch.set_num_threads(original))
    torch.set_num_threads(2)
    both_running = threading.Barrier(2, timeout=60)

    def count_threads(item):
        both_running.wait()
        return item, torch.get_num_threads()

    assert map_single_threaded(count_threads, "ab") == [("a", 1), ("b", 1)]
    with ThreadPoolExecutor(1) as executor:
        assert executor.submit(torch.get_num_threads).result() == torch.get_num_threads() == 2
