"""Stillness: the percentage of frozen frame pairs, and the series that show loops, reversals and moving stills.

A frozen video has the best possible warp error, so report this metric together with MAWE.

Example: two of four frame pairs are frozen.
    >>> Stillness().window({"frozen": [0.0, 1.0, 1.0, 0.0]}, 0, 5)
    50.0
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import groupby
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from metrics.api import Part, Prefix, Score, Series, metric
from metrics.continuity.replay_matching import match_earlier_frames
from metrics.continuity.replays import find_replays, has_replay_series
from metrics.failures.encoding import mark_repeated_frames
from metrics.features.base import SERIES_REVISION, Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.features.flow_statistics import FlowSettings
from metrics.features.frame_statistics import THUMBNAIL_SIDE, FrameStatistics, frame_columns
from metrics.features.rigid_motion import RIGID_SERIES, RigidMotion
from metrics.motion.local_change import LOCAL_CHANGE, measure_local_change
from metrics.motion.moving_stills import find_still_spans
from metrics.per_frame import SeriesMean
from metrics.runtime.availability import OMITTED, OptionalPart

FROZEN_DIFFERENCE = 0.25
"""Largest mean absolute difference of a frozen pair, in gray levels. It allows for compression noise."""

MIN_LOOP_FRACTION = 0.5
"""Fraction of the frames after the first period that must be replayed for a video to count as a loop."""

MIN_FROZEN_PERCENT = 50
"""The percentage of frozen frame pairs from which a video counts as frozen."""

FLUID_HOLD_SECONDS = 1 / 8
"""Repeating each picture for this long converts the frame rate, and does not make a video count as frozen."""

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
    reads="fps",
)
@dataclass
class Stillness(FlowSettings, SeriesMean, FeatureReader):
    """The percentage of frame pairs whose mean absolute difference is at most `FROZEN_DIFFERENCE`.

    `parts` contains the longest frozen span, the fractions of repeated frames and of moving stills, the loop period and
    the motion floor. `parts["flag"]` is "frozen" if at least half of the pairs are frozen, not counting a conversion of
    the frame rate. It is "loop" if the video mostly replays itself, and otherwise "".

    Series, where index i is the pair of frames i and i + 1: `frozen` (0 or 1), `difference` and `thumbnail_difference`
    (gray levels), and `correlation` (between the thumbnails, -1 to 1), which distinguishes a flash from a cut. The
    series of `measure_local_change`, `match_earlier_frames` and `RigidMotionPass` have one value per frame.

    Attributes:
        flow: The optical flow estimator, used only for the motion floor. The motion floor is omitted if this is empty
            or if the estimator is unavailable.
    """

    column = "frozen"
    compares = 2
    series_revision = 2
    too_short = "stillness needs at least two frames"
    optional_part: ClassVar[OptionalPart] = OptionalPart("motion floor", "flow_weights", changes_value=False)

    @cached_property
    def _uses_flow(self) -> bool:
        return bool(self.flow) and not self.flow_feature().is_unavailable()

    def omits_optional_part(self) -> bool:
        return bool(self.flow) and not self._uses_flow

    def features(self) -> tuple[Feature, ...]:
        statistics = FrameStatistics("difference"), FrameStatistics("thumbnail"), FrameStatistics("gray"), RigidMotion()
        return (*statistics, self.flow_feature()) if self._uses_flow else statistics

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        return tuple(RigidMotion.at(fps) if feature == RigidMotion() else feature for feature in self.features())

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        return 100 * mean

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        statistics = frame_columns(tables, "difference", "thumbnail", "gray")
        frozen = statistics["difference"] <= FROZEN_DIFFERENCE
        score = self.scored(frozen)
        spans = (len(list(span)) for still, span in groupby(frozen.tolist()) if still)
        thumbnails = statistics["thumbnail"].reshape(-1, THUMBNAIL_SIDE**2 * 3)
        alignment = next(arrays for feature, arrays in tables.items() if isinstance(feature, RigidMotion))
        series = {
            "difference": to_json_list(statistics["difference"]),
            "thumbnail_difference": to_json_list(mean_differences(thumbnails[1:], thumbnails[:-1]).round(3)),
            "correlation": to_json_list(consecutive_correlations(statistics["thumbnail"]).round(2)),
            LOCAL_CHANGE: measure_local_change(statistics["gray"], video.fps).tolist(),
            **match_earlier_frames(statistics["gray"], video.fps),
            **{name: to_json_list(alignment[name].round(3)) for name in RIGID_SERIES},
        }
        parts: dict[str, Part] = {
            "longest_frozen_span": max(spans, default=0),
            **_summarize_spans(series, video.fps, video.num_frames),
            SERIES_REVISION: self.series_revision,
        }
        if _is_mostly_frozen(score.value, series, video.fps):
            parts["flag"] = "frozen"
        if self.omits_optional_part():
            parts[OMITTED] = self.optional_part.name
        elif self.flow:
            motion = tables[self.flow_feature()]["motion"]
            finite = motion[np.isfinite(motion)]
            parts["motion_floor"] = float(np.percentile(finite, FLOOR_PERCENTILE)) if len(finite) else None
        return replace(score, parts=parts, series={**score.series, **series})

    def score_prefix(self, prefix: Prefix) -> Score:
        """Flag the video again. A loop that was stored without series must fit twice."""
        stored = prefix.full_score.parts
        parts: dict[str, Part] = {"flag": ""}
        if has_replay_series(prefix.series):
            parts = _summarize_spans(prefix.series, prefix.fps, prefix.num_frames)
        elif 0 < 2 * int(stored.get("period") or 0) <= prefix.num_frames:
            parts = {"repeated_share": stored.get("repeated_share"), "period": stored["period"], "flag": "loop"}
        if _is_mostly_frozen(prefix.value, prefix.series, prefix.fps):
            parts["flag"] = "frozen"
        return Score(prefix.value, parts, prefix.series)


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


def _is_mostly_frozen(frozen_percent: float | None, series: Series, fps: float) -> bool:
    """Return whether most frame pairs are frozen, apart from the repeated frames of a converted frame rate."""
    if frozen_percent is None or frozen_percent < MIN_FROZEN_PERCENT:
        return False
    is_repeated = mark_repeated_frames(series, fps, FLUID_HOLD_SECONDS)
    if not is_repeated.any():
        return True
    differences = np.array(series["difference"], np.float64)[~is_repeated]
    return bool(100 * np.mean(differences <= FROZEN_DIFFERENCE) >= MIN_FROZEN_PERCENT)


def _summarize_spans(series: Series, fps: float, num_frames: int) -> dict[str, Part]:
    """Return the fractions of replayed frames and of moving stills, and the flag and period of a loop."""
    replays = list(find_replays(series, fps))
    period = next((replay.lag for replay in replays if not replay.is_reversed), 0)
    replayed = sum(replay.stop - replay.start for replay in replays)
    fraction = min(1.0, replayed / max(1, period, num_frames - period))
    is_loop = fraction >= MIN_LOOP_FRACTION
    still_frames = sum(span.stop - span.start for span in find_still_spans(series, fps))
    return {
        "repeated_share": fraction,
        "period": period if is_loop and period else None,
        "flag": "loop" if is_loop else "",
        "moving_still_share": still_frames / max(1, num_frames),
    }


def mean_differences(first: NDArray[np.uint8], second: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the mean absolute difference between corresponding rows of two arrays."""
    differences: NDArray[np.float64] = (np.maximum(first, second) - np.minimum(first, second)).mean(axis=1)
    return differences
