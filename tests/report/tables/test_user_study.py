"""The table of a user study, from the answers of another tool."""

from dataclasses import replace
from pathlib import Path

import pytest

from bench.analysis.records.sources import gather
from bench.reporting.tables.user_study import build_user_study_table, summarize_user_study, tabulate_user_study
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


def test_a_question_is_escaped_in_every_format(judge):
    files = build_user_study_files(judge("ann =a|b_100% fox oak elm b"))
    assert r"=a\textbar{}b\_100\%" in files["user-study.tex"]
    assert r"=a\|b\_100%" in files["user-study.md"]
    assert ",'=a|b_100%_percent," in files["user-study.csv"]
