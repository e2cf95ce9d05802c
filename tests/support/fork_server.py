"""Fork workers and the processes of methods from a server that has already imported the benchmark. Linux only.

Each would otherwise spend about a second on the same imports. A forked process runs the same `python -c` program with
the same variables, folder and descriptors, is a child of its caller, and has seen no plugin. It differs from a new one:

- `PRELOADED` was imported under the server's variables, with one thread and without the working folder on the path.
- It has the server's hash seed, signal mask and resource limits, and `/proc` shows the server's command and variables.
- A worker has one more child: its own server.

The fork server of `multiprocessing` cannot replace this one: its processes are not the caller's children, and skip
`atexit` functions. `tests/chaos/forking.py` forks the caller itself, which is unsafe once it has threads or PyTorch.
"""

import ctypes
import fcntl
import gc
import importlib
import multiprocessing.util
import os
import runpy
import signal
import subprocess
import sys
import threading
import time
from contextlib import contextmanager
from multiprocessing.connection import Connection, Pipe
from multiprocessing.reduction import recv_handle, send_handle
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple

from bench._system.garbage_collection import creating_long_lived_objects
from bench.config.catalog import find_plugins
from bench.config.environment import SAFE_PATH_MARKER, SAFE_PATH_VARIABLE
from bench.execution import method_process

PRELOADED = ("bench.execution.executors.processes", "av", "cv2", "psutil", "PIL.Image")

NETWORK_LIBRARIES = ("diffusers.models.unets", "diffusers.pipelines.pipeline_utils", "transformers.modeling_utils")
"""The toy models spend most of their first video on these imports."""

FORKING_BENCH = ("-c", f"import {__name__}; {__name__}.run_command()")
"""Python's arguments in place of `-m bench`, for a command in a subprocess that gets a server of its own."""

PR_SET_CHILD_SUBREAPER = 36
"""The option of `prctl` with which a process becomes the parent of its orphaned descendants."""

WORKER_FLAG = "--multiprocessing-fork"


class Request(NamedTuple):
    """A process to start. `descriptors` has the numbers that it expects for the files that are sent next."""

    argv: list
    environment: dict
    folder: Path
    descriptors: list


class Child:
    """A child process, with the part of the interface of `subprocess.Popen` that the benchmark needs."""

    def __init__(self, pid):
        self.pid = pid
        self.returncode = None

    def poll(self):
        if self.returncode is None:
            pid, status = os.waitpid(self.pid, os.WNOHANG)
            self.returncode = os.waitstatus_to_exitcode(status) if pid else None
        return self.returncode

    def wait(self, timeout=600):
        deadline = time.monotonic() + timeout
        while self.poll() is None:
            if time.monotonic() > deadline:
                raise subprocess.TimeoutExpired("forked", timeout)
            time.sleep(0.005)
        return self.returncode

    def kill(self):
        if self.poll() is None:
            os.kill(self.pid, signal.SIGKILL)


class ForkClient:
    """Starts processes through a server that is a child of this process."""

    def __init__(self, connection):
        self._connection = connection
        self._lock = threading.Lock()
        self._awaits_reply = False
        self._spawn = multiprocessing.util.spawnv_passfds

    def install(self, set_attribute):
        """Replace the two functions through which the benchmark starts Python."""
        set_attribute(multiprocessing.util, "spawnv_passfds", self._start_worker)
        set_attribute(method_process, "subprocess", SimpleNamespace(**vars(subprocess) | {"Popen": self._start_method}))

    def _start_worker(self, executable, argv, descriptors):
        if WORKER_FLAG not in argv:  # Python's resource tracker
            return self._spawn(executable, argv, descriptors)
        return self._start(argv, os.environ, {number: number for number in (1, 2, *descriptors)})

    def _start_method(self, argv, *, stdin, stdout, stderr, env, pass_fds):
        descriptors = {1: stdout.fileno(), 2: stderr.fileno()} | {number: number for number in pass_fds}
        if stdin != subprocess.DEVNULL:
            descriptors[0] = stdin
        return Child(self._start(argv, env, descriptors))

    def _start(self, argv, environment, descriptors):
        """Return the ID of a new process. `descriptors` maps its descriptors to those of this process."""
        with self._lock, _adopt_orphans():
            assert not self._awaits_reply, "an earlier test was interrupted while it started a process"
            self._awaits_reply = True
            self._connection.send(Request(argv, dict(environment), Path.cwd(), list(descriptors)))
            for descriptor in descriptors.values():
                send_handle(self._connection, descriptor, None)
            pid = self._connection.recv()
            self._connection.recv()  # Its first parent has exited, so it is now our child.
            self._awaits_reply = False
        return pid


