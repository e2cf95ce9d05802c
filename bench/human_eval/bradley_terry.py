"""Fit Bradley-Terry strengths to pairwise judgements.

Strengths have no confidence interval. The preferences in the table of the study have one, over prompts and judges.

Example:
    >>> fit_strengths(np.array([[0.0, 3.0], [1.0, 0.0]])).round(2)   # the first model won three of four
    array([ 0.52, -0.52])
"""

from collections.abc import Mapping, Sequence
from itertools import combinations
from typing import NamedTuple

import numpy as np

from bench.analysis.stats.intervals import Array
from bench.human_eval.votes import Vote

PRIOR = 0.1
"""Precision of the Gaussian prior. It keeps the strength of an undefeated model finite."""

FIT_STEPS = 50
"""Maximum number of Newton steps. About ten are usually enough."""

STRENGTH_DECIMALS = 9
"""Further digits are rounding errors, which would put equally strong models in an order."""


class Strength(NamedTuple):
    """The Bradley-Terry strength of one model.

    Attributes:
        value: The strength in log-odds, centered at 0. A lead of d gives winning odds of e^d.
        judgements: Number of votes that involve the model.
    """

    value: float
    judgements: int


def fit_strengths(won: Array) -> Array:
    """Return the maximum a posteriori strength of each model, centered at 0.

    Args:
        won: [models, models] The entry (i, j) counts the wins of model i over model j.

    Source: Bradley and Terry (1952), Rank analysis of incomplete block designs, Biometrika 39: the odds of i against j
    are e^(s_i - s_j). Ties count half for both. A Gaussian prior of precision `PRIOR` ensures that the maximum exists,
    and Newton's method finds it because the log-likelihood is concave.
    """
    games = won + won.T
    s = np.zeros(len(won))
    for _ in range(FIT_STEPS):
        win_probability = 1 / (1 + np.exp(s - s[:, None]))
        gradient = won.sum(axis=-1) - (games * win_probability).sum(axis=-1) - PRIOR * s
        weight = games * win_probability * (1 - win_probability)
        curvature = np.diag(weight.sum(axis=-1) + PRIOR) - weight
        step = np.linalg.solve(curvature, gradient)
        s += step
        if np.abs(step).max(initial=0.0) < 1e-10:
            break
    return np.asarray(s - s.mean()).round(STRENGTH_DECIMALS)


def estimate_strengths(votes: Sequence[Vote]) -> dict[str, Strength]:
    """Return the strength of every judged model, strongest first."""
    models = sorted({method for vote in votes for method in vote.wins})
    won = np.zeros((len(models), len(models)))
    for vote in votes:
        first, second = map(models.index, vote.wins)
        won[[first, second], [second, first]] += list(vote.wins.values())
    games = (won + won.T).sum(axis=1)
    strengths = map(Strength, fit_strengths(won).tolist(), map(round, games.tolist()), strict=True)
    return dict(sorted(zip(models, strengths, strict=True), key=lambda item: -item[1].value))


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
