"""Give each person the same weight on a pair of videos and a question, however often they have answered."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from statistics import fmean

from bench._system.grouping import group_by
from bench.human_eval.judgements import Judgement
from bench.human_eval.questions import identify_question


@dataclass(frozen=True)
class Vote:
    """All of one person's answers on a pair and question. An answer without a name is a vote of its own.

    Attributes:
        judge: The person's normalized name, or "".
        question: The question, or "" if none is stated.
        videos: The keys of the two videos, in alphabetical order.
        judgements: The answers.
    """

    judge: str
    question: str
    videos: tuple[str, ...]
    judgements: Sequence[Judgement]

    @property
    def prompt_key(self) -> str:
        """The prompt of both videos."""
        return self.judgements[0].first.prompt_key

    @property
    def origin(self) -> tuple[str, int]:
        """The stored file and row of the first answer. If models have identical videos, their votes share it."""
        return min(judgement.origin for judgement in self.judgements)

    @cached_property
    def wins(self) -> dict[str, float]:
        """The mean wins of both models, by method. They add up to 1."""
        methods = sorted(self.judgements[0].wins)
        return {method: fmean(judgement.wins[method] for judgement in self.judgements) for method in methods}

    @cached_property
    def outcomes(self) -> tuple[float, ...]:
        """The fractions of the answers that prefer one model, that are ties, and that prefer the other model."""
        method = min(self.wins)
        return tuple(fmean(own.wins[method] == wins for own in self.judgements) for wins in (1, 0.5, 0))


def count_votes(judgements: Iterable[Judgement]) -> list[Vote]:
    """Return the votes in an order that does not depend on the order of the named people's answers."""

    def identify(own: Judgement) -> tuple[str, str, tuple[str, ...], tuple[str, int]]:
        videos = tuple(sorted((own.first.key, own.second.key)))
        return own.judge, own.question, videos, ("", 0) if own.judge else own.origin

    groups = sorted(group_by(judgements, identify).items())
    return [Vote(judge, question, videos, answers) for (judge, question, videos, _), answers in groups]


def group_by_question(votes: Iterable[Vote], asked: Sequence[str] = ()) -> dict[str, list[Vote]]:
    """Return the votes on each question. Those in `asked` come first, then the others by their first row."""
    positions = {identify_question(question): position for position, question in enumerate(asked)}
    groups = group_by(votes, lambda vote: vote.question)

    def locate(question: str) -> tuple[int, int, str]:
        first_row = min(judgement.origin[1] for vote in groups[question] for judgement in vote.judgements)
        return positions.get(identify_question(question), len(asked)), first_row, question

    return {question: groups[question] for question in sorted(groups, key=locate)}
