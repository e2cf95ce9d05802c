"""Summaries, bootstrap intervals, paired sign-flip tests and Holm's correction."""

from itertools import product

import numpy as np
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from bench.analysis.stats.intervals import (
    MIN_CLUSTERS,
    _resample_counts,
    blocked_matmul,
    bootstrap_intervals,
    cluster_codes,
    mean_defined,
    summarize,
    summarize_rows,
)
from bench.analysis.stats.significance import EXACT_UP_TO, holm, paired_tests, sign_flip_p

finite = st.floats(-1e6, 1e6)


def bootstrap_interval(values, clusters, seed=0):
    return bootstrap_intervals(values[None], cluster_codes(list(clusters)), seed=seed)[0]


def sign_flips(differences):
    (p,), exact = sign_flip_p(differences[None])
    return p, exact


def test_undefined_values_are_left_out_and_counted() -> None:
    summary = summarize([1.0, None, 3.0, float("nan"), float("inf")], list("abcde"))
    assert (summary.mean, summary.median, summary.n, summary.undefined) == (2.0, 2.0, 2, 3)


def test_no_defined_value_gives_no_mean() -> None:
    summary = summarize([None, None], ["a", "b"])
    assert (summary.mean, summary.low, summary.n, summary.undefined) == (None, None, 0, 2)
    assert mean_defined([None]) is None


def test_values_and_clusters_must_pair_up() -> None:
    with pytest.raises(ValueError, match="got 1 prompts for 2 videos"):
        summarize([1.0, 2.0], ["a"])


@example([0.0, 0.0, 1.3146280467501637e-110])
@given(st.lists(finite, min_size=1, max_size=20))
def test_mean_is_unweighted_and_interval_stays_within_the_data(values: list[float]) -> None:
    summary = summarize(values, range(len(values)))
    assert summary.mean == pytest.approx(np.mean(values), rel=1e-12, abs=1e-9)
    if len(values) < MIN_CLUSTERS:
        assert summary.low is None
        assert summary.high is None
    else:
        slack = 1e-9 * max(map(abs, values)) + 1e-12
        if summary.low is None:
            assert max(values) - min(values) <= slack
            return
        assert min(values) - slack <= summary.low <= summary.high <= max(values) + slack


def test_interval_is_deterministic_and_depends_on_the_seed() -> None:
    values = np.random.default_rng(1).normal(size=12)
    first = bootstrap_interval(values, range(12), seed=3)
    assert first == bootstrap_interval(values, range(12), seed=3)
    assert first != bootstrap_interval(values, range(12), seed=4)


def test_interval_has_nominal_coverage() -> None:
    rng = np.random.default_rng(0)
    covered = 0
    for trial in range(150):
        low, high = bootstrap_interval(rng.exponential(size=40), range(40), seed=trial)
        covered += low <= 1.0 <= high
    assert 0.87 <= covered / 150 <= 0.99


def test_seeds_of_one_prompt_do_not_narrow_the_interval() -> None:
    values = np.random.default_rng(2).normal(size=8)
    low, high = bootstrap_interval(values, range(8))
    copied = bootstrap_interval(np.repeat(values, 5), np.repeat(np.arange(8), 5).tolist())
    assert copied == pytest.approx((low, high))


@given(st.lists(finite, min_size=1, max_size=9))
def test_exact_sign_flip_test_enumerates_every_pattern(differences: list[float]) -> None:
    d = np.array(differences)
    p, exact = sign_flips(d)
    observed, slack = abs(d.sum()), 1e-9 * np.abs(d).sum()
    extreme = [abs(np.dot(signs, d)) >= observed - slack for signs in product((-1, 1), repeat=len(d))]
    assert exact
    assert p == pytest.approx(np.mean(extreme))


def test_smallest_sign_flip_p_value_is_two_over_the_number_of_patterns() -> None:
    p, _ = sign_flips(np.ones(4))
    assert p == 2 / 2**4


def test_random_sign_flips_approach_the_exact_value_and_never_reach_zero() -> None:
    rng = np.random.default_rng(0)
    exact, _ = sign_flips(rng.normal(0.4, 1.0, size=EXACT_UP_TO))
    many, is_exact = sign_flips(np.full(60, 1.0))
    assert not is_exact
    assert 0 < many < 1e-3
    assert 0 < exact < 1


