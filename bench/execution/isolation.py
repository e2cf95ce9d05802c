"""Keeps what a plugin changes in its process away from the numbers of others.

Torch and NumPy have our settings whenever a plugin is not running, whatever it sets for its own steps. Torch takes
seconds to import: it is left to those who use it, and has our settings from its import on.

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
    """A global setting that changes numbers: how to read and write it, and the value that we compute under."""

    read: Callable[[], Any]
    write: Callable[[Any], object]
    ours: Any


@contextlib.contextmanager
def isolated_state(seed: int, threads: int, warned: list[str]) -> Iterator[None]:
    """Runs all plugins of one cell, in a process that does not depend on what ran before; it is the same afterwards.

    Sums of floats, and so bytes, depend on how many `threads` torch splits them into. `warned` takes a sentence about
    every thread that goes on.
    """
    running, environment = set(threading.enumerate()), dict(os.environ)
    with (
        _apply_settings(lambda name, setting: threads if name == THREADS else setting.ours, {}),
        on_import("torch", lambda: sys.modules["torch"].manual_seed(seed)),
        contextlib.chdir(Path.cwd()),
        warnings.catch_warnings(),
        _redirect_stdout_to_stderr(),
    ):
        seed_generators(seed)
        try:
            yield
        finally:
            os.environ.update(environment)  # libraries add variables of their own when they are imported: these stay
    for thread in set(threading.enumerate()) - running:
        if not thread.daemon and not thread.name.startswith("ThreadPoolExecutor"):  # those of a pool end by themselves
            warned.append(f"a plugin left the thread {sanitize(thread.name)} behind: the command waits for its end")


@contextlib.contextmanager
def plugin_step(theirs: dict[str, Any] | None = None) -> Iterator[dict[str, Any]]:
    """Runs a step of a plugin under its own settings of torch and NumPy, and gives us ours back.

    `theirs` holds by name what the step before left, and then what this one leaves: a generator may set torch up once.
    """
    changed = {} if theirs is None else theirs
    with _apply_settings(lambda name, setting: changed.get(name), changed):
        yield changed


def changed_state_warnings(plugin: str, settings: Iterable[str]) -> list[str]:
    """Returns a warning for each setting that a plugin changed."""
    return [f"{plugin} changed {name}, which was put back" for name in settings]


@contextlib.contextmanager
def _apply_settings(value_of: Callable[[str, GlobalSetting], Any], left: dict[str, Any]) -> Iterator[None]:
    """Runs a block with settings written, but for those whose value is None; `left` takes what differs at its end."""
    before: dict[str, tuple[GlobalSetting, Any]] = {}

    def write(settings: Mapping[str, GlobalSetting]) -> None:
        for name, setting in settings.items():
            before[name] = setting, setting.read()
            if (value := value_of(name, setting)) not in (None, before[name][1]):
                setting.write(value)

    errors = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}
    write({"NumPy's handling of errors": GlobalSetting(np.geterr, lambda value: np.seterr(**value), errors)})
    with on_import("torch", lambda: write(_torch_settings())):
        try:
            yield
        finally:
            left.clear()
            for name, (setting, value) in before.items():
                if (now := setting.read()) != value:
                    left[name] = now
                    setting.write(value)


@contextlib.contextmanager
def _redirect_stdout_to_stderr() -> Iterator[None]:
    """Sends to standard error what is printed, by libraries in C, too: standard output holds results only."""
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
    """Returns the seed of the global generators while a cell is made: from its key, so that order does not matter."""
    return int.from_bytes(hashlib.sha256(key.encode()).digest()[:4])


def seed_generators(seed: int) -> None:
    """Seeds the global generators of Python, NumPy and, where it is loaded, torch: plugins may draw from them."""
    random.seed(seed)
    np.random.seed(seed % 2**32)  # noqa: NPY002
    if "torch" in sys.modules:
        sys.modules["torch"].manual_seed(seed)


@cache
def _torch_settings() -> Mapping[str, GlobalSetting]:
    """Returns the global settings of torch that change numbers, by name."""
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
        "torch's recording of gradients": GlobalSetting(torch.is_grad_enabled, torch.set_grad_enabled, True),
        "torch's deterministic algorithms": GlobalSetting(
            torch.are_deterministic_algorithms_enabled, torch.use_deterministic_algorithms, False
        ),
        "torch's choice of algorithms": GlobalSetting(
            lambda: (cudnn.benchmark, cudnn.deterministic, cudnn.enabled), set_algorithms, (False, False, True)
        ),
        "torch's precision of products": GlobalSetting(
            _get_precision, _set_precision, ("none", "ieee", "ieee", "tf32", "tf32", "none")
        ),
    }


def _precision_backends() -> tuple[Any, ...]:
    """Returns the parts of torch with an `fp32_precision`: the default, products, convolutions, recurrent networks."""
    import torch

    parts: Any = torch.backends  # torch's types do not know all of them
    return parts, parts.cuda.matmul, parts.mkldnn.matmul, parts.cudnn.conv, parts.cudnn.rnn, parts.mkldnn.conv


def _get_precision() -> tuple[str, ...]:
    """Reads `fp32_precision`: torch's older getters raise once anyone has set that."""
    return tuple(part.fp32_precision for part in _precision_backends())


def _set_precision(value: tuple[str, ...]) -> None:
    """Sets precisions by the older functions first, so that plugins which read those find them in step."""
    import torch

    _, gpu, cpu, conv, rnn, _ = value
    torch.set_float32_matmul_precision({"tf32": "high", "bf16": "medium"}.get(cpu, "highest"))
    if torch.backends.cuda.matmul.fp32_precision != gpu:
        torch.backends.cuda.matmul.allow_tf32 = gpu == "tf32"
    torch.backends.cudnn.allow_tf32 = conv == rnn == "tf32"
    for part, precision in zip(_precision_backends(), value, strict=True):
        if part.fp32_precision != precision:
            part.fp32_precision = precision


# -- torch, once somebody imports it -----------------------------------------------------------------------------------


@contextlib.contextmanager
def on_import(name: str, then: Callable[[], object]) -> Iterator[None]:
    """Calls a function once, before anybody can use a library: now if it is loaded, else right behind its import.

    Contexts may lie within each other: the outer one's function is called first.
    """
    if name in sys.modules:
        then()
        yield
        return
    finder = _ImportHook(name, then)
    sys.meta_path.insert(0, finder)
    try:
        yield
    finally:
        sys.meta_path.remove(finder)


class _ImportHook(MetaPathFinder):
    """Finds one module by the finders behind it, and has a function called behind its import."""

    def __init__(self, name: str, then: Callable[[], object]) -> None:
        self._name, self._then = name, then

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if fullname != self._name:
            return None
        others = sys.meta_path[sys.meta_path.index(self) + 1 :]
        spec = next((found for finder in others if (found := finder.find_spec(fullname, path, target))), None)
        if spec is not None and spec.loader is not None:
            execute = spec.loader.exec_module

            def exec_module(module: ModuleType) -> None:
                execute(module)
                self._then()

            spec.loader.exec_module = exec_module  # type: ignore[method-assign]
        return spec
