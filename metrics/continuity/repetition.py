"""Repetition and sink collapse: how closely a long video returns to earlier frames.

Sink collapse (LoL) is a return to the first frames. Repetition (RIFLEx) is a return to any earlier frames. Neither
paper specifies its measure completely, so the definitions here are ours.

Example: the distance to the first frame rises to 4 and then drops to 1.
    >>> SinkCollapse().window({"distance": [0.0, 2.0, 4.0, 1.0, 3.0]}, 0, 5)
    75.0
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from metrics.api import Part, Score, Series, metric
from metrics.continuity.opening import compare_with_opening
from metrics.errors import SettingError
from metrics.features.base import SERIES_REVISION, Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.features.frame_statistics import MAX_ANCHORS, THUMBNAIL_SIDE, FrameStatistics, frame_columns
from metrics.per_frame import Columns, WindowedMetric

MIN_DISTANCE = 1.0
"""Both scores divide a drop in distance by a maximum distance. This is the smallest such denominator, in gray levels.

Compression noise in a frozen video stays below it, and so cannot cause a high score.
"""

MIN_LAG = 16
"""The shortest lag that counts as repetition, in frames. Faster repetition is flicker.

In a very short video, the limit is a third of its length instead.
"""

_MIN_PAIRS = 8
"""The fewest frame pairs over which the distance at a lag is averaged."""

_FRAMES_PER_BLOCK = 512
"""Block size for computing pairwise distances, which bounds memory use."""


@metric(
    name="collapse",
    title="Collapse",
    unit="% of the farthest distance",
    better="neither",
    version="2",
    definition="How closely a video returns to its first frames after moving away from them.",
    reads="fps",
)
@dataclass
class SinkCollapse(WindowedMetric, FeatureReader):
    """Sink collapse: how closely a video returns to its first frames, in percent.

    1. A frame's distance is its RMS difference from the first frame. With several `sink_frames`, it is the mean of the
       differences from each of them.
    2. A frame's drop is the largest distance so far, minus its own distance.
    3. The score is the largest drop, as a percentage of the largest distance in the video.

    A cut back to an earlier shot and a circling camera also cause a drop, so inspect the frame in `parts["frame"]`.

    Series, with one value per frame: `distance` in gray levels, and those of `compare_with_opening`.

    Attributes:
        sink_frames: The number of first frames to compare with, from 1 to 3.

    Source: the idea is from LoL (arXiv:2601.16914), section 4.1, which defines neither the normalization nor the drop.
    """

    sink_frames: int = 1
    compares_with_start: ClassVar[bool] = True
    series_revision: ClassVar[int] = 1

    def __post_init__(self) -> None:
        if not 1 <= self.sink_frames <= MAX_ANCHORS:
            raise SettingError(f"`sink_frames` must be 1 to {MAX_ANCHORS}, not {self.sink_frames}")

    def features(self) -> tuple[Feature, ...]:
        return (FrameStatistics("anchor_distance", self.sink_frames), FrameStatistics("gray"))

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        distances = series["distance"][:, start:stop]  # [videos, frames]
        if distances.shape[1] < 2:
            return np.full(len(distances), np.nan)
        farthest_so_far = np.maximum.accumulate(distances, axis=1)
        farthest_overall = np.maximum(distances.max(axis=1, keepdims=True), MIN_DISTANCE)
        drops = (farthest_so_far - distances) / farthest_overall
        return np.asarray(100 * drops.max(axis=1))

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        distance_feature, gray_feature = self.features()
        to_sink_frames = tables[distance_feature]["anchor_distance"]  # [frames, sink frames]
        min_frames = max(2, self.sink_frames)
        if len(to_sink_frames) < min_frames:
            return Score(None, {}, {"distance": []}, f"collapse needs {min_frames} frames or more")
        distances = to_sink_frames.mean(axis=1)
        drops = np.maximum.accumulate(distances) - distances
        series = {"distance": to_json_list(distances), **compare_with_opening(tables[gray_feature]["gray"], video.fps)}
        parts: dict[str, Part] = {
            "frame": int(drops.argmax()),
            "farthest": float(distances.max()),
            "sink_frames": self.sink_frames,
            SERIES_REVISION: self.series_revision,
        }
        return Score(self.window(series, 0, len(distances)), parts, series)


@metric(
    name="repetition",
    title="Repeats",
    unit="% of the distance before",  # The score is a percentage of the largest distance up to a lag.
    better="neither",
    version="2",
    definition="How closely a video repeats itself at the most repetitive time lag; 100 is an exact loop.",
    reads="",
)
@dataclass
class Repetition(FeatureReader):
    """Similarity of a video to its own earlier content, in percent. An exact loop scores 100.

    The lag of two frames is the number of frames from one to the other. The mean distance between frames normally grows
    with the lag, but it drops at a lag where the video repeats. Each drop is divided by the largest distance up to
    that lag. The score is the largest of these ratios, in percent.

    Very short lags do not count (see `MIN_LAG`), and neither do very long ones (see `lag_distances`). Distances are
    measured on 16 x 16 thumbnails, so they are smaller than the distances between full frames.

    A video that never repeats scores near 0. So does a frozen video, which `stillness` detects. Natural periodic motion
    also counts as repetition, so the score suggests a lag to inspect and does not rank models. `parts` contains that
    lag, the distance at that lag, and the largest distance up to that lag.

    Series: `rms_by_lag`, in gray levels and starting at lag 0, and `num_frames`, a single value. They describe the
    whole video, so shorter windows have no score.

    Source: RIFLEx (arXiv:2502.15894), appendix D. Its NoRepeat compares frames at one lag, at which the model is
        expected to repeat. This metric compares frames at many lags, in gray levels. The score is our own definition.
    """

    def features(self) -> tuple[Feature, ...]:
        return (FrameStatistics("thumbnail"),)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Return the score of the whole video, or None for any other window."""
        stored_length = series["num_frames"][0] if series["num_frames"] else None
        num_frames = 0 if stored_length is None else int(stored_length)
        if (start, stop) != (0, num_frames):
            return None
        result = largest_return(series["rms_by_lag"], num_frames)
        if result is None:
            return None
        percent, _ = result
        return percent

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        by_lag = lag_distances(frame_columns(tables, "thumbnail")["thumbnail"])
        series: dict[str, list[float | None]] = {
            "rms_by_lag": to_json_list(by_lag),
            "num_frames": [float(video.num_frames)],
        }
        result = largest_return(series["rms_by_lag"], video.num_frames)
        if result is None:
            return Score(None, {}, series, "repetition needs at least 11 frames")
        percent, lag = result
        parts: dict[str, Part] = {
            "lag": lag,
            "distance": float(by_lag[lag]),
            "farthest": float(by_lag[: lag + 1].max()),
            "side": THUMBNAIL_SIDE,
        }
        return Score(percent, parts, series)


