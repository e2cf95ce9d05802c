"""VBench's motion smoothness: the accuracy with which a frame interpolation model predicts every other frame.

Example: two predictions with errors of 51 and 0 gray levels. Frames 0 to 2 contain only the first.
    >>> metric = MotionSmoothness()
    >>> metric.window({"error": [51.0, 0.0]}, 0, 5), metric.window({"error": [51.0, 0.0]}, 0, 3)
    (0.9, 0.8)
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from metrics.api import Score, Series, metric
from metrics.features.base import Arrays, Feature, VideoFacts
from metrics.features.networks import InterpolationErrors
from metrics.vbench.clip_average import ClipwiseMean
from metrics.vbench.fixed_width import ResizingReader


@metric(
    name="motion_smoothness",
    title="Smoothness",
    unit="1 - difference / 255",
    better="higher",
    version="1",
    definition="One minus the mean error of AMT-S in predicting each odd frame from its two neighbors.",
)
@dataclass
class MotionSmoothness(ClipwiseMean, ResizingReader):
    """(255 - mean absolute difference between the odd frames and their interpolations) / 255.

    The metric rewards static and blurry videos. Interpret it together with the dynamic degree.

    Series: `error`, gray levels; index p is frame 2p + 1, predicted from frames 2p and 2p + 2.

    Attributes:
        weights: the checkpoint file `amt-s.pth`, not for commercial use.
        device: a torch device.

    Source: VBench 45e79ec, `vbench/motion_smoothness.py:111-167`.
    """

    weights: str = ""
    device: str = "cpu"
    column = "error"
    per_frame = False
    resizer = "opencv"

    def features(self) -> tuple[Feature, ...]:
        return (InterpolationErrors(self.weights, self.device),)

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        return (255 - mean) / 255

    def get_pair_distance(self, series: Series) -> int:
        """Return 2, because a frame is predicted from its two neighbors."""
        return 2

    def inside(self, start: int, stop: int) -> slice:
        """Return the slice of predictions whose frame and both neighbors are in the window."""
        first = -(-start // 2)
        return slice(first, max((stop - 1) // 2, first))

    def _read_video(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        arrays = tables[InterpolationErrors(self.weights, self.device)]
        score = self.scored(arrays["error"])
        return score if score.value is not None else replace(score, reason=_explain_undefined(arrays, video.num_frames))


def _explain_undefined(arrays: Arrays, num_frames: int) -> str:
    height, width, smallest = arrays["size"]
    if num_frames < 3:
        return f"frame interpolation needs at least 3 frames, and the video has {num_frames} frames"
    if min(height, width) < smallest:
        return f"frames of {height} x {width} are too small: AMT-S needs {smallest} pixels a side"
    return "the frames that AMT-S predicts are not finite"
