"""The gate compares every metric that either version has, and fails if it cannot."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from bench import compare
from bench.analysis.exclusions import Output
from bench.analysis.results import Results
from bench.config.prompt import Prompt
from bench.gate.metric_comparison import format_loss
from bench.gate.runs import explain_obstacle
from bench.store.records import StoredScore
from bench.store.store import Store
from metrics.api import MetricInfo
from tests.support.commands import call
from tests.support.reports import make_sources
from tests.support.sample_run import run_info
from tests.support.stores import info, record

ADDED = ("breaks", "degradation", "stagnation", "stable_time")
SIX = tuple(f"metric_{number}" for number in range(6))


def write_run(folder, names, prompts=8, shift=None, unscored=(), version="1"):
    """Write a run with random scores. `shift` maps metrics to a loss; `unscored` ones are listed but have no scores."""
    rng = np.random.default_rng(list(folder.name.encode()))
    texts = [Prompt(f"p{number}", f"prompt {number}") for number in range(prompts)]
    metrics = tuple(MetricInfo(name, name.title(), "px", "lower", version) for name in (*names, *unscored))
    store = Store(folder)
    store.open(replace(info(folder.name, ("ours",), prompts=texts), metrics=metrics))
    for prompt in texts:
        values = {name: rng.normal(10, 1) + (shift or {}).get(name, 0) for name in names}
        scores = {name: StoredScore(value, version=version) for name, value in values.items()}
        store.save(replace(record("ours", prompt, 0.0), scores=scores))
    return folder


def compared_names(comparison):
    return comparison.table["metric"].tolist()


@pytest.mark.slow
@pytest.mark.parametrize("prompts", [6, 8])
def test_few_prompts_leave_out_no_metric(tmp_path, prompts):
    old, new = (write_run(tmp_path / name, (*SIX, *ADDED), prompts) for name in ("old", "new"))
    comparison = compare(old, new)
    assert (comparison.passed, compared_names(comparison), comparison.notes) == (True, [*SIX, *ADDED], ())
    assert call("compare", str(old), str(new), "--fail-if-worse") == 0


def test_a_loss_on_an_established_metric_still_fails_with_eight_prompts(tmp_path):
    old = write_run(tmp_path / "old", (*SIX, *ADDED))
    new = write_run(tmp_path / "new", (*SIX, *ADDED), shift={"metric_2": 9})
    (failure,) = compare(old, new).failures["metric_2"]
    assert failure.startswith("worse by")


@pytest.mark.parametrize(("loss", "verdict"), [(0.05, "not worse"), (0.5, "worse")])
def test_only_a_visible_loss_of_degradation_fails_the_gate(tmp_path, loss, verdict):
    old = write_run(tmp_path / "old" / "run", ["degradation"])
    new = write_run(tmp_path / "new" / "run", ["degradation"], shift={"degradation": loss})
    assert compare(old, new).rows[0].verdict == verdict


def test_an_undecidable_gate_stays_undecidable_and_shows_every_metric(tmp_path):
    old, new = (write_run(tmp_path / name, (*SIX, *ADDED), prompts=4) for name in ("old", "new"))
    comparison = compare(old, new)
    assert not comparison.passed
    assert compared_names(comparison) == [*SIX, *ADDED]


@pytest.mark.slow
@pytest.mark.parametrize("unscored", [(), ADDED[1:]], ids=["old folder", "old row in an updated folder"])
def test_a_version_without_some_metrics_fails_the_gate_unless_they_are_excluded(tmp_path, unscored):
    old = write_run(tmp_path / "old" / "run", SIX, prompts=12, unscored=unscored)
    new = write_run(tmp_path / "new" / "run", (*SIX, *ADDED[1:]), prompts=12)
    for versions in ((old, new), (new, old)):
        failures = compare(*versions).failures
        assert failures == dict.fromkeys(ADDED[1:], (f"scores are missing: {old}: 12 × not scored",))
        assert compare(*versions, allow_missing=True).passed
        assert compare(*versions, SIX).passed


def freeze(folder, count, checked=True):
    """Give a run the result of the check for frozen videos, which finds the first `count` of them."""
    store = Store(folder)
    for video in store.records():
        spans = ((0, video.num_frames),) if int(video.prompt.id[1:]) < count else ()
        store.save(replace(video, frozen_spans=spans if checked else None, video_sha256=""))
    return folder


@pytest.mark.parametrize(
    ("old_frozen", "new_frozen", "code"), [(0, 8, 1), (None, 8, 1), (0, 4, 5), (0, 1, 0), (8, 8, 0), (None, 0, 0)]
)
def test_newly_frozen_videos_stop_the_gate_with_any_metrics(tmp_path, old_frozen, new_frozen, code):
    old = freeze(write_run(tmp_path / "old" / "run", ["metric_0"]), old_frozen or 0, checked=old_frozen is not None)
    new = freeze(write_run(tmp_path / "new" / "run", ["metric_0"]), new_frozen)
    assert call("compare", str(old), str(new), "--metrics", "metric_0", "--fail-if-worse") == code


@pytest.mark.parametrize(
    ("old_spans", "options", "code"),
    [((), [], 1), ((), ["--metrics", "metric_0"], 0), (((2, 4),), [], 0), (None, [], 0)],
    ids=["new", "narrowed", "in both", "unchecked baseline"],
)
def test_a_freeze_in_a_part_of_each_video_stops_the_gate_without_stillness(tmp_path, old_spans, options, code):
    for name, spans in (("old", old_spans), ("new", ((2, 4),))):
        store = Store(write_run(tmp_path / name / "run", ["metric_0"]))
        for video in store.records():
            store.save(replace(video, frozen_spans=spans, video_sha256=""))
    old, new = (str(tmp_path / name / "run") for name in ("old", "new"))
    assert call("compare", old, new, "--fail-if-worse", *options) == code


@pytest.mark.parametrize(("old_bars", "new_bars", "passed"), [(0, 8, False), (8, 0, False), (8, 8, True), (0, 2, True)])
def test_bars_in_only_one_version_fail_the_gate(tmp_path, old_bars, new_bars, passed):
    for name, count in (("old", old_bars), ("new", new_bars)):
        store = Store(write_run(tmp_path / name / "run", ["metric_0", "degradation"]))
        for video in [*store.records()][:count]:
            noted = replace(video.scores["degradation"], parts={"notes": "bars"})
            store.save(video.with_scores({"degradation": noted}))
    failures = compare(tmp_path / "old" / "run", tmp_path / "new" / "run").failures
    assert [*failures] == ([] if passed else ["metric_0"])


def test_a_version_that_mixes_two_checkpoints_fails_the_gate(tmp_path):
    old, new = (write_run(tmp_path / name / "run", ["metric_0"]) for name in ("old", "new"))
    store = Store(new)
    for number, video in enumerate(store.records()):
        store.save(replace(video, fingerprints={"last.ckpt": str(number % 2) * 64}))
    assert compare(old, new).failures["metric_0"][0].startswith("cannot be compared")


def test_a_metric_that_failed_fails_the_gate(tmp_path):
    old, new = (write_run(tmp_path / name, ("metric_0", "degradation")) for name in ("old", "new"))
    store = Store(new)
    first, *_ = store.records()
    store.save(replace(first, scores={**first.scores, "degradation": StoredScore(None, status="failed")}))
    assert "score error" in compare(old, new).failures["degradation"][0]


def test_the_comparison_has_an_object_per_metric_and_lists_of_failures(tmp_path):
    old = write_run(tmp_path / "old", SIX[:2], prompts=12)
    new = write_run(tmp_path / "new", SIX[:2], prompts=12, shift={"metric_0": 9})
    comparison = compare(old, new, margin={"metric_1": 5}, fail_if_worse=True)
    worse, within_margin = comparison.metrics
    assert (worse.metric.name, worse.verdict, worse.videos, worse.test.n) == ("metric_0", "worse", 12, 12)
    assert worse.loss == pytest.approx(worse.new - worse.old)
    assert worse.test.p_holm == comparison.table["p_holm"][0]
    assert (within_margin.margin.size, within_margin.margin.shown) == (5, True)
    failure = format_loss(worse.loss, worse.test.p_adjusted)
    assert comparison.table["failures"].tolist() == [[failure], []]
    assert comparison.failures == {"metric_0": (failure,)}


@pytest.mark.parametrize(("prompts", "interval"), [(2, ""), (4, "bootstrap"), (12, "sign-flip")])
def test_three_prompts_or_more_have_an_interval(tmp_path, capsys, prompts, interval):
    old, new = (write_run(tmp_path / name, SIX, prompts) for name in ("old", "new"))
    assert call("compare", str(old), str(new), "--json") == 0
    for row in json.loads(capsys.readouterr().out)["metrics"]:
        assert row["interval"] == interval
        assert row["low"] < row["difference"] < row["high"] if interval else row["low"] is None


def explain_pair(old, new, metric):
    sources = make_sources(run_info(("old", "new"), Path()), [old, replace(new, key="new")])
    return explain_obstacle(Results(sources, output=Output.GATE), metric)


@pytest.mark.parametrize(
    ("old_revision", "new_file", "comparable"), [(0, "a.mp4", True), (1, "a.mp4", False), (0, "a.npy", False)]
)
def test_lossless_h264_is_comparable_with_a_baseline_that_recorded_it_as_lossy(old_revision, new_file, comparable):
    video = replace(
        record("old", Prompt("p", "a kite"), 0.0), scores={"mawe": StoredScore(1.0, settings={"flow": "dis"})}
    )
    old = replace(video, source="/old/a.mp4", lossy=True, reader_revision=old_revision)
    new = replace(video, method="new", source=f"/new/{new_file}", lossy=False, reader_revision=1)
    assert ("compression" not in explain_pair(old, new, "mawe")) == comparable


def test_a_baseline_with_an_earlier_version_of_a_metric_fails_the_gate(tmp_path):
    old = write_run(tmp_path / "old", ("metric_0", "degradation"), prompts=12)
    new = write_run(tmp_path / "new", ("metric_0", "degradation"), prompts=12, shift={"degradation": 9})
    store = Store(new)
    for video in store.records():
        scores = {**video.scores, "degradation": replace(video.scores["degradation"], version="2")}
        store.save(replace(video, scores=scores))
    comparison = compare(old, new)
    assert [*comparison.failures] == ["degradation"]
    assert (comparison.rows[1].verdict, comparison.rows[1].difference) == ("not compared", None)
    assert compare(old, new, "metric_0").passed


@pytest.mark.parametrize(("frames", "may_be_mislabeled"), [(24, True), (36, False)])
def test_different_frame_rates_suggest_fps_only_for_equal_frame_counts(frames, may_be_mislabeled):
    old = replace(
        record("old", Prompt("p", "a kite"), 0.0), scores={"stillness": StoredScore(1, settings={"flow": ""})}
    )
    reason = explain_pair(old, replace(old, method="new", fps=12.0, num_frames=frames), "stillness")
    assert ("--fps" in reason, "--rate" in reason, "optical flow" in reason) == (may_be_mislabeled, True, False)


def write_run_without_weights(folder, **run_fields):
    store = Store(write_run(folder, ["metric_0"], unscored=["clip"]))
    store.open(replace(store.info(), **run_fields))
    for video in store.records():
        store.save(replace(video, scores={**video.scores, "clip": StoredScore(None, status="skipped")}))
    return folder


def test_a_default_metric_that_both_versions_skipped_is_only_a_note(tmp_path, capsys):
    old = str(write_run_without_weights(tmp_path / "old"))
    assert call("compare", old, old, "--fail-if-worse") == 0
    output = capsys.readouterr().out
    assert "left out: the weights were missing for both versions" in output
    assert "Prompt following was not checked" in output.partition("PASSES: ")[2]


@pytest.mark.slow
def test_a_skipped_metric_fails_if_it_was_requested_or_one_version_has_it(tmp_path):
    skipped = write_run_without_weights(tmp_path / "skipped")
    assert "clip" in compare(skipped, skipped, "metric_0,clip").failures
    assert "clip" in compare(skipped, skipped, margin="clip=1").failures
    scored = write_run(tmp_path / "scored", ["metric_0", "clip"])
    assert "clip" in compare(skipped, scored).failures
    assert "clip" in compare(scored, skipped).failures
    by_profile = write_run_without_weights(tmp_path / "by_profile", profile_named=True)
    for other in (by_profile, write_run(tmp_path / "unlisted", ["metric_0"])):
        assert compared_names(compare(skipped, other)) == compared_names(compare(other, skipped)) == ["metric_0"]
    assert "Prompt following" not in repr(compare(scored, scored))
