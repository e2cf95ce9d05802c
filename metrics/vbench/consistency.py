"""Subject and background consistency: the similarity of a video's frames in a learned feature space.

Both metrics apply the same formula, to DINO features for the subject and to CLIP features for the background. Both
reward static videos, so interpret them together with the dynamic degree.

Example: three frames whose features turn by 60 degrees each time.
    >>> turned = np.array([[1.0, 0.0], [0.5, 3**0.5 / 2], [-0.5, 3**0.5 / 2]])
    >>> similarities(turned)["previous"].round(3).tolist(), similarities(turned)["first"].round(3).tolist()
    ([0.5, 0.5], [0.5, -0.5])
    >>> round(consistency(**similarities(turned)), 6)
    0.375
"""

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from metrics.alignment.clip import ZERO_NORM_REASON, l2_normalize
from metrics.api import Part, Score, Series, metric, row_means
from metrics.appearance.directional_change import directional_change
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.features.clip import ClipFeatures, ClipSettings
from metrics.features.networks import DinoFeatures
from metrics.per_frame import Columns, WindowedMetric

LAGS = (1, 2, 4, 8, 16, 32, 64, 128)
"""Frame distances at which the lag curve is evaluated."""

DIGITS = 5
"""Decimal places kept in the series that break detection uses. More would only make the records larger."""


class _Consistency(WindowedMetric, FeatureReader):
    """Base class of the two consistency metrics, which differ only in their features."""

    @abstractmethod
    def _feature(self) -> DinoFeatures | ClipFeatures:
        """Return the feature whose frames are compared."""

    def features(self) -> tuple[Feature, ...]:
        return (self._feature(),)

    def get_pair_distance(self, series: Series) -> int:
        """Return 1, because consecutive frames are compared."""
        return 1

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        """Return the consistency of the frame pairs in the window.

        The reference is always the first frame of the video, not of the window. For a prefix, the result equals
        VBench's score of the truncated video. For a later window, it measures how much of the opening is preserved.
        """
        previous, first = (series[name][:, start : max(stop - 1, start)] for name in ("previous", "first"))
        return row_means(np.maximum(previous, 0) + np.maximum(first, 0)) / 2

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        features = tables[self._feature()]["image"]
        if len(features) < 2:
            return Score(None, {}, {"previous": [], "first": []}, "consistency needs at least two frames")
        cosines = similarities(features)
        series = {name: to_json_list(values) for name, values in cosines.items()}
        value = self.window(series, 0, video.num_frames)
        parts: dict[str, Part] = {f"lag_{lag}": cosine for lag, cosine in lag_curve(features).items()}
        parts |= _collapse_parts(cosines["first"])
        if value is None:
            return Score(None, parts, series, ZERO_NORM_REASON)
        return Score(value, parts, series)


@metric(
    name="subject_consistency",
    title="Subject",
    unit="cosine",
    better="higher",
    version="1",
    definition="Mean DINO feature similarity of each frame to the first frame and to the previous frame.",
    reads="",
)
@dataclass
class SubjectConsistency(_Consistency):
    """VBench's subject consistency: the mean DINO cosine similarity to the previous frame and to the first frame.

    Parts:
        lag_N: The mean similarity of frames that are N apart.
        collapse, collapse_frame: The largest rebound of the similarity to the first frame from its running minimum, and
            the frame where it occurs. This indicates attention sink collapse.

    Series (index i is frame i + 1):
        previous, first: Cosine similarities in -1..1. The score clamps them at 0.
        one_way: Only used to detect breaks; see `metrics.appearance.directional_change`.

    Attributes:
        weights: folder with `model.safetensors` of DINO ViT-B/16, or a `.pth` file. If empty, the weights that `fetch`
            downloads.
        device: a torch device.

    Source: VBench 45e79ec, `vbench/subject_consistency.py:54-68`.
    """

    weights: str = ""
    device: str = "cpu"

    def _feature(self) -> DinoFeatures:
        return DinoFeatures(self.weights, self.device)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        score = super().read(tables, video)
        features = tables[self._feature()]["image"]
        if len(features) < 2:
            return score
        norms = np.linalg.norm(features, axis=1, keepdims=True)
        change = directional_change(features / np.maximum(norms, np.finfo(np.float32).tiny))
        return replace(score, series={**score.series, "one_way": to_json_list(change[1:].round(DIGITS))})


@metric(
    name="background_consistency",
    title="Background",
    unit="cosine",
    better="higher",
    version="1",
    definition="Mean CLIP feature similarity of each frame to the first frame and to the previous frame.",
    reads="",
)
@dataclass
class BackgroundConsistency(ClipSettings, _Consistency):
    """VBench's background consistency: as `SubjectConsistency`, on CLIP ViT-B/32 image features.

    As in VBench, frames are resized without antialiasing, rounding or clamping. The features therefore differ from
    those of the CLIP score.

    Series and `parts`: as `SubjectConsistency`.

    Source: VBench 45e79ec, `vbench/background_consistency.py:27-64`.
    """

    def _feature(self) -> ClipFeatures:
        return self.clip_feature("vbench")


def similarities(features: NDArray[np.floating]) -> dict[str, NDArray[np.float64]]:
    """Return each later frame's cosine similarity to the previous frame ("previous") and the first frame ("first").

    `features` has shape [T, D]. A feature with zero norm gives NaN.
    """
    directions = l2_normalize(features.astype(np.float64))
    return {"previous": (directions[1:] * directions[:-1]).sum(axis=1), "first": directions[1:] @ directions[0]}


def consistency(previous: NDArray[np.float64], first: NDArray[np.float64]) -> float | None:
    """Return the mean over frames of (max(0, previous) + max(0, first)) / 2.

    Return None if there are no frames or a value is NaN.

    Example:
        >>> consistency(np.array([1.0, 0.5]), np.array([1.0, -0.5]))
        0.625
    """
    if not len(previous) or np.isnan(previous).any() or np.isnan(first).any():
        return None
    return float((np.maximum(previous, 0) + np.maximum(first, 0)).mean() / 2)


def lag_curve(features: NDArray[np.floating], lags: Sequence[int] = LAGS) -> dict[int, float | None]:
    """Return the mean cosine similarity of frames `lag` apart, by lag.

    It is None if the video is too short or a similarity is undefined.

    Example:
        >>> curve = lag_curve(np.array([[1.0, 0.0], [0.0, 1.0], [1.0, 0.0]]))
        >>> curve[1], curve[2], curve[4]
        (0.0, 1.0, None)
    """
    directions = l2_normalize(features.astype(np.float64))
    curve: dict[int, float | None] = {}
    for lag in lags:
        pairs = (directions[lag:] * directions[:-lag]).sum(axis=1)
        curve[lag] = float(pairs.mean()) if len(pairs) and np.isfinite(pairs).all() else None
    return curve


def _collapse_parts(first: NDArray[np.float64]) -> dict[str, Part]:
    """Return the largest rebound of the similarity to the first frame from its running minimum, and its frame."""
    rises = first - np.minimum.accumulate(first)
    if not np.isfinite(rises).all():
        return {"collapse": None, "collapse_frame": None}
    return {"collapse": float(rises.max()), "collapse_frame": int(rises.argmax()) + 1}
