"""Build small requests and first chunks, and run the diffusers adapter on them."""

from typing import Any

import numpy as np

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from generators.api import Frames, InitialChunk, Request

SIZE = 64


def moving_chunk(count: int = 16, size: int = SIZE) -> InitialChunk:
    row, column = np.mgrid[0:size, 0:size]
    frames = [
        np.stack([(column * 3 + 5 * t) % 256, (row * 3 + 2 * t) % 256, (row + column + 7 * t) % 256], -1)
        for t in range(count)
    ]
    video = np.stack(frames).astype(np.uint8)
    return InitialChunk(video, video)


def make_request(num_frames: int = 40, seed: int = 0, size: int = SIZE, **options: Any) -> Request:
    return Request("a red ball", seed, num_frames, size, size, 10.0, **options)


def run_adapter(adapter: DiffusersVideo, request: Request, start: InitialChunk | None = None) -> Frames:
    start = start or moving_chunk(size=request.height)
    before = start.frames.copy()
    video = np.concatenate(list(adapter.generate(request, start)))
    np.testing.assert_array_equal(start.frames, before)
    return video
