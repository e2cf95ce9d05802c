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


class _Sources(NamedTuple):
    """Two maps that the kernels read as their concatenation. The fields are the kernels' arguments.

    A pitch is the distance between two pixels. The pitches and the numbers of channels are in quads.
    """

    first: Tensor
    second: Tensor
    first_quads: int
    first_pitch: int
    second_pitch: int
    quads: int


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
        self._stride, self._padding = stride, padding
        weight = _pad_channels(weight.detach().permute(0, 2, 3, 1), QUAD)
        # A few channels would leave most of a step empty, so each row of the filter then becomes one wide tap.
        self._joins_rows = weight.shape[3] < TILE_DEPTH and self._taps[1] > 1
        weight = _pad_channels(weight.flatten(2) if self._joins_rows else weight, TILE_DEPTH).flatten(1)
        spare = -self._outputs % MAX_TILE_OUTPUTS
        weight = functional.pad(weight, (0, 0, 0, spare))
        largest = weight.abs().amax(dim=1).clamp_min(2.0**-100)
        scales = largest / torch.frexp(largest).mantissa / 2**WEIGHT_EXPONENT  # a power of two
        weight = (weight / scales[:, None]).contiguous()
        high = weight.half()
        self._layer = {
            "high_weights": high,
            "low_weights": (weight - high).half(),
            "scales": scales,
            "biases": torch.zeros_like(largest) if bias is None else functional.pad(bias.detach(), (0, spare)),
            "floor": 0.0 if relu else -math.inf,
            "overflow": overflow,
        }

    def __call__(self, *inputs: Tensor, out: Tensor | None = None) -> Tensor:
        """Return the result [N, h, w, K]. `out` must be contiguous, with K rounded up to whole quads."""
        from metrics.ops.cuda import kernels

        sources = self._join_rows(inputs) if self._joins_rows else self._arrange_sources(inputs)
        sizes = self._compute_sizes(inputs[0].shape)
        shape = (len(inputs[0]), sizes["rows"], sizes["columns"], QUAD * sizes["output_quads"])
        result = sources.first.new_empty(shape) if out is None else out
        arguments = {**sources._asdict(), **sizes, **self._layer, "result": result, **kernels.OPTIONS}
        tile = choose_tile(self._outputs)
        with torch.cuda.device(result.get_device()):  # Triton launches on the current GPU.
            kernels.convolve[(math.ceil(sizes["pixels"] / tile.pixels) * math.ceil(self._outputs / tile.outputs),)](
                **arguments,
                parts=None if self._joins_rows else _split(sources),  # Joined taps overlap, so they have no blocks.
                TILE_PIXELS=tile.pixels,
                TILE_OUTPUTS=tile.outputs,
                TILE_DEPTH=TILE_DEPTH,
                num_warps=tile.warps,
                num_stages=tile.stages,
            )
            kernels.repeat_after_overflow[(REPAIR_BLOCKS,)](
                **arguments, TILE_PIXELS=REPAIR_TILE, TILE_OUTPUTS=REPAIR_TILE, TILE_DEPTH=TILE_DEPTH, num_stages=1
            )
        return result[..., : self._outputs]

    def _arrange_sources(self, inputs: Sequence[Tensor]) -> _Sources:
        """Leave the first map where it is if it fills whole steps. The others are concatenated."""
        is_separate = len(inputs) > 1 and inputs[0].shape[3] % TILE_DEPTH == 0
        first = _join(inputs[:1] if is_separate else inputs)
        second = _join(inputs[1:]) if is_separate else first
        return _Sources(
            first=first,
            second=second,
            first_quads=first.shape[3] // QUAD,
            first_pitch=_find_pitch(first) // QUAD,
            second_pitch=_find_pitch(second) // QUAD,
            quads=math.ceil(self._channels / QUAD),
        )

    def _join_rows(self, inputs: Sequence[Tensor]) -> _Sources:
        """Pad the rows, and let each pixel's channels run on through those of its right neighbors in the filter."""
        pad_x = self._padding[1]
        maps = inputs[0] if len(inputs) == 1 else torch.cat(list(inputs), dim=3)
        maps = functional.pad(maps, (0, -self._channels % QUAD, pad_x, pad_x)).contiguous()
        pitch = maps.shape[3] // QUAD
        quads = self._taps[1] * pitch
        return _Sources(first=maps, second=maps, first_quads=quads, first_pitch=pitch, second_pitch=pitch, quads=quads)

    def _compute_sizes(self, input_shape: Sequence[int]) -> dict[str, int]:
        """Return the kernels' arguments that describe the input, the filter's position on it, and the result."""
        (taps_y, taps_x), (pad_y, pad_x), stride = self._taps, self._padding, self._stride
        count, height, width, _ = input_shape
        rows, columns = (height + 2 * pad_y - taps_y) // stride + 1, (width + 2 * pad_x - taps_x) // stride + 1
        if self._joins_rows:
            width, taps_x, pad_x = width + 2 * pad_x, 1, 0
        return {
            "height": height,
            "width": width,
            "rows": rows,
            "columns": columns,
            "pixels": count * rows * columns,
            "taps_y": taps_y,
            "taps_x": taps_x,
            "pad_y": pad_y,
            "pad_x": pad_x,
            "stride": stride,
            "output_quads": math.ceil(self._outputs / QUAD),
        }


def _split(sources: _Sources) -> Tensor:
    """Return the high and the low float16 parts of the maps, [pixels, blocks, 2, TILE_DEPTH]."""
    from metrics.ops.cuda import kernels

    pixels, blocks = sources.first.shape[:3].numel(), math.ceil(QUAD * sources.quads / TILE_DEPTH)
    parts = sources.first.new_empty(pixels, blocks, 2, TILE_DEPTH, dtype=torch.float16)
    kernels.split[(math.ceil(pixels / SPLIT_PIXELS) * blocks,)](
        **sources._asdict(),
        parts=parts,
        pixels=pixels,
        TILE_PIXELS=SPLIT_PIXELS,
        TILE_DEPTH=TILE_DEPTH,
        **kernels.OPTIONS,
    )
    return parts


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
