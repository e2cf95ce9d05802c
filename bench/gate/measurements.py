"""Measure the difference between two versions on each metric. `verdicts` interprets these numbers."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from bench.analysis.stats.intervals import (
    DECIBELS,
    DECIBELS_PER_RELATIVE_ERROR,
    bootstrap_intervals,
    cluster_codes,
)
from bench.analysis.stats.joint_test import MIN_PROMPTS, PairedScores, mean_over_prompts, run_joint_test
from bench.analysis.stats.sample_size import PromptEstimate, estimate_practical_prompts
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, PairedTest, detectable_difference, mean_per_prompt
from bench.analysis.temporal.switch_scores import JUMP
from metrics.api import MetricInfo
from metrics.cards import apply_card


@dataclass(frozen=True)
class Measurement:
    """The difference between two versions on one metric.

    Attributes:
        metric: The metric, with the limits of its card.
        scores: The scores of both versions.
        prompts: [videos] The prompt of each pair of videos.
        old_mean: The mean of the old version over the prompts, or None if no pair has scores.
        new_mean: The same for the new version.
        test: The test of new minus old.
        equivalent_tests: See `count_equivalent_tests`.
    """

    metric: MetricInfo
    scores: PairedScores
    prompts: Sequence[int]
    old_mean: float | None
    new_mean: float | None
    test: PairedTest
    equivalent_tests: int

    @property
    def loss(self) -> float:
        """The amount by which the new version is worse. Negative if it is better, and 0 if no pair has scores."""
        difference = self.test.difference or 0.0
        return difference if self.metric.better == "lower" else -difference

    @property
    def p_adjusted(self) -> float:
        """The p-value after the correction for all metrics, or 1 if no pair has scores."""
        return 1.0 if self.test.p_adjusted is None else self.test.p_adjusted

    @property
    def is_significant(self) -> bool:
        """True if the difference is significant after the correction for all metrics."""
        return self.p_adjusted < SIGNIFICANCE_LEVEL

    @property
    def std_between_prompts(self) -> float:
        """The standard deviation of the scores between prompts, pooled over both versions."""
        means = mean_per_prompt(np.array([self.scores.old, self.scores.new]), cluster_codes(self.prompts))
        return math.sqrt(np.nanvar(means, axis=1, ddof=1).mean())

    def estimate_prompts(self) -> PromptEstimate | None:
        """Return the number of prompts that would detect the difference."""
        return estimate_practical_prompts(self.test.difference, self.test.std, self.test.n, self.equivalent_tests)

    def estimate_detectable_difference(self) -> float | None:
        """Return the minimum detectable difference, or None if it exceeds the scale on which the scores lie."""
        smallest = detectable_difference(self.test.std, self.test.n, self.equivalent_tests, min_prompts=MIN_PROMPTS)
        if smallest is None:
            return None
        if self.metric.unit == DECIBELS:  # The test measures the relative increase in error.
            return 10 * math.log10(1 + smallest / DECIBELS_PER_RELATIVE_ERROR)
        scale = np.concatenate([[0.0], self.scores.old, self.scores.new])
        return smallest if smallest <= np.nanmax(scale) - np.nanmin(scale) else None


def measure_differences(scores: Sequence[PairedScores], prompts: Sequence[int]) -> list[Measurement]:
    """Test all metrics as one family, and add their means. `prompts` gives the prompt of each pair of videos."""
    return [
        Measurement(
            metric=_with_current_limits(paired.metric),
            scores=paired,
            prompts=prompts,
            old_mean=mean_over_prompts(paired.metric, paired.old, prompts),
            new_mean=mean_over_prompts(paired.metric, paired.new, prompts),
            test=_with_fallback_interval(test, paired, prompts),
            equivalent_tests=equivalent_tests,
        )
        for paired, (test, equivalent_tests) in zip(scores, run_joint_test(scores, prompts), strict=True)
    ]


def _with_current_limits(metric: MetricInfo) -> MetricInfo:
    if metric.name == JUMP.name and metric.is_built_in:  # It has no card, and older bundles store it without a limit.
        return replace(metric, resolution=JUMP.resolution)
    return apply_card(metric)


def _with_fallback_interval(test: PairedTest, paired: PairedScores, prompts: Sequence[int]) -> PairedTest:
    """Add a bootstrap interval to a test that has no sign-flip interval. See `Change.interval`."""
    if test.low is not None or not test.n or paired.metric.unit == DECIBELS:
        return test
    differences = paired.new - paired.old
    (means,) = mean_per_prompt(differences[None], cluster_codes(prompts))
    ((low, high),) = bootstrap_intervals(means[np.isfinite(means)][None], np.arange(test.n))
    return replace(test, low=low, high=high, bootstrapped=True)
