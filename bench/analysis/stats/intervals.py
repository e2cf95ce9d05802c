"""Means over videos with their intervals: the only place where numbers are reduced, so that all tables agree.

A method's score is the plain mean over its videos. An undefined value (None, NaN or infinite) is left out of the mean
and counted beside it. Videos of one prompt with different seeds are not independent, so intervals and tests treat the
prompt as the unit.

Example:
    >>> s = summarise([1.0, 3.0, None], clusters=["a", "b", "c"])
    >>> s.mean, s.n, s.undefined
    (2.0, 2, 1)
"""

from __future__ import annotations

import math
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from statistics import NormalDist
from typing import Any, TypeGuard

import numpy as np
from numpy.typing import NDArray

Array = NDArray[np.float64]

Interval = tuple[float | None, float | None]
"""Lower and upper end; None where there are too few prompts, or all say the same: that is no knowledge of others."""

RESAMPLES = 4000
"""Bootstrap resamples behind every interval: the ends of a 95 % interval then move by about 1 % of its width."""

MIN_CLUSTERS = 3
"""Fewest prompts for which an interval is given: two prompts have three distinct resamples."""

ENOUGH_CLUSTERS = 10
"""Prompts below which intervals are too narrow: of four, they hold the mean three times in four."""

DECIBELS = "dB"
"""Unit of metrics on a logarithmic scale: 10 dB more are a tenth of the error."""

DECIBELS_PER_RELATIVE_ERROR = 10 / math.log(10)
"""Decibels that an error changes by if it changes by a small share of itself, per that share."""

MEDIAN_GAP = 0.5
"""Share of a mean from which on the median lies far from it."""

MATMUL_BLOCK = 500
"""Resamples or sign patterns that are multiplied at once: all of them as floats would fill the memory."""


@dataclass(frozen=True)
class Summary:
    """The mean of a score over videos, and what it is made of.

    Attributes:
        mean: arithmetic mean over the videos with a defined value, or None if there is none.
        median: their median, or None.
        std: their sample standard deviation (n - 1), or None for fewer than two.
        low: lower end of the 95 % bootstrap interval of the mean, or None for fewer than `MIN_CLUSTERS` prompts, and
            where all have the same value.
        high: upper end, likewise.
        n: videos with a defined value.
        undefined: finished videos whose value is undefined.
    """

    mean: float | None
    median: float | None
    std: float | None
    low: float | None
    high: float | None
    n: int
    undefined: int

    @property
    def is_skewed(self) -> bool:
        """Whether a few videos decide the mean: the median lies more than `MEDIAN_GAP` of it away.

        A median of 0 says nothing here: most videos have none of what is counted, such as cuts.
        """
        if not self.mean or not self.median:
            return False
        return abs(self.mean - self.median) > MEDIAN_GAP * abs(self.mean)


NO_SUMMARY = Summary(None, None, None, None, None, 0, 0)
"""Summary of no video at all."""


def is_defined(value: float | None) -> TypeGuard[float]:
    """Returns whether a value counts: None, NaN and infinities do not."""
    return value is not None and math.isfinite(value)


def summarize(values: Sequence[float | None], clusters: Sequence[Hashable], *, seed: int = 0) -> Summary:
    """Returns the summary of one value per video.

    Args:
        values: one per video; None, NaN and infinities are undefined.
        clusters: the prompt of each video; seeds of one prompt share a cluster.
        seed: fixes the bootstrap, so that the same scores give the same table.

    Raises:
        ValueError: as many values as clusters are needed.
    """
    return summarize_rows(np.array([values], dtype=np.float64), clusters, seed=seed)[0]


