"""Numerical settings that make torch models give the same results regardless of the process's global settings.

Example: a process that allows TF32 uses full float32 inside the block, and gets its own setting back afterward.
    >>> import torch
    >>> torch.backends.cuda.matmul.fp32_precision = "tf32"
    >>> with full_float32():
    ...     torch.backends.cuda.matmul.fp32_precision
    'ieee'
    >>> torch.backends.cuda.matmul.fp32_precision
    'tf32'
    >>> torch.backends.cuda.matmul.fp32_precision = "none"
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import torch

PRECISIONS = MappingProxyType({"float32": None, "tf32": None, "bfloat16": "bfloat16", "float16": "float16"})
"""The autocast dtype of each precision. "float32" matches the reference; the others are faster but differ."""

AUTOCAST_DEVICES = ("cpu", "cuda", "mps", "xpu")


@contextmanager
def inference(precision: str = "float32", device_type: str = "cpu") -> Iterator[None]:
    """Run a network without gradients in one of the `PRECISIONS`, whatever the caller has set.

    Some of the settings belong to the thread, and others to the process. If several threads run networks at once, each
    must enter this context, and so must the thread that waits for them.

    Args:
        device_type: The type of the network's device. Only half precision needs it.
    """
    import torch

    with ExitStack() as stack:
        stack.enter_context(torch_defaults())
        stack.enter_context(torch.inference_mode())
        stack.enter_context(full_float32(allow_tf32=precision == "tf32"))
        if dtype := PRECISIONS[precision]:
            stack.enter_context(torch.autocast(device_type, getattr(torch, dtype)))
        yield


@contextmanager
def torch_defaults() -> Iterator[None]:
    """Suspend the caller's autocast, default dtype and default device. This does not import torch."""
    with ExitStack() as stack:
        if sys.modules.get("torch") is not None:
            import torch

            for device_type in filter(torch.is_autocast_enabled, AUTOCAST_DEVICES):
                stack.callback(torch.set_autocast_enabled, device_type, True)
                torch.set_autocast_enabled(device_type, False)
            if (dtype := torch.get_default_dtype()) != torch.float32:
                stack.callback(torch.set_default_dtype, dtype)
                torch.set_default_dtype(torch.float32)
            if torch._C._len_torch_function_stack():  # A default device is such a mode. Asking for it would start CUDA.
                stack.enter_context(torch.device("cpu"))
        yield


@contextmanager
def full_float32(*, allow_tf32: bool = False) -> Iterator[None]:
    """Run float32 models in full precision with deterministic algorithms, and restore the settings on exit.

    Only `fp32_precision` is read and written. torch raises an error if the older `allow_tf32` or
    `get_float32_matmul_precision` is read after a program has set `fp32_precision`.

    Args:
        allow_tf32: Whether to allow TF32 matrix products on supporting hardware, which is faster but less accurate.
    """
    import torch

    backends: Any = torch.backends
    cudnn = backends.cudnn
    mkldnn = backends.mkldnn
    # Set parents first. A backend that inherits its precision is then already correct, and keeps inheriting it.
    general = (backends, cudnn, mkldnn)
    gpu = (backends.cuda.matmul, cudnn.conv, cudnn.rnn)
    cpu = (mkldnn.matmul, mkldnn.conv, mkldnn.rnn)
    precision = "tf32" if allow_tf32 else "ieee"
    settings: list[tuple[Any, str, object]] = [(part, "fp32_precision", precision) for part in (*general, *gpu, *cpu)]
    settings += [(cudnn, "enabled", True), (cudnn, "benchmark", False), (cudnn, "deterministic", True)]
    with ExitStack() as cleanup:
        for owner, name, value in settings:
            previous = getattr(owner, name)
            if previous != value:
                cleanup.callback(setattr, owner, name, previous)
                setattr(owner, name, value)
        yield


def find_widest_float(device: torch.device) -> torch.dtype:
    """Return the dtype for sums on a device: float64, or float32 if the device has no float64, as on Apple's GPUs."""
    import torch

    try:
        return torch.empty(0, dtype=torch.float64, device=device).dtype
    except TypeError:
        return torch.float32


def has_native_bfloat16() -> bool:
    """Return whether the CPU has instructions for bfloat16 arithmetic, on x86 or on ARM."""
    import torch

    capabilities = torch.cpu.get_capabilities()
    return any(capabilities.get(name) for name in ("avx512_bf16", "amx_bf16", "bf16"))
