"""The measured accuracy of the time to failure, for all causes together. Its card describes the test videos.

Example:
    >>> band, accuracy = find_accuracy(DINOV2, "4", seconds=60)
    >>> band.label
    '45 to 180 s'
    >>> find_accuracy(DINOV2, "4", seconds=600) is None
    True
"""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType

from metrics.stability.accuracy import LONG, DetectorAccuracy, LengthBand
from metrics.stability.variants import DINOV2, PIXELS, TEXTURE

SHORT = LengthBand("10 to 45 s", 9.5, LONG.start)
LENGTH_BANDS = (SHORT, LONG)

ACCURACY_BY_LENGTH: Mapping[tuple[str, str], Mapping[LengthBand, DetectorAccuracy]] = MappingProxyType(
    {
        (PIXELS, "4"): {SHORT: DetectorAccuracy(8, 25, 6, 89), LONG: DetectorAccuracy(0, 15, 7, 29)},
        (TEXTURE, "4"): {SHORT: DetectorAccuracy(12, 25, 6, 89), LONG: DetectorAccuracy(1, 15, 8, 29)},
        (DINOV2, "4"): {SHORT: DetectorAccuracy(7, 25, 6, 89), LONG: DetectorAccuracy(1, 15, 6, 29)},
    }
)
"""By the variant and version of `degradation`, from `python -m bench.studies.repeats`.

The four counts are the missed failures, all failures, the false alarms and all clean videos.
"""


def find_accuracy(variant: str, version: str, seconds: float) -> tuple[LengthBand, DetectorAccuracy] | None:
    """Return the band of a duration with the accuracy on its test videos, or None if that was not measured."""
    for band, accuracy in ACCURACY_BY_LENGTH.get((variant, version), {}).items():
        if band.start <= seconds < band.stop:
            return band, accuracy
    return None


def sum_accuracy(variant: str, version: str) -> DetectorAccuracy | None:
    """Return the accuracy over all lengths, or None if it was not measured."""
    if (variant, version) not in ACCURACY_BY_LENGTH:
        return None
    bands = ACCURACY_BY_LENGTH[variant, version].values()
    return DetectorAccuracy(
        missed=sum(band.missed for band in bands),
        failures=sum(band.failures for band in bands),
        false_alarms=sum(band.false_alarms for band in bands),
        clean=sum(band.clean for band in bands),
    )
