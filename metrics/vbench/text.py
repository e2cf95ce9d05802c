"""How well a video fits a text: its whole to the prompt by ViCLIP, its look to the name of a style by CLIP.

Example: what ViCLIP says holds for the whole video alone.
    >>> series = {"cosine": [0.25], "frames": [16.0]}
    >>> OverallConsistency().window(series, 0, 16), OverallConsistency().window(series, 0, 8)
    (0.25, None)
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from metrics.alignment.clip import ZERO_NORM_REASON, l2_normalize
from metrics.api import Part, PromptSchedule, Score, Series, StyledPrompt, metric
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.features.clip import ClipSettings
from metrics.features.networks import ViClipFeatures
from metrics.per_frame import SeriesMean

__all__ = ["AppearanceStyle", "OverallConsistency"]


@metric(
    name="overall_consistency",
    title="Overall",
    unit="cosine",
    better="higher",
    version="1",
    definition="How well the video as a whole fits the prompt: cosine of ViCLIP's features of eight frames and text.",
)
@dataclass
class OverallConsistency(FeatureReader):
    """VBench's overall consistency, -1..1; its temporal style is the same number for prompts that end in an effect.

    Series: `cosine` and `frames`, the length of the video; one value each.

    Attributes:
        weights: the checkpoint file `ViClip-InternVid-10M-FLT.pth`.
        device: a torch device.

    Source: VBench 45e79ec, `vbench/overall_consistency.py:43-62`, `vbench/temporal_style.py`.
    """

    weights: str = ""
    device: str = "cpu"

    def features(self) -> tuple[Feature, ...]:
        return (ViClipFeatures(self.weights, self.device),)

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Returns the value if the window is the whole video; a part of it was never looked at by itself."""
        whole = bool(series["frames"]) and start <= 0 and stop >= (series["frames"][0] or 0)
        return series["cosine"][0] if whole else None

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        found = tables[ViClipFeatures(self.weights, self.device)]
        parts: dict[str, Part] = {"prompt_truncated": bool(found["truncated"][0])}
        nothing: Series = {"cosine": [], "frames": []}
        if not video.prompt.strip():
            return Score(None, parts, nothing, "ViCLIP compares the video with a prompt, and there is none")
        if isinstance(video.prompt, PromptSchedule):
            return Score(None, parts, nothing, "the prompt changes on the way, and ViCLIP compares the whole with one")
        cosine = to_json_list((l2_normalize(found["video"]) @ l2_normalize(found["text"])).reshape(1))
        series: Series = {"cosine": cosine, "frames": [float(video.num_frames)]}
        return Score(cosine[0], parts, series, "" if cosine[0] is not None else ZERO_NORM_REASON)


@metric(
    name="appearance_style",
    title="Style",
    unit="cosine",
    better="higher",
    version="1",
    definition="How well the frames show the style that the prompt names: cosine of CLIP's features, mean over frames.",
)
@dataclass
class AppearanceStyle(ClipSettings, SeriesMean, FeatureReader):
    """VBench's appearance style: the CLIP score of the phrase that names the style, alone, -1..1.

    Series: `score`, one value per frame: the cosine times the model's own factor, which is 100 as released, over 100.

    Source: VBench 45e79ec, `vbench/appearance_style.py:42-74`.
    """

    column = "score"
    undefined = ZERO_NORM_REASON

    def features(self) -> tuple[Feature, ...]:
        return (self.clip_feature(),)

    def resolved(self) -> Mapping[str, str]:
        return self.clip_feature().text_settings()

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        found = tables[self.clip_feature()]
        if not isinstance(video.prompt, StyledPrompt):
            return Score(
                None,
                {},
                {"score": []},
                'no style is named: write `style` beside the prompt in its list, such as "Van Gogh style"',
            )
        scores = found["scale"] * (l2_normalize(found["image"]) @ l2_normalize(found["style"])) / 100
        return self.scored(scores, {"style": video.prompt.style})
