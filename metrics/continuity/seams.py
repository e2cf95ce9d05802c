"""Seams: how much more a video changes at chunk boundaries than within chunks.

Long videos are generated chunk by chunk. A cut detector misses a seam where the pose jumps but the colors stay the
same. This metric compares each declared boundary with the frame pairs inside the two adjacent chunks, using
several signals of change.

A boundary's contrast is the change at the boundary, divided by the typical change within the chunks. A contrast of 1
means that the boundary is invisible.

Example: a boundary at frame 4 with a contrast of 3, and an invisible boundary at frame 8.
    >>> Seams().window({"seam": [4, 8], "contrast": [3.0, 1.0]}, 0, 12)
    2.0
    >>> Seams().window({"seam": [4, 8], "contrast": [3.0, 1.0]}, 0, 8)
    3.0
    >>> Seams().window({"seam": [4, 8], "contrast": [3.0, 1.0]}, 8, 12)
    1.0
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from types import MappingProxyType
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from metrics.alignment.clip import ZERO_NORM_REASON, l2_normalize
from metrics.api import Part, Score, Series, mean_or_none, metric
from metrics.continuity.seam_search import guess_boundaries
from metrics.features.base import Arrays, Feature, FeatureReader, VideoFacts, VideoInputs, to_json_list
from metrics.features.clip import ClipFeatures, ClipSettings
from metrics.features.flow_statistics import FlowSettings
from metrics.features.frame_statistics import FrameStatistics, frame_columns
from metrics.flow import NON_FINITE_FLOW_REASON
from metrics.runtime.availability import OMITTED, OptionalPart

Signals = Mapping[str, NDArray[np.float64]]
"""Signals by name, each with one non-negative value per frame pair. Larger values mean more change."""

NOISE_FLOORS = MappingProxyType(
    {"warp_error": 1.0, "flow_change": 0.1, "difference": 0.5, "luminance": 0.5, "colour": 0.5, "clip": 0.005}
)
"""Constants added to the numerator and denominator of a contrast, so that invisibly small changes give a ratio near 1.

