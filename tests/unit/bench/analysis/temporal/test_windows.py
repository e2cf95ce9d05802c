"""Test curves over time: their windows, seams, and the number of videos behind each point."""

import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from bench.analysis.temporal.windows import Layout, WindowReader, prefix_lengths, read_windows
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.report_content.sections.report import Report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.figures.model_curves import select_curves
from bench.reporting.figures.model_plot import ModelPlot
from bench.reporting.figures.plots import _label_models, _plot_means, draw_figures
from bench.reporting.folder import ReportFolder
from bench.store.records import Record, StoredScore
from bench.store.store import Store
from metrics.aggregation.drift import PREFIX_LENGTHS
from metrics.appearance.color_drift import ColorDrift
from metrics.appearance.exposure import Exposure
from metrics.curves import compute_curve
from metrics.features.frame_statistics import EXPOSURE_COLUMNS
from tests.support.curve_runs import build_report, make_video
from tests.support.reports import make_report
from tests.support.sample_run import NUM_FRAMES, PLUGIN, PROMPTS, read_csv, record, run_info


@pytest.mark.parametrize("metric", [Exposure(), ColorDrift()], ids=["exposure", "color_drift"])
def test_the_curve_of_a_change_since_the_start_ends_at_the_videos_score(metric) -> None:
    series = dict.fromkeys((*EXPOSURE_COLUMNS, "from_first"), np.linspace(0.1, 0.4, 80).tolist())
    reader = WindowReader(metric, [series], all_defined=True)
    ((_, _, curve),) = read_windows(reader, 1, Layout(80, 16.0, 0, ()), (), ["sliding"])
    assert curve[-1, 0] == pytest.approx(metric.window(series, 0, 80))
    assert compute_curve(metric, series, 80, 16.0)["value"].iloc[-1] == pytest.approx(curve[-1, 0])


def test_seam_profile_averages_each_seam_over_videos() -> None:
    def seamed(prompt: Prompt, contrasts: list[float | None]) -> Record:
        series = {"seam": [8.0, 16.0], "contrast": contrasts}
        return record("a", prompt, 1.0, scores={"seams": StoredScore(2.0, {}, series)})

    records = [seamed(PROMPTS[0], [2.0, 5.0]), seamed(PROMPTS[1], [4.0, None])]
    summary = make_report(run_info(("a",), Path("none")), records).summary
    profile = summary[summary["reading"] == "seam"]
    assert profile[["start", "mean", "n", "undefined"]].to_numpy().tolist() == [[8, 3.0, 2, 0], [16, 5.0, 1, 1]]


@pytest.mark.slow
def test_a_drift_report_keeps_the_curves_of_its_metrics(store: Store, tmp_path: Path) -> None:
    text = write_report(store, folder=tmp_path, options=ReportOptions(drift="start_end_15")).read_text()
    assert "Wobble drift" in text
    assert "# Drift" in (tmp_path / "drift.md").read_text()
    assert (tmp_path / "figures" / "curve-wobble.pdf").is_file()
    with pytest.raises(ConfigError, match="Use only one of them"):
        write_report(store, folder=tmp_path, options=ReportOptions(drift="start_end_15", scale="vbench"))


@pytest.mark.slow
def test_curves_match_the_window_scores_of_the_metrics(report: Path) -> None:
    lines = read_csv(report / "curves.csv")
    beta = {int(line["frames"]): line for line in lines if (line["metric"], line["method"]) == ("wobble", "beta")}
    assert tuple(beta) == prefix_lengths(NUM_FRAMES, NUM_FRAMES) == (3, 6, 9, 12, 14, 16, 18, 20, 22, 24)
    for n, line in beta.items():
        assert float(line["mean"]) == pytest.approx(8.0 * np.mean([1 + t / NUM_FRAMES for t in range(n)]))
    alpha = [line for line in lines if (line["metric"], line["method"]) == ("wobble", "alpha")]
    assert {(line["n"], line["undefined"]) for line in alpha} == {("3", "0")}
    # Alpha's undefined score counts as the worst one in each window, which is Beta's.
    levels = [4.0 if prompt.id == "crane" else 1.0 + index for index, prompt in enumerate(PROMPTS)]
    expected = [float(line["mean"]) / 4.0 * np.mean(levels) for line in beta.values()]
    assert [float(line["mean"]) for line in alpha] == pytest.approx(expected)


@pytest.mark.slow
def test_the_worst_window_of_a_model_names_its_video(report: Path) -> None:
    worst = {(line["metric"], line["method"]): line for line in read_csv(report / "worst.csv")}
    last = worst["wobble", "beta"]  # it rises to the end
    assert (int(last["start"]), int(last["stop"])) == (NUM_FRAMES - 16, NUM_FRAMES)
    assert float(last["value"]) == pytest.approx(8.0 * np.mean([1 + t / NUM_FRAMES for t in range(8, 24)]), rel=0.01)
    assert last["prompt_text"] in [prompt.text for prompt in PROMPTS]


