"""The limit on torch's threads."""

import os

import pytest
import torch

from metrics.runtime.threads import at_most_one_thread_per_core


@pytest.mark.parametrize(("threads", "expected"), [(1, 1), (8, 3)])
def test_threads_are_limited_to_the_cores_and_restored(monkeypatch, request, threads, expected):
    monkeypatch.setattr(os, "sched_getaffinity", lambda process: {0, 1, 2}, raising=False)
    original = torch.get_num_threads()
    request.addfinalizer(lambda: torch.set_num_threads(original))
    torch.set_num_threads(threads)
    with at_most_one_thread_per_core():
        assert torch.get_num_threads() == expected
    assert torch.get_num_threads() == threads
