"""The scorecard follows the first failure of any kind, and names its cause."""

from dataclasses import replace
from unittest.mock import Mock

import numpy as np
import pytest

from bench import load
from bench.analysis.loader import LoadedResults
from bench.analysis.records.failure_column import add_time_to_failure, describe_unchecked_videos
from bench.analysis.records.sources import gather
from bench.analysis.temporal.survival_times import VideoStability
from bench.gate.gate import CompareOptions, compare_versions
from bench.gate.runs import combine_versions
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sentences.outcomes import describe_video
from bench.reporting import write_report
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.tables.scorecard_table import build_scorecard_table
from bench.store.bundles import open_records
from bench.store.records import StoredScore
from bench.store.store import Store
from generators.api import TextChange
from metrics.api import MetricInfo
from metrics.failures import error_rates
from metrics.failures.rules import ScoredVideo, find_failures
from metrics.failures.switches import Switches
from metrics.stability import accuracy
from metrics.stability.degradation import Degradation
from metrics.stability.severity import build_series
from metrics.stability.variants import DINOV2
from tests.support.reports import make_report, make_sources
from tests.support.sample_run import FPS, NUM_FRAMES, PROMPTS, write_video
from tests.support.sample_run import record as make_record
from tests.support.series.stillness import stillness
from tests.support.stable_runs import stability_report, stability_run, stability_scores


def find(num_frames=900, frozen=(), cuts=(), **facts):
    return find_failures(ScoredVideo(stillness(num_frames, frozen, cuts), num_frames, fps=10.0, **facts)).first_frames


CLEAN = stability_scores() | stillness()
FREEZES = stability_scores() | stillness(frozen=range(8, NUM_FRAMES))
BLURS = stability_scores(7.0) | stillness()
STAGNATES = stability_scores(stagnation=0.0) | stillness()


@pytest.mark.parametrize(
    ("frozen", "expected"),
    [
        (range(100, 150), {"freeze": 100}),
        (range(900), {"freeze": 0}),
        ([frame for frame in range(100, 900) if frame % 12], {"freeze": 100}),
        (range(100, 130), {}),
        ([frame for frame in range(900) if frame % 4], {}),
    ],
    ids=["lasting", "throughout", "keyframes", "brief", "duplicated frames"],
)
def test_only_a_lasting_freeze_is_a_failure(frozen, expected):
    assert find(frozen=frozen) == expected


@pytest.mark.parametrize(
    ("cuts", "expected"), [((50, 100, 150, 200), {"cuts": 150}), ((50, 100), {}), ((50, 400, 800), {})]
)
def test_only_recurring_cuts_are_a_failure(cuts, expected):
    assert find(cuts=cuts) == expected


@pytest.mark.parametrize(("correlation", "expected"), [(0.99, {}), (0.8, {"cuts": 750})])
def test_coarse_keyframes_are_not_recurring_cuts(correlation, expected):
    scores = stillness(900, cuts=(250, 500, 750))
    scores["stillness"].series["correlation"] = [correlation] * 899
    assert find_failures(ScoredVideo(scores, 900, fps=25.0)).first_frames == expected


@pytest.mark.parametrize(("scores", "num_searches"), [(CLEAN, 1), (stillness(), 0)], ids=["column", "no column"])
def test_a_video_is_searched_for_failures_at_most_once(scores, num_searches, monkeypatch):
    search = Mock(wraps=find_failures)
    monkeypatch.setattr("bench.analysis.records.failure_column.find_failures", search)
    metrics, records = add_time_to_failure((), [make_record("ours", PROMPTS[0], 0.0, scores=scores)])
    add_time_to_failure(metrics, records)
    assert search.call_count == len(metrics) == num_searches


def test_recurring_cuts_are_dated_alike_wherever_the_video_ends():
    assert [find(length, cuts=(50, 100, 150)).get("cuts") for length in (149, 160, 900)] == [None, 150, 150]


def test_requested_cuts_and_the_shared_first_chunk_do_not_count():
    cuts = (10, 100, 150)
    assert find(cuts=cuts, switches=Switches(cuts, cuts)) == {}
    assert find(cuts=cuts, shared_frames=16) == {}
    assert find(frozen=range(900), shared_frames=16) == {"freeze": 16}


@pytest.mark.parametrize(
    ("jumps", "switches", "requested", "is_explained"),
    [
        ((50, 100, 150), (50, 100, 150), (), True),
        ((50, 100, 150), (55, 95), (), True),
        ((50, 100, 150), (50, 100, 150), (50, 100, 150), False),
        ((50, 100, 150), (100,), (), False),
        ((50, 100, 150), (), (), False),
        ((50, 100), (50, 100), (), False),
    ],
    ids=["all", "most", "requested", "by chance", "one prompt", "no failure"],
)
def test_failure_by_jumps_at_prompt_changes_names_the_field_cut(jumps, switches, requested, is_explained):
    info, (record,) = stability_run({"a": [stability_scores(num_frames=200, fps=10.0) | stillness(200, cuts=jumps)]})
    changes = tuple(TextChange(frame, f"shot {frame}") for frame in switches)
    prompt = replace(record.prompt, changes=changes, cuts=requested)
    record = replace(record, prompt=prompt, num_frames=200, fps=10.0)
    warnings = build_scorecard_table(make_report(replace(info, prompts=(prompt,)), [record])).warnings
    sentence = "1 video of A fails by jumps at prompt changes. If these cuts are intended, set the field `cut`"
    assert any(warning.startswith(sentence) for warning in warnings) == is_explained


