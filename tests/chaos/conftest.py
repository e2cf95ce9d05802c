"""The size of the chaos suite: short by default, long with `CHAOS=long` (`tox -e chaos`)."""

import os
from typing import NamedTuple

import pytest


class SuiteSize(NamedTuple):
    """The number of faults to inject.

    `seed` determines their times and places. `kills` counts signals that hit a live process, `corruptions` counts
    corrupted files, and `faults` counts failing calls, in a folder and in a bucket. A schedule is a run with several
    faults; see `schedules.py`. `interleaving.py` explains `stride`.
    """

    seed: int
    kills: int
    corruptions: int
    faults: int
    forked_schedules: int
    spawned_schedules: int
    stride: int


SHORT = SuiteSize(seed=1, kills=9, corruptions=39, faults=50, forked_schedules=8, spawned_schedules=1, stride=2)
LONG = SuiteSize(seed=2, kills=300, corruptions=200, faults=1000, forked_schedules=2000, spawned_schedules=15, stride=1)


@pytest.fixture(scope="session")
def extent() -> SuiteSize:
    """Return the size of the suite."""
    return LONG if os.environ.get("CHAOS") == "long" else SHORT
