"""Classify how a measurement responds to increasing severity of a corruption.

Example: three scenes, each clean and at three severities.
    >>> curves = pd.DataFrame([[0, 1, 2, 3], [3, 4, 6, 8], [5, 6, 7, 9]])
    >>> classify_response(curves, MEASUREMENTS_BY_NAME["mawe_script"]).verdict
    'sees'
    >>> classify_response(curves, MEASUREMENTS_BY_NAME["clip"]).verdict
    'rewards'
"""

import math
from typing import NamedTuple

import numpy as np
import pandas as pd

from bench.validation.correlation import spearman_correlation
from bench.validation.metrics_under_test import MEASUREMENTS_BY_NAME, Measurement

MONOTONE_CORRELATION = 0.8
"""The minimum median Spearman correlation of a monotone response. Swapping two neighbors out of six gives 0.94."""

WEAK_CORRELATION = 0.5
"""The median correlation below which a metric does not respond."""

MIN_WORSE_FRACTION = 0.9
"""The fraction of scenes in which the highest severity must score worse than the clean video."""

MIN_EFFECT_SIZE = 0.1
"""The change at the highest severity, in interquartile ranges of the clean scores, below which a response is faint."""


class Response(NamedTuple):
    """The response of a measurement to a corruption. The field names are keys of `numbers.json`.

    Attributes:
        scenes: The number of scenes.
        verdict: The class of the response, as defined in the index of the metric cards.
        rho: The median Spearman correlation with severity, signed so that positive means a worse score.
        worse: The fraction of scenes that score worse at the highest severity than when clean. Ties count half.
        change: The median change of the value at the highest severity.
        size: That change in interquartile ranges of the clean scores, signed like `rho`.
        threshold: The index of the lowest severity from which most scenes score worse, or -1.
        undefined: The fraction of scenes without a value at the highest severity.
    """

    scenes: int
    verdict: str
    rho: float
    worse: float
    change: float
    size: float
    threshold: int
    undefined: float


def classify_responses(sweep: pd.DataFrame) -> pd.DataFrame:
    """Return the `Response` of each measurement to each corruption, from the rows of `sweep_severities`."""
    rows = []
    for name, measurement in MEASUREMENTS_BY_NAME.items():
        for fault, fault_rows in sweep[sweep.reading == name].groupby("fault", sort=False):
            curves = fault_rows.pivot(index="scene", columns="dose", values="value")
            rows.append({"reading": name, "fault": fault, **classify_response(curves, measurement)._asdict()})
    return pd.DataFrame(rows)


def classify_response(curves: pd.DataFrame, measurement: Measurement) -> Response:
    """Classify a response from a table with one row per scene and one column per severity, starting with 0."""
    sign = 1 if measurement.better == "lower" else -1
    losses = sign * curves.astype(float)
    clean = losses.iloc[:, 0]
    rises = losses.iloc[:, 1:].sub(clean, axis=0)
    worse_fractions = np.heaviside(rises.fillna(0), 0.5).mean().tolist()
    threshold = next(
        (level for level in range(len(worse_fractions)) if min(worse_fractions[level:]) >= MIN_WORSE_FRACTION), -1
    )
    rho = losses.apply(_correlate_with_severity, axis=1).median()
    worse = worse_fractions[-1]
    rise = rises.iloc[:, -1].dropna().median()
    spread = clean.quantile(0.75) - clean.quantile(0.25)
    size = rise / spread if spread > 0 else math.nan
    undefined = losses.iloc[:, -1].isna().mean()

    monotone = rho >= MONOTONE_CORRELATION and worse >= MIN_WORSE_FRACTION
    small = abs(rise) < measurement.least or abs(size) < MIN_EFFECT_SIZE
    rules = {
        "undefined": undefined > 0.5,
        "faint": monotone and small,
        "sees": monotone,
        "blind": small or abs(rho) < WEAK_CORRELATION,
        "detects": threshold >= 0 and rho >= WEAK_CORRELATION,
        "rewards": rho <= -MONOTONE_CORRELATION and 1 - worse >= MIN_WORSE_FRACTION,
    }
    verdict = next((name for name, holds in rules.items() if holds), "in part")
    return Response(len(curves), verdict, rho, worse, sign * rise, size, threshold, undefined)


def _correlate_with_severity(curve: pd.Series[float]) -> float:
    """Return the Spearman correlation of the values with their positions, or 0 if they are too few or constant."""
    if curve.count() < 3 or curve.nunique() == 1:
        return 0.0
    return spearman_correlation(curve, np.arange(len(curve)))
