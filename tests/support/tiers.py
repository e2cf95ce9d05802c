"""Divide the cases of one test between the default tests and the slow ones."""

import pytest


def slow_except(values, *default):
    """Return the values as the parameters of a test, and mark all but the `default` ones as slow."""
    assert all(value in values for value in default), f"{default} are not all among the cases"
    return [pytest.param(value, marks=() if value in default else pytest.mark.slow) for value in values]
