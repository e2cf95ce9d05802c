"""The comparison of two model versions on one metric, as an object (`VersionComparison.metrics`)."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from bench.analysis.stats.significance import PairedTest
from metrics.api import MetricInfo

Verdict = Literal["worse", "better", "not worse", "equal", "no difference shown", "not compared"]
"""The result for the new version on one metric.

"equal" means that every pair of scores is identical. "not worse" means that the difference is significant, but the loss
is too small to see or the improvement does not count (see `bench.analysis.regression.gate.NO_GAIN_METRICS`).
"""


@dataclass(frozen=True)
class Margin:
    """The largest accepted loss, in the metric's unit or in percent of the old mean."""

    size: float
    relative: bool

    def of(self, mean: float) -> float:
        """Return the margin in the metric's unit, given the mean of the old version."""
        return abs(mean) * self.size / 100 if self.relative else self.size

    def __str__(self) -> str:
        return f"{self.size:g}" + (" %" if self.relative else "")


@dataclass(frozen=True)
class MarginTest:
    """The test of whether a loss is smaller than a margin.

    Attributes:
        margin: The margin as the user stated it.
        size: The margin in the metric's unit.
        shown: Whether the loss is significantly smaller than the margin.
        prompts: The approximate number of prompts needed to show this. None if the measured loss reaches the margin.
    """

    margin: Margin
    size: float
    shown: bool
    prompts: int | None


@dataclass(frozen=True)
class MetricComparison:
    """Two versions compared on one metric, over the videos for which both have a value.

    Attributes:
        metric: The metric.
        old: The mean of the old version, or None if no video has both values.
        new: The mean of the new version, or None likewise.
        videos: The number of video pairs.
        test: The paired test of new minus old.
        p: The p-value, Holm-corrected over the compared metrics.
        smallest: The minimum detectable difference at 80 % power, or None if there are too few prompts.
        missing: Descriptions of the scores that are missing on either side.
        obstacle: Why the scores are not comparable. Empty if they are.
        margin: The test of the metric's margin, if one was stated.
        failures: Why the gate fails on this metric. Empty if it passes.
        verdict: The result in words.
    """

    metric: MetricInfo
    old: float | None
    new: float | None
    videos: int
    test: PairedTest
    p: float | None
    smallest: float | None
    missing: tuple[str, ...] = ()
    obstacle: str = ""
    margin: MarginTest | None = None
    failures: tuple[str, ...] = ()
    verdict: Verdict = "not compared"

    @property
    def loss(self) -> float | None:
        """The amount by which the new version is worse. Negative if it is better."""
        if self.test.difference is None:
            return None
        return self.test.difference if self.metric.better == "lower" else -self.test.difference

    @property
    def lacks(self) -> tuple[str, ...]:
        """The reasons why scores are missing or not comparable."""
        if self.obstacle:
            return (f"cannot be compared: {self.obstacle}",)
        missing = self.missing or (() if self.videos else ("none is defined on both sides",))
        return tuple(f"scores are missing: {description}" for description in missing)

    @property
    def worse_by(self) -> str:
        """The loss and its p-value in words. Empty unless the new version is significantly worse."""
        if self.verdict != "worse" or self.loss is None:
            return ""
        return f"worse by {self.loss:.3g}, p = {self.p:.2g}"
