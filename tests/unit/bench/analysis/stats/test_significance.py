"""Paired sign-flip tests and Holm's correction."""

import math
from itertools import product

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from bench.analysis.stats.significance import (
    EXACT_UP_TO,
    holm,
    paired_tests,
    prompts_needed,
    sign_flip_p,
    sign_patterns,
)

finite = st.floats(-1e6, 1e6)


def sign_flips(differences):
    (p,), exact = sign_flip_p(differences[None])
    return p, exact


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


def test_neither_exact_nor_random_sign_flips_give_a_p_value_of_zero() -> None:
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
    assert (test.p, test.n, test.exact) == (None, 0, True)


def test_one_shared_prompt_is_inconclusive() -> None:
    (test,) = paired_tests(np.array([[3.0]]), np.array([[1.0]]), ["a"])
    assert (test.difference, test.p_holm, test.low, test.high) == (2.0, 1.0, None, None)


@pytest.mark.slow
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


@pytest.mark.slow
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


def test_required_prompts_depend_on_variance_and_the_smallest_p_value() -> None:
    assert prompts_needed(1.0, 2.0, 1) == math.ceil((1.96 * math.sqrt(5) + 0.8416 * 2) ** 2)
    assert prompts_needed(1.0, 1e-9, 1) == 6  # 2^(1-6) = 0.031 is the first p below 0.05
    assert prompts_needed(1.0, 1e-9, 36) == 11
    assert prompts_needed(0.0, 1.0, 1) is None
    (tie,) = paired_tests(np.array([[0.1, 0.2, -0.3]]), np.zeros((1, 3)), "abc")
    assert tie.difference == 0  # equal except for rounding in a sum
    assert prompts_needed(1.0, None, 1) is None
    test = paired_tests(np.array([[1.0, 4.0]]), np.array([[0.0, 1.0]]), ["a", "b"])[0]
    assert test.std == pytest.approx(math.sqrt(2))


def test_the_number_of_sampled_flips_grows_with_the_family() -> None:
    assert len(sign_patterns(50, 1)[0]) == 20_000
    assert 1035 / (len(sign_patterns(50, 1035)[0]) + 1) < 0.05  # The smallest p-value survives Holm's correction.
