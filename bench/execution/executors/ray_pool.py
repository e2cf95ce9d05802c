"""Run tasks on a Ray cluster, with one actor per worker that keeps its weights loaded.

The driver owns the queue, and the actors end with it. Only tasks and records are sent over the network. Workers write
frames directly to the results folder.

The first actor on each node compares the node with the driver; see `node_inputs`. A node that differs is left out. If
it only lacks something that a method may not need, it is left out once the method fails there.

Source: Ray 2.60, docs.ray.io, "Actors" (fault tolerance, resources, lifetimes).
"""

import os
import pickle
import sys
import time
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import Future, wait
from contextlib import ExitStack, contextmanager, redirect_stdout
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import Any

from bench._system.console import escape_text, log_message, to_one_line
from bench._system.process_signals import SHUTDOWN_SECONDS
from bench.config.environment import OFFLINE_VARIABLE, get_user_offline_value
from bench.config.importing.scopes import list_program_roots
from bench.errors import BenchError, ConfigError, StoreError
from bench.execution.executors.node_inputs import (
    Difference,
    ResultsFolder,
    Workload,
    compare_installations,
    describe_differences,
    find_differences,
    list_source_files,
)
from bench.execution.executors.pool import MAX_FAILED_STARTS, Pool, WorkerLost
from bench.execution.executors.ray import POLL_SECONDS, Cluster, describe_resources, has_autoscaler
from bench.execution.executors.ray_actor import (
    CACHE_VARIABLES,
    DriverEnvironment,
    RayWorker,
    read_installation,
    read_python_path,
)
from bench.planning.grid import Grid
from bench.planning.task import Outcome, Task
from bench.store.store import Store

WAIT_NOTE_SECONDS = 15.0
"""The time without any worker after which a note says that the run waits."""


@contextmanager
def open_actor_pool(grid: Grid, store: Store, tasks: int, workload: Workload) -> Iterator[ActorPool]:
    """Open a pool with the requested number of actors. By default, the pool follows the cluster's capacity."""
    # Ray prints a paragraph about each lost worker to stdout. The pool's notes already report the loss.
    with Path(os.devnull).open("w") as devnull, redirect_stdout(devnull), ExitStack() as connection:
        cluster = Cluster(grid.profile.run, connection, only_scores=workload.only_scores)
        with ActorPool(grid, store, tasks, workload, cluster) as pool:
            yield pool


@dataclass
class Node:
    """What the pool knows about a node.

    Attributes:
        checks: Ray's reference to the result of each check. All actors on the node share them.
        error: Why the node is left out, or None.
        doubts: The differences that may be harmless.
        working_methods: The methods that have succeeded on it.
        failed_starts: The number of consecutive workers that could not start.
    """

    id: str
    name: str
    checks: dict[str, Any] = field(default_factory=dict)
    error: BenchError | None = None
    doubts: list[Difference] = field(default_factory=list)
    working_methods: set[str] = field(default_factory=set)
    failed_starts: int = 0


Startup = Generator[Any, Any]
"""Yields Ray's reference to each call that starts an actor, and receives the call's result."""


class ActorHandle:
    """The driver's handle to an actor, which Ray creates as soon as a node has the resources in `need`.

    Attributes:
        node: The actor's node, or None until it has answered.
        is_ready: Whether all calls of its startup have finished.
    """

    def __init__(self, actor: Any, need: dict[str, float], start: Callable[[ActorHandle], Startup]) -> None:
        self.actor = actor
        self.need = need
        self.node: Node | None = None
        self.is_ready = False
        self._startup = start(self)
        self._startup_call = next(self._startup)

    def submit(self, task: Task | None) -> Future[Any]:
        """Send a task, or return the future of the startup's current call if `task` is None."""
        call = self._startup_call if task is None else self.actor.run.remote(task)
        future: Future[Any] = call.future()
        return future

    def result(self, future: Future[Any]) -> Outcome | None:
        """Return the outcome of a task. During the startup, make its next call and return None."""
        import ray

        try:
            response: Outcome | None = future.result()
        except ray.exceptions.RayError as error:
            if self.node is None or not self.is_ready:
                raise WorkerLost(f"could not start: {_extract_cause(error)}") from error
            if isinstance(error, ray.exceptions.RayTaskError):
                raise error.cause from error
            raise WorkerLost(_describe_actor_loss(error, self.node.name)) from error
        if self.is_ready:
            return response
        try:
            self._startup_call = self._startup.send(response)
        except StopIteration:
            self.is_ready = True
        return None

    def end(self, *, now: bool) -> None:
        """Kill the actor. Unless `now` is set, the processes of its methods exit first."""
        import ray

        if self.is_ready and not now:
            wait([self.actor.close.remote().future()], timeout=2 * SHUTDOWN_SECONDS)
        ray.kill(self.actor, no_restart=True)


