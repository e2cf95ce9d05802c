"""Workers fit into the limits on threads and open files. tests/platforms/test_large_node.py counts real threads."""

import errno
import resource
from dataclasses import replace
from itertools import chain

import psutil
import pytest

from bench._system.resources import Limit
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import MethodFailure, TransientStorageError, wrap_errors
from bench.execution import thread_pools
from bench.execution.executors import system_limits
from bench.execution.executors.system_limits import explain_reached_limits, fit_into_limits
from bench.planning.grid import plan


@pytest.fixture(scope="module")
def grid():
    return plan(find_plugins(), load_profile("mini"), methods="still", prompts="1")


@pytest.fixture
def machine(monkeypatch):
    """Return a function that imitates a machine on which the command has ten open files."""
    for name in chain(*thread_pools.POOLS):
        monkeypatch.delenv(name, raising=False)

    def imitate(cores=128, threads=None, files=(10**6, 10**6)):
        limits = {resource.RLIMIT_NOFILE: files}
        for module in (system_limits, thread_pools):
            monkeypatch.setattr(module, "count_visible_cores", lambda: cores)
            monkeypatch.setattr(module, "find_thread_limit", lambda: threads and Limit(threads, "`ulimit -u`"))
        monkeypatch.setattr(system_limits, "count_usable_cores", lambda: cores)
        monkeypatch.setattr(resource, "getrlimit", limits.get)
        monkeypatch.setattr(resource, "setrlimit", limits.__setitem__)
        monkeypatch.setattr(psutil.Process, "num_fds", lambda process: 10)

    return imitate


@pytest.mark.parametrize(("cores", "workers"), [(2, 2), (16, 16), (128, 1), (384, 1)])
def test_small_machines_and_single_workers_keep_their_defaults(grid, machine, capsys, cores, workers):
    machine(cores, threads=4000, files=(256, 4096))
    assert fit_into_limits(grid, workers)[:2] == (workers, 0)
    assert thread_pools.choose_command_limit().size == 0
    assert resource.getrlimit(resource.RLIMIT_NOFILE) == (256, 4096)
    assert not capsys.readouterr().err


@pytest.mark.parametrize("files", [(1024, 4096), (256, resource.RLIM_INFINITY)])
def test_the_usual_limits_allow_a_worker_for_each_of_128_cores(grid, machine, capsys, files):
    machine(threads=4000, files=files)
    assert fit_into_limits(grid, 128)[:2] == (128, 2)
    assert resource.getrlimit(resource.RLIMIT_NOFILE)[0] > 1400
    assert not capsys.readouterr().err


@pytest.mark.parametrize(
    ("requested", "started", "size"), [(0, 1, 0), (0, 4, 64), (0, 64, 4), (2, 1, 0), (128, 1, 32), (128, 16, 16)]
)
def test_threads_are_divided_among_the_workers_that_start(grid, machine, requested, started, size):
    machine()
    assert fit_into_limits(replace(grid, profile=grid.profile.with_workers(requested)), started).pool_size == size


def test_workers_that_a_limit_prevents_get_no_threads(grid, machine):
    machine(files=(64, 64))
    assert fit_into_limits(grid, 128)[:2] == (4, 64)


def test_pools_shrink_before_the_number_of_workers(grid, machine):
    machine(threads=200)
    assert fit_into_limits(grid, 2) == (2, 17, 17)
    assert thread_pools.choose_command_limit().size == 20


@pytest.mark.parametrize(
    ("limits", "workers", "name"),
    [({"files": (256, 1024)}, 91, "1024 open files"), ({"threads": 800}, 50, "ulimit -u"), ({"threads": 5}, 1, "-u")],
)
def test_a_hard_limit_gives_fewer_workers_and_a_note(grid, machine, capsys, limits, workers, name):
    machine(**limits)
    assert fit_into_limits(grid, 128).workers == workers
    note = capsys.readouterr().err
    assert name in note
    assert f"--workers {workers}" in note


def test_threads_that_cannot_be_limited_give_fewer_workers(grid, machine, monkeypatch):
    machine(threads=4000)
    assert fit_into_limits(replace(grid, metrics={"flickering": {"clip_seconds": 2}}), 128).workers == 34
    monkeypatch.setenv("OMP_NUM_THREADS", "64")
    assert fit_into_limits(grid, 128).workers == 19


@pytest.mark.parametrize(
    ("error", "name"),
    [
        (RuntimeError("can't start new thread"), "ulimit -u"),
        (OSError(errno.EAGAIN, "no process"), "ulimit -u"),
        (OSError(errno.EMFILE, "no pipe"), "ulimit -n"),
    ],
)
def test_a_limit_that_is_reached_anyway_is_named(error, name):
    with pytest.raises(TransientStorageError, match=f"{name}.*--workers"), explain_reached_limits():
        raise error


def test_a_method_that_gets_no_thread_names_the_limit():
    with pytest.raises(MethodFailure, match=r"ulimit -u.*--workers"), wrap_errors(MethodFailure, "mine"):
        raise RuntimeError("can't start new thread")


@pytest.mark.parametrize("error", [RuntimeError("a bug"), OSError(errno.EAGAIN, "busy", "run.json")])
def test_other_errors_are_not_taken_for_a_limit(error):
    with pytest.raises(type(error)), explain_reached_limits():
        raise error
