"""Paired sign-flip tests between models, with Holm's correction for multiple comparisons.

Each confidence interval is obtained by inverting its test at the corrected level, so it agrees with the corrected
p-value.

Example:
    >>> better = np.array([[4.0, 5.0, 6.0, 4.0, 5.0, 7.0]])
    >>> (test,) = paired_tests(better, np.ones((1, 6)), range(6))
    >>> test.p_holm, round(test.low, 6), round(test.high, 6)
    (0.03125, 3.0, 6.0)
"""

import math
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from statistics import NormalDist
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from bench.analysis.stats.intervals import (
    DECIBELS_PER_RELATIVE_ERROR,
    MATMUL_BLOCK,
    Array,
    Interval,
    blocked_matmul,
    cluster_codes,
    db_to_mse,
    group_rows_by_mask,
    mse_to_db,
)

SIGNIFICANCE_LEVEL = 0.05
"""The family-wise significance level."""

MIN_MEAN_RANK_PROMPTS = 7
"""The fewest prompts with which Table 1 can have a clear leader; see `mean_rank.py`."""

POWER = 0.8
"""The statistical power used for sample sizes and detectable differences."""

EXACT_UP_TO = 14
"""Up to this many prompts, all 2^n sign patterns (16,384) are enumerated. With more, they are sampled."""

MIN_FLIPS = 20000
"""Minimum number of sampled sign patterns. The standard error is then 0.0015 at p = 0.05."""

FLIPS_PER_TEST = 40
"""Sampled sign patterns per test in a family, which keeps the smallest corrected p-value below 0.025."""

ROUNDING = 1e-9
"""A mean difference below this fraction of the standard deviation is rounding error and counts as 0."""

MIN_MSE = 1e-20
"""The mean squared error that represents identical videos (200 dB)."""

TESTS_PER_BATCH = 50
"""Number of tests that are computed at once, to limit memory use."""


@dataclass(frozen=True)
class PairedTest:
    """The paired test of two models, over the prompts for which both have a value.

    Attributes:
        difference: The mean of first minus second, or None if they share no prompt.
        low: Lower bound of the confidence interval. None if the interval is unbounded, as with fewer than six prompts,
            or if all differences are equal.
        high: Upper bound of the interval.
        p: The two-sided p-value of the sign-flip test, or None if they share no prompt.
        n: Number of prompts for which both have a value.
        exact: True if all sign patterns were enumerated.
        std: Sample standard deviation (ddof=1) of the per-prompt differences, or None for fewer than two prompts.
        p_holm: The p-value after Holm's correction.
        bootstrapped: Whether `compare` filled `low` and `high` with a bootstrap interval because the test gives none.
        p_adjusted: The corrected p-value with which the interval agrees. Equals `p_holm` unless `paired_tests` was
            given another correction.
    """

    difference: float | None
    low: float | None
    high: float | None
    p: float | None
    n: int
    exact: bool
    std: float | None = None
    p_holm: float | None = None
    bootstrapped: bool = False
    p_adjusted: float | None = None


class Correction(NamedTuple):
    """A correction for multiple comparisons.

    Attributes:
        p_values: The corrected p-value of each test, or None for a test without data.
        levels: The level below which each test's uncorrected p-value is significant. It never exceeds
            `SIGNIFICANCE_LEVEL`, so a correction cannot narrow an interval.
    """

    p_values: list[float | None]
    levels: Array


def paired_tests(
    first: Array,
    second: Array,
    prompts: Sequence[Hashable],
    levels: Sequence[bool] = (),
    *,
    correct: Callable[[Array], Correction] | None = None,
) -> list[PairedTest]:
    """Test several pairs of models as one family.

    Differences are first averaged over seeds. Under the null hypothesis that the two models are exchangeable for each
    prompt, every sign pattern of these differences is equally likely. No distribution is assumed. The smallest possible
    p-value with n prompts is 2^(1-n).

    Args:
        first: [pairs, videos] The values of the first model of each pair. NaN and infinities are undefined.
        second: [pairs, videos] The values of the second model, on the same prompts and seeds.
        prompts: [videos] The prompt of each column.
        levels: [pairs] True for pairs in decibels. They are tested as mean squared errors, and the results are
            converted back to decibels. Empty if there are no such pairs.
        correct: A correction to use instead of Holm's. It receives the differences as [pairs, prompts], with NaN where
            undefined, and as mean squared errors for pairs in decibels.
    """
    rows = np.flatnonzero(levels)
    if len(rows):
        first = first.copy()
        second = second.copy()
        first[rows], second[rows] = db_to_mse(first[rows]), db_to_mse(second[rows])
    tests = _run_tests(first, second, prompts, correct)
    for row in rows:
        tests[row] = _convert_to_decibels(tests[row], first[row], second[row], prompts)
    return tests


