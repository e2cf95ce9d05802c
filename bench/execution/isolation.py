"""Prevent a plugin's changes to global state from affecting other methods and metrics.

Whatever a plugin sets during its own steps, torch and NumPy use the benchmark's settings outside of them. Importing
torch takes seconds, so this module does not import it. It applies the settings as soon as other code does.

Example:
    >>> import torch
    >>> with plugin_step() as changed:
    ...     torch.set_default_dtype(torch.float64)
    >>> changed, torch.get_default_dtype()
    ({"torch's default dtype": torch.float64}, torch.float32)
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import random
import sys
import threading
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from importlib.abc import MetaPathFinder
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import numpy as np

from bench.errors import sanitize

THREADS = "torch's number of threads"


class GlobalSetting(NamedTuple):
    """A global setting that affects numerical results: its getter, its setter and the benchmark's value."""

    read: Callable[[], Any]
    write: Callable[[Any], object]
    default: Any


@contextlib.contextmanager
def isolated_state(seed: int, threads: int, warned: list[str]) -> Iterator[None]:
    """Run the plugins of one task in a reproducible process state, and restore the previous state afterwards.

    Args:
        seed: The seed of the global random generators.
        threads: The number of torch threads. It affects the rounding of sums, and thus the generated frames.
        warned: A list that receives a warning for each thread that is still running at the end.
    """
    running = set(threading.enumerate())
    environment = dict(os.environ)
    with (
        _apply_settings(lambda name, setting: threads if name == THREADS else setting.default, {}),
        on_import("torch", lambda: sys.modules["torch"].manual_seed(seed)),
        contextlib.chdir(Path.cwd()),
        warnings.catch_warnings(),
        _redirect_stdout_to_stderr(),
    ):
        seed_generators(seed)
        try:
            yield
        finally:
            os.environ.update(environment)  # New variables stay, because libraries add some on import.
    for thread in set(threading.enumerate()) - running:
        if not thread.daemon and not thread.name.startswith("ThreadPoolExecutor"):  # Pool threads exit by themselves.
            warned.append(f"a plugin left the thread {sanitize(thread.name)} running; the command waits for it")


@contextlib.contextmanager
def plugin_step(plugin_settings: dict[str, Any] | None = None) -> Iterator[dict[str, Any]]:
    """Run one step of a plugin with its own torch and NumPy settings, then restore the benchmark's settings.

    `plugin_settings` holds the settings that the previous step left, and is updated with those that this step leaves. A
    generator function can therefore configure torch once for all of its chunks.
    """
    changed = {} if plugin_settings is None else plugin_settings
    with _apply_settings(lambda name, setting: changed.get(name), changed):
        yield changed


def changed_state_warnings(plugin: str, settings: Iterable[str]) -> list[str]:
    """Return a warning for each setting that a plugin changed."""
    return [f"{plugin} changed {name}, which was restored" for name in settings]


@contextlib.contextmanager
def _apply_settings(get_value: Callable[[str, GlobalSetting], Any], changes: dict[str, Any]) -> Iterator[None]:
    """Apply settings during a block, and restore them afterwards.

    `get_value` returns the value for a setting, or None to leave it alone. `changes` receives the settings that differ
    from their original values at the end of the block.
    """
    before: dict[str, tuple[GlobalSetting, Any]] = {}

    def write(settings: Mapping[str, GlobalSetting]) -> None:
        for name, setting in settings.items():
            before[name] = setting, setting.read()
            if (value := get_value(name, setting)) not in (None, before[name][1]):
                setting.write(value)

    errors = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}
    write({"NumPy's error handling": GlobalSetting(np.geterr, lambda value: np.seterr(**value), errors)})
    with on_import("torch", lambda: write(_torch_settings())):
        try:
            yield
        finally:
            changes.clear()
            for name, (setting, value) in before.items():
                if (current := setting.read()) != value:
                    changes[name] = current
                    setting.write(value)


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


def seed_generators(seed: int) -> None:
    """Seed the global generators of Python, NumPy and, if it is imported, torch. Plugins may use them."""
    random.seed(seed)
    np.random.seed(seed % 2**32)  # noqa: NPY002
    if "torch" in sys.modules:
        sys.modules["torch"].manual_seed(seed)


