"""The report of a run opens with Table 1, its leaders and its stability curves."""

import re
from dataclasses import replace

import pytest

from bench.config.catalog import find_plugins
from bench.report_content.sections.main_columns import find_variants
from bench.report_content.sections.report import MainTable
from bench.report_content.sentences.detector import describe_accuracy_by_length
from bench.report_content.sentences.notes import make_warnings
from bench.reporting.figures.model_plot import ModelPlot
from bench.reporting.figures.saving import SavedFigure
from bench.reporting.figures.style import paper_style
from bench.reporting.folder import ReportFolder
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import Previews
from bench.reporting.interchange.data_files import tabulate_mean_scores
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.tables.table_1 import build_table_1
from bench.reporting.terminal.report_summary import format_summary, list_summary_tables
from bench.reporting.terminal.screen import PIPE, Screen, detect_screen
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.support.reports import make_report
from tests.support.stable_runs import stability_run, stability_scores
from tests.support.table_1 import (
    COLUMNS,
    TERMINAL,
    TWO_MODELS,
    build_checked_report,
    build_report,
)


def build_mixed_report():
    """Return a report with two models of the paper, one of the user, a variant and a trivial baseline."""
    means = {
        "variant": (40, 20, 10, 5),
        "mine": (30, 7.9, 30.1, 5),
        "still": (1, 1, 50, 5),
        "svd": (20, 8, 20, 5),
        "seine": (10, 9, 30, 5),
    }
    return build_report(means, variants={"variant"})


@pytest.mark.parametrize(
    ("requested", "details", "further"),
    [
        ([], False, []),
        (["clip", "seams"], False, [["Jump at seams"]]),
        ([], True, [["MAWE", "SCuts", "CLIP", "Jump at seams"]]),
    ],
)
def test_table_1_keeps_its_columns_and_other_metrics_get_a_further_table(requested, details, further):
    tables = list_summary_tables(build_report(TWO_MODELS), requested, details=details)
    assert [[column.title for column in table.columns[1:]] for table in tables] == [["MAWE", "SCuts", "CLIP"], *further]


def test_a_method_of_the_user_that_generates_its_own_first_frames_gets_table_1():
    assert build_report({"mine": (1, 2, 3, 4)}, start="").main_table is MainTable.TABLE_1
    assert build_report({"mine": (1, 2, 3, 4)}, source="external.mp4").main_table is not MainTable.TABLE_1


def test_only_built_in_methods_are_variants_of_the_paper():
    variants = find_variants(find_plugins())
    assert {"freenoise_animatediff", "streaming_opensora", "streaming_t2v_no_cam"} <= variants
    assert variants.isdisjoint({"streaming_t2v", "freenoise", "still", "truth"})


def test_the_rows_are_ordered_like_the_paper():
    groups = build_table_1(build_mixed_report()).groups
    assert {heading: [row.key for row in rows] for heading, rows in groups.items()} == {
        "": ["seine", "svd", "mine"],
        "Variants": ["variant"],
        "Trivial baselines": ["still"],
    }


@pytest.mark.parametrize("details", [False, True])
def test_a_log_gets_the_text_of_the_screen_with_each_note_once(details):
    report = build_checked_report({"a": [stability_scores()] * 2, "b": [stability_scores(2.0)] * 2})
    log = format_summary(report, detect_screen(details=details))
    assert log == format_summary(report, Screen(1000, details))
    sentences = [line for line in log.splitlines() if line.endswith(".")]
    assert len(sentences) == len(set(sentences))
    assert ("Degradation is detected with" in log) == details
    assert not re.search(r"(?im)^model .*failed", log)


def build_with_own_metrics(titles, columns=COLUMNS):
    """Return a report with a plugin's metric for each title. Their values are 731, 732 and so on."""
    own = [MetricInfo(f"own_{at}", title, "", "lower", "1", is_plugin=True) for at, title in enumerate(titles)]
    scores = {metric.name: StoredScore(731.0 + index, version="1") for index, metric in enumerate(own)}
    results = build_report(TWO_MODELS, num_prompts=2).results
    records = [replace(record, scores={**record.scores, **scores}) for record in results.records]
    return make_report(replace(results.info, metrics=(*columns, *own)), records)


