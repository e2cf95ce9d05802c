"""Says in a word how a reading answers to rising doses of a fault.

Example: three scenes, each without the fault and at three doses.
    >>> curves = pd.DataFrame([[0, 1, 2, 3], [3, 4, 6, 8], [5, 6, 7, 9]])
    >>> answer(curves, READINGS["mawe"]).verdict, answer(curves, READINGS["clip"]).verdict
    ('sees', 'rewards')
"""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np
import pandas as pd

from bench.validation.metrics_under_test import MEASUREMENTS_BY_NAME, Measurement

MONOTONE_CORRELATION = 0.8
"""Median Spearman correlation from which on an answer counts as monotone: one swap of neighbours in six gives 0.94."""

WEAK_CORRELATION = 0.5
"""Median correlation below which a metric does not respond."""

MIN_WORSE_FRACTION = 0.9
"""Share of scenes in which the strongest dose must score worse than the clip without a fault."""

MIN_EFFECT_SIZE = 0.1
"""Change at the strongest dose, in quartile ranges of the clips without a fault, below which a response is faint."""


class Response(NamedTuple):
    """The answer of a reading to a fault.

    Attributes:
        scenes: how many were measured.
        verdict: the answer in a word.
        rho: median over scenes of Spearman's correlation between dose and badness.
        worse: share of scenes in which the strongest dose scores worse than no fault, ties half.
        change: median over scenes of what the strongest dose does to the value.
        size: the same as badness, in quartile ranges of the scenes without a fault.
        threshold: place of the weakest dose from which on most scenes are scored worse; -1 if there is none.
        undefined: share of scenes without a value at the strongest dose.
    """

    scenes: int
    verdict: str
    rho: float
    worse: float
    change: float
    size: float
    threshold: int
    undefined: float


def classify_responses(doses: pd.DataFrame) -> pd.DataFrame:
    """Returns the `Response` of every reading to every fault, from the rows of `dose_rows`."""
    rows = []
    for name in (name for name in MEASUREMENTS_BY_NAME if name in set(doses.reading)):
        for fault, own in doses[doses.reading == name].groupby("fault", sort=False):
            curves = own.pivot(index="scene", columns="dose", values="value")
            rows.append(
                {"reading": name, "fault": fault, **classify_response(curves, MEASUREMENTS_BY_NAME[name])._asdict()}
            )
    return pd.DataFrame(rows)


def classify_response(curves: pd.DataFrame, reading: Measurement) -> Response:
    """Returns the answer in a row per scene and a column per dose, the first without the fault."""
    sign = 1 if reading.better == "lower" else -1
    badness = sign * curves.astype(float)
    sound = badness.iloc[:, 0]
    rises = badness.iloc[:, 1:].sub(sound, axis=0)
    shares = np.heaviside(rises.fillna(0), 0.5).mean().tolist()
    threshold = next((place for place in range(len(shares)) if min(shares[place:]) >= MIN_WORSE_FRACTION), -1)
    rho, worse, rise = (
        badness.apply(_rank_correlation, axis=1).median(),
        shares[-1],
        rises.iloc[:, -1].dropna().median(),
    )
    spread = sound.quantile(0.75) - sound.quantile(0.25)
    size = rise / spread if spread > 0 else math.nan
    undefined = badness.iloc[:, -1].isna().mean()

    monotone = rho >= MONOTONE_CORRELATION and worse >= MIN_WORSE_FRACTION
    small = abs(rise) < reading.least or abs(size) < MIN_EFFECT_SIZE
    rules = {
        "undefined": undefined > 0.5,
        "faint": monotone and small,
        "sees": monotone,
        "blind": small or abs(rho) < WEAK_CORRELATION,
        "detects": threshold >= 0 and rho >= WEAK_CORRELATION,
        "rewards": rho <= -MONOTONE_CORRELATION and 1 - worse >= MIN_WORSE_FRACTION,
    }
    verdict = next((word for word, holds in rules.items() if holds), "in part")
    return Response(len(curves), verdict, rho, worse, sign * rise, size, threshold, undefined)


def _rank_correlation(curve: pd.Series[float]) -> float:
    """Returns Spearman's correlation of the defined values with their places; 0 where they do not vary.

    Source: Spearman, The proof and measurement of association between two things, Am. J. Psychol. 15 (1904).
    """
    ranks = curve.dropna().rank()
    return float(np.corrcoef(ranks, range(len(ranks)))[0, 1]) if len(ranks) > 2 and ranks.nunique() > 1 else 0.0