def test_the_order_and_the_summary_follow_the_first_failure_and_the_stable_time_does_not():
    info, records = stability_run({"a": [FREEZES] * 8, "b": [BLURS] * 8})
    report = arrange_for_display(make_report(info, [replace(record, video_sha256=record.key) for record in records]))
    times = [(row.method, row.scores["time_to_failure"].mean, row.scores["stable_time"].mean) for row in report.rows]
    assert times == [("b", 7.0, 7.0), ("a", 4.0, 12.0)]
    assert report.rows[1].lower_bounds == {"stable_time"}
    assert report.scorecard.verdict.startswith("B lasts significantly longest")
    assert [row.finding_text for row in report.scorecard.rows] == ["blur 8/8", "freezes at 4.0 s (8/8)"]


def test_the_sentence_on_one_model_counts_its_cause_and_leaves_the_time_to_the_table():
    info, records = stability_run({"a": [FREEZES] * 8})
    scorecard = make_report(info, [replace(record, video_sha256=record.key) for record in records]).scorecard
    assert scorecard.rows[0].finding_text == "freezes at 4.0 s (8/8)"
    assert "main finding: freeze 8/8 (8 prompts" in scorecard.verdict


def test_the_most_frequent_cause_is_the_main_finding():
    (row,) = stability_report({"a": [BLURS, FREEZES, FREEZES]}).scorecard.rows
    assert (row.failed_text, row.finding_text) == ("3/3", "freeze 2/3")


@pytest.mark.slow
def test_hiding_the_column_does_not_hide_a_failure():
    sources = make_sources(*stability_run({"a": [FREEZES] * 2, "b": [CLEAN] * 2}))
    report = build_full_report(LoadedResults(sources), ReportOptions(metrics="stable_time"))
    assert [column.name for column in report.columns] == ["stable_time"]
    assert [(row.failed_text, row.finding_text) for row in report.scorecard.rows] == [
        ("0/2", ""),
        ("2/2", "freeze 2/2"),
    ]


def read_times(videos):
    records = LoadedResults(make_sources(*stability_run(videos))).whole.records
    return [record.scores["time_to_failure"].value for record in records]


def test_a_found_failure_stays_and_a_model_with_fewer_checks_gets_no_time():
    report = stability_report({"new": [FREEZES] * 2, "old": [stability_scores(), stability_scores(7.0)]})
    assert {row.method: row.scores["time_to_failure"].mean for row in report.rows} == {"new": 4.0, "old": None}
    (note,) = describe_unchecked_videos(report.results.records)
    assert note.startswith("No time to failure for 2 videos of Old: not checked for freeze")
    assert "Other checks found a failure in 1." in note


def with_variant(scores, variant):
    """Return scores of a variant that also store the verdict of `pixels`, which has found nothing."""
    parts = {"variant": variant, "pixels_value": 0.0, "pixels_onset_frame": None}
    detected = {name: scores[name] for name in ("degradation", "stable_time")}
    return scores | {name: replace(score, parts={**score.parts, **parts}) for name, score in detected.items()}


def test_a_weaker_detector_removes_no_failure_and_gets_no_time():
    report = stability_report({"a": [CLEAN] * 2, "b": [CLEAN] * 2, "c": [with_variant(BLURS, DINOV2)] * 2})
    assert {row.method: row.scores["time_to_failure"].mean for row in report.rows} == {"a": None, "b": None, "c": 7.0}
    assert report.rankings["time_to_failure"].methods == ["c"]
    assert not report.rankings["degradation"].leaders
    (note,) = describe_unchecked_videos(report.results.records)
    assert f"`python -m bench fetch degradation --set metrics.degradation.model={DINOV2}`" in note


@pytest.mark.parametrize("order", [("weak", "strong"), ("strong", "weak")])
def test_merged_folders_keep_the_verdict_of_the_better_detector(tmp_path, order):
    for name, scores in (("weak", CLEAN), ("strong", with_variant(BLURS, DINOV2))):
        info, (record,) = stability_run({"a": [scores]})
        store = Store(tmp_path / name)
        store.open(info)
        store.save(write_video(store, record))
    assert load(*(tmp_path / name for name in order)).query("metric == 'time_to_failure'")["value"].tolist() == [7.0]


