"""Stillness: the percentage of frozen frame pairs, and loop detection.

A frozen video has the best possible warp error, so report this metric together with MAWE.

Example: two of four frame pairs are frozen.
    >>> Stillness().window({"frozen": [0.0, 1.0, 1.0, 0.0]}, 0, 5)
    50.0
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import groupby
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from metrics.api import Part, Score, metric
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.features.flow_statistics import FlowSettings
from metrics.features.frame_statistics import FrameStatistics, frame_columns
from metrics.per_frame import SeriesMean
from metrics.runtime.availability import OMITTED, OptionalPart

__all__ = [
    "FLOOR_PERCENTILE",
    "FROZEN_DIFFERENCE",
    "MAX_LOOP_PERIOD",
    "MIN_LOOP_FRACTION",
    "REPEAT_DIFFERENCE",
    "Stillness",
    "consecutive_correlations",
    "detect_loop",
]

FROZEN_DIFFERENCE = 0.25
"""Largest mean absolute difference of a frozen pair, in gray levels. It allows for compression noise."""

REPEAT_DIFFERENCE = 1.5
"""Largest mean absolute difference between the thumbnails of a frame and its repetition, in gray levels."""

MIN_LOOP_FRACTION = 0.5
"""Fraction of frames that must repeat the frame one period earlier for a video to count as a loop."""

MAX_LOOP_PERIOD = 600
"""Longest loop period to search for, in frames, since the cost is quadratic. `repetition` finds longer loops."""

FLOOR_PERCENTILE = 10
"""The percentile of per-pair motion that is reported as the motion floor."""


@metric(
    name="stillness",
    title="Still",
    unit="% of frame pairs",
    better="lower",
    version="2",
    same_series=("1",),
    definition="Percentage of frame pairs that are frozen. Models with frozen or looping videos are flagged.",
    reads="",
)
@dataclass
class Stillness(FlowSettings, SeriesMean, FeatureReader):
    """The percentage of frame pairs whose mean absolute difference is at most `FROZEN_DIFFERENCE`.

    `parts` contains the longest frozen span, the fraction of repeated frames, the loop period (up to `MAX_LOOP_PERIOD`)
    and the motion floor. `parts["flag"]` is "frozen" if at least half of the pairs are frozen, "loop" for a loop, or
    "".

    Series, where index i is the pair of frames i and i + 1: `frozen` (0 or 1), `difference` (gray levels) and
    `correlation` (between the thumbnails, -1 to 1). Break detection uses the correlation to distinguish a flash from a
    cut.

    Attributes:
        flow: The optical flow estimator, used only for the motion floor. The motion floor is omitted if this is empty
            or if the estimator is unavailable.
    """

    column = "frozen"
    compares = 2
    too_short = "stillness needs at least two frames"
    optional_part: ClassVar[OptionalPart] = OptionalPart("motion floor", "flow_weights", changes_value=False)

    @cached_property
    def _uses_flow(self) -> bool:
        return bool(self.flow) and not self.flow_feature().is_unavailable()

    def omits_optional_part(self) -> bool:
        return bool(self.flow) and not self._uses_flow

    def features(self) -> tuple[Feature, ...]:
        statistics = FrameStatistics("difference"), FrameStatistics("thumbnail")
        return (*statistics, self.flow_feature()) if self._uses_flow else statistics

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        return 100 * mean

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        statistics = frame_columns(tables, "difference", "thumbnail")
        frozen = statistics["difference"] <= FROZEN_DIFFERENCE
        score = self.scored(frozen)
        spans = (len(list(span)) for still, span in groupby(frozen.tolist()) if still)
        repeated, period = detect_loop(statistics["thumbnail"])
        flag = "loop" if period else ""
        if score.value is not None and score.value >= 50:
            flag = "frozen"
        parts: dict[str, Part] = {
            "longest_frozen_span": max(spans, default=0),
            "repeated_share": repeated,
            "period": period,
            "flag": flag,
        }
        if self.omits_optional_part():
            parts[OMITTED] = self.optional_part.name
        elif self.flow:
            motion = tables[self.flow_feature()]["motion"]
            finite = motion[np.isfinite(motion)]
            parts["motion_floor"] = float(np.percentile(finite, FLOOR_PERCENTILE)) if len(finite) else None
        series = {
            "difference": to_json_list(statistics["difference"]),
            "correlation": to_json_list(consecutive_correlations(statistics["thumbnail"]).round(2)),
        }
        return replace(score, parts=parts, series={**score.series, **series})


def consecutive_correlations(thumbnails: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the correlation of the gray levels of each thumbnail with the next one, or 0 if either is uniform.

    Example:
        >>> ramp = np.broadcast_to(np.arange(4, dtype=np.uint8)[:, None, None], (4, 4, 3))
        >>> consecutive_correlations(np.stack([ramp, 3 * ramp + 10, ramp[::-1], 0 * ramp])).round(2).tolist()
        [1.0, -1.0, 0.0]
    """
    gray = thumbnails.sum(axis=3, dtype=np.float64)
    gray -= gray.mean(axis=(1, 2), keepdims=True)
    norms = np.sqrt(np.einsum("tyx,tyx->t", gray, gray))
    covariances = np.einsum("tyx,tyx->t", gray[1:], gray[:-1])
    correlations: NDArray[np.float64] = covariances / np.maximum(norms[1:] * norms[:-1], 1e-9)
    return correlations


def detect_loop(thumbnails: NDArray[np.uint8]) -> tuple[float, int | None]:
    """Return the fraction of frames that repeat an earlier frame, and the loop period (None if there is no loop).

    A frame counts as repeated only if it differs from the frame half a period earlier, so a frozen video is not a loop.
    The fraction is the maximum over all periods. The period is the shortest one that reaches 95 % of this maximum, or
    None if the fraction is below `MIN_LOOP_FRACTION`.

    Example:
        >>> levels = np.tile(np.arange(0, 80, 10, dtype=np.uint8), 3)
        >>> detect_loop(np.broadcast_to(levels[:, None, None, None], (24, 4, 4, 3)))
        (1.0, 8)
    """
    flattened = thumbnails.reshape(len(thumbnails), -1)
    fractions = [
        _repeated_fraction(flattened, period) for period in range(2, min(MAX_LOOP_PERIOD, len(flattened) // 2) + 1)
    ]
    best = max(fractions, default=0.0)
    if best < MIN_LOOP_FRACTION:
        return best, None
    return best, 2 + next(i for i, fraction in enumerate(fractions) if fraction >= 0.95 * best)


def _repeated_fraction(flattened: NDArray[np.uint8], period: int) -> float:
    """Return the fraction of the frames from index `period` on that repeat the frame one period earlier."""
    same = _mean_differences(flattened[period:], flattened[:-period]) <= REPEAT_DIFFERENCE
    candidates = period + np.flatnonzero(same)
    if not len(candidates):
        return 0.0
    moved = _mean_differences(flattened[candidates], flattened[candidates - period // 2]) > 2 * REPEAT_DIFFERENCE
    return int(moved.sum()) / len(same)


def _mean_differences(first: NDArray[np.uint8], second: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the mean absolute difference between corresponding rows of two arrays."""
    import cv2

    totals = np.asarray(cv2.absdiff(first, second)).sum(axis=1, dtype=np.uint32)
    return np.asarray(totals / first.shape[1], np.float64)
