"""`report --frames N` gives the results that scoring only the first N frames gives."""

from dataclasses import replace

import numpy as np
import pytest

from bench.analysis.loader import LoadedResults
from bench.config.catalog import find_plugins
from bench.errors import ConfigError
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions, select_frames
from bench.store.external_videos import ASSUMED_RATE_FLAG
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.support.reports import make_sources
from tests.support.stable_runs import stability_run, stability_scores
from tests.support.tables import read_notes, read_warnings

FPS, LENGTH, KEPT = 8.0, 96, 64
EXACT = ("scuts", "stillness", "exposure", "flickering", "mawe", "stable_time")


def report_on(info, records, frames=None, seconds=None):
    options = ReportOptions(frames=frames, seconds=seconds)
    return build_full_report(select_frames(LoadedResults(make_sources(info, records)), options), options)


def make_video(cut):
    """Return a pan that cuts to another scene at frame `cut`, and is frozen from frame 70 on."""
    rng = np.random.default_rng(0)
    scenes = rng.integers(30, 220, (2, 8, 40, 3), np.uint8).repeat(8, axis=1).repeat(8, axis=2)
    return np.stack([scenes[int(t >= cut), :, min(t, 70) : min(t, 70) + 64] for t in range(LENGTH)])


def score_frames(frames, names):
    scores = {}
    for name in names:
        cls = find_plugins().metrics[name].cls
        settings = {"flow": "dis", "size": 64} if name == "mawe" else {}
        accumulator = cls(**settings).begin("", FPS)
        accumulator.update(frames)
        scores[name] = StoredScore(None, version=cls.info.version, settings=settings).with_score(accumulator.compute())
    return scores


@pytest.mark.slow
@pytest.mark.parametrize("cut", [30, 66])
def test_scores_flags_and_breaks_equal_those_of_a_video_that_was_cut_before_scoring(cut):
    video = make_video(cut)
    names = (*EXACT, "repetition")
    info, records = stability_run({"long": [score_frames(video, names)], "short": [score_frames(video[:KEPT], names)]})
    info = replace(info, metrics=tuple(find_plugins().metrics[name].info for name in names))
    records = [replace(r, fps=FPS, seams=(), num_frames=n) for r, n in zip(records, (LENGTH, KEPT), strict=True)]
    report = report_on(info, records, KEPT)
    long, short = report.results.records
    for name in EXACT:
        assert long.scores[name].value == pytest.approx(short.scores[name].value), name
    for name, part in (("stillness", "flag"), ("stable_time", "onset_frame")):
        assert long.scores[name].parts[part] == short.scores[name].parts[part]
    breaks = report.results.breaks
    assert [*breaks[breaks["method"] == "long"]["frame"]] == [*breaks[breaks["method"] == "short"]["frame"]]
    assert ("cut" in {*breaks["kind"]}) == (cut < KEPT)
    assert long.scores["repetition"].value is None
    assert "For Repetition, score the videos again with `--frames 64`." in read_notes(report)


def mixed_lengths():
    late, early = (stability_scores(onset, num_frames=80) for onset in (30.0, 4.0))
    info, records = stability_run({"late": [late] * 7, "early": [early] * 7, "short": [stability_scores()] * 7})
    records = [replace(record, video_sha256=f"{number:064x}", frozen_spans=()) for number, record in enumerate(records)]
    return info, [record if record.method == "short" else replace(record, num_frames=80) for record in records]


@pytest.mark.slow
def test_models_of_different_lengths_become_comparable_and_later_failures_do_not_count():
    info, records = mixed_lengths()
    assert "--frames 24" in read_warnings(report_on(info, records, None))[0]
    report = report_on(info, records, 24)
    assert read_warnings(report) == ["Longer videos of Late and Early were shortened to their first 24 frames."]
    assert report.scorecard.verdict == "Late and Short tie for the lead (7 prompts, 12 s)."
    assert report.results.scores["stop"].max() == 24


@pytest.mark.parametrize("frames", [76, 40])
def test_a_degradation_keeps_the_kinds_of_its_whole_video(frames):
    models = {model.row.method: model for model in report_on(*mixed_lengths(), frames).stability}
    assert models["early"].main_kind == "blur"


def test_a_metric_without_a_class_keeps_no_score_of_the_whole_video():
    info, records = mixed_lengths()
    info = replace(info, metrics=(*info.metrics, MetricInfo("imported", "Imported", "", "higher", "1")))
    records = [replace(r, scores={**r.scores, "imported": StoredScore(1.0, version="1")}) for r in records]
    means = {row.method: row.scores["imported"].mean for row in report_on(info, records, 24).rows}
    assert means == {"late": None, "early": None, "short": 1.0}


