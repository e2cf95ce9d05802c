"""CLIP score: how well the frames show what the prompt says.

Example: a window is the mean of its frames.
    >>> ClipScore().window({"cosine": [0.25, 0.75, 0.5]}, 0, 2)
    50.0
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, TypeVar

import numpy as np
from numpy.typing import NDArray

from metrics.api import Part, PromptSchedule, Score, mean_or_none, metric
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, listed
from metrics.features.clip import ClipFeatures, ClipSettings
from metrics.per_frame import SeriesMean

__all__ = ["ZERO_NORM_REASON", "ClipScore", "FloatT", "l2_normalize"]

FloatT = TypeVar("Float", bound=np.floating[Any])

ZERO_NORM_REASON = "some features have length zero, and with it no direction to compare"
"""Reason of an undefined cosine."""


@metric(
    name="clip",
    title="CLIP",
    unit="100 × cosine",
    better="higher",
    version="1",
    definition="How well the frames fit the prompt: cosine of CLIP's features of text and frame, mean × 100.",
    reads="prompt",
)
@dataclass
class ClipScore(ClipSettings, SeriesMean, FeatureReader):
    """100 times the mean cosine between prompt and frames; not clamped at zero.

    Of a model that was trained with a sigmoid, as SigLIP was, `parts` holds its own reading, too: `probability`, the
    mean over frames of the probability that text and frame belong together.

    Series: `cosine`, one value per frame, -1..1.

    Attributes:
        model: a model of open_clip, whose OpenAI weights need a "-quickgelu" name; or "hub:OWNER/NAME", any image-text
            model in transformers' format, with its own weights, preprocessing, text length and scale.
        preprocess: "crop" scales the short side and crops the middle, "squash" ignores the aspect, "pad" keeps all;
            empty for what the model was trained with, which is a crop for OpenAI's.

    Source: StreamingT2V (arXiv:2403.14773 v2), section 5; model and preprocessing as openai/CLIP `clip/clip.py:79-86`.
    """

    preprocess: str = ""
    column = "cosine"
    undefined = ZERO_NORM_REASON

    def __post_init__(self) -> None:
        self._feature()  # raises SettingError for an unknown setting

    def features(self) -> tuple[Feature, ...]:
        return (self._feature(),)

    def _feature(self) -> ClipFeatures:
        return self.clip_feature(self.preprocess)

    def resolved(self) -> Mapping[str, str]:
        return {"preprocess": self._feature().fitted(), **self._feature().text_settings()}

    def scaled(self, mean: NDArray[np.float64]) -> NDArray[np.float64]:
        return 100 * mean

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        feature = self._feature()
        features = tables[feature]
        parts: dict[str, Part] = {
            "model": feature.describe(),
            "activation": str(features["activation"][0]),
            "preprocess": feature.fitted(),
            "dtype": self.dtype,
            "prompt_truncated": bool(features["truncated"][0]),
        }
        if "max_tokens" in features:
            parts["max_tokens"] = int(features["max_tokens"][0])
        if not video.prompt.strip():
            return Score(None, parts, {"cosine": []}, "the CLIP score compares frames with a prompt, and there is none")
        image, text = l2_normalize(features["image"]), l2_normalize(features["text"])
        if isinstance(video.prompt, PromptSchedule):  # each frame is compared with its own text
            parts["texts"] = len(text)
            cosine = (image * text[video.prompt.active_text_index(len(image))]).sum(axis=-1)
        else:
            cosine = image @ text
        if "bias" in features:
            logits = features["scale"] * cosine + features["bias"]
            parts["probability"] = mean_or_none(listed(1 / (1 + np.exp(-logits))))
        return self.scored(cosine, parts)


def l2_normalize(features: NDArray[FloatT]) -> NDArray[FloatT]:
    """Returns the features scaled to length one, along the last axis; NaN where they have no length.

    Example:
        >>> unit(np.array([3.0, 4.0], np.float32)).tolist()
        [0.6000000238418579, 0.800000011920929]
    """
    length = np.linalg.norm(features, axis=-1, keepdims=True)
    length[length == 0] = np.nan
    with np.errstate(invalid="ignore"):
        scaled: NDArray[FloatT] = features / length
    return scaled
