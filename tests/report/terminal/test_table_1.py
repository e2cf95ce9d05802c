"""The report of a run opens with Table 1, its leaders and its stability curves."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest

from bench.analysis.leaderboard.main_columns import find_variants
from bench.analysis.leaderboard.report import set_variants_apart
from bench.analysis.sentences.detector import describe_accuracy_by_length
from bench.config.catalog import find_plugins
from bench.reporting.export.data_files import tabulate_mean_scores
from bench.reporting.figures.model_plot import ModelPlot
from bench.reporting.figures.saving import SavedFigure
from bench.reporting.figures.style import paper_style
from bench.reporting.folder import ReportFolder
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import Previews
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.terminal.paths import format_paths
from bench.reporting.terminal.screen import PIPE
from bench.reporting.terminal.summary import format_summary
from bench.reporting.write import build_text_files
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.support.reports import make_report
from tests.support.stable_runs import stability_run, stability_scores
from tests.support.table_1 import (
    COLUMNS,
    TERMINAL,
    TRIVIAL_BASELINES,
    TWO_MODELS,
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
    return set_variants_apart(build_report(means), frozenset({"variant"}))


@pytest.mark.slow
def test_the_terminal_shows_three_columns_unless_the_user_chooses_others():
    report = build_report(TWO_MODELS)
    assert re.search(r"^model +MAWE ↓ +SCuts ↓ +CLIP ↑$", format_summary(report), re.MULTILINE)
    assert "1 more metric is in the report" in format_summary(report)
    assert "Jump at seams ↓" in format_summary(replace(report, has_column_order=True))
    assert "Jump at seams ↓" in format_summary(report, all_columns=True)
    assert "Jump at seams ↓" in format_summary(build_report(TWO_MODELS, source="external.mp4"))


def test_a_method_of_the_user_that_generates_its_own_first_frames_gets_table_1():
    assert build_report({"mine": (1, 2, 3, 4)}, start="").has_table_1
    assert not build_report({"mine": (1, 2, 3, 4)}, source="external.mp4").has_table_1


def test_only_built_in_methods_are_variants_of_the_paper():
    variants = find_variants(find_plugins())
    assert {"freenoise_animatediff", "streaming_opensora", "streaming_t2v_no_cam"} <= variants
    assert variants.isdisjoint({"streaming_t2v", "freenoise", "still", "truth"})


def test_the_terminal_orders_and_marks_the_rows_like_the_paper():
    assert format_summary(build_mixed_report(), TERMINAL).replace("─", "-").splitlines() == [
        "Table 1 (12 prompts, 12 s)",
        "",
        "No clear winner. Mine has the best mean rank (3rd in MAWE, 1st in SCuts, 1st in",
        "CLIP), but other prompts could change that.",
        "",
        "model    MAWE ↓  SCuts ↓  CLIP ↑  main finding",
        "Seine    10.00*    9.00   30.00+",
        "Svd      20.00+    8.00+  20.00",
        "Mine     30.00     7.90*  30.10*",
        "--------------------------------------------------",
        "Variant  40.00    20.00   10.00",
        "Still     1.00     1.00   50.00   trivial baseline",
        "",
        "Baseline Still beats every model on MAWE, SCuts and CLIP.",
        "* Best and + second-best mean above the divider.",
    ]


@pytest.mark.slow
def test_a_pipe_gets_one_table_with_plain_numbers_and_then_the_title_and_the_verdict():
    report = build_mixed_report()
    lines = format_summary(report).splitlines()
    assert [line.split() for line in lines if line.startswith("model")] == [lines[0].split()]
    assert lines[1].split()[:4] == ["Seine", "10.00", "9.00", "30.00"]
    assert lines[1].endswith("best MAWE; second-best CLIP")
    assert lines[lines.index("Table 1 (12 prompts, 12 s)") + 1] == report.table_1.answer


def test_the_details_name_the_best_means_only_for_the_columns_of_table_1():
    report = build_report({"seine": (10, 10, 30, 1), "svd": (20, 20, 20, 5)})
    assert re.search(
        r"^Seine .* 1.00 +best MAWE, SCuts and CLIP$", format_summary(report, all_columns=True), re.MULTILINE
    )


@pytest.mark.parametrize("screen", [replace(TERMINAL, details=True), PIPE])
def test_the_details_have_the_events_that_no_row_names(screen):
    report = build_report(TWO_MODELS)
    vars(report)["scorecard"] = replace(report.scorecard, notes_on_events=("Svd also pauses.",))
    assert "Svd also pauses." in format_summary(report, screen)


@pytest.mark.parametrize("screen", [TERMINAL, PIPE])
def test_a_requested_metric_becomes_a_column_of_table_1(screen):
    text = format_summary(build_report(TWO_MODELS), screen, requested=["seams"])
    assert re.findall(r"^model.*", text, re.MULTILINE) == ["model  MAWE ↓  SCuts ↓  CLIP ↑  Jump at seams ↓"]


def build_with_own_metrics(titles, columns=COLUMNS):
    """Return a report with a plugin's metric for each title. Their values are 731, 732 and so on."""
    own = [MetricInfo(f"own_{at}", title, "", "lower", "1", is_plugin=True) for at, title in enumerate(titles)]
    scores = {metric.name: StoredScore(731.0 + index, version="1") for index, metric in enumerate(own)}
    results = build_report(TWO_MODELS, num_prompts=2).results
    records = [replace(record, scores={**record.scores, **scores}) for record in results.records]
    return make_report(replace(results.info, metrics=(*columns, *own)), records)


