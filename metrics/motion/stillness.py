"""Stillness: the share of frame pairs that are frozen, and loops.

A frozen video has the best possible warp error, so read this metric beside MAWE.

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
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, listed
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
"""Mean absolute difference, in grey levels, up to which a pair of frames counts as the same picture coded twice."""

REPEAT_DIFFERENCE = 1.5
"""Mean absolute difference of thumbnails, in grey levels, up to which two frames show the same."""

MIN_LOOP_FRACTION = 0.5
"""Share of frames that must have been shown before, one period earlier, for a video to count as a loop."""

MAX_LOOP_PERIOD = 600
"""Longest period searched for, in frames: the time grows with its square. `metrics.repetition` sees longer loops."""

FLOOR_PERCENTILE = 10
"""Percentile of the per-pair motion that is called the motion floor."""


@metric(
    name="stillness",
    title="Still",
    unit="% of frame pairs",
    better="lower",
    version="2",
    same_series=("1",),
    definition="Share of neighbouring frames that are the same picture; loops and standstill flag the row.",
    reads="",
)
@dataclass
class Stillness(FlowSettings, SeriesMean, FeatureReader):
    """Share of frame pairs that are frozen, in percent; loops and the motion floor stand in `parts`.

    A pair is frozen when its frames differ by no more than `FROZEN_DIFFERENCE` on average. `parts` also holds the
    longest frozen span, the share of frames that repeat an earlier one and the period of that (up to `MAX_LOOP_PERIOD`),
    the motion floor, and `flag`: "frozen" (half of the pairs or more), "loop", or "".

    Series (index i is the pair of frames i and i + 1): `frozen` (0 or 1), `difference` (grey levels), and
    `correlation` (of the two thumbnails, -1 to 1), by which the list of breaks tells a flash from a cut.

    Attributes:
        flow: estimator of optical flow, for the motion floor only. The motion floor is omitted if this is empty or
            if the estimator is unavailable.
    """

    column, compares = "frozen", 2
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
        frame = frame_columns(tables, "difference", "thumbnail")
        frozen = frame["difference"] <= FROZEN_DIFFERENCE
        score = self.scored(frozen)
        spans = (len(list(span)) for still, span in groupby(frozen.tolist()) if still)
        repeated, period = detect_loop(frame["thumbnail"])
        parts: dict[str, Part] = {
            "longest_frozen_span": max(spans, default=0),
            "repeated_share": repeated,
            "period": period,
            "flag": "frozen" if score.value is not None and score.value >= 50 else "loop" if period else "",
        }
        if self.omits_optional_part():
            parts[OMITTED] = self.optional_part.name
        elif self.flow:
            motion = tables[self.flow_feature()]["motion"]
            finite = motion[np.isfinite(motion)]
            parts["motion_floor"] = float(np.percentile(finite, FLOOR_PERCENTILE)) if len(finite) else None
        series = {
            "difference": listed(frame["difference"]),
            "correlation": listed(consecutive_correlations(frame["thumbnail"]).round(2)),
        }
        return replace(score, parts=parts, series={**score.series, **series})


def consecutive_correlations(thumbnails: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the correlation of the gray levels of each thumbnail with the next one, or 0 if either is uniform.

    Example:
        >>> ramp = np.broadcast_to(np.arange(4, dtype=np.uint8)[:, None, None], (4, 4, 3))
        >>> correlate(np.stack([ramp, 3 * ramp + 10, ramp[::-1], 0 * ramp])).round(2).tolist()
        [1.0, -1.0, 0.0]
    """
    gray = thumbnails.sum(axis=3, dtype=np.float64)
    gray -= gray.mean(axis=(1, 2), keepdims=True)
    norms = np.sqrt(np.einsum("tyx,tyx->t", gray, gray))
    covariances = np.einsum("tyx,tyx->t", gray[1:], gray[:-1])
    correlations: NDArray[np.float64] = covariances / np.maximum(norms[1:] * norms[:-1], 1e-9)
    return correlations


def detect_loop(thumbnails: NDArray[np.uint8]) -> tuple[float, int | None]:
    """Returns the share of frames that show what was shown one period before, and the period where that is a loop.

    A frame repeats another one only if the picture was different halfway between them, so that a frozen video is not
    called a loop. The share is the largest over all periods; the period is the shortest that comes close to it, and
    None where the share is below `MIN_LOOP_FRACTION`.

    Example:
        >>> levels = np.tile(np.arange(0, 80, 10, dtype=np.uint8), 3)
        >>> repetition(np.broadcast_to(levels[:, None, None, None], (24, 4, 4, 3)))
        (1.0, 8)
    """
    pictures = thumbnails.reshape(len(thumbnails), -1)
    shares = [_repeated_fraction(pictures, period) for period in range(2, min(MAX_LOOP_PERIOD, len(pictures) // 2) + 1)]
    best = max(shares, default=0.0)
    if best < MIN_LOOP_FRACTION:
        return best, None
    return best, 2 + next(i for i, share in enumerate(shares) if share >= 0.95 * best)


def _repeated_fraction(pictures: NDArray[np.uint8], period: int) -> float:
    """Returns the fraction of the frames from index `period` on that repeat the frame one period earlier."""
    same = _mean_differences(pictures[period:], pictures[:-period]) <= REPEAT_DIFFERENCE
    candidates = period + np.flatnonzero(same)
    if not len(candidates):
        return 0.0
    moved = _mean_differences(pictures[candidates], pictures[candidates - period // 2]) > 2 * REPEAT_DIFFERENCE
    return int(moved.sum()) / len(same)


def _mean_differences(first: NDArray[np.uint8], second: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Returns the mean absolute difference of each pair of rows."""
    import cv2

    totals = np.asarray(cv2.absdiff(first, second)).sum(axis=1, dtype=np.uint32)
    return np.asarray(totals / first.shape[1], np.float64)
