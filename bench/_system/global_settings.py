"""Exchange the global settings of torch and NumPy, for plugins that share a process with other code.

Importing torch takes seconds, so this module does not import it. It applies the settings as soon as other code does.

Example:
    >>> import torch
    >>> with plugin_step() as changed:
    ...     torch.set_default_dtype(torch.float64)
    >>> changed, torch.get_default_dtype()
    ({"torch's default dtype": torch.float64}, torch.float32)
"""

import contextlib
import os
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from bench._system.import_hooks import on_import

THREADS = "torch's number of threads"
WORKING_DIRECTORY = "the working directory"

AUTOCAST_DEVICES = ("cpu", "cuda", "mps")


class Precision(NamedTuple):
    """The `fp32_precision` of torch's backends. An operation that is set to "none" inherits from the first two."""

    default: str
    gpu: str
    gpu_matmul: str
    cpu_matmul: str
    gpu_conv: str
    gpu_rnn: str
    cpu_conv: str


DEFAULT_PRECISION = Precision("none", "none", "none", "none", "tf32", "tf32", "none")
"""torch's own values. Nothing is then written in a new process, so a method's switches work as in any other program."""


class GlobalSetting(NamedTuple):
    """A global setting that affects results: its getter, its setter, and the benchmark's value or None to keep it."""

    read: Callable[[], Any]
    write: Callable[[Any], object]
    default: Any


def default_settings(threads: int | None = None) -> contextlib.AbstractContextManager[None]:
    """Return a context with the benchmark's torch and NumPy settings. `threads=None` keeps the number of threads."""
    return _apply_settings(lambda name, setting: threads if name == THREADS else setting.default, {}, {})


@contextlib.contextmanager
def plugin_step(
    plugin_settings: dict[str, Any] | None = None, *, with_directory: bool = False
) -> Iterator[dict[str, Any]]:
    """Run one step of a plugin with its own torch and NumPy settings, then restore the previous ones.

    Args:
        plugin_settings: The settings that the previous step left. It is updated with those that this step leaves.
        with_directory: Whether the working directory is one of the settings.
    """
    changed = {} if plugin_settings is None else plugin_settings
    others = {WORKING_DIRECTORY: GlobalSetting(_get_directory, _set_directory, None)} if with_directory else {}
    with _apply_settings(lambda name, setting: changed.get(name), changed, others):
        yield changed


@contextlib.contextmanager
def _apply_settings(
    get_value: Callable[[str, GlobalSetting], Any], changes: dict[str, Any], others: Mapping[str, GlobalSetting]
) -> Iterator[None]:
    """Apply the settings of torch and NumPy and some `others` during a block, and restore them afterwards.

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
    write({"NumPy's error handling": GlobalSetting(np.geterr, lambda value: np.seterr(**value), errors), **others})
    with on_import("torch", lambda: write(_torch_settings())):
        try:
            yield
        finally:
            changes.clear()
            for name, (setting, value) in before.items():
                if (current := setting.read()) != value:
                    changes[name] = current
                    setting.write(value)


def _get_directory() -> Path | None:
    """Return the working directory, or None if it was deleted."""
    try:
        return Path.cwd()
    except FileNotFoundError:
        return None


def _set_directory(folder: Path | None) -> None:
    if folder is not None and folder.is_dir():
        os.chdir(folder)


@cache
def _torch_settings() -> Mapping[str, GlobalSetting]:
    """Return the global torch settings that affect numerical results, by their name in warnings."""
    import torch

    cudnn = torch.backends.cudnn

    def set_algorithms(value: tuple[bool, bool, bool]) -> None:
        cudnn.benchmark, cudnn.deterministic, cudnn.enabled = value

    def get_autocast() -> list[tuple[str, bool, Any]]:
        return [(kind, torch.is_autocast_enabled(kind), torch.get_autocast_dtype(kind)) for kind in AUTOCAST_DEVICES]

    def set_autocast(value: list[tuple[str, bool, Any]]) -> None:
        for kind, is_enabled, dtype in value:
            torch.set_autocast_enabled(kind, is_enabled)
            torch.set_autocast_dtype(kind, dtype)

    return {
        "torch's autocast": GlobalSetting(get_autocast, set_autocast, None),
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
        "torch's float32 precision": GlobalSetting(_get_precision, _set_precision, DEFAULT_PRECISION),
    }


def _precision_backends() -> tuple[Any, ...]:
    """Return the torch backend for each field of `Precision`."""
    import torch

    backends: Any = torch.backends  # torch's type stubs do not list all backends.
    return (
        backends,
        backends.cudnn,
        backends.cuda.matmul,
        backends.mkldnn.matmul,
        backends.cudnn.conv,
        backends.cudnn.rnn,
        backends.mkldnn.conv,
    )


def _get_precision() -> Precision:
    """Read `fp32_precision` of each backend. torch's older getters raise an error once it has been set."""
    return Precision(*(backend.fp32_precision for backend in _precision_backends()))


def _set_precision(wanted: Precision) -> None:
    """Write only the precisions that differ, because an operation that has been set no longer inherits its precision.

    torch's older setters come first, so that plugins see consistent values in both APIs.
    """
    import torch

    backends: Any = torch.backends
    backends.fp32_precision = wanted.default
    if backends.cudnn.fp32_precision != wanted.gpu:
        backends.cudnn.fp32_precision = "none" if wanted.gpu == wanted.default else wanted.gpu
    current = _get_precision()
    if (current.gpu_matmul, current.cpu_matmul) != (wanted.gpu_matmul, wanted.cpu_matmul):
        torch.set_float32_matmul_precision({"tf32": "high", "bf16": "medium"}.get(wanted.cpu_matmul, "highest"))
        if backends.cuda.matmul.fp32_precision != wanted.gpu_matmul:
            backends.cuda.matmul.allow_tf32 = wanted.gpu_matmul == "tf32"
    if (current.gpu_conv, current.gpu_rnn) != (wanted.gpu_conv, wanted.gpu_rnn):
        backends.cudnn.allow_tf32 = wanted.gpu_conv == wanted.gpu_rnn == "tf32"
    for backend, precision in zip(_precision_backends(), wanted, strict=True):
        if backend.fp32_precision != precision:
            backend.fp32_precision = precision
