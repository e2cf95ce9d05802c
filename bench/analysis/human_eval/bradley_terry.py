"""Strengths of systems from judgements of pairs, with intervals over prompts.

Example:
    >>> fit_strengths(np.array([[0.0, 3.0], [1.0, 0.0]])).round(2)   # the first has won three of four
    array([ 0.52, -0.52])
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import combinations

import numpy as np

from bench.analysis.stats.intervals import MIN_CLUSTERS, Array

PRIOR = 0.1
"""Weight of the prior in judgements: keeps a system that won every pair at a finite strength."""

FIT_STEPS = 50
"""Newton steps at most; some ten do."""

STRENGTH_RESAMPLES = 500
"""Bootstrap resamples: the ends of an interval then move by a few percent of its width."""

MIN_INTERVAL_WIDTH = 1e-6
"""Width below which the resamples of an interval are one strength but for rounding."""

LEVEL = 0.95
"""Coverage of the intervals."""

Wins = Mapping[tuple[str, str], float]
"""Wins of the first over the second; a tie is half a win for both."""


@dataclass(frozen=True)
class Strength:
    """How well one system did with its judges.

    Attributes:
        value: natural logarithm of the odds; two systems that differ by d meet with the odds e^d. The mean is 0.
        low: lower end of its 95 % bootstrap interval over prompts; None for fewer than three prompts, and
            where all prompts say the same.
        high: upper end, likewise.
        judgements: judgements it took part in.
    """

    value: float
    low: float | None
    high: float | None
    judgements: int


def fit_strengths(won: Array) -> Array:
    """Returns the strength of each system: the most probable ones, with mean 0.

    Args:
        won: [systems, systems] how often the system of a row has won against that of a column.

    Source: Bradley and Terry (1952), Rank analysis of incomplete block designs, Biometrika 39: the odds of i against
    j are e^(s_i - s_j). Ties count half for both; a normal prior of precision `PRIOR` on each strength makes the
    maximum exist; Newton's method finds it, since the logarithm of the likelihood is concave.
    """
    games, s = won + won.T, np.zeros(len(won))
    for _ in range(FIT_STEPS):
        chance = 1 / (1 + np.exp(s[None, :] - s[:, None]))
        slope = won.sum(axis=1) - (games * chance).sum(axis=1) - PRIOR * s
        weight = games * chance * (1 - chance)
        step = np.linalg.solve(np.diag(weight.sum(axis=1) + PRIOR) - weight, slope)
        s += step
        if np.abs(step).max(initial=0.0) < 1e-10:
            break
    return s - float(s.mean())


def estimate_strengths(by_prompt: Mapping[str, Wins], *, seed: int = 0) -> dict[str, Strength]:
    """Returns the strength of every system that was judged, the strongest first, with intervals over prompts.

    Args:
        by_prompt: wins by prompt; the bootstrap draws whole prompts, since judgements of one prompt hang together.
        seed: fixes the resampling.
    """
    systems = sorted({system for wins in by_prompt.values() for pair in wins for system in pair})
    won = np.array([[[wins.get((a, b), 0.0) for b in systems] for a in systems] for wins in by_prompt.values()])
    draws = np.random.default_rng(seed).integers(0, len(won), size=(STRENGTH_RESAMPLES, len(won)))
    drawn = [fit_strengths(won[draw].sum(axis=0)) for draw in draws]
    lows, highs = np.quantile(drawn, [(1 - LEVEL) / 2, (1 + LEVEL) / 2], axis=0).tolist()
    values, games = fit_strengths(won.sum(axis=0)).tolist(), won.sum(axis=(0, 1)) + won.sum(axis=(0, 2))
    found = {}
    for system, value, low, high, count in zip(systems, values, lows, highs, games, strict=True):
        known = len(won) >= MIN_CLUSTERS and high - low > MIN_INTERVAL_WIDTH
        found[system] = Strength(value, low if known else None, high if known else None, round(count))
    return dict(sorted(found.items(), key=lambda item: -item[1].value))


def pairwise_accuracy(first: Mapping[str, float], second: Mapping[str, float]) -> float | None:
    """Returns the share of pairs that two orders agree on, a tie in one of them half; None for fewer than two systems.

    Args:
        first: by system, larger is better.
        second: likewise; systems that only one of them has are left out.

    Source: Kocmi et al. (2021), To ship or not to ship, WMT 2021: pairwise accuracy of a metric against judges.
    """
    pairs = [*combinations(sorted(first.keys() & second.keys()), 2)]
    if not pairs:
        return None
    signs = [np.sign(first[a] - first[b]) * np.sign(second[a] - second[b]) for a, b in pairs]
    return float(np.mean([0.5 * (1 + sign) for sign in signs]))
