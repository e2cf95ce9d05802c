"""Every table of means has the same marks and signs, and says what a row rests on."""

from dataclasses import replace

import pytest

from bench.analysis.ranking import marks
from bench.reporting.interchange.data_files import tabulate_mean_scores, tabulate_results
from bench.reporting.tables.paper_table import build_paper_table
from bench.reporting.tables.scorecard_table import build_scorecard_table
from bench.reporting.tables.table_1 import build_paper_table_1, build_table_1
from tests.support.reports import make_report
from tests.support.stable_runs import stability_report, stability_scores
from tests.support.table_1 import STEADY, build_checked_report, build_from_values, build_report, write_formats
from tests.support.tables import read_caption, read_texts, tabulate_scores


def list_tables(report):
    return [build_table_1(report), build_paper_table_1(report), build_paper_table(report), tabulate_scores(report)]


@pytest.mark.parametrize(
    ("mawe", "expected"),
    [
        ((10, 15, 20, 25), ["best", "second", "", ""]),
        ((10, 10, 20, 30), ["best", "best", "", ""]),
        ((10.001, 10.003, 20, 30), ["best", "best", "", ""]),
    ],
    ids=["distinct", "equal", "equal as printed"],
)
def test_every_table_and_the_data_file_mark_the_best_means_and_no_variant(mawe, expected):
    means = {model: (mean, 5, 5, 5) for model, mean in zip("abcd", mawe, strict=True)}
    report = build_report(means | {"variant": (1, 5, 5, 5)}, variants={"variant"})
    for table in list_tables(report):
        assert [table.get_cell(model, "MAWE").mark for model in (*means, "variant")] == [*expected, ""], table.name
        assert table.marked.endswith("do not compete")
    assert tabulate_results(report)["mawe_mark"].tolist() == [*expected, ""]
    assert "not counting variants" in report.table_1.answer


def test_a_variant_competes_in_an_ablation():
    table = build_table_1(build_report({"variant": (5, 5, 5, 5), "a": (10, 5, 5, 5)}, variants={"variant"}))
    assert (table.get_cell("variant", "MAWE").mark, list(table.groups)) == ("best", [""])


@pytest.mark.slow
def test_each_column_is_ranked_once_for_all_formats(monkeypatch):
    ranked, rank_models = [], marks.rank_models
    monkeypatch.setattr(marks, "rank_models", lambda *given: ranked.append(given[1].name) or rank_models(*given))
    report = build_checked_report({"a": [stability_scores()] * 2, "b": [stability_scores(2.0)] * 2})
    write_formats(report)
    assert ranked == [column.name for column in report.columns]


@pytest.mark.parametrize(("repeats", "signs"), [(6, ["", "≈", "", ""]), (1, [""] * 4)], ids=["tested", "too few"])
def test_a_shared_lead_has_its_own_sign_and_is_not_bold(repeats, signs):
    onsets = {"a": [9.0, 7.0], "b": [7.0, 8.0], "c": [4.0, 5.0], "d": [2.0, 3.0]}
    report = stability_report({name: [*map(stability_scores, seconds * repeats)] for name, seconds in onsets.items()})
    for table in (build_scorecard_table(report), build_paper_table(report), tabulate_scores(report)):
        title = next(column.title for column in table.columns if "to failure" in column.title)
        cells = [table.get_cell(model, title) for model in onsets]
        assert [cell.mark for cell in cells] == ["best", "second", "", ""]
        assert [cell.signs for cell in cells] == signs
    assert ("sign-flip test" in read_caption(build_paper_table(report))) == any(signs)


@pytest.mark.parametrize(
    ("values", "planned", "name", "finding"),
    [
        ([None, 4.0] * 6, None, "Partial (6/12 videos)", "6 errors"),
        ([4.0] * 6, None, "Partial (6/12 videos)", ""),
        ([4.0], 12, "Partial (1/12 videos)", ""),
    ],
    ids=["errors", "run on fewer prompts", "pending"],
)
def test_a_row_with_missing_videos_has_their_count(values, planned, name, finding):
    report = build_from_values({"partial": values, "whole": STEADY}, planned=planned)
    for table in list_tables(report):
        assert list(read_texts(table)) == [name, "Whole"]
    assert "".join(read_texts(build_table_1(report))[name][3:]) == finding


def test_a_model_with_its_own_first_frames_has_an_explained_sign():
    for table in list_tables(build_from_values({"own": STEADY, "shared": STEADY})):
        assert [row.cells[0].signs for row in table.rows] == ["†", ""]
        assert table.legend == ["† Generates its own first frames."]


def test_a_mean_that_one_video_dominates_comes_with_its_median():
    *plain, detailed = list_tables(build_from_values({"spiky": [8.0] * 11 + [400.0], "steady": STEADY}))
    for table in plain:
        assert [table.get_cell(model, "MAWE").signs for model in ("spiky", "steady")] == ["ᵐ", ""]
        assert table.legend == ["ᵐ A few videos dominate the mean. Median: MAWE of Spiky 8.00."]
    assert detailed.get_cell("spiky", "MAWE").details == ("median 8.00",)


def test_an_unranked_model_has_its_reason_in_every_table_and_a_field_in_the_data_files():
    report = build_from_values({"a": STEADY, "b": [9.0] * 12, "blank": [1.0] * 12})
    videos = [replace(own, broken="blank") if own.method == "blank" else own for own in report.results.records]
    report = make_report(report.info, videos)
    for table in list_tables(report):
        assert table.get_cell("blank", "Model").signs == "‡"
        assert "‡ Not ranked: Blank (all 12 videos are broken)." in table.legend
        assert table.marked == "mean of the ranked models"
    for data in (tabulate_results(report), tabulate_mean_scores(report)):
        assert set(zip(data["method"], data["ranked"], strict=True)) == {("a", True), ("b", True), ("blank", False)}


def test_a_missing_score_is_a_dash():
    table = build_paper_table_1(build_from_values({"lost": [None] * 12, "b": STEADY}))
    assert read_texts(table)["Lost (0/12 videos)"] == ["–"] * 3


def test_a_time_to_failure_beyond_the_stable_time_is_explained():
    report = build_checked_report({"a": [stability_scores()] * 2})
    (row,) = report.rows
    assert "excuses" not in read_caption(tabulate_scores(report))
    scores = {**row.scores, "stable_time": replace(row.scores["stable_time"], mean=5.0)}
    report = replace(report, rows=(replace(row, scores=scores),))
    for table in (tabulate_scores(report), build_paper_table(replace(report, has_column_order=True))):
        assert "excuses mild degradation that recovers" in read_caption(table)
