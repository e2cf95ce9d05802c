"""Table 1 shows both formulas of MAWE by name, and the second one changes nothing that programs read."""

from __future__ import annotations

import re
from dataclasses import replace
from unittest.mock import Mock

import pytest

from bench import load
from bench import report as write_report
from bench.analysis.leaderboard import content as content_module
from bench.analysis.leaderboard.options import ReportOptions
from bench.analysis.leaderboard.report import build_full_report
from bench.analysis.records.first_frames import keep_first_frames
from bench.analysis.records.sources import gather
from bench.reporting.figures import table_1_curves
from bench.reporting.figures.style import create_figure
from bench.reporting.tables.display import arrange_for_figures
from bench.reporting.terminal.score_summary import print_score_summary
from bench.reporting.terminal.summary import format_summary
from bench.reporting.write import build_data_tables
from metrics.motion.mawe_formulas import APPENDIX
from tests.support import curve_runs
from tests.support.reports import make_report
from tests.support.table_1 import (
    TERMINAL,
    build_from_videos,
    find_row,
    make_scored_video,
    make_scored_videos,
    save_run,
    write_formats,
)


def make_videos():
    """Return two models that each formula ranks differently."""
    videos = [make_scored_video("lively", number, (19.0 + 2 * (number % 2), 8.0, 0.0, 30.0)) for number in range(12)]
    return videos + make_scored_videos("slow", (90.0, 4.0, 0.0, 30.0))


def change_mawe(video, **changes):
    return replace(video, scores={**video.scores, "mawe": replace(video.scores["mawe"], **changes)})


@pytest.mark.parametrize("mode", ["official", "paper"])
def test_each_formula_has_its_name_and_marks_and_the_answer_ranks_the_appendix(mode):
    videos = [
        change_mawe(video, value=video.scores["mawe"].parts[mode], settings={"mode": mode}) for video in make_videos()
    ]
    formats = write_formats(build_from_videos(videos))
    for name in ("terminal", "page", "mawe-scuts-clip.tex"):
        assert re.search(r"appendix.*script", formats[name])
        assert "Lively leads. It has the best mean rank (1st in appendix MAWE" in formats[name]
    assert find_row(formats["terminal"], "Lively").split()[1:3] == ["20.00*", "8.00+"]
    assert r"Slow & \underline{90.00} & \textbf{4.00}" in formats["mawe-scuts-clip.tex"]
    assert re.search(r"20.00 +\[19.\d+, 20.\d+\] +8.00", find_row(formats["page"], "Lively"))


@pytest.mark.parametrize(("height", "weights"), [(32, "a.pth"), (16, "b.pth")], ids=["resolution", "flow weights"])
def test_a_model_that_is_not_comparable_on_mawe_has_no_place_under_either_formula(height, weights):
    videos = [change_mawe(video, settings={"flow": "raft", "flow_weights": "a.pth"}) for video in make_videos()]
    for video in make_scored_videos("other", (1.0, 1.0, 0.0, 30.0), height=height):
        videos.append(change_mawe(video, settings={"flow": "raft", "flow_weights": weights}))
    report = build_from_videos(videos)
    assert find_row(format_summary(report, TERMINAL), "Other").split()[1:3] == ["1.00≠", "1.00≠"]
    assert report.table_1.answer.startswith("Lively leads. It has the best mean rank")


@pytest.mark.slow
def test_the_second_formula_only_adds_rows_and_final_columns_to_the_data_files():
    both = build_from_videos(make_videos())
    one = build_from_videos([change_mawe(video, parts={}) for video in make_videos()])
    tables = build_data_tables(both, both.results.sources)
    for name, table in build_data_tables(one, one.results.sources).items():
        old = table.drop(columns=["mawe_formula", "mawe_published_formula"], errors="ignore")
        new = tables[name].iloc[:, : len(old.columns)]
        if "metric" in new:
            new = new[new["metric"] != "mawe_appendix"]
        assert new.to_csv(index=False) == old.to_csv(index=False), name
    assert tables["table1.csv"]["mawe_appendix_mean"].tolist() == [20, 90]
    for name in ("scores.csv", "videos.csv", "comparisons.csv"):
        assert "mawe_appendix" in {*tables[name]["metric"]}, name


