"""`run` and `score` converge under random faults; see `schedules.py`. `tests/e2e/test_ray.py` has more on a cluster."""

import pytest

from tests.chaos.grid import run_schedules

pytestmark = [pytest.mark.chaos, pytest.mark.slow]


def test_a_run_converges_under_random_faults(extent, tmp_path):
    run_schedules(tmp_path, "fork", range(extent.forked_schedules))


def test_it_also_converges_with_newly_started_processes(extent, tmp_path):
    run_schedules(tmp_path, "spawn", range(10_003, 10_003 + extent.spawned_schedules))
