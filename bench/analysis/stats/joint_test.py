"""The test of two models on all of their metrics at once, which `compare` and `report` share.

An ablation puts the metrics of several pairs of models into the same family.

Example:
    >>> cuts = MetricInfo("scuts", "SCuts", "cuts", "lower", "1")
    >>> ((test, _),) = run_joint_test([PairedScores(cuts, old=np.zeros(6), new=np.arange(1.0, 7.0))], prompts=range(6))
    >>> test.difference, test.p_adjusted
    (3.5, 0.03125)
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

import numpy as np

from bench.analysis.stats.intervals import DECIBELS, Array, cluster_codes, db_to_mse, mean_defined, mse_to_db
from bench.analysis.stats.significance import Correction, PairedTest, fewest_prompts, mean_per_prompt, paired_tests
from bench.analysis.stats.westfall_young import correct_jointly
from metrics.api import MetricInfo
from metrics.cards import apply_card
from metrics.stability import DEGRADATION

MIN_PROMPTS = fewest_prompts(1)
"""No result can be significant with fewer prompts. The number of metrics does not matter."""


@dataclass(frozen=True)
class PairedScores:
    """The scores of two models on one metric. Swapping the models changes no p-value.

    Attributes:
        metric: The metric.
        old: [videos] The scores of one model, with NaN wherever either model has none.
        new: [videos] The scores of the other model for the same prompts and seeds, with NaN in the same places.
    """

    metric: MetricInfo
    old: Array
    new: Array

    @property
    def num_pairs(self) -> int:
        """The number of pairs in which both videos have a score."""
        return int(np.isfinite(self.old).sum())


def run_joint_test(scores: Sequence[PairedScores], prompts: Sequence[int]) -> list[tuple[PairedTest, int]]:
    """Test all metrics as one family. `prompts` gives the prompt of each pair of videos.

    Returns:
        For each metric, the test of new minus old, and its `count_equivalent_tests`.
    """
    metrics = [paired.metric for paired in scores]
    num_tested = sum(paired.num_pairs > 0 for paired in scores)
    primary = _find_primary(scores) if num_tested > 1 else None
    tests = paired_tests(
        np.array([paired.new for paired in scores]),
        np.array([paired.old for paired in scores]),
        prompts,
        [metric.unit == DECIBELS for metric in metrics],
        correct=partial(_correct_differences, metrics=metrics, primary=primary),
    )
    return [
        (test, count_equivalent_tests(num_tested, is_primary=index == primary, has_primary=primary is not None))
        for index, test in enumerate(tests)
    ]


def bound_interval(test: PairedTest, paired: PairedScores, prompts: Sequence[int]) -> PairedTest:
    """Give a test whose corrected interval is unbounded the range of its prompts' differences.

    That is the widest bounded interval of the sign-flip test. From `MIN_PROMPTS` on, its coverage exceeds 95%.
    """
    if test.low is not None or test.n < MIN_PROMPTS or paired.metric.unit == DECIBELS:
        return test
    differences = mean_per_prompt((paired.new - paired.old)[None], cluster_codes(prompts))
    return replace(test, low=float(np.nanmin(differences)), high=float(np.nanmax(differences)))


def is_degradation(metric: MetricInfo) -> bool:
    """Return whether a metric is the built-in `degradation`."""
    return metric.name == DEGRADATION and metric.is_built_in


def count_equivalent_tests(num_metrics: int, *, is_primary: bool, has_primary: bool) -> int:
    """Return the number of Bonferroni-corrected tests for which a sample size also suffices for the joint test."""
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
    indices = [index for index, paired in enumerate(scores) if is_degradation(paired.metric)]
    if len(indices) != 1:  # No pair of an ablation is preferred.
        return None
    paired = scores[indices[0]]
    mean_change = mean_defined(np.abs(paired.new - paired.old).tolist()) or 0.0
    return indices[0] if mean_change >= apply_card(paired.metric).resolution else None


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


def mean_over_prompts(metric: MetricInfo, values: Array, prompts: Sequence[int]) -> float | None:
    """Average one value per video over seeds and then over prompts. Decibels are averaged as mean squared errors."""
    is_decibels = metric.unit == DECIBELS
    if is_decibels:
        values = db_to_mse(values)
    (means,) = mean_per_prompt(values[None], cluster_codes(prompts))
    mean = mean_defined(means.tolist())
    return mse_to_db(mean) if is_decibels else mean
