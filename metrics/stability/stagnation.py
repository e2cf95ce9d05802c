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
from dataclasses import dataclass, replace

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.api import AssumedFps, Prefix, Score, Series, metric, onset_parts
from metrics.decoding import DEFAULT_FPS
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.per_frame import Columns, window_each_video
from metrics.stability.calibration import load_calibration
from metrics.stability.features.image_statistics import (
    THUMBNAIL_SIZE,
    TILES_PER_SIDE,
    ImageStatistics,
    list_picture_notes,
)
from metrics.stability.features.sampling import SAMPLES_PER_SECOND, Curve, share_samples, window_values
from metrics.stability.layout import layout_vectors

__all__ = ["Stagnation"]

HORIZON_SECONDS = 5
"""Length of the segments within which the layout is compared. It is the same for videos of every length."""

MIN_SECONDS = HORIZON_SECONDS + 1
"""Shorter videos get no score."""

TREND_PIXELS = 8
"""Number of thumbnail pixels (1 %) in which a steady change counts as progress, as when a glass fills."""

TREND_WEIGHT = 2.25
"""Brings the steady change in static videos to the size of their loss of correlation."""

ACTION_TILES = 8
"""Number of tiles (4 % of the frame) whose change of color indicates action in a fixed shot, such as a dancer."""

FLAT_COLOR_AMPLITUDE = 2.0
"""Color variation in CIELAB that is barely visible. Changes in flatter images are not amplified further."""

CROSSING_TRAVEL = 0.09
"""The result of `_measure_travel` that counts as progress: a distinct subject crosses 30 % of the frame in a segment.

At this value, no static training video loses its onset.
"""

FOREGROUND_SIGMA = 1.0
"""Blur of the differences from the background, in thumbnail pixels. It suppresses sparks, rain and shifting edges."""

RESTLESS_FACTOR = 2.0
"""A difference must exceed this multiple of the median difference at its place, so that moving water is background."""

FOREGROUND_CONTRAST = 6.0
"""A difference must exceed that level by this distance in CIELAB."""

FULL_FOREGROUND = 80.0
"""The sum of the foreground from which a subject counts fully. Fainter subjects count in proportion."""

SUBJECT_RADIUS = 0.15
"""The RMS radius, as a fraction of the frame, above which the foreground is scattered change and not one subject."""

STAGNANT = 0.5
"""A sampled frame counts as stagnant if its value in the series `stagnant` is at least this."""

MIN_STAGNANT_FRACTION = 0.9
"""Fraction of the samples in a stagnant segment that must be stagnant. A blink or a flash does not end the segment."""

