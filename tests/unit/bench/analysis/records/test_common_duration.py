"""Videos of nearly equal lengths are compared on their common duration, and others never yield a false winner."""

import random
import shutil
from dataclasses import dataclass, replace

import pandas as pd
import pytest

import bench
from bench.analysis.loader import LoadedResults
from bench.analysis.records.common_duration import keep_common_duration
from bench.report_content.sections.build import build_full_report, build_run_report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.terminal.report_summary import format_summary
from bench.reporting.write import build_text_files
from bench.store.external_videos import ASSUMED_RATE_FLAG
from bench.store.records import StoredScore
from metrics.api import MetricInfo, metric
from tests.support.reports import make_sources
from tests.support.stable_runs import stability_run, stability_scores
from tests.support.stores import write_flat_video
from tests.support.tables import format_paper_table, read_scorecard_notes, read_warnings

QUALITY = MetricInfo("quality", "Quality", "", "higher", "1")
"""A metric without series, like an imported one."""


def make_run(*models):
    """Return the sources of models with seven videos, each given as (frames, frame rate, second of the onset)."""
    shapes = {f"model{index}": model for index, model in enumerate(models)}
    videos = {}
    for method, (frames, fps, onset) in shapes.items():
        scores = stability_scores(onset, num_frames=frames, fps=fps)
        videos[method] = [scores | {"quality": StoredScore(onset or 99.0, version="1")}] * 7
    info, records = stability_run(videos)
    records = [
        replace(r, num_frames=shapes[r.method][0], fps=shapes[r.method][1], source="a.mp4", frozen_spans=())
        for r in records
    ]
    return make_sources(replace(info, metrics=(*info.metrics, QUALITY)), records)


@pytest.mark.parametrize("seed", range(4))
def test_all_models_are_ranked_on_all_columns_if_their_durations_are_close(seed):
    rng = random.Random(seed)
    rates = rng.choices([8.0, 16.0, 24.0, 29.97, 30.0], k=3)
    report = build_run_report(
        LoadedResults(make_run(*[(round(fps * rng.uniform(18.2, 20)), fps, 5.0) for fps in rates]))
    )
    assert read_warnings(report) == ["Quality covers the whole videos.", report.duration_note]
    for row in report.rows:
        assert row.ranked
        for column in report.columns:
            assert row.is_compared_on(column.name)
            assert row.scores[column.name].n == 7


@pytest.mark.slow
@pytest.mark.parametrize("metrics", [("quality",), ("stable_time", "degradation", "stagnation")])
@pytest.mark.parametrize("seed", range(4))
def test_no_model_is_called_best_beside_a_model_that_is_left_out(seed, metrics):
    rng = random.Random(seed)
    onsets = rng.sample(range(1, 10), k=rng.randint(3, 7))
    *ranked, left_out = onsets if seed % 2 else sorted(onsets)
    sources = make_run(*[(40, 2.0, onset) for onset in ranked], (rng.choice([28, 60]), 2.0, left_out))
    info = replace(sources.info, metrics=tuple(column for column in sources.info.metrics if column.name in metrics))
    prompts = sources.info.prompts[: rng.choice([3, 7])]
    records = [record for record in sources.records if record.prompt in prompts]
    report = build_run_report(LoadedResults(make_sources(info, records)))

    assert not report.rows[-1].ranked
    verdict = report.scorecard.verdict
    is_claimed = "significantly" in verdict
    assert not is_claimed or "among the ranked models" in verdict or f"{report.rows[-1].title} is not ranked" in verdict
    assert verdict.startswith(report.rows[ranked.index(max(ranked))].title) == is_claimed


def test_a_failure_after_the_common_duration_counts_at_its_end():
    report = build_full_report(LoadedResults(make_run((120, 2.0, None), (132, 2.0, 61.0))), ReportOptions())
    assert report.duration_note.endswith("on the first 60 s.")
    assert "Quality covers the whole videos." in read_warnings(report)
    assert [row.scores["stable_time"].mean for row in report.rows] == [60, 60]
    assert [row.scores["time_to_failure"].mean for row in report.rows] == [60, 60]
    assert {model.row.method: model.main_kind for model in report.stability} == {"model0": "", "model1": "blur"}
    assert not any(row.flags for row in report.rows)
    assert report.results.breaks.empty
    assert {*report.with_whole_videos.results.breaks["seconds"]} == {61.0}


