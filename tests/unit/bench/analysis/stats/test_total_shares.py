"""The shares of videos in a total, and the error rates of its test."""

import numpy as np
import pytest

from bench.analysis.stats.significance import paired_tests
from bench.analysis.stats.total_shares import WeightedSum, split_for_paired_test, split_total
from bench.studies.calibration import simulated_totals

TOTAL = WeightedSum(np.array([1.0, -0.5, 2.0]), offset=7.0)
PROMPTS = np.repeat(range(simulated_totals.NUM_PROMPTS), simulated_totals.NUM_SEEDS)


def compute_total(values):
    return TOTAL.offset + np.nanmean(values, axis=-1) @ TOTAL.weights


def test_a_video_with_every_column_has_its_own_total():
    values = np.random.default_rng(0).normal(size=(1, 3, 9))
    assert split_total(TOTAL, values)[0] == pytest.approx(7 + TOTAL.weights @ values[0])


@pytest.mark.parametrize("design", simulated_totals.DESIGNS)
def test_shares_give_the_total_and_the_difference_on_shared_videos(design):
    values = simulated_totals.draw_values(np.random.default_rng(1), design, PROMPTS)
    assert np.nanmean(split_total(TOTAL, values[:1])) == pytest.approx(compute_total(values[0]))
    first, second = split_for_paired_test(TOTAL, values, PROMPTS.tolist())
    (test,) = paired_tests(first[None], second[None], PROMPTS.tolist())
    totals = compute_total(np.where(np.isfinite(values).all(axis=0), values, np.nan))
    assert test.difference == pytest.approx(totals[0] - totals[1])


def test_a_column_without_a_shared_video_leaves_no_total():
    values = np.ones((2, 3, 4))
    values[0, 1, :2] = values[1, 1, 2:] = np.nan
    assert np.isnan(split_for_paired_test(TOTAL, values, range(4))).all()


@pytest.mark.slow
@pytest.mark.parametrize("design", simulated_totals.DESIGNS)
def test_equal_models_differ_in_at_most_5_percent_of_runs(design):
    runs = 1000
    sampling_error = 2 * np.sqrt(0.05 * 0.95 / runs)
    assert 0.02 < simulated_totals.measure_total_error_rates(design, runs).false_alarms < 0.05 + sampling_error
