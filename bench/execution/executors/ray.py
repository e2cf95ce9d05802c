r"""Connect to a Ray cluster or start one, and count the workers that fit on its nodes.

A cluster that is started with `ray start` makes these contacts, even with usage statistics turned off:

| Contact | To prevent it |
|---|---|
| The metadata of Azure, Google Cloud and AWS | Put `provider: {type: local}` in `~/ray_bootstrap_config.yaml`. |
| usage-stats.ray.io | Set `RAY_USAGE_STATS_REPORT_URL=/dev/null`. |
| A lookup of the route to 8.8.8.8, without a packet | On one machine, set `RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER=0`. |

On Slurm, export `RAY_AUTH_MODE=token`, set `HEAD` to the job's first node, and start this command. It is untested.
It ends with `ray stop`, which would also end your other Ray jobs on a shared node.

    srun --nodes=4 --tasks-per-node=1 --cpus-per-task=64 --gpus-per-task=8 \
        ray symmetric-run --address $HEAD:6379 --min-nodes 4 --num-cpus=64 --num-gpus=8 -- \
        python -m bench run --profile table1 --executor ray --address $HEAD:6379 --out /shared/table1

Source: Ray 2.60, docs.ray.io, "Token authentication".

Example:
    >>> count_workers_on_node({"CPU": 1.0, "GPU": 0.5}, {"CPU": 8.0, "GPU": 2.0})
    4
"""

import json
import logging
import os
import secrets
import signal
import socket
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Any

from bench._system.console import log_message
from bench._system.resources import count_usable_cores
from bench.config.environment import temporary_env
from bench.config.profile import RunSettings
from bench.errors import BenchError, ConfigError
from bench.execution.executors.budget import ACTIVATION_BYTES, WITH_TORCH, count_fitting_workers
from bench.planning.hardware import GIGABYTE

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


class Cluster:
    """The cluster of a run: the caller's connection, or else `run.address`, `RAY_ADDRESS` or a new local cluster.

    Args:
        connection: Closes the connection, unless it is the caller's.
        only_scores: Whether the workers generate nothing.

    Attributes:
        is_local: Whether this run has started the cluster.
        excluded: The IDs of the nodes that get no workers.
    """

    def __init__(self, run: RunSettings, connection: ExitStack, *, only_scores: bool) -> None:
        self.is_local = False
        self.excluded: list[str] = []
        self._run = run
        self._connection = connection
        self._only_scores = only_scores
        self._may_fall_back = not run.address and not _is_connected()
        try:
            self._open(choose_address(run))
        except ConfigError as error:
            self.fall_back(error)

    def _open(self, address: str) -> None:
        if not _is_connected():
            self.is_local = address == "local"
            least = fit_resources(self._run, [], only_scores=self._only_scores)
            self._connection.enter_context(connect(address, self._run.workers, least))
        elif self._run.address not in ("", "auto", address):
            log_message(f"warning: ignoring the address {self._run.address}: ray.init has connected to {address}")
        if not self.count_workers() and not self.is_local and has_autoscaler():
            _wait_for_node(self.choose_resources())
        require_capacity(self.choose_resources())

    def fall_back(self, error: BenchError) -> None:
        """Replace a cluster that only `RAY_ADDRESS` has selected with a local one. For any other, raise the error."""
        if self.is_local or not self._may_fall_back:
            raise error
        log_message(f"warning: starting a local cluster, because the one in RAY_ADDRESS cannot do the work: {error}")
        self._connection.close()
        self.excluded.clear()
        self._open("local")

    def _read_resources(self) -> dict[str, dict[str, float]]:
        return {node["NodeID"]: node["Resources"] for node in _live_nodes() if node["NodeID"] not in self.excluded}

    def choose_resources(self) -> dict[str, float]:
        """Return the resources that a new worker reserves."""
        return fit_resources(self._run, self._read_resources().values(), only_scores=self._only_scores)

    def list_usable_nodes(self) -> dict[str, int]:
        """Return the ID of each node that is large enough for a worker, with the number of workers that fit."""
        nodes = self._read_resources()
        need = fit_resources(self._run, nodes.values(), only_scores=self._only_scores)
        return {node: count for node in nodes if (count := count_workers_on_node(need, nodes[node]))}

    def count_workers(self) -> int:
        """Return how many workers fit on the usable nodes, regardless of what currently runs there."""
        return sum(self.list_usable_nodes().values())


def choose_address(run: RunSettings) -> str:
    """Return the address of the cluster that a run tries first."""
    if _is_connected():
        return str(sys.modules["ray"].get_runtime_context().gcs_address)
    return run.address or os.environ.get("RAY_ADDRESS") or "local"


