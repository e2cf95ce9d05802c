"""Functions of `bench.stats` with the signatures that they had before 0.3.0."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace
from statistics import NormalDist

import numpy as np

from bench.analysis.stats.significance import ROUNDING, PairedTest, paired_tests

ScoresByVideo = Mapping[tuple[str, int], float | None]
"""Scores by prompt and seed."""


def paired_test(first: ScoresByVideo, second: ScoresByVideo, *, tests: int = 1) -> PairedTest:
    """Compare two methods on the videos that both have. A larger `tests` estimates small p-values more precisely."""
    shared = sorted(first.keys() & second.keys())
    prompts = [prompt for prompt, _ in shared]
    left = np.array([[first[video] for video in shared]], dtype=np.float64)
    right = np.array([[second[video] for video in shared]], dtype=np.float64)
    result = paired_tests(left, right, prompts)[0]
    if tests == 1:
        return result
    return replace(result, p=paired_tests(left.repeat(tests, 0), right.repeat(tests, 0), prompts)[0].p)


def prompts_needed(test: PairedTest, tests: int, *, level: float = 0.05, power: float = 0.8) -> int | None:
    """Return the number of prompts that would detect the measured difference, or None if there is no difference."""
    if test.std is None or test.difference is None or abs(test.difference) <= ROUNDING * test.std:
        return None
    z = NormalDist().inv_cdf(1 - level / tests / 2) + NormalDist().inv_cdf(power)
    return max(math.ceil(1 + math.log2(tests / level)), math.ceil((z * test.std / test.difference) ** 2))
