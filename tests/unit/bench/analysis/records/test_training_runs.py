"""Which training runs form one curve."""

import pytest

from bench.analysis.records.training_runs import group_consecutive_runs, name_curve


@pytest.mark.parametrize(
    ("steps", "curves"),
    [
        ({"c": [1500], "a": [500], "b": [1000]}, ["a + b + c"]),
        ({"a": [0, 100], "b": [100, 200]}, ["a", "b"]),
        ({"a": [0, 200], "b": [100]}, ["a", "b"]),
        ({"a": [0, 100], "base": [0, 300], "b": [200, 300]}, ["a + b", "base"]),
        ({"a": [0, 100], "b": [200, 300], "fork": [200, 400]}, ["a", "b", "fork"]),
        ({"a": [0, 100], "b": [0, 100], "late": [200]}, ["a", "b", "late"]),
        ({"a": [0], "empty": []}, ["a"]),
        ({f"s{step}": [step] for step in range(20)}, ["s0 + 18 more + s19"]),
    ],
)
def test_runs_are_joined_if_only_one_can_continue_the_other(steps, curves):
    runs = {run: {f"{run}_{step}": step for step in values} for run, values in steps.items()}
    assert [name_curve(group) for group in group_consecutive_runs(runs)] == curves
