"""Broken videos fail at 0 s, never improve their model, and fail the gate."""

import json
import re
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import bench
from bench import compare, load, report
from bench.analysis.broken import OUTDATED_VERDICTS, describe_broken_videos, describe_lost_videos, fail_if_broken
from bench.analysis.dataframes.score_rows import build_scores_table
from bench.config.prompt import Prompt
from bench.store.records import Failure, StoredScore
from bench.store.store import Store
from metrics import score_frames
from metrics.appearance.exposure import Exposure
from metrics.stability.degradation import Degradation
from metrics.stability.stable_time import StableTime
from tests.support.commands import call
from tests.support.reports import make_report, report_from_scores
from tests.support.stable_runs import stability_report, stability_scores
from tests.support.stores import WOBBLE, info, record
from tests.support.synthetic_scenes import FPS, make_pan
from tests.support.table_1 import make_scored_videos, save_run
from tests.support.tables import read_warnings

PROMPTS = [Prompt(f"p{number}", f"prompt {number}") for number in range(12)]


def write_run(folder, broken=(), unchecked=False, files="", value=0.0):
    """Write a run in which the videos with the indices `broken` are blank and have a perfect score."""
    store = Store(folder)
    store.open(info(folder.name, ("ours",), prompts=PROMPTS))
    for number, prompt in enumerate(PROMPTS):
        video = record("ours", prompt, value if number in broken else 10.0 + number)
        kind = None if unchecked else "blank" if number in broken else ""
        store.save(replace(video, broken=kind, video_sha256=f"{files or folder.name}{number}"))
    return folder


def with_scores(video, scores):
    stored = {
        name: StoredScore(None, version=cls.info.version).with_score(scores[name])
        for cls in (Degradation, StableTime, Exposure)
        if (name := cls.info.name) in scores
    }
    return replace(video, scores=stored)


@pytest.mark.parametrize("options", [{}, {"margin": "wobble=50%"}, {"allow_missing": True}])
def test_one_newly_broken_video_fails_every_kind_of_gate(tmp_path, options):
    comparison = compare(write_run(tmp_path / "old"), write_run(tmp_path / "new", broken=[3]), **options)
    assert list(comparison.failures) == ["broken_videos"]
    assert "p3 (blank)" in comparison.failures["broken_videos"][0]
    counts, wobble = comparison.rows
    assert (counts.old, counts.new, counts.verdict) == (0, 1, "worse")
    assert wobble.difference == pytest.approx((21 - 13) / 12)  # It counts as the worst intact video.


@pytest.mark.parametrize(
    ("old", "new", "verdict"), [([3], [3], "equal"), ([3, 4], [3], "better"), ([3, 4], [5], "worse")]
)
def test_only_videos_that_were_intact_before_fail_the_gate(tmp_path, old, new, verdict):
    comparison = compare(write_run(tmp_path / "old", old), write_run(tmp_path / "new", new))
    assert (comparison.rows[0].verdict, comparison.passed) == (verdict, verdict != "worse")


@pytest.mark.parametrize("partner", ["absent", "failed"])
def test_a_broken_video_without_a_partner_is_named_but_is_no_regression(tmp_path, partner):
    old = Store(tmp_path / "old")
    old.open(info("old", ("ours",), prompts=PROMPTS[:11] if partner == "absent" else PROMPTS))
    for number, prompt in enumerate(PROMPTS[:11]):
        old.save(record("ours", prompt, 10.0 + number, broken=""))
    old.save(record("ours", PROMPTS[11], 0.0, status="failed", scores={}))
    comparison = compare(old.path, write_run(tmp_path / "new", broken=[11]), allow_missing=True)
    assert comparison.passed
    assert [(row.metric, row.verdict) for row in comparison.rows] == [("wobble", "equal")]
    assert "not judged for lack of a partner: p11 (blank)" in repr(comparison)


@pytest.mark.parametrize(("files", "passes"), [("old", True), ("new", False)])
def test_an_unchecked_baseline_excuses_only_identical_files(tmp_path, files, passes):
    old = write_run(tmp_path / "old", broken=[3], unchecked=True)
    assert compare(old, write_run(tmp_path / "new", broken=[3], files=files)).passed == passes


@pytest.mark.slow
@pytest.mark.parametrize("num_broken", [9, 12])
@pytest.mark.parametrize("new_value", [40.0, 60.0])
def test_a_broken_video_is_neither_better_nor_worse_than_its_broken_partner(tmp_path, num_broken, new_value):
    old = write_run(tmp_path / "old", range(num_broken), value=50.0)
    comparison = compare(old, write_run(tmp_path / "new", range(num_broken), value=new_value))
    assert [row.verdict for row in comparison.rows] == ["equal", "equal"]
    assert ("every compared video of both old and new is broken" in repr(comparison)) == (num_broken == 12)


