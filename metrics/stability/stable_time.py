"""Stable time: how many seconds a video lasts before it clearly degrades.

Example: a video of 8 fps degrades at frame 8, so its stable time is 1 s. A window of only the first 6 frames contains
no degradation, so its stable time is its whole length, 0.75 s.
    >>> series = {"frame": [0, 4, 8, 12, 16], "severity": [0, 0, 2, 3, 3], "degraded": [0, 0, 1, 1, 1], "fps": [8.0]}
    >>> StableTime().window(series, 0, 20), StableTime().window(series, 0, 6)
    (1.0, 0.75)
"""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.api import AssumedFps, Part, Prefix, Score, Series, metric, onset_parts
from metrics.features.base import Arrays, Feature, VideoFacts, VideoInputs
from metrics.per_frame import Columns, window_each_video
from metrics.stability.assessment import Assessment
from metrics.stability.degradation import SeverityReader
from metrics.stability.severity import can_measure_batch, find_batch_onsets, find_onset

UNKNOWN_RATE = "stable time is measured in seconds, but the video states no frame rate; pass one with --fps"


@metric(
    name="stable_time",
    title="Stable time",
    unit="s",
    better="higher",
    version="4",
    definition="Seconds until the onset of degradation, or the whole length if the video does not clearly degrade.",
    reads="fps, switches",
    same_series=("1", "2", "3"),
)
@dataclass
class StableTime(SeverityReader):
    """Seconds until the onset of `degradation`, or the length of the video if there is no onset.

    Give it the same settings as `degradation`. The two metrics then share their features.

    `parts` contains `variant`, `capped` (true if the value is the length, and therefore only a lower bound),
    `length_seconds`, `onset_frame` and `notes`. The series are those of `degradation`.
    """

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Return the stable time within frames start <= i < stop."""
        fps = series["fps"][0] if series.get("fps") else None
        if fps is None or stop <= start:
            return None
        onset = find_onset(series, start, stop)
        end = stop if onset is None else onset
        return (end - start) / fps

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        """Return the result of `window` for several videos at once."""
        if stop <= start or not can_measure_batch(series):
            return window_each_video(self, series, start, stop)
        onsets = find_batch_onsets(series, start, stop)  # [videos], NaN without an onset
        ends = np.nan_to_num(onsets, nan=stop)
        return np.asarray((ends - start) / series["fps"][:, 0])

    def score_prefix(self, prefix: Prefix) -> Score:
        """Return the score of a video's first frames. Its `parts` are recomputed from the stored series."""
        onset = find_onset(prefix.series, 0, prefix.num_frames)
        parts: dict[str, Part] = {
            "capped": onset is None,
            "length_seconds": prefix.num_frames / prefix.fps,
            **onset_parts(onset, prefix.fps),
        }
        return Score(prefix.value, parts, prefix.series)

    def lacks_input(self, inputs: VideoInputs) -> bool:
        return isinstance(inputs.fps, AssumedFps)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        if self.lacks_input(video.inputs):
            return Score(None, {"variant": self._variant}, reason=UNKNOWN_RATE)
        return super().read(tables, video)

    def build_score(self, assessment: Assessment, video: VideoFacts) -> Score:
        series = assessment.series
        onset = find_onset(series)
        parts: dict[str, Part] = {
            "variant": assessment.variant,
            "capped": onset is None,
            "length_seconds": video.num_frames / video.fps,
            "onset_frame": onset,
            "notes": assessment.notes,
        }
        return Score(self.window(series, 0, video.num_frames), parts, series)
