"""Means over videos with bootstrap confidence intervals. All tables use these functions, so that they agree.

A model's score is the plain mean over its videos. Undefined values (None, NaN or infinite) are left out and counted.
Videos of one prompt with different seeds are correlated, so intervals and tests treat the prompt as the unit.

Example:
    >>> s = summarize([1.0, 3.0, None], clusters=["a", "b", "c"])
    >>> s.mean, s.n, s.undefined
    (2.0, 2, 1)
"""

import math
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from statistics import NormalDist
from typing import Any, TypeGuard

import numpy as np
from numpy.typing import NDArray

from bench._system.grouping import group_by

Array = NDArray[np.float64]

Interval = tuple[float | None, float | None]
"""(low, high). Both are None with fewer than `MIN_CLUSTERS` prompts or zero variance."""

RESAMPLES = 4000
"""Number of bootstrap resamples. The bounds of a 95 % interval are then accurate to about 1 % of its width."""

MIN_CLUSTERS = 3
"""Minimum number of prompts for an interval. Two prompts have only three distinct resamples."""

ENOUGH_CLUSTERS = 10
"""With fewer prompts, intervals are too narrow. With four prompts, their coverage is about 75 %."""

HEAVY_TAIL_LOG_STD = 1.0
"""Scores are heavy-tailed if the standard deviation of their natural logarithms exceeds this.

Most samples then lack the largest values, so intervals are too narrow. `python -m bench.studies.calibration` shows it.
"""

DECIBELS = "dB"
"""The unit of logarithmic metrics. An increase of 10 dB means a tenth of the mean squared error."""

DECIBELS_PER_RELATIVE_ERROR = 10 / math.log(10)
"""The first-order change in decibels per relative change of the error."""

MEDIAN_GAP = 0.5
"""A summary is skewed if its median differs from its mean by more than this fraction of the mean."""

FEW_VIDEOS = 0.35
"""The largest fraction of the videos that counts as a few. If a fraction p of them differs from the others by the same
amount, the mean is sqrt(p / (1 - p)) standard deviations from the median."""

MATMUL_BLOCK = 500
"""Number of resamples or sign patterns that are multiplied at once, to limit memory use."""


