"""Repetition and sink collapse: how far a long video returns to earlier frames.

Sink collapse (LoL) is a return to the first frames, repetition (RIFLEx) one to any earlier frames. Neither paper
defines its measure completely; the definitions here are ours.

Example: a distance to the first frame that grows to 4 and drops to 1.
    >>> SinkCollapse().window({"distance": [0.0, 2.0, 4.0, 1.0, 3.0]}, 0, 5)
    75.0
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.api import Part, Score, Series, metric
from metrics.errors import SettingError
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, listed
from metrics.features.frame_statistics import ANCHORS, THUMBNAIL, FrameStatistics, frame_columns
from metrics.per_frame import Columns, WindowedMetric

__all__ = [
    "MIN_DISTANCE",
    "MIN_LAG",
    "NoRepeatResult",
    "Repetition",
    "SinkCollapse",
    "lag_distances",
    "largest_return",
    "norepeat",
]

MIN_DISTANCE = 1.0
"""Smallest distance that a fall is divided by, in grey levels: coding alone changes a frozen video by less."""

MIN_LAG = 16
"""Shortest lag that counts as a repetition, in frames: quicker ones are flicker."""

_FRAMES_PER_BLOCK = 512
"""Frames whose distances to as many others are computed at once; bounds memory."""


@metric(
    name="collapse",
    title="Collapse",
    unit="% of the farthest distance",
    better="neither",
    version="2",
    definition="How far a video falls back towards its first frames after it had left them.",
    reads="",
)
@dataclass
class SinkCollapse(WindowedMetric, FeatureReader):
    """Sink collapse: by how much a video falls back towards its first frames, in percent.

    The distance of a frame to the first ones is the mean root mean square difference; the score is its largest fall
    below the largest distance so far, in percent of the largest of all. `parts` names the frame: a cut back to an
    earlier shot and a camera that comes round look the same.

    Series, one value per frame: `distance` in grey levels.

    Attributes:
        sink_frames: how many first frames, 1 to 3.

    Source: the idea of LoL (arXiv:2601.16914), section 4.1, which defines neither normalisation nor drop.
    """

    sink_frames: int = 1

    def __post_init__(self) -> None:
        if not 1 <= self.sink_frames <= ANCHORS:
            raise SettingError(f"`sink_frames` must be 1 to {ANCHORS}, not {self.sink_frames}")

    def features(self) -> tuple[Feature, ...]:
        return (FrameStatistics("anchor_distance", self.sink_frames),)

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        distances = series["distance"][:, start:stop]
        if distances.shape[1] < 2:
            return np.full(len(distances), np.nan)
        falls = np.maximum.accumulate(distances, axis=1) - distances
        largest: NDArray[np.float64] = (falls / np.maximum(distances.max(axis=1)[:, None], MIN_DISTANCE)).max(axis=1)
        return 100 * largest

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        (feature,) = self.features()
        columns = tables[feature]["anchor_distance"]
        if len(columns) < max(2, self.sink_frames):
            return Score(None, {}, {"distance": []}, f"collapse needs {max(2, self.sink_frames)} frames or more")
        distances = columns.mean(axis=1)
        series = {"distance": listed(distances)}
        parts: dict[str, Part] = {
            "frame": int((np.maximum.accumulate(distances) - distances).argmax()),
            "farthest": float(distances.max()),
            "sink_frames": self.sink_frames,
        }
        return Score(self.window(series, 0, len(distances)), parts, series)


@metric(
    name="repetition",
    title="Repeats",
    unit="% of the distance before",
    better="neither",
    version="2",
    definition="How far frames one lag apart come near each other again, at the worst lag; 100 is an exact loop.",
    reads="",
)
@dataclass
class Repetition(FeatureReader):
    """How far a video comes back to what it showed some time before, in percent; 100 is an exact loop.

    The mean difference between frames one lag apart grows with the lag while a video goes on, and falls where it comes
    back: the score is the largest share that it loses of its largest value at any shorter lag. Lags go from
    `MIN_LAG` frames (a third of a shorter video) to seven eighths of the video, on 16 x 16 thumbnails, whose
    differences are smaller than those of whole frames. What never comes near itself scores 0, and so does a frozen
    video, which never leaves (`stillness` sees it). `parts` holds the lag, the distance there and the largest at a
    shorter lag. An honest swing repeats, too: the score points at a lag to look at and ranks nothing.

    Series, one value per lag from 0 on: `rms_by_lag`, grey levels. They belong to the whole video, so a window other
    than the whole has no value.

    Source: the distances are those of NoRepeat of RIFLEx (arXiv:2502.15894), appendix D, in grey levels and at all lags
        instead of the model's period; reading them by their fall is ours.
    """

    def features(self) -> tuple[Feature, ...]:
        return (FrameStatistics("thumbnail"),)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Returns the value of the whole video, None for any part of it."""
        num_frames = int(series["num_frames"][0] or 0) if series["num_frames"] else 0
        found = largest_return(series["rms_by_lag"], num_frames) if (start, stop) == (0, num_frames) else None
        return None if found is None else found[0]

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        by_lag = lag_distances(frame_columns(tables, "thumbnail")["thumbnail"])
        series: dict[str, list[float | None]] = {"rms_by_lag": listed(by_lag), "num_frames": [float(video.num_frames)]}
        found = largest_return(series["rms_by_lag"], video.num_frames)
        if found is None:
            return Score(None, {}, series, "repetition compares frames far apart and needs eleven or more")
        percent, lag = found
        parts: dict[str, Part] = {
            "lag": lag,
            "distance": float(by_lag[lag]),
            "farthest": float(by_lag[: lag + 1].max()),
            "side": THUMBNAIL,
        }
        return Score(percent, parts, series)


