"""The pool's decisions about nodes, with a stand-in for Ray. tests/e2e/test_ray.py and tests/cluster use Ray itself."""

import sys
from concurrent.futures import Future
from itertools import cycle
from types import SimpleNamespace

import pytest

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import BenchError
from bench.execution.executors import ray_pool
from bench.execution.executors.pool import MAX_FAILED_STARTS
from bench.planning.grid import plan, run_info
from bench.planning.task import Outcome, Task
from bench.store.store import Store


class RayError(Exception):
    pass


def remote(function):
    """Return an actor's method. Its calls finish at once."""

    def call(*arguments):
        future = Future()
        try:
            future.set_result(function(*arguments))
        except RayError as error:
            future.set_exception(error)
        return SimpleNamespace(future=lambda: future)

    return SimpleNamespace(remote=call)


class Cluster:
    """Places actors on its nodes in turn. The node "outdated" has other code, and no worker starts on "broken"."""

    is_local = False

    def __init__(self, *nodes):
        self.nodes, self.excluded = nodes, []
        self.alive, self.starts, self.tasks = [], [], []
        self._turns = cycle(nodes)

    def choose_resources(self):
        return {"CPU": 1.0}

    def count_workers(self):
        return len(self.nodes) - len(self.excluded)

    def fall_back(self, error):
        raise error

    def create_actor(self):
        node = next(node for node in self._turns if node not in self.excluded)

        def start(*_):
            self.starts.append(node)
            if node == "broken":
                raise RayError("Traceback\n  in a worker\nImportError: libcuda")

        def run(task):
            self.tasks.append(node)
            return Outcome(task, "ok")

        actor = SimpleNamespace(
            identify_node=remote(lambda: (node, node)),
            read_installation=remote(lambda files: node),
            call=remote(lambda check: []),
            start=remote(start),
            run=remote(run),
            close=remote(lambda: None),
        )
        self.alive.append(actor)
        return actor


@pytest.fixture
def run_on(tmp_path, monkeypatch):
    catalog = find_plugins()
    grid = plan(catalog, load_profile("mini", ["run.workers=0"]), methods="still", prompts="4")
    store = Store(tmp_path)
    store.open(run_info(grid, catalog, "run"))
    monkeypatch.setattr(ray_pool, "has_autoscaler", lambda: False)
    monkeypatch.setattr(ray_pool, "list_source_files", list)
    monkeypatch.setattr(ray_pool, "compare_installations", lambda _, node: "has other code" * (node == "outdated"))

    def run(cluster):
        def create_handle(pool):
            return ray_pool.ActorHandle(cluster.create_actor(), cluster.choose_resources(), pool._start_actor)

        ray = SimpleNamespace(
            exceptions=SimpleNamespace(RayError=RayError), kill=lambda actor, **_: cluster.alive.remove(actor)
        )
        monkeypatch.setitem(sys.modules, "ray", ray)
        monkeypatch.setattr(ray_pool.ActorPool, "_create_actor", create_handle)
        workload = SimpleNamespace(only_scores=False, inputs=[])
        with ray_pool.ActorPool(grid, store, len(grid.cells), workload, cluster) as pool:
            return [outcome.status for outcome in pool.run([Task("video", cell) for cell in grid.cells], print)]

    return run


def test_equal_nodes_share_the_tasks(run_on):
    cluster = Cluster("a", "b")
    assert run_on(cluster) == ["ok"] * 4
    assert sorted(cluster.tasks) == ["a", "a", "b", "b"]
    assert cluster.excluded == cluster.alive == []


def test_a_node_with_other_code_is_named_and_gets_no_task(run_on, capsys):
    cluster = Cluster("outdated", "a")
    assert run_on(cluster) == ["ok"] * 4
    assert (cluster.starts, cluster.tasks, cluster.alive) == (["a"], ["a"] * 4, [])
    assert capsys.readouterr().err.count("node outdated is left out") == 1


def test_the_run_ends_with_the_error_of_the_last_node(run_on):
    cluster = Cluster("outdated", "broken")
    with pytest.raises(BenchError, match=r"node broken .*could not start: ImportError: libcuda"):
        run_on(cluster)
    assert cluster.starts == ["broken"] * MAX_FAILED_STARTS
    assert cluster.tasks == cluster.alive == []