@dataclass(frozen=True)
class Summary:
    """The summary statistics of a score over videos. Statistics that cannot be computed are None.

    Attributes:
        mean: The mean of the defined values.
        median: Their median.
        std: Their sample standard deviation (ddof=1).
        low: Lower bound of the 95 % bootstrap confidence interval of the mean. See `Interval`.
        high: Upper bound of the interval.
        n: Number of videos with a defined value.
        undefined: Number of finished videos that the mean omits, because their value is undefined.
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
        """True if a few videos dominate the mean, so that the median is far from it (see `MEDIAN_GAP`).

        A median of 0 is ignored, because it is normal for counts of rare events such as cuts. Two groups of similar
        sizes are ignored too (see `FEW_VIDEOS`), although the median may lie in either one.
        """
        if not self.mean or not self.median:
            return False
        gap = abs(self.mean - self.median)
        variance = math.inf if self.std is None else self.std**2 * (self.n - 1) / self.n
        return gap > MEDIAN_GAP * abs(self.mean) and gap**2 <= variance * FEW_VIDEOS / (1 - FEW_VIDEOS)


NO_SUMMARY = Summary(None, None, None, None, None, 0, 0)
"""The summary of zero videos."""


def is_defined(value: float | None) -> TypeGuard[float]:
    """Return whether a value is a finite number."""
    return value is not None and math.isfinite(value)


def has_heavy_tail(values: Array) -> bool:
    """Return whether one value per prompt spreads beyond `HEAVY_TAIL_LOG_STD`. Only positive values are considered."""
    logarithms = np.log(values[np.isfinite(values) & (values > 0)])
    return len(logarithms) >= MIN_CLUSTERS and bool(logarithms.std(ddof=1) > HEAVY_TAIL_LOG_STD)


def summarize(values: Sequence[float | None], clusters: Sequence[Hashable], *, seed: int = 0) -> Summary:
    """Summarize one value per video.

    Args:
        values: One value per video. None, NaN and infinities are undefined.
        clusters: The prompt of each video.
        seed: The random seed of the bootstrap. It is fixed so that the same scores give the same table.

    Raises:
        ValueError: `values` and `clusters` differ in length.
    """
    return summarize_rows(np.array([values], dtype=np.float64), clusters, seed=seed)[0]


def summarize_rows(
    values: Array, clusters: Sequence[Hashable], *, seed: int = 0, intervals: bool = True
) -> list[Summary]:
    """Summarize each row of a matrix whose columns are videos.

    Args:
        values: [quantities, videos] NaN and infinities are undefined.
        clusters: [videos] The prompt of each video.
        seed: The random seed of the bootstrap. All rows use the same resamples, so that bands over time are smooth.
        intervals: False skips the confidence intervals, which is about 100 times faster.

    Raises:
        ValueError: The number of columns differs from the length of `clusters`.
    """
    if values.shape[1] != len(clusters):
        raise ValueError(f"expected one prompt per video, got {len(clusters)} prompts for {values.shape[1]} videos")
    codes = cluster_codes(clusters)
    summaries: dict[int, Summary] = {}
    for rows, defined in group_rows_by_mask(np.isfinite(values)):
        x = np.ascontiguousarray(values[rows][:, defined])
        n = int(defined.sum())
        if not n:
            summaries |= dict.fromkeys(rows.tolist(), Summary(None, None, None, None, None, 0, len(codes)))
            continue
        bounds: Sequence[Interval] = [(None, None)] * len(rows)
        if intervals:
            bounds = bootstrap_intervals(x, cluster_codes(codes[defined].tolist()), seed=seed)
        stds = x.std(axis=1, ddof=1).tolist() if n > 1 else [None] * len(rows)
        means = x.mean(axis=1).tolist()
        medians = np.median(x, axis=1).tolist()
        for row, mean, median, std, (low, high) in zip(rows.tolist(), means, medians, stds, bounds, strict=True):
            summaries[row] = Summary(mean, median, std, low, high, n, len(codes) - n)
    return [summaries[row] for row in range(len(values))]


def db_to_mse(levels: Array) -> Array:
    """Convert decibels to mean squared errors, relative to the largest possible error."""
    errors: Array = 10 ** (-levels / 10)
    return errors


def mse_to_db(error: float | None) -> float | None:
    """Convert a relative mean squared error to decibels."""
    return None if error is None else float(-10 * np.log10(error))


def summarize_decibels(levels: Array, clusters: Sequence[Hashable], *, intervals: bool = True) -> list[Summary]:
    """Summarize rows of decibel values through their mean squared errors. See `summarize_rows` for the arguments.

    This keeps one error-free video from hiding the others. The standard deviation is a first-order approximation.

    Example: errors of 0.1 and 0.001 of the range.
        >>> round(summarize_decibels(np.array([[10.0, 30.0]]), "ab")[0].mean, 2)
        12.97
    """
    summaries = []
    for errors in summarize_rows(db_to_mse(levels), clusters, intervals=intervals):
        std = None
        if errors.std is not None and errors.mean:
            std = DECIBELS_PER_RELATIVE_ERROR * errors.std / errors.mean
        summary = replace(
            errors,
            mean=mse_to_db(errors.mean),
            median=mse_to_db(errors.median),
            std=std,
            low=mse_to_db(errors.high),  # The largest error is the lowest level.
            high=mse_to_db(errors.low),
        )
        summaries.append(summary)
    return summaries


def group_rows_by_mask(defined: NDArray[np.bool_]) -> Iterator[tuple[NDArray[np.int64], NDArray[np.bool_]]]:
    """Group the rows of a boolean matrix by their pattern, and yield (row indices, pattern) for each group."""
    groups = group_by(range(len(defined)), lambda row: defined[row].tobytes())
    for rows in groups.values():
        yield np.array(rows), defined[rows[0]]


def cluster_codes(clusters: Sequence[Hashable]) -> NDArray[np.int64]:
    """Number the clusters in order of first appearance, and return the number of each element."""
    numbers: dict[Hashable, int] = {}
    return np.array([numbers.setdefault(cluster, len(numbers)) for cluster in clusters], dtype=np.int64)


def bootstrap_intervals(
    values: Array, codes: NDArray[np.int64], *, level: float = 0.95, seed: int = 0
) -> list[Interval]:
    """Return the bias-corrected and accelerated (BCa) bootstrap interval of the mean of each row.

    Whole clusters are resampled. With fewer than `ENOUGH_CLUSTERS`, any bootstrap interval is too narrow, and the
    report warns about it.

    Args:
        values: [rows, n] Finite values, with n >= 1.
        codes: [n] The cluster of each column, numbered from 0.
        level: The confidence level.
        seed: The random seed of the resampling.

    Source: Efron (1987), Better bootstrap confidence intervals, JASA 82(397): the BCa interval, with the jackknife
    estimate of its acceleration.
    """
    counts = np.bincount(codes).astype(np.float64)
    if len(counts) < MIN_CLUSTERS:
        return [(None, None)] * len(values)
    sums = np.array([np.bincount(codes, weights=row) for row in values])
    totals = blocked_matmul(_resample_counts(len(counts), seed), np.vstack([sums, counts]).T)
    replicates = np.sort(np.ascontiguousarray((totals[:, :-1] / totals[:, -1:]).T), axis=1)
    jackknife = (sums.sum(axis=1, keepdims=True) - sums) / (counts.sum() - counts)
    return [_bca_interval(*row, level) for row in zip(replicates, values, jackknife, strict=True)]


def bootstrap_statistic(statistic: Callable[[Array], Array], clusters: int) -> Interval:
    """Return the 95 % BCa interval of a statistic other than the mean.

    Args:
        statistic: Maps how often each sample contains each cluster, [samples, clusters], to one value per sample.
        clusters: The number of clusters.
    """
    if clusters < MIN_CLUSTERS:
        return None, None
    resamples = np.split(_resample_counts(clusters, 0), RESAMPLES // MATMUL_BLOCK)
    replicates = np.sort(np.concatenate([statistic(counts.astype(np.float64)) for counts in resamples]))
    return _bca_interval(replicates, statistic(np.ones((1, clusters))), statistic(1 - np.eye(clusters)), 0.95)


def _bca_interval(replicates: Array, values: Array, jackknife: Array, level: float) -> Interval:
    """Return the BCa interval from the sorted bootstrap means, or (None, None) if they are all equal."""
    mean = values.mean()
    # Sums in a different order differ in their last bits. Treat them as ties, which count half.
    tolerance = 1e-12 * (abs(mean) + np.abs(values).max())
    if replicates[-1] - replicates[0] <= tolerance:
        return None, None
    below, upto = np.searchsorted(replicates, (mean - tolerance, mean + tolerance), side="left")
    bias = _probit(0.5 * (below + upto) / RESAMPLES)
    acceleration = _acceleration(jackknife)
    quantiles = []
    for tail in ((1 - level) / 2, (1 + level) / 2):
        z = bias + _probit(tail)
        quantiles.append(NormalDist().cdf(bias + z / (1 - acceleration * z)))
    low, high = np.quantile(replicates, quantiles)
    return float(low), float(high)


def blocked_matmul(weights: NDArray[Any], columns: Array) -> Array:
    """Compute `weights @ columns` for small integers [r, k] and floats [k, n], in blocks of `MATMUL_BLOCK` rows."""
    blocks = range(0, len(weights), MATMUL_BLOCK)
    return np.concatenate([weights[first : first + MATMUL_BLOCK].astype(np.float64) @ columns for first in blocks])


@lru_cache(maxsize=4)
def _resample_counts(k: int, seed: int) -> NDArray[np.uint16]:
    """Return how often each resample contains each of k clusters, with shape [RESAMPLES, k]."""
    rng = np.random.default_rng(seed)
    offsets = k * np.arange(MATMUL_BLOCK)[:, None]
    counts = np.empty((RESAMPLES, k), dtype=np.uint16)
    for first in range(0, RESAMPLES, MATMUL_BLOCK):
        drawn = rng.integers(0, k, size=(MATMUL_BLOCK, k)) + offsets
        block = np.bincount(drawn.ravel(), minlength=MATMUL_BLOCK * k)
        counts[first : first + MATMUL_BLOCK] = block.reshape(MATMUL_BLOCK, k)
    return counts


def mean_defined(values: Sequence[float | None]) -> float | None:
    """Return the mean of the defined values, or None if there are none."""
    defined = [v for v in values if is_defined(v)]
    return float(np.mean(defined)) if defined else None


def _acceleration(jackknife: Array) -> float:
    """Estimate the BCa acceleration from the leave-one-cluster-out means."""
    deviations = jackknife.mean() - jackknife
    spread = float(np.sum(deviations**2)) ** 1.5  # also 0 if tiny deviations underflow
    return float(np.sum(deviations**3)) / (6.0 * spread) if spread > 0 else 0.0


def _probit(p: float) -> float:
    """Return the standard normal quantile, with p clipped to half a resample away from 0 and 1."""
    edge = 0.5 / RESAMPLES
    return NormalDist().inv_cdf(min(max(float(p), edge), 1.0 - edge))
