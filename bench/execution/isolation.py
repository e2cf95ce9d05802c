"""Give each task a reproducible process state: seeded generators, fixed settings, and a protected standard output.

A user's method has a process of its own; see `bench.execution.placement`. Metrics share their worker's process.
"""

import contextlib
import hashlib
import os
import random
import sys
import threading
import warnings
from collections.abc import Iterator
from pathlib import Path

import numpy as np

from bench._system.devices import select_gpu
from bench._system.global_settings import default_settings
from bench._system.import_hooks import on_import
from bench.errors import sanitize


@contextlib.contextmanager
def isolated_state(seed: int, threads: int, warned: list[str], device: str = "cpu") -> Iterator[None]:
    """Run the plugins of one task in a reproducible process state, and restore the previous state afterwards.

    Args:
        seed: The seed of the global random generators.
        threads: The number of torch threads. It affects the rounding of sums, and thus the generated frames.
        warned: A list that receives a warning for each thread that is still running at the end.
        device: The run's device. If it names a GPU, that becomes the current one.
    """
    running = set(threading.enumerate())
    environment = dict(os.environ)
    with (
        default_settings(threads),
        select_gpu(device),
        seeded_generators(seed),
        contextlib.chdir(Path.cwd()),
        warnings.catch_warnings(),
        _redirect_stdout_to_stderr(),
    ):
        try:
            yield
        finally:
            os.environ.update(environment)  # New variables stay, because libraries add some on import.
    for thread in set(threading.enumerate()) - running:
        if not thread.daemon and not thread.name.startswith("ThreadPoolExecutor"):  # Pool threads exit by themselves.
            warned.append(f"a plugin left the thread {sanitize(thread.name)} running; the command waits for it")


@contextlib.contextmanager
def _redirect_stdout_to_stderr() -> Iterator[None]:
    """Redirect stdout to stderr, including the output of C libraries. Stdout is reserved for results."""
    sys.stdout.flush()
    output = os.dup(1)
    os.dup2(2, 1)
    try:
        with contextlib.redirect_stdout(sys.stderr):
            yield
    finally:
        os.dup2(output, 1)
        os.close(output)


def seed_from_key(key: str) -> int:
    """Derive the seed of the global generators from a video's key, so that the order of tasks does not matter."""
    return int.from_bytes(hashlib.sha256(key.encode()).digest()[:4])


def seeded_generators(seed: int) -> contextlib.AbstractContextManager[None]:
    """Seed the global generators of Python and NumPy, and return a context that seeds torch once it is imported."""
    random.seed(seed)
    np.random.seed(seed % 2**32)  # noqa: NPY002
    return on_import("torch", lambda: sys.modules["torch"].manual_seed(seed))
