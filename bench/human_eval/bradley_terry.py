"""Fit Bradley-Terry strengths to pairwise judgements, with bootstrap confidence intervals over prompts.

Example:
    >>> fit_strengths(np.array([[0.0, 3.0], [1.0, 0.0]])).round(2)   # the first model won three of four
    array([ 0.52, -0.52])
"""

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import combinations

import numpy as np

from bench.analysis.stats.intervals import MIN_CLUSTERS, Array

PRIOR = 0.1
"""Precision of the Gaussian prior. It keeps the strength of an undefeated model finite."""

FIT_STEPS = 50
"""Maximum number of Newton steps. About ten are usually enough."""

STRENGTH_RESAMPLES = 500
"""Number of bootstrap resamples. The interval bounds are then accurate to a few percent of the width."""

MIN_INTERVAL_WIDTH = 1e-6
"""A narrower interval means that all resamples are equal up to rounding."""

STRENGTH_DECIMALS = 9
"""Further digits are rounding errors, which would put equally strong models in an order."""

LEVEL = 0.95
"""The confidence level of the intervals."""

Wins = Mapping[tuple[str, str], float]
"""Wins by (winner, loser). A tie counts as half a win for each."""


@dataclass(frozen=True)
class Strength:
    """The Bradley-Terry strength of one model.

    Attributes:
        value: The strength in log-odds, centered at 0. A lead of d gives winning odds of e^d.
        low: Lower bound of the 95 % confidence interval. None with fewer than three prompts or zero variance.
        high: Upper bound of the interval.
        judgements: Number of judgements that involve the model.
    """

    value: float
    low: float | None
    high: float | None
    judgements: int


def fit_strengths(won: Array) -> Array:
    """Return the maximum a posteriori strength of each model, centered at 0.

    Args:
        won: [..., models, models] The entry (i, j) counts the wins of model i over model j. Each matrix is fitted
            separately.

    Source: Bradley and Terry (1952), Rank analysis of incomplete block designs, Biometrika 39: the odds of i against j
    are e^(s_i - s_j). Ties count half for both. A Gaussian prior of precision `PRIOR` ensures that the maximum exists,
    and Newton's method finds it because the log-likelihood is concave.
    """
    games = won + np.swapaxes(won, -1, -2)
    s = np.zeros(won.shape[:-1])
    for _ in range(FIT_STEPS):
        win_probability = 1 / (1 + np.exp(s[..., None, :] - s[..., None]))
        gradient = won.sum(axis=-1) - (games * win_probability).sum(axis=-1) - PRIOR * s
        weight = games * win_probability * (1 - win_probability)
        curvature = np.eye(won.shape[-1]) * (weight.sum(axis=-1, keepdims=True) + PRIOR) - weight
        step = np.linalg.solve(curvature, gradient[..., None])[..., 0]
        s += step
        if np.abs(step).max(initial=0.0) < 1e-10:
            break
    return np.asarray(s - s.mean(axis=-1, keepdims=True)).round(STRENGTH_DECIMALS)


def estimate_strengths(by_prompt: Mapping[str, Wins], *, seed: int = 0) -> dict[str, Strength]:
    """Return the strength of every judged model with its confidence interval, strongest first.

    Args:
        by_prompt: The wins for each prompt. Whole prompts are resampled, because their judgements are correlated.
        seed: The random seed of the bootstrap.
    """
    models, won = _tabulate_wins(by_prompt)
    resamples = np.random.default_rng(seed).integers(0, len(won), size=(STRENGTH_RESAMPLES, len(won)))
    replicates = fit_strengths(np.array([won[resample].sum(axis=0) for resample in resamples]))
    lows, highs = np.quantile(replicates, [(1 - LEVEL) / 2, (1 + LEVEL) / 2], axis=0).tolist()
    values = fit_strengths(won.sum(axis=0)).tolist()
    games = won.sum(axis=(0, 1)) + won.sum(axis=(0, 2))
    strengths = {}
    for model, value, low, high, count in zip(models, values, lows, highs, games, strict=True):
        if len(won) >= MIN_CLUSTERS and high - low > MIN_INTERVAL_WIDTH:
            strengths[model] = Strength(value, low, high, round(count))
        else:
            strengths[model] = Strength(value, None, None, round(count))
    return dict(sorted(strengths.items(), key=lambda item: -item[1].value))


def _tabulate_wins(by_prompt: Mapping[str, Wins]) -> tuple[list[str], Array]:
    """Return the models in alphabetical order, and their wins as an array [prompts, winners, losers]."""
    names: set[str] = set()
    for wins in by_prompt.values():
        for pair in wins:
            names.update(pair)
    models = sorted(names)
    won = np.zeros((len(by_prompt), len(models), len(models)))
    for prompt, wins in enumerate(by_prompt.values()):
        for (winner, loser), count in wins.items():
            won[prompt, models.index(winner), models.index(loser)] = count
    return models, won


def pairwise_accuracy(first: Mapping[str, float], second: Mapping[str, float]) -> float | None:
    """Return the fraction of model pairs that two scorings order in the same way. A tie counts half.

    Both arguments map models to scores, where higher is better. Only models in both are used. The result is None if
    there are fewer than two.

    Source: Kocmi et al. (2021), To ship or not to ship, WMT 2021: pairwise accuracy of a metric against judges.
    """
    pairs = [*combinations(sorted(first.keys() & second.keys()), 2)]
    if not pairs:
        return None
    signs = [np.sign(first[a] - first[b]) * np.sign(second[a] - second[b]) for a, b in pairs]
    return float(np.mean([0.5 * (1 + sign) for sign in signs]))
