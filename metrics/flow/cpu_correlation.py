"""RAFT's correlation lookup for a CPU, without the full correlation volume.

At 720 x 720, the volume of all pairs of cells takes 350 MB, and RAFT reads a few percent of it. Two facts avoid most
of this work:

- Correlation is linear, so pooling the next frame's features gives the same pyramid as pooling the volume. Each block
  of cells can then be correlated with only the region that it looks at.
- The samples of a lookup window are whole cells apart, so they share their bilinear weights. A window of 9 x 9 samples
  needs 10 x 10 correlations and two linear interpolations.

Source: Teed and Deng, RAFT (arXiv:2003.12039), section 3.2.
"""

from __future__ import annotations

from itertools import product

import torch
from torch import Tensor
from torch.nn import functional

from metrics.runtime.huge_pages import empty_on_huge_pages

BLOCK_SIDE = 30
"""The side in cells of a block that shares one region. Smaller blocks waste less arithmetic, but need more calls."""

REGION_MARGIN = 1
"""Cells added on each side of a region, so that a small update of the flow needs no new correlations."""


class CorrelationPyramid:
    """The correlations of a batch of frame pairs, computed when they are first looked up.

    Args:
        features: The features of the first frames, [N, h, w, C].
        next_features: The features of the second frames, in the same format.
    """

    def __init__(self, features: Tensor, next_features: Tensor, num_levels: int, radius: int) -> None:
        _, height, width, channels = features.shape
        self._radius = radius
        self._patch_side = 2 * radius + 2
        pooled = [next_features.permute(0, 3, 1, 2)]
        for _ in range(num_levels - 1):
            pooled.append(functional.avg_pool2d(pooled[-1], kernel_size=2))

        # A level is stored column by column, [N, x, y, C], like the samples of torchvision's window. A patch is read
        # one column at a time, so the zeros above and below must hold a whole column. One column on each side suffices.
        border = (0, 0, self._patch_side, self._patch_side, 1, 1)
        self._levels = [functional.pad(level.permute(0, 3, 2, 1), border).contiguous() for level in pooled]

        self._blocks = []
        for top, left in product(range(0, height, BLOCK_SIDE), range(0, width, BLOCK_SIDE)):
            cells = (slice(None), slice(top, top + BLOCK_SIDE), slice(left, left + BLOCK_SIDE))
            scaled = (features[cells] * channels**-0.5).flatten(1, 2)
            self._blocks.append((cells, [_BlockCorrelations(scaled, level) for level in self._levels]))

    def look_up(self, coordinates: Tensor) -> Tensor:
        """Sample a window of correlations around each cell's target, with zero padding.

        Args:
            coordinates: The x and y of the targets [N, h, w, 2], in cells of the first level.

        Returns:
            [N, h, w, levels * k * k], with the channels in torchvision's order.
        """
        side = self._patch_side
        windows = coordinates.new_empty(*coordinates.shape[:3], len(self._levels), side - 1, side - 1)
        for index, level in enumerate(self._levels):
            centers = coordinates / 2**index
            corners = centers.floor()
            fraction_x, fraction_y = (centers - corners).split(1, dim=3)
            left, top = (corners.nan_to_num() - self._radius).split(1, dim=3)  # The fractions keep any NaN.

            # Convert to indices of the padded level. Cells outside the frame read its zeros.
            steps = torch.arange(side, device=level.device)
            columns = (left + 1 + steps).clamp_(0, level.shape[1] - 1).long()
            tops = (top + side).clamp_(0, level.shape[2] - side).long()

            for cells, correlations in self._blocks:
                patches = correlations[index].read_patches(columns[cells], tops[cells])
                windows[(*cells, index)] = _interpolate(patches, fraction_x[cells], fraction_y[cells])
        return windows.flatten(3)


class _BlockCorrelations:
    """The correlations of one block of cells with a rectangular region of one pyramid level.

    Args:
        features: The block's scaled features, [N, cells, C].
        level: The next frames' pooled and padded features, [N, x, y, C].
    """

    def __init__(self, features: Tensor, level: Tensor) -> None:
        self._features = features
        self._level = level
        self._columns = self._rows = range(0)
        self._values = level.new_empty(0)  # [N, cells, columns, rows], flattened

    def read_patches(self, columns: Tensor, tops: Tensor) -> Tensor:
        """Return a square patch [..., s, s] for each cell, given its columns [..., s] and its first row [..., 1]."""
        side = columns.shape[-1]
        batch_size, width, height, _ = self._level.shape
        if batch_size > 1:  # A region that depends on other pairs could change how a pair's correlations are rounded.
            self._cover(range(width), range(height))
        else:
            self._cover(range(columns.min(), columns.max() + 1), range(tops.min(), tops.max() + side))

        region_size = len(self._columns) * len(self._rows)
        region_starts = torch.arange(0, len(self._values), region_size, device=tops.device).view(tops.shape)
        starts = (columns - self._columns.start) * len(self._rows) + (region_starts + tops - self._rows.start)
        return self._values.unfold(0, side, 1).index_select(0, starts.flatten()).view(*columns.shape, side)

    def _cover(self, columns: range, rows: range) -> None:
        """Compute the correlations with a new region, unless the present one contains these columns and rows."""
        if _contains(self._columns, columns) and _contains(self._rows, rows):
            return
        _, width, height, _ = self._level.shape
        self._columns, self._rows = _widen(columns, width), _widen(rows, height)
        region = self._level[:, self._columns.start : self._columns.stop, self._rows.start : self._rows.stop]
        values = empty_on_huge_pages((*self._features.shape[:2], len(self._columns) * len(self._rows)), region.dtype)
        self._values = torch.bmm(self._features, region.flatten(1, 2).transpose(1, 2), out=values).flatten()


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
