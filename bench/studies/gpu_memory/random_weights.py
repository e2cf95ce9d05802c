"""Build networks of billions of parameters in seconds, with random weights that keep their activations finite."""

import math
from collections.abc import Callable
from typing import Any

import torch
from accelerate import init_empty_weights
from diffusers.models.modeling_utils import no_init_weights
from torch import Tensor, nn

NOISE_LENGTH = 2**22 + 15
"""The number of distinct random values. It is prime, so the rows of a matrix differ."""

OFFSET_STEP = 64 * 1009
MAX_OFFSET = 2**20


class RandomWeights:
    """Builds networks whose matrices are views of a few shared tensors. On a GPU, each gets its own memory."""

    def __init__(self) -> None:
        self._noise = torch.randn(NOISE_LENGTH, generator=torch.Generator().manual_seed(0))
        self._pools: dict[tuple[int, torch.dtype], Tensor] = {}
        self._offset = 0

    def build(self, create: Callable[[], Any], dtype: torch.dtype) -> Any:
        """Build a network on the CPU. Its buffers have their real values."""
        with init_empty_weights(include_buffers=False), no_init_weights():
            network: nn.Module = create()
        state = {
            name: self._draw(name, empty.shape, dtype)
            for name, empty in network.named_parameters(remove_duplicate=False)
        }
        network.load_state_dict(state, strict=False, assign=True)
        if hasattr(network, "shared"):  # T5's two embeddings are one tensor.
            network.get_submodule("encoder.embed_tokens").weight = network.get_parameter("shared.weight")
        return nn.Module.to(network, dtype).eval()

    def _draw(self, name: str, shape: torch.Size, dtype: torch.dtype) -> Tensor:
        """Return zeros for a bias, ones for a scale, and otherwise noise with a variance of about 1 / fan-in."""
        if len(shape) < 2:
            return torch.full(shape, 0.0 if "bias" in name else 1.0, dtype=dtype)
        count = shape.numel()
        level = round(math.log2(count / shape[0]))
        pool = self._pools.get((level, dtype))
        if pool is None or len(pool) < count + MAX_OFFSET:
            scaled = (self._noise * 2 ** (-level / 2)).to(dtype)
            pool = self._pools[level, dtype] = scaled.repeat(math.ceil((count + MAX_OFFSET) / NOISE_LENGTH))
        self._offset = (self._offset + OFFSET_STEP) % MAX_OFFSET
        return pool[self._offset : self._offset + count].view(shape)
