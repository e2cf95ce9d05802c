"""The table of a user study, from the answers of another tool."""

from dataclasses import replace
from pathlib import Path

import pytest

from bench.analysis.records.sources import gather
from bench.reporting.tables.user_study import (
    build_agreement_table,
    build_user_study_table,
    summarize_user_study,
    tabulate_user_study,
)
from bench.reporting.write import build_user_study_files
from tests.support import stores
from tests.support.protocol_runs import build_report
from tests.support.reports import save_judgements


@pytest.fixture
def judge(workdir):
    """A function that stores answers such as "ann Motion fox oak elm a", and returns the report."""
    store = stores.run(Path("out"), stores.info("out", ["oak", "elm", "ash"]), {"oak": 1.0, "elm": 2.0, "ash": 3.0})

    def save(*answers, **fields):
        lines = ["rater,criterion,a,b,answer"]
        for rater, question, prompt, a, b, choice in (answer.split(" ") for answer in answers):
            lines.append(f"{rater},{question},{a}-{prompt}-24,{b}-{prompt}-24,{choice}")
        Path("answers.csv").write_text("\n".join(lines))
        save_judgements(Path("answers.csv"), gather([store]), store.path)
        return replace(build_report(store), **fields)

    return save


def read_table(report):
    table = build_user_study_table(summarize_user_study(report))
    return [[column.title for column in table.columns], *([cell.text for cell in row.cells] for row in table.rows)]


def test_each_question_has_a_column_and_ties_count_half(judge):
    report = judge(
        *("ann Motion fox oak elm a", "bob motion fox elm oak b", "ann Motion fox elm ash tie"),
        *("ann Motion otter ash oak a", "ann Color fox oak elm a", "bob Color fox oak elm tie"),
    )
    assert read_table(report) == [
        ["Model", "Motion", "Color"],
        ["Oak", "66.7", "75.0"],
        ["Elm", "16.7", "25.0"],
        ["Ash", "75.0", "–"],
    ]
    study = summarize_user_study(report)
    assert build_user_study_table(study).caption.endswith(
        "2 judges gave 6 answers on 2 prompts. Their pairwise agreement is 50% (chance: 33%)."
    )
    assert tabulate_user_study(study)["Color_answers"].tolist() == [2, 2, 0]
    assert read_table(replace(report, questions=("color",)))[0] == ["Model", "Color", "Motion"]


def test_if_every_pair_includes_one_model_the_rows_are_its_opponents(judge):
    report = judge("ann  fox oak elm b", "ann  otter elm oak tie", "ann  fox elm ash b")
    assert read_table(report) == [["Elm preferred to", "Preference"], ["Oak", "75.0"], ["Ash", "0.0"]]


def test_of_two_models_only_a_highlighted_one_is_the_common_model(judge):
    report = judge("ann  fox oak elm b")
    assert read_table(report) == [["Model", "Preference"], ["Oak", "0.0"], ["Elm", "100.0"]]
    assert read_table(replace(report, highlight="oak")) == [["Oak preferred to", "Preference"], ["Elm", "0.0"]]


@pytest.mark.parametrize(("names", "covers_judges"), [(["ann", "bob"], True), (["ann"], False), ([""], False)])
def test_the_interval_covers_the_judges_only_if_several_are_named(judge, names, covers_judges):
    choices = zip(names, "ab", strict=False)
    report = judge(*(f"{name}  {prompt.id} oak elm {choice}" for name, choice in choices for prompt in stores.PROMPTS))
    table = build_user_study_table(summarize_user_study(report))
    assert ("over prompts and judges" in table.legend[0]) == covers_judges
    assert (table.get_cell("oak", "Preference").interval == "[0.2, 99.8]") == covers_judges


def test_no_interval_claims_judges_that_it_does_not_cover(judge):
    def answer(name, question, opponent):
        return [f"{name} {question} {prompt.id} oak {opponent} a" for prompt in stores.PROMPTS]

    motion = [*answer("ann", "Motion", "elm"), *answer("bob", "Motion", "elm"), *answer("ann", "Motion", "ash")]
    report = judge(*motion, *answer("ann", "Color", "elm"), *answer("", "Color", "elm"))
    table = build_user_study_table(summarize_user_study(report))
    cells = [("elm", "Motion"), ("ash", "Motion"), ("elm", "Color")]
    assert [bool(table.get_cell(*cell).interval) for cell in cells] == [True, False, True]
    assert table.legend == [
        "Brackets: 95% confidence interval over prompts and judges. For Color, it does not cover differences between "
        "judges. A confidence interval needs 3 prompts and 2 named judges."
    ]


def test_a_persons_answers_on_a_pair_are_averaged_everywhere(judge):
    repeated = ["ann  fox oak elm a", "ann  fox elm oak b", "ann  fox oak elm a", "ann  fox oak elm b"]
    study = summarize_user_study(judge(*repeated, "bob  fox oak elm b"))
    (question,) = study.questions
    assert question.preferences["oak"] == (0.375, None, 2)
    assert [(method, strength.judgements) for method, strength in question.strengths.items()] == [
        ("elm", 2),
        ("oak", 2),
    ]
    assert (
        "2 judges gave 2 answers on 1 prompt. Their pairwise agreement is 25%" in build_user_study_table(study).caption
    )


def test_the_agreement_omits_a_metric_that_is_equal_for_the_judged_models(judge):
    report = judge("ann  fox oak elm a")
    assert build_agreement_table(summarize_user_study(report)).get_cell("wobble", "Preference").text == "100"
    store = stores.run(Path("out"), stores.info("out", ["oak", "elm", "ash"]), {"elm": 1.0})
    assert build_agreement_table(summarize_user_study(build_report(store))).rows == []


def test_a_question_is_escaped_in_every_format(judge):
    files = build_user_study_files(judge("ann =a|b_100% fox oak elm b"))
    assert r"=a\textbar{}b\_100\%" in files["user-study.tex"]
    assert r"=a\|b\_100%" in files["user-study.md"]
    assert ",'=a|b_100%_percent," in files["user-study.csv"]
