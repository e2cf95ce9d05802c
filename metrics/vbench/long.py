"""VBench-Long's consistency metrics, which combine consistency within two-second clips and across clips.

This follows the official code with `--dev_flag` and without scene splitting. The remapping compresses the upper half of
the clip-to-clip range into 0.93..1, so the fused score is insensitive to drift. Use `clip_to_clip` in `parts` to see
drift.

Example: the clips of a 48-frame video at 10 fps.
    >>> clip_spans(48, 10.0)
    [(0, 20), (20, 40), (28, 48)]
"""

from abc import abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, ClassVar, Literal

import numpy as np
from numpy.typing import NDArray

from metrics.alignment.clip import ZERO_NORM_REASON
from metrics.api import AssumedFps, Part, Score, Series, mean_or_none, metric
from metrics.errors import SettingError
from metrics.features.base import Arrays, Feature, VideoFacts, VideoInputs, to_json_list
from metrics.features.clip import ClipFeatures, ClipSettings
from metrics.features.dreamsim import DreamSimFeatures
from metrics.features.networks import DinoFeatures
from metrics.features.wrapped import WrappedFeatureReader
from metrics.flow.raft import HASH_PREFIX
from metrics.vbench.clip_average import select_clips
from metrics.vbench.clip_features import FirstFrames, OriginalFirstFrames, PerClip, split_clips
from metrics.vbench.clips import ClipFormat, EncodingSettings, read_choice, read_encoding
from metrics.vbench.consistency import consistency, similarities
from metrics.vbench.dynamic_degree import CLIP_DYNAMIC, is_dynamic
from metrics.vbench.long_tables import BACKGROUND, SUBJECT

CLIP_SECONDS = 2
"""Length of a clip. Source: VBench-Long, `long_custom_input` mode."""

WEIGHT_IN_CLIP = WEIGHT_CLIP_TO_CLIP = 0.5
"""Weights of the in-clip and clip-to-clip scores.

Source: `configs/slow_fast_params.yaml`, read with `--dev_flag`.
"""


@dataclass
class _Reencoding(EncodingSettings):
    """The setting that both consistency metrics share.

    Attributes:
        reencode: Encode each clip, and then the video of their first frames, as the official code does.
    """

    reencode: bool = field(default=False, kw_only=True, metadata={"added": "0.6.0"})