@pytest.mark.parametrize("metrics", ["time_to_failure", "time_to_failure,quality"])
def test_a_note_names_a_metric_only_beside_its_column(metrics):
    sources = make_run((120, 2.0, None), (132, 2.0, 61.0))
    last = sources.records[-1]
    last = replace(last, scores=last.scores | {"quality": StoredScore(1.0, version="2")})
    report = build_full_report(
        LoadedResults(replace(sources, records=(*sources.records[:-1], last))), ReportOptions(metrics=metrics)
    )
    assert "Quality" not in " ".join(read_scorecard_notes(report))
    assert "Quality" not in build_text_files(report)["stability.tex"]
    for text in (format_paper_table(report), format_summary(report)):
        assert ("Quality covers the whole videos" in text) == ("quality" in metrics)
        assert ("cannot be compared on Quality" in text) == ("quality" in metrics)


def test_videos_without_a_frame_rate_are_cut_by_frames():
    sources = make_run((100, 10.0, None), (96, 10.0, None))
    records = tuple(replace(record, flags=(ASSUMED_RATE_FLAG,)) for record in sources.records)
    assert "the first 96 frames." in LoadedResults(replace(sources, records=records)).common.note


def test_a_plugin_that_fails_on_its_series_does_not_stop_the_report(capsys):
    @metric(name="stagnation", title="Mine", unit="", better="lower", version=stability_scores()["stagnation"].version)
    @dataclass
    class Failing:
        def window(self, series, start, stop):
            raise RuntimeError("no window")

    common = keep_common_duration(make_run((100, 10.0, None), (96, 10.0, None)), lambda: {"stagnation": Failing})
    assert {record.scores["stagnation"].value for record in common.sources.records} == {0.0}
    assert capsys.readouterr().err.count("no window") == 1


def test_seconds_are_advised_instead_of_scoring_again():
    (caveat,) = read_warnings(build_run_report(LoadedResults(make_run((160, 16.0, None), (480, 24.0, None)))))
    assert caveat.endswith("; pass --seconds 10 to `report` to compare equal durations.")


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_a_bundle_keeps_the_whole_videos_and_gives_the_same_report(tmp_path):
    for model, frames in (("a", 24), ("b", 26)):
        (tmp_path / "videos" / model).mkdir(parents=True)
        write_flat_video(tmp_path / "videos" / model / "0.mkv", 100, frames)
    folders = sorted((tmp_path / "videos").iterdir())
    bench.score(folders, "a gray wall", metrics="flickering,repetition", out=tmp_path / "out")
    first = bench.report(tmp_path / "out", bundle=tmp_path / "run.zip").parent
    shutil.rmtree(tmp_path / "videos")
    second = bench.report(tmp_path / "run.zip", out=tmp_path / "again").parent

    assert (first / "table1.csv").read_text() == (second / "table1.csv").read_text()
    for folder in (first, second):
        assert "all models are compared on the first" in (folder / "index.html").read_text()
        assert {*pd.read_parquet(folder / "scores.parquet")["num_frames"]} == {24, 26}
        assert pd.read_csv(folder / "segments.csv")["stop"].max() == 26
        assert len([*folder.glob("videos/*.mp4")]) == 2


def read_lengths(sources):
    records = LoadedResults(sources).common.sources.records
    return {
        method: sorted({video.num_frames for video in records if video.method == method})
        for method in sources.info.methods
    }


@pytest.mark.parametrize("third", [20, 400])
def test_a_model_of_another_length_does_not_prevent_the_cut(third):
    sources = make_run((third, 2.0, None), (61, 2.0, None), (60, 2.0, None))
    assert read_lengths(sources) == {"model0": [third], "model1": [60], "model2": [60]}


def test_a_model_with_another_first_chunk_shortens_no_other():
    sources = make_run((60, 2.0, None), (60, 2.0, None), (58, 2.0, None))
    records = [replace(video, start="other" if video.method == "model2" else "usual") for video in sources.records]
    assert read_lengths(make_sources(sources.info, records)) == {"model0": [60], "model1": [60], "model2": [58]}


def test_each_prompt_of_a_list_with_two_durations_is_cut_separately():
    short, long = make_run((61, 2.0, None), (60, 2.0, None)), make_run((120, 2.0, None), (122, 2.0, None))
    records = [pair[pair[0].prompt.id < "p3"] for pair in zip(short.records, long.records, strict=True)]
    sources = make_sources(short.info, records)
    assert read_lengths(sources) == {"model0": [60, 120], "model1": [60, 120]}
    assert all(row.ranked for row in build_run_report(LoadedResults(sources)).rows)


def test_a_failure_just_before_the_cut_counts_in_every_column_and_as_a_break():
    report = build_run_report(LoadedResults(make_run((120, 2.0, None), (132, 2.0, 59.5))))
    assert [report.rows[1].scores[name].mean for name in ("time_to_failure", "stable_time")] == [59.5, 59.5]
    assert {*report.results.breaks["seconds"]} == {59.5}
