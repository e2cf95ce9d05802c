"""The Ray actor, which gives its process the driver's environment before it imports the benchmark.

The driver sends this module's code with the actor, so that even a node with another release, or with none, can say
what is wrong. The top level must therefore import only the standard library.
"""

from __future__ import annotations

import hashlib
import os
import pickle
import signal
import socket
import sys
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from importlib import metadata
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from bench.planning.grid import Grid
    from bench.planning.task import Outcome, Task

CACHE_VARIABLES = ("XDG_CACHE_HOME", "HF_HOME", "HF_HUB_CACHE", "HUGGINGFACE_HUB_CACHE", "TORCH_HOME")


class DriverEnvironment(NamedTuple):
    """The part of the driver's environment that workers take over. All paths are absolute.

    Attributes:
        folder: The working directory.
        python_path: The entries of `PYTHONPATH`.
        script_path: The entries of `sys.path` that have the user's own modules.
        caches: The `CACHE_VARIABLES` that are set.
        cache_entries: The files and folders that the run may need, relative to their cache.
        variables: Further variables to set.
    """

    folder: str
    python_path: list[str]
    script_path: list[str]
    caches: dict[str, str]
    cache_entries: list[str]
    variables: dict[str, str]

    def apply(self) -> None:
        """Change this process."""
        with suppress(OSError):  # The check of the node names the files that are missing as a result.
            os.chdir(self.folder)
        # Ray adds the driver's folder, where a file such as bench.py would hide a package.
        own_path = [entry for entry in sys.path if entry != self.folder or entry in self.script_path]
        sys.path[:] = dict.fromkeys([*self.python_path, *own_path, *self.script_path])
        if self.python_path:
            os.environ["PYTHONPATH"] = os.pathsep.join(dict.fromkeys([*self.python_path, *read_python_path()]))
        os.environ.update(choose_caches(self.caches, self.cache_entries) | self.variables)


def read_python_path() -> list[str]:
    """Return the entries of `PYTHONPATH` as absolute paths."""
    value = os.environ.get("PYTHONPATH")
    return [str(Path(entry).absolute()) for entry in value.split(os.pathsep)] if value else []


def locate_caches(variables: Mapping[str, str]) -> dict[str, Path]:
    """Return the folders that huggingface_hub and torch derive from these variables."""
    base = variables.get("XDG_CACHE_HOME") or "~/.cache"
    home = variables.get("HF_HOME") or f"{base}/huggingface"
    folders = {
        "XDG_CACHE_HOME": base,
        "HF_HOME": home,
        "HF_HUB_CACHE": variables.get("HF_HUB_CACHE") or variables.get("HUGGINGFACE_HUB_CACHE") or f"{home}/hub",
        "TORCH_HOME": variables.get("TORCH_HOME") or f"{base}/torch",
    }
    return {name: Path(os.path.expanduser(folder)) for name, folder in folders.items()}  # noqa: PTH111 - never raises


def choose_caches(driver_caches: Mapping[str, str], entries: Collection[str]) -> dict[str, str]:
    """Return the variables that select the driver's caches, except where this node's own have more of the `entries`."""

    def rate(cache: Path) -> tuple[int, bool]:
        has_content = os.access(cache, os.R_OK) and any(cache.glob("*/*"))
        return sum(os.access(cache / entry, os.R_OK) for entry in entries), has_content

    own = locate_caches(os.environ)
    default = locate_caches({})
    offered = locate_caches({name: folder for name, folder in driver_caches.items() if os.access(folder, os.R_OK)})
    chosen = own | {name: folder for name, folder in offered.items() if folder != default[name]}
    if rate(own["HF_HUB_CACHE"]) > rate(chosen["HF_HUB_CACHE"]):
        chosen.update(HF_HOME=own["HF_HOME"], HF_HUB_CACHE=own["HF_HUB_CACHE"])
    if rate(own["TORCH_HOME"]) > rate(chosen["TORCH_HOME"]):
        chosen["TORCH_HOME"] = own["TORCH_HOME"]
    if chosen == own:
        return {}
    token = own["HF_HOME"] / "token"
    if "HF_TOKEN_PATH" not in os.environ and os.access(token, os.R_OK):
        chosen["HF_TOKEN_PATH"] = token  # The node stays logged in.
    return {name: str(path) for name, path in chosen.items()}


class Installation(NamedTuple):
    """The benchmark's version on one machine, and the hashes of its source files by relative path."""

    version: str
    hashes: dict[str, str]


def read_installation(files: Iterable[str]) -> Installation:
    """Hash the source files that exist, without importing any. Line endings do not count."""
    version = next((package.version for package in metadata.distributions(name="longvideo-bench")), "")
    spec = find_spec("bench")
    if spec is None or spec.origin is None:
        return Installation("", {})
    root = Path(spec.origin).resolve().parents[1]
    contents = {name: (root / name).read_bytes().replace(b"\r\n", b"\n") for name in files if (root / name).is_file()}
    return Installation(version, {name: hashlib.sha256(content).hexdigest() for name, content in contents.items()})


class RayWorker:
    """Wraps a `Worker` on a cluster node. Our own objects arrive as bytes, because loading them imports our modules."""

    def __init__(self, environment: DriverEnvironment) -> None:
        # When the driver dies, Ray sends SIGTERM and turns it into an exception in the running task, which would be
        # recorded as a failure of the method. With the default handler, the video simply stays unfinished.
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        environment.apply()

    def identify_node(self) -> tuple[str, str]:
        """Return the ID and the host name of this node."""
        import ray

        return ray.get_runtime_context().get_node_id(), socket.gethostname()

    def read_installation(self, files: list[str]) -> Installation:
        """Return this node's version of the benchmark."""
        return read_installation(files)

    def call(self, function: bytes) -> object:
        """Call a pickled function on this node."""
        return _unpickle(function)()

    def start(self, grid: bytes, location: str, cores: int) -> None:
        """Create the worker. `cores` is its share of the node's cores, or 0 for no limit."""
        planned: Grid = _unpickle(grid)
        from bench.execution.worker import Worker
        from bench.store.store import open_store

        sources = {name: source.relocate() for name, source in planned.sources.items()}
        self._worker = Worker(replace(planned, sources=sources), open_store(location, records=False))
        if cores:
            self._worker.limit_cores(cores)

    def run(self, task: Task) -> Outcome:
        """Run a task."""
        return self._worker.run(task)

    def close(self) -> None:
        """End the processes of the worker's methods."""
        self._worker.close()


def _unpickle(data: bytes) -> Any:
    """Prepare the imports as the command line does, and load an object from the driver."""
    from bench.config.environment import prefer_our_packages, stop_busy_waiting, use_file_backend

    prefer_our_packages()
    stop_busy_waiting()
    use_file_backend()
    return pickle.loads(data)  # noqa: S301 - Ray unpickles all other arguments too
