"""Tests of several models against one baseline."""

import numpy as np
import pytest

from bench.analysis.dataframes.comparisons import compare_named_pairs
from bench.analysis.stats.joint_test import PairedScores
from bench.studies.calibration.simulation import DISTRIBUTIONS, SCORE
from metrics.stability.degradation import Degradation

NUM_TABLES = 150


def compare_variants(values):
    """Test the values of [metrics, models, prompts] against those of the first model."""
    family = [
        ((f"m{model}", "m0"), PairedScores(SCORE, own[0], own[model])) for own in values for model in range(1, len(own))
    ]
    return compare_named_pairs(family, range(values.shape[2]))


def test_five_equal_variants_get_a_false_star_in_about_five_percent_of_the_tables():
    """Each table has a normal, a discrete and a heavy-tailed metric. Without the correction, a quarter have a star."""
    rng = np.random.default_rng(0)
    corrected, uncorrected = [], []
    for _ in range(NUM_TABLES):
        tests = compare_variants(np.array([kind.draw(rng, (6, 8)) for kind in DISTRIBUTIONS.values()]))
        corrected.append(tests["p_adjusted"].min() < 0.05)
        uncorrected.append(tests["p"].min() < 0.05)
    assert np.mean(corrected) <= 0.05 + 2 * np.sqrt(0.05 * 0.95 / NUM_TABLES)
    assert np.mean(uncorrected) > 0.2


@pytest.mark.parametrize(("num_prompts", "interval"), [(5, [np.nan, np.nan]), (6, [1.0, 6.0])])
def test_a_difference_from_the_baseline_has_an_interval_from_six_prompts_on(num_prompts, interval):
    values = np.random.default_rng(0).normal(size=(3, 6, num_prompts))
    values[0, 1] = values[0, 0] + np.arange(1, num_prompts + 1)
    tests = compare_variants(values)
    assert tests.loc[0, ["low", "high"]].tolist() == pytest.approx(interval, nan_ok=True)
    assert {*tests["family_size"]} == {15}


def test_the_order_of_the_variants_changes_no_p_value_of_degradation():
    base, *variants = np.random.default_rng(0).normal(size=(3, 10)) + np.array([[0], [1], [1.5]])
    family = [((f"m{index}", "base"), PairedScores(Degradation.info, base, own)) for index, own in enumerate(variants)]
    forward, backward = (compare_named_pairs(own, range(10)) for own in (family, family[::-1]))
    assert forward["p_adjusted"].tolist() == backward["p_adjusted"].tolist()[::-1]
