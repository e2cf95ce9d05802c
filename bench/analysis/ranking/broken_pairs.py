"""Tie the pairs of videos in which both are broken, so that neither model gains from them."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from bench.analysis.results import Results
from bench.analysis.stats.joint_test import PairedScores


def find_broken_pairs(results: Results, methods: Sequence[str]) -> list[int]:
    """Return the pairs in which the videos of both methods are broken, as indices into a `PairedScores`."""
    is_broken = np.array([bool(record.broken) and record.method in methods for record in results.records], dtype=bool)
    scores = results.scores_with(())
    num_methods = scores[is_broken[scores["video"].to_numpy()]].groupby("prompt_seed")["method"].nunique()
    return [int(pair) for pair, count in num_methods.items() if count == len(methods)]


def tie_broken_pairs(scores: PairedScores, broken_pairs: list[int]) -> PairedScores:
    """Give both videos of each broken pair the worse score, because no broken video is better than another."""
    select_worse = np.maximum if scores.metric.better == "lower" else np.minimum
    old, new = scores.old.copy(), scores.new.copy()
    old[broken_pairs] = new[broken_pairs] = select_worse(old, new)[broken_pairs]
    return replace(scores, old=old, new=new)
