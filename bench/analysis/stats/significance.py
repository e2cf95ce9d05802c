"""Paired tests between methods: sign flips of their differences per prompt, corrected for testing many pairs.

An interval holds every difference that the same flips do not rule out, at the level that the correction leaves to its
test: it never says something else than the p-value beside it.

Example:
    >>> better = np.array([[4.0, 5.0, 6.0, 4.0, 5.0, 7.0]])
    >>> (test,) = paired_tests(better, np.ones((1, 6)), range(6))
    >>> test.p_holm, round(test.low, 6), round(test.high, 6)
    (0.03125, 3.0, 6.0)
"""

from __future__ import annotations

import math
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from statistics import NormalDist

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
"""Level of the corrected tests."""

POWER = 0.8
"""Probability of a significant result at which a number of prompts is called enough."""

EXACT_UP_TO = 14
"""Most prompts for which all 2^n sign flips are tried (16,384); beyond, they are drawn at random."""

MIN_FLIPS = 20000
"""Fewest random sign flips of a Monte-Carlo test: standard error 0.0015 at p = 0.05."""

FLIPS_PER_TEST = 40
"""Random sign flips for each test that shares the level: Holm's correction then leaves the smallest p below 0.025."""

ROUNDING = 1e-9
"""Share of the spread below which a mean difference is the rounding of a sum: equal scores."""

MIN_MSE = 1e-20
"""The error that stands for none, that of identical videos: 200 dB."""

TESTS_PER_BATCH = 50
"""Tests whose flips are in memory together."""


