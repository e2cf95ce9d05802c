"""Chunk discontinuity: how much faster the fastest moments of a video are than all of it.

A model that makes a video in chunks may jump where they join. The optical flow of such a pair of frames is longer than
that of the others, wherever it lies: nobody has to say where the chunks begin.

Example: one pair of five moves by 5 pixels, the others by 1.
    >>> ChunkDiscontinuity(jumps=1).window({"motion": [1.0, 1.0, 5.0, 1.0, 2.0], "jumps": [1.0]}, 0, 6)
    2.5
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

import numpy as np

from metrics.api import Frames, Part, Score, Series, metric
from metrics.features.base import listed
from metrics.flow import NO_FLOW
from metrics.vbench.dynamic_degree import FastestFlow, VBenchFlow

if TYPE_CHECKING:
    from metrics.flow.raft_streaming import RaftFlow

__all__ = ["PAIRS_PER_CHUNK", "ChunkDiscontinuity"]

PAIRS_PER_CHUNK = 12
"""Frames of a chunk where nobody says how many chunks there are: three latent frames of today's models."""


@metric(
    name="chunk_discontinuity",
    title="Chunk jumps",
    unit="× mean motion",
    better="lower",
    version="1",
    definition="Motion of the fastest frame pairs, as many as chunks join, over the mean motion; 1 is steady.",
    reads="",
)
@dataclass
class ChunkDiscontinuity(VBenchFlow):
    """Mean flow length of the fastest pairs over that of all pairs, as many pairs as the video has seams.

    A burst of motion counts like a jump, and a steady jump at every frame like none. A video without any motion has no
    value.

    Series: `motion`, the mean length of the flow of each pair, in pixels; `jumps`, how many pairs are the fastest.

    Attributes:
        jumps: how many pairs; 0 for one a seam, or one in `PAIRS_PER_CHUNK` where no seams are known. The authors'
            scripts have 7 for 5 s, 39 for 30 s and 79 for a minute.

    Source: zju-jiyicheng/Forcing-KV 50ac1f4, `evaluation/Raft/optical_difference.py`.
    """

    jumps: int = 0

    def begin(self, prompt: str, fps: float) -> _MotionAccumulator:
        return _MotionAccumulator(self, self.network)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Returns the value of the pairs inside of frames start <= i < stop, with their share of the fastest pairs."""
        motion = np.array(series["motion"], dtype=np.float64)
        inside = np.sort(motion[start : max(stop - 1, start)])
        if not len(inside) or not inside.mean() > 0:
            return None
        jumps = max(1, round((series["jumps"][0] or 1) * len(inside) / len(motion)))
        return float(inside[-jumps:].mean() / inside.mean())


class _MotionAccumulator:
    """Mean length of the flow between the frames of one video."""

    def __init__(self, metric: ChunkDiscontinuity, network: RaftFlow) -> None:
        self._metric, self._flow = metric, FastestFlow(network, 1.0)

    def update(self, frames: Frames) -> None:
        self._flow.push(frames)

    def compute(self, seams: Sequence[int] = ()) -> Score:
        motion = self._flow.lengths()
        jumps = self._metric.jumps or len(seams) or max(1, round(len(motion) / PAIRS_PER_CHUNK))
        series: dict[str, list[float | None]] = {"motion": listed(motion), "jumps": [float(jumps)]}
        parts: dict[str, Part] = {"jumps": jumps, "pairs": len(motion), "flow": self._metric.flow}
        value = self._metric.window(series, 0, self._flow.count)
        return Score(value, parts, series, "" if value is not None else self._why_undefined(series))

    def _why_undefined(self, series: Series) -> str:
        if self._flow.count and self._flow.too_small:
            return f"the frames are too small: the flow network needs {self._flow.least} pixels a side"
        if None in series["motion"]:
            return NO_FLOW
        return "nothing moves" if series["motion"] else "motion needs two frames"