def lag_distances(frames: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Returns the mean root mean square difference between frames one lag apart, in grey levels, by lag from 0 on.

    Lags go as far as an eighth of the video, at least eight frames, still overlap.
    """
    num_frames = len(frames)
    num_lags = max(0, num_frames - max(8, num_frames // 8) + 1)
    sums = np.zeros(num_frames)
    pictures = frames.reshape(num_frames, -1)
    for top in range(0, num_frames, _FRAMES_PER_BLOCK):
        rows = pictures[top : top + _FRAMES_PER_BLOCK].astype(np.float64)
        for left in range(top, min(top + _FRAMES_PER_BLOCK + num_lags, num_frames), _FRAMES_PER_BLOCK):
            distances = _pairwise_rms(rows, pictures[left : left + _FRAMES_PER_BLOCK].astype(np.float64))
            for row, others in enumerate(distances):
                skipped = max(0, top + row - left)  # a pair counts once, by its earlier frame
                lag = left + skipped - (top + row)
                sums[lag : lag + len(others) - skipped] += others[skipped:]
    return sums[:num_lags] / (num_frames - np.arange(num_lags))


def _pairwise_rms(rows: NDArray[np.float64], columns: NDArray[np.float64]) -> NDArray[np.float64]:
    """Returns the root mean square difference of every row to every other, from whole numbers and so exact sums."""
    squares = np.square(rows).sum(axis=1)[:, None] + np.square(columns).sum(axis=1) - 2 * (rows @ columns.T)
    distances: NDArray[np.float64] = np.sqrt(squares / rows.shape[1])
    return distances


def largest_return(by_lag: Sequence[float | None], num_frames: int) -> tuple[float, int] | None:
    """Returns by how many percent frames are nearer than the farthest of a shorter lag, and at which lag they are most.

    None where no lag is long enough to be a repetition. A distance below `MIN_DISTANCE` is measured by that: a codec
    does as much to a frozen picture.
    """
    shortest = max(1, min(MIN_LAG, num_frames // 3))
    distances = np.array([distance for distance in by_lag if distance is not None])
    if len(distances) <= shortest:
        return None
    farthest = np.maximum.accumulate(distances)
    falls = (farthest - distances) / np.maximum(farthest, MIN_DISTANCE)
    lag = shortest + int(falls[shortest:].argmax())
    return 100 * float(falls[lag]), lag


@dataclass(frozen=True)
class NoRepeatResult:
    """How far a video is from repeating its beginning.

    Attributes:
        start: frame nearest to the first one around the expected period.
        length: frames compared from there.
        rms_levels: their mean root mean square difference to the beginning, grey levels.
        l2: the same as Euclidean distance of whole pictures on 0..1; the paper's threshold is 100.
    """

    start: int
    length: int
    rms_levels: float
    l2: float


def norepeat(frames: NDArray[np.uint8], expected: int, radius: int) -> NoRepeatResult | None:
    """Returns NoRepeat of frames [T, H, W, 3] within `radius` of a model's expected period; None if they are too few.

    Source: RIFLEx (arXiv:2502.15894), appendix D; search radius and scale are not stated there.
    """
    pictures = frames.reshape(len(frames), -1).astype(np.float64)
    around = range(max(1, expected - radius), min(len(frames) - 1, expected + radius) + 1)
    if not around:
        return None
    start = min(around, key=lambda frame: float(np.linalg.norm(pictures[frame] - pictures[0])))
    length = min(start, len(frames) - start)
    apart = float(np.linalg.norm(pictures[start : start + length] - pictures[:length], axis=1).mean())
    return NoRepeatResult(start, length, apart / pictures.shape[1] ** 0.5, apart / 255)
