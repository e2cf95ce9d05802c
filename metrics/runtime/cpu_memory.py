"""Allocate large CPU tensors quickly, and return freed memory to the system."""

from __future__ import annotations

import ctypes
import sys
from math import prod
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    import torch

ALIGNMENT = 64
"""The alignment of torch's own tensors, in bytes. The rounding of a matrix product can depend on it."""


def empty_on_huge_pages(shape: tuple[int, ...], dtype: torch.dtype) -> torch.Tensor:
    """Return an uninitialized CPU tensor, as `torch.empty` does.

    The kernel maps fresh memory one page at a time, which can take a tenth of the time of optical flow. NumPy asks
    Linux for pages of 2 MB instead of 4 KB. torch does so only if an environment variable was set beforehand.
    """
    import torch

    size = prod(shape) * dtype.itemsize
    memory = np.empty(size + ALIGNMENT, np.uint8)
    start = -memory.ctypes.data % ALIGNMENT
    return torch.from_numpy(memory[start : start + size]).view(dtype).view(shape)


def trim_heap() -> None:
    """Return the unused parts of glibc's heap to the system. Other allocators are left alone."""
    if sys.platform == "linux" and hasattr(library := ctypes.CDLL(None), "malloc_trim"):
        library.malloc_trim(0)
