"""Stagnation: how much of a video shows no progress over several seconds, although water or hair may still move.

Example: the same image throughout, under changing noise.
    >>> generator = np.random.default_rng(0)
    >>> image = generator.integers(0, 200, (8, 8, 3), np.uint8).repeat(8, axis=0).repeat(8, axis=1)
    >>> accumulator = Stagnation().begin("", fps=8.0)
    >>> accumulator.update(image + generator.integers(0, 50, (80, 64, 64, 3), np.uint8))
    >>> score = accumulator.compute()
    >>> round(score.value), score.parts["onset_seconds"]
    (100, 0.0)
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np

from metrics.api import AssumedFps, Part, Score, Series, metric
from metrics.decoding import DEFAULT_FPS
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.stability.calibration import load_calibration
from metrics.stability.image_statistics import ImageStatistics
from metrics.stability.layout import layout_vectors
from metrics.stability.pixel_changes import Curve
from metrics.stability.sampling import SAMPLES_PER_SECOND, running_median, window_values

__all__ = ["Stagnation"]

HORIZON_SECONDS = 5
"""Maximum time in seconds between two samples that are compared."""

STAGNANT = 0.5
"""A sampled frame counts as stagnant if its value in the series `stagnant` is at least this."""

MIN_STAGNANT_FRACTION = 0.9
"""Fraction of the samples in a stagnant segment that must be stagnant. A blink or a flash does not end the segment."""

END_SAMPLES = 2 * SAMPLES_PER_SECOND
"""Number of final samples that a stagnant segment must overlap to count as lasting until the end.

It need not include the very last sample, because the last chunk often has artifacts.
"""

UNKNOWN_RATE = "stagnation is measured over seconds, but the video states no frame rate; pass one with --fps"
TOO_SHORT = "stagnation compares frames with each other, which needs at least two frames"


@metric(
    name="stagnation",
    title="Stagnation",
    unit="% of the video",
    better="lower",
    version="1",
    definition="Percentage of the video in which the layout of the image does not change over several seconds.",
    reads="fps",
)
@dataclass
class Stagnation(FeatureReader):
    """Percentage of a video that shows no progress.

    `parts` contains `onset_frame` and `onset_seconds`. They are None unless the video ends in a stagnant segment of at
    least a third of its length.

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

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        if video.num_frames < 2:
            return Score(None, reason=TOO_SHORT)
        if isinstance(video.fps, AssumedFps):
            return Score(None, reason=UNKNOWN_RATE)
        statistics = tables[ImageStatistics(video.fps)]
        similarity = measure_similarity(statistics, video.fps)
        return self.build_score(statistics["frame"].tolist(), similarity, load_calibration().stagnant_similarity, video)

    def build_score(self, frames: list[int], similarity: Curve, threshold: float, video: VideoFacts) -> Score:
        """Return the score for the result of `measure_similarity` and a similarity threshold."""
        # A soft threshold on the log ratio of the layout change, so that the score does not jump with small changes.
        stagnant = (1 / (1 + ((1 - similarity) / (1 - threshold)) ** 4)).round(4)
        series: Series = {"frame": list(frames), "stagnant": to_json_list(stagnant)}
        onset = find_stagnation_onset(frames, stagnant, video.num_frames)
        parts: dict[str, Part] = {"onset_frame": onset, "onset_seconds": None if onset is None else onset / video.fps}
        return Score(self.window(series, 0, video.num_frames), parts, series)


def measure_similarity(statistics: Arrays, fps: float) -> Curve:
    """Return, for each sample, the layout similarity to the samples a few seconds away.

    Each sample is compared both backward and forward in time, and the higher similarity counts. A stagnant segment is
    therefore recognized from its first sample to its last. The horizon is at most a third of the video.
    """
    layouts = layout_vectors(statistics["thumbnail"])
    count = len(layouts)
    horizon = max(1, min(round(HORIZON_SECONDS * min(fps, SAMPLES_PER_SECOND)), count // 3))
    lags = range((horizon + 1) // 2, horizon + 1)
    pairs = {lag: np.sum(layouts[:-lag] * layouts[lag:], axis=1) for lag in lags}
    forward = np.full(count, -1.0)
    backward = np.full(count, -1.0)
    forward[:-horizon] = np.mean([pairs[lag][: count - horizon] for lag in lags], axis=0)
    backward[horizon:] = np.mean([pairs[lag][horizon - lag :] for lag in lags], axis=0)
    return running_median(np.maximum(forward, backward))


def find_stagnation_onset(frames: list[int], stagnant: Curve, num_frames: int) -> int | None:
    """Return the first frame of the stagnant segment that ends the video, or None if it is shorter than a third."""
    is_stagnant = stagnant >= STAGNANT
    moving_until_end = np.cumsum(~is_stagnant[::-1])[::-1]
    fraction = 1 - moving_until_end / np.arange(len(frames), 0, -1)
    starts = np.flatnonzero(is_stagnant & (fraction >= MIN_STAGNANT_FRACTION))
    if len(starts) == 0 or not is_stagnant[-END_SAMPLES:].any():
        return None
    # The segment began at some time after the previous sample.
    earliest = frames[starts[0] - 1] + 1 if starts[0] else 0
    return frames[starts[0]] if 3 * (num_frames - earliest) >= num_frames else None
