"""The seeded weights are the recorded ones on this machine, and leave no layer or gate at zero."""

import pytest

from tests.parity.seeded import seeded_normal, seeded_weight


def test_seeds_give_the_values_of_the_recordings() -> None:
    """If this test fails, NumPy has changed its random numbers, and the other failures say nothing about a network."""
    assert seeded_normal("x", 3).tolist() == pytest.approx([-2.313544, 0.7954852, -0.3106276])


@pytest.mark.parametrize(("key", "shape"), [("alpha", ()), ("proj_out.weight", (64, 64)), ("proj_out.bias", (64,))])
def test_gates_and_output_layers_are_not_zero(key: str, shape: tuple[int, ...]) -> None:
    """The originals initialize these to zero, which would hide every error in the layers before them."""
    assert seeded_weight("any network", key, shape).abs().mean() > 0.05