def test_a_video_that_only_moves_later_is_not_dynamic():
    series = {"frame": [*range(79)], "top5": [0.0] * 40 + [9.0] * 39, "step": [1.0], "threshold": [1.0]}
    dynamic = find_plugins().metrics["dynamic_degree"].info
    info, records = stability_run({"a": [{dynamic.name: StoredScore(4.4, {"dynamic": True}, series, dynamic.version)}]})
    sources = make_sources(replace(info, metrics=(dynamic,)), [replace(records[0], num_frames=80)])
    for frames, is_dynamic in ((40, False), (70, True)):
        (record,) = select_frames(LoadedResults(sources), ReportOptions(frames=frames)).stored.records
        assert record.scores[dynamic.name].parts["dynamic"] is is_dynamic
        assert (record.scores["dynamic_degree_long"].value > 0) is is_dynamic


def test_a_limit_beyond_every_video_changes_nothing():
    sources = make_sources(*mixed_lengths())
    assert select_frames(LoadedResults(sources), ReportOptions(frames=80)).stored is sources


@pytest.mark.parametrize("options", [ReportOptions(frames=1), ReportOptions(frames=24, bundle="a.zip")])
def test_invalid_options_are_rejected(options):
    with pytest.raises(ConfigError, match="--frames"):
        select_frames(LoadedResults(make_sources(*mixed_lengths())), options)


def equal_videos_at(*shapes):
    """Return a run with a model for each (frames, frame rate), all of whose videos degrade after 9 s."""
    videos = {
        f"model{index}": [stability_scores(9.0 if frames / fps > 9 else None, num_frames=frames, fps=fps)] * 8
        for index, (frames, fps) in enumerate(shapes)
    }
    info, records = stability_run(videos)
    by_method = dict(zip(videos, shapes, strict=True))
    return info, [
        replace(r, num_frames=by_method[r.method][0], fps=by_method[r.method][1], frozen_spans=()) for r in records
    ]


@pytest.mark.slow
@pytest.mark.parametrize("length", [{"frames": 192}, {"seconds": 8}])
def test_videos_of_different_frame_rates_keep_the_same_duration(length):
    report = report_on(*equal_videos_at((192, 16.0), (288, 24.0)), **length)
    assert {record.num_frames for record in report.results.records} == {128, 192}
    assert report.scorecard.verdict.startswith("No failure found")
    assert read_warnings(report) == ["All videos were shortened to their first 8 s."]


def test_equal_frames_of_different_durations_are_not_compared_on_metrics_that_depend_on_time():
    report = report_on(*equal_videos_at((192, 16.0), (192, 24.0)))
    assert {*report.comparisons["metric"]} == {"stable_time", "time_to_failure"}
    assert not report.comparisons["difference"].any()
    assert read_warnings(report)[0].endswith("pass --seconds 8 to `report` to compare equal durations.")


def test_the_suggested_seconds_make_different_lengths_and_rates_comparable():
    run = equal_videos_at((81, 16.0), (241, 24.0))
    assert "pass --seconds 5.06 to `report`" in read_warnings(report_on(*run))[0]
    assert all(row.ranked and row.is_compared_on("degradation") for row in report_on(*run, seconds=5.06).rows)


def test_nearly_equal_frame_rates_keep_equally_many_frames():
    report = report_on(*equal_videos_at((2000, 29.97), (2000, 30.0)), seconds=60)
    assert {record.num_frames for record in report.results.records} == {1798}


@pytest.mark.parametrize("length", [{"seconds": 0.1}, {"seconds": float("nan")}, {"seconds": 4, "frames": 8}])
def test_invalid_durations_are_rejected(length):
    with pytest.raises(ConfigError, match="--seconds"):
        report_on(*mixed_lengths(), **length)


def test_seconds_need_a_frame_rate():
    info, records = mixed_lengths()
    records[0] = replace(records[0], flags=(ASSUMED_RATE_FLAG,))
    with pytest.raises(ConfigError, match="videos of Late state no frame rate"):
        report_on(info, records, seconds=4)


@pytest.mark.parametrize(("moving_still_share", "mark"), [(0.0, "best"), (1.0, "")])
def test_the_check_of_the_whole_videos_counts_for_the_mark_in_mawe(moving_still_share, mark):
    video = score_frames(make_video(LENGTH)[:48], ("stillness",))["stillness"]
    stillness = replace(video, parts={**video.parts, "flag": "", "moving_still_share": moving_still_share})
    version = find_plugins().metrics["mawe"].info.version
    scores = {}
    for model, error in (("good", 1.0), ("poor", 2.0)):
        series = {"warp_error": [error] * 47, "motion": [1.0] * 47, "motion_squared": [1.0] * 47, "known": [9] * 47}
        scores[model] = [{"mawe": StoredScore(error, series=series, version=version), "stillness": stillness}]
    info, records = stability_run(scores)
    info = replace(info, metrics=(find_plugins().metrics["mawe"].info,))
    records = [replace(own, fps=FPS, seams=(), num_frames=48, source="a.mp4") for own in records]
    assert report_on(info, records, seconds=4).rankings["mawe"].get_mark("good") == mark
