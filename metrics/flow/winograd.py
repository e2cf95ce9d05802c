"""Winograd's minimal filtering: convolutions with a third to a fifth of the multiplications, for a CPU.

F(m, r) computes m outputs of a filter g with r taps from a tile d of m + r - 1 inputs, with one multiplication per
input:

    Y = A^T [(G g) * (B^T d)]

In two dimensions, each matrix is applied along both axes:

    Y = A^T [(G g G^T) * (B^T d B)] A

The sum over the input channels is taken before A is applied. The elementwise product then becomes one matrix product
per position in the tile. A direct convolution gives the same result, except for rounding.

Source: Lavin and Gray, Fast Algorithms for Convolutional Neural Networks (arXiv:1509.09308), section 4 and algorithm 1.

Example: a 3 x 3 filter of ones counts the neighbors of each pixel, including the pixel itself.
    >>> convolve = WinogradConvolution(torch.ones(1, 1, 3, 3))
    >>> convolve([torch.ones(2, 3, 1)], bias=torch.zeros(1))[..., 0].round().tolist()
    [[4.0, 6.0, 4.0], [4.0, 6.0, 4.0]]
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import ceil
from typing import NamedTuple

import torch
from torch import Tensor

from metrics.runtime.cpu_memory import empty_on_huge_pages

Activation = Callable[[Tensor], object]
"""A function that modifies a tensor in place, such as `torch.relu_`."""

INTERPOLATION_POINTS = {
    1: (),
    3: (0, 1, -1, 2, -2, 1 / 2, -1 / 2),
    5: (0, 1, -1, 2, -2, 1 / 2, -1 / 2, 4 / 3, -3 / 4),
}
"""The m + r - 2 finite points of F(1, 1), F(6, 3) and F(6, 5), by the number of taps r. The last point is infinity.

Larger tiles would save more multiplications, but their rounding errors grow quickly.
"""

MAX_STRIP_VALUES = 2**20
"""The approximate limit on the transformed values that are processed at once, so that they stay in the CPU's cache."""


class Transforms(NamedTuple):
    """The matrices of F(m, r) along one axis, with n = m + r - 1.

    Attributes:
        data: B^T, [n, n].
        filter: G, [n, r].
        inverse: A^T, [m, n].
    """

    data: Tensor
    filter: Tensor
    inverse: Tensor


def derive_transforms(taps: int) -> Transforms:
    """Return the float64 matrices for a filter with 1, 3 or 5 taps.

    Two polynomials can be multiplied by evaluating both at n points, multiplying the values, and interpolating
    (Toom-Cook). Filtering is the transpose of that algorithm: G and A evaluate, and B interpolates.
    """
    points = torch.tensor(INTERPOLATION_POINTS[taps], dtype=torch.float64, device="cpu")
    tile_size = len(points) + 1

    def evaluate(num_coefficients: int) -> Tensor:
        at_points = torch.vander(points, num_coefficients, increasing=True)
        at_infinity = points.new_zeros(1, num_coefficients)
        at_infinity[0, -1] = 1  # the leading coefficient
        return torch.cat([at_points, at_infinity])

    outputs = tile_size - taps + 1
    return Transforms(data=evaluate(tile_size).inverse().T, filter=evaluate(taps), inverse=evaluate(outputs).T)


