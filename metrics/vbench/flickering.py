"""VBench's temporal flickering: the pixel similarity of consecutive frames. A static video scores 1.

Example: two pairs, one of which differs by 51 gray levels.
    >>> round(Flickering().window({"difference": [0.0, 51.0]}, 0, 3), 3)
    0.9
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from statistics import fmean

import numpy as np
from numpy.typing import NDArray

from metrics.api import Part, Score, metric
from metrics.features.base import Arrays, Feature, VideoFacts
from metrics.features.frame_statistics import FrameStatistics, frame_columns
from metrics.vbench.clip_average import ClipScores, ClipwiseMean
from metrics.vbench.dynamic_degree import StaticPairs, passes_static_filter

__all__ = ["Flickering"]


@metric(
    name="flickering",
    title="Flickering",
    unit="1 - difference / 255",
    better="higher",
    version="2",
    definition="One minus the mean pixel difference between consecutive frames. A frozen video scores 1.",
    reads="",
)
@dataclass
class Flickering(ClipwiseMean):
    """(255 - mean absolute difference of consecutive frames) / 255: VBench's temporal flickering.

    The metric cannot distinguish motion from flicker, so VBench applies it only to static videos. Interpret it together
    with the dynamic degree.

    Series (index i is the pair of frames i and i + 1): `difference`, gray levels; empty if the static filter rejects
    the video, so that curves and drift exclude the same videos as the results table.

    Attributes:
        static_filter: The flow network of VBench's static filter, "raft_large" or "mini"; empty disables the filter.
            Only videos that pass the filter are scored, and `parts` contains `static`. VBench scores the first five
            static videos per prompt, whereas this metric scores all of them.
        filter_weights: The filter's weights file, or the model folder for "mini". Empty selects VBench's weights from
            the torch hub cache.
        device: The torch device of the filter.

    Source: VBench 45e79ec, `vbench/temporal_flickering.py:30-49`, `vbench/cli/static_filter.py:40-84`.
    """

    static_filter: str = ""
    filter_weights: str = ""
    device: str = "cpu"
    column = "difference"
    compares = 2
    per_frame = False
    too_short = "flickering needs at least two frames"

    def features(self) -> tuple[Feature, ...]:
        return (FrameStatistics("difference"), *([self._filter()] if self.static_filter else []))

    def _filter(self) -> StaticPairs:
        return StaticPairs(self.static_filter, self.filter_weights, device=self.device)

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        return (255 - mean) / 255

    def _read_video(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        score = self.scored(frame_columns(tables, "difference")["difference"])
        if score.value is None or not self.static_filter:
            return score
        static = passes_static_filter(tables[self._filter()])
        parts: dict[str, Part] = {"static": static, "unfiltered": score.value}
        if static:
            return replace(score, parts=parts)
        has_motion = "the video contains motion, so the static filter excludes it"
        too_small = "the frames are too small for the flow network of the static filter"
        return Score(None, parts, {"difference": []}, too_small if static is None else has_motion)

    def _average(self, scores: ClipScores) -> Score:
        """Leave out the clips that the static filter rejects, as VBench-Long does."""
        static = {span: score for span, score in scores.items() if score.parts.get("static")}
        averaged = super()._average(static or scores)
        if "unfiltered" not in averaged.parts:
            return averaged
        unfiltered = fmean(float(score.parts["unfiltered"] or 0) for score in scores.values())
        return replace(averaged, parts={**averaged.parts, "unfiltered": unfiltered})
