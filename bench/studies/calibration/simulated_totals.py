"""Apply the interval and the test of a protocol's total to simulated scores of two equal models."""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from bench.analysis.stats.intervals import Array, summarize
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, mean_per_prompt, sign_flip_p
from bench.analysis.stats.total_shares import WeightedSum, split_for_paired_test, split_total

NUM_PROMPTS, NUM_SEEDS = 30, 3

TOTAL = WeightedSum(np.array([1.0, 0.5, 2.0]), offset=0.0)

COLUMN_MEANS = np.array([0.0, 0.3, np.exp(0.5)])
"""The true means of a normal column, a column of 0 and 1 like the dynamic degree, and a log-normal column."""

DESIGNS = ("Shared prompts", "Own prompts per column", "A fifth of the videos missing", "1 to 3 seeds per prompt")


class TotalErrorRates(NamedTuple):
    """Fractions of runs: the interval of a total covers its true value, and the two models differ significantly."""

    coverage: float
    false_alarms: float


def draw_values(rng: np.random.Generator, design: str, prompts: NDArray[np.int64]) -> Array:
    """Return the values of two equal models as [models, columns, videos]. Half of the variance is the prompt's."""
    by_prompt = rng.normal(size=(3, NUM_PROMPTS))[:, prompts]
    normal = (by_prompt + rng.normal(size=(2, 3, len(prompts)))) / np.sqrt(2)
    threshold = 0.5244  # 30 % of a standard normal distribution are above it.
    values = np.stack([normal[:, 0], normal[:, 1] > threshold, np.exp(normal[:, 2])], axis=1)
    seeds = np.arange(len(prompts)) % NUM_SEEDS
    _, own_prompts, missing_videos, unequal_seeds = DESIGNS
    if design == own_prompts:
        column_of_video = np.digitize(prompts, [5, 15])
        values[:, np.arange(3)[:, None] != column_of_video] = np.nan
    elif design == missing_videos:
        values = np.where(rng.random((2, 1, len(prompts))) < 0.2, np.nan, values)
    elif design == unequal_seeds:
        values = np.where(
            seeds < rng.integers(1, NUM_SEEDS + 1, (2, 1, NUM_PROMPTS)).repeat(NUM_SEEDS, 2), values, np.nan
        )
    return values


def measure_total_error_rates(design: str, runs: int) -> TotalErrorRates:
    """Simulate one of `DESIGNS`."""
    rng = np.random.default_rng(0)
    prompts = np.repeat(range(NUM_PROMPTS), NUM_SEEDS)
    true_total = TOTAL.weights @ COLUMN_MEANS
    covers = []
    is_significant = []
    for _ in range(runs):
        values = draw_values(rng, design, prompts)
        summary = summarize(split_total(TOTAL, values[:1])[0].tolist(), prompts.tolist())
        covers.append(
            summary.low is not None and summary.high is not None and summary.low <= true_total <= summary.high
        )
        first, second = split_for_paired_test(TOTAL, values, prompts.tolist())
        differences = mean_per_prompt((first - second)[None], prompts)
        (p,), _ = sign_flip_p(differences[np.isfinite(differences)][None])
        is_significant.append(p < SIGNIFICANCE_LEVEL)
    return TotalErrorRates(float(np.mean(covers)), float(np.mean(is_significant)))


def tabulate_total_error_rates(runs: int) -> str:
    """Return a Markdown table in percent."""
    lines = ["| Design | Coverage of a total | False alarms |", "|---|---:|---:|"]
    for design in DESIGNS:
        rates = measure_total_error_rates(design, runs)
        lines.append(f"| {design} | {100 * rates.coverage:.0f} | {100 * rates.false_alarms:.1f} |")
    return "\n".join(lines)