@pytest.mark.slow
@settings(max_examples=40)
@given(
    values=st.lists(st.floats(-100, 100), min_size=6, max_size=6),
    measured=st.none() | st.floats(-1000, 1000),
    better=st.sampled_from(["lower", "higher"]),
)
def test_a_broken_video_never_beats_an_intact_one(values, measured, better):
    intact = [record("ab"[number % 2], PROMPTS[number // 2], value) for number, value in enumerate(values)]
    broken = record("b", PROMPTS[3], measured, broken="noise")
    scores, _ = build_scores_table([*intact, broken], [replace(WOBBLE, better=better)], {}, lambda _: 0)
    *kept, counted = scores["value"]
    assert kept == values
    assert counted == (max if better == "lower" else min)(values + [measured] * (measured is not None))


@pytest.mark.slow
def test_a_broken_video_has_no_better_drift_than_an_intact_one():
    darkening = (make_pan(0, 12) * np.linspace(1, 0.5, 96)[:, None, None, None]).astype(np.uint8)
    videos = [
        with_scores(record("a", prompt, 0.0, 96, broken=kind), score_frames(frames, FPS, metrics=[Exposure()]))
        for prompt, frames, kind in ((PROMPTS[0], darkening, ""), (PROMPTS[1], 0 * darkening, "blank"))
    ]
    scores, _ = build_scores_table(videos, [Exposure.info], {"exposure": Exposure}, lambda _: 0)
    for reading in ("video", "std_2s"):
        intact, blank = scores["value"][scores["reading"] == reading]
        assert blank == intact > 0


def test_a_broken_video_has_collapsed_in_its_values_and_series():
    scores = score_frames(make_pan(0, 3), FPS, metrics=[Degradation(), StableTime()])
    failed = fail_if_broken(with_scores(record("a", PROMPTS[0], 0.0, broken="noise"), scores)).scores
    for metric, value in ((Degradation(), 3.0), (StableTime(), 0.0)):
        score = failed[metric.info.name]
        assert score.value == metric.window(score.series, 0, 24) == value != scores[metric.info.name].value
        assert score.parts["onset_frame"] == 0


@pytest.mark.slow
def test_scored_videos_are_checked_and_compared_by_their_model_names(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    for model in ("old", "new"):
        (tmp_path / model).mkdir()
        for number in range(2):
            np.save(f"{model}/{number}.npy", make_pan(number, 2) * np.uint8((model, number) != ("new", 1)))
    assert call("score", "old", "new", "--prompts", "a pan", "--profile", "gate", "--fps", "8", "--workers", "1") == 0
    table = load("results/scores").query("metric == 'stable_time'")
    assert sorted(zip(table["broken"], table["value"], strict=True)) == [("", 2.0)] * 3 + [("blank", 0.0)]
    assert re.findall(r"\.npy: (\w+), [\d.]+ s", capsys.readouterr().err).count("broken") == 1
    assert call("compare", "old", "new", "--margin", "scuts=1", "--json") == 1
    counts, *rows = json.loads(capsys.readouterr().out)["metrics"]
    assert "1.npy (blank)" in counts["failures"][0]
    assert [row["metric"] for row in rows if row["old_is_lower_bound"]] == ["stable_time", "time_to_failure"]
    assert call("compare", "old", "newer") == 4


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_a_blank_stretch_is_reported_and_an_old_false_alarm_is_corrected(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    frames = make_pan(0, 4)
    frames[16:24] = 0
    np.save("gap.npy", frames)
    command = ("score", "gap.npy", "--metrics", "flickering", "--fps", "8", "--executor", "serial", "--out", "out")
    assert call(*command) == 0
    assert "gap.npy is blank from 2.0 to 3.0 s" in capsys.readouterr().err
    assert "gap.npy is blank from 2.0 to 3.0 s" in " ".join(Path(report("out")).read_text("utf-8").split())

    store = Store(tmp_path / "out")
    (video,) = store.records_without_series()
    store.save(replace(video, broken="unrelated", blank_spans=(), check_version=1))
    assert OUTDATED_VERDICTS in describe_broken_videos([*store.records_without_series()])
    assert call(*command) == 0
    (checked,) = store.records_without_series()
    assert (checked.broken, checked.blank_spans) == ("", ((16, 24),))


@pytest.mark.parametrize(
    ("changes", "kind"),
    [
        ({"broken_continuation": "noise"}, "noise"),
        ({"blank_spans": ((8, 24),)}, "blank"),
        ({"blank_spans": ((16, 24),)}, ""),
    ],
)
def test_a_stored_video_is_broken_if_its_first_generated_frames_are(tmp_path, changes, kind):
    store = Store(tmp_path)
    store.open(info("run", ("ours",), prompts=PROMPTS[:1]))
    store.save(record("ours", PROMPTS[0], 0.0, broken="", start="chunk", seams=(8,), **changes))
    assert set(load(tmp_path)["broken"]) == {kind}


def lose_hard_video(lose, losers="b"):
    """Return the report of two equal models, some of which have lost the video with the worst score."""
    whole = report_from_scores({name: [1.0] * 7 + [9.0] for name in "ab"})
    videos = [lose(own) if own.method in losers and own.prompt.id == "p7" else own for own in whole.results.records]
    return make_report(whole.info, videos)


LOSSES = {
    "error": lambda video: replace(video, status="failed", num_frames=0, scores={}),
    "undefined": lambda video: replace(video, scores={"mawe": StoredScore(None, version="1")}),
    "truncated": lambda video: replace(video, num_frames=33, scores={"mawe": StoredScore(0.0, version="1")}),
}


@pytest.mark.parametrize("loss", LOSSES)
def test_a_lost_video_counts_as_the_worst_intact_one(loss):
    table = lose_hard_video(LOSSES[loss])
    assert table.rankings["mawe"].order == [("a", 2.0), ("b", 2.0)]
    assert (f"B lost p7 ({loss})" in " ".join(describe_lost_videos(table.results.records, ()))) == (loss != "undefined")
    replaced = "An undefined score counts as the worst intact video's: MAWE of B (1 video)."
    assert (replaced in read_warnings(table)) == (loss == "undefined")


@pytest.mark.parametrize("loss", ["error", "undefined"])
def test_a_prompt_that_every_model_lost_penalizes_nobody(loss):
    table = lose_hard_video(LOSSES[loss], "ab")
    assert table.rankings["mawe"].order == [("a", 1.0), ("b", 1.0)]
    assert not any("worst intact video" in warning for warning in read_warnings(table))


def test_a_video_that_the_machine_lost_is_missing():
    table = lose_hard_video(lambda video: replace(LOSSES["error"](video), failure=Failure("generating", "killed", "")))
    assert [(row.scores["mawe"].mean, row.ranked) for row in table.rows] == [(2.0, True), (1.0, False)]


def test_an_error_lasts_no_longer_than_the_worst_intact_video():
    whole = stability_report({name: [stability_scores(8.0)] * 3 + [stability_scores(2.0)] for name in "ab"})
    *others, last = whole.results.sources.records
    table = make_report(whole.info, [*others, LOSSES["error"](last)])
    assert [model.restricted_mean.seconds for model in table.stability] == [6.5, 6.5]
    assert [row.scores["time_to_failure"].mean for row in table.rows] == [6.5, 6.5]


@pytest.mark.parametrize("third", ["longer", "trial"])
def test_a_row_that_is_not_compared_does_not_set_the_penalty(third):
    data = report_from_scores({"a": [1.0] * 8, "b": [2.0] * 8, "c": [50.0] * 8})
    records = [replace(video, broken="blank") if video.key == "a-p0" else video for video in data.results.records]
    if third == "longer":
        records = [replace(video, num_frames=400) if video.method == "c" else video for video in records]
    else:
        records = records[:-6]
    assert make_report(data.info, records).rows[0].scores["mawe"].mean == 9 / 8


def test_shorter_models_do_not_hide_that_a_video_is_truncated():
    data = report_from_scores({name: [1.0] * 8 for name in "abcd"})
    frames = {"a": 40, "b": 40, "c": 10, "d": 20}
    records = [replace(own, num_frames=20 if own.key == "a-p0" else frames[own.method]) for own in data.results.records]
    assert [row.ranked for row in make_report(data.info, records).rows] == [True, True, False, False]


def test_the_counted_values_give_the_mean_also_for_one_model(tmp_path):
    videos = [*make_scored_videos("a", (1, 1, 0, 1), range(4)), *make_scored_videos("b", (1, 1, 3, 1), range(4))]
    videos[0] = replace(videos[0], status="failed", reason="error", num_frames=0, seams=())
    scores = bench.load(save_run(tmp_path, videos).path).query("metric == 'scuts'").select_models("a")
    assert scores[["lost", "counted"]].to_numpy().tolist() == [[True, 3], [False, 0], [False, 0], [False, 0]]
    assert scores["value"].tolist() == [0] * 4
    assert scores.summarize()["mean"].tolist() == [0.75]
