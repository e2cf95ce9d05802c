"""RAFT's correlation lookup for a CPU, without the full correlation volume.

At 720 x 720, the volume of all pairs of cells takes 350 MB, and RAFT reads a few percent of it. Two facts avoid most
of this work:

- Correlation is linear, so pooling the next frame's features gives the same pyramid as pooling the volume. Each block
  of cells can then be correlated with only the region that it looks at.
- The samples of a lookup window are whole cells apart, so they share their bilinear weights. A window of 9 x 9 samples
  needs 10 x 10 correlations and two linear interpolations.

Source: Teed and Deng, RAFT (arXiv:2003.12039), section 3.2.
"""

from collections.abc import Sequence
from math import ceil

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional

from metrics.runtime.cpu_memory import empty_on_huge_pages

BLOCK_SIDE = 16
"""The largest side in cells of a block that shares one region. Smaller blocks waste less, but need more calls."""

REGION_MARGIN = 1
"""Cells added on each side of a region, so that a small update of the flow needs no new correlations."""


class CorrelationPyramid:
    """The correlations of a batch of frame pairs, computed when they are first looked up.

    A lookup handles all blocks in one operation wherever it can. With many small operations, parallel threads would
    wait for Python's interpreter lock.

    Args:
        features: The features of the first frames, [N, h, w, C].
        next_features: The features of the second frames, in the same format.
    """

    def __init__(self, features: Tensor, next_features: Tensor, num_levels: int, radius: int) -> None:
        _, height, width, channels = features.shape
        self._radius = radius
        self._patch_side = 2 * radius + 2
        self._num_blocks = ceil(height / BLOCK_SIDE), ceil(width / BLOCK_SIDE)
        pooled = [next_features.permute(0, 3, 1, 2)]
        for _ in range(num_levels - 1):
            pooled.append(functional.avg_pool2d(pooled[-1], kernel_size=2))

        # A level is stored column by column, [N, x, y, C], like the samples of torchvision's window. A patch is read
        # one column at a time, so the zeros above and below must hold a whole column. One column on each side suffices.
        border = (0, 0, self._patch_side, self._patch_side, 1, 1)
        self._levels = [functional.pad(level.permute(0, 3, 2, 1), border).contiguous() for level in pooled]

        blocks = self._view_blocks(self._pad(features).mul_(channels**-0.5)).flatten(0, 1).flatten(2, 3)
        self._regions = [[_Region(block, level) for block in blocks] for level in self._levels]

    def look_up(self, coordinates: Tensor) -> Tensor:
        """Sample a window of correlations around each cell's target, with zero padding.

        Args:
            coordinates: The x and y of the targets [N, h, w, 2], in cells of the first level.

        Returns:
            [N, h, w, levels * k * k], with the channels in torchvision's order.
        """
        _, height, width, _ = coordinates.shape
        side = self._patch_side
        padded = self._pad(coordinates)
        targets = self._view_blocks(padded).contiguous()
        windows = coordinates.new_empty(*padded.shape[:3], len(self._levels), side - 1, side - 1)
        for index, (level, regions) in enumerate(zip(self._levels, self._regions, strict=True)):
            centers = targets / 2**index
            corners = centers.floor()
            fraction_x, fraction_y = (centers - corners).split(1, dim=-1)
            left, top = (corners.nan_to_num() - self._radius).split(1, dim=-1)  # The fractions keep any NaN.

            # Convert to indices of the padded level. Cells outside the frame read its zeros.
            steps = torch.arange(side, device=level.device)
            columns = (left + 1 + steps).clamp_(0, level.shape[1] - 1).long()
            tops = (top + side).clamp_(0, level.shape[2] - side).long()

            patches = _read_patches(regions, columns.view(len(regions), -1, side), tops.view(len(regions), -1, 1))
            window = _interpolate(patches.view(*columns.shape, side), fraction_x, fraction_y)
            np.copyto(self._view_blocks(windows[:, :, :, index]).numpy(), window.numpy())  # faster than torch
        return windows[:, :height, :width].flatten(3)

    def _pad(self, maps: Tensor) -> Tensor:
        """Return a copy of maps [N, h, w, C] that divides into equal blocks. It repeats the last row and column."""
        _, height, width, _ = maps.shape
        border = (0, -width % self._num_blocks[1], 0, -height % self._num_blocks[0])
        return functional.pad(maps.permute(0, 3, 1, 2), border, mode="replicate").permute(0, 2, 3, 1)

    def _view_blocks(self, padded: Tensor) -> Tensor:
        """View maps [N, h, w, ...] as [block rows, block columns, N, block height, block width, ...]."""
        block_rows, block_columns = self._num_blocks
        split = torch.unflatten(torch.unflatten(padded, 2, (block_columns, -1)), 1, (block_rows, -1))
        return split.movedim((1, 3), (0, 1))


