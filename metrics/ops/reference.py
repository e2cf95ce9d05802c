"""The operators in plain PyTorch, for any device and precision. Tests compare every other backend with them."""

from collections.abc import Sequence
from typing import Protocol

import torch
from torch import Tensor
from torch.nn import functional

from metrics.ops import MAX_SAMPLER_BATCH


class Convolution:
    """A convolution of concatenated maps [N, H, W, C_i]. The zero padding is half of the filter's size."""

    def __init__(self, weight: Tensor, bias: Tensor | None = None, stride: int = 1, *, relu: bool = False) -> None:
        self._weight, self._bias = weight.detach(), None if bias is None else bias.detach()
        self._stride, self._relu = stride, relu

    def __call__(self, *inputs: Tensor) -> Tensor:
        parts = [maps.permute(0, 3, 1, 2) for maps in inputs]
        maps = (parts[0] if len(parts) == 1 else torch.cat(parts, dim=1)).contiguous()
        padding = [taps // 2 for taps in self._weight.shape[2:]]
        result = functional.conv2d(maps, self._weight, self._bias, self._stride, padding)
        return (result.relu_() if self._relu else result).permute(0, 2, 3, 1)


class Correlations(Protocol):
    """RAFT's correlation pyramid for a batch of frame pairs. Each backend stores it in its own way."""

    def look_up(self, coordinates: Tensor) -> Tensor:
        """Return the windows [N, h, w, levels * k * k] around the targets [N, h, w, 2]."""


class CorrelationPyramid:
    """The correlations of all pairs of cells of two maps [N, h, w, C], in float32."""

    def __init__(self, features: Tensor, next_features: Tensor, num_levels: int, radius: int) -> None:
        _, height, width, channels = features.shape
        scaled = (features.float() * channels**-0.5).flatten(1, 2)
        self._levels = [multiply(scaled, next_features.float().flatten(1, 2).mT).view(-1, 1, height, width)]
        for _ in range(num_levels - 1):
            self._levels.append(functional.avg_pool2d(self._levels[-1], kernel_size=2))
        self._window = make_window_offsets(radius, features.device)

    def look_up(self, coordinates: Tensor) -> Tensor:
        return look_up_correlations(self._levels, coordinates.permute(0, 3, 1, 2), self._window).permute(0, 2, 3, 1)


def normalize_instances(maps: Tensor, eps: float) -> Tensor:
    """Apply an instance norm to maps [N, H, W, C]."""
    return functional.instance_norm(maps.permute(0, 3, 1, 2), eps=eps).permute(0, 2, 3, 1)


def multiply(left: Tensor, right: Tensor) -> Tensor:
    """Return a batch of matrix products, also under autocast in the precision of the inputs."""
    with torch.autocast(left.device.type, enabled=False):
        return left @ right


def look_up_correlations(pyramid: Sequence[Tensor], places: Tensor, window: Tensor) -> Tensor:
    """Sample a window of correlations around each cell's target, [N, levels * k * k, h, w], with zero padding.

    torchvision's own function copies the window offsets to the device in every iteration.

    Args:
        pyramid: correlations [N * h * w, 1, H, W] of every cell, each level half the size of the one before.
        places: x and y [N, 2, h, w], in cells of the first level.

    Source: RAFT, section 3.2 (correlation lookup).
    """
    n, _, height, width = places.shape
    centers = places.permute(0, 2, 3, 1).reshape(-1, 1, 1, 2)
    samples = []
    for level in pyramid:
        x, y = (centers + window).unbind(dim=-1)
        rows, columns = level.shape[-2:]
        grid = torch.stack([2 * x / (columns - 1) - 1, 2 * y / (rows - 1) - 1], dim=-1)
        samples.append(_sample(level, grid).view(n, height, width, -1))
        centers = centers / 2
    return torch.cat(samples, dim=-1).permute(0, 3, 1, 2).contiguous()


def _sample(maps: Tensor, grid: Tensor) -> Tensor:
    """Apply `grid_sample`, in several calls if a single pair has more cells than cuDNN accepts (from 2048 x 2048)."""
    batches = [slice(start, start + MAX_SAMPLER_BATCH) for start in range(0, len(maps), MAX_SAMPLER_BATCH)]
    parts = [functional.grid_sample(maps[batch], grid[batch], align_corners=True) for batch in batches]
    return parts[0] if len(parts) == 1 else torch.cat(parts)


def make_window_offsets(radius: int, device: torch.device) -> Tensor:
    """Return the (x, y) offsets of a lookup window, float32 [2 r + 1, 2 r + 1, 2]. x varies along the first axis."""
    steps = torch.arange(-radius, radius + 1, dtype=torch.float32, device=device)
    return torch.stack(torch.meshgrid(steps, steps, indexing="ij"), dim=-1)


def make_coordinate_grid(maps: Tensor) -> Tensor:
    """Return the x and y of every cell of maps [N, C, h, w], float32 [N, 2, h, w]."""
    n, _, height, width = maps.shape
    x = torch.arange(width, dtype=torch.float32, device=maps.device).expand(height, width)
    y = torch.arange(height, dtype=torch.float32, device=maps.device)[:, None].expand(height, width)
    return torch.stack([x, y]).expand(n, -1, -1, -1)
