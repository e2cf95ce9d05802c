"""The bootstrap, the sign-flip test, Holm's correction and the Kaplan-Meier estimate agree with SciPy."""

from itertools import combinations

import numpy as np
import pytest
from scipy import stats

from bench.analysis.stats.intervals import RESAMPLES, bootstrap_intervals
from bench.analysis.stats.significance import EXACT_UP_TO, MIN_FLIPS, holm, paired_tests, sign_flip_p
from bench.analysis.stats.survival import estimate_survival, wilson_interval


def scipy_sign_flip_p(differences):
    return stats.permutation_test((differences,), np.mean, permutation_type="samples", n_resamples=np.inf).pvalue


def scipy_bca_interval(samples, statistic):
    """With this seed SciPy draws the same resamples as `bootstrap_intervals`, so only rounding may differ."""
    rng = np.random.default_rng(0)
    return stats.bootstrap(samples, statistic, paired=True, n_resamples=RESAMPLES, rng=rng).confidence_interval


@pytest.mark.parametrize("size", [12, 25, 100])
def test_bca_interval(size):
    values = np.random.default_rng(size).gamma(1.5, size=size)
    (interval,) = bootstrap_intervals(values[None], np.arange(size))
    assert interval == pytest.approx(tuple(scipy_bca_interval((values,), np.mean)), rel=1e-9)


def test_bca_interval_with_unequal_numbers_of_seeds_per_prompt():
    rng = np.random.default_rng(1)
    seeds = rng.integers(1, 5, size=20)
    prompts = np.repeat(np.arange(20), seeds)
    values = rng.lognormal(size=len(prompts))

    def pooled_mean(sums, counts, axis):
        return sums.sum(axis) / counts.sum(axis)

    expected = scipy_bca_interval((np.bincount(prompts, weights=values), seeds), pooled_mean)
    assert bootstrap_intervals(values[None], prompts)[0] == pytest.approx(tuple(expected), rel=1e-9)


@pytest.mark.parametrize("size", [2, 6, 11])
@pytest.mark.parametrize("decimals", [0, 6], ids=["ties", "no ties"])
def test_exact_sign_flip_test(size, decimals):
    differences = np.random.default_rng(size).normal(0.7, 1.5, size).round(decimals)
    assert sign_flip_p(differences[None]) == ([pytest.approx(scipy_sign_flip_p(differences))], True)


def test_sampled_sign_flip_test():
    differences = np.random.default_rng(2).normal(0.5, size=EXACT_UP_TO + 1)
    expected = scipy_sign_flip_p(differences)
    standard_error = np.sqrt(expected * (1 - expected) / MIN_FLIPS)
    assert sign_flip_p(differences[None]) == ([pytest.approx(expected, abs=4 * standard_error)], False)


def test_the_interval_of_a_difference_ends_where_the_test_starts_to_reject():
    differences = np.random.default_rng(3).normal(1.0, size=10)
    (test,) = paired_tests(differences[None], np.zeros((1, 10)), range(10))
    for bound, outward in ((test.low, -1e-6), (test.high, 1e-6)):
        assert scipy_sign_flip_p(differences - (bound + outward)) < 0.05
        assert scipy_sign_flip_p(differences - (bound - outward)) >= 0.05


@pytest.mark.parametrize("seed", range(3))
def test_holm_equals_closed_testing_with_bonferroni(seed):
    """SciPy has no Holm correction, so it supplies the p-values, and the closure principle defines the result."""
    differences = np.random.default_rng(seed).normal(0.8, size=(5, 9))
    p_values = [scipy_sign_flip_p(row) for row in differences]
    subsets = [subset for size in range(1, 6) for subset in combinations(range(5), size)]
    bonferroni = {subset: min(1.0, len(subset) * min(p_values[i] for i in subset)) for subset in subsets}
    expected = [max(p for subset, p in bonferroni.items() if index in subset) for index in range(5)]
    assert holm(p_values) == pytest.approx(expected)
    tests = paired_tests(differences, np.zeros_like(differences), range(9))
    assert [test.p_holm for test in tests] == pytest.approx(expected)


@pytest.mark.parametrize("seed", range(3))
def test_kaplan_meier_with_ties_and_censoring(seed):
    rng = np.random.default_rng(seed)
    seconds = rng.integers(1, 12, size=40).astype(float)
    degraded = rng.random(40) < 0.6
    steps = estimate_survival(seconds.tolist(), degraded.tolist(), prompts=range(40))
    survival = stats.ecdf(stats.CensoredData.right_censored(seconds, ~degraded)).sf
    assert [step.fraction for step in steps] == pytest.approx(survival.evaluate([step.seconds for step in steps]))


@pytest.mark.parametrize("successes", [0, 3, 8])
def test_wilson_interval(successes):
    expected = stats.binomtest(successes, 8).proportion_ci(method="wilson")
    assert wilson_interval(successes / 8, 8) == pytest.approx(tuple(expected))
