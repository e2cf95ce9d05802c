"""`run` and `score` converge under random faults; see `schedules.py`. `tests/e2e/test_ray.py` has more on a cluster."""

import pytest

from tests.chaos.grid import run_schedules

pytestmark = [pytest.mark.chaos, pytest.mark.slow]

BATCHES = 2
"""The forked schedules are split into this many tests, so that `pytest -n` can run them side by side."""


@pytest.mark.parametrize("batch", range(BATCHES))
def test_a_run_converges_under_random_faults(batch, extent, tmp_path):
    count = extent.forked_schedules // BATCHES
    run_schedules(tmp_path, "fork", range(batch * count, (batch + 1) * count))


def test_it_also_converges_with_newly_started_processes(extent, tmp_path):
    run_schedules(tmp_path, "spawn", range(10_003, 10_003 + extent.spawned_schedules))
