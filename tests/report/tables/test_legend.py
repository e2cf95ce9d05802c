"""A row of Table 1 says what it rests on, and its marks mean the same, in every format."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest

from bench.analysis.leaderboard.report import set_variants_apart
from bench.analysis.scorecard.findings import Finding
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import Previews
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.terminal.screen import Screen
from bench.reporting.terminal.summary import format_summary
from bench.reporting.write import build_text_files
from tests.support.stable_runs import stability_scores
from tests.support.table_1 import (
    STEADY,
    TERMINAL,
    build_checked_report,
    build_from_values,
    build_report,
    find_row,
    write_formats,
)

VARIANT = frozenset({"variant"})


def list_marks(report, column="mawe"):
    return {row.method: row.marks[column] for row in report.rows if column in row.marks}


@pytest.mark.slow
@pytest.mark.parametrize("values", [[None, 4.0] * 6, [4.0] * 6], ids=["errors", "run on fewer prompts"])
def test_a_row_with_missing_videos_has_their_count(values):
    formats = write_formats(build_from_values({"partial": values, "whole": STEADY}))
    for name in ("terminal", "page", "mawe-scuts-clip.tex", "paper-table.tex", "scores.tex", "table1.tex"):
        assert "6/12" in find_row(formats[name], "Partial"), name
    assert "/12" not in find_row(formats["mawe-scuts-clip.tex"], "Whole")
    assert find_row(formats["pipe"], "Partial").split()[4] == "6"


def test_an_error_is_called_an_error():
    formats = write_formats(build_from_values({"partial": [None, 4.0] * 6, "whole": STEADY}))
    for name in ("terminal", "pipe", "page"):
        assert "6 errors" in find_row(formats[name], "Partial"), name


@pytest.mark.slow
def test_pending_videos_are_counted_even_if_all_models_lack_them_but_are_no_finding():
    formats = write_formats(build_from_values({"first": [4.0], "second": [5.0]}, planned=4))
    for name in ("terminal", "page", "mawe-scuts-clip.tex", "scores.tex"):
        assert "1/4" in find_row(formats[name], "First"), name
        assert "pending" not in find_row(formats[name], "First"), name


@pytest.mark.slow
def test_a_model_with_its_own_first_frames_is_marked_and_the_sign_is_explained():
    formats = write_formats(build_from_values({"own": STEADY, "shared": STEADY}))
    for name, sign in (("terminal", "†"), ("page", "†"), ("mawe-scuts-clip.tex", r"\textdagger")):
        assert sign in find_row(formats[name], "Own")
        assert formats[name].count(sign) == 2
    for name in ("terminal", "page", "mawe-scuts-clip.tex", "paper-table.tex", "scores.tex", "table1.md"):
        assert "Generates its own first frames." in " ".join(formats[name].split()), name
    assert "own first frames" in find_row(formats["pipe"], "Own")


@pytest.mark.slow
def test_a_mean_that_one_video_dominates_comes_with_its_median():
    formats = write_formats(build_from_values({"spiky": [8.0] * 11 + [400.0], "steady": STEADY}))
    for name in ("terminal", "pipe", "page", "mawe-scuts-clip.tex", "paper-table.tex", "scores.tex", "table1.md"):
        assert re.search(r"median(\sMAWE)?(:\sSpiky)?\s8\.00", formats[name]), name
    assert "40.67+~" in find_row(formats["terminal"], "Spiky")
    assert r"\textsuperscript{m}" in find_row(formats["mawe-scuts-clip.tex"], "Spiky")
    assert r"\textsuperscript{m}" not in find_row(formats["mawe-scuts-clip.tex"], "Steady")


def test_a_tie_for_the_best_leaves_no_second_best():
    means = {name: (mawe, 5, 5, 5) for name, mawe in zip("abcde", (10, 10, 20, 30, 40), strict=True)}
    assert list_marks(build_report(means)) == {"a": "best", "b": "best"}


@pytest.mark.slow
def test_a_variant_below_the_rule_takes_no_mark_and_no_lead():
    report = build_report({"variant": (5, 5, 5, 5), "a": (10, 5, 5, 5), "b": (20, 5, 5, 5), "c": (30, 5, 5, 5)})
    report = set_variants_apart(report, VARIANT)
    assert list_marks(report) == {"a": "best", "b": "second"}
    assert report.table_1.answer.startswith("A leads. It has the best mean rank (")
    assert "not counting variants" in report.table_1.answer


@pytest.mark.slow
@pytest.mark.parametrize(("others", "are_chosen"), [("a", False), ("ab", True)], ids=["ablation", "user's choice"])
def test_a_variant_competes_where_no_rule_sets_it_apart(others, are_chosen):
    report = build_report({"variant": (5, 5, 5, 5)} | dict.fromkeys(others, (10, 5, 5, 5)))
    report = set_variants_apart(report, VARIANT, are_chosen=are_chosen)
    assert list_marks(report)["variant"] == "best"
    assert "─" not in format_summary(report, TERMINAL)


@pytest.mark.slow
def test_bold_is_the_best_mean_in_every_file():
    """On MAWE, A and the variant share a significant lead."""
    means = {"a": (10, 5.2, 5, 5), "b": (10.1, 5.1, 5, 5), "c": (30, 5.3, 5, 5), "variant": (9.9, 5.0, 5, 5)}
    report = set_variants_apart(build_report(means), VARIANT)
    assert {row.method for row in report.rows if "mawe" in row.leads} == {"a", "variant"}
    formats = write_formats(report)
    for name in ("mawe-scuts-clip.tex", "paper-table.tex", "scores.tex", "table1.tex", "table1.md"):
        expected = ["10.00", "5.00", "5.10", "5.00", "5.00"]  # All three models are joint first in CLIP.
        assert re.findall(r"(?:textbf\{|\*\*)([\d.]+)", formats[name]) == expected, name
        assert re.search(r"Bold\W+best mean|textbf\{Best", formats[name]), name


@pytest.mark.parametrize("title", ["Short", "A model with a long name"])
def test_a_finding_keeps_its_count_within_80_columns(title):
    report = build_from_values({"partial": [None, 4.0] * 6, "whole": STEADY})
    partial, whole = report.scorecard.rows
    whole = replace(
        whole, model=replace(whole.model, title=title), table_1_findings=(Finding("", "washing out 12/12"),)
    )
    vars(report)["scorecard"] = replace(report.scorecard, rows=(partial, whole))
    text = format_summary(report, TERMINAL)
    assert find_row(text, title).endswith("washing out 12/12")


@pytest.mark.parametrize("more_settings", ["", ", cache=latest_and_first, num_inference_steps=25"])
def test_a_long_name_keeps_its_settings_within_80_columns(more_settings):
    title = f"medium (guidance_scale=3.0{more_settings}, weights=results/tuned)"
    report = set_variants_apart(build_from_values({"a": STEADY, "variant": STEADY}), VARIANT)
    swept, variant = report.scorecard.rows
    swept = replace(swept, model=replace(swept.model, title=title))
    vars(report)["scorecard"] = replace(report.scorecard, rows=(swept, variant))
    text = format_summary(report, TERMINAL)
    assert {*title.split()} <= {*text.partition("─")[0].split()}
    assert max(map(len, text.splitlines())) <= 80


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kinds", "finding", "meaning"),
    [
        (["blur"] * 3, "blur 3/4", "Blur: videos that first fail by this loss of quality."),
        (["blur", "noise", "darkening"], "failures 3/4", "Failures: videos that fail any check."),
        (["blur"] * 2, "", ""),
    ],
    ids=["most videos", "no cause is that frequent", "half of the videos"],
)
def test_a_finding_needs_most_videos_and_its_word_is_explained(kinds, finding, meaning):
    videos = [stability_scores(2.0, kind) for kind in kinds] + [stability_scores()] * (4 - len(kinds))
    formats = write_formats(build_checked_report({"weak": videos, "sound": [stability_scores()] * 4}))
    for name in ("terminal", "page"):
        assert set(re.findall(r"[a-z]+ \d/4", formats[name])) == ({finding} if finding else set()), name
        assert meaning in " ".join(formats[name].split()), name


def test_errors_stay_beside_a_finding_and_a_long_name():
    report = build_checked_report({"weak": [stability_scores(2.0)] * 4, "sound": [stability_scores()] * 4})
    weak, sound = report.rows
    weak = replace(weak, title="Weak (guidance_scale=3.0, num_inference_steps=25)", planned=6, failed=2)
    formats = write_formats(replace(report, rows=(weak, sound)))
    for name in ("terminal", "page"):
        assert "2 errors, blur 4/4" in formats[name], name


@pytest.mark.slow
def test_a_screen_without_room_for_the_legend_of_a_fault_drops_the_fault_but_no_error():
    report = build_checked_report({"weak": [stability_scores(2.0)] * 4, "sound": [stability_scores()] * 4})
    weak, sound = report.rows
    report = replace(report, rows=(replace(weak, planned=6, failed=2), sound))
    lines = format_summary(report, replace(TERMINAL, height=12)).splitlines()
    assert len(lines) == 8
    assert lines[4].endswith("2 errors")


@pytest.mark.slow
def test_the_failures_beside_table_1_have_only_the_best_time_in_bold():
    onsets = {"a": [None] * 11 + [6.0], "b": [None] * 11 + [4.0], "c": [2.0] * 12}
    report = build_checked_report({model: list(map(stability_scores, times)) for model, times in onsets.items()})
    assert [row.leads for row in report.scorecard.rows] == [True, True, False]
    page = render_page(arrange_for_display(report), {}, Previews({}, ()), ((), ""), {})
    assert re.findall(r'to failure" class="best">\D*([\d.]+)', page) == ["11.5"]


@pytest.mark.slow
def test_the_legend_does_not_call_a_mean_the_best_beside_a_better_one_that_is_not_ranked():
    assert "of the ranked models" not in write_formats(build_from_values({"a": STEADY, "b": [9.0] * 12}))["terminal"]
    formats = write_formats(build_from_values({"a": STEADY, "b": [9.0] * 12, "few": [1.0] * 2}))
    for name in ("terminal", "page", "mawe-scuts-clip.tex"):
        assert "mean of the ranked models." in " ".join(formats[name].split()), name


@pytest.mark.slow
def test_other_tables_do_not_call_a_mean_the_best_beside_a_trivial_baseline():
    formats = write_formats(build_report({"a": (5, 5, 5, 5), "b": (9, 9, 1, 9), "still": (1, 1, 9, 1)}))
    for name in ("paper-table.tex", "scores.tex", "table1.md"):
        assert "best mean of the ranked models" in formats[name], name
    assert "mean above the divider." in formats["mawe-scuts-clip.tex"]


@pytest.mark.slow
def test_a_missing_score_is_typeset_as_a_dash():
    report = build_from_values({"lost": [None] * 12, "b": STEADY})
    for name in ("mawe-scuts-clip.tex", "paper-table.tex"):
        assert " & -- & -- & --" in find_row(write_formats(report)[name], "Lost")


@pytest.mark.slow
def test_a_negative_mean_is_typeset_with_a_minus_sign():
    formats = write_formats(build_from_values({"a": [-2.5] * 12, "b": STEADY}))
    assert r"\textbf{$-$2.50}" in formats["mawe-scuts-clip.tex"]
    assert r"\textbf{-2.50}" in formats["table1.tex"], "programs parse this file"


@pytest.mark.slow
def test_a_time_to_failure_beyond_the_stable_time_is_explained():
    report = build_checked_report({"a": [stability_scores()] * 2})
    (row,) = report.rows
    assert "excuses" not in format_summary(report, all_columns=True)
    scores = {**row.scores, "stable_time": replace(row.scores["stable_time"], mean=5.0)}
    files = build_text_files(replace(report, rows=(replace(row, scores=scores),)))
    for name in ("table1.txt", "table1.md", "scores.tex", "paper-table.tex"):
        assert "excuses mild degradation that recovers" in files[name], name


@pytest.mark.parametrize("lay_out", [Screen.format_table, Screen.fit_table])
def test_long_names_that_differ_in_their_middle_stay_distinct_and_keep_whole_numbers(lay_out):
    names = [f"checkpoint=/data/runs/first_try/step_{step}/weights/ema/model.safetensors" for step in (500, 5000)]
    _, first, second = lay_out(Screen(40), [("model", "MAWE"), *((name, "1.00") for name in names)]).splitlines()
    assert (re.findall(r"\d{3,}", first), re.findall(r"\d{3,}", second)) == (["500"], ["5000"])
