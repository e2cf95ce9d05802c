"""Compare the total scores with VBench's script, including a missing dimension, which that script counts as 0."""

import json

import pytest

from metrics.vbench.dimensions import DIMENSIONS, QUALITY, SEMANTIC
from tests.conftest import golden
from tests.support.vbench_totals import compute_vbench_totals

CASES = json.loads(golden("vbench", "final_scores.json").read_text("utf-8"))["cases"]


@pytest.mark.parametrize("name", CASES)
def test_totals_match_the_vbench_script(name):
    case = CASES[name]
    actual = compute_vbench_totals(case["raw"])
    for total, parts in (("quality", QUALITY), ("semantic", SEMANTIC), ("total", tuple(DIMENSIONS))):
        missing = tuple(dimension for dimension in parts if dimension not in case["raw"])
        assert actual[total].missing == missing
        assert actual[total].value == (None if missing else pytest.approx(case[total], abs=1e-12))
