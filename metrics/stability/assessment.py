"""Turn the measured changes of a video into a severity from 0 to 3 for each sample (two frames per second).

The metric `degradation` has four variants. Each averages some estimates of how far a sample is from the beginning of
the video:

    pixels    pixel distance
    SigLIP    pixel distance, SigLIP distance
    texture   pixel distance, synthetic damage, learned damage on the texture network's features
    DINOv2    pixel distance, synthetic damage, learned damage on DINOv2's features

- The pixel distance is the change of image statistics, such as contrast.
- The SigLIP distance is the change of SigLIP's embedding, mainly toward descriptions of degraded images.
- Synthetic damage is the increase in defects, such as blur, that a small texture network was trained to recognize.
- Learned damage is the increase in damage according to a linear model, which was fitted to labelled failures.

The variant's calibration then maps this distance to a severity.
"""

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
"""Synthetic and learned damage are reduced by this fraction once the camera has moved to other content.

Other content has other textures, which the networks can mistake for damage.
"""

PIXEL_FLOOR_DIVISORS = (1.4, 1.9)
"""In the texture and DINOv2 variants, the distance has a lower bound: the pixel distance divided by 1.4 to 1.9.

The divisor is 1.4 for a sample with the layout of the opening. It rises to 1.9 for an unrelated layout, because other
content also changes the image statistics.
"""


@dataclass(frozen=True)
class Assessment:
    """The result of one variant on one video.

    Attributes:
        variant: A key of `metrics.stability.variants.LABELS`.
        series: See `metrics.stability.severity.build_series`.
        kinds: The strongest kinds of change while the video is degraded, comma-separated.
        notes: The identifiers of the notes that apply, comma-separated; see `metrics.stability.remarks`.
    """

    variant: str
    series: Series
    kinds: str
    notes: str


@dataclass(frozen=True)
class VideoChanges:
    """The features and the measured changes of one video, before any fitted coefficient is applied.

    Attributes:
        statistics: The arrays of `ImageStatistics`.
        embeddings: The arrays of `Embeddings`. Empty for the pixels and texture variants.
        pixel_changes: How the image statistics move away from the beginning.
        fps: The frame rate of the video.
    """

    statistics: Arrays
    embeddings: Arrays
    pixel_changes: PixelChanges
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
        dinov2_features = np.hstack([self.embeddings["embedding"], self.embeddings["subject"]])
        return SampleFeatures(dinov2_features, locate_embeddings(self.embeddings, self.statistics))

    def assess(self, variant: str, calibration: Calibration) -> Assessment:
        """Return the severity curve and the kinds of change, according to a variant."""
        distance = self.distance(variant, calibration)
        severity = map_to_severity(distance, calibration.knots[variant]).round(SEVERITY_DECIMALS)
        series = build_series(self.statistics["frame"].tolist(), severity, self.fps)
        return Assessment(variant, series, self._name_kinds(series, calibration.scales), self._name_notes())

    def distance(self, variant: str, calibration: Calibration) -> Curve:
        """Return the distance of each sample from the beginning of the video, as measured by a variant."""
        pixel_distance = compute_distance(self.pixel_changes.signals, calibration.scales)
        if variant == PIXELS:
            return pixel_distance
        if variant == SIGLIP:
            return (pixel_distance + self._measure_siglip_distance(calibration)) / 2
        synthetic_damage = self._measure_synthetic_damage()
        learned_damage = self._measure_learned_damage(variant, calibration)
        mean_distance = (pixel_distance + synthetic_damage + learned_damage) / 3
        return self._apply_pixel_floor(mean_distance, pixel_distance)

    def _measure_siglip_distance(self, calibration: Calibration) -> Curve:
        signals = measure_siglip_changes(self.embeddings, self.statistics, self.pixel_changes)
        return compute_distance(signals, calibration.scales)

    def _measure_synthetic_damage(self) -> Curve:
        """Return the increase in the kinds of damage that the texture network was trained to recognize."""
        strengths = select_damage_strengths(self.statistics["texture"])
        return self._discount_new_view(measure_synthetic_change(strengths, self.pixel_changes))

    def _measure_learned_damage(self, variant: str, calibration: Calibration) -> Curve:
        """Return the increase in damage according to the linear model that was fitted to labelled failures."""
        damage = calibration.damage_models[variant].measure_change(self.features(variant), self.pixel_changes)
        if variant == TEXTURE:
            # This variant's model was fitted on videos without camera moves. So in addition to the usual discount
            # below, fade its estimate to 0 as the view becomes new.
            damage = damage * (1 - self.pixel_changes.new_view)
        return self._discount_new_view(damage)

    def _discount_new_view(self, damage: Curve) -> Curve:
        return damage * (1 - NEW_VIEW_DISCOUNT * self.pixel_changes.new_view)

    def _apply_pixel_floor(self, mean_distance: Curve, pixel_distance: Curve) -> Curve:
        """Return the mean distance, or a fraction of the pixel distance if that is larger.

        The networks ignore the exposure. If a video only gets darker, two of the three estimates stay near 0, and
        the mean would understate the change.
        """
        divisor = np.interp(self.pixel_changes.layout_change, (0, 1), PIXEL_FLOOR_DIVISORS)
        floor = pixel_distance / divisor
        return np.asarray(np.maximum(mean_distance, floor))

    def _name_kinds(self, series: Series, scales: Mapping[str, float]) -> str:
        """Return the strongest kinds of change, averaged over the degraded samples, or "" if there are none."""
        is_degraded = np.array(series["degraded"], bool)
        if not is_degraded.any():
            return ""
        signals = self.pixel_changes.signals
        mean_signals = {name: float(signals[name][is_degraded].mean()) / scales[name] for name in signals}
        mean_layout_change = float(self.pixel_changes.layout_change[is_degraded].mean())
        return select_kinds(weigh_kinds(mean_signals, mean_layout_change))

    def _name_notes(self) -> str:
        notes = list_picture_notes(self.statistics)
        skips_opening = self.pixel_changes.reference.start > 0
        if skips_opening:
            notes.insert(0, "opening")
        return ",".join(notes)
