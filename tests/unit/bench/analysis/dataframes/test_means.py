"""The means of a table and the statistics beside them, against hand computations and SciPy."""

import math
import statistics
from dataclasses import astuple, replace

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from bench.analysis.dataframes.summary import index_summaries, summarize_scores
from bench.analysis.stats.intervals import (
    NO_SUMMARY,
    Summary,
    bootstrap_statistic,
    mean_defined,
    summarize,
    summarize_decibels,
)
from bench.analysis.temporal.windows import READINGS, column_name
from metrics.api import MetricInfo

METRICS = (MetricInfo("mawe", "MAWE", "", "lower", "1"), MetricInfo("psnr", "PSNR", "dB", "higher", "1"))
VALUES = [1.0, 2.5, 4.25, *np.random.default_rng(0).gamma(1.5, 4, size=13).tolist()]
"""Enough values that no resample is a permutation of them. SciPy leaves such a tie with the mean to rounding."""


def scipy_interval(values, statistic=np.mean):
    """With this seed, SciPy draws the same resamples."""
    interval = stats.bootstrap((values,), statistic, n_resamples=4000, rng=np.random.default_rng(0)).confidence_interval
    return interval.low, interval.high


def make_scores(windows):
    """Return a `scores` DataFrame from each video's value by (metric, method, reading, window). None has no row."""
    rows = [
        (*key, 10 * key[3], 10 * key[3] + 10, video, video, value)
        for key, values in windows.items()
        for video, value in enumerate(values)
        if value is not None
    ]
    columns = ["metric", "method", "reading", "window", "start", "stop", "video", "prompt", "value"]
    return pd.DataFrame(rows, columns=columns).astype({"reading": pd.CategoricalDtype(READINGS)})


def test_every_statistic_of_a_summary():
    expected = (statistics.mean(VALUES), statistics.median(VALUES), statistics.stdev(VALUES), *scipy_interval(VALUES))
    assert astuple(summarize([None, *VALUES], range(17))) == pytest.approx((*expected, 16, 1))
    assert mean_defined([None, math.inf, *VALUES]) == pytest.approx(expected[0])


def test_a_standard_deviation_needs_two_videos_and_an_interval_three_prompts():
    assert summarize([], []) == NO_SUMMARY
    assert summarize([2.0], "a") == Summary(2.0, 2.0, None, None, None, 1, 0)
    assert summarize([1.0, 3.0], "ab") == Summary(2.0, 2.0, math.sqrt(2), None, None, 2, 0)
    assert summarize([1.0, 3.0, 8.0], "aba").low is None
    assert summarize([1.0, 3.0, 8.0], "abc").low is not None


@pytest.mark.parametrize("scale", [1e-15, 1.0, 1e15])
def test_ties_of_counts_are_found_in_any_unit(scale):
    """Many resamples of counts have exactly the observed mean, but only before the counts are scaled."""
    cuts = np.array([0, 0, 1, 0, 3, 0, 2, 0, 0, 1, 5, 0])
    summary = summarize(0.1 * scale * cuts, range(12))
    assert (summary.low / scale, summary.high / scale) == pytest.approx(0.1 * np.array(scipy_interval(cuts)))
    assert summarize([0.1 * scale] * 7, "aabbbcd").low is None


def test_zeros_have_no_interval():
    assert summarize([0.0] * 4, "abcd") == Summary(0.0, 0.0, 0.0, None, None, 4, 0)


@pytest.mark.parametrize("size", [3, 16])
def test_the_interval_of_another_statistic(size):
    values = np.array(VALUES[:size])
    actual = bootstrap_statistic(lambda counts: np.sqrt(counts @ values**2 / counts.sum(axis=1)), size)
    expected = scipy_interval(values, lambda sample, axis: np.sqrt(np.mean(sample**2, axis=axis)))
    assert actual == pytest.approx(expected)


@pytest.mark.parametrize(
    ("mean", "median", "is_skewed"),
    [
        (8, 4, False),
        (8, 3.9, True),
        (8, 12.1, True),
        (-8, -4, False),
        (8, 0, False),
        (0, 1, False),
        (None, None, False),
    ],
)
def test_a_mean_is_skewed_if_the_median_is_more_than_half_of_it_away(mean, median, is_skewed):
    assert replace(NO_SUMMARY, mean=mean, median=median).is_skewed is is_skewed


def test_decibels_are_summarized_as_mean_squared_errors():
    errors = np.array(VALUES) / 100
    low, high = scipy_interval(errors)
    levels = -10 * np.log10([errors.mean(), np.median(errors), high, low])
    std = 10 / math.log(10) * statistics.stdev(errors) / errors.mean()
    summary, single = summarize_decibels(np.array([-10 * np.log10(errors), [20] + [np.nan] * 15]), range(16))
    assert astuple(summary) == pytest.approx((*levels[:2], std, *levels[2:], 16, 0))
    assert astuple(single) == pytest.approx((20, 20, None, None, None, 1, 15))


def test_each_metric_model_and_window_has_its_own_mean():
    error_mean = -10 * math.log10((0.1 + 0.01 + 0.001) / 3)
    cases = {  # the values of three videos, and their mean, count, number of undefined values and use of an interval
        ("mawe", "a", "video", 0): ([1, 2, 6], (3, 3, 0, True)),
        ("mawe", "b", "video", 0): ([4, math.nan, 6], (5, 2, 1, False)),
        ("mawe", "a", "prefix", 0): ([2, 3, 7], (4, 3, 0, True)),
        ("mawe", "a", "prefix", 1): ([None, 5, 9], (7, 2, 1, False)),
        ("mawe", "a", "sliding", 0): ([3, 4, 8], (5, 3, 0, False)),
        ("mawe", "a", "seam", 0): ([None, math.nan, 8], (8, 1, 1, False)),
        ("psnr", "a", "video", 0): ([10, 20, 30], (error_mean, 3, 0, True)),
        ("psnr", "a", "sliding", 0): ([10, 20, 30], (error_mean, 3, 0, False)),
        ("psnr", "a", "change", 0): ([10, 20, 30], (20, 3, 0, True)),
    }
    scores = make_scores({key: values for key, (values, _) in cases.items()})
    table = summarize_scores(scores, METRICS)
    assert (table["start"] == 10 * table["window"]).all()
    assert table.dtypes[["mean", "n", "undefined"]].tolist() == [np.float64, np.int64, np.int64]
    summaries = index_summaries(table, READINGS)
    assert len(table) == len(summaries) == len(cases)
    for (metric, method, reading, window), (_, expected) in cases.items():
        summary = summaries[column_name(metric, reading), method, window]
        assert (summary.mean, summary.n, summary.undefined, summary.low is not None) == pytest.approx(expected)
    assert summarize_scores(scores, METRICS, intervals=False)["low"].isna().all()


def test_the_windows_of_a_summary_are_in_the_order_of_time():
    scores = make_scores({("mawe", "a", READINGS[-1], window): [1.0, 2.0] for window in (1, 2, 0)})
    assert summarize_scores(scores, METRICS)["window"].tolist() == [0, 1, 2]


@pytest.mark.parametrize(
    ("values", "is_skewed"),
    [([3, 3, 3, 10, 10, 10], False), ([1, 2, 3, 20, 40, 60], False), ([3, 3, 3, 3, 30, 30], True), ([1, 2, 90], True)],
)
def test_a_few_videos_dominate_a_mean_but_half_of_them_do_not(values, is_skewed):
    lower_median = sorted(values)[(len(values) - 1) // 2]  # A survival curve has this median.
    assert replace(summarize(values, range(len(values))), median=lower_median).is_skewed is is_skewed
