"""RAFT's correlation pyramid on tensor cores. One launch looks up all of its levels."""

import math

import torch
from torch import Tensor
from torch.nn import functional

from metrics.ops.cuda.convolution import QUAD, SplitConvolution

TILE_CELLS = 8


class CorrelationPyramid:
    """The correlations of two maps [N, h, w, C], with all levels side by side. Pooling the features pools the volume.

    See `SplitConvolution` for `overflow`.
    """

    def __init__(self, features: Tensor, next_features: Tensor, num_levels: int, radius: int, overflow: Tensor) -> None:
        self._num_levels, self._side = num_levels, 2 * radius + 1
        levels = [next_features.permute(0, 3, 1, 2) * features.shape[3] ** -0.5]
        for _ in range(num_levels - 1):
            levels.append(functional.avg_pool2d(levels[-1], kernel_size=2))
        targets = torch.cat([level.permute(0, 2, 3, 1).flatten(1, 2) for level in levels], dim=1)
        self._volume = features.new_empty(*features.shape[:3], QUAD * math.ceil(targets.shape[1] / QUAD))
        for source, filters, volume in zip(features, targets, self._volume, strict=True):
            correlate = SplitConvolution(filters[..., None, None], None, 1, (0, 0), False, overflow)
            correlate(source[None], out=volume[None])

    def look_up(self, coordinates: Tensor) -> Tensor:
        from metrics.ops.cuda import kernels

        count, height, width, _ = coordinates.shape
        cells, samples = count * height * width, self._side**2
        windows = coordinates.new_empty(count, height, width, self._num_levels * samples)
        with torch.cuda.device(windows.get_device()):  # Triton launches on the current GPU.
            kernels.look_up[math.ceil(cells / TILE_CELLS), self._num_levels](
                *(self._volume, coordinates.contiguous(), windows, self._volume.shape[3], cells, height, width),
                *(self._side, TILE_CELLS, 1 << samples.bit_length()),
                **kernels.OPTIONS,
            )
        return windows
