"""Bradley-Terry strengths."""

import math

import numpy as np
import pytest

from bench.human_eval.bradley_terry import fit_strengths


def test_strengths_match_the_odds_of_winning() -> None:
    first, second = fit_strengths(np.array([[0.0, 300.0], [100.0, 0.0]]))
    assert first - second == pytest.approx(math.log(3), abs=0.01)  # the prior pulls a little
    winner, loser = fit_strengths(np.array([[0.0, 5.0], [0.0, 0.0]]))
    assert 1 < winner - loser < 10


def test_rounding_errors_put_no_equal_models_in_an_order() -> None:
    wins = np.array([[0, 3, 3, 3], [1, 0, 2, 3], [1, 2, 0, 3], [1, 1, 1, 0]], float)
    _, second, third, _ = fit_strengths(wins)
    assert second == third == 0
