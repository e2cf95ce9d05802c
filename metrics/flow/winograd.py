"""Winograd convolution for CPUs, where RAFT's run time is bound by the number of multiplications.

The image is cut into overlapping tiles. After a linear transform of each tile, the convolution is one matrix product
per tile position. A 3 x 3 kernel then needs 25% of the multiplications, and a 1 x 5 kernel 40%. The result equals the
direct convolution up to float32 rounding.

Example:
    >>> weight, images = torch.randn(8, 4, 3, 3), torch.randn(1, 4, 10, 13)
    >>> torch.allclose(WinogradConv2d(weight)(images), functional.conv2d(images, weight, padding=1), atol=1e-3)
    True

Source: Lavin and Gray, Fast Algorithms for Convolutional Neural Networks (arXiv:1509.09308), section 4.
"""

from __future__ import annotations

import torch
from torch import Tensor, nn
from torch.nn import functional

TILE_SIDE = 4
"""Output pixels per tile, along each axis on which the kernel is longer than 1. Larger tiles lose precision."""

INTERPOLATION_POINTS = (0.0, 1.0, -1.0, 2.0, -0.5, -2.0, 0.5)
"""Points at which the polynomials are evaluated, in addition to infinity. Points near 1 limit the rounding error."""

TILES_PER_BAND = 256
"""Approximate number of tiles that are transformed together, so that the intermediate results stay in the cache."""

MIN_CHANNELS = 120
"""Fewest input and output channels at which the saved multiplications outweigh the transforms."""


class WinogradConv2d(nn.Module):
    """A convolution with stride 1 and zero padding that keeps the image size. The output is channels-last.

    Args:
        weight: [output channels, input channels, height, width], with sides of 1, 3 or 5.
        bias: [output channels], or None.
    """

    def __init__(self, weight: Tensor, bias: Tensor | None = None) -> None:
        super().__init__()
        self._kernel = weight.shape[2:]
        self._step = [1 if side == 1 else TILE_SIDE for side in self._kernel]
        vertical, horizontal = map(_build_transforms, self._step, self._kernel)
        to_tiles, to_weights, from_tiles = map(torch.kron, vertical, horizontal)
        self._input_transform = to_tiles.float()
        self._output_transform = from_tiles.float()
        self._weight = torch.einsum("pk,oik->pio", to_weights, weight.detach().double().flatten(2)).float().contiguous()
        self._bias = torch.zeros(len(weight)) if bias is None else bias.detach()

    def forward(self, images: Tensor) -> Tensor:
        batch, _, height, width = images.shape
        (kernel_y, kernel_x), (step_y, step_x) = self._kernel, self._step
        rows, columns = -(-height // step_y), -(-width // step_x)
        top, left = kernel_y // 2, kernel_x // 2
        padding = (0, 0, left, left + columns * step_x - width, top, top + rows * step_y - height)
        padded = functional.pad(images.permute(0, 2, 3, 1), padding).contiguous()
        tiles = padded.unfold(1, step_y + kernel_y - 1, step_y).unfold(2, step_x + kernel_x - 1, step_x)

        output = images.new_empty(batch, rows, step_y, columns, step_x, len(self._bias))
        num_bands = max(1, rows * columns // TILES_PER_BAND)
        for image_tiles, image_output in zip(tiles, output, strict=True):
            for band, band_output in zip(image_tiles.chunk(num_bands), image_output.chunk(num_bands), strict=True):
                torch.add(self._convolve_tiles(band), self._bias, out=band_output)
        return output.view(batch, rows * step_y, columns * step_x, -1)[:, :height, :width].permute(0, 3, 1, 2)

    def _convolve_tiles(self, tiles: Tensor) -> Tensor:
        """Map tiles [rows, columns, input channels, y, x] to outputs [rows, y, columns, x, output channels]."""
        rows, columns = tiles.shape[:2]
        positions = len(self._weight)
        transformed = self._input_transform @ tiles.permute(3, 4, 0, 1, 2).reshape(positions, -1)
        products = torch.bmm(transformed.view(positions, rows * columns, -1), self._weight)
        outputs = self._output_transform @ products.view(positions, -1)
        return outputs.view(*self._step, rows, columns, -1).permute(2, 0, 3, 1, 4)


def pays_off(weight: Tensor) -> bool:
    """Return whether a convolution with this weight, stride 1 and no dilation is faster as a `WinogradConv2d`."""
    is_supported = weight.is_cpu and weight.shape[2:] in ((3, 3), (1, 5), (5, 1))
    return is_supported and min(weight.shape[:2]) >= MIN_CHANNELS


def replace_convolutions(network: nn.Module) -> None:
    """Replace, in place, every convolution of a network that is faster as a `WinogradConv2d`."""
    for name, child in network.named_children():
        if not isinstance(child, nn.Conv2d):
            replace_convolutions(child)
        elif (child.stride, child.padding) == ((1, 1), (1, 1)) and pays_off(child.weight):
            setattr(network, name, WinogradConv2d(child.weight, child.bias))


def _build_transforms(outputs: int, kernel: int) -> tuple[Tensor, Tensor, Tensor]:
    """Return the float64 transforms of the input, the kernel and the output along one axis (Toom-Cook)."""
    inputs = outputs + kernel - 1
    points = torch.tensor(INTERPOLATION_POINTS[: inputs - 1], dtype=torch.float64)

    def evaluate_polynomial(terms: int) -> Tensor:
        at_infinity = torch.eye(terms, dtype=torch.float64)[-1:]
        return torch.cat([points[:, None] ** torch.arange(terms), at_infinity])

    inverse = torch.linalg.inv(evaluate_polynomial(inputs))
    return inverse.T.contiguous(), evaluate_polynomial(kernel), evaluate_polynomial(outputs).T.contiguous()