@cache
def _torch_settings() -> Mapping[str, GlobalSetting]:
    """Return the global torch settings that affect numerical results, by their name in warnings."""
    import torch

    cudnn = torch.backends.cudnn

    def set_algorithms(value: tuple[bool, bool, bool]) -> None:
        cudnn.benchmark, cudnn.deterministic, cudnn.enabled = value

    return {
        "torch's default dtype": GlobalSetting(torch.get_default_dtype, torch.set_default_dtype, torch.float32),
        "torch's default device": GlobalSetting(
            torch.get_default_device,
            lambda device: torch.set_default_device(None if device.type == "cpu" else device),
            torch.device("cpu"),
        ),
        THREADS: GlobalSetting(torch.get_num_threads, torch.set_num_threads, 1),
        "torch's gradient mode": GlobalSetting(torch.is_grad_enabled, torch.set_grad_enabled, True),
        "torch's deterministic algorithms": GlobalSetting(
            torch.are_deterministic_algorithms_enabled, torch.use_deterministic_algorithms, False
        ),
        "torch's cuDNN settings": GlobalSetting(
            lambda: (cudnn.benchmark, cudnn.deterministic, cudnn.enabled), set_algorithms, (False, False, True)
        ),
        "torch's float32 precision": GlobalSetting(
            _get_precision, _set_precision, ("none", "ieee", "ieee", "tf32", "tf32", "none")
        ),
    }


def _precision_backends() -> tuple[Any, ...]:
    """Return the torch backends with an `fp32_precision`: the default, matrix products, convolutions and RNNs."""
    import torch

    backends: Any = torch.backends  # torch's type stubs do not list all backends.
    return (
        backends,
        backends.cuda.matmul,
        backends.mkldnn.matmul,
        backends.cudnn.conv,
        backends.cudnn.rnn,
        backends.mkldnn.conv,
    )


def _get_precision() -> tuple[str, ...]:
    """Read `fp32_precision` of each backend. torch's older getters raise an error once it has been set."""
    return tuple(backend.fp32_precision for backend in _precision_backends())


def _set_precision(value: tuple[str, ...]) -> None:
    """Set the precisions, through torch's older setters first so that plugins see consistent values in both APIs."""
    import torch

    _, gpu, cpu, conv, rnn, _ = value
    torch.set_float32_matmul_precision({"tf32": "high", "bf16": "medium"}.get(cpu, "highest"))
    if torch.backends.cuda.matmul.fp32_precision != gpu:
        torch.backends.cuda.matmul.allow_tf32 = gpu == "tf32"
    torch.backends.cudnn.allow_tf32 = conv == rnn == "tf32"
    for backend, precision in zip(_precision_backends(), value, strict=True):
        if backend.fp32_precision != precision:
            backend.fp32_precision = precision


# -- import hooks ------------------------------------------------------------------------------------------------------


@contextlib.contextmanager
def on_import(name: str, callback: Callable[[], object]) -> Iterator[None]:
    """Call a function before a module can be used: now if it is already imported, otherwise right after its import.

    If these contexts are nested, the outer function is called first.
    """
    if name in sys.modules:
        callback()
        yield
        return
    finder = _ImportHook(name, callback)
    sys.meta_path.insert(0, finder)
    try:
        yield
    finally:
        sys.meta_path.remove(finder)


class _ImportHook(MetaPathFinder):
    """Delegates the lookup of one module to the other finders, and calls a function after the module is executed."""

    def __init__(self, name: str, callback: Callable[[], object]) -> None:
        self._name = name
        self._callback = callback

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if fullname != self._name:
            return None
        others = sys.meta_path[sys.meta_path.index(self) + 1 :]
        specs = (finder.find_spec(fullname, path, target) for finder in others)
        spec = next(filter(None, specs), None)
        if spec is not None and spec.loader is not None:
            execute = spec.loader.exec_module

            def exec_module(module: ModuleType) -> None:
                execute(module)
                self._callback()

            spec.loader.exec_module = exec_module  # type: ignore[method-assign]
        return spec
