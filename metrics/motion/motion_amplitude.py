"""HeliosBench's motion amplitude: the magnitude of the mean optical flow, by Farnebäck's method.

Example: the flow keeps its sign, so motions in opposite directions cancel.
    >>> MotionAmplitude().window({"flow": [-0.5, -0.5, 1.0]}, 0, 3)
    0.5
    >>> MotionAmplitude().window({"flow": [-0.5, -0.5, 1.0]}, 0, 4)
    0.0
"""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames, Score, metric
from metrics.features.base import Arrays, Feature, FeatureReader, Loaded, VideoFacts
from metrics.per_frame import SeriesMean
from metrics.runtime.opencv import cv2
from metrics.vbench.fixed_width import resized_height

WIDTH = 640
"""The width to which HeliosBench resizes frames. The aspect ratio is kept."""


@dataclass(frozen=True)
class MeanFlow:
    """Feature with the array `flow`, float64 [T - 1]: the mean of both flow components over each frame pair."""

    def identity(self, prompt: str) -> str:
        return "mean Farneback flow 1"

    def load(self) -> Loaded:
        return Loaded(lambda prompt: MeanFlowPass())


class MeanFlowPass:
    """The computation of `MeanFlow` on one video."""

    def __init__(self) -> None:
        from av.video.reformatter import VideoReformatter

        self._resizer = VideoReformatter()
        self._previous: NDArray[np.uint8] | None = None
        self._means: list[float] = []

    def update(self, frames: Frames) -> None:
        for frame in frames:
            gray = self._to_resized_gray(frame)
            if self._previous is not None:
                self._means.append(_compute_mean_flow(self._previous, gray))
            self._previous = gray

    def arrays(self) -> Arrays:
        return {"flow": np.array(self._means, np.float64)}

    def _to_resized_gray(self, frame: Frames) -> NDArray[np.uint8]:
        """Convert a frame to gray, and resize it to an even height with the filter of HeliosBench's decoder."""
        import av

        height = resized_height(frame.shape[0], frame.shape[1], WIDTH)
        gray = av.VideoFrame.from_ndarray(np.asarray(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY), np.uint8), "gray")
        resized = self._resizer.reformat(gray, WIDTH, height, interpolation="FAST_BILINEAR", threads=1)
        return np.array(resized.to_ndarray(), np.uint8)


def _compute_mean_flow(first: NDArray[np.uint8], second: NDArray[np.uint8]) -> float:
    """Return the mean of the flow between two gray frames. HeliosBench first shrinks the flow, which keeps its mean."""
    flow = np.empty((*first.shape, 2), np.float32)
    cv2.calcOpticalFlowFarneback(
        first, second, flow, pyr_scale=0.5, levels=3, winsize=15, iterations=3, poly_n=5, poly_sigma=1.2, flags=0
    )
    return float(flow.mean(dtype=np.float64))


@metric(
    name="motion_amplitude",
    title="Motion amplitude",
    unit="pixels per frame",
    better="higher",
    version="1",
    definition="The magnitude of the mean optical flow, as in HeliosBench. Motions in opposite directions cancel.",
    reads="",
)
@dataclass
class MotionAmplitude(SeriesMean, FeatureReader):
    """The absolute value of the mean of Farnebäck's optical flow over frame pairs, pixels and both components.

    Series (index i is the pair of frames i and i + 1): `flow`, the signed mean in pixels at a width of 640.

    Source: PKU-YuanGroup/Helios 2276f8f, `eval/1_get_motion_amplitude.py`.
    """

    column = "flow"
    compares = 2
    too_short = "motion amplitude needs at least two frames"

    def features(self) -> tuple[Feature, ...]:
        return (MeanFlow(),)

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        return np.abs(mean)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        return self.scored(tables[MeanFlow()]["flow"])