def _run_tests(
    first: Array, second: Array, prompts: Sequence[Hashable], correct: Callable[[Array], Correction] | None
) -> list[PairedTest]:
    with np.errstate(invalid="ignore"):
        differences = mean_per_prompt(first - second, cluster_codes(prompts))
    num_tests = int(np.isfinite(differences).any(axis=1).sum())
    batches = _split_into_batches(differences)
    tests = [PairedTest(None, None, None, None, 0, exact=True)] * len(first)
    for rows, batch in batches:
        for row, test in zip(rows, _test_batch(batch, num_tests), strict=True):
            tests[row] = test

    p_values = [test.p for test in tests]
    p_holm = holm(p_values)
    correction = correct(differences) if correct else Correction(p_holm, _holm_levels(p_values))
    for rows, batch in batches:
        intervals = _invert_test(batch, correction.levels[rows], num_tests)
        for row, (low, high) in zip(rows, intervals, strict=True):
            tests[row] = replace(
                tests[row], low=low, high=high, p_holm=p_holm[row], p_adjusted=correction.p_values[row]
            )
    return tests


def _split_into_batches(differences: Array) -> list[tuple[NDArray[np.int64], Array]]:
    """Group the rows that are defined for the same prompts. Return the indices and defined values of each batch."""
    batches = []
    for rows, is_defined in group_rows_by_mask(np.isfinite(differences)):
        if not is_defined.any():
            continue
        num_batches = math.ceil(len(rows) / TESTS_PER_BATCH)
        for batch_rows in np.array_split(rows, num_batches):
            batches.append((batch_rows, np.ascontiguousarray(differences[batch_rows][:, is_defined])))
    return batches


def _test_batch(differences: Array, num_tests: int) -> list[PairedTest]:
    """Return the test of each row of finite differences, without an interval or a correction."""
    num_prompts = differences.shape[1]
    p_values, exact = sign_flip_p(differences, num_tests)
    means = differences.mean(axis=1).tolist()
    stds = differences.std(axis=1, ddof=1).tolist() if num_prompts > 1 else [None] * len(means)
    tests = []
    for mean, std, p in zip(means, stds, p_values, strict=True):
        is_rounding_error = std is not None and abs(mean) <= ROUNDING * std
        tests.append(PairedTest(0.0 if is_rounding_error else mean, None, None, p, num_prompts, exact, std))
    return tests


def _convert_to_decibels(test: PairedTest, first: Array, second: Array, prompts: Sequence[Hashable]) -> PairedTest:
    """Convert the test of two rows of mean squared errors, each of shape [videos], to decibels.

    The standard deviation is a first-order approximation. Decibels are a ratio, so there is no interval or standard
    deviation if one model has zero error.
    """
    if test.difference is None:
        return test
    both = np.where(np.isfinite(first) & np.isfinite(second), [first, second], np.nan)
    first_mse, second_mse = np.nanmean(mean_per_prompt(both, cluster_codes(prompts)), axis=1).tolist()
    test = replace(test, difference=mse_to_db(first_mse / second_mse) if test.difference else 0.0)
    if min(first_mse, second_mse) < 2 * MIN_MSE:
        return replace(test, low=None, high=None, std=None)

    def to_decibels(difference: float | None) -> float | None:
        return None if difference is None else mse_to_db(max(second_mse + difference, MIN_MSE) / second_mse)

    std = None if test.std is None else DECIBELS_PER_RELATIVE_ERROR * test.std / second_mse
    return replace(test, low=to_decibels(test.high), high=to_decibels(test.low), std=std)


