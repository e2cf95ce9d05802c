"""Kaplan-Meier estimate of the fraction of videos that have not yet degraded, with a confidence band.

A video that ends before it degrades is right-censored: it counts until its last second and is ignored after that. The
band is Wilson's score interval at Peto's effective sample size (videos at risk divided by the estimate). Unlike
Greenwood's formula, it keeps a width when no video or every video has degraded, which is common with few prompts.
Videos of one prompt are not independent, so the sample size is scaled down to the number of prompts.

Source: Kaplan and Meier (1958); Peto et al. (1977); Wilson (1927).

Example:
    >>> steps = estimate_survival([2.0, 5.0, 8.0, 8.0], [True, False, True, False], prompts=4)
    >>> [(step.seconds, step.fraction) for step in steps]
    [(0.0, 1.0), (2.0, 0.75), (5.0, 0.75), (8.0, 0.375)]
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from statistics import NormalDist

Z_95 = NormalDist().inv_cdf(0.975)


@dataclass(frozen=True)
class SurvivalStep:
    """The estimate from one moment until the next step.

    Attributes:
        seconds: Time since the start of the videos.
        fraction: Estimated fraction of videos that have not degraded by then.
        low: Lower end of its pointwise 95% confidence interval.
        high: Upper end of that interval.
        at_risk: Videos that had neither degraded nor ended just before this moment.
        degraded: Videos that degrade at this moment.
        censored: Videos that end at this moment without having degraded.
    """

    seconds: float
    fraction: float
    low: float
    high: float
    at_risk: int
    degraded: int
    censored: int


def estimate_survival(seconds: Sequence[float], degraded: Sequence[bool], prompts: int) -> tuple[SurvivalStep, ...]:
    """Return the steps of the survival curve, starting at 0 s. There are none without a video.

    Args:
        seconds: For each video, the onset of degradation, or its length if it never degrades.
        degraded: For each video, whether it degrades.
        prompts: Number of distinct prompts among the videos.
    """
    if not seconds:
        return ()
    counts = Counter(zip(seconds, degraded, strict=True))
    prompts_per_video = prompts / len(seconds)
    at_risk = len(seconds)
    fraction = 1.0
    steps = []
    for moment in sorted({0.0, *seconds}):
        failures = counts[moment, True]
        endings = counts[moment, False]
        sample_size = at_risk / fraction
        fraction *= (at_risk - failures) / at_risk
        remaining = at_risk - failures - endings
        if remaining:
            sample_size = remaining / fraction
        low, high = wilson_interval(fraction, sample_size * prompts_per_video)
        steps.append(SurvivalStep(moment, fraction, low, high, at_risk, failures, endings))
        at_risk = remaining
    return tuple(steps)


def wilson_interval(fraction: float, sample_size: float) -> tuple[float, float]:
    """Return the 95% Wilson score interval of a proportion."""
    weight = Z_95**2 / sample_size
    center = (fraction + weight / 2) / (1 + weight)
    margin = math.sqrt(weight * fraction * (1 - fraction) + weight**2 / 4) / (1 + weight)
    return max(0.0, min(fraction, center - margin)), min(1.0, max(fraction, center + margin))


def median_survival(steps: Sequence[SurvivalStep]) -> float | None:
    """Return the time by which half of the videos have degraded, or None if the curve stays above one half."""
    return next((step.seconds for step in steps if step.fraction < 0.5 or math.isclose(step.fraction, 0.5)), None)
