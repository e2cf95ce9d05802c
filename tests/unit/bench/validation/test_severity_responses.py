"""Classification of a measurement's response to corruption severity."""

import numpy as np
import pytest

from tests.support.series.responses import HIGHER, LOWER, classify_curves


def test_monotone_response_has_rank_correlation_one():
    rising = np.sort(np.random.default_rng(0).normal(size=(20, 6))).tolist()
    assert classify_curves(rising).rho == pytest.approx(1)
    assert classify_curves(rising, HIGHER).rho == pytest.approx(-1)


def test_ties_get_their_mean_rank():
    assert classify_curves([[3, 3, 5, 9, 1]]).rho == pytest.approx(np.corrcoef(range(5), [1.5, 1.5, 3, 4, 0])[0, 1])


RISING = [[0, 1, 2, 3, 4, 5], [3, 4, 6, 8, 9, 11], [5, 6, 7, 9, 12, 14]]


@pytest.mark.parametrize(
    ("curves", "measurement", "verdict"),
    [
        (RISING, LOWER, "sees"),
        (RISING, HIGHER, "rewards"),
        ([[-v for v in curve] for curve in RISING], HIGHER, "sees"),
        ([[v, v, v, v, v, v] for v in (0, 3, 5)], LOWER, "blind"),
        ([[100 * start + 0.01 * severity for severity in range(6)] for start in range(4)], LOWER, "faint"),
        ([[0, 1, 2, None, None, None]] * 3, LOWER, "undefined"),
        ([[0, -1, 3, 2, 1, 3]] * 2 + [[0, 1, 2, 3, 4, -1]], LOWER, "in part"),
        ([[5, 4, 3, 2, 1, 0]] * 9 + [[0, 1, 2, 3, 4, 5]], LOWER, "rewards"),  # worse in exactly a tenth
        ([[0, 1, 1, 1, 1, 1]] * 3, LOWER, "detects"),
    ],
)
def test_verdicts(curves, measurement, verdict):
    assert classify_curves(curves, measurement).verdict == verdict


def test_change_keeps_its_sign_and_threshold_is_first_consistently_worse_severity():
    curves = [[10, 10, 9, 8, 7, 6], [20, 21, 18, 17, 15, 13]]
    response = classify_curves(curves, HIGHER)
    assert response.change == pytest.approx(-5.5)
    assert response.threshold == 1
    assert response.worse == 1.0


def test_undefined_scenes_are_counted_and_left_out_of_the_change():
    response = classify_curves([[0, 1, 2, 3], [0, 1, 2, None], [1, 2, 4, 8]])
    assert response.undefined == pytest.approx(1 / 3)
    assert response.change == pytest.approx(5)


@pytest.mark.parametrize(("measurement", "verdict"), [("seams", "faint"), ("flickering", "blind")])
def test_negligible_change_is_faint_or_blind(measurement, verdict):
    assert classify_curves((0.0001 * np.array(RISING)).tolist(), measurement).verdict == verdict
