"""Base classes of the VBench metrics that VBench-Long computes on each clip and then averages.

Example: the second of two clips overlaps the first. Frames 0 to 2 contain only the first clip.
    >>> series = {"clip_start": [0, 1], "clip_stop": [2, 3], "clip_score": [0.5, 1.0]}
    >>> mean_over_clips(series, 0, 3), mean_over_clips(series, 0, 2), mean_over_clips(series, 0, 1)
    (0.75, 0.5, None)
"""

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from metrics.api import AssumedFps, Score, Series, mean_or_none
from metrics.errors import SettingError
from metrics.features.base import Arrays, Feature, VideoFacts
from metrics.features.wrapped import WrappedFeatureReader
from metrics.per_frame import Columns, SeriesMean
from metrics.vbench.clip_features import PerClip, split_clips
from metrics.vbench.clips import ClipFormat, EncodingSettings, read_encoding

NO_FRAME_RATE_REASON = "the video states no frame rate, which is needed to cut it into clips"

CLIP_SCORE = "clip_score"
"""The name of the series with one score per clip."""

ClipScores = Mapping[tuple[int, int], Score]
"""The score of each clip by its (start, stop) frame range, in order."""


@dataclass
class ClipwiseSettings(EncodingSettings):
    """The setting of a VBench metric that selects VBench-Long's way of computing it.

    Attributes:
        clip_seconds: If positive, the video is cut into re-encoded clips of this duration, and each clip is scored
            separately. The default of 0 scores the original video as a whole.
    """

    clip_seconds: int = field(default=0, kw_only=True, metadata={"added": "0.6.0"})

    def __post_init__(self) -> None:
        read_encoding(self)
        if self.clip_seconds < 0:
            raise SettingError(f"`clip_seconds` must be 0 for the whole video, or positive, not {self.clip_seconds}")


class ClipwiseReader(ClipwiseSettings, WrappedFeatureReader):
    """A metric that scores the whole video, or with `clip_seconds` averages the scores of its clips.

    Series with `clip_seconds`, one entry per clip: `clip_start`, `clip_stop` (frames) and `clip_score`.
    """

    @abstractmethod
    def _read_video(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        """Return VBench's score of a whole video or of one clip."""

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        if not self.clip_seconds:
            return self.features()
        if isinstance(fps, AssumedFps):
            return ()
        clip_format = ClipFormat.for_video(self.clip_seconds, fps, read_encoding(self))
        return tuple(PerClip(feature, clip_format) for feature in self.features())

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        computed = [tables[feature] for feature in self.features_at(video.fps)]
        if not self.clip_seconds:
            return self._read_video(dict(zip(self.features(), computed, strict=True)), video)
        if isinstance(video.fps, AssumedFps):
            return Score(None, {}, clip_series({}, []), NO_FRAME_RATE_REASON)
        clips = [split_clips(arrays) for arrays in computed]
        scores = {}
        for start, stop in clips[0]:
            clip_tables = {feature: arrays[start, stop] for feature, arrays in zip(self.features(), clips, strict=True)}
            scores[start, stop] = self._read_video(clip_tables, replace(video, num_frames=stop - start, seams=()))
        return self._average(scores)

    def _average(self, scores: ClipScores) -> Score:
        """Return the mean of the clips' scores. It is undefined if one of them is."""
        if not scores:
            return Score(None, {}, clip_series({}, []), "the video has no frames")
        values = [score.value for score in scores.values()]
        first = next(iter(scores.values()))
        reason = next((score.reason for score in scores.values() if score.value is None), "")
        return Score(mean_or_none(values), {**first.parts, "clips": len(scores)}, clip_series(scores, values), reason)


class ClipwiseMean(SeriesMean, ClipwiseReader):
    """A `ClipwiseReader` whose score is the mean of one series.

    Attributes:
        per_frame: Whether the series has one value per frame. Such a series is also kept with `clip_seconds`, so that a
            window need not consist of whole clips. A series of frame pairs would have a gap after each clip.
    """

    per_frame: ClassVar[bool] = True

    def _average(self, scores: ClipScores) -> Score:
        averaged = super()._average(scores)
        if not self.per_frame:
            return averaged
        values: list[float | None] = []
        for (start, _), score in scores.items():
            overlap = len(values) - start
            values += score.series[self.column][overlap:]
        return replace(averaged, series={self.column: values, **averaged.series})

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        """Return the mean over the clips in the window, or over its frames if the clips do not fill it."""
        if CLIP_SCORE not in series:
            return super().windows(series, start, stop)
        starts, stops = series["clip_start"], series["clip_stop"]
        inside = (starts >= start) & (stops <= stop)
        with np.errstate(invalid="ignore"):
            clip_means: NDArray[np.float64] = series[CLIP_SCORE].sum(axis=1, where=inside) / inside.sum(axis=1)
        if self.column not in series:
            return clip_means
        end = min(stop, series[self.column].shape[1])
        is_filled = (inside & (starts == start)).any(axis=1) & (inside & (stops == end)).any(axis=1)
        return np.where(is_filled, clip_means, super().windows(series, start, stop))


def clip_series(scores: ClipScores, values: Sequence[float | None], name: str = CLIP_SCORE) -> Series:
    """Return the series of the clips' frame ranges, and of one value per clip."""
    return {
        "clip_start": [float(start) for start, _ in scores],
        "clip_stop": [float(stop) for _, stop in scores],
        name: list(values),
    }


def select_clips(series: Series, name: str, start: int, stop: int) -> list[float | None]:
    """Return the values of a per-clip series for the clips within frames start <= i < stop."""
    clips = zip(series["clip_start"], series["clip_stop"], series[name], strict=True)
    return [value for first, last, value in clips if first is not None and last and start <= first and last <= stop]


def mean_over_clips(series: Series, start: int, stop: int) -> float | None:
    """Return the mean score of the clips within frames start <= i < stop, or None if there are none."""
    return mean_or_none(select_clips(series, CLIP_SCORE, start, stop))
