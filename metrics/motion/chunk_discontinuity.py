"""Chunk discontinuity: the optical flow of a video's fastest frame pairs relative to its mean flow.

A model that generates in chunks may jump at chunk boundaries. Such frame pairs have unusually large flow, so the metric
does not need to know where the boundaries are.

Example: the fastest of five pairs moves by 5 pixels, and the mean is 2.
    >>> ChunkDiscontinuity(jumps=1).window({"motion": [1.0, 1.0, 5.0, 1.0, 2.0], "jumps": [1.0]}, 0, 6)
    2.5
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

import numpy as np

from metrics.api import Frames, Part, Score, Series, metric
from metrics.features.base import to_json_list
from metrics.flow import NON_FINITE_FLOW_REASON
from metrics.vbench.dynamic_degree import FastestFlow, VBenchFlow

if TYPE_CHECKING:
    from metrics.flow.raft_streaming import RaftFlow

PAIRS_PER_CHUNK = 12
"""Assumed chunk length if the number of chunks is unknown. It equals three latent frames in current models."""


@metric(
    name="chunk_discontinuity",
    title="Chunk jumps",
    unit="× mean motion",
    better="lower",
    version="1",
    definition="Motion of the fastest frame pairs (one per seam) divided by the mean motion; 1 is steady motion.",
    reads="",
)
@dataclass
class ChunkDiscontinuity(VBenchFlow):
    """The mean flow magnitude of the k fastest frame pairs divided by that of all pairs. k is the number of seams.

    A burst of real motion counts as a jump, and equal jumps at every frame go unnoticed. A frozen video scores 1,
    unless the flow is exactly zero.

    Series: `motion`, the mean flow magnitude of each pair in pixels. `jumps`, a single entry with the value of k.

    Attributes:
        jumps: The value of k. If 0, it is the number of seams, or one per `PAIRS_PER_CHUNK` pairs if no seams are
            known. The authors' scripts use 7 for 5 s, 39 for 30 s and 79 for 60 s.

    Source: zju-jiyicheng/Forcing-KV 50ac1f4, `evaluation/Raft/optical_difference.py`.
    """

    jumps: int = 0

    def begin(self, prompt: str, fps: float) -> _MotionAccumulator:
        return _MotionAccumulator(self, self.network)

    def get_pair_distance(self, series: Series) -> int:
        """Return 1, because consecutive frames are compared."""
        return 1

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Compute the score of the pairs within frames start <= i < stop. k is scaled to the window's length."""
        motion = np.array(series["motion"], dtype=np.float64)
        inside = np.sort(motion[start : max(stop - 1, start)])
        if not len(inside) or not inside.mean() > 0:
            return None
        jumps = max(1, round((series["jumps"][0] or 1) * len(inside) / len(motion)))
        return float(inside[-jumps:].mean() / inside.mean())


class _MotionAccumulator:
    """The mean flow magnitude of each frame pair of one video."""

    def __init__(self, metric: ChunkDiscontinuity, network: RaftFlow) -> None:
        self._metric = metric
        self._flow = FastestFlow(network, 1.0)

    def update(self, frames: Frames) -> None:
        self._flow.push(frames)

    def compute(self, seams: Sequence[int] = ()) -> Score:
        motion = self._flow.lengths()
        jumps = self._metric.jumps or len(seams) or max(1, round(len(motion) / PAIRS_PER_CHUNK))
        series: dict[str, list[float | None]] = {"motion": to_json_list(motion), "jumps": [float(jumps)]}
        parts: dict[str, Part] = {"jumps": jumps, "pairs": len(motion), "flow": self._metric.flow}
        value = self._metric.window(series, 0, self._flow.count)
        return Score(value, parts, series, "" if value is not None else self._why_undefined(series))

    def _why_undefined(self, series: Series) -> str:
        if self._flow.count and self._flow.too_small:
            return f"the frames are too small: the flow model needs at least {self._flow.least} pixels per side"
        if None in series["motion"]:
            return NON_FINITE_FLOW_REASON
        return "the video has no motion" if series["motion"] else "measuring motion needs at least two frames"
