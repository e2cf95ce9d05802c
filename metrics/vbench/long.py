"""VBench-Long's consistencies: two-second clips, each by itself and all against each other, fused after a remapping.

As published with `--dev_flag`, without scene splitting, with two repairs: clips are cut without encoding them anew, and
clips are grouped by the video they come from, as was intended. The remapping squeezes half of all possible clip-to-clip
scores into 0.93..1, so the fused value hardly sees drift: read `clip_to_clip` in `parts`.

Example: where a video of 48 frames at 10 a second is cut.
    >>> clip_spans(48, 10.0)
    [(0, 20), (20, 40), (28, 48)]
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar, Literal

import numpy as np

from metrics.alignment.clip import ZERO_NORM_REASON
from metrics.api import AssumedFps, Part, Score, Series, mean_or_none, metric
from metrics.errors import SettingError
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, to_json_list
from metrics.features.clip import ClipFeatures, ClipSettings
from metrics.features.networks import DinoFeatures
from metrics.vbench.consistency import consistency, similarities
from metrics.vbench.dynamic_degree import is_dynamic
from metrics.vbench.long_tables import BACKGROUND, SUBJECT

__all__ = [
    "CLIP_SECONDS",
    "WEIGHT_CLIP_TO_CLIP",
    "WEIGHT_IN_CLIP",
    "BackgroundConsistencyLong",
    "SubjectConsistencyLong",
    "clip_spans",
    "count_dynamic_clips",
    "fuse_scores",
    "remap_score",
]

CLIP_SECONDS = 2
"""Length of a clip. Source: VBench-Long, `long_custom_input` mode."""

WEIGHT_IN_CLIP = WEIGHT_CLIP_TO_CLIP = 0.5
"""Weights of both halves. Source: `configs/slow_fast_params.yaml`, read with `--dev_flag`."""


class _LongConsistency(FeatureReader):
    """Base of both long consistencies, which differ in features and in the table that remaps clip-to-clip scores."""

    table: ClassVar[tuple[float, ...]]
    published_zero: bool

    @abstractmethod
    def _within(self) -> DinoFeatures | ClipFeatures:
        """Returns the feature compared inside of clips."""

    def _between(self) -> DinoFeatures | ClipFeatures:
        """Returns the feature compared between clips."""
        return self._within()

    def features(self) -> tuple[Feature, ...]:
        return tuple(dict.fromkeys((self._within(), self._between())))

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Returns the value of the clips that lie in frames start <= i < stop, None if there are none.

        Clips are compared with the first one of the video, so a window says how much of the beginning is left. That
        one alone has a value only where it is the whole video: in-clip values are on another scale than fused ones, and
        a video that stays as it is would seem to drift.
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
        within, between = tables[self._within()]["image"], tables[self._between()]["image"]
        names = ("clip_start", "clip_stop", "in_clip", "clip_previous", "clip_first")
        empty: dict[str, list[float | None]] = {name: [] for name in names}
        if len(within) < 2:
            return Score(None, {}, empty, "consistency compares frames and needs two of them")
        if isinstance(video.fps, AssumedFps):
            return Score(None, {}, empty, "the video states no frame rate, and clips are two seconds long")
        spans = clip_spans(len(within), video.fps)
        first_frames = similarities(between[[start for start, _ in spans]])
        series: dict[str, list[float | None]] = {
            "clip_start": [float(start) for start, _ in spans],
            "clip_stop": [float(stop) for _, stop in spans],
            "in_clip": [consistency(**similarities(within[start:stop])) for start, stop in spans],
            "clip_previous": to_json_list(first_frames["previous"]),
            "clip_first": to_json_list(first_frames["first"]),
        }
        value = self.window(series, 0, video.num_frames)
        clip_to_clip = consistency(**first_frames)
        parts: dict[str, Part] = {
            "clips": len(spans),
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
    definition="Subject consistency inside of two-second clips, and of their first frames against each other.",
    reads="fps",
)
@dataclass
class SubjectConsistencyLong(_LongConsistency):
    """VBench-Long's subject consistency: DINO inside of clips, DINOv2 between their first frames, fused half and half.

    A video of a single clip is its in-clip value alone, as published.

    Series, one entry per clip: `clip_start`, `clip_stop` (frames), `in_clip`; one per clip but the first:
    `clip_previous`, `clip_first` (cosines of first frames).

    Attributes:
        weights: as `metrics.vbench.consistency.SubjectConsistency`.
        long_weights: folder with `model.safetensors` of DINOv2 ViT-B/14, or a `.pth` file; unused with "dino".
        between: "dinov2" or "dino" between clips. Without `--dev_flag` the published code takes DINO and gives its half
            the weight 0; here both halves weigh 0.5 with either network, and `in_clip` in `parts` is the value without
            the flag.
        published_zero: keep the defect that a clip-to-clip score of exactly 0, total collapse, counts as missing.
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
        if self.between not in ("dinov2", "dino"):
            raise SettingError(f"`between` is 'dinov2' or 'dino', not {self.between!r}")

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
    definition="Background consistency inside of two-second clips, and of their first frames against each other.",
    reads="fps",
)
@dataclass
class BackgroundConsistencyLong(ClipSettings, _LongConsistency):
    """VBench-Long's background consistency, by CLIP inside of clips and between them.

    With `--dev_flag` the published code compares clips by DreamSim, which is not offered here.

    Series: as `SubjectConsistencyLong`.

    Attributes:
        published_zero: keep the defect that a clip-to-clip score of exactly 0, total collapse, counts as missing.

    Source: VBench 45e79ec, `vbench2_beta_long/background_consistency.py`.
    """

    table = BACKGROUND
    published_zero: bool = False

    def _within(self) -> ClipFeatures:
        return self.clip_feature("vbench")


