"""The tables of a blind comparison: how often each model is preferred, and how well the metrics agree."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import pandas as pd

from bench._system.console import count_noun, join_words, muted_messages, to_one_line
from bench._system.grouping import group_by
from bench.analysis.stats.intervals import MIN_CLUSTERS
from bench.analysis.titles import display_title
from bench.human_eval.agreement import measure_metric_agreement
from bench.human_eval.bradley_terry import Strength, estimate_strengths
from bench.human_eval.judgements import load_saved_judgements
from bench.human_eval.preferences import (
    Preference,
    count_judges,
    estimate_preference,
    find_common_model,
    measure_agreement,
)
from bench.human_eval.votes import Vote, count_votes, group_by_question
from bench.report_content.sections.report import Report
from bench.reporting.tables.display import label_toy_models
from bench.reporting.tables.table import MODEL_COLUMN, Cell, Column, Row, Table

NAME = "user-study"

DEFAULT_QUESTION = "Preference"
"""The title of the only column if no answer states a question."""

UNANSWERED = Preference(math.nan, None, num_answers=0)


@dataclass(frozen=True)
class QuestionResult:
    """The result of one question.

    Attributes:
        title: The title of its column.
        preferences: The preferences by the method of their row.
        covers_judges: Whether it has several named judges, so that its intervals cover their differences.
        strengths: The Bradley-Terry strength of each method, strongest first.
        agreements: The pairwise accuracy of each metric against the strengths.
    """

    title: str
    preferences: Mapping[str, Preference]
    covers_judges: bool
    strengths: Mapping[str, Strength]
    agreements: Mapping[str, float]


@dataclass(frozen=True)
class UserStudy:
    """The numbers that the screen, the page and the files show.

    Attributes:
        votes: The votes that count.
        num_others: The number of stored answers about videos that the report does not show.
        questions: The result of each question.
        titles: The title of each judged model, by method, in the order of the report.
        metric_titles: The title of each metric, by name.
        common_model: The model that every pair includes, or "". Each row then has the preference for this model over
            the row's model.
    """

    votes: Sequence[Vote]
    num_others: int
    questions: Sequence[QuestionResult]
    titles: Mapping[str, str]
    metric_titles: Mapping[str, str]
    common_model: str

    @property
    def rows(self) -> dict[str, str]:
        """The title of each row, by method."""
        return {method: title for method, title in self.titles.items() if method != self.common_model}

    @property
    def scope(self) -> str:
        """The size of the study, such as "12 pairwise judgements by 3 judges"."""
        total = count_noun(_count_answers(self.votes), "pairwise judgement")
        return f"{total} by {_describe_judges(self.votes)}" if self.votes else total


def summarize_user_study(report: Report) -> UserStudy | None:
    """Return the study for the report's files, or None if no stored answer is about its models."""
    with muted_messages():  # The page logs the same notes.
        study = load_user_study(report)
    return study if study and study.votes else None


def load_user_study(report: Report) -> UserStudy | None:
    """Return the preferences among the report's models, or None if no answer is stored."""
    judgements, num_others = load_saved_judgements(report.results.sources)
    if not judgements and not num_others:
        return None
    votes = count_votes(judgements)
    common = find_common_model(votes, report.highlight) if votes else ""
    if common:
        votes = [vote for vote in votes if common in vote.wins]
    by_question = group_by_question(votes, report.questions)
    untitled = DEFAULT_QUESTION if len(by_question) == 1 else "No question stated"
    questions = [
        _evaluate_question(report, to_one_line(question) or untitled, own, common)
        for question, own in by_question.items()
    ]
    labelled = {row.method: row.title for row in label_toy_models(report).rows}
    judged = {method for vote in votes for method in vote.wins}
    titles = {row.method: labelled[row.method] for row in report.ordered_rows if row.method in judged}
    metric_titles = {column.name: display_title(column) for column in report.columns}
    return UserStudy(votes, num_others, questions, titles, metric_titles, common)


def _evaluate_question(report: Report, title: str, votes: Sequence[Vote], common: str) -> QuestionResult:
    covers_judges = count_judges(votes) > 1
    sides = [(method, vote) for vote in votes for method in vote.wins if method != common]
    preferences = {
        method: estimate_preference([vote for _, vote in own], common or method, covers_judges=covers_judges)
        for method, own in group_by(sides, lambda side: side[0]).items()
    }
    strengths = estimate_strengths(votes)
    return QuestionResult(title, preferences, covers_judges, strengths, measure_metric_agreement(report, strengths))


