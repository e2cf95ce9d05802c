"""The measured accuracy of each variant of `degradation`, on videos that played no part in its design.

Example:
    >>> accuracy = detector_accuracy("pixels", "1")
    >>> accuracy.missed, accuracy.failures, round(accuracy.miss_rate, 2)
    (21, 50, 0.42)
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from types import MappingProxyType

from metrics.stability.variants import DINOV2, PIXELS, SIGLIP, TEXTURE


@dataclass(frozen=True)
class DetectorAccuracy:
    """Counts of model-labelled videos. The card of `degradation` describes them.

    Attributes:
        missed: Clearly degraded videos (severity 2 or more) without an onset.
        failures: All clearly degraded videos.
        false_alarms: Clean videos (severity 0) with an onset.
        clean: All clean videos.
    """

    missed: int
    failures: int
    false_alarms: int
    clean: int

    @property
    def miss_rate(self) -> float:
        """The fraction of clearly degraded videos that are reported to hold up."""
        return self.missed / self.failures

    @property
    def false_alarm_rate(self) -> float:
        """The fraction of clean videos that are reported to degrade."""
        return self.false_alarms / self.clean


@dataclass(frozen=True)
class LengthBand:
    """The videos with `start <= seconds < stop`. The label completes the phrase "videos of ..."."""

    label: str
    start: float
    stop: float


SHORT = LengthBand("8 to 20 s", 7.5, 20)
MEDIUM = LengthBand("20 to 45 s", 20, 45)
LONG = LengthBand("45 to 180 s", 45, 180.5)
LENGTH_BANDS = (SHORT, MEDIUM, LONG)
"""The lengths of the test videos. The outer limits include the lengths that round to 8 s and to 180 s."""

ACCURACY_BY_LENGTH: Mapping[tuple[str, str], Mapping[LengthBand, DetectorAccuracy]] = MappingProxyType(
    {
        (PIXELS, "3"): {
            SHORT: DetectorAccuracy(5, 12, 5, 160),
            MEDIUM: DetectorAccuracy(4, 13, 4, 61),
            LONG: DetectorAccuracy(3, 21, 3, 15),
        },
        (TEXTURE, "3"): {
            SHORT: DetectorAccuracy(8, 12, 4, 160),
            MEDIUM: DetectorAccuracy(7, 13, 5, 61),
            LONG: DetectorAccuracy(1, 21, 3, 15),
        },
        (DINOV2, "3"): {
            SHORT: DetectorAccuracy(6, 12, 3, 160),
            MEDIUM: DetectorAccuracy(1, 13, 4, 61),
            LONG: DetectorAccuracy(0, 21, 3, 15),
        },
        (PIXELS, "4"): {
            SHORT: DetectorAccuracy(5, 12, 5, 160),
            MEDIUM: DetectorAccuracy(4, 13, 4, 61),
            LONG: DetectorAccuracy(3, 21, 3, 15),
        },
        (TEXTURE, "4"): {
            SHORT: DetectorAccuracy(7, 12, 4, 160),
            MEDIUM: DetectorAccuracy(7, 13, 5, 61),
            LONG: DetectorAccuracy(1, 21, 3, 15),
        },
        (DINOV2, "4"): {
            SHORT: DetectorAccuracy(6, 12, 3, 160),
            MEDIUM: DetectorAccuracy(2, 13, 3, 61),
            LONG: DetectorAccuracy(0, 21, 3, 15),
        },
    }
)
"""By variant and metric version, from `python -m bench.studies.stability evaluate`."""


def _sum_counts(bands: Collection[DetectorAccuracy]) -> DetectorAccuracy:
    return DetectorAccuracy(
        missed=sum(band.missed for band in bands),
        failures=sum(band.failures for band in bands),
        false_alarms=sum(band.false_alarms for band in bands),
        clean=sum(band.clean for band in bands),
    )


ACCURACY = MappingProxyType(
    {
        (PIXELS, "1"): DetectorAccuracy(21, 50, 9, 118),
        (SIGLIP, "1"): DetectorAccuracy(7, 50, 7, 118),
        (PIXELS, "2"): DetectorAccuracy(13, 46, 12, 236),
        (TEXTURE, "2"): DetectorAccuracy(15, 46, 11, 236),
        (DINOV2, "2"): DetectorAccuracy(8, 46, 8, 236),
        **{detector: _sum_counts(bands.values()) for detector, bands in ACCURACY_BY_LENGTH.items()},
    }
)
"""Over all lengths. Versions 1 and 2 were not measured by length."""


def detector_accuracy(variant: str, version: str) -> DetectorAccuracy | None:
    """Return the accuracy for a score's `parts["variant"]` and metric version, or None if it was not measured."""
    return ACCURACY.get((variant, version))


def find_length_band(seconds: float) -> LengthBand | None:
    """Return the band of a duration, or None if the test set has no videos that short or that long."""
    return next((band for band in LENGTH_BANDS if band.start <= seconds < band.stop), None)


def accuracy_at_length(variant: str, version: str, seconds: float) -> DetectorAccuracy | None:
    """Return the accuracy on the test videos in the band of a duration, or None if it was not measured."""
    band = find_length_band(seconds)
    if band is None or (variant, version) not in ACCURACY_BY_LENGTH:
        return None
    return ACCURACY_BY_LENGTH[variant, version][band]