def summarize_rows(
    values: Array, clusters: Sequence[Hashable], *, seed: int = 0, intervals: bool = True
) -> list[Summary]:
    """Returns one summary per row of a table whose columns are videos.

    Args:
        values: [quantities, videos]; NaN and infinities are undefined.
        clusters: [videos] the prompt of each.
        seed: fixes the bootstrap; every row draws the same prompts, so a band over time is smooth.
        intervals: False to leave them out, which takes a hundredth of the time.

    Raises:
        ValueError: `values` has more or fewer columns than there are clusters.
    """
    if values.shape[1] != len(clusters):
        raise ValueError(f"{values.shape[1]} values of {len(clusters)} videos")
    codes = cluster_codes(clusters)
    found: dict[int, Summary] = {}
    for rows, defined in group_rows_by_mask(np.isfinite(values)):
        x, n = np.ascontiguousarray(values[rows][:, defined]), int(defined.sum())
        if not n:
            found |= dict.fromkeys(rows.tolist(), Summary(None, None, None, None, None, 0, len(codes)))
            continue
        ends: Sequence[Interval] = [(None, None)] * len(rows)
        if intervals:
            ends = bootstrap_intervals(x, cluster_codes(codes[defined].tolist()), seed=seed)
        stds = x.std(axis=1, ddof=1).tolist() if n > 1 else [None] * len(rows)
        for row, mean, median, std, (low, high) in zip(
            rows.tolist(), x.mean(axis=1).tolist(), np.median(x, axis=1).tolist(), stds, ends, strict=True
        ):
            found[row] = Summary(mean, median, std, low, high, n, len(codes) - n)
    return [found[row] for row in range(len(values))]


def db_to_mse(levels: Array) -> Array:
    """Returns what decibels stand for: errors as a share of the largest one."""
    errors: Array = 10 ** (-levels / 10)
    return errors


def mse_to_db(error: float | None) -> float | None:
    """Returns an error in decibels."""
    return None if error is None else float(-10 * np.log10(error))


def summarize_decibels(levels: Array, clusters: Sequence[Hashable], *, intervals: bool = True) -> list[Summary]:
    """Returns one summary per row of a table in dB: that of the errors behind the decibels, its spread to first order.

    So one video without any error does not hide those that have some. Arguments as for `summarize_rows`.

    Example: errors of 0.1 and 0.001 of the range.
        >>> round(summarise_levels(np.array([[10.0, 30.0]]), "ab")[0].mean, 2)
        12.97
    """
    return [
        replace(
            errors,
            mean=mse_to_db(errors.mean),
            median=mse_to_db(errors.median),
            std=None
            if errors.std is None or not errors.mean
            else DECIBELS_PER_RELATIVE_ERROR * errors.std / errors.mean,
            low=mse_to_db(errors.high),
            high=mse_to_db(errors.low),
        )
        for errors in summarize_rows(db_to_mse(levels), clusters, intervals=intervals)
    ]


def group_rows_by_mask(defined: NDArray[np.bool_]) -> Iterator[tuple[NDArray[np.int64], NDArray[np.bool_]]]:
    """Yields the rows of a table that are defined in the same columns, with these columns."""
    groups: dict[bytes, list[int]] = {}
    for row, columns in enumerate(defined):
        groups.setdefault(columns.tobytes(), []).append(row)
    for rows in groups.values():
        yield np.array(rows), defined[rows[0]]


def cluster_codes(clusters: Sequence[Hashable]) -> NDArray[np.int64]:
    """Returns the number of each value's cluster, in order of first appearance."""
    numbers: dict[Hashable, int] = {}
    return np.array([numbers.setdefault(cluster, len(numbers)) for cluster in clusters], dtype=np.int64)


