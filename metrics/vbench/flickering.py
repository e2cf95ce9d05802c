"""Temporal flickering as VBench defines it: how little consecutive frames differ, 1 for a video that stands still.

Example: two pairs, one of which differs by 51 grey levels.
    >>> round(Flickering().window({"difference": [0.0, 51.0]}, 0, 3), 3)
    0.9
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from metrics.api import Part, Score, metric
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts
from metrics.features.frame_statistics import FrameStatistics, frame_columns
from metrics.per_frame import SeriesMean
from metrics.vbench.dynamic_degree import StaticPairs, passes_static_filter

__all__ = ["Flickering"]


@metric(
    name="flickering",
    title="Flickering",
    unit="1 - difference / 255",
    better="higher",
    version="2",
    definition="How little each frame differs from the one before; a frozen video scores 1.",
    reads="",
)
@dataclass
class Flickering(SeriesMean, FeatureReader):
    """(255 - mean absolute difference of consecutive frames) / 255: VBench's temporal flickering.

    It rewards standstill, since motion differs from frame to frame as flicker does; VBench therefore scores only static
    videos. Read it beside the dynamic degree.

    Series (index i is the pair of frames i and i + 1): `difference`, grey levels; empty where the filter keeps the
    video out, so that curves and drift leave out what the table does.

    Attributes:
        static_filter: "raft_large" or "mini" gives a value only to videos that pass VBench's static filter, by the flow
            of that network; `parts` then holds `static`. Empty is off. VBench takes the first five of these videos per
            prompt, here all count.
        filter_weights: weights file of the filter's network, empty for those VBench uses in torch's hub cache; folder
            of "mini".
        device: a torch device, for the filter alone.

    Source: VBench 45e79ec, `vbench/temporal_flickering.py:30-49`, `vbench/cli/static_filter.py:40-84`.
    """

    static_filter: str = ""
    filter_weights: str = ""
    device: str = "cpu"
    column, compares = "difference", 2
    too_short = "flickering compares pairs and needs two frames"

    def features(self) -> tuple[Feature, ...]:
        return (FrameStatistics("difference"), *([self._filter()] if self.static_filter else []))

    def _filter(self) -> StaticPairs:
        return StaticPairs(self.static_filter, self.filter_weights, device=self.device)

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        return (255 - mean) / 255

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        score = self.scored(frame_columns(tables, "difference")["difference"])
        if score.value is None or not self.static_filter:
            return score
        static = passes_static_filter(tables[self._filter()])
        parts: dict[str, Part] = {"static": static, "unfiltered": score.value}
        if static:
            return replace(score, parts=parts)
        moves = "the static filter: it moves"
        too_small = "the frames are too small for the flow network of the static filter"
        return Score(None, parts, {"difference": []}, too_small if static is None else moves)
