"""Test the paired scores of two versions, and give each metric its verdict.

Example: seven of eight videos burn out.
    >>> degradation = MetricInfo("degradation", "Degradation", "0 to 3", "lower", "2")
    >>> old = np.array([0.1, 0.3, 0.2, 0.1, 0.4, 0.2, 0.1, 0.3])
    >>> new = np.array([2.5, 3.0, 1.9, 2.8, 2.2, 3.0, 2.6, 0.2])
    >>> (comparison,) = compare_scores([PairedScores(degradation, old, new)], prompts=range(8))
    >>> comparison.failures
    ('worse by 2.06, p = 0.016',)
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

import numpy as np

from bench._system.console import count_noun
from bench.analysis.metric_names import EXPOSURE
from bench.analysis.regression.added_metrics import is_added
from bench.analysis.regression.metric_comparison import Margin, MarginTest, MetricComparison, Verdict
from bench.analysis.stats.intervals import (
    DECIBELS,
    DECIBELS_PER_RELATIVE_ERROR,
    Array,
    bootstrap_intervals,
    cluster_codes,
    db_to_mse,
    mean_defined,
    mse_to_db,
)
from bench.analysis.stats.sample_size import estimate_prompts_needed, format_estimate
from bench.analysis.stats.significance import (
    SIGNIFICANCE_LEVEL,
    Correction,
    PairedTest,
    detectable_difference,
    fewest_prompts,
    mean_per_prompt,
    paired_tests,
    prompts_needed,
)
from bench.analysis.stats.westfall_young import correct_jointly
from bench.analysis.temporal.derived_scores import BLUR, NOISE
from bench.analysis.temporal.switch_scores import JUMP
from metrics.api import MetricInfo
from metrics.cards import load_cards
from metrics.stability import DEGRADATION, STABLE_TIME, STAGNATION
from metrics.stability.severity import BORDERLINE_MARGIN, CLEAR

MIN_PROMPTS = fewest_prompts(1)
"""No result can be significant with fewer prompts. The number of metrics does not matter."""

MIN_VISIBLE_LOSS = {EXPOSURE: 0.4, NOISE.name: 0.25, BLUR.name: 0.1}
"""The smallest loss that counts, in the metric's unit.

