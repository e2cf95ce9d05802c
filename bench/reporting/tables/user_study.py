"""The table of a blind comparison: the percentage of the answers that prefer each model, per question."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import pandas as pd

from bench._system.console import count_noun, muted_messages, to_one_line
from bench._system.grouping import group_by
from bench.analysis.stats.intervals import MIN_CLUSTERS
from bench.human_eval.judgements import Judgement, group_by_question, load_saved_judgements
from bench.human_eval.preferences import Preference, estimate_preference, find_common_model, measure_agreement
from bench.report_content.sections.report import Report
from bench.reporting.tables.display import label_toy_models
from bench.reporting.tables.table import MODEL_COLUMN, Cell, Column, Row, Table

NAME = "user-study"

DEFAULT_QUESTION = "Preference"
"""The title of the only column if no answer states a question."""

UNANSWERED = Preference(math.nan, None, num_answers=0, covers_judges=False)


@dataclass(frozen=True)
class UserStudy:
    """The numbers of the table.

    Attributes:
        judgements: The judgements that it counts.
        titles: The title of each row, by method.
        columns: For each question, the preferences by the method of their row.
        common_model: The model that every pair includes, or "". Each row then has the preference for this model over
            the row's model.
        common_title: The title of that model.
    """

    judgements: Sequence[Judgement]
    titles: Mapping[str, str]
    columns: Mapping[str, Mapping[str, Preference]]
    common_model: str
    common_title: str


def summarize_user_study(report: Report) -> UserStudy | None:
    """Return the preferences among the report's models, or None if no stored answer is about them."""
    with muted_messages():  # The page logs the same notes.
        judgements, _ = load_saved_judgements(report.results.sources)
    if not judgements:
        return None
    common = find_common_model(judgements, report.highlight)
    if common:
        judgements = [judgement for judgement in judgements if common in judgement.wins]
    columns = {}
    for question, answers in group_by_question(judgements, report.questions).items():
        sides = [(method, answer) for answer in answers for method in answer.wins if method != common]
        columns[question] = {
            method: estimate_preference([answer for _, answer in own], common or method)
            for method, own in group_by(sides, lambda side: side[0]).items()
        }
    labelled = {row.method: row.title for row in label_toy_models(report).rows}
    judged = set().union(*columns.values())
    titles = {row.method: labelled[row.method] for row in report.ordered_rows if row.method in judged}
    return UserStudy(judgements, titles, columns, common, labelled.get(common, ""))


def build_user_study_table(study: UserStudy) -> Table:
    """Return the table with a column per question, and a row per model or per opponent of the common model."""
    names, subject = MODEL_COLUMN, "each model to the other model of a pair"
    if study.common_model:
        names = Column(f"{study.common_title} preferred to", is_text=True)
        subject = f"{study.common_title} to each other model"
    sentences = [
        f"User study: percentage of the answers that prefer {subject}, with ties counted half.",
        _describe_size(study.judgements),
        _describe_agreement(study.judgements),
    ]
    rows = [Row(method, [Cell(title)]) for method, title in study.titles.items()]
    table = Table(NAME, "User study", [names], {"": rows}, caption=" ".join(sentences))
    legend = _explain_intervals([preference for column in study.columns.values() for preference in column.values()])
    for question, preferences in study.columns.items():
        cells = {method: _format_preference(preference) for method, preference in preferences.items()}
        table = table.add_column(Column(_name_column(question, study), legend=legend), cells)
    return table


def tabulate_user_study(study: UserStudy) -> pd.DataFrame:
    """Return the table's numbers, unrounded. `method` is the preferred model, also if the rows are its opponents."""
    rows = []
    for method, title in study.titles.items():
        row: dict[str, object] = {"method": study.common_model or method, "title": study.common_title or title}
        if study.common_model:
            row |= {"opponent": method, "opponent_title": title}
        for question, preferences in study.columns.items():
            name = _name_column(question, study)
            preference = preferences.get(method, UNANSWERED)
            low, high = preference.interval or (math.nan, math.nan)
            row[f"{name}_percent"] = 100 * preference.share
            row[f"{name}_low"] = 100 * low
            row[f"{name}_high"] = 100 * high
            row[f"{name}_answers"] = preference.num_answers
        rows.append(row)
    return pd.DataFrame(rows)


def _name_column(question: str, study: UserStudy) -> str:
    return to_one_line(question) or (DEFAULT_QUESTION if len(study.columns) == 1 else "No question stated")


def _format_preference(preference: Preference) -> Cell:
    interval = ""
    if preference.interval is not None:
        low, high = preference.interval
        interval = f"[{100 * low:.1f}, {100 * high:.1f}]"
    return Cell(f"{100 * preference.share:.1f}", interval=interval, value=preference.share)


def _describe_size(judgements: Sequence[Judgement]) -> str:
    judges = {judgement.judge for judgement in judgements}
    people = [count_noun(len(judges - {""}), "judge")] if judges - {""} else []
    if "" in judges:
        people.append("an unknown number of unnamed judges")
    answers = count_noun(len({judgement.origin for judgement in judgements}), "answer")
    prompts = count_noun(len({judgement.first.prompt_key for judgement in judgements}), "prompt")
    return f"{' and '.join(people).capitalize()} gave {answers} on {prompts}."


def _describe_agreement(judgements: Sequence[Judgement]) -> str:
    agreement = measure_agreement(judgements)
    if agreement is None:
        return "The judges' agreement is unknown, since no two named judges answered the same pair."
    return f"Their pairwise agreement is {agreement.observed:.0%} (chance: {agreement.chance:.0%})."


def _explain_intervals(preferences: Sequence[Preference]) -> str:
    covers_judges = {preference.covers_judges for preference in preferences if preference.interval is not None}
    if not covers_judges:
        return f"A confidence interval needs {MIN_CLUSTERS} prompts."
    if covers_judges == {False}:
        return "Brackets: 95% confidence interval over prompts. It does not cover differences between judges."
    exception = ", or only over prompts where one judge answered" if False in covers_judges else ""
    return f"Brackets: 95% confidence interval over prompts and judges{exception}."
