"""Regression gates and programs that call `compare` keep working when a release adds metrics."""

import json
from dataclasses import replace

import numpy as np
import pytest

from bench import compare
from bench.analysis.regression.metric_comparison import format_loss
from bench.analysis.regression.runs import why_incomparable
from bench.config.prompt import Prompt
from bench.store.records import StoredScore
from bench.store.store import Store
from metrics.api import MetricInfo
from tests.support.commands import call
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


def test_a_plugin_metric_with_the_name_of_an_added_one_is_never_left_out(tmp_path):
    old = write_run(tmp_path / "old", (*SIX, "degradation"), version="1+0a1b2c3d")
    new = write_run(tmp_path / "new", SIX, version="1+0a1b2c3d")
    assert "not scored" in compare(old, new).failures["degradation"][0]


@pytest.mark.slow
@pytest.mark.parametrize("unscored", [(), ADDED[1:]], ids=["old folder", "old row in an updated folder"])
def test_a_version_without_the_added_metrics_does_not_fail_the_gate(tmp_path, unscored):
    old = write_run(tmp_path / "old", SIX, prompts=12, unscored=unscored)
    new = write_run(tmp_path / "new", (*SIX, *ADDED[1:]), prompts=12)
    for comparison in (compare(old, new), compare(new, old)):
        assert comparison.passed
        assert compared_names(comparison) == list(SIX)
        assert f"Degradation, Stagnation and Stable_Time are left out: not all videos of {old}" in comparison.notes[0]
    assert "not scored" in compare(old, new, "degradation").failures["degradation"][0]


def test_an_added_metric_that_failed_fails_the_gate(tmp_path):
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


@pytest.mark.parametrize(
    ("old_revision", "new_file", "comparable"), [(0, "a.mp4", True), (1, "a.mp4", False), (0, "a.npy", False)]
)
def test_lossless_h264_is_comparable_with_a_baseline_that_recorded_it_as_lossy(old_revision, new_file, comparable):
    video = replace(
        record("old", Prompt("p", "a kite"), 0.0), scores={"mawe": StoredScore(1.0, settings={"flow": "dis"})}
    )
    old = replace(video, source="/old/a.mp4", lossy=True, reader_revision=old_revision)
    new = replace(video, method="new", source=f"/new/{new_file}", lossy=False, reader_revision=1)
    assert ("different compression" not in why_incomparable([old, new], "mawe")) == comparable


def test_a_baseline_with_an_earlier_version_of_an_added_metric_is_not_compared_on_it(tmp_path):
    old = write_run(tmp_path / "old", ("metric_0", "degradation"), prompts=12)
    new = write_run(tmp_path / "new", ("metric_0", "degradation"), prompts=12, shift={"degradation": 9})
    store = Store(new)
    for video in store.records():
        scores = {**video.scores, "degradation": replace(video.scores["degradation"], version="2")}
        store.save(replace(video, scores=scores))
    comparison = compare(old, new)
    assert (comparison.passed, compared_names(comparison)) == (True, ["metric_0"])
    assert f"{old} has version 1 but {new} has version 2" in comparison.notes[0]
    requested = compare(old, new, "degradation")
    assert (requested.passed, requested.rows[0].verdict, requested.rows[0].difference) == (False, "not compared", None)


@pytest.mark.parametrize(("frames", "may_be_mislabeled"), [(24, True), (36, False)])
def test_different_frame_rates_suggest_fps_only_for_equal_frame_counts(frames, may_be_mislabeled):
    old = replace(
        record("old", Prompt("p", "a kite"), 0.0), scores={"stillness": StoredScore(1, settings={"flow": ""})}
    )
    reason = why_incomparable([old, replace(old, method="new", fps=12.0, num_frames=frames)], "stillness")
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
    by_name = write_run_without_weights(tmp_path / "by_name", named_metrics=("clip",))
    by_profile = write_run_without_weights(tmp_path / "by_profile", profile_named=True)
    for other in (scored, by_name, by_profile):
        assert "clip" in compare(skipped, other).failures
        assert "clip" in compare(other, skipped).failures
    assert "Prompt following" not in repr(compare(scored, scored))
