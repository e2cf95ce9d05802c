"""Bradley-Terry strengths and their confidence intervals."""

import math

import numpy as np
import pytest

from bench.human_eval.bradley_terry import estimate_strengths, fit_strengths

# -- judgements --------------------------------------------------------------------------------------------------------


def test_strengths_match_the_odds_of_winning() -> None:
    first, second = fit_strengths(np.array([[0.0, 300.0], [100.0, 0.0]]))
    assert first - second == pytest.approx(math.log(3), abs=0.01)  # the prior pulls a little
    winner, loser = fit_strengths(np.array([[0.0, 5.0], [0.0, 0.0]]))
    assert 1 < winner - loser < 10


def test_confidence_intervals_resample_whole_prompts() -> None:
    agreed = {f"p{i}": {("a", "b"): 1.0} for i in range(20)}
    nearly = agreed | {"p0": {("b", "a"): 1.0}}
    split = {f"p{i}": {("a", "b"): float(i % 2), ("b", "a"): float(1 - i % 2)} for i in range(6)}
    sure, unsure = estimate_strengths(nearly)["a"], estimate_strengths(split)["a"]
    assert estimate_strengths(agreed)["a"].low is None  # unanimous votes give no estimate of the variance
    assert sure.low is not None
    assert unsure.low is not None
    assert unsure.high is not None
    assert sure.low > 0 > unsure.low
    assert unsure.high > 0
    assert estimate_strengths({"p": {("a", "b"): 1.0}})["a"].low is None


def test_rounding_errors_put_no_equal_models_in_an_order() -> None:
    wins = np.array([[0, 3, 3, 3], [1, 0, 2, 3], [1, 2, 0, 3], [1, 1, 1, 0]], float)
    _, second, third, _ = fit_strengths(wins)
    assert second == third == 0
