"""Trivial baseline without motion: the last frame of the first chunk, repeated.

Its warp error is nearly zero by construction, which shows that warp error alone cannot rank long videos.
"""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from generators.api import Frames, InitialChunk, Request, method


@method(name="still", title="Still", paper="", licence="none", continues_start=True, group="floor")
@dataclass
class Still:
    """A frozen video that repeats the last frame of the first chunk.

    Attributes:
        chunk: Frames per chunk.
    """

    chunk: int = 16

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        for first in range(len(start.frames), request.num_frames, self.chunk):
            yield np.repeat(start.frames[-1:], min(self.chunk, request.num_frames - first), axis=0)