def clip_spans(num_frames: int, fps: float) -> list[tuple[int, int]]:
    """Returns first frame and the frame after the last of every two-second clip.

    The frame rate is cut to a whole number. A rest is filled up with frames before it, so the last clip overlaps; a
    video shorter than one clip, or of less than one frame a second, stays whole.

    Source: VBench 45e79ec, `vbench2_beta_long/utils.py:146-188`.
    """
    length = CLIP_SECONDS * int(fps)
    if length < 1 or num_frames <= length:
        return [(0, num_frames)]
    spans = [(start, start + length) for start in range(0, num_frames - length + 1, length)]
    return spans if spans[-1][1] == num_frames else [*spans, (num_frames - length, num_frames)]


def count_dynamic_clips(series: Series, num_frames: int, fps: float) -> tuple[int, int]:
    """Returns how many two-second clips VBench calls dynamic, and how many clips there are; (0, 0) without flow.

    VBench samples every clip from its own first frame. A clip that begins between two sampled frames, as the last one
    may, is read from the pairs inside of it.

    Args:
        series: of `metrics.vbench.dynamic_degree.DynamicDegree`.

    Example: one of two clips of 20 frames moves.
        >>> series = {"top5": [9.0] * 20 + [1.0] * 19, "frame": list(range(39)), "step": [1], "threshold": [6.0]}
        >>> moving_clips(series, 40, 10.0)
        (1, 2)
    """
    limit, step = (series[name][0] if series[name] else None for name in ("threshold", "step"))
    tops = [top for top in series["top5"] if top is not None]
    if limit is None or not step or not tops or len(tops) < len(series["top5"]):
        return 0, 0
    every, spans = int(step), clip_spans(num_frames, fps)
    inside = (tops[-(-start // every) : (stop - 1) // every] for start, stop in spans)
    counts = (-(-(stop - start) // every) for start, stop in spans)
    return sum(is_dynamic(own, count, limit) for own, count in zip(inside, counts, strict=True)), len(spans)


def remap_score(score: float, table: tuple[float, ...]) -> float:
    """Returns a clip-to-clip score on the scale of in-clip ones: linear between 101 points, clamped at the ends.

    Example:
        >>> round(remapped(0.5, SUBJECT), 3)
        0.933
    """
    return float(np.interp(score, np.linspace(0, 1, len(table)), table))


def fuse_scores(within: float, between: float | None, table: tuple[float, ...], published_zero: bool = False) -> float:
    """Returns 0.5 * within + 0.5 * remapped(between); `within` alone for a single clip, whose `between` is None.

    Example:
        >>> round(fused(0.9, 0.5, SUBJECT), 3), fused(0.9, None, SUBJECT)
        (0.916, 0.9)
    """
    if between is None:
        return within
    mapped = remap_score(between, table)
    if published_zero and mapped == 0:
        return within
    return WEIGHT_IN_CLIP * within + WEIGHT_CLIP_TO_CLIP * mapped
