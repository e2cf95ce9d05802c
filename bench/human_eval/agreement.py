"""Summarize the human judgements of a run, and measure how well each metric agrees with them."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import combinations
from typing import NamedTuple

from bench._system.console import count_noun, escape_text, pluralize
from bench.human_eval.bradley_terry import Strength, pairwise_accuracy
from bench.human_eval.judgements import Judgement, fit_judgements, group_by_question, load_saved_judgements
from bench.report_content.sections.report import Report


class Outcomes(NamedTuple):
    """The judgements of one model against another."""

    wins: int
    ties: int
    losses: int


@dataclass(frozen=True)
class HumanEvaluation:
    """The result of the pairwise judgements of one question.

    Attributes:
        strengths: The Bradley-Terry strength of each method, strongest first.
        agreements: The pairwise accuracy of each metric against the judges. None if there is no pair to compare.
        judgements: Number of judgements.
        pairs: The outcomes of each judged pair of methods. The stronger method comes first.
        question: The heading that tells this result from the others, or "" if it is the only one.
    """

    strengths: Mapping[str, Strength]
    agreements: Mapping[str, float | None]
    judgements: int
    pairs: Mapping[tuple[str, str], Outcomes] = field(default_factory=dict)
    question: str = ""


class HumanStudy(NamedTuple):
    """The result of all pairwise judgements.

    Attributes:
        evaluations: The result of each question.
        others: The number of saved judgements of videos that are not in the table.
        num_judges: The number of names among the judgements that count.
        num_unnamed: The number of these judgements that have no name.
    """

    evaluations: Sequence[HumanEvaluation]
    others: int
    num_judges: int = 0
    num_unnamed: int = 0

    @property
    def scope(self) -> str:
        """The size of the study, such as "12 pairwise judgements by 3 judges"."""
        total = count_noun(sum(evaluation.judgements for evaluation in self.evaluations), "pairwise judgement")
        if not self.num_judges:
            return f"{total} by unnamed judges" if self.num_unnamed else total
        judges = count_noun(self.num_judges, "judge")
        if self.num_unnamed:
            return f"{total}: {self.num_unnamed} without a name, and the rest by {judges}"
        return f"{total} by {judges}"


def summarize_judgements(report: Report) -> HumanStudy | None:
    """Summarize the judgements saved in the results folders, or return None if there are none."""
    judgements, others = load_saved_judgements(report.results.sources)
    if not judgements and not others:
        return None
    by_question = group_by_question(judgements, report.questions)
    evaluations = []
    for question, answers in by_question.items():
        heading = f"Question: {question or 'not stated'}" if len(by_question) > 1 else ""
        evaluations.append(_evaluate_question(report, answers, heading))
    judges = [judgement.judge for judgement in judgements]
    return HumanStudy(evaluations, others, len(set(judges) - {""}), judges.count(""))


def _evaluate_question(report: Report, judgements: Sequence[Judgement], heading: str) -> HumanEvaluation:
    strengths = fit_judgements(judgements)
    human_scores = {method: strength.value for method, strength in strengths.items()}
    agreements = {}
    for column in report.columns:
        if column.better == "neither":
            continue
        sign = 1.0 if column.better == "higher" else -1.0
        metric_scores = {}
        for row in report.rows:
            mean = row.scores[column.name].mean
            if mean is not None and row.is_compared_on(column.name):
                metric_scores[row.method] = sign * mean
        agreements[column.name] = pairwise_accuracy(human_scores, metric_scores)
    return HumanEvaluation(strengths, agreements, len(judgements), count_outcomes(judgements, list(strengths)), heading)


def count_outcomes(judgements: Iterable[Judgement], methods: Sequence[str]) -> dict[tuple[str, str], Outcomes]:
    """Return the outcomes of each judged pair, for the method that comes first in `methods`."""
    counts = Counter((judgement.first.method, judgement.second.method, judgement.answer) for judgement in judgements)
    pairs = {}
    for first, second in combinations(methods, 2):
        outcomes = Outcomes(
            wins=counts[first, second, "a"] + counts[second, first, "b"],
            ties=counts[first, second, "tie"] + counts[second, first, "tie"],
            losses=counts[first, second, "b"] + counts[second, first, "a"],
        )
        if any(outcomes):
            pairs[first, second] = outcomes
    return pairs


def format_human_study(study: HumanStudy, titles: Mapping[str, str]) -> list[str]:
    """Format the strengths, outcomes and agreements as terminal lines. `titles` covers both methods and metrics."""
    lines = [line for evaluation in study.evaluations for line in _format_evaluation(evaluation, titles)]
    if study.others:
        subject = count_noun(study.others, "judgement is", "judgements are")
        verb = pluralize(study.others, "does", "do")
        lines.append(f"{subject} about videos that this table does not show, and {verb} not count")
    return lines


def _format_evaluation(evaluation: HumanEvaluation, titles: Mapping[str, str]) -> list[str]:
    lines = []
    for method, strength in evaluation.strengths.items():
        interval = "" if strength.low is None else f" [{strength.low:z.2f}, {strength.high:z.2f}]"
        lines.append(f"{titles[method]}: {strength.value:+z.2f}{interval}, {strength.judgements} judgements")
    for (first, second), outcomes in evaluation.pairs.items():
        lines.append(f"{titles[first]} against {titles[second]}: {_format_outcomes(outcomes)}")
    for metric, accuracy in evaluation.agreements.items():
        if accuracy is not None:
            lines.append(f"{titles[metric]} orders {100 * accuracy:.0f} % of the pairs as the judges do")
    return [escape_text(evaluation.question), *(f"  {line}" for line in lines)] if evaluation.question else lines


def _format_outcomes(outcomes: Outcomes) -> str:
    counts = (
        count_noun(outcomes.wins, "win"),
        count_noun(outcomes.ties, "tie"),
        count_noun(outcomes.losses, "loss", "losses"),
    )
    return ", ".join(f"{text} ({count / sum(outcomes):.1%})" for text, count in zip(counts, outcomes, strict=True))
