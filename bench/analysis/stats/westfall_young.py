"""Correct the paired tests of several metrics with Westfall and Young's permutation method.

Every sign pattern is applied to all metrics at once, and the best p-value among the metrics is recorded. A result is
significant if few patterns reach it on any metric. Correlated metrics therefore count as little more than one.

With few prompts, every metric has some pattern that gives it the smallest possible p-value. Such ties go to the larger
t statistic. Six prompts can thus show a consistent loss, whatever the number of metrics.

Source: Westfall and Young (1993), Resampling-Based Multiple Testing; the single-step minP procedure.

Example: one of nine metrics gets worse on all of six prompts. Holm's correction would give p = 0.28.
    >>> losses = np.random.default_rng(0).normal(size=(9, 6))
    >>> losses[0] += 10
    >>> correct_jointly(losses).p_values[0]
    0.03125
"""

import math

import numpy as np
from numpy.typing import NDArray

from bench.analysis.stats.intervals import Array, blocked_matmul
from bench.analysis.stats.significance import ROUNDING, SIGNIFICANCE_LEVEL, Correction, sign_patterns

TIE_STEPS = 10**6
"""The resolution with which the t statistic orders equal p-values."""


def correct_jointly(losses: Array, primary: int | None = None) -> Correction:
    """Return the adjusted p-value of each metric, and the level at which its own test gives the same verdict.

    Losses and gains are tested separately, each at half of `SIGNIFICANCE_LEVEL`. A p-value is twice the one-sided one.

    Args:
        losses: [metrics, prompts] By how much the first model is worse than the second. NaN is undefined.
        primary: The row of a metric that also gets its own test. That test and the joint test share the level equally.
    """
    is_tested = np.asarray(np.isfinite(losses).any(axis=1))
    if not is_tested.any():
        return Correction([None] * len(losses), np.full(len(losses), SIGNIFICANCE_LEVEL))
    statistics = _flip_signs(losses)
    num_patterns = statistics.shape[1]
    ranks = np.array([_count_as_extreme(row) for row in np.abs(statistics)])  # uncorrected p = rank / num_patterns
    tie_breaks = np.round(np.abs(statistics) * (TIE_STEPS - 1)).astype(np.int64)
    keys = ranks * TIE_STEPS - tie_breaks  # A smaller key is stronger evidence.
    null_keys = _find_strongest_losses(keys, statistics)

    # From here on, p-values and levels are counts of patterns.
    counts = np.searchsorted(null_keys, keys[:, 0], side="right")
    budget = math.ceil(SIGNIFICANCE_LEVEL * num_patterns) - 1  # the largest count that is significant
    primary_budget = 0 if primary is None else budget // 2
    critical_key = null_keys[budget - primary_budget]
    significant_ranks = (critical_key + tie_breaks[:, 0] - 1) // TIE_STEPS
    if primary is not None:
        counts = 2 * counts - 1  # The two tests take turns, and the joint test has the first.
        counts[primary] = min(counts[primary], 2 * ranks[primary, 0])
        significant_ranks[primary] = max(significant_ranks[primary], primary_budget)

    p_values = np.clip(counts, ranks[:, 0], num_patterns) / num_patterns
    # If the scores differ on few prompts, no pattern gives a small p-value, and the critical one can be close to 1.
    levels = np.minimum((significant_ranks + 0.5) / num_patterns, SIGNIFICANCE_LEVEL)
    return Correction(
        [p if tested else None for p, tested in zip(p_values.tolist(), is_tested.tolist(), strict=True)],
        levels,
    )


def _flip_signs(losses: Array) -> Array:
    """Return each metric's statistic under each sign pattern, as [metrics, patterns]. Pattern 0 is the observed one.

    The statistic is the mean divided by the root mean square. It lies between -1 and 1, and increases with t. Each
    pattern also stands for its mirror image, which only changes the sign of the statistic.
    """
    is_defined = np.isfinite(losses)
    values = np.where(is_defined, losses, 0.0)[:, is_defined.any(axis=0)]
    num_prompts = values.shape[1]
    signs, exact = sign_patterns(num_prompts, int(is_defined.any(axis=1).sum()))
    observed = np.ones((1, num_prompts), np.int8)
    signs = signs[: len(signs) // 2] if exact else np.concatenate([observed, signs])
    scales = np.linalg.norm(values, axis=1, keepdims=True) * math.sqrt(num_prompts)
    scaled = np.divide(values, scales, out=np.zeros_like(values), where=scales > 0)
    return np.ascontiguousarray(blocked_matmul(signs, scaled.T).T)


def _count_as_extreme(magnitudes: Array) -> NDArray[np.int64]:
    """Return for each value the number of values that are at least as large, up to rounding errors."""
    order = np.argsort(magnitudes)
    ascending = magnitudes[order]
    counts = np.empty(len(order), np.int64)
    counts[order] = len(order) - np.searchsorted(ascending, ascending - ROUNDING)
    return counts


def _find_strongest_losses(keys: NDArray[np.int64], statistics: Array) -> NDArray[np.int64]:
    """Return the smallest key among the metrics that show a loss, for each pattern and its mirror image, sorted."""
    no_loss = np.iinfo(np.int64).max
    patterns = keys.min(axis=0, where=statistics >= 0, initial=no_loss)
    mirror_images = keys.min(axis=0, where=statistics <= 0, initial=no_loss)
    return np.sort(np.concatenate([patterns, mirror_images]))
