"""Allocate large CPU tensors on huge pages.

The kernel maps fresh memory one page at a time, when it is first written. For the feature maps of a 720 x 720 frame,
that takes a tenth of the time of optical flow, and threads slow each other down while they do it. NumPy asks Linux for
pages of 2 MB instead of 4 KB. torch does so only if an environment variable was set before its first allocation.
"""

from __future__ import annotations

from math import prod

import numpy as np
import torch
from torch import Tensor

ALIGNMENT = 64
"""The alignment of torch's own tensors, in bytes. The rounding of a matrix product can depend on it."""


def empty_on_huge_pages(shape: tuple[int, ...], dtype: torch.dtype) -> Tensor:
    """Return an uninitialized CPU tensor, as `torch.empty` does."""
    size = prod(shape) * dtype.itemsize
    memory = np.empty(size + ALIGNMENT, np.uint8)
    start = -memory.ctypes.data % ALIGNMENT
    return torch.from_numpy(memory[start : start + size]).view(dtype).view(shape)