def mean_per_prompt(values: Array, codes: NDArray[np.int64]) -> Array:
    """Average each row over the seeds of each prompt. The result is [rows, prompts], with NaN where undefined.

    Args:
        values: [rows, videos] NaN and infinities are undefined.
        codes: [videos] The prompt index of each video.
    """
    defined = np.isfinite(values)
    sums = _sum_per_prompt(np.where(defined, values, 0.0), codes)
    counts = _sum_per_prompt(defined.astype(np.float64), codes)
    means: Array = np.divide(sums, counts, where=counts > 0, out=np.full(sums.shape, np.nan))
    return means


def _sum_per_prompt(values: Array, codes: NDArray[np.int64]) -> Array:
    num_prompts = int(codes.max(initial=-1)) + 1
    sums = [np.bincount(codes, weights=row, minlength=num_prompts) for row in values]
    return np.array(sums, np.float64).reshape(len(values), num_prompts)


def sign_flip_p(differences: Array, tests: int = 1) -> tuple[list[float], bool]:
    """Return the two-sided p-value of each row's mean difference, and whether the p-values are exact.

    Args:
        differences: [rows, n] Finite paired differences, with n >= 1. The test is exact for n <= `EXACT_UP_TO`.
        tests: The size of the Holm family. Larger families need more sampled sign patterns.

    Source: Fisher (1935), The Design of Experiments, section 21; Monte-Carlo form with (b + 1) / (m + 1):
    Phipson and Smyth (2010), Permutation p-values should never be zero.
    """
    signs, exact = sign_patterns(differences.shape[1], tests)
    flipped = np.abs(blocked_matmul(signs, differences.T))
    observed = np.abs(differences.sum(axis=1))
    # Sums of the same numbers in another order differ in the last bits; those are ties, not smaller values.
    extreme = np.sum(flipped >= observed - 1e-9 * np.abs(differences).sum(axis=1), axis=0)
    p_values = extreme / len(flipped) if exact else (extreme + 1) / (len(flipped) + 1)
    return p_values.tolist(), exact


def _invert_test(differences: Array, levels: Array, tests: int) -> list[Interval]:
    """Return for each row the range of mean differences that `sign_flip_p` does not reject at the row's level.

    A sign pattern is as extreme as the observed one if the hypothesized difference lies between the mean of the
    flipped prompts and the mean of the others. The bounds are thus order statistics of these means.

    Source: Hartigan (1969), Using subsample values as typical values, JASA 64(328).
    """
    signs, exact = sign_patterns(differences.shape[1], tests)
    num_prompts = signs.shape[1]
    means = differences.mean(axis=1, keepdims=True)
    num_kept = (num_prompts + signs.sum(axis=1, dtype=np.int64)) / 2
    is_mixed = (num_kept > 0) & (num_kept < num_prompts)  # keeping or flipping all signs is always as extreme
    if not is_mixed.any():
        return [(None, None)] * len(differences)

    # Means of the kept and of the flipped prompts, relative to the overall mean: [rows, patterns]
    kept_sums = np.ascontiguousarray(blocked_matmul(signs[is_mixed], (differences - means).T).T) / 2
    kept_means = kept_sums / num_kept[is_mixed]
    flipped_means = -kept_sums / (num_prompts - num_kept[is_mixed])

    num_patterns = len(signs) if exact else len(signs) + 1
    ranks = np.ceil(levels * num_patterns).astype(int) - 1 - (num_patterns - int(is_mixed.sum()))
    low_offsets = _order_statistics(np.minimum(kept_means, flipped_means), ranks)
    high_offsets = _order_statistics(-np.maximum(kept_means, flipped_means), ranks)
    intervals: list[Interval] = []
    for row, (mean, rank) in enumerate(zip(means[:, 0].tolist(), ranks.tolist(), strict=True)):
        low = mean + float(low_offsets[row])
        high = mean - float(high_offsets[row])
        is_informative = rank >= 0 and high - low > ROUNDING * float(np.abs(differences[row]).max())
        intervals.append((low, high) if is_informative else (None, None))
    return intervals


def _order_statistics(values: Array, ranks: NDArray[np.int64]) -> Array:
    """Return for each row its value of the given rank, where rank 0 is the minimum."""
    ranks = np.maximum(ranks, 0)
    last = int(ranks.max())
    smallest = np.sort(np.partition(values, last)[:, : last + 1])
    selected: Array = np.take_along_axis(smallest, ranks[:, None], axis=1)[:, 0]
    return selected