class _LongConsistency(_Reencoding, WrappedFeatureReader):
    """Base class of the two VBench-Long consistency metrics, which differ in their features and remapping tables."""

    table: ClassVar[tuple[float, ...]]
    published_zero: bool

    @abstractmethod
    def _within(self) -> DinoFeatures | ClipFeatures:
        """Return the feature that is compared within clips."""

    @abstractmethod
    def _between(self) -> Feature:
        """Return the feature that is compared between clips."""

    def features(self) -> tuple[Feature, ...]:
        return tuple(dict.fromkeys((self._within(), self._between())))

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        if not self.reencode:
            return self.features()
        if isinstance(fps, AssumedFps):
            return ()
        clip_format = ClipFormat.for_video(CLIP_SECONDS, fps, read_encoding(self))
        return PerClip(self._within(), clip_format), FirstFrames(self._between(), clip_format)

    def lacks_input(self, inputs: VideoInputs) -> bool:
        return isinstance(inputs.fps, AssumedFps)

    def _split_features(
        self, tables: Mapping[Feature, Arrays], video: VideoFacts
    ) -> tuple[dict[tuple[int, int], NDArray[Any]], NDArray[Any]]:
        """Return the features of each clip by its frame range, and the features of the clips' first frames."""
        if self.reencode:
            per_clip, first_frames = (tables[feature] for feature in self.features_at(video.fps))
            return {span: arrays["image"] for span, arrays in split_clips(per_clip).items()}, first_frames["image"]
        within = tables[self._within()]["image"]
        clips = {(start, stop): within[start:stop] for start, stop in clip_spans(len(within), video.fps)}
        for feature in self.features_at(video.fps):
            if isinstance(feature, OriginalFirstFrames):
                return clips, tables[feature]["image"][: len(clips)]
        return clips, tables[self._between()]["image"][[start for start, _ in clips]]

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Return the score of the clips within frames start <= i < stop, or None if there are none.

        Clips are compared with the first clip of the video, so a window measures how much of the opening is preserved.
        A window that contains only the first clip has no value unless it is the whole video. Its in-clip score would be
        on a different scale from the fused scores of other windows, and a stable video would appear to drift.
        """
        inside = [
            i
            for i, (first, last) in enumerate(zip(series["clip_start"], series["clip_stop"], strict=True))
            if first is not None and last is not None and start <= first and last <= stop
        ]
        if inside == [0] and len(series["clip_start"]) > 1:
            return None
        within = mean_or_none([series["in_clip"][i] for i in inside])
        later = [i - 1 for i in inside if i > 0]
        between = consistency(
            np.array([series["clip_previous"][i] for i in later], dtype=np.float64),
            np.array([series["clip_first"][i] for i in later], dtype=np.float64),
        )
        return None if within is None else fuse_scores(within, between, self.table, self.published_zero)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        names = ("clip_start", "clip_stop", "in_clip", "clip_previous", "clip_first")
        empty: dict[str, list[float | None]] = {name: [] for name in names}
        if self.lacks_input(video.inputs):
            return Score(None, {}, empty, "the video states no frame rate, which is needed to cut two-second clips")
        if video.num_frames < 2:
            return Score(None, {}, empty, "consistency needs at least two frames")
        clips, between = self._split_features(tables, video)
        first_frames = similarities(between)
        series: dict[str, list[float | None]] = {
            "clip_start": [float(start) for start, _ in clips],
            "clip_stop": [float(stop) for _, stop in clips],
            "in_clip": [consistency(**similarities(features)) for features in clips.values()],
            "clip_previous": to_json_list(first_frames["previous"]),
            "clip_first": to_json_list(first_frames["first"]),
        }
        value = self.window(series, 0, video.num_frames)
        clip_to_clip = consistency(**first_frames)
        parts: dict[str, Part] = {
            "clips": len(clips),
            "in_clip": mean_or_none(series["in_clip"]),
            "clip_to_clip": clip_to_clip,
            "mapped": None if clip_to_clip is None else remap_score(clip_to_clip, self.table),
        }
        reason = "" if value is not None else ZERO_NORM_REASON
        return Score(value, parts, series, reason)


@metric(
    name="subject_consistency_long",
    title="Subject (long)",
    unit="cosine, fused",
    better="higher",
    version="2",
    definition="Subject consistency within two-second clips, combined with that across their first frames.",
    reads="fps",
)
@dataclass
class SubjectConsistencyLong(_LongConsistency):
    """VBench-Long's subject consistency: DINO within clips and DINOv2 between their first frames, equally weighted.

    As in the official code, a video with only one clip gets its in-clip score.

    Series, one entry per clip: `clip_start`, `clip_stop` (frames), `in_clip`; one entry per clip after the first:
    `clip_previous`, `clip_first` (cosines of first frames).

    Attributes:
        weights: as `metrics.vbench.consistency.SubjectConsistency`.
        long_weights: folder with `model.safetensors` of DINOv2 ViT-B/14, or a `.pth` file; unused with "dino".
            If empty, the weights that `fetch` downloads.
        between: The model that compares clips, "dinov2" or "dino". Both scores have weight 0.5 with either model.
            Without `--dev_flag`, the official code gives the clip-to-clip score weight 0, which equals `in_clip` in
            `parts`.
        published_zero: Reproduce an official bug that treats a clip-to-clip score of 0 (total collapse) as missing.
        device: a torch device.

    Source: VBench 45e79ec, `vbench2_beta_long/subject_consistency.py`, `utils.py:146-188,361-405`.
    """

    table = SUBJECT
    weights: str = ""
    long_weights: str = ""
    between: Literal["dinov2", "dino"] = "dinov2"
    published_zero: bool = False
    device: str = "cpu"

    def __post_init__(self) -> None:
        read_encoding(self)
        if self.between not in ("dinov2", "dino"):
            raise SettingError(f"`between` must be 'dinov2' or 'dino', not {self.between!r}")

    def _within(self) -> DinoFeatures:
        return DinoFeatures(self.weights, self.device)

    def _between(self) -> DinoFeatures:
        return DinoFeatures(self.long_weights, self.device, "long") if self.between == "dinov2" else self._within()


@metric(
    name="background_consistency_long",
    title="Background (long)",
    unit="cosine, fused",
    better="higher",
    version="2",
    definition="Background consistency within two-second clips, combined with that across their first frames.",
    reads="fps",
)
@dataclass
class BackgroundConsistencyLong(ClipSettings, _LongConsistency):
    """VBench-Long's background consistency, measured with CLIP within clips, and with CLIP or DreamSim between them.

    Series: as `SubjectConsistencyLong`.

    Attributes:
        published_zero: Reproduce an official bug that treats a clip-to-clip score of 0 (total collapse) as missing.
        between: The model that compares clips, "clip" or "dreamsim". With `--dev_flag`, the official code uses
            DreamSim, which sees only the first frame of each clip.
        long_weights: The path of `ensemble_lora/adapter_model.safetensors` in DreamSim's unpacked archive. If empty,
            the weights that `fetch dreamsim` downloads.
        dino_weights: DreamSim's DINO ViT-B/16, like `weights` of `metrics.vbench.consistency.SubjectConsistency`.

    Source: VBench 45e79ec, `vbench2_beta_long/background_consistency.py`.
    """

    table = BACKGROUND
    published_zero: bool = False
    between: Literal["clip", "dreamsim"] = field(default="clip", kw_only=True, metadata={"added": "0.22.0"})
    long_weights: str = field(default="", kw_only=True, metadata={"added": "0.22.0"})
    dino_weights: str = field(default="", kw_only=True, metadata={"added": "0.22.0"})
    # The settings are validated on first use, because a `__post_init__` would hide that of a subclass's mixin.

    def resolved(self) -> Mapping[str, str]:
        resolve_mixin = getattr(super(), "resolved", None)  # A subclass's mixin may come after this class.
        settings = dict(resolve_mixin()) if resolve_mixin else {}
        if self.between == "dreamsim" and (digest := self._dreamsim().hash_custom_weights()):
            settings["long_weights"] = f"{HASH_PREFIX}{digest[:16]}"
        return settings

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        if self.reencode or self.between != "dreamsim":
            return super().features_at(fps)
        return self._within(), OriginalFirstFrames(self._between(), ClipFormat.for_video(CLIP_SECONDS, fps))

    def _within(self) -> ClipFeatures:
        return self.clip_feature("vbench")

    def _between(self) -> Feature:
        model = read_choice(self, "between", ("clip", "dreamsim"))
        return self._dreamsim() if model == "dreamsim" else self._within()

    def _dreamsim(self) -> DreamSimFeatures:
        return DreamSimFeatures(self.long_weights, self.dino_weights, self.device)


def clip_spans(num_frames: int, fps: float) -> list[tuple[int, int]]:
    """Return the (start, stop) frame range of every two-second clip.

    The frame rate is rounded down to an integer. If frames are left over, the last clip ends at the last frame and
    overlaps the previous clip. A video that is shorter than one clip, or slower than 1 fps, is a single clip.

    Source: VBench 45e79ec, `vbench2_beta_long/utils.py:146-188`.
    """
    length = CLIP_SECONDS * int(fps)
    if length < 1 or num_frames <= length:
        return [(0, num_frames)]
    spans = [(start, start + length) for start in range(0, num_frames - length + 1, length)]
    return spans if spans[-1][1] == num_frames else [*spans, (num_frames - length, num_frames)]


def count_dynamic_clips(series: Series, num_frames: int, fps: float) -> tuple[int, int]:
    """Return the number of dynamic two-second clips and the total number of clips; (0, 0) without valid flow.

    A score with `clip_seconds` stores the decision for each clip. Otherwise the samples of the whole video are reused,
    so a clip that starts between two sampled frames is judged by the pairs that it contains.

    Args:
        series: the series of `metrics.vbench.dynamic_degree.DynamicDegree`.

    Example: one of two clips of 20 frames moves.
        >>> series = {"top5": [9.0] * 20 + [1.0] * 19, "frame": list(range(39)), "step": [1], "threshold": [6.0]}
        >>> count_dynamic_clips(series, 40, 10.0)
        (1, 2)
    """
    if CLIP_DYNAMIC in series:
        decisions = select_clips(series, CLIP_DYNAMIC, 0, num_frames)
        return decisions.count(1), len(decisions)
    limit, step = (series[name][0] if series[name] else None for name in ("threshold", "step"))
    tops = [top for top in series["top5"] if top is not None]
    if limit is None or not step or not tops or len(tops) < len(series["top5"]):
        return 0, 0
    stride = int(step)
    spans = clip_spans(num_frames, fps)
    clip_magnitudes = (tops[-(-start // stride) : (stop - 1) // stride] for start, stop in spans)
    counts = (-(-(stop - start) // stride) for start, stop in spans)
    return sum(
        is_dynamic(magnitudes, count, limit) for magnitudes, count in zip(clip_magnitudes, counts, strict=True)
    ), len(spans)


def remap_score(score: float, table: tuple[float, ...]) -> float:
    """Map a clip-to-clip score to the in-clip scale by linear interpolation in a table, clamped at both ends.

    Example:
        >>> round(remap_score(0.5, SUBJECT), 3)
        0.933
    """
    return float(np.interp(score, np.linspace(0, 1, len(table)), table))


def fuse_scores(within: float, between: float | None, table: tuple[float, ...], published_zero: bool = False) -> float:
    """Return 0.5 * within + 0.5 * remap_score(between); `within` alone for a single clip, whose `between` is None.

    Example:
        >>> round(fuse_scores(0.9, 0.5, SUBJECT), 3), fuse_scores(0.9, None, SUBJECT)
        (0.916, 0.9)
    """
    if between is None:
        return within
    mapped = remap_score(between, table)
    if published_zero and mapped == 0:
        return within
    return WEIGHT_IN_CLIP * within + WEIGHT_CLIP_TO_CLIP * mapped