def test_table1_csv_names_the_formulas_and_keeps_the_marks_of_the_exact_means():
    videos = make_scored_videos("seine", (9.0, 5.0, 0.0, 30.001)) + make_scored_videos("svd", (8.0, 6.0, 0.0, 30.0))
    report = build_from_videos(videos)
    svd = build_data_tables(report, report.results.sources)["table1.csv"].iloc[1]
    assert (svd["mawe_formula"], svd["mawe_published_formula"]) == ("script", "appendix")
    assert (svd["mawe_appendix_published"], svd["mawe_appendix_mark"], svd["clip_mark"]) == (857.2, "best", "second")
    remarks = find_row(write_formats(report)["pipe"], "Svd").split("  ")[-1].strip()
    assert remarks == "MAWE (appendix) 8.00; best CLIP; second-best MAWE; 1st in MAWE (appendix) and SCuts"


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "source"), [("official", "authors' script"), ("paper", "paper's appendix")])
def test_every_table_with_a_plain_header_names_its_formula(mode, source):
    report = build_from_videos([change_mawe(video, settings={"mode": mode}) for video in make_videos()])
    formats = write_formats(report)
    only_mawe = make_report(replace(report.info, metrics=report.info.metrics[:1]), report.results.records)
    formats["scorecard"] = format_summary(only_mawe, TERMINAL)
    for name in ("pipe", "scorecard", "table1.txt", "table1.md"):
        assert f"MAWE uses the formula of the {source}." in formats[name], name
    assert f"MAWE uses the formula of the StreamingT2V {source}" in formats["table1.tex"]


def test_the_table_has_three_columns_if_a_score_lacks_the_second_formula():
    first, *others = make_videos()
    table = build_from_videos([change_mawe(first, parts={}), *others]).table_1
    assert [column.title for column in table.columns] == ["MAWE", "SCuts", "CLIP"]
    assert table.answer.startswith("Slow leads. It has the best mean rank")


def test_the_appendix_penalizes_a_broken_video_and_counts_one_that_the_script_cannot_score():
    videos = make_scored_videos("a", (0.0, 0.0, 0.0, 30.0), [0], broken="blank")
    videos += make_scored_videos("a", (30.0, None, 0.0, 30.0), [1, 2])
    table = build_from_videos(videos + make_videos()).table_1
    assert table.models[0].scores[table.formulas[APPENDIX].name].mean == 50


@pytest.mark.slow
def test_a_full_screen_and_the_caption_name_every_static_baseline_that_beats_the_models():
    videos = make_scored_videos("still", (99.0, 1.0, 0.0, 1.0), range(2), flag="frozen")
    videos += make_scored_videos("pan", (1.0, 1.0, 0.0, 1.0), range(2))
    for index in range(9):
        videos += make_scored_videos(f"m{index}", (5.0 + index, 5.0, 1.0, 30.0), range(2))
    formats = write_formats(build_from_videos(videos))
    sentence = "Pan beats every model on both formulas of MAWE and SCuts; Still on MAWE (script) and SCuts."
    assert len(formats["terminal"].splitlines()) <= 20
    assert {*re.findall(r"(?m)^(Pan|Still) +\d", formats["terminal"])} == {"Pan", "Still"}
    assert sentence in " ".join(formats["terminal"].split())
    assert sentence in re.search(r"(?m)^\\caption.*", formats["mawe-scuts-clip.tex"])[0]


def make_video_with_series():
    """Return a video whose MAWE is 2 by the script, and 19 by the appendix."""
    return curve_runs.make_video("a", error=19.0, video_bytes=1)


def test_the_figure_on_the_first_frames_follows_the_appendix():
    report = curve_runs.build_report(make_video_with_series())
    panel, *_ = table_1_curves._list_cumulative_panels(
        arrange_for_figures(report), report.table_1.curves.ranked_metrics
    )
    assert (panel.metric.title, {*panel.curves["a"]["mean"]}) == ("MAWE (appendix)", {19})


def test_the_first_frames_keep_the_appendix_if_one_frame_pair_has_no_motion():
    video = make_video_with_series()
    series = video.scores["mawe"].series
    motion = [0.0, *series["motion"][1:]]
    video = change_mawe(video, value=None, series={**series, "motion": motion, "motion_squared": motion})
    results = curve_runs.build_report(video).results
    (shortened,) = keep_first_frames(results.sources, 21, results.classes).records
    assert shortened.scores["mawe"].parts["paper"] == pytest.approx(20)