@pytest.mark.parametrize("sides", [("a", "b"), ("b", "a")])
@pytest.mark.parametrize("is_identical", [True, False])
def test_a_gate_compares_different_detectors_only_on_identical_files(sides, is_identical):
    info, records = stability_run({"a": [CLEAN] * 8, "b": [with_variant(BLURS, DINOV2)] * 8})
    records = [replace(video, video_sha256=video.prompt.id if is_identical else video.key) for video in records]
    versions = combine_versions(*((make_sources(info, records), side, side) for side in sides))
    comparison = compare_versions(versions, CompareOptions(fail_if_worse=True))
    assert comparison.passed == is_identical
    verdicts = {row.verdict for row in comparison.rows if row.metric != "stagnation"}
    assert verdicts == {"equal" if is_identical else "not compared"}
    assert comparison.overview.old_failed + comparison.overview.new_failed == (16 if is_identical else 8)


def test_a_single_video_with_fewer_checks_counts_only_if_it_fails():
    assert read_times({"a": [CLEAN, stability_scores(7.0), stability_scores()]}) == [12.0, 7.0, None]


def test_a_frozen_video_fails_without_stillness():
    _, (record,) = stability_run({"a": [stability_scores()]})
    _, (record,) = add_time_to_failure((), [replace(record, start="", frozen_spans=((6, NUM_FRAMES),))])
    score = record.scores["time_to_failure"]
    assert (score.value, score.parts["cause"]) == (3.0, "freeze")


@pytest.mark.parametrize(("seconds", "expected"), [(5, (4.0, "freeze")), (3, (3.0, ""))])
def test_the_first_seconds_keep_a_failure_that_only_later_frames_confirm(seconds, expected):
    (record,) = LoadedResults(make_sources(*stability_run({"a": [FREEZES]}))).shorten(None, seconds).whole.records
    score = record.scores["time_to_failure"]
    assert (score.value, score.parts["cause"]) == expected


def test_a_plugin_keeps_the_name():
    _, records = stability_run({"a": [CLEAN | {"time_to_failure": StoredScore(99.0)}]})
    plugin = MetricInfo("time_to_failure", "Mine", "", "lower", "1+abc")
    assert add_time_to_failure([plugin], records) == ((plugin,), tuple(records))


def test_a_model_that_stagnates_where_another_moves_is_not_the_winner():
    report = stability_report({"idle": [STAGNATES] * 10, "moving": [BLURS] * 10})
    assert report.scorecard.verdict.startswith("No clear winner: Idle lasts longest, but is stagnant")
    assert not report.rankings["time_to_failure"].leaders


@pytest.mark.slow
def test_only_a_model_that_holds_up_is_green_and_a_bundle_derives_the_column_again(tmp_path, blank_figures):
    info, records = stability_run({"good": [CLEAN] * 2, "idle": [STAGNATES] * 2, "stuck": [FREEZES] * 2})
    store = Store(tmp_path / "run")
    store.open(info)
    for record in records:
        store.save(write_video(store, record))
    bundle = tmp_path / "run.zip"
    page = write_report(store, options=ReportOptions(bundle=bundle)).read_text()
    assert [name for name in info.methods if f'class="lane holds" data-method="{name}"' in page] == ["good"]
    times = load(bundle).query("metric == 'time_to_failure'")
    assert times["value"].tolist() == [12.0] * 4 + [4.0] * 2
    assert not any("time_to_failure" in record.scores for record in gather([open_records(str(bundle))]).records)


@pytest.mark.parametrize(
    ("seconds", "expected"), [(12, "flagged 6 of 100"), (60, "flagged 30 of 100"), (600, "untested at 600 s")]
)
def test_the_accuracy_of_all_checks_is_quoted_for_the_length_of_the_videos(seconds, expected, monkeypatch):
    short, long = error_rates.LENGTH_BANDS
    bands = {short: accuracy.DetectorAccuracy(2, 10, 6, 100), long: accuracy.DetectorAccuracy(1, 10, 30, 100)}
    monkeypatch.setattr(error_rates, "ACCURACY_BY_LENGTH", {("pixels", Degradation.info.version): bands})
    frames = round(seconds * FPS)
    info, (record,) = stability_run({"a": [stability_scores(num_frames=frames)]})
    assert expected in " ".join(make_report(info, [replace(record, num_frames=frames)]).detector_notes)


@pytest.mark.parametrize(
    ("start", "stop", "expected"), [(2, 12, "is only temporary"), (17, 24, "rests on the last seconds")]
)
def test_a_degradation_that_does_not_last_is_qualified(start, stop, expected):
    severity = np.zeros(NUM_FRAMES)
    severity[start:stop] = 3.0
    scores = stability_scores(start / FPS)
    scores["degradation"] = replace(scores["degradation"], series=build_series([*range(NUM_FRAMES)], severity, FPS))
    assert expected in stability_report({"a": [scores]}).scorecard.verdict


def test_a_video_that_holds_up_names_the_degradation_from_which_it_recovers():
    video = VideoStability(60.0, None, ("blur",), 1.9, None, degradation_onset=21.0)
    assert describe_video(video).endswith("recovers from a mild degradation at 21.0 s).")
