"""Power analysis: estimate from the old version alone how many prompts are needed to detect a loss."""

import math
from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
import pandas as pd

from bench.analysis.loader import LoadedResults
from bench.analysis.records.comparison_scores import add_derived_metrics
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.analysis.stats.intervals import DECIBELS, DECIBELS_PER_RELATIVE_ERROR, db_to_mse
from bench.analysis.stats.joint_test import count_equivalent_tests, is_degradation
from bench.analysis.stats.significance import prompts_needed
from bench.analysis.temporal.paired_qualities import RELATIVE_METRICS
from bench.analysis.temporal.windows import VIDEO
from bench.errors import ConfigError
from bench.gate.gate import CompareOptions, choose_metrics
from bench.gate.metric_comparison import Margin
from bench.gate.total_comparison import find_totals, list_compared_titles
from bench.report_content.sentences.formulas import explain_formulas
from metrics.api import MetricInfo

DEFAULT_LOSSES = (Margin(5.0, relative=True), Margin(10.0, relative=True), Margin(20.0, relative=True))
"""The losses that are analyzed if the user specifies none."""


@dataclass(frozen=True)
class PowerAnalysis:
    """The number of prompts needed to detect losses on one metric.

    Attributes:
        metric: The metric.
        mean: The mean of the existing version.
        prompts: The number of prompts by size of the loss. None for a relative loss if the mean is 0.
        several_seeds: True if the variance was estimated between seeds, and False if between prompts, which is larger.
        formula_legend: The sentence on the formula, if the metric is the dynamic degree.
    """

    metric: MetricInfo
    mean: float
    prompts: Mapping[Margin, int | None]
    several_seeds: bool
    formula_legend: str = ""


def analyze_power(old: Sources, options: CompareOptions) -> list[PowerAnalysis]:
    """Estimate for each metric how many prompts are needed to detect a loss with 80 % power.

    Two equally good versions differ as much as two seeds of one version. With one video per prompt, the variance
    between prompts is used instead, so the results are upper bounds.

    Args:
        old: The existing version, as returned by `runs.open_versions`.
        options: Its margins give the loss to detect, by metric. Without margins, all metrics use `DEFAULT_LOSSES`.

    Raises:
        ConfigError: A requested metric is unknown, diagnostic or a total.
    """
    results = Results(add_derived_metrics(LoadedResults(old).whole))
    totals = find_totals(results).columns
    options = options.resolve_titles(list_compared_titles(results))
    if named_totals := [name for name in options.named if name in totals]:
        raise ConfigError(
            f"{named_totals[0]} is a total of the protocol, and `compare` cannot estimate the prompts for a total from "
            "one version. Compare two versions to see its smallest detectable difference, or name one of its columns"
        )
    metrics = choose_metrics(results, options)
    video_scores = results.scores[results.scores["reading"] == VIDEO].dropna()
    has_primary = any(map(is_degradation, metrics))
    analyses = []
    for metric in metrics:
        if metric in RELATIVE_METRICS:  # They have no value without the new version.
            continue
        scores = video_scores[video_scores["metric"] == metric.name]
        if scores.empty or (options.margins and metric.name not in options.margins):
            continue
        mean, std, several_seeds = _estimate_spread(scores, metric)
        num_tests = count_equivalent_tests(len(metrics), is_primary=is_degradation(metric), has_primary=has_primary)
        losses = [options.margins[metric.name]] if options.margins else DEFAULT_LOSSES
        prompts = {loss: prompts_needed(loss.of(mean), std, num_tests) for loss in losses}
        analyses.append(
            PowerAnalysis(metric, mean, prompts, several_seeds, explain_formulas([metric], results.records))
        )
    return analyses


def _estimate_spread(scores: pd.DataFrame, metric: MetricInfo) -> tuple[float, float, bool]:
    """Return the mean, the standard deviation of a paired difference, and whether any prompt has several seeds."""
    values = scores["value"].to_numpy()
    if metric.unit == DECIBELS:
        values = db_to_mse(values)
    by_prompt = pd.Series(values).groupby(scores["prompt"].to_numpy())
    means = by_prompt.mean()
    seed_variances = by_prompt.var().dropna()
    several_seeds = len(seed_variances) > 0
    if several_seeds:
        variance = seed_variances.mean()
    elif len(means) > 1:
        variance = means.var()
    else:
        variance = 0.0
    mean = float(means.mean())
    std = math.sqrt(2 * variance)
    if metric.unit == DECIBELS:
        std = DECIBELS_PER_RELATIVE_ERROR * std / mean
        mean = float(-10 * np.log10(mean))
    return mean, std, several_seeds
