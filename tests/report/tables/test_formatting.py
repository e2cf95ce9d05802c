"""Every output prints the stored means with the metric's digits, and says what they cover."""

import re
from dataclasses import replace

import pytest
from bs4 import BeautifulSoup

import bench
from bench.analysis.leaderboard.options import ReportOptions
from bench.analysis.leaderboard.report import build_full_report
from bench.analysis.loader import LoadedResults, load_results
from bench.config.profile import load_profile
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import Previews
from bench.reporting.tables.comparison import format_comparison_markdown
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.terminal.comparison import format_comparison_text
from bench.reporting.terminal.scores_table import format_model_table
from bench.reporting.terminal.summary import format_summary
from bench.reporting.write import build_data_tables, build_text_files
from metrics.api import MetricInfo
from tests.support.scored_runs import BUILT_IN_METRICS, write_scored_run
from tests.support.table_1 import TERMINAL, build_report, find_row, write_formats

PLUGIN = MetricInfo("mine", "Mine", "", "higher", "1", is_plugin=True)

FRACTIONS = {
    "aesthetic_quality", "appearance_style", "background_consistency", "background_consistency_long", "flickering",
    "lpips", "motion_smoothness", "overall_consistency", "ssim", "subject_consistency", "subject_consistency_long",
    "mine",
}  # fmt: skip

SCORE_TABLES = (
    "screen", "pipe", "scorecard", "page", "table1.txt", "table1.md", "table1.tex", "scores.tex", "paper-table.tex",
)  # fmt: skip

MODELS = ("alpha", "beta", "gamma", "delta")


def list_close_means(metric):
    if metric in FRACTIONS:
        return 0.9855, 0.9810, 0.9804, 0.9768
    if metric in ("clip", "psnr", "imaging_quality", "color_drift", "motion_drift"):
        return 31.734, 31.731, 31.542, 31.539
    return 0.4121, 0.4143, 0.5462, 0.5484


def write_outputs(store, **options):
    """Return a report, and its outputs as text with one line for each row of a table."""
    report = build_full_report(load_results([store]), ReportOptions(**options))
    outputs = {name: re.sub(r"(?m)^%.*", "", text) for name, text in build_text_files(report).items()}
    page = BeautifulSoup(render_page(arrange_for_display(report), {}, Previews({}, ()), ((), ""), {}), "html.parser")
    first_table = ".model .lane, #scorecard .caption, .main-table tr"  # A protocol's table replaces the scorecard.
    for name, rows in (("scorecard", first_table), ("page", "table.scores tr")):
        outputs[name] = "\n".join(" ".join(row.get_text(" ").split()) for row in page.select(rows))
    return report, outputs | {"screen": format_summary(report, TERMINAL), "pipe": format_summary(report)}


def assert_printed(number, mean, metric, where):
    decimals = len(number.partition(".")[2])
    assert number == f"{mean:.{decimals}f}", where
    assert decimals == 4 if metric in FRACTIONS else decimals >= 2, where


@pytest.mark.slow
@pytest.mark.parametrize("metric", [*BUILT_IN_METRICS, PLUGIN.name])
def test_every_output_prints_the_means_of_scores_csv(metric, tmp_path):
    means = {model: {metric: mean} for model, mean in zip(MODELS, list_close_means(metric), strict=True)}
    store = write_scored_run(tmp_path, means, plugins=[PLUGIN], source="video.mp4", cost={})
    report, outputs = write_outputs(store, metrics=f"{metric}=Renamed")
    scores = build_data_tables(report, LoadedResults(report.results.sources))["scores.csv"]
    stored = scores[scores["metric"] == metric].set_index("method")["mean"]
    score_table = format_model_table(report.results.records, report.columns)

    printed = {}
    for model in MODELS:
        row = rf"(?m)^[| ]*{model.title()} (?!is |has ).*?(\d+\.\d+)"
        numbers = {name: {*re.findall(row, outputs[name])} for name in SCORE_TABLES}
        assert numbers == dict.fromkeys(SCORE_TABLES, numbers["page"])
        (printed[model],) = numbers["page"]
        assert_printed(printed[model], stored[model], metric, model)
        assert_printed(re.search(row, score_table)[1], stored[model], metric, "score")
    for bold in re.findall(r"\\textbf\{([\d.]+)\}", outputs["paper-table.tex"]):
        assert [*printed.values()].count(bold) == 1

    if report.columns[0].better != "neither":
        comparison = bench.compare(f"{tmp_path}:alpha", f"{tmp_path}:beta", metrics=metric)
        texts = [format_comparison_text(comparison), format_comparison_text(comparison, screen=TERMINAL)]
        for text in (*texts, format_comparison_markdown(comparison)):
            old, new = re.search(r"[↑↓][ |]+([\d.]+)[ |]+([\d.]+)", text).groups()
            if metric == PLUGIN.name:  # These two means need fewer digits than all four.
                assert (old, new) == (f"{stored['alpha']:.3f}", f"{stored['beta']:.3f}")
                continue
            assert_printed(old, stored["alpha"], metric, text)
            assert_printed(new, stored["beta"], metric, text)
            assert old != new or comparison.rows[0].verdict not in ("worse", "better")


