"""Divide the cases of one test between two tiers."""

import pytest


def slow_except(values, *default):
    """Return the values as the parameters of a test, and mark all but the `default` ones as slow."""
    return _mark_others(values, default, pytest.mark.slow)


def by_hand_except(values, *in_ci):
    """Return the values as the parameters of a slow test, of which CI runs only those `in_ci`."""
    return _mark_others(values, in_ci, pytest.mark.by_hand)


def _mark_others(values, kept, mark):
    assert all(value in values for value in kept), f"{kept} are not all among the cases"
    return [pytest.param(value, marks=() if value in kept else mark) for value in values]
