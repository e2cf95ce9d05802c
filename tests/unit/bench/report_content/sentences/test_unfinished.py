"""An unfinished table says so, and the advice of `report` finishes it."""

import shutil
from dataclasses import replace

import pytest

from bench.report_content.sentences.unfinished import advise_on_finishing, describe_unfinished
from bench.reporting.terminal.report_summary import format_summary
from tests.support.quick_runs import RUN, QuickRuns
from tests.support.reports import make_report, report_from_scores
from tests.support.table_1 import build_from_values, write_formats

FINISHED, FAILED = [5.0, 6.0], [None, None]


@pytest.mark.parametrize(
    ("others", "sentence", "advice"),
    [
        ({"b": FINISHED}, "", []),
        ({"b": [5.0, None]}, "", []),
        ({"b": [5.0]}, "Unfinished: 1 of 4 videos is pending.", ["to finish"]),
        ({"b": []}, "Unfinished: 1 model has no video.", ["to finish"]),
        ({"b": FAILED}, "Incomplete: 1 model has no video.", ["to complete"]),
        (
            {"b": FAILED, "c": [], "d": [], "e": []},
            "Unfinished: 4 models have no video.",
            ["to finish", "to complete"],
        ),
    ],
)
def test_the_sentence_counts_pending_videos_and_models_without_a_video(others, sentence, advice):
    report = build_from_values({"a": FINISHED, **others}, planned=2)
    assert describe_unfinished(report.rows, report.results) == sentence
    assert [" ".join(text.split()[:2]) for text in advise_on_finishing(report.rows, report.results)] == advice


def test_a_video_that_was_generated_but_not_scored_is_pending():
    finished = report_from_scores({"a": [1.0, 2.0]})
    first, second = finished.results.records
    report = make_report(finished.info, [first, replace(second, scores={})])
    assert describe_unfinished(report.rows, report.results) == "Unfinished: 1 of 2 videos is pending."
    without_metrics = make_report(replace(finished.info, metrics=()), report.results.records)
    assert describe_unfinished(without_metrics.rows, without_metrics.results) == ""


def test_the_answer_of_a_scorecard_starts_with_the_sentence():
    finished = report_from_scores({"a": [1.0, 2.0], "b": [2.0, 3.0]})
    report = make_report(finished.info, finished.results.records[:-1])
    assert report.scorecard.verdict.startswith("Unfinished: ")
    assert format_summary(report).count("Unfinished: ") == 1


@pytest.mark.slow
@pytest.mark.parametrize("others", [{}, {"c": FINISHED}], ids=["one model", "two models"])
def test_every_format_of_table_1_has_the_sentence(others):
    formats = write_formats(build_from_values({"a": FINISHED, "b": [], **others}, planned=2))
    for name in ("terminal", "details", "page", "table1.txt", "table1.md", "drift.md"):
        assert formats[name].count("Unfinished: ") == 1, name


@pytest.mark.slow
def test_repeating_the_command_finishes_the_table(workdir, monkeypatch, capsys, blank_figures):
    call = QuickRuns(monkeypatch, capsys)
    command = f"{RUN} --methods still,pan --prompts 1 --out out --quiet"
    call(command)
    shutil.rmtree(workdir / "out/cells/pan")
    assert "repeat the `run` or `score` command for Pan" in call("report out")
    call(command)
    assert call.generated == []
    assert "finish" not in call("report out").lower()