def test_paired_tests_use_shared_videos_and_average_seeds() -> None:
    first = np.array([[3.0, 5.0, 2.0, np.nan, 1.0, np.nan]])
    second = np.array([[1.0, 1.0, 1.0, 9.0, np.nan, 1.0]])
    (test,) = paired_tests(first, second, list("aabcde"))
    assert test.n == 2  # prompts a (mean of 2 and 4) and b (1)
    assert test.difference == 2.0
    assert test.p == 0.5


def test_paired_tests_are_antisymmetric() -> None:
    first, second = np.random.default_rng(7).normal(size=(2, 1, 6))
    (forward,), (backward,) = paired_tests(first, second, range(6)), paired_tests(second, first, range(6))
    assert forward.difference == pytest.approx(-backward.difference)
    assert (forward.p, forward.low) == (backward.p, pytest.approx(-backward.high))


def test_paired_tests_without_shared_videos_have_no_p() -> None:
    (test,) = paired_tests(np.array([[1.0, np.nan]]), np.array([[np.nan, 1.0]]), ["a", "b"])
    assert (test.p, test.n) == (None, 0)


def test_one_shared_prompt_is_inconclusive() -> None:
    (test,) = paired_tests(np.array([[3.0]]), np.array([[1.0]]), ["a"])
    assert (test.difference, test.p_holm, test.low, test.high) == (2.0, 1.0, None, None)


def test_intervals_agree_with_their_p_values() -> None:
    """Both use the same sign flips, at each test's corrected significance level."""
    rng, outcomes = np.random.default_rng(0), set()
    for prompts in (5, 6, 9, 16):
        for _ in range(40):
            differences = rng.normal(rng.uniform(0, 1), 1, size=(4, prompts)).round(1)
            for test in paired_tests(differences, np.zeros_like(differences), range(prompts)):
                assert test.p_holm is not None
                is_different = test.low is not None and test.high is not None and (test.low > 1e-9 or test.high < -1e-9)
                assert is_different == (test.p_holm < 0.05)
                outcomes.add(is_different)
    assert outcomes == {True, False}


def test_the_interval_of_a_difference_has_nominal_coverage() -> None:
    values = np.random.default_rng(1).normal(1.0, 1.0, size=(200, 20))
    actual = [paired_tests(row[None], np.zeros((1, 20)), range(20))[0] for row in values]
    assert 0.91 <= np.mean([test.low <= 1.0 <= test.high for test in actual]) <= 0.99


def test_holm_matches_a_hand_computed_example() -> None:
    assert holm([0.01, 0.04, None, 0.03]) == pytest.approx([0.03, 0.06, None, 0.06])
    assert holm([0.5, 0.9]) == [1.0, 1.0]


@given(st.lists(st.floats(0, 1), max_size=12))
def test_holm_never_lowers_p_values_and_keeps_their_order(p_values: list[float]) -> None:
    adjusted = holm(p_values)
    assert all(p <= a <= 1 for p, a in zip(p_values, adjusted, strict=True))
    assert [a for _, a in sorted(zip(p_values, adjusted, strict=True))] == sorted(adjusted)


def test_batched_summaries_equal_single_summaries() -> None:
    rng = np.random.default_rng(3)
    table, prompts = rng.normal(size=(6, 20)), [f"p{i // 2}" for i in range(20)]
    table[1, 4] = table[2, 4] = table[3] = np.nan
    batched = summarize_rows(table, prompts)
    for row, actual in zip(table, batched, strict=True):
        alone = summarize(row.tolist(), prompts)
        assert (actual.mean, actual.median, actual.std, actual.n) == (alone.mean, alone.median, alone.std, alone.n)
        assert (actual.low, actual.high) == pytest.approx((alone.low, alone.high)) if actual.n else alone.low is None
    assert [actual.undefined for actual in batched] == [0, 1, 1, 20, 0, 0]


def test_blocked_resampling_equals_unblocked_resampling() -> None:
    values = np.random.default_rng(4).normal(size=40)
    resamples = np.random.default_rng(0).integers(0, 40, size=(4000, 40))
    counts = np.array([np.bincount(resample, minlength=40) for resample in resamples])
    assert (_resample_counts(40, 0) == counts).all()
    assert blocked_matmul(counts, values[:, None])[:, 0] == pytest.approx(values[resamples].sum(axis=1))
