"""Accuracy of predictions against labels, with 95 % confidence intervals.

Intervals of rates are Wilson intervals. The others are percentile bootstrap intervals. Both treat the videos as
independent, so they are too narrow to the extent that videos from one source resemble each other.

Example:
    >>> compute_auc(np.array([2.0, 3.0]), np.array([0.0, 2.0]))
    0.875
    >>> format_rate(np.array([True] * 9 + [False]))
    '90% [60%, 98%], 9 of 10'
"""

from collections.abc import Callable
from typing import Any

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from bench.analysis.stats.survival import wilson_interval
from bench.validation.correlation import spearman_correlation
from metrics.stability.accuracy import LENGTH_BANDS
from metrics.stability.features.sampling import Curve

RESAMPLES = 2000
NO_VIDEOS = "no videos"

MIN_MODEL_VIDEOS = 3
"""The number of videos that a model needs for its mean to be ranked."""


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
    low, high = np.nanquantile(replicates, [0.025, 0.975])
    return f"{statistic(*groups):.2f} [{low:.2f}, {high:.2f}]"


def format_rate(hits: NDArray[np.bool_]) -> str:
    """Return the fraction of true values with its interval and the counts."""
    count = len(hits)
    if count == 0:
        return NO_VIDEOS
    rate = float(hits.mean())
    low, high = wilson_interval(rate, count)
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


def correlate_model_means(table: pd.DataFrame) -> str:
    """Return Spearman's correlation between the mean score and the mean label of models, each within one source."""
    models = table.groupby(["source", "model"])[["degradation", "severity"]]
    means = models.mean()[models.size() >= MIN_MODEL_VIDEOS]
    if means.nunique().min() < 3:
        return "too few models"

    def correlate(rows: Curve) -> float:
        resample = means.iloc[rows.astype(int)]
        return spearman_correlation(resample.degradation, resample.severity)

    return f"{format_bootstrap(correlate, np.arange(len(means), dtype=float))}, {len(means)} models"


def summarize_degradation(table: pd.DataFrame) -> dict[str, str]:
    """Return the accuracy of `degradation` in a table from `predict`."""
    moves = table[table.is_camera_move]
    table = table[~table.is_camera_move]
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
        "onset reported for simulated camera moves": format_rate(moves.degradation_onset.notna().to_numpy()),
        "rank correlation of the models' means": correlate_model_means(table),
        "median onset error / length, severity ≥ 2": format_bootstrap(np.median, onset_error[degraded]),
        "mean absolute error of the severity": format_bootstrap(np.mean, np.abs(values - table.severity.to_numpy())),
        **_summarize_by_length(table),
    }


def _summarize_by_length(table: pd.DataFrame) -> dict[str, str]:
    """Return the failures found and the false alarms in each band of lengths."""
    summary = {}
    for band in LENGTH_BANDS:
        videos = table[table.seconds.between(band.start, band.stop, inclusive="left")]
        reported = videos.degradation_onset.notna().to_numpy()
        summary[f"{band.label}: onset reported for severity ≥ 2"] = format_rate(reported[videos.severity >= 2])
        summary[f"{band.label}: onset reported for severity 0"] = format_rate(reported[videos.severity == 0])
    return summary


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


def summarize_subject_drift(table: pd.DataFrame) -> dict[str, str]:
    """Return the accuracy of `subject_drift` in a table from `predict` with DINOv2."""
    table = table[table.subject_drift.notna()]
    values = table.subject_drift.to_numpy(float)
    reported = table.subject_onset.notna().to_numpy()
    changed = (table.subject_changes == 1).to_numpy()
    kept = (table.subject_changes == 0).to_numpy()
    return {
        "AUC, changed against kept subject": format_bootstrap(compute_auc, values[changed], values[kept]),
        "onset reported for changed subjects": format_rate(reported[changed]),
        "onset reported for kept subjects": format_rate(reported[kept]),
        "onset reported for simulated camera moves": format_rate(reported[table.is_camera_move]),
    }