def bootstrap_intervals(
    values: Array, codes: NDArray[np.int64], *, level: float = 0.95, seed: int = 0
) -> list[Interval]:
    """Returns the bias-corrected and accelerated (BCa) bootstrap interval of the mean of each row.

    Whole clusters are resampled. With fewer than `ENOUGH_CLUSTERS` any bootstrap interval is too narrow; the report
    says so.

    Args:
        values: [rows, n] finite values, n >= 1.
        codes: [n] cluster of each column, numbered from 0.
        level: coverage of the interval.
        seed: fixes the resampling.

    Source: Efron (1987), Better bootstrap confidence intervals, JASA 82(397): the BCa interval, with the jackknife
    estimate of its acceleration.
    """
    counts = np.bincount(codes).astype(np.float64)
    if len(counts) < MIN_CLUSTERS:
        return [(None, None)] * len(values)
    sums = np.array([np.bincount(codes, weights=row) for row in values])
    drawn = blocked_matmul(_resample_counts(len(counts), seed), np.vstack([sums, counts]).T)
    replicates = np.sort(np.ascontiguousarray((drawn[:, :-1] / drawn[:, -1:]).T), axis=1)
    jackknife = (sums.sum(axis=1, keepdims=True) - sums) / (counts.sum() - counts)
    return [_bca_interval(*row, level) for row in zip(replicates, values, jackknife, strict=True)]


def _bca_interval(replicates: Array, values: Array, jackknife: Array, level: float) -> Interval:
    """Returns the interval from the sorted means of the resamples; none where they are all the same."""
    mean = values.mean()
    # The same resample summed in another order differs in the last bits; that is a tie, and half a tie counts.
    slack = 1e-12 * (abs(mean) + np.abs(values).max())
    if replicates[-1] - replicates[0] <= slack:
        return None, None
    below, upto = np.searchsorted(replicates, (mean - slack, mean + slack), side="left")
    bias = _probit(0.5 * (below + upto) / RESAMPLES)
    acceleration = _acceleration(jackknife)
    ends = []
    for tail in ((1 - level) / 2, (1 + level) / 2):
        z = bias + _probit(tail)
        ends.append(NormalDist().cdf(bias + z / (1 - acceleration * z)))
    low, high = np.quantile(replicates, ends)
    return float(low), float(high)


def blocked_matmul(weights: NDArray[Any], columns: Array) -> Array:
    """Returns `weights @ columns` of small whole numbers [r, k] and floats [k, n]."""
    blocks = range(0, len(weights), MATMUL_BLOCK)
    return np.concatenate([weights[first : first + MATMUL_BLOCK].astype(np.float64) @ columns for first in blocks])


@lru_cache(maxsize=4)
def _resample_counts(k: int, seed: int) -> NDArray[np.uint16]:
    """Returns how often each resample draws each of k clusters, [RESAMPLES, k]."""
    rng = np.random.default_rng(seed)
    offsets = k * np.arange(MATMUL_BLOCK)[:, None]
    counts = np.empty((RESAMPLES, k), dtype=np.uint16)
    for first in range(0, RESAMPLES, MATMUL_BLOCK):
        drawn = rng.integers(0, k, size=(MATMUL_BLOCK, k)) + offsets
        counts[first : first + MATMUL_BLOCK] = np.bincount(drawn.ravel(), minlength=MATMUL_BLOCK * k).reshape(
            MATMUL_BLOCK, k
        )
    return counts


def mean_defined(values: Sequence[float | None]) -> float | None:
    """Returns the mean of the defined values, or None if there is none."""
    defined = [v for v in values if is_defined(v)]
    return float(np.mean(defined)) if defined else None


def _acceleration(jackknife: Array) -> float:
    """Returns BCa's acceleration from the leave-one-cluster-out means."""
    deviations = jackknife.mean() - jackknife
    spread = float(np.sum(deviations**2)) ** 1.5  # 0 for values too near for their cube to be a float, too
    return float(np.sum(deviations**3)) / (6.0 * spread) if spread > 0 else 0.0


def _probit(p: float) -> float:
    """Returns the standard normal quantile, for p kept half a resample away from 0 and 1."""
    edge = 0.5 / RESAMPLES
    return NormalDist().inv_cdf(min(max(float(p), edge), 1.0 - edge))
