"""`--drift METRIC:DEFINITION` adds one column of `--drift DEFINITION`, and changes no other."""

from pathlib import Path

import pandas as pd
import pytest

import bench
from bench.analysis.loader import LoadedResults
from bench.analysis.records.sources import gather
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.report_content.sections.ablation import build_ablation
from bench.report_content.sections.build import build_full_report, require_drift_values
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.tables.paper_table import build_paper_table
from bench.reporting.tables.protocol_table import build_protocol_table
from bench.reporting.terminal.report_summary import list_summary_tables
from tests.support.curve_runs import describe_run, make_video
from tests.support.protocol_runs import write_long_files, write_unscored_run
from tests.support.reports import make_sources

pytestmark = pytest.mark.usefixtures("workdir", "blank_figures")


@pytest.fixture(scope="module")
def loaded():
    videos = [
        make_video(method, clip=(0.8, end - number / 500), prompt=Prompt(f"p{number}", f"{number}"), num_frames=40)
        for method, end in (("base", 0.5), ("ours", 0.7))
        for number in range(7)
    ]
    return LoadedResults(make_sources(describe_run(videos), videos))


def build_report(loaded, **options):
    return build_full_report(loaded, ReportOptions(**options))


def test_the_values_and_tests_are_those_of_the_two_separate_tables(loaded):
    scores, drifts, both = (build_report(loaded, drift=drift) for drift in ("", "std_2s", "CLIP:std_2s"))
    assert [row.scores for row in both.rows] == [
        {**row.scores, "clip@std_2s": own.scores["clip@std_2s"]}
        for row, own in zip(scores.rows, drifts.rows, strict=True)
    ]
    tests = [scores.comparisons, drifts.comparisons.query("metric == 'clip@std_2s'")]
    pd.testing.assert_frame_equal(both.comparisons, pd.concat(tests, ignore_index=True))
    assert both.table_1.answer == scores.table_1.answer


@pytest.mark.parametrize("metrics", ["", "scuts"])
def test_the_main_table_and_the_ablation_have_it_even_without_its_metric(loaded, metrics):
    report = build_report(loaded, drift="clip:std_2s", metrics=metrics)
    for table in (*list_summary_tables(report, details=False), build_paper_table(report)):
        assert [column.title for column in table.columns].count("CLIP drift") == 1
        assert table.get_cell("ours", "CLIP drift").mark == "best"
        assert "CLIP drift: standard deviation of 2 s windows (n)." in table.legend
    tests = build_ablation(report, ReportOptions(baseline="base", metrics=metrics)).comparisons.set_index("metric")
    assert tests.loc["clip@std_2s", "difference"] == pytest.approx(-0.2 * 100 * 10 / 39, rel=1e-3)


@pytest.mark.parametrize(("drift", "problem"), [("clip:first_last_5s", "too short"), ("fvd:vde", "no scores of 'fvd'")])
def test_an_empty_column_is_refused(loaded, drift, problem):
    with pytest.raises(ConfigError, match=problem):
        require_drift_values(build_report(loaded, drift=drift), ReportOptions(drift=drift))


@pytest.mark.slow
def test_result_files_give_the_same_column_with_and_without_their_videos():
    folders = [write_long_files(f"eval/{model}", videos=model, num_clips=4) for model in ("base", "ours")]
    settings = {"profile": "vbench-long-quality", "seconds": 8}
    bench.report(*folders, **settings, drift="std_2s", out="drifts")
    bench.report(*folders, **settings, drift="aesthetic_quality:std_2s", baseline="base", out="both")
    expected = pd.read_csv("drifts/protocol.csv")["aesthetic_quality"].tolist()
    assert pd.read_csv("both/protocol.csv")["aesthetic_quality@std_2s"].tolist() == expected
    assert "aesthetic_quality@std_2s" in pd.read_csv("both/comparisons.csv")["metric"].tolist()

    store = write_unscored_run(Path("run"), num_frames=64, fps=8.0)
    loaded = LoadedResults(gather([store], imports=[f"{folder.name}={folder}" for folder in folders]))
    table = build_protocol_table(build_full_report(loaded, ReportOptions(drift="aesthetic_quality:std_2s")))
    assert [row.cells[-1].value for row in table.rows] == pytest.approx(expected)


@pytest.mark.parametrize(("num_clips", "nearest"), [(20, "start_end_15"), (4, "std_2s")])
def test_the_error_names_the_nearest_definition_that_the_files_give(num_clips, nearest):
    folder = write_long_files("eval/ours", names=["0-0"], num_clips=num_clips)
    settings = {"profile": "vbench-long-quality", "seconds": 2 * num_clips, "out": "table"}
    with pytest.raises(ConfigError, match=f"nearest .* --drift imaging_quality:{nearest} "):
        bench.report(folder, **settings, drift="imaging_quality:first_last_5s")
