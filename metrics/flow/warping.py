"""Forward warping and the warp error, matching the official MAWE script on any device.

This module defines every detail that affects the result: how targets are rounded, which source pixel wins a collision,
which pixels stay uncovered ("unknown"), and how the error is normalized. See `metrics.flow.resizing` for resizing.

Example: an image that moves one pixel right leaves its first column unknown and is otherwise predicted exactly.
    >>> import torch
    >>> left = torch.arange(12, dtype=torch.uint8).view(1, 1, 3, 4).repeat(1, 3, 1, 1)
    >>> flow = torch.zeros(1, 2, 3, 4)
    >>> flow[:, 0] = 1
    >>> warped, known = forward_warp(left, flow)
    >>> warped[0, 0].tolist()
    [[0, 0, 1, 2], [0, 4, 5, 6], [0, 8, 9, 10]]
    >>> known[0, 0].tolist()
    [False, True, True, True]
"""

from dataclasses import dataclass

import torch
from torch import Tensor

from metrics.runtime.precision import find_widest_float


def forward_warp(image: Tensor, flow: Tensor) -> tuple[Tensor, Tensor]:
    """Warp an image along its flow. Return it as uint8 [N, C, H, W], with a mask of covered pixels [N, H, W].

    Each source pixel moves to the nearest target, rounding half to even. In a collision, the last pixel in row-major
    order wins, as in NumPy assignment. Pixels that leave the frame or have non-finite flow are dropped, and uncovered
    pixels are 0. The winner is the maximum source index, which is deterministic on every device.

    Args:
        image: uint8 [N, C, H, W].
        flow: float32 [N, 2, H, W], (x, y) in pixels, defined on the image's own pixels.

    Source: StreamingT2V, `mawe.py:25-56`.
    """
    n, channels, height, width = image.shape
    source, target = _compute_warp_indices(flow)
    # The maximum of int64 values needs 64-bit atomic operations, which Apple's M1 lacks.
    winner = torch.full((n, height * width + 1), -1, dtype=torch.int32, device=flow.device)
    winner.scatter_reduce_(1, target, source.expand_as(target), reduce="amax")
    winner = winner[:, :-1]
    known = winner >= 0
    gathered = image.reshape(n, channels, -1).gather(2, winner.clamp_min(0).long()[:, None].expand(-1, channels, -1))
    warped = torch.where(known[:, None], gathered, torch.zeros_like(gathered))
    return warped.view_as(image), known.view(n, height, width)


def _compute_warp_indices(flow: Tensor) -> tuple[Tensor, Tensor]:
    """Return the flat index of every source pixel [1, H*W] and of its target pixel [N, H*W]; H*W means no target."""
    n, _, height, width = flow.shape
    x = torch.arange(width, device=flow.device, dtype=flow.dtype)
    y = torch.arange(height, device=flow.device, dtype=flow.dtype)[:, None]
    to_x = torch.round(flow[:, 0] + x)
    to_y = torch.round(flow[:, 1] + y)
    # Compared as floats: casting a huge or undefined value to an integer differs between CPUs.
    inside = (to_x >= 0) & (to_x <= width - 1) & (to_y >= 0) & (to_y <= height - 1)
    no_cell = torch.full_like(to_x, height * width, dtype=torch.int64)
    row = torch.where(inside, to_y, 0).long()
    column = torch.where(inside, to_x, 0).long()
    source = torch.arange(height * width, dtype=torch.int32, device=flow.device)[None]
    return source, torch.where(inside, row * width + column, no_cell).view(n, -1)


@dataclass(frozen=True)
class PairNumbers:
    """Statistics of N frame pairs. Each is a tensor [N] on the device of the flow.

    On a device without float64, such as Apple's GPUs, the float64 tensors are float32.

    Attributes:
        warp_error: float64, mean squared difference per channel between the right frame and the warped left frame over
            covered pixels, on the 0..255 scale. It is 0 if no pixel is covered, as in the official script.
        motion: float64, mean length of the flow vectors in pixels; not finite if any vector is not finite.
        motion_squared: float64, mean squared length, pixels squared.
        known: int64, number of covered pixels.
    """

    warp_error: Tensor
    motion: Tensor
    motion_squared: Tensor
    known: Tensor


def pair_numbers(left: Tensor, right: Tensor, flow: Tensor) -> PairNumbers:
    """Compute the warp error, motion and coverage of frame pairs. See `metrics.flow.api.FlowPairs` for the inputs.

    Source: StreamingT2V, `mawe.py:80-92`. Squared differences of integers are summed as integers, so the error does
        not depend on the order of summation.
    """
    channels = left.shape[1]
    num_pixels = left.shape[2] * left.shape[3]
    warped, known = forward_warp(left, flow)
    difference = (right.to(torch.int32) - warped.to(torch.int32)).square_().sum(dim=1)
    squared = torch.where(known, difference, 0).flatten(1).sum(dim=1)  # int32 values, summed in int64
    count = known.flatten(1).sum(dim=1)
    denominator = torch.where(count > 0, count, num_pixels) * channels
    squared_length = flow.square().sum(dim=1)
    dtype = find_widest_float(flow.device)
    return PairNumbers(
        warp_error=squared.to(dtype) / denominator,
        motion=squared_length.sqrt().flatten(1).mean(dim=1, dtype=dtype),
        motion_squared=squared_length.flatten(1).mean(dim=1, dtype=dtype),
        known=count,
    )