@pytest.mark.parametrize("columns", [COLUMNS, COLUMNS[1:2]], ids=["Table 1", "scorecard"])
def test_a_users_metrics_are_always_shown_and_fit_the_screen(columns):
    text = format_summary(build_with_own_metrics([f"Long title {index}" for index in range(9)], columns), TERMINAL)
    assert all(text.count(str(value)) == len(TWO_MODELS) for value in range(731, 740))
    assert max(map(len, text.splitlines())) <= TERMINAL.width


@pytest.mark.slow
def test_the_page_opens_with_table_1_and_its_curves():
    report = replace(build_mixed_report(), notes=tuple(make_warnings("A warning.")))
    names = ("curves", "curves-cumulative", "window-seams")
    figures = {name: SavedFigure(f"{name}.svg", "", 1, 1, "", f"{name}.csv") for name in names}
    page = render_page(arrange_for_display(report), figures, Previews({}, ()), ((), ""), {})
    visible = re.sub(r"<details.*?</details>", "", page, flags=re.DOTALL)
    assert re.findall(r'<section id="([\w-]+)"', visible) == ["table-1", "stability-curves", "table", "details"]
    assert visible.count("<table") == 1
    assert re.findall(r'<td class="best" [^>]*><span class="mean">([\d.]+)', visible) == ["10.00", "7.90", "30.10"]
    assert re.findall(r'<img src="(.*?)"', visible) == ["curves.svg"]
    assert re.findall(r'href="([^"]+)" download>LaTeX table', visible) == ["table1.tex"]
    assert "A warning." in visible
    assert re.findall(r'<img src="(.*?).svg"', page) == ["curves", "curves-cumulative", "window-seams"]
    assert 'href="curves.csv"' in visible
    assert "**Cost" not in page
    assert "ratio; 1 = invisible" in page
    assert "inside of chunks" not in page
    assert "× inside of chunks" in set(tabulate_mean_scores(report)["unit"])


def test_the_accuracy_on_real_videos_is_not_quoted_for_toy_models():
    info, records = stability_run({"a": [stability_scores()]})
    (row,) = make_report(info, records).rows
    assert "toy" not in " ".join(describe_accuracy_by_length(records, [row]))
    assert describe_accuracy_by_length(records, [replace(row, is_toy=True)]) == [
        "The accuracy of the checks for failures is untested on toy videos."
    ]


def test_seven_models_get_a_panel_each_with_the_others_in_gray(tmp_path, blank_figures):
    methods = [f"m{index}" for index in range(7)]
    report = build_report(dict.fromkeys(methods, (5, 5, 5, 5)), num_prompts=1)
    labels = {row.method: row.title for row in report.rows}
    six_models = replace(report, rows=report.rows[:6])
    assert len(ModelPlot(six_models, {"m0": "M0", "m1": "M1"}, "", "", "").figure.axes) == 1
    with paper_style():
        plot = ModelPlot(report, labels, "Title", "unit", "x")
    for level, method in enumerate(methods):
        plot.draw_line(method, [0, 1], [level, level])
    plot.save("curve", "", "", ReportFolder(tmp_path))
    for level, axes in enumerate(plot.figure.axes):
        (others,) = axes.collections
        assert axes.get_title("left") == f"M{level}"
        assert {line[0, 1] for line in others.get_segments()} == set(range(7)) - {level}
        assert axes.get_ylim() == pytest.approx((-0.6, 6.6))


def test_two_models_with_one_title_are_compared():
    report = build_report(TWO_MODELS, source="external.mp4")
    rows = [replace(row, title="Same") for row in report.rows]
    assert "significantly best" in replace(report, rows=tuple(rows)).scorecard.verdict


@pytest.mark.parametrize("screen", [TERMINAL, PIPE])
def test_the_advice_on_another_folder_replaces_the_answer_of_a_lone_model(screen):
    lone = build_report(dict(list(TWO_MODELS.items())[:1]))
    assert "nothing to compare" in format_summary(lone, screen)
    text = format_summary(lone, screen, table_advice="Join it")
    assert "Join it" in text
    assert "nothing to compare" not in text
    assert "Join it" not in format_summary(build_report(TWO_MODELS), screen, table_advice="Join it")
