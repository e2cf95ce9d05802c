"""The Triton kernels: a convolution on tensor cores with the accuracy of float32, and RAFT's correlation lookup.

Tensor cores multiply 16-bit numbers. Each factor is therefore split into a high and a low float16 part, and a product
takes three multiplications: low * high + high * low + high * high. Each output is summed in a fixed order.

Channels are counted in quads of four, which tells the compiler that it may move 16 bytes at once. Only a tile's origin
has a 64-bit offset. The offsets within a tile span a few rows of a map.

Source: Ootomo and Yokota, arXiv:2203.03341.
"""

# mypy: disable-error-code="no-untyped-def, untyped-decorator, no-untyped-call"
# Triton reads the annotations of a kernel's arguments, so only the constants have one.

import triton
import triton.language as tl

OPTIONS = {"enable_fp_fusion": True}
"""The options of every launch. Triton 3.10 changes this default."""

_SIZES = (
    *("first_quads", "first_pitch", "second_pitch", "quads", "output_quads", "pixels", "height", "width", "rows"),
    *("columns", "taps_y", "taps_x", "pad_y", "pad_x", "stride"),
)
"""The arguments for whose values Triton must not compile separate kernels."""


@triton.jit
def _locate_quad(sources, pixel, quad):
    """Return the address of a pixel's quad of channels in two concatenated maps, and that map's pitch in quads."""
    first, second, first_quads, first_pitch, second_pitch = sources
    in_first = quad < first_quads
    pitch = tl.where(in_first, first_pitch, second_pitch)
    start = tl.where(in_first, first, second)
    return start + 4 * (pixel * pitch + tl.where(in_first, quad, quad - first_quads)), pitch


