"""The estimated number of prompts, checked by simulating the sign-flip test."""

import numpy as np
import pytest

from bench.analysis.stats.sample_size import describe_prompts_needed, estimate_prompts_needed
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, fewest_prompts, prompts_needed, sign_flip_p

DIFFERENCES = {
    "normal, small effect": (lambda rng, shape: rng.normal(0.35, 1, shape), 0.35, 1.0),
    "normal, large effect": (lambda rng, shape: rng.normal(1, 1, shape), 1.0, 1.0),
    "heavy tails": (lambda rng, shape: rng.laplace(0.7, 1, shape), 0.7, 2**0.5),
    "one video in four fails": (lambda rng, shape: (rng.random(shape) < 0.25) * 1.0, 0.25, 0.1875**0.5),
}
"""Distributions of the per-prompt difference, each with its mean and standard deviation."""


@pytest.mark.parametrize("tests", [1, 9])
@pytest.mark.parametrize("name", DIFFERENCES)
def test_the_number_of_prompts_gives_about_80_percent_power(name, tests):
    draw, mean, std = DIFFERENCES[name]
    prompts = prompts_needed(mean, std, tests)
    p_values, _ = sign_flip_p(draw(np.random.default_rng(0), (400, prompts)), tests)
    power = np.mean(np.array(p_values) < SIGNIFICANCE_LEVEL / tests)
    print(f"{name}, {tests} tests: {prompts} prompts have the power {power:.2f}")
    assert 0.75 <= power <= 0.95


@pytest.mark.parametrize("prompts", [4, 12, 30])
def test_the_range_from_a_pilot_study_usually_contains_the_true_number(prompts):
    needed = prompts_needed(0.35, 1.0, 1)
    pilots = np.random.default_rng(0).normal(0.35, 1, (1000, prompts))
    estimates = [estimate_prompts_needed(pilot.mean(), pilot.std(ddof=1), prompts, 1) for pilot in pilots]
    coverage = np.mean([low <= needed <= (high or np.inf) for _, low, high in estimates])
    print(f"{prompts} prompts: the range contains the true number in {coverage:.0%} of the pilot studies")
    assert 0.75 <= coverage <= 0.95


def test_the_estimate_exceeds_the_present_number_and_allows_significance():
    assert estimate_prompts_needed(1.0, 0.0, 4, 36) == (fewest_prompts(36),) * 3
    assert estimate_prompts_needed(1.0, 1.0, 40, 1).low == 41


@pytest.mark.parametrize("test", [(None, None, 0), (0.0, 1.0, 12), (1.0, None, 1), (1.0, np.nan, 5), (1.0, 0.1, 2)])
def test_there_is_no_estimate_without_a_difference_and_a_variance(test):
    assert describe_prompts_needed(*test, tests=1) == ""
