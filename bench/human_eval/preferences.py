"""Count the share of the answers that prefer each model, and how often the judges agree. A tie counts half."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from bench._system.grouping import group_by
from bench.analysis.stats.crossed_clusters import estimate_share_interval
from bench.analysis.stats.intervals import MIN_CLUSTERS
from bench.human_eval.votes import Vote


class Preference(NamedTuple):
    """The votes on one question and one model.

    Attributes:
        share: The fraction that prefers the model.
        interval: Its 95 % confidence interval, or None if it has too few prompts or judges.
        num_answers: The number of votes.
    """

    share: float
    interval: tuple[float, float] | None
    num_answers: int


class JudgeAgreement(NamedTuple):
    """How often two judges gave the same answer on a pair and question, and how often guesses would be equal."""

    observed: float
    chance: float


def count_judges(votes: Sequence[Vote]) -> int:
    """Return the number of named judges."""
    return len({vote.judge for vote in votes} - {""})


def estimate_preference(votes: Sequence[Vote], method: str, *, covers_judges: bool) -> Preference:
    """Return the preference for a model, given votes that all include it.

    The interval needs `MIN_CLUSTERS` prompts, and with `covers_judges` also two named judges. It then treats the
    unnamed judges as one.
    """
    wins = np.array([vote.wins[method] for vote in votes])
    prompts = [vote.prompt_key for vote in votes]
    judges = [vote.judge for vote in votes]
    interval = None
    if len(set(prompts)) >= MIN_CLUSTERS and (count_judges(votes) > 1 or not covers_judges):
        interval = estimate_share_interval(wins, [prompts, judges] if covers_judges else [prompts])
    return Preference(float(wins.mean()), interval, len(wins))


def find_common_model(votes: Sequence[Vote], highlight: str) -> str:
    """Return the model that every answered pair includes, or "". Of two such models, only `highlight` is chosen."""
    answers = group_by(votes, lambda vote: vote.origin)
    models = [{method for vote in own for method in vote.wins} for own in answers.values()]
    common = set.intersection(*models)
    if highlight in common:
        return highlight
    return common.pop() if len(common) == 1 else ""


def measure_agreement(votes: Sequence[Vote]) -> JudgeAgreement | None:
    """Return the agreement between named judges, or None if no two of them answered the same pair and question.

    Of a judge's several answers, each is compared in equal part. A guess is a tie as often as the judges' answers are,
    and otherwise either video.
    """
    named = [vote for vote in votes if vote.judge]
    num_equal = num_compared = 0.0
    for task in group_by(named, lambda vote: (vote.question, vote.videos)).values():
        outcomes = np.array([vote.outcomes for vote in task])
        num_equal += np.triu(outcomes @ outcomes.T, k=1).sum()
        num_compared += math.comb(len(task), 2)
    if not num_compared:
        return None
    _, ties, _ = np.mean([vote.outcomes for vote in named], axis=0).tolist()
    return JudgeAgreement(float(num_equal / num_compared), ties**2 + (1 - ties) ** 2 / 2)