@triton.jit
def _locate_tile(tile, sizes, TILE_PIXELS: tl.constexpr, TILE_OUTPUTS: tl.constexpr):
    """Return a tile's first pixel and its output channels, and the top left input of each of its pixels.

    That input is given by its row, its column, and its distance `corner` from the input pixel `origin`.
    """
    output_quads, pixels, height, width, rows, columns, taps_y, pad_y, pad_x, stride = sizes
    tiles_across = tl.cdiv(4 * output_quads, TILE_OUTPUTS)
    first_pixel = tile // tiles_across * TILE_PIXELS
    pixel = first_pixel + tl.arange(0, TILE_PIXELS)
    output = tile % tiles_across * TILE_OUTPUTS + tl.arange(0, TILE_OUTPUTS)
    column = pixel % columns * stride - pad_x
    row = pixel // columns % rows * stride - pad_y
    origin = (first_pixel // (columns * rows) * height + first_pixel // columns % rows * stride) * width
    origin += first_pixel % columns * stride
    corner = (pixel // (columns * rows) * height + row) * width + column - origin
    return first_pixel, output, origin.to(tl.int64), corner, tl.where(pixel < pixels, row, -taps_y), column


@triton.jit
def _store_tile(total, targets, first_pixel, output, TILE_PIXELS: tl.constexpr):
    """Undo the scale of the weights, add the biases, apply the ReLU's `floor`, and write the tile."""
    result, scales, biases, pixels, output_quads, floor = targets
    pixel = tl.arange(0, TILE_PIXELS)
    values = total * tl.load(scales + output)[None, :] + tl.load(biases + output)[None, :]
    tl.store(
        result + 4 * first_pixel.to(tl.int64) * output_quads + ((4 * pixel * output_quads)[:, None] + output[None, :]),
        tl.maximum(values, floor, propagate_nan=tl.PropagateNan.ALL),
        (first_pixel + pixel < pixels)[:, None] & (output < 4 * output_quads)[None, :],
    )


@triton.jit
def _split(values):
    high = values.to(tl.float16)
    return high, (values - high.to(tl.float32)).to(tl.float16)


@triton.jit(do_not_specialize=("first_quads", "first_pitch", "second_pitch", "quads", "pixels"))
def split(
    first, second, parts, first_quads, first_pitch, second_pitch, quads, pixels,
    TILE_PIXELS: tl.constexpr, TILE_DEPTH: tl.constexpr,
):  # fmt: skip
    """Write the high and the low parts of two concatenated maps as [pixels, blocks, 2, TILE_DEPTH]."""
    blocks = tl.cdiv(4 * quads, TILE_DEPTH)
    first_pixel, block = (tl.program_id(0) // blocks * TILE_PIXELS).to(tl.int64), tl.program_id(0) % blocks
    pixel, depth = tl.arange(0, TILE_PIXELS)[:, None], tl.arange(0, TILE_DEPTH)[None, :]
    quad = block * (TILE_DEPTH // 4)
    start, pitch = _locate_quad((first, second, first_quads, first_pitch, second_pitch), first_pixel, quad)
    inside = first_pixel + pixel < pixels
    high, low = _split(tl.load(start + (4 * pixel * pitch + depth), inside & (depth < 4 * (quads - quad)), 0.0))
    targets = parts + 2 * TILE_DEPTH * (first_pixel * blocks + block) + (2 * TILE_DEPTH * pixel * blocks + depth)
    tl.store(targets, high, inside)
    tl.store(targets + TILE_DEPTH, low, inside)


@triton.jit(do_not_specialize=_SIZES)
def convolve(
    first, second, high_weights, low_weights, scales, biases, result, overflow,
    first_quads, first_pitch, second_pitch, quads, output_quads, pixels, height, width, rows, columns,
    taps_y, taps_x, pad_y, pad_x, stride, floor, parts,
    TILE_PIXELS: tl.constexpr, TILE_OUTPUTS: tl.constexpr, TILE_DEPTH: tl.constexpr,
):  # fmt: skip
    """Convolve the concatenation of two channels-last maps, and set `overflow` if a sum is not finite.

    A pitch is the distance between two pixels, in quads. `parts` is the maps' result of `split`, or None.
    """
    sizes = (output_quads, pixels, height, width, rows, columns, taps_y, pad_y, pad_x, stride)
    first_pixel, output, origin, corner, row, column = _locate_tile(tl.program_id(0), sizes, TILE_PIXELS, TILE_OUTPUTS)
    blocks = tl.cdiv(4 * quads, TILE_DEPTH)
    steps = taps_y * taps_x * blocks
    depth = tl.arange(0, TILE_DEPTH)
    weight_offsets = (output * steps * TILE_DEPTH)[None, :] + depth[:, None]
    total = tl.zeros((TILE_PIXELS, TILE_OUTPUTS), tl.float32)
    dy, dx, block = 0, 0, 0
    for step in range(steps):  # One loop, so that the loads are pipelined across the taps.
        pixel = origin + dy * width + dx
        inside = ((row + dy >= 0) & (row + dy < height) & (column + dx >= 0) & (column + dx < width))[:, None]
        if parts is None:
            quad = block * (TILE_DEPTH // 4)
            start, pitch = _locate_quad((first, second, first_quads, first_pitch, second_pitch), pixel, quad)
            places = start + ((4 * corner * pitch)[:, None] + depth[None, :])
            high, low = _split(tl.load(places, inside & (depth < 4 * (quads - quad))[None, :], 0.0))
        else:
            places = parts + 2 * TILE_DEPTH * (pixel * blocks + block)
            places += (2 * TILE_DEPTH * corner * blocks)[:, None] + depth[None, :]
            high, low = tl.load(places, inside, 0.0), tl.load(places + TILE_DEPTH, inside, 0.0)
        high_weight = tl.load(high_weights + step * TILE_DEPTH + weight_offsets)
        low_weight = tl.load(low_weights + step * TILE_DEPTH + weight_offsets)
        # Tensor cores truncate their sums, which would bias a long one. They therefore sum only one step.
        total += tl.dot(high, high_weight, tl.dot(high, low_weight, tl.dot(low, high_weight)))
        block += 1
        dx += (block == blocks).to(tl.int32)
        dy += (dx == taps_x).to(tl.int32)
        block, dx = tl.where(block == blocks, 0, block), tl.where(dx == taps_x, 0, dx)
    is_finite = tl.abs(tl.sum(total, axis=1)) < float("inf")  # NaN fails the comparison too.
    tl.store(overflow + 0 * corner, 1, ~is_finite)
    _store_tile(total, (result, scales, biases, pixels, output_quads, floor), first_pixel, output, TILE_PIXELS)


@triton.jit(do_not_specialize=_SIZES)
def repeat_after_overflow(
    first, second, high_weights, low_weights, scales, biases, result, overflow,
    first_quads, first_pitch, second_pitch, quads, output_quads, pixels, height, width, rows, columns,
    taps_y, taps_x, pad_y, pad_x, stride, floor,
    TILE_PIXELS: tl.constexpr, TILE_OUTPUTS: tl.constexpr, TILE_DEPTH: tl.constexpr,
):  # fmt: skip
    """If `overflow` is set, compute the result of `convolve` again, slowly and without tensor cores.

    The host runs ahead of the GPU. This repairs the layers that it has queued before it sees the flag.
    """
    sizes = (output_quads, pixels, height, width, rows, columns, taps_y, pad_y, pad_x, stride)
    tiles = tl.load(overflow) * tl.cdiv(pixels, TILE_PIXELS) * tl.cdiv(4 * output_quads, TILE_OUTPUTS)
    tap_depth = tl.cdiv(4 * quads, TILE_DEPTH) * TILE_DEPTH
    for tile in range(tl.program_id(0), tiles, tl.num_programs(0)):
        first_pixel, output, origin, corner, row, column = _locate_tile(tile, sizes, TILE_PIXELS, TILE_OUTPUTS)
        total = tl.zeros((TILE_PIXELS, TILE_OUTPUTS), tl.float32)
        for tap in range(taps_y * taps_x):
            dy, dx = tap // taps_x, tap % taps_x
            inside = (row + dy >= 0) & (row + dy < height) & (column + dx >= 0) & (column + dx < width)
            for channel in range(4 * quads):
                sources = (first, second, first_quads, first_pitch, second_pitch)
                start, pitch = _locate_quad(sources, origin + dy * width + dx, channel // 4)
                values = tl.load(start + channel % 4 + 4 * corner * pitch, inside, 0.0)
                place = (output * taps_y * taps_x + tap) * tap_depth + channel
                weights = tl.load(high_weights + place).to(tl.float32) + tl.load(low_weights + place).to(tl.float32)
                total += values[:, None] * weights[None, :]
        _store_tile(total, (result, scales, biases, pixels, output_quads, floor), first_pixel, output, TILE_PIXELS)


@triton.jit(do_not_specialize=("pitch", "cells", "height", "width"))
def look_up(
    volume, coordinates, result, pitch, cells, height, width,
    SIDE: tl.constexpr, TILE_CELLS: tl.constexpr, TILE_SAMPLES: tl.constexpr,
):  # fmt: skip
    """Sample a window of one level around each cell's target. A row of `volume` has a cell's levels side by side."""
    cell = (tl.program_id(0) * TILE_CELLS + tl.arange(0, TILE_CELLS))[:, None].to(tl.int64)
    sample = tl.arange(0, TILE_SAMPLES)[None, :]
    level = tl.program_id(1)
    start = 0
    for finer in range(level):
        start += (height >> finer) * (width >> finer)
    rows, columns = height >> level, width >> level
    x = tl.load(coordinates + 2 * cell, cell < cells, 0.0) / (1 << level)
    y = tl.load(coordinates + 2 * cell + 1, cell < cells, 0.0) / (1 << level)
    right, down = x - tl.floor(x), y - tl.floor(y)
    column = tl.floor(x).to(tl.int32) + sample % SIDE - SIDE // 2
    row = tl.floor(y).to(tl.int32) + sample // SIDE - SIDE // 2
    mask = (cell < cells) & (sample < SIDE * SIDE)
    total = tl.zeros((TILE_CELLS, TILE_SAMPLES), tl.float32)
    for dy in tl.static_range(2):
        for dx in tl.static_range(2):
            inside = mask & (row + dy >= 0) & (row + dy < rows) & (column + dx >= 0) & (column + dx < columns)
            corner = tl.load(volume + cell * pitch + (start + (row + dy) * columns + column + dx), inside, 0.0)
            total += corner * (down if dy else 1 - down) * (right if dx else 1 - right)
    channel = level * SIDE * SIDE + sample % SIDE * SIDE + sample // SIDE  # torchvision's order
    tl.store(result + cell * tl.num_programs(1) * SIDE * SIDE + channel, total, mask)
