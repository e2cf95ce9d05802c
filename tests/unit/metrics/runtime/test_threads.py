"""The limit on torch's threads."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
import torch

from metrics.runtime.threads import SingleThreadedPool, at_most_one_thread_per_core


@pytest.mark.parametrize(("threads", "expected"), [(1, 1), (8, 3)])
def test_threads_are_limited_to_the_cores_and_restored(monkeypatch, request, threads, expected):
    monkeypatch.setattr(os, "sched_getaffinity", lambda process: {0, 1, 2}, raising=False)
    original = torch.get_num_threads()
    request.addfinalizer(lambda: torch.set_num_threads(original))
    torch.set_num_threads(threads)
    with at_most_one_thread_per_core():
        assert torch.get_num_threads() == expected
    assert torch.get_num_threads() == threads


@pytest.fixture
def pool(monkeypatch):
    monkeypatch.setattr("metrics.runtime.threads.count_cores", lambda: 2)
    original = torch.get_num_threads()
    torch.set_num_threads(2)
    yield SingleThreadedPool()
    torch.set_num_threads(original)


def test_parallel_calls_have_one_thread_each_and_restore_the_default(pool):
    both_running = threading.Barrier(2, timeout=60)

    def count_threads(item):
        both_running.wait()
        return item, torch.get_num_threads()

    for _ in range(2):
        assert pool.map(count_threads, "abcd") == [("a", 1), ("b", 1), ("c", 1), ("d", 1)]
    with ThreadPoolExecutor(1) as executor:
        assert executor.submit(torch.get_num_threads).result() == torch.get_num_threads() == 2


def test_a_pool_reuses_its_threads_and_ends_them_when_it_is_freed(pool):
    own_pool = SingleThreadedPool()
    threads = {thread for _ in range(5) for thread in own_pool.map(lambda _: threading.current_thread(), range(3))}
    (helper,) = threads - {threading.current_thread()}
    del own_pool
    helper.join(timeout=60)
    assert not helper.is_alive()


def test_an_interruption_cancels_the_waiting_items(pool, monkeypatch):
    started = []
    may_finish = threading.Event()
    monkeypatch.setattr("metrics.runtime.threads.wait", lambda running: (may_finish.set(), wait(running)))

    def interrupt_first(item):
        started.append(item)
        if item == 0:
            raise KeyboardInterrupt
        may_finish.wait(timeout=60)

    with pytest.raises(KeyboardInterrupt):
        pool.map(interrupt_first, range(100))
    assert set(started) <= {0, 1}
    assert torch.get_num_threads() == 2