class ActorPool(Pool[ActorHandle]):
    """A pool of actors on the nodes that compute what the driver would."""

    def __init__(self, grid: Grid, store: Store, tasks: int, workload: Workload, cluster: Cluster) -> None:
        workers_differ = "GPU" in cluster.choose_resources() or not cluster.is_local
        super().__init__(grid, self._create_actor, self._count_workers, POLL_SECONDS, workers_differ=workers_differ)
        self._run_settings = grid.profile.run
        self._worker_grid = replace(grid, cells=())
        self._store = store
        self._num_tasks = tasks
        self._workload = workload
        self._cluster = cluster
        self._installation = read_installation(list_source_files())
        self._nodes: dict[str, Node] = {}
        self._wait_note_time: float | None = time.monotonic() + WAIT_NOTE_SECONDS

    def _count_workers(self) -> int:
        capacity = self._cluster.count_workers()
        wanted = self._run_settings.workers or capacity
        if self._cluster.excluded and not has_autoscaler():
            wanted = min(wanted, capacity)
        return max(1, min(wanted, self._num_tasks))

    def _create_actor(self) -> ActorHandle:
        import ray

        need = self._cluster.choose_resources()
        excluded = ",".join(self._cluster.excluded)
        ray.cloudpickle.register_pickle_by_value(sys.modules[RayWorker.__module__])
        actor_class = ray.remote(RayWorker).options(
            num_cpus=need["CPU"],
            num_gpus=need.get("GPU", 0.0),
            memory=need.get("memory"),
            label_selector={"ray.io/node-id": f"!in({excluded})"} if excluded else None,
            max_restarts=0,  # The pool replaces lost actors.
        )
        return ActorHandle(actor_class.remote(self._describe_environment(need["CPU"])), need, self._start_actor)

    def _describe_environment(self, cpus: float) -> DriverEnvironment:
        import ray

        run = self._run_settings
        caches = {}
        variables = {}
        if not self._cluster.is_local:  # A local cluster inherits all variables.
            names = filter(os.environ.get, CACHE_VARIABLES)
            caches = {name: str(Path(os.environ[name]).expanduser().absolute()) for name in names}
            if offline := get_user_offline_value():
                variables[OFFLINE_VARIABLE] = offline
        if not self._workload.only_scores and not run.cpus_per_worker and cpus < run.threads:
            # Ray would set the number of reserved CPUs, and a program's frames may depend on it.
            variables["OMP_NUM_THREADS"] = os.environ.get("OMP_NUM_THREADS", str(run.threads))
        from_user = ray.get_runtime_context().runtime_env.get("env_vars", {})
        return DriverEnvironment(
            folder=str(Path.cwd()),
            python_path=read_python_path(),
            script_path=list(map(str, list_program_roots())),
            caches=caches if from_user.keys().isdisjoint(CACHE_VARIABLES) else {},
            cache_entries=self._workload.cache_entries,
            variables={name: value for name, value in variables.items() if name not in from_user},
        )

    def _start_actor(self, handle: ActorHandle) -> Startup:
        """Find out where an actor runs, check that node, and create the worker unless the node is left out."""
        node_id, name = yield handle.actor.identify_node.remote()
        node = handle.node = self._nodes.setdefault(node_id, Node(node_id, name))
        if not self._cluster.is_local:
            yield from self._check_node(node, handle.actor)
        if node.error is None:
            shares_cores = self._workload.only_scores and not self._run_settings.cpus_per_worker
            cores = max(1, int(handle.need["CPU"])) if shares_cores else 0
            yield handle.actor.start.remote(pickle.dumps(self._worker_grid), self._store.location, cores)
            node.failed_starts = 0

    def _check_node(self, node: Node, actor: Any) -> Startup:
        if "source" not in node.checks:
            node.checks["source"] = actor.read_installation.remote(list(self._installation.hashes))
        installation = yield node.checks["source"]
        if problem := compare_installations(self._installation, installation):
            self._leave_out(node, problem)
            return
        if "inputs" not in node.checks:
            location = self._store.location
            folder = ResultsFolder(f"the results folder {location}", location, self._store.info().created)
            check = partial(find_differences, [folder, *self._workload.inputs])
            node.checks["inputs"] = actor.call.remote(pickle.dumps(check))
        node.doubts = yield node.checks["inputs"]
        if decisive := [difference for difference in node.doubts if difference.is_decisive()]:
            lacks_folder = any(isinstance(difference.input, ResultsFolder) for difference in decisive)
            self._leave_out(node, describe_differences(decisive), StoreError if lacks_folder else ConfigError)

    def _leave_out(self, node: Node, problem: str, error_type: type[BenchError] = ConfigError) -> None:
        if node.error is not None:
            return
        node.error = error_type(escape_text(f"node {node.name} is left out, because it {problem}"))
        self._cluster.excluded.append(node.id)
        if not self._has_no_node_left():  # Otherwise the error says it.
            log_message(f"note: {node.error}")

    def _has_no_node_left(self) -> bool:
        if not self._cluster.excluded or self._cluster.count_workers():
            return False
        had_good_node = any(node.error is None for node in self._nodes.values())
        return not (had_good_node and has_autoscaler())  # An autoscaler replaces a good node that was lost.

    def check_start(self, worker: ActorHandle, future: Future[Any]) -> None:
        """Wait for the next call of an actor's startup, if there is one."""
        super().check_start(worker, future)
        if worker in self.workers and not worker.is_ready:
            self.continue_startup(worker)

    def count_failed_start(self, worker: ActorHandle, reason: str) -> None:
        """Count a failure against the actor's node alone, if that is known."""
        if worker.node is None:
            super().count_failed_start(worker, reason)
            return
        worker.node.checks.clear()  # They may have ended with this actor.
        worker.node.failed_starts += 1
        if worker.node.failed_starts >= MAX_FAILED_STARTS:
            problem = f"lost {MAX_FAILED_STARTS} workers during startup. The last one: {reason}"
            self._leave_out(worker.node, problem, BenchError)

    def start_workers(self, unfinished: int) -> None:
        """Adapt the actors to the nodes that are usable now."""
        if self._has_no_node_left():
            self._abandon_cluster()
        has_worker = any(actor.node is not None for actor in self.workers)
        for actor in self.idle_workers:
            if actor.node is not None and actor.node.error is not None:
                self.cancel(actor)
        need, size = self._cluster.choose_resources(), self.size()
        for actor in reversed(self.busy_workers):
            if actor.node is None and (actor.need != need or len(self.active_workers) > size):
                self.cancel(actor)  # Ray might never find room for it.
        super().start_workers(unfinished)
        self._note_waiting(need, has_worker=has_worker)

    def _abandon_cluster(self) -> None:
        """Raise the error of the last node, or continue on a local cluster."""
        for actor in (*self.busy_workers, *self.idle_workers):
            self.cancel(actor)
        last = self._nodes[self._cluster.excluded[-1]].error
        assert last is not None
        self._cluster.fall_back(type(last)(f"no usable node remains: {last}"))
        self._wait_note_time = time.monotonic() + WAIT_NOTE_SECONDS

    def _note_waiting(self, need: dict[str, float], *, has_worker: bool) -> None:
        if has_worker:
            self._wait_note_time = time.monotonic() + WAIT_NOTE_SECONDS
        elif self._wait_note_time is not None and time.monotonic() > self._wait_note_time:
            self._wait_note_time = None
            log_message(
                f"note: waiting for the cluster's resources: a worker needs {describe_resources(need)}. "
                "`ray status` shows what is in use"
            )

    def handle_outcome(self, worker: ActorHandle, outcome: Outcome, note: Callable[[str], None]) -> Iterator[Outcome]:
        """Give a failed task to another node, if this node lacks something that the other may have."""
        assert worker.node is not None
        node, method = worker.node, outcome.task.generator
        if outcome.status == "ok" and outcome.task.stage != "scoring":
            node.working_methods.add(method)
        may_be_at_fault = outcome.failure is not None and method not in node.working_methods
        if may_be_at_fault and (gaps := self._list_own_gaps(node, method)):
            self._leave_out(node, f"could not run {method}, and {describe_differences(gaps)}")
            self.requeue(replace(outcome.task, is_retry=True, failures=()))
            return
        yield from super().handle_outcome(worker, outcome, note)

    def _list_own_gaps(self, node: Node, method: str) -> list[Difference]:
        """Return the inputs of a method that a node lacks, and that another usable node may have."""
        gaps = [doubt for doubt in node.doubts if doubt.input.owner == method]
        others = [self._nodes.get(node_id) for node_id in self._cluster.list_usable_nodes() if node_id != node.id]
        return [gap for gap in gaps if any(other is None or gap not in other.doubts for other in others)]


def _describe_actor_loss(error: Exception, node: str) -> str:
    """Describe how an actor was lost."""
    from ray import exceptions

    if isinstance(error, exceptions.OutOfMemoryError):
        return f"killed on node {node} by Ray's memory monitor, because memory ran out: try fewer --workers"
    if isinstance(error, exceptions.ActorUnavailableError):
        return f"unreachable on node {node}"
    if isinstance(error, exceptions.RayActorError):
        return f"died on node {node}" + (", which was preempted" if error.preempted else "")
    return f"lost on node {node} ({type(error).__name__})"


def _extract_cause(error: Exception) -> str:
    """Return the end of Ray's error message, which follows the indented traceback or details of the actor."""
    lines = str(error).strip().splitlines()
    last_lines = list(takewhile(lambda line: not line.startswith((" ", "\t")), reversed(lines)))
    return to_one_line(" ".join(last_lines[::-1] or lines[-1:])) or type(error).__name__