@dataclass(frozen=True)
class PairedTest:
    """The difference of two methods over the prompts for which both have a value.

    Attributes:
        difference: mean over prompts of first minus second, or None if they share no prompt.
        low: lower end of the differences that the corrected test does not rule out, or None where it rules out none,
            as with fewer than six prompts, and for equal differences.
        high: upper end, likewise.
        p: two-sided p-value of the sign-flip test, or None if they share no prompt.
        n: prompts for which both have a value.
        exact: True if every sign flip was tried.
        std: sample standard deviation (n - 1) of the prompts' differences, or None for fewer than two prompts.
        p_holm: the p-value corrected for all tests that were made together.
        bootstrapped: Whether `compare` filled `low` and `high` with a bootstrap interval because the test gives none.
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


def paired_tests(
    first: Array, second: Array, prompts: Sequence[Hashable], levels: Sequence[bool] = ()
) -> list[PairedTest]:
    """Returns the tests of many pairs of methods, corrected for making all of them.

    The differences are averaged over seeds, then the signs of the prompts' differences are flipped: under the null
    hypothesis that the methods are exchangeable for each prompt, every sign pattern is equally likely. No distribution
    is assumed. The smallest p that n prompts can give is 2^(1-n).

    Args:
        first: [pairs, videos] values of the first method of each pair; NaN and infinities are undefined.
        second: [pairs, videos] values of the second one, on the same prompts and seeds.
        prompts: [videos] the prompt of each column.
        levels: [pairs] which of them are in decibels: they are tested as the errors that they stand for, and the
            difference of the mean errors is told in decibels; none if empty.
    """
    rows = np.flatnonzero(levels)
    if len(rows):
        first, second = first.copy(), second.copy()
        first[rows], second[rows] = db_to_mse(first[rows]), db_to_mse(second[rows])
    found = _run_tests(first, second, prompts)
    for row in rows:
        found[row] = _convert_to_decibels(found[row], first[row], second[row], prompts)
    return found


def _run_tests(first: Array, second: Array, prompts: Sequence[Hashable]) -> list[PairedTest]:
    with np.errstate(invalid="ignore"):
        differences = mean_per_prompt(first - second, cluster_codes(prompts))
    known = np.isfinite(differences)
    tests = int(known.any(axis=1).sum())
    groups = [
        (row, np.ascontiguousarray(differences[row][:, defined]))
        for rows, defined in group_rows_by_mask(known)
        for row in np.array_split(rows, -(-len(rows) // TESTS_PER_BATCH))
        if defined.any()
    ]
    found = [PairedTest(None, None, None, None, 0, exact=True)] * len(first)
    for rows, x in groups:
        p_values, exact = sign_flip_p(x, tests)
        stds = x.std(axis=1, ddof=1).tolist() if x.shape[1] > 1 else [None] * len(rows)
        for row, mean, p, std in zip(rows, x.mean(axis=1).tolist(), p_values, stds, strict=True):
            mean = 0.0 if std is not None and abs(mean) <= ROUNDING * std else mean
            found[row] = PairedTest(mean, None, None, p, x.shape[1], exact, std)
    corrected = holm([test.p for test in found])
    levels = _holm_levels([test.p for test in found])
    for rows, x in groups:
        for row, (low, high) in zip(rows, _invert_test(x, levels[rows], tests), strict=True):
            found[row] = replace(found[row], low=low, high=high, p_holm=corrected[row])
    return found


def _convert_to_decibels(test: PairedTest, first: Array, second: Array, prompts: Sequence[Hashable]) -> PairedTest:
    """Returns the test of two rows of errors, [videos] each, its numbers in decibels; the spread to first order.

    Decibels are a ratio, so against a row without any error there is neither an interval nor a spread.
    """
    if test.difference is None:
        return test
    both = np.where(np.isfinite(first) & np.isfinite(second), [first, second], np.nan)
    own, usual = np.nanmean(mean_per_prompt(both, cluster_codes(prompts)), axis=1).tolist()
    test = replace(test, difference=mse_to_db(own / usual) if test.difference else 0.0)
    if min(own, usual) < 2 * MIN_MSE:
        return replace(test, low=None, high=None, std=None)

    def level(difference: float | None) -> float | None:
        return None if difference is None else mse_to_db(max(usual + difference, MIN_MSE) / usual)

    std = None if test.std is None else DECIBELS_PER_RELATIVE_ERROR * test.std / usual
    return replace(test, low=level(test.high), high=level(test.low), std=std)


def mean_per_prompt(values: Array, codes: NDArray[np.int64]) -> Array:
    """Returns the mean of each row on each prompt, [rows, prompts]; NaN where no value of any seed is defined.

    Args:
        values: [rows, videos]; NaN and infinities are undefined.
        codes: [videos] number of the prompt of each.
    """
    defined, k = np.isfinite(values), int(codes.max(initial=-1)) + 1
    sums, counts = (
        np.array([np.bincount(codes, weights=row, minlength=k) for row in table]).reshape(len(values), k)
        for table in (np.where(defined, values, 0.0), defined)
    )
    means: Array = np.divide(sums, counts, where=counts > 0, out=np.full(sums.shape, np.nan))
    return means


def sign_flip_p(differences: Array, tests: int = 1) -> tuple[list[float], bool]:
    """Returns the two-sided p-value of the mean of each row of paired differences, and whether they are exact.

    Args:
        differences: [rows, n] finite differences, n >= 1; up to `EXACT_UP_TO` of them all signs are tried.
        tests: how many tests share the level: more need more flips.

    Source: Fisher (1935), The Design of Experiments, section 21; Monte-Carlo form with (b + 1) / (m + 1):
    Phipson and Smyth (2010), Permutation p-values should never be zero.
    """
    signs, exact = _sign_patterns(differences.shape[1], tests)
    flipped = np.abs(blocked_matmul(signs, differences.T))
    observed = np.abs(differences.sum(axis=1))
    # Sums of the same numbers in another order differ in the last bits; those are ties, not smaller values.
    extreme = np.sum(flipped >= observed - 1e-9 * np.abs(differences).sum(axis=1), axis=0)
    p_values = extreme / len(flipped) if exact else (extreme + 1) / (len(flipped) + 1)
    return p_values.tolist(), exact


def _invert_test(differences: Array, levels: Array, tests: int) -> list[Interval]:
    """Returns the lowest and the highest mean difference that the flips of `sign_flip_p` do not reject at a level.

    Flipping the signs of some prompts gives a sum as extreme as the observed one if their mean, or that of the others,
    lies beyond the difference in question. So the ends are order statistics of such means.

    Source: Hartigan (1969), Using subsample values as typical values, JASA 64(328).
    """
    signs, exact = _sign_patterns(differences.shape[1], tests)
    means, prompts = differences.mean(axis=1, keepdims=True), signs.shape[1]
    kept = (prompts + signs.sum(axis=1, dtype=np.int64)) / 2
    some = (kept > 0) & (kept < prompts)  # keeping all, or flipping all, is always as extreme
    if not some.any():
        return [(None, None)] * len(differences)
    excess = np.ascontiguousarray(blocked_matmul(signs[some], (differences - means).T).T) / 2
    of_kept, of_flipped = excess / kept[some], -excess / (prompts - kept[some])
    patterns = len(signs) if exact else len(signs) + 1
    rejected = np.ceil(levels * patterns).astype(int) - 1 - (patterns - int(some.sum()))
    ends: list[Interval] = []
    lows, highs = (
        _order_statistics(of(of_kept, of_flipped), rejected) for of in (np.minimum, lambda a, b: -np.maximum(a, b))
    )
    for row, (mean, number) in enumerate(zip(means[:, 0].tolist(), rejected.tolist(), strict=True)):
        low, high = mean + float(lows[row]), mean - float(highs[row])
        told = number >= 0 and high - low > ROUNDING * float(np.abs(differences[row]).max())
        ends.append((low, high) if told else (None, None))
    return ends


def _order_statistics(values: Array, places: NDArray[np.int64]) -> Array:
    """Returns of each row the value that so many others lie below."""
    places = np.maximum(places, 0)
    last = int(places.max())
    head = np.sort(np.partition(values, last)[:, : last + 1])
    found: Array = np.take_along_axis(head, places[:, None], axis=1)[:, 0]
    return found


@lru_cache(maxsize=4)
def _sign_patterns(n: int, tests: int) -> tuple[NDArray[np.int8], bool]:
    """Returns patterns of n signs, [patterns, n], and whether they are all 2^n; else drawn ones, always the same."""
    if n <= EXACT_UP_TO:
        return (1 - 2 * ((np.arange(2**n)[:, None] >> np.arange(n)) & 1)).astype(np.int8), True
    rng, flips = np.random.default_rng(0), _count_flips(tests)
    sizes = [min(MATMUL_BLOCK, flips - first) for first in range(0, flips, MATMUL_BLOCK)]
    return np.concatenate([(1 - 2 * rng.integers(0, 2, size=(size, n))).astype(np.int8) for size in sizes]), False


def _count_flips(tests: int) -> int:
    return max(MIN_FLIPS, FLIPS_PER_TEST * tests)


def holm(p_values: Sequence[float | None]) -> list[float | None]:
    """Returns p-values corrected for testing all of them (family-wise error), in the given order; None stays None.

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
    """Returns the level at which Holm's procedure judges each p-value; from the first that fails on, it stays."""
    order = sorted((p, index) for index, p in enumerate(p_values) if p is not None)
    levels, share = np.ones(len(p_values)), 0.0
    fails = False
    for rank, (p, index) in enumerate(order):
        share = share if fails else SIGNIFICANCE_LEVEL / (len(order) - rank)
        fails = fails or p >= share
        levels[index] = share
    return levels


