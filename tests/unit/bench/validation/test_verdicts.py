"""Verdicts on dose-response curves."""

import numpy as np
import pandas as pd
import pytest

from bench.validation.metrics_under_test import MEASUREMENTS_BY_NAME
from bench.validation.verdicts import classify_response

LOWER, HIGHER = "mawe", "background"
"""Readings of either direction without a smallest change that matters."""


def answer_of(curves, reading=LOWER):
    """Returns the answer to a fault from one curve per scene, without a fault first."""
    return classify_response(pd.DataFrame(curves), MEASUREMENTS_BY_NAME[reading])


def test_any_increasing_answer_has_the_rank_correlation_one():
    rising = np.sort(np.random.default_rng(0).normal(size=(20, 6))).tolist()
    assert answer_of(rising).rho == pytest.approx(1)
    assert answer_of(rising, HIGHER).rho == pytest.approx(-1)


def test_equal_values_share_their_rank():
    assert answer_of([[3, 3, 5, 9, 1]]).rho == pytest.approx(np.corrcoef(range(5), [1.5, 1.5, 3, 4, 0])[0, 1])


UP = [[0, 1, 2, 3, 4, 5], [3, 4, 6, 8, 9, 11], [5, 6, 7, 9, 12, 14]]


@pytest.mark.parametrize(
    ("curves", "reading", "verdict"),
    [
        (UP, LOWER, "sees"),
        (UP, HIGHER, "rewards"),
        ([[-v for v in curve] for curve in UP], HIGHER, "sees"),
        ([[v, v, v, v, v, v] for v in (0, 3, 5)], LOWER, "blind"),
        ([[100 * start + 0.01 * dose for dose in range(6)] for start in range(4)], LOWER, "faint"),
        ([[0, 1, 2, None, None, None]] * 3, LOWER, "undefined"),
        ([[0, -1, 3, 2, 1, 3]] * 2 + [[0, 1, 2, 3, 4, -1]], LOWER, "in part"),
        ([[5, 4, 3, 2, 1, 0]] * 9 + [[0, 1, 2, 3, 4, 5]], LOWER, "rewards"),  # worse in exactly a tenth
        ([[0, 1, 1, 1, 1, 1]] * 3, LOWER, "detects"),
    ],
)
def test_verdicts(curves, reading, verdict):
    assert answer_of(curves, reading).verdict == verdict


def test_the_change_keeps_its_sign_and_the_threshold_is_the_first_dose_of_an_unbroken_run():
    curves = [[10, 10, 9, 8, 7, 6], [20, 21, 18, 17, 15, 13]]
    found = answer_of(curves, HIGHER)
    assert found.change == pytest.approx(-5.5)
    assert found.threshold == 1
    assert found.worse == 1.0


def test_undefined_scenes_are_counted_and_left_out_of_the_change():
    found = answer_of([[0, 1, 2, 3], [0, 1, 2, None], [1, 2, 4, 8]])
    assert found.undefined == pytest.approx(1 / 3)
    assert found.change == pytest.approx(5)


@pytest.mark.parametrize(("reading", "verdict"), [("seams", "faint"), ("flickering", "blind")])
def test_a_change_too_small_to_matter_is_neither_seen_nor_rewarded(reading, verdict):
    assert answer_of((0.0001 * np.array(UP)).tolist(), reading).verdict == verdict