@pytest.fixture
def store(tmp_path):
    return save_run(tmp_path, [make_video_with_series()])


def test_load_has_the_appendix_with_its_series_and_curves(store):
    scores = load(store.path)
    assert scores.summarize().set_index("metric").loc["mawe_appendix", "mean"] == 19
    assert {*scores.over_time("mawe_appendix")["value"]} == {19}
    assert scores.series("mawe_appendix").equals(scores.series("mawe"))
    axes = scores.plot_over_time("mawe_appendix", create_figure(4, 3).add_subplot())
    assert axes.get_ylabel().startswith("MAWE (appendix) ↓")


def test_a_run_with_only_mawe_gets_the_appendix_only_on_request(tmp_path):
    store = save_run(tmp_path, make_videos()[::-1], num_metrics=1)
    assert {*load(store.path)["metric"]} == {"mawe"}
    report = build_full_report(gather([store]), ReportOptions(sort="mawe_appendix"))
    assert [row.scores["mawe_appendix"].mean for row in report.rows] == [20, 90]


@pytest.mark.parametrize("metrics", ["mawe,scuts,clip", "mawe_appendix,mawe,scuts,clip"])
def test_chosen_metrics_keep_both_formulas_in_table_1(store, metrics):
    report = build_full_report(gather([store]), ReportOptions(metrics=metrics))
    assert [column.name for column in report.columns] == metrics.split(",")
    assert [column.name for column in report.table_1.columns] == ["mawe_appendix", "mawe", "scuts", "clip"]


def test_the_appendix_covers_the_common_duration(tmp_path):
    longer = curve_runs.make_video("b", error=[19.0] * 239 + [900.0] * 2, num_frames=242)
    store = save_run(tmp_path, [make_video_with_series(), longer])
    report = build_full_report(gather([store]), ReportOptions())
    assert [row.scores["mawe_appendix"].mean for row in report.rows] == [19, 19]
    assert load(store.path).summarize().set_index("metric").loc["mawe_appendix", "mean"].tolist() == [19, 19]


def test_score_prints_both_formulas(store, capsys):
    print_score_summary(store.records(), store.info().metrics, store, TERMINAL, ())
    assert re.search(r"(?m)^A +19.00 +2.00 ", capsys.readouterr().out)


@pytest.mark.slow
def test_the_three_columns_of_the_paper_have_their_curves(store):
    report = build_full_report(gather([store]), ReportOptions(metrics="mawe_appendix,scuts,clip"))
    assert {*report.table_1.curves.points["metric"]} == {"mawe_appendix", "scuts", "clip"}


@pytest.mark.slow
def test_a_report_builds_table_1_once_and_every_curve_names_its_formula(store, monkeypatch):
    for name in ("build_table_1", "build_scorecard"):
        monkeypatch.setattr(content_module, name, Mock(wraps=getattr(content_module, name)))
    folder = write_report(store.path).parent
    assert (content_module.build_table_1.call_count, content_module.build_scorecard.call_count) == (1, 1)
    assert "MAWE (appendix)" in (folder / "curves.svg").read_text(encoding="utf-8")
    assert not [*folder.glob("*appendix*")]
    for name in ("curve-mawe", "window-mawe", "breaks"):
        assert "MAWE (script)" in (folder / f"{name}.svg").read_text(encoding="utf-8")
    axes = load(store.path).plot_over_time("mawe", create_figure(4, 3).add_subplot())
    assert axes.get_ylabel().startswith("MAWE (script)")


def test_a_terminal_names_the_formula_of_every_mawe(store, capsys):
    screen = replace(TERMINAL, width=200, details=True)
    print_score_summary(store.records(), store.info().metrics, store, screen, ())
    for text in (capsys.readouterr().out, format_summary(build_full_report(gather([store]), ReportOptions()), screen)):
        assert "MAWE (script) ↓" in text
        assert not re.search(r"(?m)MAWE ↓(?!.*\n.*appendix +script)", text)
        assert "MAWE uses the formula" not in text
