"""Subject drift: how far a video moves away from the subject and the scene of its opening.

Example: a video whose subject is replaced after four seconds.
    >>> series = {"frame": list(range(0, 80, 4)), "distance": [0.1] * 8 + [0.9] * 12, "fps": [8.0]}
    >>> SubjectDrift().window(series, 0, 80), SubjectDrift().window(series, 0, 32)
    (0.9, 0.1)
"""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.api import Prefix, Score, Series, metric, onset_parts
from metrics.decoding import DEFAULT_FPS
from metrics.errors import SettingError
from metrics.features.base import Arrays, Feature, VideoFacts, to_json_list
from metrics.per_frame import Columns, window_each_video
from metrics.stability.calibration import load_calibration
from metrics.stability.features.embeddings import EmbeddingReader, Embeddings
from metrics.stability.features.image_statistics import ImageStatistics
from metrics.stability.features.sampling import Curve, fill_missing_fps, share_samples, window_values
from metrics.stability.severity import measure_lasting_level
from metrics.stability.subject_distance import measure_subject_distance
from metrics.stability.variants import DINOV2, variant_of

LASTING_SECONDS = 8
"""A distance counts only if it lasts this long, because a subject may be hidden for a few seconds."""

FINAL_SECONDS = 4
"""If a distance lasts until the video ends, it needs to last only this long."""

DISTANCE_DECIMALS = 4
MIN_SECONDS = 6
TOO_SHORT = f"subject drift compares a video with its opening, which needs at least {MIN_SECONDS} s"


@metric(
    name="subject_drift",
    title="Subject drift",
    unit="0 to 1",
    better="lower",
    version="1",
    definition="How far the video moves away from the subject and scene of its opening, as a cosine distance.",
    reads="fps, switches",
)
@dataclass
class SubjectDrift(EmbeddingReader):
    """The largest distance from the opening that persists for eight seconds, or for four at the end of a video.

    The distance of two frames is the cosine distance between their class tokens of DINOv2.

    With the same settings as `degradation`, the two metrics share one pass through the network.

    `parts` contains `onset_frame` and `onset_seconds`: the first time at which the subject counts as changed, or None.
    The seconds are also None if the frame rate is unknown.

    Series, two samples per second: `frame` (the frame index of each sample) and `distance`. `fps` has a single value.

    Attributes:
        model: "hub:facebook/dinov2-small", or a folder that contains this checkpoint.
        device: The device for DINOv2. On "cpu", it needs no PyTorch.
    """

    model: str = DINOV2
    device: str = "cpu"

    def __post_init__(self) -> None:
        if variant_of(self.model) != DINOV2:
            raise SettingError(f"subject_drift cannot use {self.model!r}. Use {DINOV2}, or a folder with its files.")

    def features(self) -> tuple[Feature, ...]:
        return self.features_at(DEFAULT_FPS)

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        return ImageStatistics(fps), Embeddings(self.model, self.device, fps)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        statistics, embeddings = (tables[feature] for feature in self.features_at(video.fps))
        return score_subject_drift(statistics, embeddings, load_calibration().changed_subject_distance, video)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        if stop <= start or not series.get("distance"):
            return None
        return float(_measure_lasting_distance(series, start, stop).max())

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        if stop <= start or not share_samples(series):
            return window_each_video(self, series, start, stop)
        distances = window_values(series["frame"][0], series["distance"], start, stop)
        fps = fill_missing_fps(series["fps"][0, 0])
        levels = measure_lasting_level(distances, fps, LASTING_SECONDS, FINAL_SECONDS)  # [videos, samples]
        return np.asarray(levels.max(axis=1))

    def score_prefix(self, prefix: Prefix) -> Score:
        if prefix.num_frames < MIN_SECONDS * prefix.fps:
            return Score(None, reason=TOO_SHORT)
        onset = find_subject_onset(prefix.series, prefix.num_frames, load_calibration().changed_subject_distance)
        return Score(prefix.value, onset_parts(onset, prefix.fps), prefix.series)


def score_subject_drift(statistics: Arrays, embeddings: Arrays, threshold: float, video: VideoFacts) -> Score:
    """Return the score of a video, given its features and the distance at which the subject counts as changed."""
    if video.num_frames < MIN_SECONDS * video.fps:
        return Score(None, reason=TOO_SHORT)
    distance = measure_subject_distance(statistics, embeddings, video).round(DISTANCE_DECIMALS)
    series = {"frame": statistics["frame"].tolist(), "distance": to_json_list(distance), "fps": [float(video.fps)]}
    onset = find_subject_onset(series, video.num_frames, threshold)
    drift = float(_measure_lasting_distance(series, 0, video.num_frames).max())
    return Score(drift, onset_parts(onset, video.fps), series)


def find_subject_onset(series: Series, stop: int, threshold: float) -> int | None:
    """Return the first frame before `stop` from which a distance of at least `threshold` persists.

    Return None if there is no such frame.
    """
    changed_samples = np.flatnonzero(_measure_lasting_distance(series, 0, stop) >= threshold)
    if len(changed_samples) == 0:
        return None
    frames = np.array(series["frame"], int)
    return int(frames[changed_samples[0]])


def _measure_lasting_distance(series: Series, start: int, stop: int) -> Curve:
    """Return, for each sample in frames start <= i < stop, the distance that lasts for the next `LASTING_SECONDS`.

    This is the minimum distance over that time, apart from one low outlier. A peak of 0.9 for 3 s, amid distances of
    0.1, therefore gives 0.1. See `measure_lasting_level` for the samples near `stop`.
    """
    distances = window_values(np.array(series["frame"], float), np.array(series["distance"], float), start, stop)
    fps = fill_missing_fps(series["fps"][0])
    return measure_lasting_level(distances, fps, LASTING_SECONDS, FINAL_SECONDS)
