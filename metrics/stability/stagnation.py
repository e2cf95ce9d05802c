"""Stagnation: how much of a video shows no progress over several seconds, although water or hair may still move.

The video is sampled twice per second, and divided into overlapping segments of five seconds. A segment shows progress
if its image changes (`segment_change`), or if a subject crosses it (`subject_travel`). A sample is stagnant if the
segment that starts there or the segment that ends there shows no progress.

Example: the same image throughout, under changing noise.
    >>> generator = np.random.default_rng(0)
    >>> image = generator.integers(0, 200, (8, 8, 3), np.uint8).repeat(8, axis=0).repeat(8, axis=1)
    >>> accumulator = Stagnation().begin("", fps=8.0)
    >>> accumulator.update(image + generator.integers(0, 50, (80, 64, 64, 3), np.uint8))
    >>> score = accumulator.compute()
    >>> round(score.value), score.parts["onset_seconds"]
    (100, 0.0)
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from metrics.api import AssumedFps, Prefix, Score, Series, metric, onset_parts
from metrics.decoding import DEFAULT_FPS
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, VideoInputs, to_json_list
from metrics.per_frame import Columns, window_each_video
from metrics.stability.calibration import load_calibration
from metrics.stability.features.image_statistics import ImageStatistics, list_picture_notes
from metrics.stability.features.sampling import SAMPLES_PER_SECOND, Curve, share_samples, window_values
from metrics.stability.segment_change import measure_segment_change
from metrics.stability.subject_travel import measure_segment_travel

HORIZON_SECONDS = 5
"""The length of a segment. It is the same for videos of every length."""

MIN_SECONDS = HORIZON_SECONDS + 1
"""Shorter videos get no score."""

CROSSING_TRAVEL = 0.09
"""A segment shows progress if its subject's travel (`measure_segment_travel`) exceeds this value.

A clearly visible subject reaches the value by crossing 30 % of the frame. Static videos stay below it.
"""

THRESHOLD_STEEPNESS = 4
"""The exponent n in `stagnant = 1 / (1 + (change / change_at_threshold) ** n)`.

`stagnant` is 1 without any change, 0.5 at the threshold, and 0.06 at twice the threshold.
"""

STAGNANT = 0.5
"""A sampled frame counts as stagnant if its value in the series `stagnant` is at least this."""

MIN_STAGNANT_FRACTION = 0.9
"""From the onset to the end of the video, this fraction of the samples must be stagnant. This tolerates a blink."""

END_SAMPLES = 2 * SAMPLES_PER_SECOND
"""A video has an onset of stagnation only if at least one of this many final samples is stagnant.

The very last sample need not be stagnant, because the last chunk often has artifacts.
"""

UNKNOWN_RATE = "stagnation is measured over seconds, but the video states no frame rate; pass one with --fps"
TOO_SHORT = f"the video is too short: stagnation compares frames {HORIZON_SECONDS} s apart, and needs {MIN_SECONDS} s"


@metric(
    name="stagnation",
    title="Stagnation",
    unit="% of the video",
    better="lower",
    version="3",
    definition="Percentage of the video in which the layout of the image does not change over several seconds.",
    reads="fps",
    same_series=("1", "2"),
)
@dataclass
class Stagnation(FeatureReader):
    """Percentage of a video that shows no progress.

    `parts` contains `onset_frame` and `onset_seconds`. Both are None unless the stagnation lasts until the end, and
    covers at least a third of the video. `notes` says if a part of the frame was left out; see
    `metrics.stability.remarks`.

    Series, two samples per second: `frame` (the frame index of each sample) and `stagnant` (0 to 1).
    """

    def features(self) -> tuple[Feature, ...]:
        return self.features_at(DEFAULT_FPS)

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        return (ImageStatistics(fps),)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        if stop <= start or not series.get("stagnant"):
            return None
        values = window_values(np.array(series["frame"], float), np.array(series["stagnant"], float), start, stop)
        return 100 * float(values.mean())

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        if stop <= start or not share_samples(series):
            return window_each_video(self, series, start, stop)
        values = window_values(series["frame"][0], series["stagnant"], start, stop)  # [videos, samples]
        return np.asarray(100 * values.mean(axis=1))

    def score_prefix(self, prefix: Prefix) -> Score:
        if prefix.num_frames < MIN_SECONDS * prefix.fps:
            return Score(None, reason=TOO_SHORT)
        frames = [int(frame or 0) for frame in prefix.series["frame"]]
        onset = find_stagnation_onset(frames, np.array(prefix.series["stagnant"], float), prefix.num_frames)
        return Score(prefix.value, onset_parts(onset, prefix.fps), prefix.series)

    def lacks_input(self, inputs: VideoInputs) -> bool:
        return isinstance(inputs.fps, AssumedFps)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        if self.lacks_input(video.inputs):
            return Score(None, reason=UNKNOWN_RATE)
        return score_stagnation(tables[ImageStatistics(video.fps)], load_calibration().stagnant_similarity, video)

    def build_score(self, frames: list[int], similarity: Curve, threshold: float, video: VideoFacts) -> Score:
        """Return the score for each sample's similarity, which is 1 minus its change, and a similarity threshold."""
        # The threshold is soft, so that a small difference between two videos cannot make their scores jump.
        change, change_at_threshold = 1 - similarity, 1 - threshold
        relative_change = change / change_at_threshold
        stagnant = np.round(1 / (1 + relative_change**THRESHOLD_STEEPNESS), decimals=4)
        series: Series = {"frame": list(frames), "stagnant": to_json_list(stagnant)}
        onset = find_stagnation_onset(frames, stagnant, video.num_frames)
        return Score(self.window(series, 0, video.num_frames), onset_parts(onset, video.fps), series)