def lag_distances(frames: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the mean RMS difference between frames at each lag, in gray levels, starting at lag 0.

    The lag of two frames is the difference of their indices. Long lags have few pairs of frames, so they are left out.
    A lag is kept if it has at least `max(_MIN_PAIRS, num_frames // 8)` pairs. For 80 frames, that minimum is 10 pairs,
    and the longest lag is 70.
    """
    num_frames = len(frames)
    min_pairs = max(_MIN_PAIRS, num_frames // 8)
    longest_lag = num_frames - min_pairs
    num_lags = max(0, longest_lag + 1)

    # To bound memory use, split the frames into blocks, and compare two blocks at a time.
    flattened = frames.reshape(num_frames, -1)
    block_starts = range(0, num_frames, _FRAMES_PER_BLOCK)
    blocks = [range(start, min(start + _FRAMES_PER_BLOCK, num_frames)) for start in block_starts]
    sums_by_lag = np.zeros(num_frames)
    for block_index, earlier in enumerate(blocks):
        earlier_frames = flattened[earlier.start : earlier.stop].astype(np.float64)
        for later in blocks[block_index:]:  # the same block, and then each block after it
            shortest_lag = later[0] - earlier[-1]
            if shortest_lag > longest_lag:
                break
            later_frames = flattened[later.start : later.stop].astype(np.float64)
            distances = _pairwise_rms(earlier_frames, later_frames)
            _add_by_lag(sums_by_lag, distances, earlier, later)
    pairs_by_lag = num_frames - np.arange(num_lags)
    return sums_by_lag[:num_lags] / pairs_by_lag


def _add_by_lag(sums_by_lag: NDArray[np.float64], distances: NDArray[np.float64], earlier: range, later: range) -> None:
    """Add the distance of each pair of frames from two blocks to the sum for the pair's lag.

    Args:
        sums_by_lag: One sum for each lag. The array is updated in place.
        distances: One row for each frame of `earlier`, and one column for each frame of `later`.
        earlier: The frame indices of one block.
        later: The frame indices of a later block, or of the same block.
    """
    for frame_index, to_later_block in zip(earlier, distances, strict=True):
        # A frame is paired only with itself and with the frames after it, so that no pair counts twice.
        first_partner = max(frame_index, later.start)
        first_column = first_partner - later.start
        to_partners = to_later_block[first_column:]
        # The partners are consecutive frames, so their lags are consecutive too.
        first_lag = first_partner - frame_index
        sums_by_lag[first_lag : first_lag + len(to_partners)] += to_partners


def _pairwise_rms(rows: NDArray[np.float64], columns: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return the RMS difference between all pairs of flattened frames. Inputs are integers, so the sums are exact."""
    row_squares = np.square(rows).sum(axis=1, keepdims=True)
    column_squares = np.square(columns).sum(axis=1)
    squared_distances = row_squares + column_squares - 2 * (rows @ columns.T)  # |a - b|² = |a|² + |b|² - 2 a·b
    distances: NDArray[np.float64] = np.sqrt(squared_distances / rows.shape[1])
    return distances


def largest_return(by_lag: Sequence[float | None], num_frames: int) -> tuple[float, int] | None:
    """Return the largest drop of the distance below its running maximum, in percent, and the lag of that drop.

    `by_lag` is the result of `lag_distances`. Each drop is divided by the running maximum, or by `MIN_DISTANCE` if that
    is larger. Return None if no lag is long enough to count as repetition.
    """
    shortest_lag = max(1, min(MIN_LAG, num_frames // 3))
    distances = np.array([distance for distance in by_lag if distance is not None])
    if len(distances) <= shortest_lag:
        return None
    farthest_so_far = np.maximum.accumulate(distances)
    drops = (farthest_so_far - distances) / np.maximum(farthest_so_far, MIN_DISTANCE)
    lag = shortest_lag + int(drops[shortest_lag:].argmax())
    return 100 * float(drops[lag]), lag
