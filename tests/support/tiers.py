"""Divide the cases of a test between tiers, and the tests outside the default tier between CI's core and its parts."""

from functools import cache
from pathlib import Path

import pytest

TESTS = Path(__file__).resolve().parents[1]

PARTS = {
    "core": ("chaos", "releases", "unit/bench/store"),
    "1": ("e2e",),
    "2": ("browser", "chaos/test_hostile_plugins.py", "cluster", "e2e/test_ray.py", "pretrained"),
    "3": (
        *("contract", "gpu", "mock_hub", "parity"),
        *("unit/baselines", "unit/bench/config/test_inheritance.py", "unit/generators"),
    ),
    "4": (".",),
}
"""The paths of each part. The longest match decides, so part 4 has all other tests.

To balance the parts, move a path. `CI=true bash .ci/run all` prints the seconds of each part and of each file.
`.ci/run` starts the environments for `cluster` and `pretrained` in part 2.
"""


def slow_except(values, *default):
    """Return the values as the parameters of a test, and mark all but the `default` ones as slow."""
    return _mark_cases(values, default, others=pytest.mark.slow)


def core_cases(values, *in_core):
    """Return the values as the parameters of a slow test. Those `in_core` run on every commit, the others in turn."""
    return _mark_cases(values, in_core, chosen=pytest.mark.core)


def _mark_cases(values, chosen_values, *, chosen=(), others=()):
    assert all(value in values for value in chosen_values), f"{chosen_values} are not all among the cases"
    return [pytest.param(value, marks=chosen if value in chosen_values else others) for value in values]


def find_part(test):
    """Return the one part that runs a collected test."""
    is_core = test.get_closest_marker("core") and "core" in list_parts(test.path)
    return "core" if is_core else find_part_of_file(test.path)


@cache
def list_parts(file):
    """Return the parts that may have tests in a file, without importing it. The marker must be in the file itself."""
    source = file.read_text(encoding="utf-8")
    has_core_tests = "mark.core" in source or "core_cases" in source
    return {find_part_of_file(file), *(["core"] if has_core_tests else [])}


@cache
def find_part_of_file(file):
    """Return the part of a file's tests that are not marked `core`."""
    owners = {TESTS / path: part for part, paths in PARTS.items() for path in paths}
    file = file.resolve()
    return next(owners[path] for path in (file, *file.parents) if path in owners)
