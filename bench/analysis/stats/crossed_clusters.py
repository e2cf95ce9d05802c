"""The confidence interval of a share whose observations are clustered in several ways, such as by prompt and by judge.

Example:
    >>> low, high = estimate_share_interval(np.array([1, 1, 0.5, 1, 0, 1]), ["pqrpqr", "aaabbb"])
    >>> f"{low:.0%} to {high:.0%}"
    '21% to 97%'
"""

import math
from collections.abc import Hashable, Sequence

import numpy as np
from numpy.typing import NDArray

from bench.analysis.stats.intervals import Array, cluster_codes
from bench.analysis.stats.survival import Z_95, wilson_interval

INTEGRATION_STEPS = 2000
"""With this many steps, a quantile of Student's t distribution is accurate to four digits."""


def estimate_share_interval(values: Array, clusterings: Sequence[Sequence[Hashable]]) -> tuple[float, float]:
    """Return the 95 % confidence interval of the mean of values from 0 to 1.

    The variance is the sum of one jackknife variance per clustering. It counts the independent noise more than once,
    which errs on the wide side. Subtracting that noise makes the interval too narrow if there are few clusters.

    Args:
        values: [n] The observations.
        clusterings: For each source of dependence, the cluster of each observation. Each needs two or more clusters.

    Source: Korn and Graubard (1998), Confidence intervals for proportions with small expected number of positive counts
    estimated from survey data, Survey Methodology 24: an effective sample size, reduced for few degrees of freedom.
    Here, it enters Wilson's interval, and the degrees of freedom are Satterthwaite's.
    """
    share = float(values.mean())
    codes = [cluster_codes(clusters) for clusters in clusterings]
    variances = np.array([_estimate_jackknife_variance(values, own) for own in codes])
    if variances.any():
        sample_size = min(len(values), share * (1 - share) / variances.sum())
        weights = variances / variances.sum()
    else:  # All clusters have the same mean.
        sample_size = len(values)
        weights = np.full(len(codes), 1 / len(codes))
    degrees_of_freedom = 1 / sum(weight**2 / own.max() for weight, own in zip(weights, codes, strict=True))
    return wilson_interval(share, float(sample_size) * (Z_95 / compute_t_95(degrees_of_freedom)) ** 2)


def _estimate_jackknife_variance(values: Array, codes: NDArray[np.int64]) -> float:
    """Return the variance of the mean, from the means that leave out one cluster each."""
    counts = np.bincount(codes)
    means = (values.sum() - np.bincount(codes, weights=values)) / (len(values) - counts)
    return float((len(counts) - 1) * np.mean((means - values.mean()) ** 2))


def compute_t_95(degrees_of_freedom: float) -> float:
    """Return the two-sided 95 % quantile of Student's t distribution, for one or more degrees of freedom.

    With t = sqrt(df) tan(angle), the density of the angle is proportional to cos(angle)^(df - 1).
    """
    edges = np.linspace(0, math.pi / 2, INTEGRATION_STEPS + 1)
    cumulative = np.cumsum(np.cos((edges[:-1] + edges[1:]) / 2) ** (degrees_of_freedom - 1))
    angle = np.interp(0.95 * cumulative[-1], cumulative, edges[1:])
    return math.sqrt(degrees_of_freedom) * math.tan(angle)