@contextmanager
def _adopt_orphans():
    prctl = ctypes.CDLL(None).prctl
    assert prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
    try:
        yield
    finally:
        prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)


@contextmanager
def start_server(libraries=()):
    """Yield the client of a new server, which also imports `libraries`. It exits if this process dies."""
    ours, theirs = Pipe()
    program = f"import {__name__}; {__name__}.main({theirs.fileno()}, {libraries})"
    with theirs:
        server = subprocess.Popen(
            [sys.executable, "-P", "-c", program],
            env=os.environ | {"PYTHONPATH": str(Path(__file__).parents[2]), "OMP_NUM_THREADS": "1"},
            stdin=subprocess.DEVNULL,
            pass_fds=[theirs.fileno()],
        )
    with server, ours:
        try:
            yield ForkClient(ours)
        finally:
            server.kill()  # A forked copy of this process may keep the connection open.


def run_command():
    """The program of `FORKING_BENCH`."""
    sys.path[0] = str(Path.cwd())  # as with `-m`
    if sys.platform == "linux":
        _preload()
        _fork_server()
    runpy.run_module("bench", run_name="__main__", alter_sys=True)


# -- in the server -----------------------------------------------------------------------------------------------------


def main(descriptor, libraries):
    _preload(libraries)
    _run_requests(Connection(descriptor))


def _preload(libraries=()):
    with creating_long_lived_objects():
        for name in (*PRELOADED, *libraries):
            importlib.import_module(name)
        find_plugins(user_methods=False)  # imports the built-in methods and metrics
    gc.freeze()


def _run_requests(connection):
    request = _serve(connection)
    if WORKER_FLAG in request.argv:  # A worker needs a server of its own to become the parent of its methods.
        _fork_server(unused_descriptors=set(request.descriptors) - {1, 2})
    _run_program(request)
    sys.exit()  # A process from `_fork_server` must not return into the program of its parent.


def _fork_server(unused_descriptors=()):
    """Start later processes through a copy of this one."""
    ours, theirs = Pipe()
    if not os.fork():
        ours.close()
        for number in unused_descriptors:
            os.close(number)
        _run_requests(theirs)
    theirs.close()
    ForkClient(ours).install(setattr)


def _serve(connection):
    """Answer requests. This function returns only in the new processes, with their descriptors in place."""
    while True:
        try:
            request = connection.recv()
        except EOFError, ConnectionError:
            os._exit(0)
        received = {number: _receive_above(connection, max(request.descriptors)) for number in request.descriptors}
        first_parent = os.fork()
        if first_parent == 0:
            break
        for descriptor in received.values():
            os.close(descriptor)
        os.waitpid(first_parent, 0)
        connection.send(None)
    if pid := os.fork():
        connection.send(pid)
        os._exit(0)
    connection.close()
    for number, descriptor in received.items():
        os.dup2(descriptor, number)
        os.close(descriptor)
    return request


def _receive_above(connection, highest):
    """Receive a descriptor under a number that the new process does not expect for another file."""
    descriptor = recv_handle(connection)
    moved = fcntl.fcntl(descriptor, fcntl.F_DUPFD, highest + 1)
    os.close(descriptor)
    return moved


def _run_program(request):
    os.chdir(request.folder)
    os.environ.clear()
    os.environ.update(request.environment)
    if os.environ.get(SAFE_PATH_VARIABLE) == SAFE_PATH_MARKER:  # as `import bench` does
        del os.environ[SAFE_PATH_VARIABLE]
    program, *arguments = request.argv[request.argv.index("-c") + 1 :]
    sys.argv = ["-c", *arguments]
    exec(program, vars(sys.modules["__main__"]))