END_SAMPLES = 2 * SAMPLES_PER_SECOND
"""Number of final samples that a stagnant segment must overlap to count as lasting until the end.

It need not include the very last sample, because the last chunk often has artifacts.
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

    `parts` contains `onset_frame` and `onset_seconds`. They are None unless the video ends in a stagnant segment of at
    least a third of its length. `notes` says if a part of the frame was left out; see `metrics.stability.notes`.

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
        return np.asarray(100 * window_values(series["frame"][0], series["stagnant"], start, stop).mean(axis=1))

    def score_prefix(self, prefix: Prefix) -> Score:
        if prefix.num_frames < MIN_SECONDS * prefix.fps:
            return Score(None, reason=TOO_SHORT)
        frames = [int(frame or 0) for frame in prefix.series["frame"]]
        onset = find_stagnation_onset(frames, np.array(prefix.series["stagnant"], float), prefix.num_frames)
        return Score(prefix.value, onset_parts(onset, prefix.fps), prefix.series)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        return score_stagnation(tables[ImageStatistics(video.fps)], load_calibration().stagnant_similarity, video)

    def build_score(self, frames: list[int], similarity: Curve, threshold: float, video: VideoFacts) -> Score:
        """Return the score for the result of `measure_similarity` and a similarity threshold."""
        # A soft threshold on the log ratio of the change, so that the score does not jump with small changes.
        stagnant = (1 / (1 + ((1 - similarity) / (1 - threshold)) ** 4)).round(4)
        series: Series = {"frame": list(frames), "stagnant": to_json_list(stagnant)}
        onset = find_stagnation_onset(frames, stagnant, video.num_frames)
        return Score(self.window(series, 0, video.num_frames), onset_parts(onset, video.fps), series)


def score_stagnation(statistics: Arrays, threshold: float, video: VideoFacts) -> Score:
    """Return the score for the arrays of `ImageStatistics` and a threshold on the result of `measure_similarity`."""
    if isinstance(video.fps, AssumedFps):
        return Score(None, reason=UNKNOWN_RATE)
    if video.num_frames < max(2, MIN_SECONDS * video.fps):
        return Score(None, reason=TOO_SHORT)
    # At `CROSSING_TRAVEL`, a segment is exactly at the threshold.
    crossing_change = (1 - threshold) * _measure_segment_travel(statistics, video.fps) / CROSSING_TRAVEL
    similarity = measure_similarity(statistics, video.fps, min_change=crossing_change)
    score = Stagnation().build_score(statistics["frame"].tolist(), similarity, threshold, video)
    return replace(score, parts={**score.parts, "notes": ",".join(list_picture_notes(statistics))})


def measure_similarity(statistics: Arrays, fps: float, min_change: Curve | float = 0.0) -> Curve:
    """Return, for each sample, the similarity (at most 1) within the segment that starts or ends at that sample.

    A segment's similarity is 1 minus the geometric mean of the layout change and the local color change. Rippling
    water changes the layout, but hardly the colors. A subject that moves in a fixed shot changes the colors strongly.
    `min_change` is a lower bound on that mean for each segment.

    Of the two segments, the higher similarity counts, so a stagnant segment is recognized from its first sample to its
    last. For the last samples, the last segment takes the place of the one that would start there.
    """
    horizon = _count_horizon_samples(fps)
    layout_change = _measure_layout_change(layout_vectors(statistics["thumbnail"]), horizon)
    change = np.sqrt(layout_change * _measure_local_color_change(statistics["colors"], horizon))
    segments = 1 - np.maximum(change, min_change)
    starting = np.pad(segments, (0, horizon), mode="edge")
    ending = np.pad(segments, (horizon, 0), constant_values=-np.inf)
    return np.asarray(np.maximum(starting, ending))


def _count_horizon_samples(fps: float) -> int:
    """Return the number of samples between the first and the last sample of a segment."""
    return max(1, int(HORIZON_SECONDS * min(fps, SAMPLES_PER_SECOND)))


def _measure_layout_change(layouts: NDArray[np.float64], horizon: int) -> Curve:
    """Return, for each segment, the loss of correlation or the steady change of a small region, whichever is larger."""
    correlation_loss = _average_squared_distances(layouts, horizon) / 2
    return np.asarray(np.maximum(correlation_loss, TREND_WEIGHT * _measure_local_trend(layouts, horizon)))


def _measure_local_color_change(colors: NDArray[np.float16], horizon: int) -> Curve:
    """Return, for each segment, the change of the tiles that change most, regardless of exposure and color cast."""
    centered = colors - colors.mean(axis=1, keepdims=True, dtype=np.float64)
    variances = np.sum(centered**2, axis=2, keepdims=True).mean(axis=1, keepdims=True)
    changes = _average_squared_distances(centered / np.sqrt(variances + FLAT_COLOR_AMPLITUDE**2), horizon)
    return np.asarray(np.sort(changes, axis=1)[:, -ACTION_TILES:].mean(axis=1))


def _average_squared_distances(vectors: NDArray[np.float64], horizon: int) -> NDArray[np.float64]:
    """Return, for each segment, the mean over its pairs of samples that are at least half the horizon apart.

    `vectors` has the shape [samples, ..., components], and the result has the shape [segments, ...].
    """
    pairs = [
        sliding_window_view(np.sum((vectors[:-lag] - vectors[lag:]) ** 2, axis=-1), horizon - lag + 1, axis=0)
        for lag in range((horizon + 1) // 2, horizon + 1)
    ]
    return np.asarray(sum(window.sum(axis=-1) for window in pairs) / sum(window.shape[-1] for window in pairs))


def _measure_local_trend(layouts: NDArray[np.float64], horizon: int) -> Curve:
    """Return, for each segment, how far the least-squares lines of the most steadily changing pixels rise or fall."""
    times = np.linspace(-0.5, 0.5, horizon + 1)
    slopes = sliding_window_view(layouts[:, :-1], horizon + 1, axis=0) @ (times / (times @ times))
    return np.asarray(np.sort(np.abs(slopes), axis=1)[:, -TREND_PIXELS:].mean(axis=1))


def _measure_segment_travel(statistics: Arrays, fps: float) -> Curve:
    """Return, for each segment, how far a subject travels in front of the background."""
    horizon = _count_horizon_samples(fps)
    images = _restore_color_thumbnails(statistics)
    return np.array([_measure_travel(images[start : start + horizon + 1]) for start in range(len(images) - horizon)])


def _restore_color_thumbnails(statistics: Arrays) -> NDArray[np.float32]:
    """Combine the lightness thumbnails and the tile colors of `ImageStatistics` into [samples, 28, 28, 3] in CIELAB."""
    scale = THUMBNAIL_SIZE // TILES_PER_SIDE
    tiles = statistics["colors"].reshape(-1, TILES_PER_SIDE, TILES_PER_SIDE, 3).astype(np.float32)
    images = tiles.repeat(scale, axis=1).repeat(scale, axis=2)
    images[..., 0] = statistics["thumbnail"]
    return np.asarray(images)


def _measure_travel(images: NDArray[np.float32]) -> float:
    """Return the standard deviation of the subject's position over time, as a fraction of the frame.

    A small subject hardly changes the image as a whole. Unlike water, fire or a talking head, however, it stands out
    from the background in a place that moves. An image counts less if its foreground is faint or scattered, so the
    result is 0 without a subject.

    Args:
        images: [samples, size, size, 3] The color thumbnails of one segment.
    """
    count, size = images.shape[:2]
    foreground = _find_foreground(images).reshape(count, -1)
    positions = np.indices((size, size)).reshape(2, -1).T / size
    totals = foreground.sum(axis=1)
    distributions = foreground / np.maximum(totals, 1e-9)[:, None]
    centers = distributions @ positions
    squared_radii = distributions @ np.sum(positions**2, axis=1) - np.sum(centers**2, axis=1)

    visibility = np.minimum(totals / FULL_FOREGROUND, 1)
    compactness = 1 / (1 + (squared_radii / SUBJECT_RADIUS**2) ** 2)
    weights = visibility * compactness
    squared_distances = np.sum((centers[:, None] - centers) ** 2, axis=2)
    variance = np.mean(np.outer(weights, weights) * squared_distances) / 2
    return float(np.sqrt(variance))


def _find_foreground(images: NDArray[np.float32]) -> NDArray[np.float64]:
    """Return by how much each pixel stands out from the median image, as [samples, size, size]."""
    import cv2

    differences = images - np.median(images, axis=0)
    differences -= np.median(differences, axis=(1, 2), keepdims=True)  # a change of exposure or color cast
    distances = np.linalg.norm(differences, axis=3)
    blurred = np.array([cv2.GaussianBlur(distance, (0, 0), FOREGROUND_SIGMA) for distance in distances], np.float64)
    threshold = RESTLESS_FACTOR * np.median(blurred, axis=0) + FOREGROUND_CONTRAST
    return np.asarray(np.maximum(blurred - threshold, 0))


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
