"""Degradation: how much worse a video gets compared with its own beginning.

Example: a video that is black for its last two seconds.
    >>> frames = np.random.default_rng(0).integers(0, 256, (1, 16, 16, 3), np.uint8).repeat(32, axis=0)
    >>> frames[16:] = 0
    >>> accumulator = Degradation().begin("", fps=8.0)
    >>> accumulator.update(frames)
    >>> score = accumulator.compute()
    >>> score.value, score.parts["onset_seconds"]
    (3.0, 2.0)
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np

from metrics.api import AssumedFps, Part, Score, Series, metric
from metrics.decoding import DEFAULT_FPS
from metrics.features.base import Arrays, Feature, FeaturePass, FeatureReader, VideoFacts, to_json_list
from metrics.stability.calibration import (
    Calibration,
    combine_distances,
    compute_distance,
    load_calibration,
    map_to_severity,
)
from metrics.stability.image_statistics import ImageStatistics
from metrics.stability.kinds import select_kinds, weigh_kinds
from metrics.stability.pixel_changes import Curve, PixelChanges, measure_changes
from metrics.stability.severity import find_onset, summarize_severity, worst_quarter
from metrics.stability.siglip import Encoder, SiglipEmbeddings, SiglipPass
from metrics.stability.siglip_changes import measure_siglip_changes
from metrics.stability.variants import PIXELS, SIGLIP, attach_pixels_result, variant_of

__all__ = ["Degradation"]

SEVERITY_DECIMALS = 3

TOO_SHORT = "degradation compares a video with its beginning, which needs at least two frames"


@dataclass(frozen=True)
class Assessment:
    """The result of one variant on one video.

    Attributes:
        variant: `PIXELS` or `SIGLIP`.
        series: The series `frame` and `severity`.
        kinds: The strongest kinds of change, comma-separated, whether or not they amount to clear degradation.
    """

    variant: str
    series: Series
    kinds: str


@dataclass(frozen=True)
class VideoChanges:
    """The measured changes of one video, before any fitted coefficient is applied. `siglip` may be empty."""

    frames: list[int]
    pixels: PixelChanges
    siglip: Mapping[str, Curve]

    @classmethod
    def measure(cls, statistics: Arrays, embeddings: Arrays | None = None) -> VideoChanges:
        """Measure the changes in the arrays of `ImageStatistics` and, optionally, of `SiglipEmbeddings`."""
        pixels = measure_changes(statistics)
        siglip = {} if embeddings is None else measure_siglip_changes(embeddings, statistics["frame"], pixels)
        return cls(statistics["frame"].tolist(), pixels, siglip)

    def distance(self, variant: str, scales: Mapping[str, float]) -> Curve:
        """Return the distance of each sampled frame from the beginning of the video, as measured by a variant."""
        pixels = compute_distance(self.pixels.signals, scales)
        return pixels if variant == PIXELS else combine_distances(pixels, compute_distance(self.siglip, scales))

    def assess(self, variant: str, calibration: Calibration) -> Assessment:
        """Return the severity curve and the kinds of change, according to a variant."""
        distance = self.distance(variant, calibration.scales)
        knots = calibration.pixels_knots if variant == PIXELS else calibration.siglip_knots
        severity = map_to_severity(distance, knots).round(SEVERITY_DECIMALS)
        worst = worst_quarter(distance)
        change = {
            name: float(curve[worst].mean()) / calibration.scales[name] for name, curve in self.pixels.signals.items()
        }
        evidence = weigh_kinds(change, float(np.mean(self.pixels.layout_change[worst])))
        return Assessment(
            variant, {"frame": list(self.frames), "severity": to_json_list(severity)}, select_kinds(evidence)
        )


@dataclass
class SeverityReader(FeatureReader):
    """Base class of the metrics that are derived from the severity curve.

    Attributes:
        model: "pixels" (image statistics, no weights), "hub:google/siglip-base-patch16-224", or a folder that contains
            that checkpoint.
        device: The PyTorch device for SigLIP.
    """

    model: str = PIXELS
    device: str = "cpu"

    def __post_init__(self) -> None:
        self._variant = variant_of(self.model)
        self._encoder: Encoder | None = None

    def features(self) -> tuple[Feature, ...]:
        return self.features_at(DEFAULT_FPS)

    def features_at(self, fps: float) -> tuple[Feature, ...]:
        if self._variant == PIXELS:
            return (ImageStatistics(fps),)
        return ImageStatistics(fps), SiglipEmbeddings(self.model, self.device, fps)

    def open(self, feature: Feature, prompt: str) -> FeaturePass:
        """Start a pass. The encoder is loaded once, although every frame rate is a separate feature."""
        if not isinstance(feature, SiglipEmbeddings):
            return feature.load().begin(prompt)
        if self._encoder is None:
            self._encoder = feature.load().encoder
        return SiglipPass(self._encoder, feature.fps)

    def read(self, tables: Mapping[Feature, Arrays], video: VideoFacts) -> Score:
        if video.num_frames < 2:
            return Score(None, {"variant": self._variant}, reason=TOO_SHORT)
        changes = VideoChanges.measure(*(tables[feature] for feature in self.features_at(video.fps)))
        pixels = self.build_score(changes.assess(PIXELS, load_calibration()), video)
        if self._variant == PIXELS:
            return pixels
        return attach_pixels_result(self.build_score(changes.assess(SIGLIP, load_calibration()), video), pixels)

    @abstractmethod
    def build_score(self, assessment: Assessment, video: VideoFacts) -> Score:
        """Return the metric's score for the result of one variant."""


@metric(
    name="degradation",
    title="Degradation",
    unit="0 to 3",
    better="lower",
    version="1",
    definition="How much worse the video gets than its own beginning: 0 holds up, 1 slight, 2 clear, 3 collapse.",
    reads="fps",
)
@dataclass
class Degradation(SeverityReader):
    """Mean severity of the worst quarter of a video, relative to its beginning.

    `parts` contains `variant`; `onset_frame` and `onset_seconds` (None unless the value is 1.5 or more; the seconds are
    also None if the frame rate is unknown); and `kinds` (see `metrics.stability.kinds`; empty without an onset).

    Series, two samples per second: `frame` (the frame index of each sample) and `severity`.

    A SigLIP score also stores the `pixels` result; see `metrics.stability.variants.pixels_view`.
    """

    def window(self, series: Series, start: int, stop: int) -> float | None:
        return summarize_severity(series, start, stop)

    def build_score(self, assessment: Assessment, video: VideoFacts) -> Score:
        onset = find_onset(assessment.series)
        parts: dict[str, Part] = {
            "variant": assessment.variant,
            "onset_frame": onset,
            "onset_seconds": None if onset is None or isinstance(video.fps, AssumedFps) else onset / video.fps,
            "kinds": "" if onset is None else assessment.kinds,
        }
        return Score(self.window(assessment.series, 0, video.num_frames), parts, assessment.series)
