"""Split a weighted sum of column means into one share per video, so that it is summarized and tested like a metric.

Example: the second column has a value for only two of the four videos.
    >>> values = np.array([[[1.0, 2.0, 3.0, 6.0], [10.0, 20.0, np.nan, np.nan]]])
    >>> shares = split_total(WeightedSum(np.array([1.0, 0.1]), offset=0.0), values)
    >>> shares.tolist(), float(shares.mean())
    ([[1.5, 4.5, 4.5, 7.5]], 4.5)
"""

from collections.abc import Hashable, Sequence
from typing import NamedTuple

import numpy as np

from bench.analysis.stats.intervals import Array, cluster_codes


class WeightedSum(NamedTuple):
    """A total that equals `offset + weights @ means`, where `means` has the mean of each column over its videos."""

    weights: Array
    offset: float


def split_total(total: WeightedSum, values: Array) -> Array:
    """Return each video's share of a total, as [models, videos]. The mean of a model's shares is its total.

    If every video has a value in every column, its share is its own total. Otherwise, a video contributes its distance
    from the mean of each of its columns, and contributes more to a column with fewer videos. That mean is pooled over
    the models, so swapping the videos of two models only flips the sign of their difference.

    Args:
        total: The weights of the columns.
        values: [models, columns, videos] NaN and infinities are undefined. A value counts only if all models have it.
            A video without any such value gets NaN. If a column has none, all videos do.
    """
    is_shared = np.isfinite(values).all(axis=0)  # [columns, videos]
    videos_per_column = is_shared.sum(axis=1)
    if not videos_per_column.all():
        return np.full(values[:, 0].shape, np.nan)
    has_share = is_shared.any(axis=0)
    means = np.mean(values, axis=(0, 2), where=is_shared)
    distances = np.where(is_shared, values - means[:, None], 0.0)
    weights = total.weights * has_share.sum() / videos_per_column
    shares: Array = total.offset + total.weights @ means + np.einsum("c,mcv->mv", weights, distances)
    return np.where(has_share, shares, np.nan)


def split_for_paired_test(total: WeightedSum, values: Array, prompts: Sequence[Hashable]) -> Array:
    """Return the shares of `split_total` for two models, weighted for a test that averages the seeds of each prompt.

    A table counts every video once, so a prompt with more seeds weighs more. With these weights, the tested difference
    equals the difference between the two totals on the videos that both models have.
    """
    shares = split_total(total, values)
    has_share = np.isfinite(shares[0])
    if not has_share.any():
        return shares
    codes = cluster_codes(prompts)
    num_seeds = np.bincount(codes, weights=has_share)
    weights = num_seeds[codes] / num_seeds[num_seeds > 0].mean()
    center = np.nanmean(shares)
    weighted: Array = center + weights * (shares - center)
    return weighted
