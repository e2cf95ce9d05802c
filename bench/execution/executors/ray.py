"""Carries tasks out on a Ray cluster: one actor per worker, which keeps its weights loaded.

The driver owns the queue and the actors end with it. Only tasks and records travel; frames go from a worker straight
into the folder of the run, which every node must see. That is asked of each worker before its first task.

Source: Ray 2.60, docs.ray.io, "Actors" (fault tolerance, resources, lifetimes) and "Token authentication".

Example:
    >>> fits({"CPU": 1.0, "GPU": 0.5}, {"CPU": 8.0, "GPU": 2.0})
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
from concurrent.futures import Future
from contextlib import contextmanager, redirect_stdout
from dataclasses import replace
from itertools import takewhile
from pathlib import Path
from typing import Any

from bench._system.console import log_message, to_one_line
from bench._system.resources import count_usable_cores
from bench.config.profile import RunSettings
from bench.config.provenance import installed_version
from bench.errors import ConfigError, StoreError
from bench.execution.executors.pool import Pool, WorkerLost
from bench.execution.worker import Worker
from bench.planning.grid import Grid
from bench.planning.task import Outcome, Task
from bench.store.store import Store, open_store

POLL_SECONDS = 2.0
"""Seconds after which the cluster is asked again whether it has room for more workers."""

CONNECT_SECONDS = 5.0
"""How long an address may take to answer."""

SCALE_UP_SECONDS = 1200.0
"""How long to wait for an autoscaler to add the first suitable node. Cloud machines with GPUs take minutes to start."""

AUTOSCALER_STATUS = b"__autoscaling_status"
"""The key under which version 1 of Ray's autoscaler publishes its status in the cluster's key-value store."""

GIGABYTE = 1e9


@contextmanager
def open_actor_pool(grid: Grid, store: Store, tasks: int) -> Iterator[Pool]:
    """Returns a context with as many actors as were asked for, else as the cluster has room for while they work."""
    run, need = grid.profile.run, worker_resources(grid.profile.run)
    sent = replace(grid, cells=())
    # Ray prints a paragraph about every lost worker to standard output; what matters of it is in the pool's notes.
    with Path(os.devnull).open("w") as nowhere, redirect_stdout(nowhere), connect(run.address, run.workers, need):
        if not cluster_capacity(need) and run.address != "local" and _has_autoscaler():
            _wait_for_node(need)
        require_capacity(need)
        with Pool(
            grid,
            store,
            hire=lambda: ActorHandle(sent, store, need),
            size=lambda: max(1, min(run.workers or cluster_capacity(need), tasks)),
            patience=POLL_SECONDS,
        ) as pool:
            yield pool


class RayWorker:
    """A worker as an actor."""

    def __init__(self, grid: Grid, location: str) -> None:
        # Ray ends workers whose driver is gone by SIGTERM, which it turns into an exception inside the cell that is
        # under way; that would be put down as the method's. Ended at once, the cell is merely unfinished.
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        self._worker = Worker(grid, open_store(location, records=False))

    def greet(self, created: str, version: str | None) -> str:
        """Returns the name of this node; raises as `check_node`."""
        return check_node(self._worker.store, created, version)

    def run(self, task: Task) -> Outcome:
        """Does a task."""
        return self._worker.run(task)


class ActorHandle:
    """An actor of the cluster, seen from here, which starts when a node has what it needs."""

    def __init__(self, grid: Grid, store: Store, need: Mapping[str, float]) -> None:
        import ray

        reserved = {"num_cpus": need["CPU"], "num_gpus": need.get("GPU", 0.0), "memory": need.get("memory")}
        # Ray restarts none: the pool starts a fresh one.
        self._actor = ray.remote(RayWorker).options(max_restarts=0, **reserved).remote(grid, store.location)
        self._created, self._node = store.info().created, ""

    def submit(self, task: Task | None) -> Future[Any]:
        """Sends a task, or asks the actor which node it is on."""
        if task is None:
            asked = self._actor.greet.remote(self._created, installed_version("longvideo-bench"))
        else:
            asked = self._actor.run.remote(task)
        future: Future[Any] = asked.future()
        return future

    def result(self, future: Future[Any]) -> Outcome | None:
        """Returns what the actor has answered."""
        import ray

        try:
            answer: str | Outcome = future.result()
        except ray.exceptions.RayTaskError as error:
            raise error.cause from error
        except ray.exceptions.RayError as error:
            raise WorkerLost(_describe_actor_loss(error, self._node)) from error
        if isinstance(answer, str):
            self._node = answer
            return None
        return answer

    def end(self, *, now: bool) -> None:
        """Ends the actor, which has nothing to put away."""
        import ray

        ray.kill(self._actor, no_restart=True)


def _describe_actor_loss(error: Exception, node: str) -> str:
    """Returns how an actor was lost, in a clause."""
    import ray.exceptions as known

    if not node:  # The actor has not answered yet.
        return f"could not start: {_extract_cause(error)}"
    if isinstance(error, known.OutOfMemoryError):
        return f"killed on node {node} by Ray's memory monitor, because memory ran out: try fewer --workers"
    if isinstance(error, known.ActorUnavailableError):
        return f"out of reach on node {node}"
    if isinstance(error, known.RayActorError):
        return f"died on node {node}" + (", which was preempted" if error.preempted else "")
    return f"lost on node {node} ({type(error).__name__})"


def _extract_cause(error: Exception) -> str:
    """Return the end of Ray's error message, which follows the indented traceback or details of the actor."""
    lines = str(error).strip().splitlines()
    last_lines = list(takewhile(lambda line: not line.startswith((" ", "\t")), reversed(lines)))
    return to_one_line(" ".join(last_lines[::-1] or lines[-1:])) or type(error).__name__


