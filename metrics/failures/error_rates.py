"""How often `time_to_failure` misses a failure or raises a false alarm, counted over all causes of failure.

The test videos are described in docs/metric-cards/time_to_failure.md. The accuracy depends on the variant and
the version of the metric `degradation`, which is one of its inputs.

Example:
    >>> band, accuracy = find_accuracy(DINOV2, version="4", seconds=60)
    >>> band.label
    '45 to 180 s'
    >>> find_accuracy(DINOV2, version="4", seconds=600) is None
    True
"""

from collections.abc import Mapping
from types import MappingProxyType

from metrics.stability.accuracy import LONG, DetectorAccuracy, LengthBand
from metrics.stability.variants import DINOV2, PIXELS, TEXTURE

SHORT = LengthBand("10 to 45 s", 9.5, LONG.start)  # A video of 9.5 s rounds to 10 s.
LENGTH_BANDS = (SHORT, LONG)

ACCURACY_BY_LENGTH: Mapping[tuple[str, str], Mapping[LengthBand, DetectorAccuracy]] = MappingProxyType(
    {
        (PIXELS, "4"): {
            SHORT: DetectorAccuracy(missed=8, failures=25, false_alarms=6, clean=89),
            LONG: DetectorAccuracy(missed=0, failures=15, false_alarms=7, clean=29),
        },
        (TEXTURE, "4"): {
            SHORT: DetectorAccuracy(missed=12, failures=25, false_alarms=6, clean=89),
            LONG: DetectorAccuracy(missed=1, failures=15, false_alarms=8, clean=29),
        },
        (DINOV2, "4"): {
            SHORT: DetectorAccuracy(missed=7, failures=25, false_alarms=6, clean=89),
            LONG: DetectorAccuracy(missed=1, failures=25, false_alarms=10, clean=61),
        },
    }
)
"""The results of `python -m bench.studies.repeats`, by (variant, version) of `degradation` and by video length."""


def find_accuracy(variant: str, version: str, seconds: float) -> tuple[LengthBand, DetectorAccuracy] | None:
    """Return the length band that contains `seconds` and the accuracy in that band, or None if it was not measured."""
    for band, accuracy in ACCURACY_BY_LENGTH.get((variant, version), {}).items():
        if band.start <= seconds < band.stop:
            return band, accuracy
    return None


def sum_accuracy(variant: str, version: str) -> DetectorAccuracy | None:
    """Return the accuracy over all lengths, or None if it was not measured."""
    if (variant, version) not in ACCURACY_BY_LENGTH:
        return None
    accuracies = ACCURACY_BY_LENGTH[variant, version].values()
    return DetectorAccuracy(
        missed=sum(accuracy.missed for accuracy in accuracies),
        failures=sum(accuracy.failures for accuracy in accuracies),
        false_alarms=sum(accuracy.false_alarms for accuracy in accuracies),
        clean=sum(accuracy.clean for accuracy in accuracies),
    )
