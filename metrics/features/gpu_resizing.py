"""The two resizings of Table 1's metrics on a GPU, with the same bits as on a CPU. They need float64."""

from functools import lru_cache

import numpy as np
import torch
from torch import Tensor

from metrics.flow.resizing import SUMMATION_ORDER, find_axis_neighbors

MAX_PIXELS = 2**23
"""The approximate limit on the pixels that are converted to float64 at once."""

PILLOW_BITS = 22
"""The fractional bits of Pillow's filter weights."""


def resize_for_flow(frames: Tensor, side: int) -> Tensor:
    """Return `metrics.flow.resizing.resize_frames` of uint8 frames [T, 3, H, W], on their device."""
    height, width = frames.shape[-2:]
    if side == 0 or height == width == side:
        return frames
    down, rows = _find_neighbors(height, side, frames.device)
    across, columns = _find_neighbors(width, side, frames.device)
    total = frames.new_zeros((len(frames), 3, side, side), dtype=torch.float32)
    for lower, right in SUMMATION_ORDER:
        weights = (down[lower][:, None] * across[right]).double()
        values = frames[:, :, rows[lower][:, None], columns[right]]
        torch.addcmul(total, weights, values, out=total)  # in float64, rounded once
    return total.round_().to(torch.uint8)


@lru_cache(maxsize=32)
def _find_neighbors(before: int, after: int, device: torch.device) -> tuple[Tensor, ...]:
    return tuple(torch.from_numpy(array).to(device) for array in find_axis_neighbors(before, after))


def resize_for_clip(frames: Tensor, side: int) -> Tensor:
    """Return Pillow's bicubic resize of the shorter side, and a center crop, of uint8 frames [T, 3, H, W]."""
    height, width = frames.shape[-2:]
    results = []
    for batch in torch.split(frames, max(1, MAX_PIXELS // (height * width))):
        pixels = batch.to(torch.float64, memory_format=torch.contiguous_format)  # Sums of integers stay exact.
        for before in (width, height):
            weights = _compute_bicubic_weights(before, int(side * before / min(height, width)), side, frames.device)
            sums = (pixels.flatten(0, 2) @ weights).view(*pixels.shape[:3], side)
            pixels = sums.add_(2 ** (PILLOW_BITS - 1)).div_(2**PILLOW_BITS).floor_().clamp_(0, 255).mT
        results.append(pixels.to(torch.uint8))
    return torch.cat(results)


@lru_cache(maxsize=32)
def _compute_bicubic_weights(before: int, after: int, crop: int, device: torch.device) -> Tensor:
    """Return the fixed-point filter of the central outputs, [before, crop]. Source: Keys (1981), with a = -0.5."""
    scale = before / after
    centers = (np.arange(crop) + round((after - crop) / 2) + 0.5) * scale
    x = np.abs((np.arange(before)[:, None] - centers + 0.5) * (1 / max(scale, 1)))
    weights = np.where(x < 1, (1.5 * x - 2.5) * x * x + 1, np.where(x < 2, (((x - 5) * x + 8) * x - 4) * -0.5, 0))
    weights /= weights.sum(axis=0)
    return torch.from_numpy(np.trunc(weights * 2**PILLOW_BITS + np.copysign(0.5, weights))).to(device)
