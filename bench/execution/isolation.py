"""Keeps what a plugin changes in its process away from the numbers of others.

Torch and NumPy have our settings whenever a plugin is not running, whatever it sets for its own steps. Torch takes
seconds to import: it is left to those who use it, and has our settings from its import on. After each cell the working
directory, the environment and signal handlers are as they were; threads that go on are named, so that a fresh process
can take over.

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
import signal
import sys
import threading
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, partial
from importlib.abc import MetaPathFinder
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

import numpy as np

from bench.errors import sanitized

THREADS = "torch's number of threads"


class Setting(NamedTuple):
    """A global setting: how to read and write it, and for those that change numbers, the value we compute under."""

    read: Callable[[], Any]
    write: Callable[[Any], object]
    ours: Any = None


@dataclass
class Traces:
    """What plugins did in a cell: names of settings they changed, which are put back, and threads that go on."""

    changes: list[str] = field(default_factory=list)
    leftovers: list[str] = field(default_factory=list)


@contextlib.contextmanager
def plugin_step(theirs: dict[str, Any] | None = None) -> Iterator[dict[str, Any]]:
    """Runs a step of a plugin under its own settings of torch and NumPy, and gives us ours back.

    `theirs` holds by name what the step before left, and then what this one leaves: a generator may set torch up once.
    """
    changed, settings = {} if theirs is None else theirs, numpy_settings()
    ours = _read(settings)

    def include_torch() -> None:
        settings.update(torch_settings())
        ours.update(_read(torch_settings()))

    with once_imported("torch", include_torch):
        _write(settings, changed)
        try:
            yield changed
        finally:
            changed.clear()
            changed.update(_write(settings, ours))


@contextlib.contextmanager
def contained(seed: int, threads: int) -> Iterator[Traces]:
    """Runs all plugins of one cell, under settings that do not depend on what ran before.

    Sums of floats, and so bytes, depend on how many threads torch splits them into.
    """
    traces, running, environment = Traces(), frozenset(threading.enumerate()), dict(os.environ)
    settings = {**numpy_settings(), **_process_settings()}
    before = _read(settings)
    within = before | {name: setting.ours for name, setting in numpy_settings().items()}
    _write(settings, within)
    seed_generators(seed)

    def set_torch_up() -> None:
        found = torch_settings()
        ours = {name: setting.ours for name, setting in found.items()} | {THREADS: threads}
        settings.update(found)
        before.update(_read(found))
        within.update(ours)
        _write(found, ours)
        sys.modules["torch"].manual_seed(seed)

    with once_imported("torch", set_torch_up), warnings.catch_warnings(), _prints_to_standard_error():
        try:
            yield traces
        finally:
            traces.changes += _write(settings, within)
            _write(settings, before)
            os.environ.update(environment)  # libraries add variables of their own when they are imported: these stay
            left = [thread for thread in threading.enumerate() if thread not in running and _blocks_exit(thread)]
            traces.leftovers += [f"the thread {sanitized(thread.name)}" for thread in left]


@contextlib.contextmanager
def _prints_to_standard_error() -> Iterator[None]:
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


def seed_of(key: str) -> int:
    """Returns the seed of the global generators while a cell is made: from its key, so that order does not matter."""
    return int.from_bytes(hashlib.sha256(key.encode()).digest()[:4])


def seed_generators(seed: int) -> None:
    """Seeds the global generators of Python, NumPy and, where it is loaded, torch: plugins may draw from them."""
    random.seed(seed)
    np.random.seed(seed % 2**32)  # noqa: NPY002
    if "torch" in sys.modules:
        sys.modules["torch"].manual_seed(seed)


def _read(settings: Mapping[str, Setting]) -> dict[str, Any]:
    return {name: setting.read() for name, setting in settings.items()}


def _write(settings: Mapping[str, Setting], values: Mapping[str, Any]) -> dict[str, Any]:
    """Writes the values that differ from today's, and returns those."""
    replaced = {}
    for name, value in values.items():
        if (now := settings[name].read()) != value:
            settings[name].write(value)
            replaced[name] = now
    return replaced


