r"""Run tasks on a Ray cluster, with one actor per worker that keeps its weights loaded.

The driver owns the queue, and the actors end with it. Only tasks and records are sent over the network. Workers write
frames directly to the results folder, which must be visible to every node. Each worker checks this before its first
task.

A cluster that is started with `ray start` makes these contacts, even with usage statistics turned off:

| Contact | To prevent it |
|---|---|
| The metadata of Azure, Google Cloud and AWS | Put `provider: {type: local}` in `~/ray_bootstrap_config.yaml`. |
| usage-stats.ray.io | Set `RAY_USAGE_STATS_REPORT_URL=/dev/null`. |
| A lookup of the route to 8.8.8.8, without a packet | On one machine, set `RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER=0`. |

On Slurm, export `RAY_AUTH_MODE=token`, set `HEAD` to the job's first node, and start this command. It is untested.

    srun --nodes=4 --tasks-per-node=1 --cpus-per-task=64 --gpus-per-task=8 \
        ray symmetric-run --address $HEAD:6379 --min-nodes 4 --num-cpus=64 --num-gpus=8 -- \
        python -m bench run --profile table1 --executor ray --address $HEAD:6379 --out /shared/table1

Source: Ray 2.60, docs.ray.io, "Actors" (fault tolerance, resources, lifetimes) and "Token authentication".

Example:
    >>> count_workers_on_node({"CPU": 1.0, "GPU": 0.5}, {"CPU": 8.0, "GPU": 2.0})
    4
"""

from __future__ import annotations

import json
import logging
import os
import secrets
import signal
import socket
from collections.abc import Iterator, Mapping
from concurrent.futures import Future, wait
from contextlib import ExitStack, contextmanager, redirect_stdout
from dataclasses import replace
from itertools import takewhile
from pathlib import Path
from typing import Any
from unittest import mock

from bench._system.console import log_message, to_one_line
from bench._system.processes import SHUTDOWN_SECONDS
from bench._system.resources import count_usable_cores
from bench.config.environment import temporary_env
from bench.config.profile import RunSettings
from bench.config.provenance import installed_version
from bench.errors import ConfigError, StoreError
from bench.execution.executors.pool import Pool, WorkerLost
from bench.execution.worker import Worker
from bench.planning.grid import Grid
from bench.planning.task import Outcome, Task
from bench.store.store import Store, open_store

POLL_SECONDS = 2.0
"""The interval at which the cluster is checked for capacity for more workers."""

CONNECT_SECONDS = 5.0
"""The timeout for connecting to the head node."""

SCALE_UP_SECONDS = 1200.0
"""Time to wait for an autoscaler to add the first suitable node. Cloud machines with GPUs take minutes to start."""

AUTOSCALER_STATUS = b"__autoscaling_status"
"""The key under which version 1 of Ray's autoscaler publishes its status in the cluster's key-value store."""

MULTI_NODE_VARIABLE = "RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER"
"""Despite its name, this variable switches Ray between one machine ("0") and several on every platform."""

GIGABYTE = 1e9


@contextmanager
def open_actor_pool(grid: Grid, store: Store, tasks: int) -> Iterator[Pool]:
    """Open a pool with the requested number of actors. By default, the pool follows the cluster's capacity."""
    run = grid.profile.run
    need = worker_resources(run)
    worker_grid = replace(grid, cells=())
    # Ray prints a paragraph about each lost worker to stdout. The pool's notes already report the loss.
    with Path(os.devnull).open("w") as devnull, redirect_stdout(devnull), connect(run.address, run.workers, need):
        if not cluster_capacity(need) and run.address != "local" and _has_autoscaler():
            _wait_for_node(need)
        require_capacity(need)
        with Pool(
            grid,
            spawn=lambda: ActorHandle(worker_grid, store, need),
            size=lambda: max(1, min(run.workers or cluster_capacity(need), tasks)),
            poll_seconds=POLL_SECONDS,
            workers_differ="GPU" in need or run.address != "local",
        ) as pool:
            yield pool


class RayWorker:
    """The actor class, which wraps a `Worker` on a cluster node."""

    def __init__(self, grid: Grid, location: str) -> None:
        # When the driver dies, Ray sends SIGTERM and turns it into an exception in the running task, which would be
        # recorded as a failure of the method. With the default handler, the video simply stays unfinished.
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        self._worker = Worker(grid, open_store(location, records=False))

    def check_setup(self, created: str, version: str | None) -> str:
        """Run `check_node` on this node and return the node's name."""
        return check_node(self._worker.store, created, version)

    def run(self, task: Task) -> Outcome:
        """Run a task."""
        return self._worker.run(task)

    def close(self) -> None:
        """End the processes of the worker's methods."""
        self._worker.close()