def build_user_study_table(study: UserStudy) -> Table:
    """Return the table with a column per question, and a row per model or per opponent of the common model."""
    names, subject = MODEL_COLUMN, "each model to the other model of a pair"
    if study.common_model:
        names = Column(f"{study.titles[study.common_model]} preferred to", is_text=True)
        subject = f"{study.titles[study.common_model]} to each other model"
    sentences = [
        f"User study: percentage of the answers that prefer {subject}, with ties counted half.",
        _describe_size(study.votes),
        _describe_agreement(study.votes),
    ]
    rows = [Row(method, [Cell(title)]) for method, title in study.rows.items()]
    table = Table(NAME, "User study", [names], {"": rows}, caption=" ".join(sentences))
    legend = _explain_intervals(study.questions)
    for question in study.questions:
        cells = {method: _format_preference(preference) for method, preference in question.preferences.items()}
        table = table.add_column(Column(question.title, legend=legend), cells)
    return table


def build_agreement_table(study: UserStudy) -> Table:
    """Return the table with a column per question, and a row per metric that tells the judged models apart."""
    metrics = set().union(*(question.agreements for question in study.questions))
    rows = [Row(name, [Cell(title)]) for name, title in study.metric_titles.items() if name in metrics]
    caption = "Agreement: percentage of the pairs of models that a metric orders as the strengths do. Chance is 50."
    table = Table("metric-agreement", "Agreement", [Column("Metric", is_text=True)], {"": rows}, caption=caption)
    for question in study.questions:
        cells = {name: Cell(f"{100 * share:.0f}", value=share) for name, share in question.agreements.items()}
        table = table.add_column(Column(question.title), cells)
    return table


def tabulate_user_study(study: UserStudy) -> pd.DataFrame:
    """Return the table's numbers, unrounded. `method` is the preferred model, also if the rows are its opponents."""
    rows = []
    for method, title in study.rows.items():
        preferred = study.common_model or method
        row: dict[str, object] = {"method": preferred, "title": study.titles[preferred]}
        if study.common_model:
            row |= {"opponent": method, "opponent_title": title}
        for question in study.questions:
            name = question.title
            preference = question.preferences.get(method, UNANSWERED)
            low, high = preference.interval or (math.nan, math.nan)
            row[f"{name}_percent"] = 100 * preference.share
            row[f"{name}_low"] = 100 * low
            row[f"{name}_high"] = 100 * high
            row[f"{name}_answers"] = preference.num_answers
        rows.append(row)
    return pd.DataFrame(rows)


def _format_preference(preference: Preference) -> Cell:
    interval = ""
    if preference.interval is not None:
        low, high = preference.interval
        interval = f"[{100 * low:.1f}, {100 * high:.1f}]"
    return Cell(f"{100 * preference.share:.1f}", interval=interval, value=preference.share)


def _count_answers(votes: Sequence[Vote]) -> int:
    return len({vote.origin for vote in votes})


def _describe_judges(votes: Sequence[Vote]) -> str:
    people = [count_noun(count_judges(votes), "judge")] if count_judges(votes) else []
    if not all(vote.judge for vote in votes):
        people.append("an unknown number of unnamed judges")
    return " and ".join(people)


def _describe_size(votes: Sequence[Vote]) -> str:
    answers = count_noun(_count_answers(votes), "answer")
    prompts = count_noun(len({vote.prompt_key for vote in votes}), "prompt")
    return f"{_describe_judges(votes).capitalize()} gave {answers} on {prompts}."


def _describe_agreement(votes: Sequence[Vote]) -> str:
    agreement = measure_agreement(votes)
    if agreement is None:
        return "The judges' agreement is unknown, since no two named judges answered the same pair."
    return f"Their pairwise agreement is {agreement.observed:.0%} (chance: {agreement.chance:.0%})."


def _explain_intervals(questions: Sequence[QuestionResult]) -> str:
    bracketed = [own for own in questions if any(cell.interval for cell in own.preferences.values())]
    lacking = [own for own in questions if not all(cell.interval for cell in own.preferences.values())]
    uncovered = [question.title for question in bracketed if not question.covers_judges]
    sentences = []
    if len(uncovered) < len(bracketed):
        sentences.append("Brackets: 95% confidence interval over prompts and judges.")
        if uncovered:
            sentences.append(f"For {join_words(uncovered)}, it does not cover differences between judges.")
    elif bracketed:
        sentences.append(
            "Brackets: 95% confidence interval over prompts. It does not cover differences between judges."
        )
    if lacking:
        judges = " and 2 named judges" if any(question.covers_judges for question in lacking) else ""
        sentences.append(f"A confidence interval needs {MIN_CLUSTERS} prompts{judges}.")
    return " ".join(sentences)
