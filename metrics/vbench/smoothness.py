"""Motion smoothness: how well a network that knows smooth motion guesses every other frame.

Example: two guesses, 51 and 0 grey levels off; frames 0 to 2 hold the first one alone.
    >>> metric = MotionSmoothness()
    >>> metric.window({"error": [51.0, 0.0]}, 0, 5), metric.window({"error": [51.0, 0.0]}, 0, 3)
    (0.9, 0.8)
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from metrics.api import Score, metric
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts
from metrics.features.networks import InterpolationErrors
from metrics.per_frame import SeriesMean

__all__ = ["MotionSmoothness"]


@metric(
    name="motion_smoothness",
    title="Smoothness",
    unit="1 - difference / 255",
    better="higher",
    version="1",
    definition="How little every odd frame differs from the one AMT-S makes of its neighbours.",
)
@dataclass
class MotionSmoothness(SeriesMean, FeatureReader):
    """(255 - mean absolute difference of the odd frames and those made from their neighbours) / 255.

    It rewards standstill and blur. Read it beside the dynamic degree.

    Series: `error`, grey levels; index p is frame 2p + 1, made from frames 2p and 2p + 2.

    Attributes:
        weights: the checkpoint file `amt-s.pth`, not for commercial use.
        device: a torch device.

    Source: VBench 45e79ec, `vbench/motion_smoothness.py:111-167`.
    """

    weights: str = ""
    device: str = "cpu"
    column = "error"

    def features(self) -> tuple[Feature, ...]:
        return (InterpolationErrors(self.weights, self.device),)

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        return (255 - mean) / 255

    def inside(self, start: int, stop: int) -> slice:
        """Returns the odd frames whose neighbours lie in a window, too."""
        first = -(-start // 2)
        return slice(first, max((stop - 1) // 2, first))

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        found = tables[InterpolationErrors(self.weights, self.device)]
        score = self.scored(found["error"])
        return score if score.value is not None else replace(score, reason=_explain_undefined(found, video.num_frames))


def _explain_undefined(found: Arrays, num_frames: int) -> str:
    height, width, smallest = found["size"]
    if num_frames < 3:
        return f"a frame is guessed from its two neighbours, and the video has {num_frames} frames"
    if min(height, width) < smallest:
        return f"frames of {height} x {width} are too small: AMT-S needs {smallest} pixels a side"
    return "the frames that AMT-S makes are not finite"
