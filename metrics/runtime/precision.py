"""Arithmetic of torch's networks, the same whatever the process has set.

Example: a process that allows TF32 gets full float32 inside of the block, and its own setting back behind it.
    >>> import torch
    >>> torch.backends.fp32_precision = "tf32"
    >>> with full_float32():
    ...     torch.backends.cuda.matmul.fp32_precision
    'ieee'
    >>> torch.backends.cuda.matmul.fp32_precision
    'tf32'
    >>> torch.backends.fp32_precision = "none"
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any


@contextmanager
def full_float32(*, allow_tf32: bool = False) -> Iterator[None]:
    """Runs float32 networks in full precision with deterministic algorithms, and restores the process's settings.

    Reads and writes `fp32_precision` alone: torch raises an error where `allow_tf32` or
    `get_float32_matmul_precision` is read after a program has set the newer switch.

    Args:
        allow_tf32: let hardware that can round the factors of products to TF32, which is faster and less exact.
    """
    import torch

    backends: Any = torch.backends
    cudnn, mkldnn = backends.cudnn, backends.mkldnn
    # From the general to the special: what only inherits its precision is right by then, and goes on inheriting it.
    general, gpu = (backends, cudnn, mkldnn), (backends.cuda.matmul, cudnn.conv, cudnn.rnn)
    cpu = (mkldnn.matmul, mkldnn.conv, mkldnn.rnn)
    precision = "tf32" if allow_tf32 else "ieee"
    settings: list[tuple[Any, str, object]] = [(part, "fp32_precision", precision) for part in (*general, *gpu, *cpu)]
    settings += [(cudnn, "enabled", True), (cudnn, "benchmark", False), (cudnn, "deterministic", True)]
    with ExitStack() as restored:
        for owner, name, wanted in settings:
            before = getattr(owner, name)
            if before != wanted:
                restored.callback(setattr, owner, name, before)
                setattr(owner, name, wanted)
        yield
