"""Apply the intervals, tests and verdicts to simulated scores, whose true means are known."""

import math
from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from bench.analysis.stats.intervals import Array, summarize_rows
from bench.analysis.stats.joint_test import PairedScores, run_joint_test
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from bench.gate.verdicts import compare_scores
from metrics.api import MetricInfo
from metrics.motion.mawe import Mawe

PROMPT_COUNTS = (7, 20, 50)

CUTS_PER_VIDEO = 0.13

LOG_MAWE_STD = 1.6
"""The standard deviation of log MAWE between the prompts of one real model."""

VERSION_STDS = (0.3, 0.9)
"""The parts of `LOG_MAWE_STD` that two versions of a model do not share on the same prompt."""

SCORE = MetricInfo("score", "Score", "", "lower", "1")


class Distribution(NamedTuple):
    """A kind of score: its true mean, and a function that draws an array of a given shape."""

    mean: float
    draw: Callable[[np.random.Generator, tuple[int, ...]], Array]


DISTRIBUTIONS = {
    "Normal": Distribution(30.0, lambda rng, shape: rng.normal(30.0, 2.0, shape)),
    "Rare counts": Distribution(CUTS_PER_VIDEO, lambda rng, shape: rng.poisson(CUTS_PER_VIDEO, shape).astype(float)),
    "Heavy tail": Distribution(math.exp(LOG_MAWE_STD**2 / 2), lambda rng, shape: rng.lognormal(0, LOG_MAWE_STD, shape)),
}


class ErrorRates(NamedTuple):
    """Fractions of runs with two equal models. A coverage counts only the runs that have an interval."""

    mean_coverage: float
    difference_coverage: float
    false_alarms: float


def measure_error_rates(distribution: Distribution, num_prompts: int, runs: int) -> ErrorRates:
    """Draw two independent models with one seed per prompt, and test them on this metric alone."""
    old_runs, new_runs = distribution.draw(np.random.default_rng(0), (2, runs, num_prompts))
    prompts = range(num_prompts)
    covers_mean = []
    for summary in summarize_rows(old_runs, prompts):
        if summary.low is not None and summary.high is not None:
            covers_mean.append(summary.low <= distribution.mean <= summary.high)

    covers_zero = []
    is_significant = []
    for old, new in zip(old_runs, new_runs, strict=True):
        ((test, _),) = run_joint_test([PairedScores(SCORE, old, new)], prompts)
        is_significant.append(test.p_adjusted is not None and test.p_adjusted < SIGNIFICANCE_LEVEL)
        if test.low is not None and test.high is not None:
            covers_zero.append(round(test.low, 9) <= 0 <= round(test.high, 9))  # With counts, a bound is often 0.
    return ErrorRates(float(np.mean(covers_mean)), float(np.mean(covers_zero)), float(np.mean(is_significant)))


def measure_marked_losses(factor: float, version_std: float, num_prompts: int, runs: int) -> float:
    """Return how often `compare` calls MAWE worse or inconclusive, if the new version has `factor` times the mean."""
    rng = np.random.default_rng(0)
    shared_std = math.sqrt(LOG_MAWE_STD**2 - version_std**2)
    marked = 0
    for _ in range(runs):
        shared = rng.lognormal(0, shared_std, num_prompts)
        old, new = (shared * rng.lognormal(0, version_std, num_prompts) for _ in range(2))
        (row,) = compare_scores([PairedScores(Mawe.info, old, factor * new)], range(num_prompts))
        marked += row.verdict == "worse" or row.inconclusive
    return marked / runs


def tabulate_error_rates(runs: int) -> str:
    """Return a Markdown table in percent. Each cell has one value for each of `PROMPT_COUNTS`."""
    lines = ["| Scores | Coverage of a mean | Coverage of a difference | False alarms |", "|---|---|---|---|"]
    for name, distribution in DISTRIBUTIONS.items():
        rates = [measure_error_rates(distribution, num_prompts, runs) for num_prompts in PROMPT_COUNTS]
        cells = [" / ".join(f"{100 * rate:.0f}" for rate in column) for column in zip(*rates, strict=True)]
        lines.append(f"| {name} | {' | '.join(cells)} |")
    return "\n".join(lines)


def tabulate_large_losses(runs: int) -> str:
    """Return the range of `measure_marked_losses` over `VERSION_STDS` and 6 to 20 prompts, as a Markdown table."""
    lines = ["| New MAWE | Worse or inconclusive |", "|---|---|"]
    for factor in (1, 10):
        rates = [measure_marked_losses(factor, std, count, runs) for std in VERSION_STDS for count in (6, 8, 12, 20)]
        lines.append(f"| {factor} × the old | {min(rates):.1%} to {max(rates):.1%} |")
    return "\n".join(lines)
