"""The counts that describe the accuracy of a detector, and the video lengths for which they are measured."""

from dataclasses import dataclass


@dataclass(frozen=True)
class DetectorAccuracy:
    """A detector's errors on model-labelled test videos. The metric's page in docs/metric-cards describes the videos.

    Attributes:
        missed: The failing videos that are not flagged.
        failures: All failing videos. For `degradation`, these have a labelled severity of 2 or more.
        false_alarms: The clean videos that are flagged.
        clean: All clean videos. For `degradation`, these have a labelled severity of 0.
    """

    missed: int
    failures: int
    false_alarms: int
    clean: int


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