def _is_connected() -> bool:
    ray = sys.modules.get("ray")
    return ray is not None and bool(ray.is_initialized())


def fit_resources(run: RunSettings, nodes: Iterable[Mapping[str, float]], *, only_scores: bool) -> dict[str, float]:
    """Return the `worker_resources`, with a default number of CPUs that leaves no GPU and no small node unused.

    Generation on a CPU keeps `run.threads`, because it always runs that many threads. A worker that only scores on
    CPUs reserves one, or up to `run.threads` if the memory or `--workers` limits the number of workers.
    """
    need = worker_resources(run)
    if run.cpus_per_worker or not ("GPU" in need or only_scores):
        return need
    shares = []
    for node in nodes:
        cpus = node.get("CPU", 0.0)
        if "GPU" in need:
            workers = count_workers_on_node({"GPU": need["GPU"]}, node)
        else:
            fitting = count_fitting_workers(int(node.get("memory", 0)), WITH_TORCH.resident_bytes + ACTIVATION_BYTES)
            workers = min(int(cpus), run.workers or fitting)
        if cpus and workers:
            shares.append(cpus / workers)
    share = min(run.threads, min(shares, default=1))
    # Ray accepts a fraction only below 1, and with up to four decimals.
    return need | {"CPU": int(share) if share >= 1 else int(share * 10_000) / 10_000}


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
        f"a worker needs {describe_resources(need)}, which no node of the cluster has. The maximum per node is "
        f"{largest['CPU']:g} CPUs and {largest['GPU']:g} GPUs. Lower --gpus-per-worker or --cpus-per-worker, or use "
        "--device cpu"
    )


def describe_resources(need: Mapping[str, float]) -> str:
    """Describe the resources of a worker."""
    gpus = f", {need['GPU']:g} GPUs" if "GPU" in need else ""
    memory = f", {need['memory'] / GIGABYTE:g} GB of memory" if "memory" in need else ""
    return f"{need['CPU']:g} CPUs{gpus}{memory}"


def has_autoscaler() -> bool:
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
        f"note: no node has {describe_resources(need)} yet. Waiting up to {SCALE_UP_SECONDS / 60:g} minutes for the "
        "cluster to add one; press Ctrl-C if it does not autoscale."
    )
    request = ray.util.placement_group([dict(need)])
    try:
        ray.wait([request.ready()], timeout=SCALE_UP_SECONDS)
    finally:
        ray.util.remove_placement_group(request)


@contextmanager
def connect(address: str, workers: int, need: Mapping[str, float]) -> Iterator[None]:
    """Connect to a Ray cluster for the duration of the block. "local" starts one with room for `workers` workers."""
    _set_ray_defaults(address)
    try:
        import ray
    except ImportError as cause:
        raise ConfigError("--executor ray needs Python 3.14 and Ray: pip install 'longvideo-bench[ray]'") from cause
    if address not in ("local", "auto"):
        _check_reachable(address)
    with ExitStack() as stack:
        local_options: dict[str, Any] = {}
        if address == "local":
            stack.enter_context(_without_outside_contact())
            local_options = {
                "include_dashboard": False,
                "num_cpus": max(count_usable_cores(), max(1, workers) * int(need["CPU"])),
                "resources": {"TPU": 0},  # On a machine with TPUs, detecting them queries Google's metadata server.
            }
        stack.callback(ray.shutdown)
        on_termination = signal.getsignal(signal.SIGTERM)
        try:
            ray.init(address=address, log_to_driver=False, logging_level=logging.ERROR, **local_options)
        except Exception as cause:  # On an overloaded machine, Ray raises a plain Exception.
            first_line = (str(cause).strip().splitlines() or [type(cause).__name__])[0]
            advice = "" if address == "local" else ". Run the command on one of its nodes, with the cluster's token"
            raise ConfigError(f"--address {address}: cannot connect to a Ray cluster ({first_line}){advice}") from cause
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
    from unittest import mock

    replacements = {
        "ray._private.services.start_api_server": lambda *arguments, **options: (None, None),  # as if it had failed
        "ray._private.ray_constants.ENABLE_RAY_CLUSTER": False,
    }
    with ExitStack() as patches:
        patches.enter_context(temporary_env(**{MULTI_NODE_VARIABLE: "0"}))  # for Ray's own processes
        for target, replacement in replacements.items():
            try:
                patches.enter_context(mock.patch(target, replacement))
            except AttributeError, ImportError:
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
        if ray_core := sys.modules.get("ray._raylet"):  # It has already read both variables.
            ray_core.Config.initialize("")
            ray_core.AuthenticationTokenLoader.instance().reset_cache()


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
