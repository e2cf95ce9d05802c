"""The measured accuracy of each variant of `degradation`, on videos that played no part in its design.

Example:
    >>> accuracy = accuracy_at_length("pixels", "4", seconds=60)
    >>> accuracy.missed, accuracy.failures, round(accuracy.miss_rate, 2)
    (3, 21, 0.14)
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from types import MappingProxyType

from metrics.stability.variants import DINOV2, PIXELS, TEXTURE


@dataclass(frozen=True)
class DetectorAccuracy:
    """Counts of model-labelled videos. The card of the metric describes them.

    Attributes:
        missed: Clearly degraded videos (severity 2 or more) that are not flagged.
        failures: All clearly degraded videos.
        false_alarms: Clean videos (severity 0) that are flagged.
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


def find_length_band(seconds: float) -> LengthBand | None:
    """Return the band of a duration, or None if the test set has no videos that short or that long."""
    return next((band for band in LENGTH_BANDS if band.start <= seconds < band.stop), None)


def accuracy_at_length(variant: str, version: str, seconds: float) -> DetectorAccuracy | None:
    """Return the accuracy on the test videos in the band of a duration, or None if it was not measured."""
    band = find_length_band(seconds)
    if band is None or (variant, version) not in ACCURACY_BY_LENGTH:
        return None
    return ACCURACY_BY_LENGTH[variant, version][band]
