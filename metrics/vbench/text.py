"""VBench's text alignment metrics: overall consistency (ViCLIP) and appearance style (CLIP).

Example: overall consistency is only defined for the whole video.
    >>> series = {"cosine": [0.25], "frames": [16.0]}
    >>> OverallConsistency().window(series, 0, 16), OverallConsistency().window(series, 0, 8)
    (0.25, None)
"""

from collections.abc import Mapping
from dataclasses import dataclass

from metrics.alignment.clip import ZERO_NORM_REASON, l2_normalize
from metrics.alignment.languages import UNREADABLE_REASON, is_mostly_non_latin
from metrics.api import Part, Score, Series, StyledPrompt, has_several_texts, metric
from metrics.features.base import Arrays, Feature, VideoFacts, VideoInputs, to_json_list
from metrics.features.clip import ClipSettings
from metrics.features.networks import ViClipFeatures
from metrics.vbench.clip_average import CLIP_SCORE, ClipwiseMean, mean_over_clips
from metrics.vbench.fixed_width import ResizingReader


@metric(
    name="overall_consistency",
    title="Overall",
    unit="cosine",
    better="higher",
    version="1",
    definition="Cosine similarity between the ViCLIP embeddings of the prompt and of eight sampled frames.",
)
@dataclass
class OverallConsistency(ResizingReader):
    """VBench's overall consistency, -1..1. VBench's temporal style is the same score on different prompts.

    Series, one value each: `cosine`, and `frames` (the length of the video).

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
        """Return the score if the window covers the whole video or whole clips, and None otherwise."""
        if CLIP_SCORE in series:
            return mean_over_clips(series, start, stop)
        covers_video = bool(series["frames"]) and start <= 0 and stop >= (series["frames"][0] or 0)
        return series["cosine"][0] if covers_video else None

    def lacks_input(self, inputs: VideoInputs) -> bool:
        prompt = inputs.prompt
        return not prompt.strip() or has_several_texts(prompt) or is_mostly_non_latin(prompt)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        if not self.lacks_input(video.inputs):
            return super().read(tables, video)
        empty: Series = {"cosine": [], "frames": []}
        if has_several_texts(video.prompt):
            return Score(None, {}, empty, "the prompt changes during the video, and ViCLIP needs a single prompt")
        if video.prompt.strip():
            return Score(None, {}, empty, UNREADABLE_REASON)
        return Score(None, {}, empty, "ViCLIP needs a prompt, and the video has none")

    def _read_video(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        arrays = tables[ViClipFeatures(self.weights, self.device)]
        parts: dict[str, Part] = {"prompt_truncated": bool(arrays["truncated"][0])}
        cosine = to_json_list((l2_normalize(arrays["video"]) @ l2_normalize(arrays["text"])).reshape(1))
        series: Series = {"cosine": cosine, "frames": [float(video.num_frames)]}
        return Score(cosine[0], parts, series, "" if cosine[0] is not None else ZERO_NORM_REASON)


@metric(
    name="appearance_style",
    title="Style",
    unit="cosine",
    better="higher",
    version="1",
    definition="Mean CLIP cosine similarity between the frames and the prompt's style phrase.",
)
@dataclass
class AppearanceStyle(ClipSettings, ClipwiseMean):
    """VBench's appearance style: the CLIP similarity of the frames to the prompt's style phrase, -1..1.

    Series: `score`, one value per frame: the cosine times the logit scale (100 for OpenAI's CLIP), divided by 100.

    Source: VBench 45e79ec, `vbench/appearance_style.py:42-74`.
    """

    column = "score"
    undefined = ZERO_NORM_REASON

    def features(self) -> tuple[Feature, ...]:
        return (self.clip_feature(),)

    def resolved(self) -> Mapping[str, str]:
        return self.clip_feature().text_settings()

    def lacks_input(self, inputs: VideoInputs) -> bool:
        return not isinstance(inputs.prompt, StyledPrompt)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        if self.lacks_input(video.inputs):
            reason = 'the prompt has no style: add a `style` field to the prompt list, such as "Van Gogh style"'
            return Score(None, {}, {"score": []}, reason)
        return super().read(tables, video)

    def _read_video(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        assert isinstance(video.prompt, StyledPrompt)
        arrays = tables[self.clip_feature()]
        scores = arrays["scale"] * (l2_normalize(arrays["image"]) @ l2_normalize(arrays["style"])) / 100
        return self.scored(scores, {"style": video.prompt.style})
