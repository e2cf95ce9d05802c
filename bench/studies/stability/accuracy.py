"""Accuracy of predictions against labels, with 95 % confidence intervals.

Intervals of rates are Wilson intervals. The others are percentile bootstrap intervals. Both treat the videos as
independent, so they are too narrow to the extent that videos from one source resemble each other.

Example:
    >>> compute_auc(np.array([2.0, 3.0]), np.array([0.0, 2.0]))
    0.875
    >>> format_rate(np.array([True] * 9 + [False]))
    '90% [60%, 98%], 9 of 10'
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from metrics.stability.sampling import Curve

RESAMPLES = 2000
Z_95 = 1.96
NO_VIDEOS = "no videos"


def compute_auc(positives: Curve, negatives: Curve) -> float:
    """Return the probability that a positive video scores above a negative one. Ties count half."""
    return float(np.mean(np.sign(positives[:, None] - negatives[None, :])) + 1) / 2


def format_bootstrap(statistic: Callable[..., Any], *groups: Curve) -> str:
    """Return a statistic of one or more groups of videos with its interval. NaN values are left out."""
    groups = tuple(group[~np.isnan(group)] for group in groups)
    if any(len(group) == 0 for group in groups):
        return NO_VIDEOS
    generator = np.random.default_rng(0)
    replicates = [statistic(*(generator.choice(group, len(group)) for group in groups)) for _ in range(RESAMPLES)]
    low, high = np.quantile(replicates, [0.025, 0.975])
    return f"{statistic(*groups):.2f} [{low:.2f}, {high:.2f}]"


def format_rate(hits: NDArray[np.bool_]) -> str:
    """Return the fraction of true values with its interval and the counts."""
    count = len(hits)
    if count == 0:
        return NO_VIDEOS
    rate = hits.mean()
    center = rate + Z_95**2 / (2 * count)
    spread = Z_95 * np.sqrt(rate * (1 - rate) / count + Z_95**2 / (4 * count**2))
    low, high = np.clip(np.array([center - spread, center + spread]) / (1 + Z_95**2 / count), 0, 1)
    return f"{rate:.0%} [{low:.0%}, {high:.0%}], {hits.sum()} of {count}"


def summarize_ranking(table: pd.DataFrame, column: str) -> dict[str, str]:
    """Return how well a column, in which larger is worse, ranks degraded and static videos."""
    values = table[column].to_numpy(float)
    return {
        "AUC, severity ≥ 2 against 0": format_bootstrap(
            compute_auc, values[table.severity >= 2], values[table.severity == 0]
        ),
        "AUC, static against moving": format_bootstrap(
            compute_auc, values[table.static == 1], values[table.static == 0]
        ),
    }


def summarize_degradation(table: pd.DataFrame) -> dict[str, str]:
    """Return the accuracy of `degradation` in a table from `predict`."""
    values = table.degradation.to_numpy(float)
    reported = table.degradation_onset.notna().to_numpy()
    degraded = (table.severity >= 2).to_numpy()
    clean = (table.severity == 0).to_numpy()
    onset_error = ((table.degradation_onset - table.onset_seconds).abs() / table.seconds).to_numpy(float)
    return {
        "AUC, severity ≥ 2 against 0": format_bootstrap(compute_auc, values[degraded], values[clean]),
        "onset reported for severity 3": format_rate(reported[table.severity == 3]),
        "onset reported for severity ≥ 2": format_rate(reported[degraded]),
        "onset reported for severity 1": format_rate(reported[table.severity == 1]),
        "onset reported for severity 0": format_rate(reported[clean]),
        "median onset error / length, severity ≥ 2": format_bootstrap(np.median, onset_error[degraded]),
        "mean absolute error of the severity": format_bootstrap(np.mean, np.abs(values - table.severity.to_numpy())),
    }


def summarize_stagnation(table: pd.DataFrame) -> dict[str, str]:
    """Return the accuracy of `stagnation` in a table from `predict`, without the videos that shaped its design."""
    table = table[table.stagnation.notna() & ~table.static_seen]
    values = table.stagnation.to_numpy(float)
    reported = table.stagnation_onset.notna().to_numpy()
    static = (table.static == 1).to_numpy()
    moving = (table.static == 0).to_numpy()
    return {
        "AUC, static against moving": format_bootstrap(compute_auc, values[static], values[moving]),
        "onset reported for static videos": format_rate(reported[static]),
        "onset reported for moving videos": format_rate(reported[moving]),
    }
