"""The comparison of two model versions on one metric.

Comparisons are computed as `MetricComparison` objects, which `VersionComparison.metrics` offers. `to_row` flattens one
into a `Change`, the row of `VersionComparison.table` from which every output format is written.

Example:
    >>> cuts = MetricInfo("scuts", "SCuts", "cuts", "lower", "1")
    >>> test = PairedTest(difference=2.0, low=1.0, high=3.0, p=0.001, n=12, exact=True, p_adjusted=0.004)
    >>> comparison = MetricComparison(cuts, 0.5, 2.5, videos=12, test=test, smallest=1.4, verdict="worse")
    >>> comparison.to_row()[:5]
    ('scuts', 'worse', 0.5, 2.5, 2.0)
"""

from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from bench.analysis.stats.sample_size import PromptEstimate
from bench.analysis.stats.significance import PairedTest
from metrics.api import MetricInfo

Verdict = Literal["worse", "better", "not worse", "equal", "no difference shown", "not compared"]
"""The result for the new version on one metric.

"equal" means that every pair of scores is identical. "not worse" means that the difference is significant, but the loss
is too small to see or the improvement does not count (see `bench.gate.verdicts.decide_verdict`).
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
        return f"{self.size:g} %" if self.relative else f"{self.size:g}"


@dataclass(frozen=True)
class MarginTest:
    """The test of whether a loss is smaller than a margin.

    Attributes:
        margin: The margin as the user stated it.
        size: The margin in the metric's unit.
        shown: Whether the loss is significantly smaller than the margin, or the scores are equal.
        prompts: The number of prompts that would show this, if the measured loss is smaller, but not significantly.
        failure: Why the margin is missed. Empty unless the measured loss reaches it.
        unseen_failure_rate: For a margin that is met, the fraction of all prompts that a failure could affect although
            no tested prompt shows it (the upper 95 % confidence bound).
    """

    margin: Margin
    size: float
    shown: bool
    prompts: PromptEstimate | None = None
    failure: str = ""
    unseen_failure_rate: float | None = None


def format_loss(loss: float, p: float) -> str:
    """Return a significant loss in words, with the p-value that decides."""
    return f"worse by {loss:.3g}, p = {p:.2g}"


class Change(NamedTuple):
    """A row of `VersionComparison.table`: the flat form of a `MetricComparison`.

    Attributes:
        old, new: The means of the two versions.
        difference, low, high, p: The paired test of new minus old.
        p_adjusted: The p-value that decides the verdict, with Westfall and Young's correction over the metrics.
        p_holm: The p-value with Holm's correction. It decides nothing.
        inconclusive: Whether only more prompts can decide: a large loss is not significant, a loss below the margin is
            not significantly below it, or the scores differ on fewer than six prompts.
        cause: For the time to failure, why new videos fail earlier than the old ones.
        smallest: The minimum detectable difference at 80 % power.
        margin: The largest accepted loss, in the metric's unit.
        unseen_failure_rate: See `MarginTest`.
        failures: Why the gate fails on this metric.
        lacks: Why scores are missing or cannot be compared.
        prompts_needed: The estimated number of prompts that would detect the difference, or show that it is within the
            margin, with 80 % power. None unless that question is open and fewer than 1,000 prompts suffice.
        old_is_lower_bound, new_is_lower_bound: Whether a mean stable time includes videos that never degrade.
        interval: How `low` and `high` were computed. "sign-flip" is the interval that agrees with `p_adjusted`.
            Where that interval is unbounded or a single point, "bootstrap" is the uncorrected 95 % bootstrap interval,
            which is too narrow with fewer than ten prompts and does not affect the verdict. An empty string means no
            interval.
    """

    metric: str
    verdict: Verdict
    old: float | None
    new: float | None
    difference: float | None = None
    low: float | None = None
    high: float | None = None
    p: float | None = None
    p_holm: float | None = None
    smallest: float | None = None
    prompts: int = 0
    videos: int = 0
    margin: float | None = None
    margin_kept: bool | None = None
    failures: tuple[str, ...] = ()
    lacks: tuple[str, ...] = ()
    title: str = ""
    unit: str = ""
    better: str = ""
    interval: str = ""
    prompts_needed: int | None = None
    old_is_lower_bound: bool = False
    new_is_lower_bound: bool = False
    p_adjusted: float | None = None
    inconclusive: bool = False
    unseen_failure_rate: float | None = None
    cause: str = ""


@dataclass(frozen=True)
class MetricComparison:
    """Two versions compared on one metric, over the videos for which both have a value.

    Attributes:
        metric: The metric.
        old: The mean of the old version, or None if no video has both values.
        new: The mean of the new version, or None likewise.
        videos: The number of video pairs.
        test: The paired test of new minus old.
        smallest: The minimum detectable difference at 80 % power, or None if there are too few prompts.
        missing: Descriptions of the scores that are missing on either side.
        obstacle: Why the scores are not comparable. Empty if they are.
        margin: The test of the metric's margin, if one was stated.
        failures: Why the gate fails on this metric. Empty if it passes.
        verdict: The result in words.
        prompts_needed: See `Change`.
        lower_bounds: Whether the old and the new mean are only lower bounds.
        inconclusive: Whether only more prompts can decide. See `Change`.
        cause: For the time to failure, why new videos fail earlier than the old ones.
        is_small_gain: Whether the verdict is "better", although a loss of the same size would not count as worse.
    """

    metric: MetricInfo
    old: float | None
    new: float | None
    videos: int
    test: PairedTest
    smallest: float | None
    missing: tuple[str, ...] = ()
    obstacle: str = ""
    margin: MarginTest | None = None
    failures: tuple[str, ...] = ()
    verdict: Verdict = "not compared"
    prompts_needed: PromptEstimate | None = None
    lower_bounds: tuple[bool, bool] = (False, False)
    inconclusive: bool = False
    cause: str = ""
    is_small_gain: bool = field(default=False, repr=False)

    @property
    def loss(self) -> float | None:
        """The amount by which the new version is worse. Negative if it is better."""
        if self.test.difference is None:
            return None
        return self.test.difference if self.metric.better == "lower" else -self.test.difference

    @property
    def lacks(self) -> tuple[str, ...]:
        """The reasons why scores are missing or not comparable."""
        reasons = [f"cannot be compared: {self.obstacle}"] if self.obstacle else []
        reasons += [f"scores are missing: {description}" for description in self.missing]
        if not reasons and not self.videos:
            reasons.append("scores are missing: none is defined on both sides")
        return tuple(reasons)

    def to_row(self) -> Change:
        """Return the comparison as a table row."""
        test = self.test
        interval = ""
        if test.low is not None:
            interval = "bootstrap" if test.bootstrapped else "sign-flip"
        return Change(
            self.metric.name,
            self.verdict,
            old=self.old,
            new=self.new,
            difference=test.difference,
            low=test.low,
            high=test.high,
            p=test.p,
            p_holm=test.p_holm,
            smallest=self.smallest,
            prompts=test.n,
            videos=self.videos,
            margin=self.margin.size if self.margin else None,
            margin_kept=self.margin.shown if self.margin else None,
            failures=self.failures,
            lacks=self.lacks,
            title=self.metric.title,
            unit=self.metric.unit,
            better=self.metric.better,
            interval=interval,
            prompts_needed=self.prompts_needed.prompts if self.prompts_needed else None,
            old_is_lower_bound=self.lower_bounds[0],
            new_is_lower_bound=self.lower_bounds[1],
            p_adjusted=test.p_adjusted,
            inconclusive=self.inconclusive,
            cause=self.cause,
            unseen_failure_rate=self.margin.unseen_failure_rate if self.margin else None,
        )


def compare_counts(metric: MetricInfo, old: int, new: int, *, videos: int, prompts: int) -> MetricComparison:
    """Return a row with the numbers of old and new videos that show a fault. It has no test and no verdict yet."""
    test = PairedTest(new - old, None, None, None, prompts, exact=True)
    return MetricComparison(metric, old, new, videos, test, smallest=None)
