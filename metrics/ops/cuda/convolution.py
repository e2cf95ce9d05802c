"""Arrange the weights and the maps of a float32 convolution for `metrics.ops.cuda.kernels.convolve`."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import torch
from torch import Tensor
from torch.nn import functional

QUAD = 4
"""The kernel reads and writes channels in groups of this size."""

TILE_DEPTH = 32
"""The input channels that the kernel multiplies in one step."""

MAX_TILE_OUTPUTS = 128

SPLIT_PIXELS = 128
"""The pixels whose channels one block of threads splits in advance."""

REPAIR_BLOCKS, REPAIR_TILE = 64, 64
"""The blocks of threads that look for an overflow after each convolution, and the side of their tiles."""

WEIGHT_EXPONENT = 10
"""Each filter is scaled until its largest weight is just below 2 to this power, so that low parts do not underflow."""


class Tile(NamedTuple):
    """The outputs that one block of threads computes, its warps, and the steps whose loads are in flight."""

    pixels: int
    outputs: int
    warps: int
    stages: int


def choose_tile(outputs: int) -> Tile:
    """Return the tile for this many output channels. The sizes are not tuned on a GPU."""
    if outputs <= 16:
        return Tile(128, 16, 4, 3)
    if outputs <= 32:
        return Tile(128, 32, 4, 3)
    if -outputs % 128 >= 64 and outputs < 512:
        return Tile(128, 64, 4, 3)
    return Tile(128, 128, 8, 3)


class SplitConvolution:
    """A convolution of concatenated maps [N, H, W, C_i] on tensor cores.

    Args:
        weight: [K, C, r, s] as in `nn.Conv2d`.
        padding: The zeros above and to the left, and on the opposite sides.
        overflow: An int32 that the kernel sets if an input exceeds the range of float16.
    """

    def __init__(
        self, weight: Tensor, bias: Tensor | None, stride: int, padding: Sequence[int], relu: bool, overflow: Tensor
    ) -> None:
        self._outputs, self._channels, *self._taps = weight.shape
        self._stride, self._padding, self._overflow = stride, padding, overflow
        self._floor = 0.0 if relu else -math.inf
        weight = _pad_channels(weight.detach().permute(0, 2, 3, 1), QUAD)
        # A few channels would leave most of a step empty, so each row of the filter then becomes one wide tap.
        self._joins_rows = weight.shape[3] < TILE_DEPTH and self._taps[1] > 1
        weight = _pad_channels(weight.flatten(2) if self._joins_rows else weight, TILE_DEPTH).flatten(1)
        spare = -self._outputs % MAX_TILE_OUTPUTS
        weight = functional.pad(weight, (0, 0, 0, spare))
        largest = weight.abs().amax(dim=1).clamp_min(2.0**-100)
        self._scales = largest / torch.frexp(largest).mantissa / 2**WEIGHT_EXPONENT  # a power of two
        weight = (weight / self._scales[:, None]).contiguous()
        self._high = weight.half()
        self._low = (weight - self._high).half()
        self._biases = torch.zeros_like(largest) if bias is None else functional.pad(bias.detach(), (0, spare))

    def __call__(self, *inputs: Tensor, out: Tensor | None = None) -> Tensor:
        """Return the result [N, h, w, K]. `out` must be contiguous, with K rounded up to whole quads."""
        from metrics.ops.cuda import kernels

        (taps_y, taps_x), (pad_y, pad_x), stride = self._taps, self._padding, self._stride
        count, height, width, _ = inputs[0].shape
        rows, columns = (height + 2 * pad_y - taps_y) // stride + 1, (width + 2 * pad_x - taps_x) // stride + 1
        if self._joins_rows:
            maps = inputs[0] if len(inputs) == 1 else torch.cat(inputs, dim=3)
            first = second = functional.pad(maps, (0, -self._channels % QUAD, pad_x, pad_x)).contiguous()
            first_quads = quads = taps_x * first.shape[3] // QUAD
            width, taps_x, pad_x = first.shape[2], 1, 0
        else:
            is_separate = len(inputs) > 1 and inputs[0].shape[3] % TILE_DEPTH == 0
            first = _join(inputs[:1] if is_separate else inputs)
            second = _join(inputs[1:]) if is_separate else first
            first_quads, quads = first.shape[3] // QUAD, math.ceil(self._channels / QUAD)
        output_quads, pixels = math.ceil(self._outputs / QUAD), count * rows * columns
        result = first.new_empty(count, rows, columns, QUAD * output_quads) if out is None else out
        tile = choose_tile(self._outputs)
        sources = (first_quads, _find_pitch(first) // QUAD, _find_pitch(second) // QUAD, quads)
        arguments = (
            *(first, second, self._high, self._low, self._scales, self._biases, result, self._overflow, *sources),
            *(output_quads, pixels, height, width, rows, columns, taps_y, taps_x, pad_y, pad_x, stride, self._floor),
        )
        with torch.cuda.device(result.get_device()):  # Triton launches on the current GPU.
            parts = None
            if not self._joins_rows:  # Those taps overlap, so they have no blocks of their own.
                input_pixels, blocks = count * height * width, math.ceil(QUAD * quads / TILE_DEPTH)
                parts = first.new_empty(input_pixels, blocks, 2, TILE_DEPTH, dtype=torch.float16)
                kernels.split[(math.ceil(input_pixels / SPLIT_PIXELS) * blocks,)](
                    first, second, parts, *sources, input_pixels, SPLIT_PIXELS, TILE_DEPTH, **kernels.OPTIONS
                )
            kernels.convolve[(math.ceil(pixels / tile.pixels) * math.ceil(self._outputs / tile.outputs),)](
                *(*arguments, parts, tile.pixels, tile.outputs, TILE_DEPTH),
                num_warps=tile.warps,
                num_stages=tile.stages,
                **kernels.OPTIONS,
            )
            kernels.repeat_after_overflow[(REPAIR_BLOCKS,)](
                *arguments, REPAIR_TILE, REPAIR_TILE, TILE_DEPTH, num_stages=1, **kernels.OPTIONS
            )
        return result[..., : self._outputs]


def _pad_channels(values: Tensor, multiple: int) -> Tensor:
    spare = -values.shape[-1] % multiple
    return functional.pad(values, (0, spare)) if spare else values


def _join(parts: Sequence[Tensor]) -> Tensor:
    """Return the concatenation of maps in whole, aligned quads. A slice of a map's channels needs no copy."""
    maps = _pad_channels(parts[0] if len(parts) == 1 else torch.cat(list(parts), dim=3), QUAD)
    if maps.storage_offset() % QUAD == 0 and _find_pitch(maps):
        return maps
    return maps.clone(memory_format=torch.contiguous_format)


def _find_pitch(maps: Tensor) -> int:
    """Return the distance from each pixel to the next, or 0 unless it is constant and a whole number of quads."""
    if maps.is_contiguous():
        return maps.shape[3]
    _, height, width, _ = maps.shape
    pitch = maps.stride(2)
    return pitch if pitch % QUAD == 0 and maps.stride() == (height * width * pitch, width * pitch, pitch, 1) else 0