class ActorHandle:
    """The driver's handle to an actor, which starts as soon as a node has the resources for it."""

    def __init__(self, grid: Grid, store: Store, need: Mapping[str, float]) -> None:
        import ray

        reserved = {"num_cpus": need["CPU"], "num_gpus": need.get("GPU", 0.0), "memory": need.get("memory")}
        # The pool replaces lost actors, so Ray must not restart them.
        self._actor = ray.remote(RayWorker).options(max_restarts=0, **reserved).remote(grid, store.location)
        self._created = store.info().created
        self._node = ""

    def submit(self, task: Task | None) -> Future[Any]:
        """Send a task, or have the actor check its node if `task` is None."""
        if task is None:
            object_ref = self._actor.check_setup.remote(self._created, installed_version("longvideo-bench"))
        else:
            object_ref = self._actor.run.remote(task)
        future: Future[Any] = object_ref.future()
        return future

    def result(self, future: Future[Any]) -> Outcome | None:
        """Wait for a task and return its outcome, or None for the initial check."""
        import ray

        try:
            response: str | Outcome = future.result()
        except ray.exceptions.RayTaskError as error:
            raise error.cause from error
        except ray.exceptions.RayError as error:
            raise WorkerLost(_describe_actor_loss(error, self._node)) from error
        if isinstance(response, str):
            self._node = response
            return None
        return response

    def end(self, *, now: bool) -> None:
        """Kill the actor. Unless `now` is set, the processes of its methods exit first."""
        import ray

        if not now:
            wait([self._actor.close.remote().future()], timeout=2 * SHUTDOWN_SECONDS)
        ray.kill(self._actor, no_restart=True)


def _describe_actor_loss(error: Exception, node: str) -> str:
    """Describe how an actor was lost."""
    from ray import exceptions

    if not node:  # The actor has not answered yet.
        return f"could not start: {_extract_cause(error)}"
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


# -- the cluster -------------------------------------------------------------------------------------------------------


def worker_resources(run: RunSettings) -> dict[str, float]:
    """Return the Ray resources that one worker reserves: CPUs, GPUs (possibly a fraction) and bytes of memory."""
    gpus = run.gpus_per_worker or float(run.device.startswith("cuda"))
    need = {"CPU": run.cpus_per_worker or run.threads, "GPU": gpus, "memory": round(run.memory_gb * GIGABYTE)}
    return {name: amount for name, amount in need.items() if amount}


def count_workers_on_node(need: Mapping[str, float], resources: Mapping[str, float]) -> int:
    """Return how many workers fit on a node with these resources."""
    return min(int(resources.get(name, 0.0) / amount + 1e-9) for name, amount in need.items())


def cluster_capacity(need: Mapping[str, float]) -> int:
    """Return how many workers fit on the live nodes, regardless of what currently runs there."""
    return sum(count_workers_on_node(need, node["Resources"]) for node in _live_nodes())


def require_capacity(need: Mapping[str, float]) -> None:
    """Raise ConfigError if no node has the resources for one worker."""
    if cluster_capacity(need):
        return
    largest = {name: max(node["Resources"].get(name, 0.0) for node in _live_nodes()) for name in ("CPU", "GPU")}
    raise ConfigError(
        f"a worker needs {_describe_resources(need)}, which no node of the cluster has. The maximum per node is "
        f"{largest['CPU']:g} CPUs and {largest['GPU']:g} GPUs. Lower --gpus-per-worker or --cpus-per-worker, or use "
        "--set run.device=cpu"
    )


def _describe_resources(need: Mapping[str, float]) -> str:
    gpus = f", {need['GPU']:g} GPUs" if "GPU" in need else ""
    memory = f", {need['memory'] / GIGABYTE:g} GB of memory" if "memory" in need else ""
    return f"{need['CPU']:g} CPUs{gpus}{memory}"


def _has_autoscaler() -> bool:
    """Return whether an autoscaler manages the nodes.

    A managed node has a type from the cluster's configuration. Version 2 of the autoscaler puts it in a label.
    Version 1 lists it in its status, where a node that was started by hand has the type "node_ID".
    """
    import ray
    from ray.experimental.internal_kv import _internal_kv_get

    if any(node["Labels"].get("ray.io/node-group") for node in _live_nodes()):
        return True
    status = json.loads(_internal_kv_get(AUTOSCALER_STATUS) or "{}")
    types = set(status.get("autoscaler_report", {}).get("active_nodes", {}))
    return bool(types - {f"node_{node['NodeID']}" for node in ray.nodes()})


def _wait_for_node(need: Mapping[str, float]) -> None:
    """Request the resources of one worker, so that the autoscaler adds a node, and wait for a limited time."""
    import ray

    log_message(
        f"note: no node has {_describe_resources(need)} yet. Waiting up to {SCALE_UP_SECONDS / 60:g} minutes for the "
        "cluster to add one; press Ctrl-C if it does not autoscale."
    )
    request = ray.util.placement_group([dict(need)])
    try:
        ray.wait([request.ready()], timeout=SCALE_UP_SECONDS)
    finally:
        ray.util.remove_placement_group(request)


