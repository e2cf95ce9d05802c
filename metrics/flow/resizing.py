"""Resizes frames for optical flow: the same bytes on every device, processor and number of threads.

Sizes like 2 : 3 put many pixels exactly between two grey levels, where the last bit of a sum decides. So the order of
summing is spelt out, that of the machine the reference's numbers come from. OpenCV interpolates first, and only values
that lie between two grey levels are summed again: a hundredth of the work.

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

if TYPE_CHECKING:
    import torch
    from torch import Tensor

NEAR_HALF = 1e-3
"""Distance to a half grey level below which the order of summing may decide the rounding."""

MAX_OPENCV_ERROR = 1e-4
"""Grey levels that OpenCV's interpolation may be off for its roundings to be trusted beyond `NEAR_HALF`."""

SUMMATION_ORDER = ((0, 1), (0, 0), (1, 0), (1, 1))
"""Order in which the four pixels around a value are summed, as (lower, right): from the upper right one to the left."""

Neighbors = tuple[NDArray[np.float32], NDArray[np.int64]]
"""Weights and places of the two pixels that each of n lies between, [2, n] both."""


def resize_frames(frames: Frames, size: int | tuple[int, int], device: str | torch.device = "cpu") -> Tensor:
    """Returns the frames as uint8 [T, 3, height, width] on the device, squashed to the size (aspect is not kept).

    Bilinear without antialiasing in float32, rounded half to even.

    Args:
        size: (height, width), or the side of a square, in pixels; 0 keeps the frames as they are.

    Source: StreamingT2V, `mawe.py:62` (torchvision `F.resize`, antialias off, on x86 with AVX-512).
    """
    resized = resize_frame_array(frames, size)
    tensor = frames_to_tensor(resized, device)
    return tensor if resized is not frames and tensor.device.type == "cpu" else tensor.contiguous()


def resize_frame_array(frames: Frames, size: int | tuple[int, int]) -> Frames:
    """Returns the pixels of `resize_frames` as an array [T, height, width, 3]. Does not import torch."""
    height, width = (size, size) if isinstance(size, int) else size
    if size == 0 or frames.shape[1:3] == (height, width):
        return frames
    return _resize(frames, height, width)


def _resize(frames: Frames, height: int, width: int) -> Frames:
    import cv2

    resized = np.empty((len(frames), height, width, 3), np.uint8)
    picture = np.empty(frames.shape[1:], np.float32)  # one for all: fresh memory costs as much as the work in it
    values, smaller = np.empty(resized.shape[1:], np.float32), np.empty(resized.shape[1:], np.uint8)
    trusted = opencv_agrees(frames.shape[1:3], (height, width))
    for frame, larger in zip(frames, resized, strict=True):
        if trusted:
            np.copyto(picture, frame)
            _resize_with_opencv(picture, height, width, values)
            cv2.convertScaleAbs(values, dst=larger, beta=NEAR_HALF)
            cv2.convertScaleAbs(values, dst=smaller, beta=-NEAR_HALF)
        undecided = np.flatnonzero(larger != smaller) if trusted else np.arange(larger.size)
        larger.reshape(-1)[undecided] = np.rint(interpolate_exactly(frame, undecided, height, width))
    return resized


def interpolate_exactly(
    frame: NDArray[np.uint8], places: NDArray[np.int64], height: int, width: int
) -> NDArray[np.float32]:
    """Returns the values at some places of the flattened result [height, width, 3], summed in the order spelt out.

    Products of two float32 are exact in float64, so each step rounds once.
    """
    rows = places // (3 * width)
    columns = places - rows * (3 * width)
    (down, upper), (across, left) = _find_neighbors(frame.shape[:2], (height, width))
    pixels, total = frame.reshape(-1), np.zeros(len(places), np.float32)
    for lower, right in SUMMATION_ORDER:
        if not (down[lower].any() and across[right].any()):  # a side keeps its length: its second pixel never weighs
            continue
        weights = (down[lower].take(rows) * across[right].take(columns)).astype(np.float64)
        values = pixels.take(upper[lower].take(rows) + left[right].take(columns))
        total = (weights * values + total).astype(np.float32)
    return total


@lru_cache(maxsize=32)
def _find_neighbors(before: tuple[int, int], after: tuple[int, int]) -> tuple[Neighbors, Neighbors]:
    """Returns the pixels around each row, and around each value of a row, as offsets into a flattened frame."""
    (down, rows), (across, columns) = map(_find_axis_neighbors, before, after)
    channels = 3 * columns.repeat(3, axis=1) + np.tile(np.arange(3), after[1])
    return (down, 3 * before[1] * rows), (across.repeat(3, axis=1), channels)


def _find_axis_neighbors(before: int, after: int) -> Neighbors:
    """Returns the pixels around each one of a side that is resized from one length to another."""
    scale = np.float64(np.float32(before) / np.float32(after))
    place = np.maximum((scale * (np.arange(after) + 0.5) - 0.5).astype(np.float32), 0)
    first = place.astype(np.int64)
    weight = np.clip(place - first.astype(np.float32), 0, 1)
    return np.stack([1 - weight, weight]), np.stack([first, np.minimum(first + 1, before - 1)])


@lru_cache(maxsize=32)
def opencv_agrees(before: tuple[int, int], after: tuple[int, int]) -> bool:
    """Returns whether OpenCV interpolates from one (height, width) to another with our weights.

    Its code differs between processors and releases, so a picture of black and white pixels is tried once per size.
    """
    picture = np.random.default_rng(0).integers(0, 2, (*before, 3), np.uint8) * np.uint8(255)
    found = _resize_with_opencv(picture.astype(np.float32), *after)
    expected = interpolate_exactly(picture, np.arange(3 * after[0] * after[1]), *after)
    return found.shape[:2] == after and float(np.abs(found.ravel() - expected).max()) < MAX_OPENCV_ERROR


def _resize_with_opencv(
    picture: NDArray[np.float32], height: int, width: int, into: NDArray[np.float32] | None = None
) -> Any:
    """Returns a picture interpolated by OpenCV, float32 [height, width, 3]; its size may be off by a pixel."""
    import cv2

    # Factors in place of a size, from float32 as our weights are. Intel's library, which rounds its weights more
    # coarsely, is switched off in this thread alone.
    down, across = (
        1 / float(np.float32(a) / np.float32(b)) for a, b in zip(picture.shape, (height, width), strict=False)
    )
    intel = cv2.ipp.useIPP()
    cv2.ipp.setUseIPP(False)
    try:
        return cv2.resize(picture, None, dst=into, fx=across, fy=down, interpolation=cv2.INTER_LINEAR)
    finally:
        cv2.ipp.setUseIPP(intel)
