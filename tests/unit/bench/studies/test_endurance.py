"""Tests of `bench.studies.endurance` with the toy weights."""

import pytest

from bench import run
from bench.errors import BenchError
from bench.studies.endurance import generate_and_measure
from bench.studies.refiner import psnr

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _run_in_this_process(monkeypatch: pytest.MonkeyPatch) -> None:
    def run_quickly(*arguments, set, **options):
        return run(*arguments, set={"first_chunk.num_inference_steps": 2, **set}, executor="serial", **options)

    monkeypatch.setattr("bench.studies.endurance.run", run_quickly)


def test_half_precision_changes_the_first_window_a_little() -> None:
    settings = {"num_inference_steps": 2}  # bfloat16 is very slow on a CPU that lacks it
    exact, cost = generate_and_measure(32, settings)
    half, _ = generate_and_measure(24, settings | {"dtype": "bfloat16"})
    assert exact.shape == (8, 64, 64, 3)
    assert 40 < psnr(half, exact) < 80
    assert all(value > 0 for value in cost.values())


def test_failed_generation_raises_an_error() -> None:
    with pytest.raises(BenchError, match="nowhere"):
        generate_and_measure(32, {"weights": "nowhere"})