def score_stagnation(statistics: Arrays, threshold: float, video: VideoFacts) -> Score:
    """Return the score of a video, given the arrays of `ImageStatistics`.

    A similarity is 1 minus a change. Samples whose similarity is above `threshold` are stagnant.
    """
    if video.num_frames < max(2, MIN_SECONDS * video.fps):
        return Score(None, reason=TOO_SHORT)
    horizon = _count_horizon_samples(video.fps)
    image_change = measure_segment_change(statistics, horizon)  # [segments]
    travel = measure_segment_travel(statistics, horizon)  # [segments]

    # A segment shows progress if its image changes, or if its subject travels. Express the travel as an equivalent
    # image change, so that one threshold serves both: a travel of `CROSSING_TRAVEL` equals `change_at_threshold`.
    change_at_threshold = 1 - threshold
    travel_as_change = change_at_threshold * travel / CROSSING_TRAVEL
    segment_change = np.maximum(image_change, travel_as_change)

    similarity = _convert_to_sample_similarity(segment_change, horizon)
    score = Stagnation().build_score(statistics["frame"].tolist(), similarity, threshold, video)
    return replace(score, parts={**score.parts, "notes": ",".join(list_picture_notes(statistics))})


def measure_similarity(statistics: Arrays, fps: float) -> Curve:
    """Return each sample's similarity from the image change alone. The threshold is fitted on these values."""
    horizon = _count_horizon_samples(fps)
    return _convert_to_sample_similarity(measure_segment_change(statistics, horizon), horizon)


def _convert_to_sample_similarity(segment_change: Curve, horizon: int) -> Curve:
    """Return each sample's similarity, given each segment's change.

    A sample is judged by two segments: the one that starts there, and the one that ends there. The higher similarity is
    used, because one segment without progress makes the sample stagnant.
    """
    similarity = 1 - segment_change
    # Segment s starts at sample s. The last `horizon` samples start no segment, and use the last one.
    starting_here = np.pad(similarity, (0, horizon), mode="edge")  # [samples]
    # Segment s ends at sample s + horizon. The first `horizon` samples end no segment.
    ending_here = np.pad(similarity, (horizon, 0), constant_values=-np.inf)  # [samples]
    return np.asarray(np.maximum(starting_here, ending_here))


def _count_horizon_samples(fps: float) -> int:
    """Return the number of steps from the first to the last sample of a segment."""
    return max(1, int(HORIZON_SECONDS * min(fps, SAMPLES_PER_SECOND)))


def find_stagnation_onset(frames: list[int], stagnant: Curve, num_frames: int) -> int | None:
    """Return the frame from which nearly all of the remaining video is stagnant.

    Return None if there is no such frame, or if the stagnant part is shorter than a third of the video.
    """
    is_stagnant = stagnant >= STAGNANT
    lasts_until_end = is_stagnant[-END_SAMPLES:].any()
    stays_stagnant = _measure_fraction_until_end(is_stagnant) >= MIN_STAGNANT_FRACTION
    starts = np.flatnonzero(is_stagnant & stays_stagnant)
    if len(starts) == 0 or not lasts_until_end:
        return None

    first = starts[0]
    # The onset is the frame of that sample. But the stagnation may have begun as early as the frame after the previous
    # sample, so the test for a third of the video counts from there.
    earliest_frame = frames[first - 1] + 1 if first > 0 else 0
    stagnant_frames = num_frames - earliest_frame
    return frames[first] if stagnant_frames >= num_frames / 3 else None


def _measure_fraction_until_end(is_stagnant: NDArray[np.bool_]) -> Curve:
    """Return, for each sample, the fraction of stagnant samples from there to the end.

    Example:
        >>> _measure_fraction_until_end(np.array([True, False, True, True])).round(2).tolist()
        [0.75, 0.67, 1.0, 1.0]
    """
    is_moving_from_end = ~is_stagnant[::-1]
    moving_fractions = np.cumsum(is_moving_from_end) / np.arange(1, len(is_stagnant) + 1)
    return np.asarray(1 - moving_fractions[::-1])
