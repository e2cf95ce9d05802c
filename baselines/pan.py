"""Trivial baseline with motion but no new content: a pan across the last frame of the first chunk.

The frame is mirrored at its edges. This baseline shows which motion and consistency scores are reachable without any
video model.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from generators.api import Frames, InitialChunk, Request, method
from generators.seeds import chunk_seed


@method(name="pan", title="Pan", paper="", licence="none", continues_start=True, group="floor")
@dataclass
class Pan:
    """A constant-velocity pan across the mirrored last frame of the first chunk.

    Attributes:
        speed: Speed in frame widths per second.
        chunk: Frames per chunk.
    """

    speed: float = 0.125
    chunk: int = 16

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yield the pan. Its direction depends on the seed and the prompt, and its first frame is already shifted."""
        image = start.frames[-1].astype(np.float32)
        angle = 2 * math.pi * np.random.default_rng(chunk_seed(request.seed, request.prompt, 1)).random()
        step = self.speed * request.width / request.fps
        down, right = step * math.sin(angle), step * math.cos(angle)
        num_initial = len(start.frames)
        for first in range(num_initial, request.num_frames, self.chunk):
            stop = min(first + self.chunk, request.num_frames)
            steps = [t - num_initial + 1 for t in range(first, stop)]
            yield np.stack([shift_image(image, k * down, k * right) for k in steps])


def reflect_indices(index: NDArray[np.int64], size: int) -> NDArray[np.int64]:
    """Map arbitrary indices to 0 .. size - 1 by repeated reflection at both ends."""
    folded = np.mod(index, 2 * size)
    return np.where(folded < size, folded, 2 * size - 1 - folded)


def shift_image(image: NDArray[np.float32], down: float, right: float) -> NDArray[np.uint8]:
    """Shift an image [H, W, 3] by a sub-pixel offset, with bilinear interpolation and mirrored edges."""
    height, width = image.shape[:2]
    rows, cols = math.floor(down), math.floor(right)
    y = np.arange(height) + rows
    x = np.arange(width) + cols
    upper = image[reflect_indices(y, height)]
    lower = image[reflect_indices(y + 1, height)]
    blended_rows = upper + np.float32(down - rows) * (lower - upper)
    left_pixels = blended_rows[:, reflect_indices(x, width)]
    right_pixels = blended_rows[:, reflect_indices(x + 1, width)]
    return np.rint(left_pixels + np.float32(right - cols) * (right_pixels - left_pixels)).astype(np.uint8)
