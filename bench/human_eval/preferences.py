"""Count the share of the answers that prefer each model, and how often the judges agree. A tie counts half."""

from collections import Counter
from collections.abc import Sequence
from itertools import combinations
from typing import NamedTuple

import numpy as np

from bench._system.grouping import group_by
from bench.analysis.stats.crossed_clusters import estimate_share_interval
from bench.analysis.stats.intervals import MIN_CLUSTERS
from bench.human_eval.judgements import Judgement


class Preference(NamedTuple):
    """The answers to one question on one model.

    Attributes:
        share: The fraction that prefers the model.
        interval: Its 95 % confidence interval, or None with fewer than `MIN_CLUSTERS` prompts.
        num_answers: The number of answers.
        covers_judges: Whether the answers name several judges, so that the interval covers their differences.
    """

    share: float
    interval: tuple[float, float] | None
    num_answers: int
    covers_judges: bool


class JudgeAgreement(NamedTuple):
    """How often two judges gave the same answer on a pair and question, and how often guesses would be equal."""

    observed: float
    chance: float


def estimate_preference(judgements: Sequence[Judgement], method: str) -> Preference:
    """Return the preference for a model, given judgements that all include it. Unnamed judges count as one."""
    wins = np.array([judgement.wins[method] for judgement in judgements])
    prompts = [judgement.first.prompt_key for judgement in judgements]
    judges = [judgement.judge for judgement in judgements]
    covers_judges = len(set(judges)) > 1
    interval = None
    if len(set(prompts)) >= MIN_CLUSTERS:
        interval = estimate_share_interval(wins, [prompts, judges] if covers_judges else [prompts])
    return Preference(float(wins.mean()), interval, len(wins), covers_judges)


def find_common_model(judgements: Sequence[Judgement], highlight: str) -> str:
    """Return the model that every answered pair includes, or "". Of two such models, only `highlight` is chosen."""
    answers = group_by(judgements, lambda judgement: judgement.origin)  # Several models may have the same video.
    models = [{method for judgement in own for method in judgement.wins} for own in answers.values()]
    common = set.intersection(*models)
    if highlight in common:
        return highlight
    return common.pop() if len(common) == 1 else ""


def measure_agreement(judgements: Sequence[Judgement]) -> JudgeAgreement | None:
    """Return the agreement between named judges, or None if no two of them answered the same pair and question.

    A guess is a tie as often as the judges' answers are, and otherwise either video.
    """
    named = [judgement for judgement in judgements if judgement.judge]
    tasks = group_by(named, lambda own: (own.question, frozenset({own.first.key, own.second.key})))
    is_equal: Counter[bool] = Counter()
    for task in tasks.values():
        is_equal.update(one.wins == other.wins for one, other in combinations(task, 2) if one.judge != other.judge)
    if not is_equal:
        return None
    ties = sum(judgement.answer == "tie" for judgement in named) / len(named)
    return JudgeAgreement(is_equal[True] / is_equal.total(), ties**2 + (1 - ties) ** 2 / 2)
