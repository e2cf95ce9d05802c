"""Drift: slides the last frame of the first chunk sideways."""

from dataclasses import dataclass

import numpy as np

from generators.api import InitialChunk, Request, method


@method(name="drift", title="Drift", paper="", licence="none", continues_start=True)
@dataclass
class Drift:
    """Shifts the last frame by `speed` pixels a frame."""

    speed: int = 2

    def generate(self, request: Request, start: InitialChunk):
        for shift in range(1, request.num_frames - len(start.frames) + 1):
            yield np.roll(start.frames[-1:], self.speed * shift, axis=2)