Each is in its signal's unit: squared gray levels per channel for "warp_error", pixels for "flow_change", 1 - cosine for
"clip", and gray levels for the others.
"""

PIXEL_STATISTICS = (FrameStatistics("colour"), FrameStatistics("difference"))

NO_SEAMS_REASON = "no chunk boundaries are declared"

LUMA_WEIGHTS = np.array([0.299, 0.587, 0.114])
"""Weights of R, G, B in luminance. Source: ITU-R BT.601."""


@metric(
    name="seams",
    title="Seams",
    unit="× inside of chunks",
    better="lower",
    version="2",
    same_series=("1",),
    definition="Change across chunk boundaries divided by the typical change within chunks; 1 means invisible seams.",
    reads="",
)
@dataclass
class Seams(FlowSettings, FeatureReader):
    """The mean contrast of the chunk boundaries. At 1, the video changes as much at boundaries as within chunks.

    For one signal, a boundary's contrast is the value at the boundary divided by the median within the two adjacent
    chunks, after adding a noise floor to both. The overall contrast is the geometric mean over these signals:
        warp_error: The error of predicting a frame from the previous one with optical flow.
        flow_change: How much the flow at the boundary differs from both the flow before it and the flow after it.
        difference: The mean absolute pixel difference.
        luminance: The change of the frame's mean brightness.
        colour: The change of the frame's mean color, without its brightness.
        clip: The cosine distance between CLIP embeddings, only if a CLIP model is configured and available. It
            is off by default, because pretrained CLIP changes as much within chunks as at jumps.

    Series, one entry per boundary: `seam` (the first frame of the later chunk), `contrast`, and each signal's contrast
    under the signal's name. If no boundaries are declared, the score is None. `parts` then contains an estimate of
    them, provided that another metric computes the same optical flow.

    Attributes:
        clip_model: See `ClipScore.model`. The CLIP signal is used if `clip_model`, `clip_pretrained` or `clip_weights`
            differs from its default.
        clip_pretrained: See `ClipScore.pretrained`.
        clip_weights: See `ClipScore.weights`.
        clip_preprocess: See `ClipScore.preprocess`.
        clip_dtype: See `ClipScore.dtype`.
    """

    clip_model: str = ""
    clip_pretrained: str = "openai"
    clip_weights: str = ""
    clip_preprocess: str = ""
    clip_dtype: str = "float32"

    optional_part: ClassVar[OptionalPart] = OptionalPart("CLIP signal", "clip_pretrained", changes_value=True)

    @cached_property
    def _available_clip(self) -> ClipFeatures | None:
        clip = self._clip()
        return None if clip is None or clip.is_unavailable() else clip

    def omits_optional_part(self) -> bool:
        return self._available_clip is None and self._clip() is not None

    def features(self) -> tuple[Feature, ...]:
        clip = self._available_clip
        required = (self.flow_feature(), *PIXEL_STATISTICS)
        return required if clip is None else (*required, clip)

    def _clip(self) -> ClipFeatures | None:
        """Return the CLIP feature if a setting asks for it, whether or not its weights are available."""
        overrides_pretrained = self.clip_pretrained != ClipSettings.pretrained
        is_requested = self.clip_model or self.clip_weights or overrides_pretrained
        if not is_requested:
            return None
        return ClipFeatures(
            self.clip_model or ClipSettings.model,
            self.clip_pretrained,
            self.clip_weights,
            self.clip_dtype,
            self.device,
            self.clip_preprocess,
        )

    def resolved(self) -> Mapping[str, str]:
        """Return the effective settings, which are stored with a score."""
        clip = self._clip()
        # Scores without CLIP have always been stored with "crop". Another value would make them look outdated.
        preprocess = "crop"
        if clip is not None:
            preprocess = clip.fitted()  # the name of the preprocessing in use
        return {**super().resolved(), "clip_preprocess": preprocess}

    def window(self, series: Series, start: int, stop: int) -> float | None:
        """Return the mean contrast of the boundaries at frames start <= i < stop, or None if there are none.

        With consecutive windows, each boundary counts once, in the window where the later chunk starts.
        """
        inside = [
            contrast
            for seam, contrast in zip(series["seam"], series["contrast"], strict=True)
            if seam is not None and start <= seam < stop
        ]
        return _average_defined(inside)

    def lacks_input(self, inputs: VideoInputs) -> bool:
        return not inputs.may_have_seams

    def select_features(self, inputs: VideoInputs) -> tuple[Feature, ...]:
        """Always select the pixel statistics, which cost little. With another metric's flow, they give the estimate."""
        return tuple(dict.fromkeys((*super().select_features(inputs), *PIXEL_STATISTICS)))

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        score = self._score(tables, video)
        if self.omits_optional_part():
            return replace(score, parts={**score.parts, OMITTED: self.optional_part.name})
        return score

    def _score(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        if not tables.keys() >= set(self.features()):  # No other metric has computed the flow.
            return Score(None, {}, {"seam": [], "contrast": []}, NO_SEAMS_REASON)
        clip = self._available_clip
        embeddings = None if clip is None else tables[clip]["image"]  # [T, D]
        has_zero_embedding = embeddings is not None and not embeddings.any(axis=1).all()
        if has_zero_embedding:
            return Score(None, {}, {"seam": [], "contrast": []}, ZERO_NORM_REASON)
        flow = tables[self.flow_feature()]
        if not np.isfinite(flow["motion"]).all():
            return Score(None, {}, {"seam": [], "contrast": []}, NON_FINITE_FLOW_REASON)
        signals = pair_signals(flow, frame_columns(tables, "colour", "difference"), embeddings)
        seams = sorted({seam for seam in video.seams if 0 < seam < video.num_frames})
        if not seams:
            return self._guess_seams(signals, video.num_frames)
        series = seam_contrasts(signals, seams, video.num_frames)
        value = self.window(series, 0, video.num_frames)
        reason = "" if value is not None else "every chunk is a single frame, so there is no change to compare with"
        return Score(value, _summarize_contrasts(series), series, reason)

    def _guess_seams(self, signals: Signals, num_frames: int) -> Score:
        """Return an undefined score whose `parts` contain the boundaries estimated from the video."""
        guess = guess_boundaries(signals, NOISE_FLOORS)
        empty: dict[str, list[float | None]] = {"seam": [], "contrast": []}
        if guess is None:
            return Score(None, {"guess": "none found"}, empty, NO_SEAMS_REASON)
        series = seam_contrasts(signals, guess.boundaries, num_frames)
        parts: dict[str, Part] = {
            "guess": "boundaries " + ",".join(map(str, guess.boundaries)),
            "guess_period": guess.period,
            "guess_strength": guess.strength,
            "guess_contrast": self.window(series, 0, num_frames),
        }
        return Score(None, parts, empty, f"{NO_SEAMS_REASON}; `parts` holds a guess")


def pair_signals(pairs: Arrays, frame: Arrays, image: NDArray[np.float32] | None) -> Signals:
    """Compute the signals of a video.

    Args:
        pairs: The statistics of the optical flow, with one row per frame pair.
        frame: The frame statistics `colour` and `difference`.
        image: The CLIP embedding of each frame, or None.
    """
    mean_color = frame["colour"].astype(np.float64)  # [T, 3]
    luminance = mean_color @ LUMA_WEIGHTS
    chrominance = mean_color - luminance[:, None]
    signals = {
        "warp_error": pairs["warp_error"].astype(np.float64),
        "flow_change": _min_neighbor_change(pairs["flow_change"].astype(np.float64)),
        "difference": frame["difference"].astype(np.float64),
        "luminance": np.abs(np.diff(luminance)),
        "colour": np.linalg.norm(np.diff(chrominance, axis=0), axis=1),
    }
    if image is not None:
        features = l2_normalize(image).astype(np.float64)
        cosines = (features[1:] * features[:-1]).sum(axis=1)
        signals["clip"] = np.maximum(0.0, 1.0 - cosines)
    return signals


def _min_neighbor_change(change_from_previous: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return the smaller of each flow field's differences from the previous and the next flow field.

    Entry i of the input is the difference between flow fields i - 1 and i. Entry 0 is NaN.

    A jump makes one flow field differ from both of its neighbors. Each neighbor differs on only one side, so taking the
    smaller difference leaves a high value only at the jump.

    Example: field 2 is a jump, so entries 2 and 3 of the input are high. Only entry 2 stays high.
        >>> _min_neighbor_change(np.array([np.nan, 1.0, 9.0, 9.0, 1.0])).tolist()
        [1.0, 1.0, 9.0, 1.0, 1.0]
    """
    change_to_next = np.append(change_from_previous[1:], np.nan)
    smaller = np.fmin(change_from_previous, change_to_next)  # `fmin` skips a missing neighbor.
    return np.asarray(np.nan_to_num(smaller))


def seam_contrasts(signals: Signals, seams: Sequence[int], num_frames: int) -> dict[str, list[float | None]]:
    """Compute the series of `Seams`, with one entry per boundary. Undefined entries are None.

    A signal's contrast is (s + f) / (m + f), where s is its value at the boundary, m is its median within the two
    adjacent chunks, and f is its noise floor. `contrast` is the geometric mean over signals.

    Args:
        seams: Boundaries in ascending order, with 0 < boundary < num_frames.

    Example: frames 2 and 3 differ by 10 gray levels, and all other pairs by 1.
        >>> series = seam_contrasts({"difference": np.array([1.0, 1.0, 10.0, 1.0, 1.0])}, [3], num_frames=6)
        >>> series["seam"], round(series["contrast"][0], 6)
        ([3.0], 7.0)
    """
    earlier_chunk_starts = [0, *seams]
    later_chunk_stops = [*seams[1:], num_frames]
    contrasts = np.full((len(seams), len(signals)), np.nan)
    for row, seam in enumerate(seams):
        start, stop = earlier_chunk_starts[row], later_chunk_stops[row]
        seam_pair = seam - 1  # the frame pair that ends at the seam
        inner_pairs = np.concatenate([_list_pairs_within(start, seam), _list_pairs_within(seam, stop)])
        if len(inner_pairs) == 0:  # Both chunks are single frames.
            continue
        for column, (name, signal) in enumerate(signals.items()):
            floor = NOISE_FLOORS[name]
            contrasts[row, column] = (signal[seam_pair] + floor) / (np.median(signal[inner_pairs]) + floor)
    geometric_means = np.exp(np.log(contrasts).mean(axis=1))
    return {
        "seam": [float(seam) for seam in seams],
        "contrast": to_json_list(geometric_means),
        **{name: to_json_list(contrasts[:, column]) for column, name in enumerate(signals)},
    }


def _list_pairs_within(start: int, stop: int) -> NDArray[np.int_]:
    """Return the frame pairs within frames start <= i < stop. Pair p joins frames p and p + 1.

    Example: frames 3, 4 and 5 form two pairs.
        >>> _list_pairs_within(3, 6).tolist()
        [3, 4]
    """
    last_frame = stop - 1  # It starts no pair within the range.
    return np.arange(start, last_frame)


def _average_defined(values: Sequence[float | None]) -> float | None:
    return mean_or_none([value for value in values if value is not None])


def _summarize_contrasts(series: Mapping[str, Sequence[float | None]]) -> dict[str, Part]:
    """Return the `parts` of a score: the number of seams, each signal's mean contrast, and the worst boundary."""
    parts: dict[str, Part] = {"seams": len(series["seam"]), "boundaries": "declared"}
    for name in series:
        if name not in ("seam", "contrast"):
            parts[f"{name}_contrast"] = _average_defined(series[name])
    defined = [(contrast, index) for index, contrast in enumerate(series["contrast"]) if contrast is not None]
    if defined:
        contrast, index = max(defined)
        frame = series["seam"][index]
        parts |= {"worst_contrast": contrast, "worst_index": index, "worst_frame": int(frame or 0)}
    return parts