def check_node(store: Store, created: str, version: str | None) -> str:
    """Check that this node sees the driver's run and has the same package version. Return the node's name."""
    node = socket.gethostname()
    run = store.info_or_none()
    if run is None or run.created != created:
        raise StoreError(
            f"node {node} does not see the run in {store.location}. Set --out to a folder that all nodes share under "
            "the same path, or to an s3:// address"
        )
    if (node_version := installed_version("longvideo-bench")) != version:
        raise ConfigError(f"node {node} has longvideo-bench {node_version}; install the driver's version, {version}")
    return node


@contextmanager
def connect(address: str, workers: int, need: Mapping[str, float]) -> Iterator[None]:
    """Connect to a Ray cluster for the duration of the block. "local" starts one with room for `workers` workers."""
    _set_ray_defaults(address)
    try:
        import ray
    except ImportError as cause:
        raise ConfigError("--executor ray needs Ray: pip install 'longvideo-bench[ray]'") from cause
    if address not in ("local", "auto"):
        _check_reachable(address)
    with ExitStack() as stack:
        local_options: dict[str, Any] = {}
        if address == "local":
            stack.enter_context(_without_outside_contact())
            local_options = {
                "include_dashboard": False,
                "num_cpus": max(count_usable_cores(), workers * int(need["CPU"])),
                "resources": {"TPU": 0},  # On a machine with TPUs, detecting them queries Google's metadata server.
            }
        on_termination = signal.getsignal(signal.SIGTERM)
        try:
            ray.init(address=address, log_to_driver=False, logging_level=logging.ERROR, **local_options)
        except Exception as cause:  # On an overloaded machine, Ray raises a plain Exception.
            first_line = (str(cause).strip().splitlines() or [type(cause).__name__])[0]
            raise ConfigError(f"--address {address}: cannot connect to a Ray cluster ({first_line})") from cause
        stack.callback(ray.shutdown)
        if callable(on_termination) and signal.getsignal(signal.SIGTERM) != on_termination:
            signal.signal(signal.SIGTERM, on_termination)  # Ray's handler would exit without saying how to resume.
        yield


@contextmanager
def _without_outside_contact() -> Iterator[None]:
    """Keep a local cluster from contacting other hosts. Ray has no public setting for this.

    Ray starts its dashboard process even if the dashboard is disabled. The process then only collects usage statistics,
    and queries the metadata addresses of three cloud providers even if these are turned off. It is not started here.

    Ray also finds the node's address by opening a UDP socket to a public DNS server. In single-machine mode, which is
    the default on macOS, it uses the loopback address instead. That mode must end with the block, because a node that
    joins another cluster needs its real address.

    Source: Ray 2.60, `start_api_server` and `get_node_ip_address` in _private/services.py.
    """
    replacements = {
        "ray._private.services.start_api_server": lambda *arguments, **options: (None, None),  # as if it had failed
        "ray._private.ray_constants.ENABLE_RAY_CLUSTER": False,
    }
    with ExitStack() as patches:
        patches.enter_context(temporary_env(**{MULTI_NODE_VARIABLE: "0"}))  # for Ray's own processes
        for target, replacement in replacements.items():
            try:
                patches.enter_context(mock.patch(target, replacement))
            except (AttributeError, ImportError):
                log_message(f"warning: this version of Ray has no {target}, so it may contact other hosts at startup")
        yield


def _set_ray_defaults(address: str) -> None:
    """Set the environment variables that Ray would otherwise warn about. Values that the user set are kept.

    A local cluster is protected by a token that only it and this process know. By default, Ray would write a token to
    the home directory.
    """
    os.environ.setdefault("RAY_USAGE_STATS_ENABLED", "0")
    os.environ.setdefault("RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO", "0")
    os.environ.setdefault("RAY_worker_niceness", "0")  # Timings must be comparable with those of local processes.
    if address == "local" and "RAY_AUTH_MODE" not in os.environ:
        os.environ.update(RAY_AUTH_MODE="token", RAY_AUTH_TOKEN=secrets.token_hex(32))


def _live_nodes() -> list[dict[str, Any]]:
    import ray

    return [node for node in ray.nodes() if node["Alive"]]


def _check_reachable(address: str) -> None:
    host, _, port = address.removeprefix("ray://").rpartition(":")
    if address.startswith("ray://") or not host or not port.isdigit():
        raise ConfigError(
            f"--address {address!r}: expected local, auto, or HOST:PORT of the head node (port 6379 by default)"
        )
    try:
        socket.create_connection((host, int(port)), CONNECT_SECONDS).close()
    except (OSError, OverflowError) as cause:
        raise ConfigError(
            f"--address {address}: no response ({cause}). Start the head node with `ray start --head`, "
            "or use another address"
        ) from cause