@pytest.mark.slow
def test_the_scale_of_vbench_has_four_decimals_and_the_gate_has_the_display_title(tmp_path):
    means = {model: {"imaging_quality": 67.81} for model in MODELS[:2]}
    store = write_scored_run(tmp_path, means, source="video.mp4")
    _, outputs = write_outputs(store, scale="vbench")
    assert [name for name in SCORE_TABLES if "0.6781" not in outputs[name]] == []
    assert "| Imaging quality ↑" in format_comparison_markdown(bench.compare(f"{tmp_path}:alpha", f"{tmp_path}:beta"))


def test_the_scorecard_of_compare_shows_the_digits_of_a_worse_time_or_motion(tmp_path):
    write_scored_run(tmp_path, {"alpha": {"clip": 42.93}, "beta": {"clip": 42.91}}, source="video.mp4")
    comparison = bench.compare(f"{tmp_path}:alpha", f"{tmp_path}:beta", metrics="clip")
    overview = replace(comparison.overview, checked=12, motion=0.999)
    for metric in ("time_to_failure", "relative_motion"):
        renamed = replace(comparison, table=comparison.table.assign(metric=metric), overview=overview)
        assert re.search(r"42\.93( s)? +42\.91( s)? +worse", format_comparison_text(renamed, screen=TERMINAL)), metric


@pytest.mark.slow
def test_a_joint_winner_of_table_1_is_bold_in_every_table_but_the_data_file_marks_the_exact_best():
    report = build_report({"a": (10.001, 5, 30, 5), "b": (10.003, 6, 20, 6), "c": (20, 7, 10, 7)})
    formats = write_formats(report)
    for name in ("mawe-scuts-clip.tex", "paper-table.tex", "scores.tex"):
        assert find_row(formats[name], "B ").startswith(r"B & \textbf{10.00}"), name
    data = build_data_tables(report, LoadedResults(report.results.sources))["table1.csv"]
    assert data["mawe_mark"].tolist() == ["best", "second", ""]


def get_protocol_settings(name):
    profile = load_profile(name)
    return {"table": profile.table, "published": profile.published}


@pytest.mark.slow
@pytest.mark.parametrize(("num_models", "counts"), [(2, {"alpha": 8}), (3, {"alpha": 8, "beta": 8})])
def test_a_model_with_fewer_videos_has_a_sign_in_every_table(num_models, counts, tmp_path):
    means = {model: {"flickering": 0.95} for model in MODELS[:num_models]}
    settings = get_protocol_settings("vbench")
    _, outputs = write_outputs(write_scored_run(tmp_path, means, counts=counts, settings=settings, source="video.mp4"))
    for name in (*SCORE_TABLES, "protocol.tex", "protocol.md", "costs.tex"):
        shows_protocol = name in ("screen", "pipe", "scorecard", "table1.txt", "protocol.tex", "protocol.md")
        sign = "8/12" if num_models == 2 or shows_protocol else "(8/8|8 videos)"
        assert re.search(rf"(?m)^[|* ]*Alpha .*{sign}", outputs[name]), name
    assert "Means over fewer videos: Alpha (8" in outputs["pipe"]


def test_our_dynamic_degree_has_its_unit_unless_it_is_on_the_scale_of_vbench(tmp_path):
    store = write_scored_run(tmp_path, {"alpha": {"dynamic_degree": 1.6}}, source="video.mp4")
    _, plain = write_outputs(store)
    _, scaled = write_outputs(store, scale="vbench")
    for name in SCORE_TABLES:
        assert "threshold" in plain[name], name
        assert "threshold" not in scaled[name], name
    assert "threshold" in plain["paper-table.tex"].partition(r"\toprule")[2]


@pytest.mark.parametrize(("metrics", "formula"), [("", "appendix"), ("mawe_script,scuts", "script")])
def test_the_last_column_of_protocol_csv_names_the_formula(metrics, formula, tmp_path):
    store = write_scored_run(tmp_path, {"alpha": {"mawe": 5.0, "scuts": 1.0}}, settings=get_protocol_settings("table1"))
    report, _ = write_outputs(store, metrics=metrics)
    table = build_data_tables(report, LoadedResults(report.results.sources))["protocol.csv"]
    assert [*table.columns[-2:]] == ["imported", "mawe_formula"]
    assert {*table["mawe_formula"]} == {formula}


@pytest.mark.slow
@pytest.mark.parametrize(
    "options", [{"sort": "mawe_appendix"}, {"sort": "clip"}, {"metrics": "mawe_appendix,scuts,clip"}]
)
def test_sorting_and_the_three_columns_of_the_paper_keep_the_answer(options, tmp_path):
    models = ("streaming_opensora", "svd", "seine")  # The variant has the best means.
    means = {model: {"mawe": 5.0 + rank, "scuts": 1.0 + rank, "clip": 30.0 - rank} for rank, model in enumerate(models)}
    store = write_scored_run(tmp_path, means)
    plain, _ = write_outputs(store)
    report, outputs = write_outputs(store, **options)
    assert report.table_1.answer == plain.table_1.answer
    assert [row.model.method for row in report.table_1.reference_rows] == ["streaming_opensora"]
    assert report.table_1.models[0].method == ("svd" if "sort" in options else "seine")
    assert find_row(outputs["mawe-scuts-clip.tex"], "Svd").count("&") == 3


@pytest.mark.slow
def test_a_runner_up_of_table_1_is_not_bold():
    formats = write_formats(build_report({"a": (10, 5, 30, 5), "b": (15, 6, 20, 6), "c": (20, 7, 10, 7)}))
    for name in ("mawe-scuts-clip.tex", "paper-table.tex", "scores.tex"):
        assert r"\textbf" not in find_row(formats[name], "B "), name