Smaller losses are invisible, and re-encoding alone can cause them.
"""

MIN_RESOLVABLE_LOSS = {
    **{name: card.resolution for name, card in load_cards().items() if card.resolution},
    JUMP.name: 0.1,
}
"""The smallest loss that these built-in metrics can resolve. Does not apply to plugins of the same names."""

NO_GAIN_METRICS = frozenset({NOISE.name, BLUR.name})
"""Metrics whose improvement does not count as "better". Compression, for example, also removes noise."""

LARGE_LOSS = {
    DEGRADATION: Margin(0.5, relative=False),
    STABLE_TIME: Margin(20.0, relative=True),
    STAGNATION: Margin(25.0, relative=False),
}
"""A loss of this size on a built-in metric makes the result inconclusive if it is not significant."""

LARGE_EFFECT = 0.8
"""On other metrics, a loss is large from this many standard deviations between prompts (Cohen's d)."""

LARGE_EFFECT_LEVEL = 0.1
"""The uncorrected p-value of such a loss must also be below this level. With few prompts, d alone is too noisy."""

COLLAPSE_VIDEOS = 7
COLLAPSE_FRACTION = 2 / 3
"""A version has collapsed if at least this many videos, and this fraction of all pairs, newly degrade.

A collapse needs no test. For equal versions, a pair newly degrades with a probability of at most 1/4, so the rule
applies to at most 0.4 % of them.
"""


@dataclass(frozen=True)
class PairedScores:
    """The scores of two versions on one metric.

    Attributes:
        metric: The metric.
        old: [videos] The scores of the old version, with NaN wherever either version has none.
        new: [videos] The scores of the new version for the same prompts and seeds, with NaN in the same places.
        margin: The largest acceptable loss, if the user stated one.
    """

    metric: MetricInfo
    old: Array
    new: Array
    margin: Margin | None = None


def compare_scores(
    scores: Sequence[PairedScores], prompts: Sequence[int], *, no_gain: bool = False
) -> list[MetricComparison]:
    """Test all metrics as one family. The `failures` of each comparison say why its scores would fail a gate.

    Args:
        scores: The scores of each metric.
        prompts: [videos] The prompt of each pair of videos.
        no_gain: If true, no verdict is "better".
    """
    metrics = [paired.metric for paired in scores]
    primary = _find_primary(scores)
    tests = paired_tests(
        np.array([paired.new for paired in scores]),
        np.array([paired.old for paired in scores]),
        prompts,
        [metric.unit == DECIBELS for metric in metrics],
        correct=partial(_correct_differences, metrics=metrics, primary=primary),
    )
    num_tested = sum(test.n > 0 for test in tests)
    comparisons = []
    for index, (paired, test) in enumerate(zip(scores, tests, strict=True)):
        num_tests = count_equivalent_tests(num_tested, is_primary=index == primary, has_primary=primary is not None)
        comparison = _describe_test(paired, prompts, test, num_tests, no_gain=no_gain)
        comparisons.append(_apply_gate(comparison, paired, prompts))
    return comparisons


def is_degradation(metric: MetricInfo) -> bool:
    """Return whether a metric is the built-in `degradation`, and not a plugin file's metric of the same name."""
    return metric.name == DEGRADATION and is_added(metric)


def count_equivalent_tests(num_metrics: int, *, is_primary: bool, has_primary: bool) -> int:
    """Return the number of Bonferroni-corrected tests for which a sample size also suffices for the gate's test."""
    if num_metrics <= 1:
        return 1
    if is_primary:
        return 2
    return 2 * num_metrics if has_primary else num_metrics


def _find_primary(scores: Sequence[PairedScores]) -> int | None:
    """Return the index of degradation if it gets its own test, at half of the significance level.

    The other metrics keep that half if degradation changes too little to be called worse. This condition ignores the
    signs of the changes, so the permutation test remains valid.
    """
    if sum(np.isfinite(paired.old).any() for paired in scores) < 2:
        return None
    for index, paired in enumerate(scores):
        if is_degradation(paired.metric):
            mean_change = mean_defined(np.abs(paired.new - paired.old).tolist()) or 0.0
            return index if mean_change >= _smallest_loss(paired.metric) else None
    return None


def _correct_differences(differences: Array, metrics: Sequence[MetricInfo], primary: int | None) -> Correction:
    """Apply the joint correction to differences of new minus old, which are errors for metrics in decibels."""
    losses = differences.copy()
    for row, metric in enumerate(metrics):
        lower_is_better = metric.better == "lower"
        if metric.unit == DECIBELS:
            lower_is_better = not lower_is_better
        if not lower_is_better:
            losses[row] = -differences[row]
    return correct_jointly(losses, primary)


def _describe_test(
    paired: PairedScores, prompts: Sequence[int], test: PairedTest, num_tests: int, *, no_gain: bool
) -> MetricComparison:
    """Complete the test of one metric with the means, the verdict and the sample size."""
    metric = paired.metric
    verdict = _decide_verdict(metric, test, no_gain=no_gain)
    estimate = None
    if verdict == "no difference shown":
        estimate = estimate_prompts_needed(test.difference, test.std, test.n, num_tests)
    if verdict == "worse" and _may_be_encoding(paired, test):
        verdict = "not worse"
    if metric.unit != DECIBELS:
        test = _with_fallback_interval(test, paired.new - paired.old, prompts)
    return MetricComparison(
        metric,
        old=_mean_over_prompts(metric, paired.old, prompts),
        new=_mean_over_prompts(metric, paired.new, prompts),
        videos=int(np.isfinite(paired.old).sum()),
        test=test,
        p=test.p_holm,
        smallest=_detectable_difference(metric, test, num_tests),
        verdict=verdict,
        prompts_needed=estimate,
    )


def _decide_verdict(metric: MetricInfo, test: PairedTest, *, no_gain: bool) -> Verdict:
    if test.difference is None:
        return "not compared"
    if not test.difference and not test.std:
        return "equal"
    if test.p_adjusted is None or test.p_adjusted >= SIGNIFICANCE_LEVEL:
        return "no difference shown"
    loss = test.difference if metric.better == "lower" else -test.difference
    if loss > 0:
        return "worse" if loss >= _smallest_loss(metric) else "not worse"
    if no_gain or metric.name in NO_GAIN_METRICS:
        return "not worse"
    return "better"


def _smallest_loss(metric: MetricInfo) -> float:
    """Return the smallest loss that counts as worse."""
    limits = MIN_RESOLVABLE_LOSS if is_added(metric) else MIN_VISIBLE_LOSS
    return limits.get(metric.name, 0.0)


def _may_be_encoding(paired: PairedScores, test: PairedTest) -> bool:
    """Return whether degradation rises no more than another encoding can cause, and no video newly degrades."""
    if not is_degradation(paired.metric) or test.difference is None:
        return False
    return test.difference < BORDERLINE_MARGIN and _count_newly_degraded(paired) == 0


def _count_newly_degraded(degradation: PairedScores) -> int:
    """Return the number of pairs in which only the new video degrades, by a difference that the metric can resolve."""
    crosses_threshold = (degradation.old < CLEAR) & (degradation.new >= CLEAR)
    is_resolvable = degradation.new - degradation.old >= _smallest_loss(degradation.metric)
    return int(np.sum(crosses_threshold & is_resolvable))


def _apply_gate(comparison: MetricComparison, paired: PairedScores, prompts: Sequence[int]) -> MetricComparison:
    """Add the reason why a metric fails the gate, or mark it as inconclusive."""
    limit = paired.margin.of(comparison.old or 0.0) if paired.margin else 0.0
    if paired.margin and limit:  # A relative margin is undefined if the mean is 0.
        margin_test, failure = _test_margin(paired, prompts, paired.margin, limit)
        return replace(comparison, margin=margin_test, failures=(failure,) if failure else ())
    if comparison.verdict == "worse":
        return replace(comparison, failures=(comparison.worse_by,))
    if collapse := _describe_collapse(comparison, paired):
        return replace(comparison, verdict="worse", prompts_needed=None, failures=(collapse,))
    if comparison.verdict != "no difference shown":
        return comparison
    if comparison.test.n < MIN_PROMPTS:
        failure = (
            f"{count_noun(comparison.test.n, 'prompt is', 'prompts are')} too few to detect any loss: at least "
            f"{MIN_PROMPTS} are needed for a significant result, and usually many more for 80% power"
        )
        return replace(comparison, failures=(failure,))
    return replace(comparison, inconclusive=_is_large_loss(comparison, paired, prompts))


def _describe_collapse(comparison: MetricComparison, paired: PairedScores) -> str:
    """Return how many videos newly degrade if the version has collapsed, and otherwise an empty string."""
    if not is_degradation(paired.metric) or comparison.loss is None or comparison.loss <= 0:
        return ""
    count = _count_newly_degraded(paired)
    if count < COLLAPSE_VIDEOS or count / comparison.videos < COLLAPSE_FRACTION:
        return ""
    return f"{count} of {comparison.videos} videos newly degrade, which counts as worse at any p-value"


def _is_large_loss(comparison: MetricComparison, paired: PairedScores, prompts: Sequence[int]) -> bool:
    """Return whether a measured loss is too large for a plain pass."""
    metric = paired.metric
    loss = comparison.loss
    if loss is None or loss <= 0 or loss < _smallest_loss(metric):
        return False
    if is_added(metric) and metric.name in LARGE_LOSS:
        return loss >= LARGE_LOSS[metric.name].of(comparison.old or 0.0)
    if comparison.test.p is None or comparison.test.p >= LARGE_EFFECT_LEVEL:
        return False
    means = mean_per_prompt(np.array([paired.old, paired.new]), cluster_codes(prompts))
    pooled_std = math.sqrt(np.nanvar(means, axis=1, ddof=1).mean())
    return loss >= LARGE_EFFECT * pooled_std


def _test_margin(paired: PairedScores, prompts: Sequence[int], margin: Margin, limit: float) -> tuple[MarginTest, str]:
    """Test whether the loss is smaller than a margin, which is `limit` in the metric's unit.

    All margins must hold at once, so their tests need no correction for multiple comparisons.

    Returns:
        The test, and why it fails the gate (empty if it does not).

    Source: Berger (1982), Multiparameter hypothesis testing and acceptance sampling, Technometrics 24(4).
    """
    if paired.metric.better == "lower":
        first, second = paired.new, paired.old + limit
    else:
        first, second = paired.old - limit, paired.new
    (excess,) = paired_tests(first[None], second[None], prompts, [paired.metric.unit == DECIBELS])  # loss minus margin
    if excess.difference is None or excess.p is None:
        return MarginTest(margin, limit, shown=False, prompts=None), ""
    allowed = f"{limit:.3g} ({margin})" if margin.relative else f"{limit:.3g}"
    if excess.difference >= 0:
        failure = f"worse by {excess.difference + limit:.3g}, and the margin allows less than {allowed}"
        return MarginTest(margin, limit, shown=False, prompts=None), failure
    needed = prompts_needed(excess.difference, excess.std, 1)
    if excess.p < SIGNIFICANCE_LEVEL:
        return MarginTest(margin, limit, shown=True, prompts=needed), ""
    failure = f"a loss of {allowed} or more is not ruled out"
    if estimate := estimate_prompts_needed(excess.difference, excess.std, excess.n, 1):
        failure += f": that would take {format_estimate(estimate)}, and there are {excess.n}"
    return MarginTest(margin, limit, shown=False, prompts=needed), failure


def _with_fallback_interval(test: PairedTest, differences: Array, prompts: Sequence[int]) -> PairedTest:
    """Add a bootstrap interval to a test that has no sign-flip interval. See `Change.interval`."""
    if test.low is not None or not test.n:
        return test
    (means,) = mean_per_prompt(differences[None], cluster_codes(prompts))
    ((low, high),) = bootstrap_intervals(means[np.isfinite(means)][None], np.arange(test.n))
    return replace(test, low=low, high=high, bootstrapped=True)


def _mean_over_prompts(metric: MetricInfo, values: Array, prompts: Sequence[int]) -> float | None:
    """Average one value per video over seeds and then over prompts. Decibels are averaged as mean squared errors."""
    is_decibels = metric.unit == DECIBELS
    if is_decibels:
        values = db_to_mse(values)
    (means,) = mean_per_prompt(values[None], cluster_codes(prompts))
    mean = mean_defined(means.tolist())
    return mse_to_db(mean) if is_decibels else mean


def _detectable_difference(metric: MetricInfo, test: PairedTest, num_tests: int) -> float | None:
    """Return the minimum detectable difference of a test. For decibels, convert the relative increase in error."""
    smallest = detectable_difference(test.std, test.n, num_tests, min_prompts=MIN_PROMPTS)
    if smallest is None or metric.unit != DECIBELS:
        return smallest
    return 10 * math.log10(1 + smallest / DECIBELS_PER_RELATIVE_ERROR)