@lru_cache(maxsize=4)
def sign_patterns(n: int, tests: int) -> tuple[NDArray[np.int8], bool]:
    """Return sign patterns of shape [patterns, n], and whether they are all 2^n.

    A complete set starts with the pattern that flips nothing, and its second half holds the mirror images of the first.
    Sampling uses a fixed seed.
    """
    if n <= EXACT_UP_TO:
        bits = (np.arange(2**n)[:, None] >> np.arange(n)) & 1
        return (1 - 2 * bits).astype(np.int8), True
    rng = np.random.default_rng(0)
    flips = _count_flips(tests)
    blocks = []
    for first in range(0, flips, MATMUL_BLOCK):
        bits = rng.integers(0, 2, size=(min(MATMUL_BLOCK, flips - first), n))
        blocks.append((1 - 2 * bits).astype(np.int8))
    return np.concatenate(blocks), False


def _count_flips(tests: int) -> int:
    return max(MIN_FLIPS, FLIPS_PER_TEST * tests)


def holm(p_values: Sequence[float | None]) -> list[float | None]:
    """Apply Holm's correction to a family of p-values. The order is kept, and None stays None.

    Source: Holm (1979), A simple sequentially rejective multiple test procedure, Scand. J. Statist. 6(2).
    """
    order = sorted((p, index) for index, p in enumerate(p_values) if p is not None)
    adjusted: list[float | None] = [None] * len(p_values)
    running = 0.0
    for rank, (p, index) in enumerate(order):
        running = max(running, min(1.0, (len(order) - rank) * p))
        adjusted[index] = running
    return adjusted


def _holm_levels(p_values: Sequence[float | None]) -> Array:
    """Return the level that Holm's procedure applies to each p-value. It is constant after the first non-rejection."""
    order = sorted((p, index) for index, p in enumerate(p_values) if p is not None)
    levels = np.full(len(p_values), SIGNIFICANCE_LEVEL)
    level = 0.0
    has_stopped = False
    for rank, (p, index) in enumerate(order):
        if not has_stopped:
            level = SIGNIFICANCE_LEVEL / (len(order) - rank)
            has_stopped = p >= level
        levels[index] = level
    return levels


def fewest_prompts(tests: int) -> int:
    """Return the minimum number of prompts with which any of `tests` Holm-corrected tests can be significant."""
    return math.ceil(1 + math.log2(tests / SIGNIFICANCE_LEVEL))


def prompts_needed(difference: float, std: float | None, tests: int) -> int | None:
    """Return the number of prompts with which the sign-flip test detects a known difference with probability `POWER`.

    With the effect size d = difference / std, this is ((z_{1 - a/2} sqrt(1 + d²) + z_{power}) / d)². The root accounts
    for the sign-flip distribution, whose variance includes the squared mean. The level a is Bonferroni-corrected, as
    Holm's procedure requires for the smallest p-value. The result is None if `std` is unknown or the difference is 0.

    Args:
        difference: The mean difference to detect.
        std: The standard deviation of the per-prompt differences.
        tests: The size of the Holm family, at least 1.
    """
    if std is None or not difference:
        return None
    critical_z = NormalDist().inv_cdf(1 - SIGNIFICANCE_LEVEL / tests / 2)
    root = (critical_z * math.hypot(std, difference) + NormalDist().inv_cdf(POWER) * std) / difference
    return max(fewest_prompts(tests), math.ceil(root**2))


def detectable_difference(
    std: float | None, prompts: int, tests: int, *, min_prompts: int | None = None
) -> float | None:
    """Return the minimum detectable mean difference, or None if no difference can be detected.

    This solves the sample size of a paired t-test for the difference: (z_{1 - a/2} + z_{power}) * std / sqrt(n - z^2 /
    2). The level and power are those of `prompts_needed`. Nothing can be detected with fewer than `min_prompts`, which
    defaults to the minimum under Holm's correction.

    Source: Guenther (1981), Sample size formulas for normal theory t tests, The American Statistician 35(4).
    """
    critical_z = NormalDist().inv_cdf(1 - SIGNIFICANCE_LEVEL / tests / 2)
    effective_prompts = prompts - critical_z**2 / 2
    if not std or effective_prompts <= 0 or prompts < (min_prompts or fewest_prompts(tests)):
        return None
    return (critical_z + NormalDist().inv_cdf(POWER)) * std / math.sqrt(effective_prompts)
