"""Combine the measured changes of a video into the severity curve of a variant."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np

from metrics.api import PromptSchedule, Series
from metrics.features.base import Arrays, VideoFacts
from metrics.stability.calibration import Calibration, compute_distance, map_to_severity
from metrics.stability.damage import SampleFeatures, measure_synthetic_change
from metrics.stability.features.embeddings import locate_embeddings
from metrics.stability.features.image_statistics import list_picture_notes
from metrics.stability.features.sampling import Curve
from metrics.stability.features.texture import select_damage_strengths
from metrics.stability.kinds import select_kinds, weigh_kinds
from metrics.stability.pixel_changes import PixelChanges, measure_changes
from metrics.stability.severity import build_series
from metrics.stability.siglip_changes import measure_siglip_changes
from metrics.stability.variants import PIXELS, SIGLIP, TEXTURE

SEVERITY_DECIMALS = 3

NEW_VIEW_DISCOUNT = 0.5
"""The fraction of the networks' estimates that is ignored in a new view, whose textures differ without any damage."""

PIXEL_FLOOR_DIVISOR = 1.4
"""The pixel distance also counts by itself, divided by this plus half of the change of the layout.

The networks ignore the exposure, so their mean with the pixel distance would dilute a video that only gets darker.
"""


@dataclass(frozen=True)
class Assessment:
    """The result of one variant on one video.

    Attributes:
        variant: A key of `metrics.stability.variants.LABELS`.
        series: See `metrics.stability.severity.build_series`.
        kinds: The strongest kinds of change while the video is degraded, comma-separated.
        notes: The identifiers of the notes that apply, comma-separated; see `metrics.stability.notes`.
    """

    variant: str
    series: Series
    kinds: str
    notes: str


@dataclass(frozen=True)
class VideoChanges:
    """The features and the measured changes of one video, before any fitted coefficient is applied."""

    statistics: Arrays
    embeddings: Arrays
    pixels: PixelChanges
    fps: float

    @classmethod
    def measure(cls, video: VideoFacts, statistics: Arrays, embeddings: Arrays | None = None) -> VideoChanges:
        """Measure the changes in the arrays of `ImageStatistics` and, optionally, of `Embeddings`."""
        switch_frames = video.prompt.switch_frames if isinstance(video.prompt, PromptSchedule) else ()
        return cls(statistics, embeddings or {}, measure_changes(statistics, switch_frames), video.fps)

    def features(self, variant: str) -> SampleFeatures:
        """Return the features that the damage model of `TEXTURE` or `DINOV2` reads."""
        if variant == TEXTURE:
            return SampleFeatures(self.statistics["texture"], np.arange(len(self.statistics["frame"])))
        texture_and_subject = np.hstack([self.embeddings["embedding"], self.embeddings["subject"]])
        return SampleFeatures(texture_and_subject, locate_embeddings(self.embeddings, self.statistics))

    def distance(self, variant: str, calibration: Calibration) -> Curve:
        """Return the distance of each sample from the beginning of the video, as measured by a variant."""
        pixels = compute_distance(self.pixels.signals, calibration.scales)
        if variant == PIXELS:
            return pixels
        if variant == SIGLIP:
            signals = measure_siglip_changes(self.embeddings, self.statistics, self.pixels)
            return (pixels + compute_distance(signals, calibration.scales)) / 2
        synthetic = measure_synthetic_change(select_damage_strengths(self.statistics["texture"]), self.pixels)
        learned = calibration.damage_models[variant].measure_change(self.features(variant), self.pixels)
        floor = pixels / (PIXEL_FLOOR_DIVISOR + self.pixels.layout_change / 2)
        if variant == TEXTURE:  # Only the model on DINOv2 was fitted with camera moves.
            learned = learned * (1 - self.pixels.new_view)
        networks = (synthetic + learned) * (1 - NEW_VIEW_DISCOUNT * self.pixels.new_view)
        return np.asarray(np.maximum((pixels + networks) / 3, floor))

    def assess(self, variant: str, calibration: Calibration) -> Assessment:
        """Return the severity curve and the kinds of change, according to a variant."""
        distance = self.distance(variant, calibration)
        severity = map_to_severity(distance, calibration.knots[variant]).round(SEVERITY_DECIMALS)
        series = build_series(self.statistics["frame"].tolist(), severity, self.fps)
        notes = ["opening"] * (self.pixels.reference.start > 0) + list_picture_notes(self.statistics)
        degraded = np.flatnonzero(np.array(series["degraded"]))
        kinds = self._name_kinds(degraded.tolist(), calibration.scales) if len(degraded) else ""
        return Assessment(variant, series, kinds, ",".join(notes))

    def _name_kinds(self, samples: list[int], scales: Mapping[str, float]) -> str:
        change = {name: float(curve[samples].mean()) / scales[name] for name, curve in self.pixels.signals.items()}
        return select_kinds(weigh_kinds(change, float(self.pixels.layout_change[samples].mean())))
