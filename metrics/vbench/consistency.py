"""Subject and background consistency: how alike the frames of a video are to each other, by learned features.

VBench's two consistencies are one formula on two features: DINO sees what the subject is, CLIP what the scene is. Both
reward standstill, so read them beside the dynamic degree.

Example: three frames whose features turn by 60 degrees each time.
    >>> turned = np.array([[1.0, 0.0], [0.5, 3**0.5 / 2], [-0.5, 3**0.5 / 2]])
    >>> similarities(turned)["previous"].round(3).tolist(), similarities(turned)["first"].round(3).tolist()
    ([0.5, 0.5], [0.5, -0.5])
    >>> round(consistency(**similarities(turned)), 6)
    0.375
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from metrics.alignment.clip import ZERO_NORM_REASON, l2_normalize
from metrics.api import Part, Score, metric, row_means
from metrics.appearance.directional_change import directional_change
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.features.clip import ClipFeatures, ClipSettings
from metrics.features.networks import DinoFeatures
from metrics.per_frame import Columns, WindowedMetric

__all__ = ["DIGITS", "LAGS", "BackgroundConsistency", "SubjectConsistency", "consistency", "lag_curve", "similarities"]

LAGS = (1, 2, 4, 8, 16, 32, 64, 128)
"""Distances in frames at which the lag curve is read."""

DIGITS = 5
"""Digits after the point in the series for the list of breaks: more would only make records larger."""


class _Consistency(WindowedMetric, FeatureReader):
    """Base of both consistencies, which differ in the feature they read."""

    @abstractmethod
    def _feature(self) -> DinoFeatures | ClipFeatures:
        """Returns the feature whose frames are compared."""

    def features(self) -> tuple[Feature, ...]:
        return (self._feature(),)

    def windows(self, series: Columns, start: int, stop: int) -> NDArray[np.float64]:
        """Returns the consistency of the pairs inside of the window.

        Frames are compared with the first one of the video, not of the window: for a growing prefix that is VBench's
        value of the shortened video, for other windows it says how much of the beginning is left.
        """
        previous, first = (series[name][:, start : max(stop - 1, start)] for name in ("previous", "first"))
        return row_means(np.maximum(previous, 0) + np.maximum(first, 0)) / 2

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        features = tables[self._feature()]["image"]
        if len(features) < 2:
            return Score(None, {}, {"previous": [], "first": []}, "consistency compares frames and needs two of them")
        found = similarities(features)
        series = {name: to_json_list(values) for name, values in found.items()}
        value = self.window(series, 0, video.num_frames)
        parts: dict[str, Part] = {f"lag_{lag}": cosine for lag, cosine in lag_curve(features).items()}
        parts |= _collapse_parts(found["first"])
        if value is None:
            return Score(None, parts, series, ZERO_NORM_REASON)
        return Score(value, parts, series)


@metric(
    name="subject_consistency",
    title="Subject",
    unit="cosine",
    better="higher",
    version="1",
    definition="How alike the frames are to the first one and to the one before, by DINO: what the subject is.",
    reads="",
)
@dataclass
class SubjectConsistency(_Consistency):
    """VBench's subject consistency: mean of the cosines of DINO features to the frame before and to the first frame.

    `parts`: `lag_N`, the mean cosine of frames N apart, and `collapse`, the largest rise of the cosine to the first
    frame above its lowest value so far, with its frame (sink collapse seen by DINO).

    Series (index i is frame i + 1): `previous` and `first`, cosines -1..1, which the value clamps at 0; and, for the
    list of breaks alone, `directional_change` (see `metrics.appearance.directional_change`).

    Attributes:
        weights: folder with `model.safetensors` of DINO ViT-B/16, or a `.pth` file.
        device: a torch device.

    Source: VBench 45e79ec, `vbench/subject_consistency.py:54-68`.
    """

    weights: str = ""
    device: str = "cpu"

    def _feature(self) -> DinoFeatures:
        return DinoFeatures(self.weights, self.device)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        score, features = super().read(tables, video), tables[self._feature()]["image"]
        if len(features) < 2:
            return score
        lengths = np.linalg.norm(features, axis=1, keepdims=True)
        gone = directional_change(features / np.maximum(lengths, np.finfo(np.float32).tiny))
        return replace(score, series={**score.series, "one_way": to_json_list(gone[1:].round(DIGITS))})


@metric(
    name="background_consistency",
    title="Background",
    unit="cosine",
    better="higher",
    version="1",
    definition="How alike the frames are to the first one and to the one before, by CLIP: what the scene is.",
    reads="",
)
@dataclass
class BackgroundConsistency(ClipSettings, _Consistency):
    """VBench's background consistency: as `SubjectConsistency`, on CLIP ViT-B/32 image features.

    Frames are scaled without antialiasing and neither rounded nor clamped, as VBench has it: these are not the features
    of the CLIP score.

    Series and `parts`: as `SubjectConsistency`.

    Source: VBench 45e79ec, `vbench/background_consistency.py:27-64`.
    """

    def _feature(self) -> ClipFeatures:
        return self.clip_feature("vbench")


def similarities(features: NDArray[np.floating]) -> dict[str, NDArray[np.float64]]:
    """Returns the cosines of every frame but the first to the frame before ("previous") and to the first ("first").

    NaN where a feature [T, D] has no length.
    """
    directions = l2_normalize(features.astype(np.float64))
    return {"previous": (directions[1:] * directions[:-1]).sum(axis=1), "first": directions[1:] @ directions[0]}


def consistency(previous: NDArray[np.float64], first: NDArray[np.float64]) -> float | None:
    """Returns the mean over frames of (max(0, previous) + max(0, first)) / 2, None without frames or with a NaN.

    Example:
        >>> consistency(np.array([1.0, 0.5]), np.array([1.0, -0.5]))
        0.625
    """
    if not len(previous) or np.isnan(previous).any() or np.isnan(first).any():
        return None
    return float((np.maximum(previous, 0) + np.maximum(first, 0)).mean() / 2)


def lag_curve(features: NDArray[np.floating], lags: Sequence[int] = LAGS) -> dict[int, float | None]:
    """Returns the mean cosine of frames `lag` apart, by lag; None where the video is too short or a cosine undefined.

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
    """Returns by how much the cosine to the first frame rises above its lowest value so far, and at which frame."""
    rises = first - np.minimum.accumulate(first)
    if not np.isfinite(rises).all():
        return {"collapse": None, "collapse_frame": None}
    return {"collapse": float(rises.max()), "collapse_frame": int(rises.argmax()) + 1}
