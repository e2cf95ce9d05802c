"""CLIP score: the similarity between a video's frames and its prompt.

Example: the score of a window is the mean over its frames.
    >>> ClipScore().window({"cosine": [0.25, 0.75, 0.5]}, 0, 2)
    50.0
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

import numpy as np
from numpy.typing import NDArray

from metrics.alignment.languages import UNREADABLE_REASON, is_unreadable
from metrics.api import Part, Score, has_several_texts, mean_or_none, metric
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, VideoInputs, to_json_list
from metrics.features.clip import ClipFeatures, ClipSettings
from metrics.per_frame import SeriesMean

ZERO_NORM_REASON = "cosine similarity is undefined because some feature vectors have zero length"
"""The reason reported when a cosine similarity is undefined."""

SWITCH_RESPONSE = "switch_response"
"""The entry of `parts` that holds the mean of `compute_switch_gains`."""


@metric(
    name="clip",
    title="CLIP",
    unit="100 × cosine",
    better="higher",
    version="1",
    definition="Mean cosine similarity between the CLIP embeddings of the prompt and of each frame, × 100.",
    reads="prompt",
)
@dataclass
class ClipScore(ClipSettings, SeriesMean, FeatureReader):
    """100 times the mean cosine similarity between the prompt and each frame. Negative values are not clamped.

    For a model trained with a sigmoid loss, such as SigLIP, `parts["probability"]` is the model's probability that the
    prompt matches a frame, averaged over frames.

    If the prompt changes, each frame is compared with the prompt that applies to it, and `parts["switch_response"]` is
    the mean gain of the switches. See `compute_switch_gains`.

    Series: `cosine`, one value per frame, from -1 to 1.

    Attributes:
        model: An open_clip model (OpenAI's weights need a name that ends in "-quickgelu"), or "hub:OWNER/NAME" for any
            image-text model in transformers format. A hub model uses its own weights, preprocessing, text length and
            logit scale.
        preprocess: "crop" resizes the short side and crops the center, "squash" ignores the aspect ratio, and "pad"
            keeps the whole frame. Empty selects the model's training preprocessing, which is "crop" for OpenAI's.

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

    def lacks_input(self, inputs: VideoInputs) -> bool:
        return not inputs.prompt.strip() or is_unreadable(inputs.prompt, "clip", vars(self))

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        if self.lacks_input(video.inputs):
            reason = (
                UNREADABLE_REASON if video.prompt.strip() else "the CLIP score needs a prompt, but the video has none"
            )
            return Score(None, {}, {"cosine": []}, reason)
        features = tables[self._feature()]
        parts = self._describe_model(features)
        cosine, switch_parts = _compute_cosines(features, video.prompt)
        parts |= switch_parts
        if "bias" in features:
            logits = features["scale"] * cosine + features["bias"]
            parts["probability"] = mean_or_none(to_json_list(1 / (1 + np.exp(-logits))))
        return self.scored(cosine, parts)

    def _describe_model(self, features: Arrays) -> dict[str, Part]:
        """Return the details of a score that name the model and its preprocessing."""
        feature = self._feature()
        parts: dict[str, Part] = {
            "model": feature.describe(),
            "activation": str(features["activation"][0]),
            "preprocess": feature.fitted(),
            "dtype": self.dtype,
            "prompt_truncated": bool(features["truncated"][0]),
        }
        if "max_tokens" in features:
            parts["max_tokens"] = int(features["max_tokens"][0])
        return parts


def _compute_cosines(features: Arrays, prompt: str) -> tuple[NDArray[Any], dict[str, Part]]:
    """Return each frame's cosine similarity to the prompt that applies to it, and the details on prompt switches."""
    image, text = l2_normalize(features["image"]), l2_normalize(features["text"])
    if not has_several_texts(prompt):
        return image @ text, {}
    active = prompt.active_text_index(len(image))
    cosine = (image * text[active]).sum(axis=-1)
    gains = compute_switch_gains(image @ text.T, active)
    return cosine, {"texts": len(text), SWITCH_RESPONSE: mean_or_none(to_json_list(gains))}


def compute_switch_gains[FloatT: np.floating[Any]](
    cosines: NDArray[FloatT], active: Sequence[int]
) -> NDArray[np.float64]:
    """Return how much the preference for the new prompt over the old one rises at each switch, in CLIP points.

    With S(i, j) as the mean similarity of segment i to prompt j, the gain of the switch from a to b is
    [S(b, b) - S(b, a)] - [S(a, b) - S(a, a)]. A frozen video gains 0, and each prompt's general level cancels out.

    Args:
        cosines: [frames, prompts] The similarity of each frame to each prompt.
        active: [frames] The index of the prompt that applies to each frame. Prompts without frames are skipped.

    Example:
        >>> compute_switch_gains(np.array([[0.5, 0.25], [0.25, 0.5]]), [0, 1]).tolist()
        [50.0]
    """
    indices = np.asarray(active)
    means = {prompt: cosines[indices == prompt].mean(axis=0, dtype=np.float64) for prompt in np.unique(indices)}
    gains = [means[new][new] - means[new][old] - (means[old][new] - means[old][old]) for old, new in pairwise(means)]
    return 100 * np.array(gains, dtype=np.float64)


def l2_normalize[FloatT: np.floating[Any]](features: NDArray[FloatT]) -> NDArray[FloatT]:
    """Scale vectors along the last axis to unit length. Zero vectors become NaN.

    Example:
        >>> l2_normalize(np.array([3.0, 4.0], np.float32)).tolist()
        [0.6000000238418579, 0.800000011920929]
    """
    length = np.linalg.norm(features, axis=-1, keepdims=True)
    length[length == 0] = np.nan
    with np.errstate(invalid="ignore"):
        scaled: NDArray[FloatT] = features / length
    return scaled
