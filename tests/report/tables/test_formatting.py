"""Every output prints the stored means with the metric's digits, and says what they cover."""

import re
from dataclasses import replace

import pytest

import bench
from bench.analysis.loader import LoadedResults, load_results
from bench.config.profile import load_profile
from bench.gate.output.full_table import format_comparison_markdown
from bench.gate.output.printout import format_comparison_text
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.tables.cost_tables import build_cost_tables
from bench.reporting.tables.paper_table import build_paper_table
from bench.reporting.terminal.report_summary import list_summary_tables
from bench.reporting.write import build_data_tables
from metrics.api import MetricInfo
from tests.support.scored_runs import BUILT_IN_METRICS, write_scored_run
from tests.support.table_1 import TERMINAL
from tests.support.tables import read_caption, tabulate_scores

PLUGIN = MetricInfo("mine", "Mine", "", "higher", "1", is_plugin=True)

FRACTIONS = {
    "aesthetic_quality", "appearance_style", "background_consistency", "background_consistency_long", "flickering",
    "lpips", "motion_smoothness", "overall_consistency", "ssim", "subject_consistency", "subject_consistency_long",
    "mine",
}  # fmt: skip

MODELS = ("alpha", "beta", "gamma", "delta")


def list_close_means(metric):
    if metric in FRACTIONS:
        return 0.9855, 0.9810, 0.9804, 0.9768
    if metric in ("clip", "psnr", "imaging_quality", "color_drift", "motion_drift"):
        return 31.734, 31.731, 31.542, 31.539
    return 0.4121, 0.4143, 0.5462, 0.5484


def list_tables(store, **options):
    """Return a report, and its tables of scores for the screen and for a paper."""
    report = build_full_report(load_results([store]), ReportOptions(**options))
    tables = list_summary_tables(report, details=False)
    return report, [*tables, tabulate_scores(report), build_paper_table(report)]


def assert_printed(number, mean, metric, where):
    decimals = len(number.partition(".")[2])
    assert number == f"{mean:.{decimals}f}", where
    assert decimals == 4 if metric in FRACTIONS else decimals >= 2, where


@pytest.mark.slow
@pytest.mark.parametrize("metric", [*BUILT_IN_METRICS, PLUGIN.name])
def test_every_output_prints_the_means_of_scores_csv(metric, tmp_path):
    means = {model: {metric: mean} for model, mean in zip(MODELS, list_close_means(metric), strict=True)}
    store = write_scored_run(tmp_path, means, plugins=[PLUGIN], source="video.mp4", cost={})
    report, tables = list_tables(store, metrics=f"{metric}=Renamed")
    scores = build_data_tables(report, LoadedResults(report.results.sources))["scores.csv"]
    stored = scores[scores["metric"] == metric].set_index("method")["mean"]
    for table in tables:
        cells = [table.get_cell(model, "Renamed") for model in MODELS]
        for model, cell in zip(MODELS, cells, strict=True):
            assert_printed(cell.text, stored[model], metric, model)
            assert {other.mark for other in cells if other.text == cell.text} == {cell.mark}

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
    _, tables = list_tables(store, scale="vbench")
    assert {table.rows[0].cells[1].text for table in tables} == {"0.6781"}
    assert "| Imaging quality ↑" in format_comparison_markdown(bench.compare(f"{tmp_path}:alpha", f"{tmp_path}:beta"))


def test_the_scorecard_of_compare_shows_the_digits_of_a_worse_time_or_motion(tmp_path):
    write_scored_run(tmp_path, {"alpha": {"clip": 42.93}, "beta": {"clip": 42.91}}, source="video.mp4")
    comparison = bench.compare(f"{tmp_path}:alpha", f"{tmp_path}:beta", metrics="clip")
    overview = replace(comparison.overview, checked=12, motion=0.999)
    for metric in ("time_to_failure", "relative_motion"):
        renamed = replace(comparison, table=comparison.table.assign(metric=metric), overview=overview)
        assert re.search(r"42\.93( s)? +42\.91( s)? +worse", format_comparison_text(renamed, screen=TERMINAL)), metric


def get_protocol_settings(name):
    profile = load_profile(name)
    return {"table": profile.table, "published": profile.published}


@pytest.mark.slow
@pytest.mark.parametrize(("num_models", "counts"), [(2, {"alpha": 8}), (3, {"alpha": 8, "beta": 8})])
def test_a_model_with_fewer_videos_has_a_sign_in_every_table(num_models, counts, tmp_path):
    means = {model: {"flickering": 0.95} for model in MODELS[:num_models]}
    settings = get_protocol_settings("vbench")
    report, tables = list_tables(
        write_scored_run(tmp_path, means, counts=counts, settings=settings, source="video.mp4")
    )
    for table in (*tables, *build_cost_tables(report)):
        count = "8/12" if num_models == 2 or table.name == "protocol" else "8"
        assert table.get_cell("alpha", "Model").text == f"Alpha ({count} videos)", table.name


def test_our_dynamic_degree_has_its_unit_unless_it_is_on_the_scale_of_vbench(tmp_path):
    store = write_scored_run(tmp_path, {"alpha": {"dynamic_degree": 1.6}}, source="video.mp4")
    for scale in ("", "vbench"):
        for table in list_tables(store, scale=scale)[1]:
            assert ("threshold" in " ".join(table.warnings)) == ("threshold" in read_caption(table)) == (not scale)


@pytest.mark.parametrize(("metrics", "formula"), [("", "appendix"), ("mawe_script,scuts", "script")])
def test_protocol_csv_names_the_formula(metrics, formula, tmp_path):
    store = write_scored_run(tmp_path, {"alpha": {"mawe": 5.0, "scuts": 1.0}}, settings=get_protocol_settings("table1"))
    report, _ = list_tables(store, metrics=metrics)
    table = build_data_tables(report, LoadedResults(report.results.sources))["protocol.csv"]
    assert {*table["mawe_formula"]} == {formula}


@pytest.mark.slow
@pytest.mark.parametrize("options", [{"sort": "mawe"}, {"sort": "clip"}, {"metrics": "mawe,scuts,clip"}])
def test_sorting_and_the_three_columns_of_the_paper_keep_the_answer(options, tmp_path):
    models = ("streaming_opensora", "svd", "seine")  # The variant has the best means.
    means = {model: {"mawe": 5.0 + rank, "scuts": 1.0 + rank, "clip": 30.0 - rank} for rank, model in enumerate(models)}
    store = write_scored_run(tmp_path, means)
    plain, table = (list_tables(store, **own)[1][0] for own in ({}, options))
    assert table.answer == plain.answer
    assert [row.key for row in table.groups["Variants"]] == ["streaming_opensora"]
    assert table.rows[0].key == ("svd" if "sort" in options else "seine")
    assert table.columns == plain.columns