# -- the cluster -------------------------------------------------------------------------------------------------------


def worker_resources(run: RunSettings) -> dict[str, float]:
    """Returns what one worker reserves, as Ray names it: cores, GPUs or a fraction of one, bytes of memory."""
    gpus = run.gpus_per_worker or float(run.device.startswith("cuda"))
    need = {"CPU": run.cpus_per_worker or run.threads, "GPU": gpus, "memory": round(run.memory_gb * GIGABYTE)}
    return {name: amount for name, amount in need.items() if amount}


def count_workers_on_node(need: Mapping[str, float], resources: Mapping[str, float]) -> int:
    """Returns how many workers fit on a node with these resources."""
    return min(int(resources.get(name, 0.0) / amount + 1e-9) for name, amount in need.items())


def cluster_capacity(need: Mapping[str, float]) -> int:
    """Returns how many workers the living nodes have room for, whoever uses them now."""
    return sum(count_workers_on_node(need, node["Resources"]) for node in _live_nodes())


def require_capacity(need: Mapping[str, float]) -> None:
    """Raises ConfigError if no node has what a worker needs."""
    if cluster_capacity(need):
        return
    most = {name: max(node["Resources"].get(name, 0.0) for node in _live_nodes()) for name in ("CPU", "GPU")}
    raise ConfigError(
        f"a worker needs {_describe_resources(need)}, and no node of the cluster has that: the most on one node "
        f"are {most['CPU']:g} CPUs and {most['GPU']:g} GPUs. Give a smaller --gpus-per-worker or --cpus-per-worker, or "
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
    """Returns the name of this node, if it sees the run that the driver has created, and has the driver's version."""
    node, run = socket.gethostname(), store.info_or_none()
    if run is None or run.created != created:
        raise StoreError(
            f"node {node} does not see the run in {store.location}: give --out a folder that all nodes share under the "
            "same path, or an s3:// address"
        )
    if (here := installed_version("longvideo-bench")) != version:
        raise ConfigError(f"node {node} has longvideo-bench {here}, this machine {version}: install one")
    return node


@contextmanager
def connect(address: str, workers: int, need: Mapping[str, float]) -> Iterator[None]:
    """Returns a context with a connection to a cluster; with "local" one is started that holds so many workers."""
    _set_ray_defaults(address)
    try:
        import ray
    except ImportError as cause:
        raise ConfigError("--executor ray needs Ray: pip install 'longvideo-bench[ray]'") from cause
    if address not in ("local", "auto"):
        _check_reachable(address)
    own: dict[str, Any] = {}
    if address == "local":
        own = {"include_dashboard": False, "num_cpus": max(count_usable_cores(), workers * int(need["CPU"]))}
    try:
        ray.init(address=address, log_to_driver=False, logging_level=logging.ERROR, **own)
    except Exception as cause:  # on a machine that is too busy Ray raises this very class
        first_line = (str(cause).strip().splitlines() or [type(cause).__name__])[0]
        raise ConfigError(f"--address {address}: no connection to a Ray cluster ({first_line})") from cause
    try:
        yield
    finally:
        ray.shutdown()


def _set_ray_defaults(address: str) -> None:
    """Decides what Ray would otherwise decide with a warning at its first use; the user's own choices stay.

    A cluster that is started here is closed to others by a token that only it and this process know; Ray's own way
    would be to write one into the home folder.
    """
    os.environ.setdefault("RAY_USAGE_STATS_ENABLED", "0")
    os.environ.setdefault("RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO", "0")
    os.environ.setdefault("RAY_worker_niceness", "0")  # seconds are measured: workers run as those of `processes` do
    if address == "local" and "RAY_AUTH_MODE" not in os.environ:
        os.environ.update(RAY_AUTH_MODE="token", RAY_AUTH_TOKEN=secrets.token_hex(32))


def _live_nodes() -> list[dict[str, Any]]:
    import ray

    return [node for node in ray.nodes() if node["Alive"]]


def _check_reachable(address: str) -> None:
    host, _, port = address.removeprefix("ray://").rpartition(":")
    if address.startswith("ray://") or not host or not port.isdigit():
        raise ConfigError(
            f"--address {address!r}: give local, auto, or HOST:PORT of the head node (port 6379 by default)"
        )
    try:
        socket.create_connection((host, int(port)), CONNECT_SECONDS).close()
    except (OSError, OverflowError) as cause:
        raise ConfigError(
            f"--address {address}: nobody answers there ({cause}). Start the head node with `ray start --head`, "
            "or give another address"
        ) from cause