def smallest_p(prompts: int, tests: int = 1) -> float:
    """Returns the smallest two-sided p that the sign-flip test can give with so many prompts, of so many tests.

    2 of 2^n patterns where all are tried, and 1 of the drawn ones and the observed one beyond.
    """
    return min(1.0, 2.0 ** (1 - prompts)) if prompts <= EXACT_UP_TO else 1 / (_count_flips(tests) + 1)


def fewest_prompts(tests: int) -> int:
    """Returns the number of prompts below which no corrected p can be significant, whatever the differences."""
    return math.ceil(1 + math.log2(tests / SIGNIFICANCE_LEVEL))


def prompts_needed(difference: float, std: float | None, tests: int) -> int | None:
    """Returns how many prompts show a difference with a probability of `POWER`; None without a difference or a spread.

    The level is shared among all tests (Bonferroni), which is what Holm asks of the smallest p. Two bounds, the larger
    counts: the sign-flip test cannot give a smaller p with fewer prompts, and a paired z-test of that power needs
    ((z_{1 - a/2} + z_{power}) * std / difference)^2. A rough figure: with few prompts the spread is hardly known.

    Args:
        difference: mean over prompts.
        std: spread of the prompts' differences.
        tests: how many tests share the level, >= 1.

    Source: Cohen (1988), Statistical Power Analysis for the Behavioral Sciences, 2nd ed., chapter 2: sample size for
    the mean of paired differences, in its normal approximation.
    """
    if std is None or not difference:
        return None
    z = NormalDist().inv_cdf(1 - SIGNIFICANCE_LEVEL / tests / 2) + NormalDist().inv_cdf(POWER)
    return max(fewest_prompts(tests), math.ceil((z * std / difference) ** 2))


def detectable_difference(std: float | None, prompts: int, tests: int) -> float | None:
    """Returns the smallest mean difference that so many prompts would probably show; None where they show none at all.

    The sample size of a paired t-test, solved for the difference: (z_{1 - a/2} + z_{power}) * std / sqrt(n - z^2 / 2).
    Level and power are those of `prompts_needed`.

    Source: Guenther (1981), Sample size formulas for normal theory t tests, The American Statistician 35(4).
    """
    edge = NormalDist().inv_cdf(1 - SIGNIFICANCE_LEVEL / tests / 2)
    spare = prompts - edge**2 / 2
    if not std or spare <= 0 or prompts < fewest_prompts(tests):
        return None
    return (edge + NormalDist().inv_cdf(POWER)) * std / math.sqrt(spare)
