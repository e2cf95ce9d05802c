"""Before there is a new version: how many prompts it takes to show a loss."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
import pandas as pd

from bench.analysis.regression.gate import CompareOptions, Margin, choose_metrics
from bench.analysis.regression.runs import add_derived_metrics
from bench.analysis.results import Results
from bench.analysis.sources import Sources
from bench.analysis.stats.intervals import DECIBELS, DECIBELS_PER_RELATIVE_ERROR, db_to_mse
from bench.analysis.stats.significance import prompts_needed
from bench.analysis.temporal.windows import VIDEO
from metrics.api import MetricInfo

DEFAULT_LOSSES = (Margin(5.0, relative=True), Margin(10.0, relative=True), Margin(20.0, relative=True))
"""Sizes of a loss that are asked about where nobody names one."""


@dataclass(frozen=True)
class PowerAnalysis:
    """Numbers of prompts that losses on one metric take.

    Attributes:
        metric: the metric.
        mean: of the version that is there.
        prompts: by size of the loss; None where the mean is 0, so that a share of it is nothing.
        several_seeds: whether the spread is that of seeds; else it is that of prompts, which is larger.
    """

    metric: MetricInfo
    mean: float
    prompts: Mapping[Margin, int | None]
    several_seeds: bool


def analyze_power(old: Sources, options: CompareOptions) -> list[PowerAnalysis]:
    """Returns how many prompts a loss takes to be shown four times out of five, metric by metric.

    Equal versions differ as two seeds of one do. Where the old version has one video of each prompt, the spread between
    prompts stands for that, and the numbers are the most it can take.

    Args:
        old: the version that is there, as `sides.open_sides` gives it.
        options: its margins are sizes of a loss, by the metrics that are asked about; empty for all and `DEFAULT_LOSSES`.

    Raises:
        ConfigError: a metric is unknown or ranks nothing.
    """
    results, margins, found = Results(add_derived_metrics(old)), options.margins, []
    metrics, videos = choose_metrics(results, options), results.scores[results.scores["reading"] == VIDEO].dropna()
    for metric in (one for one in metrics if not margins or one.name in margins):
        own = videos[videos["metric"] == metric.name]
        values = own["value"].to_numpy()
        by_prompt = pd.Series(db_to_mse(values) if metric.unit == DECIBELS else values).groupby(
            own["prompt"].to_numpy()
        )
        means, several = by_prompt.mean(), by_prompt.var().dropna()
        if means.empty:
            continue
        variance = several.mean() if len(several) else means.var() if len(means) > 1 else 0.0
        mean, spread = float(means.mean()), math.sqrt(2 * variance)
        if metric.unit == DECIBELS:
            mean, spread = float(-10 * np.log10(mean)), DECIBELS_PER_RELATIVE_ERROR * spread / mean
        sizes = [margins[metric.name]] if margins else DEFAULT_LOSSES
        prompts = {size: prompts_needed(size.of(mean), spread, len(metrics)) for size in sizes}
        found.append(PowerAnalysis(metric, mean, prompts, len(several) > 0))
    return found