@pytest.mark.slow
def test_means_over_time_report_how_many_videos_they_include(store: Store, tmp_path: Path) -> None:
    copy = Store(tmp_path / "copy")
    shutil.copytree(store.path, copy.path, ignore=shutil.ignore_patterns("report"))
    video = next(video for video in copy.records() if video.key == "alpha-crane")
    copy.video_path(video).with_suffix(".json").unlink()
    copy.save(replace(video, scores={"match": video.scores["match"]}))  # An unscored video is missing, not lost.
    text = (write_report(copy).parent / "figures" / "breaks.svg").read_text()
    assert "<!-- Alpha (2 of 3) -->" in text
    assert "<!-- Beta -->" in text


def test_a_legend_has_no_count_if_the_means_include_a_video_with_an_error() -> None:
    videos = [make_video(method, prompt=prompt) for method in "ab" for prompt in PROMPTS]
    data = build_report(replace(videos[0], status="failed", scores={}), *videos[1:])
    curves = select_curves(data, "prefix")["clip"]
    assert {*curves["a"]["n"]} == {3}
    assert _label_models(data, curves) == {"a": "A", "b": "B"}


def test_windows_match_the_paper_and_extend_to_the_end_of_longer_videos() -> None:
    assert prefix_lengths(240, 240) == (30, 60, 90, *PREFIX_LENGTHS)
    assert prefix_lengths(240, 1200) == (30, 60, 90, *PREFIX_LENGTHS, 400, 560, 720, 880, 1040, 1200)
    assert prefix_lengths(241, 241)[3:] == (*PREFIX_LENGTHS, 241)
    assert prefix_lengths(150, 150)[-2:] == (120, 140)
    assert prefix_lengths(2, 2) == (2,)


def test_curves_begin_with_the_first_eighth_of_the_shortest_video() -> None:
    assert prefix_lengths(58, 58)[:4] == (7, 14, 22, 29)
    assert prefix_lengths(43, 240)[:9] == (5, 11, 16, 22, 27, 32, 38, 43, 120)


@pytest.mark.slow
def test_an_unreadable_series_affects_only_that_metrics_curves(store: Store, tmp_path: Path) -> None:
    plugin = tmp_path / "plugin.py"
    plugin.write_text(PLUGIN.replace('series["values"]', 'series["renamed" if self.scale == 2.0 else "values"]'))
    copy = Store(tmp_path / "copy")
    shutil.copytree(store.path, copy.path, ignore=shutil.ignore_patterns("report"))
    copy.open(replace(store.info(), plugins=(str(plugin),)))
    text = write_report(copy, options=ReportOptions(plugins=[str(plugin)])).read_text()
    assert "No scores over time for Wobble: metric wobble on its own series raised KeyError" in text
    assert (copy.path / "report" / "figures" / "curve-match.pdf").is_file()
    assert not (copy.path / "report" / "figures" / "curve-wobble.pdf").exists()


def test_points_over_fewer_videos_are_hollow_and_the_legend_counts_them(data: Report) -> None:
    points = pd.DataFrame({"stop": [10, 20, 30], "mean": [1.0, 2.0, np.nan], "n": [3, 2, 0]})
    plot = ModelPlot(data, _label_models(data, {"beta": points}), "", "", "")
    _plot_means(plot, data, {"beta": points}, "stop")
    _, hollow = plot.axes.get_lines()
    assert (list(hollow.get_xdata()), list(hollow.get_ydata())) == ([20], [2.0])
    assert hollow.get_markerfacecolor() == "white"
    assert [text.get_text() for text in plot.figure.legends[0].get_texts()] == ["Beta (2 of 3)"]


@pytest.mark.slow
def test_a_metric_without_a_curve_does_not_hide_other_curves(data: Report, tmp_path: Path) -> None:
    columns = tuple(replace(data.columns[0], name=name) for name in ("match_long", "match"))
    place = {"method": "alpha", "reading": "prefix", "start": 0, "low": np.nan, "high": np.nan}
    lines = [
        {**place, "metric": metric, "window": window, "stop": 10 + 10 * window, "mean": mean, "n": 1}
        for metric, mean in (("match_long", 1.0), ("match", np.nan))
        for window in (0, 1)
    ]
    found = replace(data, columns=columns)
    vars(found)["summary"] = pd.DataFrame(lines)
    draw_figures(found, ReportFolder(tmp_path))
    assert (tmp_path / "figures" / "curve-match_long.pdf").is_file()
    assert not (tmp_path / "figures" / "curve-match.pdf").exists()
