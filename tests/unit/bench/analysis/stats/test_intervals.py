"""Means and their bootstrap intervals."""

import numpy as np
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from bench.analysis.stats.intervals import (
    MIN_CLUSTERS,
    _resample_counts,
    blocked_matmul,
    bootstrap_intervals,
    cluster_codes,
    mean_defined,
    summarize,
    summarize_rows,
)

finite = st.floats(-1e6, 1e6)


def bootstrap_interval(values, clusters, seed=0):
    return bootstrap_intervals(values[None], cluster_codes(list(clusters)), seed=seed)[0]


def test_undefined_values_are_left_out_and_counted() -> None:
    summary = summarize([1.0, None, 3.0, float("nan"), float("inf")], list("abcde"))
    assert (summary.mean, summary.median, summary.n, summary.undefined) == (2.0, 2.0, 2, 3)


def test_no_defined_value_gives_no_mean() -> None:
    summary = summarize([None, None], ["a", "b"])
    assert (summary.mean, summary.low, summary.n, summary.undefined) == (None, None, 0, 2)
    assert mean_defined([None]) is None


def test_values_and_clusters_must_pair_up() -> None:
    with pytest.raises(ValueError, match="got 1 prompts for 2 videos"):
        summarize([1.0, 2.0], ["a"])


@pytest.mark.slow
@example([0.0, 0.0, 1.3146280467501637e-110])
@given(st.lists(finite, min_size=1, max_size=20))
def test_mean_is_unweighted_and_interval_stays_within_the_data(values: list[float]) -> None:
    summary = summarize(values, range(len(values)))
    assert summary.mean == pytest.approx(np.mean(values), rel=1e-12, abs=1e-9)
    if len(values) < MIN_CLUSTERS:
        assert summary.low is None
        assert summary.high is None
    else:
        slack = 1e-9 * max(map(abs, values)) + 1e-12
        if summary.low is None:
            assert max(values) - min(values) <= slack
            return
        assert min(values) - slack <= summary.low <= summary.high <= max(values) + slack


def test_interval_is_deterministic_and_depends_on_the_seed() -> None:
    values = np.random.default_rng(1).normal(size=12)
    first = bootstrap_interval(values, range(12), seed=3)
    assert first == bootstrap_interval(values, range(12), seed=3)
    assert first != bootstrap_interval(values, range(12), seed=4)


@pytest.mark.slow
def test_interval_has_nominal_coverage() -> None:
    rng = np.random.default_rng(0)
    covered = 0
    for trial in range(150):
        low, high = bootstrap_interval(rng.exponential(size=40), range(40), seed=trial)
        covered += low <= 1.0 <= high
    assert 0.87 <= covered / 150 <= 0.99


def test_seeds_of_one_prompt_do_not_narrow_the_interval() -> None:
    values = np.random.default_rng(2).normal(size=8)
    low, high = bootstrap_interval(values, range(8))
    copied = bootstrap_interval(np.repeat(values, 5), np.repeat(np.arange(8), 5).tolist())
    assert copied == pytest.approx((low, high))


def test_batched_summaries_equal_single_summaries() -> None:
    rng = np.random.default_rng(3)
    table, prompts = rng.normal(size=(6, 20)), [f"p{i // 2}" for i in range(20)]
    table[1, 4] = table[2, 4] = table[3] = np.nan
    batched = summarize_rows(table, prompts)
    for row, actual in zip(table, batched, strict=True):
        alone = summarize(row.tolist(), prompts)
        assert (actual.mean, actual.median, actual.std, actual.n) == (alone.mean, alone.median, alone.std, alone.n)
        assert (actual.low, actual.high) == pytest.approx((alone.low, alone.high)) if actual.n else alone.low is None
    assert [actual.undefined for actual in batched] == [0, 1, 1, 20, 0, 0]


def test_blocked_resampling_equals_unblocked_resampling() -> None:
    values = np.random.default_rng(4).normal(size=40)
    resamples = np.random.default_rng(0).integers(0, 40, size=(4000, 40))
    counts = np.array([np.bincount(resample, minlength=40) for resample in resamples])
    assert (_resample_counts(40, 0) == counts).all()
    assert blocked_matmul(counts, values[:, None])[:, 0] == pytest.approx(values[resamples].sum(axis=1))