class WinogradConvolution:
    """A convolution with stride 1 and with zero padding that keeps the size. Several threads may call it at once.

    Args:
        weight: [K, C, r, s] as in `torch.nn.Conv2d`, where r and s are 1, 3 or 5.
    """

    def __init__(self, weight: Tensor) -> None:
        # Only the vertical transform reads its tiles without a copy, so a horizontal filter runs on transposed maps.
        self._is_transposed = weight.shape[2] < weight.shape[3]
        if self._is_transposed:
            weight = weight.transpose(2, 3)
        self._taps = weight.shape[2:]
        vertical, horizontal = map(derive_transforms, self._taps)
        self._filters = _transform_filters(weight, vertical.filter, horizontal.filter)
        self._vertical = Transforms(*(matrix.to(weight.dtype).contiguous() for matrix in vertical))
        self._horizontal = Transforms(*(matrix.to(weight.dtype).contiguous() for matrix in horizontal))

    def __call__(self, inputs: Sequence[Tensor], bias: Tensor, activation: Activation | None = None) -> Tensor:
        """Return the convolution [H, W, K] of maps [H, W, C_i], which count as concatenated along their channels.

        Args:
            bias: [K], or [H, W, K] for a different bias at each pixel.
            activation: Applied to the result.
        """
        positions, in_channels, out_channels = self._filters.shape
        result = empty_on_huge_pages((*inputs[0].shape[:2], out_channels), inputs[0].dtype)
        maps = [result, bias.expand_as(result), *inputs]
        output, bias, *inputs = (map_.transpose(0, 1) for map_ in maps) if self._is_transposed else maps

        # Each strip reads all filters. Strips are therefore about as large as the filters, if the cache allows.
        height, width, _ = output.shape
        tile_height, tile_width = len(self._vertical.inverse), len(self._horizontal.inverse)
        tile_rows, tile_columns = ceil(height / tile_height), ceil(width / tile_width)
        values_per_tile_row = tile_columns * positions * max(in_channels, out_channels)
        num_strips = ceil(tile_rows * values_per_tile_row / min(self._filters.numel(), MAX_STRIP_VALUES))
        strip_height = tile_height * ceil(tile_rows / num_strips)

        for top in range(0, height, strip_height):
            rows = slice(top, top + strip_height)
            strip = output[rows]
            padded = self._pad(inputs, top, tile_height * ceil(len(strip) / tile_height), tile_width * tile_columns)
            tiles = self._transform_data(padded)
            products = torch.bmm(tiles.view(positions, -1, in_channels), self._filters)
            pixels = self._transform_back(products.view(*tiles.shape[:-1], out_channels))
            _store_tiles(pixels, bias[rows], strip)
            if activation:
                activation(strip)
        return result

    def _pad(self, inputs: Sequence[Tensor], top: int, height: int, width: int) -> Tensor:
        """Return the input pixels that a strip of outputs depends on, with zeros outside the maps."""
        above, left = (taps // 2 for taps in self._taps)
        padded = inputs[0].new_empty(height + 2 * above, width + 2 * left, self._filters.shape[1])
        sources = [map_[max(top - above, 0) : top + height + above] for map_ in inputs]
        first = max(above - top, 0)
        bottom, right = first + sources[0].shape[0], left + sources[0].shape[1]
        for border in (padded[:first], padded[bottom:], padded[:, :left], padded[:, right:]):
            border.zero_()
        targets = padded[first:bottom, left:right].split_with_sizes([source.shape[2] for source in sources], dim=2)
        for target, source in zip(targets, sources, strict=True):
            target.copy_(source)
        return padded

    def _transform_data(self, padded: Tensor) -> Tensor:
        """Return B^T d B for all tiles d of a padded strip, as [n_y, n_x, tile rows, tile columns, C]."""
        (m_y, n_y), (m_x, n_x) = self._vertical.inverse.shape, self._horizontal.inverse.shape
        tile_rows = padded.flatten(1).unfold(0, n_y, m_y).transpose(1, 2)  # Neighboring tiles overlap.
        lines = padded.new_empty(n_y, len(tile_rows), *padded.shape[1:])
        for tile_row, target in zip(tile_rows, lines.flatten(2).unbind(1), strict=True):
            torch.mm(self._vertical.data, tile_row, out=target)
        tiles = lines.unfold(2, n_x, m_x).permute(0, 4, 1, 2, 3)
        return _multiply_second_axis(self._horizontal.data, tiles)

    def _transform_back(self, products: Tensor) -> Tensor:
        """Return A^T M A for all tiles M in [n_y, n_x, ...], as [m_y, m_x, ...]."""
        lines = torch.mm(self._vertical.inverse, products.flatten(1)).view(-1, *products.shape[1:])
        return _multiply_second_axis(self._horizontal.inverse, lines)


def _transform_filters(weight: Tensor, vertical: Tensor, horizontal: Tensor) -> Tensor:
    """Return G g G^T for all filters g of a weight [K, C, r, s], as [n_y * n_x, C, K]."""
    out_channels, in_channels = weight.shape[:2]
    filters = empty_on_huge_pages((len(vertical), len(horizontal), in_channels, out_channels), weight.dtype)
    for row, target in zip(vertical, filters, strict=True):  # All rows at once would take much memory in float64.
        target.copy_(torch.einsum("r,kcrs,js->jck", row, weight.double(), horizontal))
    return filters.flatten(0, 1)


def _multiply_second_axis(matrix: Tensor, values: Tensor) -> Tensor:
    """Apply a transform [p, q] to values [a, q, ...], and return [a, p, ...]."""
    if matrix.numel() == 1:  # the identity of F(1, 1)
        return values
    product = torch.bmm(matrix.expand(len(values), -1, -1), values.flatten(2))
    return product.view(len(values), len(matrix), *values.shape[2:])


def _store_tiles(tiles: Tensor, bias: Tensor, output: Tensor) -> None:
    """Add a bias [H, W, K] to tiles [m_y, m_x, tile rows, tile columns, K], and write them to an output [H, W, K]."""
    pixels = tiles.permute(2, 0, 3, 1, 4)
    if pixels.numel() == output.numel():
        torch.add(pixels, bias.view(pixels.shape), out=output.view(pixels.shape))
    else:  # The last tiles extend beyond the output.
        height, width, _ = output.shape
        torch.add(pixels.flatten(2, 3).flatten(0, 1)[:height, :width], bias, out=output)
