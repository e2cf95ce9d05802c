"""VBench's temporal flickering: the pixel similarity of consecutive frames. A static video scores 1.

Example: two pairs, one of which differs by 51 gray levels.
    >>> round(Flickering().window({"difference": [0.0, 51.0]}, 0, 3), 3)
    0.9
"""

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

HAS_MOTION = "the video contains motion, so the static filter excludes it"
TOO_SMALL = "the frames are too small for the flow network of the static filter"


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

    # `ClipwiseMean` averages one series and passes the mean to `scaled`. These class attributes describe the series.
    column = "difference"  # Its name.
    compares = 2  # Each value compares two frames, so a window of N frames contains N - 1 values.
    per_frame = False  # No pair spans two clips, so with `clip_seconds` only the clips' scores are stored.
    too_short = "flickering needs at least two frames"  # The reason for an undefined score if the series is empty.

    def features(self) -> tuple[Feature, ...]:
        if self.static_filter:
            return FrameStatistics("difference"), self._filter()
        return (FrameStatistics("difference"),)

    def _filter(self) -> StaticPairs:
        return StaticPairs(self.static_filter, self.filter_weights, device=self.device)

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        """Convert the mean difference in gray levels to the score."""
        return (255 - mean) / 255

    def _read_video(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        """Return the score of a whole video or of one clip. It is undefined if the static filter rejects the frames."""
        differences = frame_columns(tables, "difference")["difference"]
        score = self.scored(differences)
        if score.value is None or not self.static_filter:
            return score
        is_static = passes_static_filter(tables[self._filter()])  # None if the filter cannot tell
        parts: dict[str, Part] = {"static": is_static, "unfiltered": score.value}
        if is_static:
            return replace(score, parts=parts)
        return Score(None, parts, {"difference": []}, TOO_SMALL if is_static is None else HAS_MOTION)

    def _average(self, scores: ClipScores) -> Score:
        """Return the mean score of the clips, without those that the static filter rejects, as VBench-Long does."""
        static_scores = {span: score for span, score in scores.items() if score.parts.get("static")}
        # Without a filter, all clips count. If it rejects them all, their mean is undefined and keeps their reason.
        averaged = super()._average(static_scores or scores)
        was_filtered = "unfiltered" in averaged.parts
        if not was_filtered:
            return averaged
        mean_of_all_clips = fmean(float(score.parts["unfiltered"] or 0) for score in scores.values())
        return replace(averaged, parts={**averaged.parts, "unfiltered": mean_of_all_clips})