def numpy_settings() -> dict[str, Setting]:
    """Returns the global settings of NumPy that change numbers, by name."""
    errors = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}
    return {"NumPy's handling of errors": Setting(np.geterr, lambda value: np.seterr(**value), errors)}


@cache
def torch_settings() -> Mapping[str, Setting]:
    """Returns the global settings of torch that change numbers, by name."""
    import torch

    cudnn = torch.backends.cudnn

    def set_algorithms(value: tuple[bool, bool, bool]) -> None:
        cudnn.benchmark, cudnn.deterministic, cudnn.enabled = value

    return {
        "torch's default dtype": Setting(torch.get_default_dtype, torch.set_default_dtype, torch.float32),
        "torch's default device": Setting(
            torch.get_default_device,
            lambda device: torch.set_default_device(None if device.type == "cpu" else device),
            torch.device("cpu"),
        ),
        THREADS: Setting(torch.get_num_threads, torch.set_num_threads, 1),
        "torch's recording of gradients": Setting(torch.is_grad_enabled, torch.set_grad_enabled, True),
        "torch's deterministic algorithms": Setting(
            torch.are_deterministic_algorithms_enabled, torch.use_deterministic_algorithms, False
        ),
        "torch's choice of algorithms": Setting(
            lambda: (cudnn.benchmark, cudnn.deterministic, cudnn.enabled), set_algorithms, (False, False, True)
        ),
        "torch's precision of products": Setting(
            _precision, _set_precision, ("none", "ieee", "ieee", "tf32", "tf32", "none")
        ),
    }


def _precision_of() -> tuple[Any, ...]:
    """Returns the parts of torch with an `fp32_precision`: the default, products, convolutions, recurrent networks."""
    import torch

    parts: Any = torch.backends  # torch's types do not know all of them
    return parts, parts.cuda.matmul, parts.mkldnn.matmul, parts.cudnn.conv, parts.cudnn.rnn, parts.mkldnn.conv


def _precision() -> tuple[str, ...]:
    """Reads `fp32_precision`: torch's older getters raise once anyone has set that."""
    return tuple(part.fp32_precision for part in _precision_of())


def _set_precision(value: tuple[str, ...]) -> None:
    """Sets precisions by the older functions first, so that plugins which read those find them in step."""
    import torch

    _, gpu, cpu, conv, rnn, _ = value
    torch.set_float32_matmul_precision({"tf32": "high", "bf16": "medium"}.get(cpu, "highest"))
    if torch.backends.cuda.matmul.fp32_precision != gpu:
        torch.backends.cuda.matmul.allow_tf32 = gpu == "tf32"
    torch.backends.cudnn.allow_tf32 = conv == rnn == "tf32"
    for part, precision in zip(_precision_of(), value, strict=True):
        if part.fp32_precision != precision:
            part.fp32_precision = precision


def _process_settings() -> dict[str, Setting]:
    """Returns what else a plugin can change for others in its process, by name."""
    settings = {"the working directory": Setting(_working_directory, os.chdir)}
    if threading.current_thread() is threading.main_thread():
        for number in (signal.SIGINT, signal.SIGTERM):
            handler = Setting(partial(signal.getsignal, number), partial(signal.signal, number))
            settings[f"the handler of {number.name}"] = handler
    return settings


def _working_directory() -> str:
    try:
        return str(Path.cwd())
    except FileNotFoundError:  # a plugin may remove the folder it moved into
        return ""


def _blocks_exit(thread: threading.Thread) -> bool:
    """Returns whether the end of this process would wait for a thread; idle threads of a pool end by themselves."""
    return thread.is_alive() and not thread.daemon and not thread.name.startswith("ThreadPoolExecutor")


# -- torch, once somebody imports it -----------------------------------------------------------------------------------


@contextlib.contextmanager
def once_imported(name: str, then: Callable[[], object]) -> Iterator[None]:
    """Calls a function once, before anybody can use a library: now if it is loaded, else right behind its import.

    Contexts may lie within each other: the outer one's function is called first.
    """
    if name in sys.modules:
        then()
        yield
        return
    finder = _Finder(name, then)
    sys.meta_path.insert(0, finder)
    try:
        yield
    finally:
        sys.meta_path.remove(finder)


class _Finder(MetaPathFinder):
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
