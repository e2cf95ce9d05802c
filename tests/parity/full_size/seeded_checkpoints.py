"""Seeded weights for billions of parameters, which depend only on the names and shapes in a checkpoint.

Drawing every value would take minutes. Each tensor instead repeats one pool of normal samples, from an offset that
depends on the tensor's name. The original implementations received these same values when their outputs were recorded.
Any change to a function's result invalidates the recordings.
"""

import math
import re
import zlib
from collections.abc import Mapping, Sequence
from functools import cache

import torch
from torch import Tensor

from tests.parity.seeded import seeded_normal

POOL_SIZE = 250_007
"""A prime, so that no two rows of a matrix start at the same position of the pool."""


@cache
def _doubled_pool() -> Tensor:
    """Return the pool twice in a row, so that a slice can start at any offset."""
    return seeded_normal("pool", POOL_SIZE).repeat(2)


def pooled_weight(key: str, shape: Sequence[int], gains: Mapping[str, float]) -> Tensor:
    """Return the value of the tensor `key` in bfloat16, which halves the size of a checkpoint.

    The distributions are those of `tests.parity.seeded.seeded_weight`, so no layer or gate is zero.

    Args:
        gains: maps a regular expression to a factor for the tensors whose names contain it. The first match applies.
            The recordings use gains to keep the residual streams small, where the epsilon of a normalization matters,
            while attention scores and the inputs of activations stay near unit variance.
    """
    count = math.prod(shape)
    offset = zlib.crc32(key.encode()) % POOL_SIZE
    normal = _doubled_pool()[offset : offset + min(count, POOL_SIZE)]
    if len(shape) > 1:
        values = normal * math.prod(shape[1:]) ** -0.5
    elif len(shape) == 0 or key.endswith("weight"):
        values = 1 + 0.2 * normal
    else:
        values = 0.1 * normal
    gain = next((factor for pattern, factor in gains.items() if re.search(pattern, key)), 1.0)
    period = (values * gain).bfloat16()
    repeats, remainder = divmod(count, len(period))
    return torch.cat([period] * repeats + [period[:remainder]]).reshape(tuple(shape))
