"""Weights and inputs that depend only on their names, so that the golden data does not have to store them.

The original implementations received these same values when their outputs were recorded. Any change to a function's
result invalidates the recordings.
"""

import math
import zlib
from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor, nn

SAMPLE_SIZE = 4096
"""The number of values that are stored of a large intermediate output."""


def seeded_normal(name: str, *shape: int) -> Tensor:
    """Return float32 normal samples that depend only on the name. `RandomState` is stable across NumPy versions."""
    generator = np.random.RandomState(zlib.crc32(name.encode()))
    return torch.tensor(generator.standard_normal(shape), dtype=torch.float32)


def seeded_weight(seed: str, key: str, shape: Sequence[int]) -> Tensor:
    """Return a random value for the parameter `key`, also if the network initializes that parameter to zero.

    Matrices and kernels are N(0, 1) / sqrt(fan in). Norm scales and scalar gates are 1 + 0.2 N(0, 1), and the other
    vectors are 0.1 N(0, 1).
    """
    normal = seeded_normal(f"{seed}:{key}", *shape)
    if len(shape) > 1:
        return normal / math.sqrt(math.prod(shape[1:]))
    if len(shape) == 0 or key.endswith("weight"):
        return 1 + 0.2 * normal
    return 0.1 * normal


def fill_seeded_weights(network: nn.Module, seed: str) -> nn.Module:
    """Replace all parameters by seeded values, and return the network in evaluation mode."""
    with torch.no_grad():
        for key, parameter in network.named_parameters():
            parameter.copy_(seeded_weight(seed, key, parameter.shape))
    return network.eval()


def subsample(tensor: Tensor) -> Tensor:
    """Return `SAMPLE_SIZE` values from fixed random positions. A regular stride could miss whole rows or channels."""
    positions = np.random.RandomState(0).permutation(tensor.numel())[:SAMPLE_SIZE]
    return tensor.flatten()[positions]