class _Region:
    """The correlations of one block of cells with a rectangular region of one pyramid level.

    Args:
        features: The block's scaled features, [N, cells, C].
        level: The next frames' pooled and padded features, [N, x, y, C].

    Attributes:
        columns, rows: The part of the level that the region covers.
        values: The correlations [N, cells, columns, rows], flattened.
    """

    def __init__(self, features: Tensor, level: Tensor) -> None:
        self._features = features
        self._level = level
        self.columns = self.rows = range(0)
        self.values = level.new_empty(0)

    def cover(self, columns: range, rows: range) -> None:
        """Compute the correlations with a new region, unless the present one contains these columns and rows."""
        if _contains(self.columns, columns) and _contains(self.rows, rows):
            return
        batch_size, width, height, _ = self._level.shape
        if batch_size > 1:  # A region that depends on other pairs could change how a pair's correlations are rounded.
            columns, rows = range(width), range(height)
        self.columns, self.rows = _widen(columns, width), _widen(rows, height)
        region = self._level[:, self.columns.start : self.columns.stop, self.rows.start : self.rows.stop]
        values = empty_on_huge_pages((*self._features.shape[:2], len(self.columns) * len(self.rows)), region.dtype)
        self.values = torch.bmm(self._features, region.flatten(1, 2).transpose(1, 2), out=values).flatten()


def _read_patches(regions: Sequence[_Region], columns: Tensor, tops: Tensor) -> Tensor:
    """Return a square patch of correlations for each cell of each block, as [blocks, cells * s, s].

    Args:
        regions: The region of each block.
        columns: The columns of each patch, [blocks, cells, s].
        tops: The first row of each patch, [blocks, cells, 1].
    """
    num_blocks, num_cells, side = columns.shape
    limits = [columns[..., 0].amin(1), columns[..., -1].amax(1) + 1, tops[..., 0].amin(1), tops[..., 0].amax(1) + side]
    for region, (left, right, top, bottom) in zip(regions, torch.stack(limits, dim=1).tolist(), strict=True):
        region.cover(range(left, right), range(top, bottom))

    layouts = [(region.columns.start, region.rows.start, len(region.columns), len(region.rows)) for region in regions]
    first_column, first_row, width, height = columns.new_tensor(layouts).T[..., None, None]
    cell_starts = torch.arange(num_cells, device=columns.device)[:, None] * (width * height)
    starts = (columns - first_column) * height + (cell_starts + tops - first_row)

    patches = regions[0].values.new_empty(num_blocks, num_cells * side, side)
    for region, block_starts, block_patches in zip(regions, starts.flatten(1), patches, strict=True):
        torch.index_select(region.values.unfold(0, side, 1), 0, block_starts, out=block_patches)
    return patches


def _interpolate(patches: Tensor, fraction_x: Tensor, fraction_y: Tensor) -> Tensor:
    """Shift patches [..., s, s] by fractions [..., 1] of a cell, which leaves windows [..., s - 1, s - 1].

    The patches are flattened, because torch vectorizes only long rows. The values that then mix the end of one column
    with the start of the next are left out of the result.
    """
    side = patches.shape[-1]
    values = patches.flatten(-2)
    values = torch.lerp(values[..., :-side], values[..., side:], fraction_x)
    values = torch.lerp(values[..., :-1], values[..., 1:], fraction_y)
    return values.unfold(-1, side - 1, side)


def _contains(outer: range, inner: range) -> bool:
    return outer.start <= inner.start and inner.stop <= outer.stop


def _widen(span: range, size: int) -> range:
    return range(max(span.start - REGION_MARGIN, 0), min(span.stop + REGION_MARGIN, size))
