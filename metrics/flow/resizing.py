"""Resize frames for optical flow, with bit-identical results on every device, CPU and thread count.

Ratios such as 2:3 put many pixels exactly halfway between two gray levels, where floating-point error decides the
rounding. This module therefore always sums in the same order as the machine that produced the reference results.
OpenCV interpolates first, and only the values near a rounding tie (about 1%) are recomputed in that order.

Example:
    >>> frames = np.array([[[[0] * 3, [9] * 3]]], np.uint8)
    >>> resize_frames(frames, (1, 4))[0, 0].tolist()
    [[0, 2, 7, 9]]
"""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.features.preprocessing import frames_to_tensor
from metrics.runtime.opencv import cv2

if TYPE_CHECKING:
    import torch
    from torch import Tensor

NEAR_HALF = 1e-3
"""Distance from a rounding tie, in gray levels, below which the summation order can change the result."""

MAX_OPENCV_ERROR = 1e-4
"""Largest error of OpenCV's interpolation, in gray levels, at which its results away from ties are trusted."""

SUMMATION_ORDER = ((0, 1), (0, 0), (1, 0), (1, 1))
"""Order in which the four neighboring pixels are summed, as (row, column) offsets."""

Neighbors = tuple[NDArray[np.float32], NDArray[np.int64]]
"""Weights and indices of the two input pixels around each of n output pixels, both [2, n]."""


def resize_frames(frames: Frames, size: int | tuple[int, int], device: str | torch.device = "cpu") -> Tensor:
    """Resize frames to uint8 [T, 3, height, width] on a device, without preserving the aspect ratio.

    Bilinear without antialiasing in float32, rounded half to even.

    Args:
        size: (height, width), or the side of a square, in pixels; 0 keeps the frames as they are.

    Source: StreamingT2V, `mawe.py:62` (torchvision `F.resize`, antialias off, on x86 with AVX-512).
    """
    resized = resize_frame_array(frames, size)
    tensor = frames_to_tensor(resized, device)
    return tensor if resized is not frames and tensor.device.type == "cpu" else tensor.contiguous()


def resize_frame_array(frames: Frames, size: int | tuple[int, int]) -> Frames:
    """Return the pixels of `resize_frames` as an array [T, height, width, 3]. Does not import torch."""
    height, width = (size, size) if isinstance(size, int) else size
    if size == 0 or frames.shape[1:3] == (height, width):
        return frames
    resized = np.empty((len(frames), height, width, 3), np.uint8)
    image = np.empty(frames.shape[1:], np.float32)  # reused, because allocating costs as much as resizing
    values = np.empty(resized.shape[1:], np.float32)
    rounded_down = np.empty(resized.shape[1:], np.uint8)
    trusted = opencv_agrees(frames.shape[1:3], (height, width))
    for frame, rounded_up in zip(frames, resized, strict=True):
        if trusted:
            np.copyto(image, frame)
            _resize_with_opencv(image, height, width, values)
            cv2.convertScaleAbs(values, dst=rounded_up, beta=NEAR_HALF)
            cv2.convertScaleAbs(values, dst=rounded_down, beta=-NEAR_HALF)
        undecided = np.flatnonzero(rounded_up != rounded_down) if trusted else np.arange(rounded_up.size)
        rounded_up.reshape(-1)[undecided] = np.rint(interpolate_exactly(frame, undecided, height, width))
    return resized


def interpolate_exactly(
    frame: NDArray[np.uint8], indices: NDArray[np.int64], height: int, width: int
) -> NDArray[np.float32]:
    """Interpolate the values at flat indices of the output [height, width, 3], in `SUMMATION_ORDER`.

    Products of two float32 are exact in float64, so each step rounds once.
    """
    rows = indices // (3 * width)
    columns = indices - rows * (3 * width)
    (down, upper), (across, left) = _find_neighbors(frame.shape[:2], (height, width))
    pixels = frame.reshape(-1)
    total = np.zeros(len(indices), np.float32)
    for lower, right in SUMMATION_ORDER:
        if not (down[lower].any() and across[right].any()):  # all weights are zero along an axis that is not resized
            continue
        weights = (down[lower].take(rows) * across[right].take(columns)).astype(np.float64)
        values = pixels.take(upper[lower].take(rows) + left[right].take(columns))
        total = (weights * values + total).astype(np.float32)
    return total


@lru_cache(maxsize=32)
def _find_neighbors(before: tuple[int, int], after: tuple[int, int]) -> tuple[Neighbors, Neighbors]:
    """Return the vertical and the horizontal interpolation neighbors, with indices into a flattened RGB frame."""
    (down, rows), (across, columns) = map(find_axis_neighbors, before, after, strict=True)
    channels = 3 * columns.repeat(3, axis=1) + np.tile(np.arange(3), after[1])
    return (down, 3 * before[1] * rows), (across.repeat(3, axis=1), channels)


def find_axis_neighbors(before: int, after: int) -> Neighbors:
    """Return the interpolation weights and indices for an axis that is resized from `before` to `after`."""
    scale = np.float64(np.float32(before) / np.float32(after))
    position = np.maximum((scale * (np.arange(after) + 0.5) - 0.5).astype(np.float32), 0)
    first = position.astype(np.int64)
    weight = np.clip(position - first.astype(np.float32), 0, 1)
    return np.stack([1 - weight, weight]), np.stack([first, np.minimum(first + 1, before - 1)])


@lru_cache(maxsize=32)
def opencv_agrees(before: tuple[int, int], after: tuple[int, int]) -> bool:
    """Return whether OpenCV interpolates from one (height, width) to another with our weights.

    OpenCV's implementation varies across CPUs and versions, so each size is tested once on a random binary image.
    """
    image = np.random.default_rng(0).integers(0, 2, (*before, 3), np.uint8) * np.uint8(255)
    actual = _resize_with_opencv(image.astype(np.float32), *after)
    expected = interpolate_exactly(image, np.arange(3 * after[0] * after[1]), *after)
    return actual.shape[:2] == after and float(np.abs(actual.ravel() - expected).max()) < MAX_OPENCV_ERROR


def _resize_with_opencv(
    image: NDArray[np.float32], height: int, width: int, out: NDArray[np.float32] | None = None
) -> Any:
    """Return an image interpolated by OpenCV, float32 [height, width, 3]; its size may be off by a pixel."""
    # Pass scale factors computed in float32, like our weights, instead of a size. Intel IPP rounds its weights more
    # coarsely, so it is disabled for this thread.
    down, across = (
        1 / float(np.float32(a) / np.float32(b)) for a, b in zip(image.shape, (height, width), strict=False)
    )
    used_ipp = cv2.ipp.useIPP()
    cv2.ipp.setUseIPP(False)
    try:
        return cv2.resize(image, None, dst=out, fx=across, fy=down, interpolation=cv2.INTER_LINEAR)
    finally:
        cv2.ipp.setUseIPP(used_ipp)
