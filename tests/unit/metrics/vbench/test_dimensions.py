"""Total scores of VBench and other papers, including missing dimensions."""

import pytest

from metrics.aggregation.totals import Formula, totals
from metrics.vbench.dimensions import DIMENSIONS, LONG, SEMANTIC, build_total_formula
from tests.support.vbench_totals import compute_vbench_totals

MAX_SCORES = {name: high for name, (_, high) in DIMENSIONS.items()}


def test_a_dimension_at_its_highest_value_counts_as_one():
    assert {name: total.value for name, total in compute_vbench_totals(MAX_SCORES).items()} == {
        "quality": pytest.approx(1),
        "semantic": pytest.approx(1),
        "total": pytest.approx(1),
    }


def test_percent_and_fractions_give_the_same_total():
    percent = {name: 90 * high for name, high in MAX_SCORES.items()}
    fractions = {name: 0.9 * high for name, high in MAX_SCORES.items()}
    assert compute_vbench_totals(percent, full=100)["total"].value == pytest.approx(
        100 * compute_vbench_totals(fractions)["total"].value
    )


def test_a_missing_dimension_leaves_no_total_and_is_named():
    scores = {**MAX_SCORES, "color": None}
    result = compute_vbench_totals(scores)
    assert result["quality"].value == pytest.approx(1)
    assert (result["semantic"].value, result["semantic"].missing) == (None, ("color",))
    assert (result["total"].value, result["total"].missing) == (None, ("color",))
    only_quality = {name: value for name, value in MAX_SCORES.items() if name not in SEMANTIC}
    assert compute_vbench_totals(only_quality)["total"].missing == SEMANTIC


def test_the_total_of_six_dimensions():
    printed = dict(zip(LONG, (96.43, 96.59, 98.91, 39.86, 50.76, 58.65), strict=True))
    total = build_total_formula("total", LONG, 100)
    assert round(totals(printed, [total])["total"].value, 2) == 75.94  # arXiv:2512.04678, Table 2, SkyReels-V2
    assert totals({**printed, "motion_smoothness": None}, [total])["total"].missing == ("motion_smoothness",)


def test_given_total_overrides_the_computed_one_in_later_formulas():
    formulas = [
        Formula("consistency", {"subject": 1, "background": 1}),
        Formula("total", {"consistency": 1, "clip": 1}),
    ]
    result = totals({"subject": 90.0, "background": 80.0, "consistency": 95.0, "clip": 25.0}, formulas)
    assert (result["consistency"].value, result["total"].value) == (85.0, 60.0)


def test_stepped_total_is_rounded_up_and_clamped():
    steps = Formula("score", {"rate": 1 / 3.2}, divisor=1, steps=(1, 10))
    assert [totals({"rate": rate}, [steps])["score"].value for rate in (0.5, 19.5, 60.0)] == [1, 7, 10]