def test_a_users_metric_becomes_a_column_of_table_1_only_on_a_terminal():
    report = build_with_own_metrics(["Step"])
    assert re.search(r"(?m)^model +MAWE ↓ +SCuts ↓ +CLIP ↑ +Step ↓\nSeine .* 731", format_summary(report, TERMINAL))
    assert "731" not in format_summary(report, PIPE)


@pytest.mark.parametrize("columns", [COLUMNS, COLUMNS[1:2]], ids=["Table 1", "scorecard"])
def test_a_users_metrics_get_their_own_table_if_they_do_not_fit(columns):
    text = format_summary(build_with_own_metrics([f"Long title {index}" for index in range(9)], columns), TERMINAL)
    assert all(text.count(str(value)) == len(TWO_MODELS) for value in range(731, 740))
    assert max(map(len, text.splitlines())) <= TERMINAL.width


@pytest.mark.slow
@pytest.mark.parametrize(("num_models", "num_hidden"), [(9, 0), (10, 0), (11, 1), (13, 3)])
def test_a_full_screen_keeps_its_warnings_and_leaves_room_for_the_paths(num_models, num_hidden):
    means = {f"model_{index}": (index, index, index, 1) for index in range(num_models)}
    report = build_report(means | dict.fromkeys(TRIVIAL_BASELINES, (50, 50, 0, 1)))
    text = format_summary(replace(report, warnings=("A warning.",)), TERMINAL)
    files = ["mawe-scuts-clip.tex", "curves.pdf"]
    lines = [*text.splitlines(), *format_paths("page/index.html", files, None, TERMINAL).splitlines()]
    assert len(lines) < 24
    assert "A warning." in lines
    assert ("above the divider" in text) == (num_models == 9)  # The legend shrinks before a row is hidden.
    assert re.findall(r"─ (\d) more rows?: --details", text) == ([str(num_hidden)] if num_hidden else [])
    assert sum(line.lower().startswith(TRIVIAL_BASELINES) for line in lines) == len(TRIVIAL_BASELINES) - num_hidden
    assert [line.split()[-1] for line in lines[-3:]] == [f"page/{name}" for name in ("index.html", *files)]


@pytest.mark.slow
def test_a_full_screen_keeps_the_baseline_that_beats_the_models_and_any_row_that_lacks_videos():
    means = {f"model_{index}": (index + 5, index + 5, index, 1) for index in range(11)}
    report = build_report(means | {"still": (0, 0, 99, 1), "naive": (50, 50, 0, 1), "pan": (50, 50, 0, 1)})
    rows = tuple(replace(row, planned=13, failed=1) if row.method == "naive" else row for row in report.rows)
    text = format_summary(replace(report, rows=rows), TERMINAL)
    assert re.findall(r"(?m)^(Still|Naive|Pan) +\d.*?(1 error)?$", text) == [("Still", ""), ("Naive", "1 error")]
    assert "── trivial baselines ─" in text


@pytest.mark.slow
def test_a_full_screen_drops_a_variant_before_a_baseline():
    means = {f"model_{index}": (index + 5, index + 5, index, 1) for index in range(13)}
    report = build_report(means | {"variant": (1, 50, 0, 1), "naive": (50, 50, 0, 1)})
    text = format_summary(set_variants_apart(report, frozenset({"variant"})), TERMINAL)
    assert re.findall(r"(?m)^(Variant|Naive) ", text) == ["Naive"]


def test_the_latex_table_has_the_same_marks_and_the_wide_tables_point_to_it():
    files = build_text_files(build_mixed_report())
    assert r"Seine & \textbf{10.00} & 9.00 & \underline{30.00} \\" in files["mawe-scuts-clip.tex"]
    assert re.search(
        r"Mine &.*Variants.*Variant &.*Still & 1.00 & 1.00 & 50.00", files["mawe-scuts-clip.tex"], re.DOTALL
    )
    for name in ("table1.md", "table1.tex"):
        assert "mawe-scuts-clip.tex" in "".join(files[name].splitlines()[:3])


@pytest.mark.slow
def test_the_page_opens_with_table_1_and_its_curves_and_does_not_repeat_them():
    report = replace(build_mixed_report(), warnings=("A warning.",))
    names = ("curves", "curves-cumulative", "curve-mawe", "window-mawe", "breaks", "window-seams")
    figures = {name: SavedFigure(f"{name}.svg", 1, 1, "", f"{name}.csv") for name in names}
    page = render_page(arrange_for_display(report), figures, Previews({}, ()), ((), ""), {})
    visible = re.sub(r"<details.*?</details>", "", page, flags=re.DOTALL)
    assert re.findall(r'<section id="([\w-]+)"', visible) == ["table-1", "stability-curves", "table", "details"]
    assert visible.count("<table") == 1
    assert re.findall(r'<td class="best"><span class="mean">([\d.]+)', visible) == ["10.00", "7.90", "30.10"]
    assert re.findall(r'<img src="(.*?)"', visible) == ["curves.svg"]
    assert re.findall(r'href="([^"]+)">LaTeX table', visible) == ["mawe-scuts-clip.tex"]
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


def test_the_answer_follows_a_table_that_scrolls_away():
    text = format_summary(build_mixed_report(), replace(TERMINAL, height=8))
    assert text.index("Svd") < text.index("No clear winner")


@pytest.mark.parametrize("screen", [TERMINAL, PIPE])
def test_the_advice_on_another_folder_replaces_the_answer_of_a_lone_model(screen):
    lone = build_report(dict(list(TWO_MODELS.items())[:1]))
    assert "nothing to compare" in format_summary(lone, screen)
    text = format_summary(lone, screen, table_advice="Join it")
    assert "Join it" in text
    assert "nothing to compare" not in text
    assert "Join it" not in format_summary(build_report(TWO_MODELS), screen, table_advice="Join it")
