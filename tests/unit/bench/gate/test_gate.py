"""The regression gate: losses, missing scores, margins and too few prompts."""

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pandas as pd
import pytest

from bench import compare
from bench.analysis.stats.joint_test import PairedScores
from bench.analysis.stats.significance import detectable_difference, paired_tests, prompts_needed
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.gate.gate import CompareOptions, VersionComparison
from bench.gate.output.full_table import format_comparison_junit, format_comparison_markdown
from bench.gate.output.wording import list_comparison_notes, summarize_comparison
from bench.gate.power import DEFAULT_LOSSES, analyze_power
from bench.gate.runs import ALL_PAIRS_NOTE, open_versions
from bench.gate.verdicts import compare_scores
from bench.store.records import StoredScore
from bench.store.store import Store
from bench.studies.regression_gate import NO_FAULT, VideoSpec, compare_videos, render_and_score
from metrics.api import MetricInfo
from tests.support.commands import call
from tests.support.reports import make_report
from tests.support.stores import info, record
from tests.support.table_1 import build_from_videos, make_scored_video, make_scored_videos, save_run

pytestmark = pytest.mark.usefixtures("blank_figures", "shared_image_features")

PROMPTS = tuple(Prompt(f"p{number}", f"prompt {number}") for number in range(12))
SPREAD = np.random.default_rng(31).permutation(np.linspace(-1.5, 1.5, 12))


def write_scored_run(
    folder: Path,
    values: Mapping[str, Sequence[float | None]],
    lost: int = -1,
    scale: float = 1.0,
    frames: int = 24,
    seed: int = 0,
) -> Path:
    """Write a run with one model per name and one video per value. The video of the prompt `lost` has failed."""
    store = Store(folder)
    prompts = PROMPTS[: len(next(iter(values.values())))]
    store.open(replace(info(folder.name, tuple(values), prompts=prompts, frames=frames), seeds=(seed,)))
    for model, scores in values.items():
        for number, (prompt, value) in enumerate(zip(prompts, scores, strict=True)):
            new_record = record(model, prompt, value or 0.0, frames, seed=seed)
            if number == lost:
                store.save(replace(new_record, status="failed", reason="out of memory", num_frames=0, scores={}))
                continue
            reason = "" if value is not None else "nothing moves"
            score = replace(new_record.scores["wobble"], value=value, reason=reason, settings={"scale": scale})
            store.save(replace(new_record, scores={"wobble": score}))
    return folder


@pytest.fixture
def old(tmp_path: Path) -> Path:
    return write_scored_run(tmp_path / "old", {"ours": (10 + SPREAD).tolist()})


@pytest.mark.slow
def test_a_loss_fails_the_gate_and_a_gain_passes(old: Path, tmp_path: Path) -> None:
    worse = write_scored_run(tmp_path / "worse", {"ours": (12 + SPREAD[::-1]).tolist()})
    comparison = compare(old, worse)
    (metric,) = comparison.rows
    assert (metric.verdict, metric.videos, metric.prompts) == ("worse", 12, 12)
    assert metric.new - metric.old == pytest.approx(metric.difference) == pytest.approx(2.0)
    assert not comparison.passed
    assert compare(worse, old).rows[0].verdict == "better"
    assert compare(worse, old).passed
    assert call("compare", str(old), str(worse)) == 0
    assert call("compare", str(old), str(worse), "--fail-if-worse") == 1
    assert call("compare", str(worse), str(old), "--fail-if-worse") == 0


def test_models_of_one_run_are_selected_after_a_colon(tmp_path: Path) -> None:
    run = write_scored_run(tmp_path / "run", {"a": (10 + SPREAD).tolist(), "b": (12 + SPREAD).tolist()})
    assert compare(f"{run}:a", f"{run}:b").rows[0].verdict == "worse"
    assert compare(f"{run}:A", f"{run}:a").rows[0].verdict == "equal"  # by title, too
    alone = write_scored_run(tmp_path / "alone", {"b": (10 + SPREAD).tolist()})
    assert compare(alone, run).rows[0].verdict == "worse"  # the model with the same name
    for words, said in (((run, run), "choose one of the models a, b"), ((f"{run}:c", alone), "Available: a, b")):
        with pytest.raises(ConfigError, match=said):
            compare(*words)


@pytest.mark.slow
def test_a_missing_video_cannot_improve_the_mean(old: Path, tmp_path: Path) -> None:
    new = write_scored_run(tmp_path / "new", {"ours": (10 + SPREAD).tolist()}, lost=int(np.argmax(SPREAD)))
    comparison = compare(old, new)
    assert comparison.rows[0].old == comparison.rows[0].new  # both means are over the pairs
    assert "1 × video error (out of memory)" in comparison.failures["wobble"][0]
    assert call("compare", str(old), str(new), "--fail-if-worse") == 1
    assert call("compare", str(old), str(new), "--fail-if-worse", "--allow-missing") == 0


def test_a_frozen_video_does_not_silently_drop_out(old: Path, tmp_path: Path) -> None:
    values: list[float | None] = (10 + SPREAD).tolist()
    frozen = write_scored_run(tmp_path / "frozen", {"ours": [None, *values[1:]]})
    assert "1 × undefined (nothing moves)" in compare(old, frozen).failures["wobble"][0]
    assert compare(frozen, frozen).passed  # undefined on both sides does not count as missing
    blank = write_scored_run(tmp_path / "blank", {"ours": [None] * 12})
    with pytest.raises(ConfigError, match="no scores on a ranking metric"):
        compare(blank, blank)


def test_decibels_are_compared_as_in_a_report(tmp_path: Path) -> None:
    values = {"old": [30.0, 32.0] * 6, "new": [200.0, 20.0] * 6}
    run = write_scored_run(tmp_path / "run", values)
    store = Store(run)
    decibels = replace(store.info().metrics[0], unit="dB", better="higher")
    store.open(replace(store.info(), metrics=(decibels,)))
    (metric,) = compare(f"{run}:old", f"{run}:new").rows
    report = make_report(Store(run).info(), Store(run).records())
    means = {model.method: model.scores["wobble"].mean for model in report.rows}
    (test,) = report.comparisons.itertuples()
    assert (metric.old, metric.new) == (pytest.approx(means["old"]), pytest.approx(means["new"]))
    assert metric.new == pytest.approx(23.01, abs=0.01)  # half of the errors of 20 dB
    assert (metric.difference, metric.p) == (pytest.approx(-test.difference), test.p)
    for limit, kept in ((5, False), (20, True)):
        assert compare(f"{run}:old", f"{run}:new", margin={"wobble": limit}).passed == kept


def test_static_videos_never_count_as_better(old: Path, tmp_path: Path) -> None:
    for name, levels, verdict in (("moving", [0.5, 0.6] * 12, "better"), ("frozen", [0.5] * 24, "not worse")):
        new = write_scored_run(tmp_path / name, {"ours": (8 + SPREAD).tolist()})
        exposure = StoredScore(1.0, series=dict.fromkeys(("luma", "saturation", "contrast"), levels), version="1")
        for stored in Store(new).records():
            Store(new).save(replace(stored, scores={**stored.scores, "exposure": exposure}))
        comparison = compare(old, new)
        assert comparison.rows[0].verdict == verdict
        assert ("all 12 videos are frozen" in " ".join(comparison.notes)) == (name == "frozen")


@pytest.mark.slow
def test_the_verdict_precedes_the_table_and_each_reason_appears_once(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    old, new = (
        write_scored_run(tmp_path / name, {"ours": (mean + SPREAD).tolist()})
        for name, mean in (("before", 10), ("after", 12))
    )
    for folder in (old, new):
        store = Store(folder)
        run_info, error = store.info(), StoredScore(None, status="failed", reason="out of memory")
        further = [replace(run_info.metrics[0], name=name, title=name.title()) for name in ("warp", "glow")]
        store.open(replace(run_info, metrics=(*run_info.metrics, *further)))
        for stored in store.load_records()[0]:
            store.save(replace(stored, scores={**stored.scores, "warp": error, "glow": error}))
    summary = "after is worse on Wobble (12 prompts)."
    assert call("compare", str(old), str(new)) == 0
    output = capsys.readouterr().out
    assert output.startswith(f"{summary}\n\n")
    assert output.count("out of memory") == 1
    assert "FAILS" not in output
    assert call("compare", str(old), str(new), "--markdown", "-") == 0
    assert "FAILS" not in "".join(capsys.readouterr())
    assert call("compare", str(old), str(new), "--fail-if-worse") == 1
    output = capsys.readouterr().out
    assert f"FAILS: {summary}" in output.splitlines()
    assert output.count("out of memory") == 1
    assert call("compare", str(old), str(old), "--margin", "wobble=5%") == 0
    assert "PASSES: before is equal to before on every compared metric" in capsys.readouterr().out


def test_a_loss_beyond_the_margin_is_reported(old: Path, tmp_path: Path) -> None:
    worse = write_scored_run(tmp_path / "worse", {"ours": (12 + SPREAD).tolist()})
    (failure,) = compare(old, worse, margin={"wobble": "5%"}).failures["wobble"]
    assert failure == "worse by 2, and the margin allows less than 0.5 (5 %)"


def test_a_missing_run_error_names_both_ways_to_create_one(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for words in (("report", "nothere"), ("compare", "nothere", "nothere"), ("report",)):
        assert call(*words) == 4
        stderr = capsys.readouterr().err
        assert "bench run`" in stderr
        assert "bench score`" in stderr


def test_extra_videos_of_the_new_version_are_counted_but_not_missing(old: Path, tmp_path: Path) -> None:
    fewer = write_scored_run(tmp_path / "fewer", {"ours": (10 + SPREAD[:9]).tolist()})
    comparison = compare(fewer, old)
    assert (comparison.pairs, comparison.only_old, comparison.only_new, comparison.passed) == (9, 0, 3, True)
    assert "3 × no video" in compare(old, fewer).failures["wobble"][0]


def test_too_few_prompts_do_not_pass_silently(tmp_path: Path) -> None:
    few = write_scored_run(tmp_path / "few", {"a": [1.0, 2.0, 3.0], "b": [9.0, 9.0, 9.5]})
    comparison = compare(f"{few}:a", f"{few}:b")
    assert (comparison.passed, comparison.inconclusive) == (False, True)
    assert summarize_comparison(comparison) == (
        "INCONCLUSIVE: there are too few prompts to tell whether b is worse (3 prompts). "
        "Deciding takes at least 6 prompts, and 24 are recommended."
    )
    assert call("compare", f"{few}:a", f"{few}:b", "--fail-if-worse") == 5
    assert compare(f"{few}:a", f"{few}:a").passed  # nothing changed at all


def test_the_text_does_not_count_a_pair_without_scores(tmp_path: Path) -> None:
    old = write_scored_run(tmp_path / "old", {"ours": [None] + [1.0] * 5})
    new = write_scored_run(tmp_path / "new", {"ours": [None] + [9.0] * 5})
    comparison = compare(old, new)
    assert "(5 prompts)." in summarize_comparison(comparison)
    assert "of videos from 5 prompts" in list_comparison_notes(comparison)[-1]


@pytest.mark.parametrize("options", [{}, {"margin": "wobble=0.5"}], ids=["test", "margin"])
def test_a_baseline_that_lost_videos_does_not_excuse_a_loss(tmp_path: Path, options: dict[str, str]) -> None:
    old = write_scored_run(tmp_path / "old", {"ours": [None, None, 50.0, *[1.0] * 9]})
    new = write_scored_run(tmp_path / "new", {"ours": [2.0, 2.0, 51.0, *[2.0] * 9]})
    comparison = compare(old, new, **options)
    assert comparison.rows[0].new < comparison.rows[0].old
    assert comparison.failures["wobble"][0].startswith("without the lost videos, worse by 1")


@pytest.mark.slow
def test_an_undecided_difference_gets_the_number_of_prompts_that_would_decide_it(old: Path, tmp_path: Path) -> None:
    new = write_scored_run(tmp_path / "new", {"ours": (10.4 + 2 * SPREAD).tolist()})
    comparison = compare(old, new)
    needed = prompts_needed(0.4, SPREAD.std(ddof=1), 1)
    assert (comparison.rows[0].verdict, comparison.rows[0].prompts_needed) == ("no difference shown", needed)
    assert f"about {needed} prompts" in list_comparison_notes(comparison)[0]
    assert compare(old, old).rows[0].prompts_needed is None


@pytest.mark.slow
def test_a_relative_margin_of_a_zero_mean_does_not_fail_an_equal_run(tmp_path: Path) -> None:
    old = write_scored_run(tmp_path / "old", {"ours": [0.0] * 12})
    comparison = compare(old, old, margin="wobble=5%")
    assert comparison.passed
    once = write_scored_run(tmp_path / "once", {"ours": [0.0] * 11 + [1.0]})
    assert compare(old, once, margin="wobble=5%").passed
    worse = write_scored_run(tmp_path / "worse", {"ours": (3 + SPREAD).tolist()})
    assert "worse by 3" in compare(old, worse, margin="wobble=5%").failures["wobble"][0]


def test_power_analysis_needs_only_the_old_version(old: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (found,) = analyze_power(open_versions(str(old)), CompareOptions())
    few, many = found.prompts[DEFAULT_LOSSES[-1]], found.prompts[DEFAULT_LOSSES[0]]
    assert few is not None
    assert many is not None
    assert few < many
    assert call("compare", str(old), "--margin", "wobble=0.5") == 0
    output = capsys.readouterr().out
    needed = int(re.findall(r"Wobble ↓ .* ≤ (\d+)", output)[0])
    rng = np.random.default_rng(0)
    equal = rng.choice(SPREAD, (300, needed)) - rng.choice(SPREAD, (300, needed))
    tests = paired_tests(equal + 0.5, 0 * equal, range(needed))
    assert 0.7 < np.mean([test.p is not None and test.p < 0.05 for test in tests]) < 0.9


# -- common failures ---------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def sound() -> dict[VideoSpec, dict[str, StoredScore]]:
    """Two intact videos for each of ten prompts, scored with the `gate` profile."""
    return {
        task: render_and_score(task) for task in (VideoSpec(scene, seed) for scene in range(10) for seed in range(2))
    }


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "seen"),
    [
        (("cut", 0.8), "breaks"),
        (("drift", 32), "exposure"),
        (("noise", 4), "noise"),
        (NO_FAULT, ""),
    ],
)
def test_the_gate_detects_common_failures_without_weights_or_flow(
    sound: dict[VideoSpec, dict[str, StoredScore]], fault: tuple[str, float], seen: str
) -> None:
    """tests/e2e/test_useless_models.py covers freezes, loops and blur."""
    old = [VideoSpec(scene, 0) for scene in range(10)]
    new = [VideoSpec(scene, 1, fault) for scene in range(10)]
    scores = sound | {task: render_and_score(task) for task in new if task not in sound}
    comparison = compare_videos(old, new, scores)
    assert comparison.passed == (not seen)
    assert seen in ("", *comparison.failures)


def test_equal_scores_meet_a_margin_on_any_number_of_prompts(tmp_path: Path) -> None:
    old = write_scored_run(tmp_path / "old", {"ours": [1.0, 2.0, 3.0]})
    close = write_scored_run(tmp_path / "close", {"ours": [1.1, 2.0, 2.9]})
    assert compare(old, old, margin="wobble=2").passed
    assert compare(old, close, margin="wobble=2").inconclusive


def test_a_margin_passes_only_if_the_test_is_significant(old: Path, tmp_path: Path) -> None:
    new = write_scored_run(tmp_path / "new", {"ours": (10.2 + SPREAD + 0.1 * SPREAD[::-1]).tolist()})
    assert compare(old, new).rows[0].verdict == "worse"
    kept = compare(old, new, margin={"wobble": "5%"})
    assert kept.rows[0].margin is not None
    assert kept.rows[0].margin == pytest.approx(0.05 * (10 + SPREAD).mean())
    assert kept.passed
    assert not compare(old, new, margin="wobble=0.1").passed
    loose = write_scored_run(tmp_path / "loose", {"ours": (10 + 3 * SPREAD[::-1]).tolist()})
    undecided = compare(old, loose, margin="wobble=0.5")
    assert (undecided.passed, undecided.inconclusive) == (False, True)
    assert int(re.findall(r"Deciding takes about (\d+) prompts", summarize_comparison(undecided, gate=True))[0]) > 12
    assert ElementTree.fromstring(format_comparison_junit(undecided)).get("failures") == "1"
    assert call("compare", str(old), str(loose), "--margin", "wobble=0.5") == 5
    assert call("compare", str(old), str(new), "--margin", "wobble=0.1") == 1


@pytest.mark.parametrize("words", ["wobble", "wobble=", "wobble=-1", "wobble=nan%", "=3", "wobble=0"])
def test_an_invalid_margin_is_rejected(old: Path, words: str) -> None:
    with pytest.raises(ConfigError, match="METRIC=NUMBER"):
        compare(old, old, margin=words)


@pytest.mark.slow
def test_scores_with_other_settings_or_lengths_are_not_compared(old: Path, tmp_path: Path) -> None:
    values = {"ours": (9 + SPREAD).tolist()}
    comparison = compare(old, write_scored_run(tmp_path / "scaled", values, scale=2.0))
    assert comparison.rows[0].verdict == "not compared"
    assert "scale = 2.0" in comparison.failures["wobble"][0]
    longer = compare(old, write_scored_run(tmp_path / "longer", values, frames=20))
    assert "with the same --frames" in longer.failures["wobble"][0]
    assert list_comparison_notes(longer)[-1].endswith("videos from 12 prompts.")  # no p-value is mentioned


def test_the_error_for_unpaired_runs_describes_both(old: Path, tmp_path: Path) -> None:
    other = write_scored_run(tmp_path / "other", {"ours": [1.0]}, seed=3)
    with pytest.raises(ConfigError, match=r"12 prompts with the seeds 0.*"):
        compare(old, other)
    with pytest.raises(ConfigError, match="no metric 'warp'"):
        compare(old, old, "warp")


def test_external_seeds_are_paired_as_in_a_report(old: Path, tmp_path: Path) -> None:
    external = write_scored_run(tmp_path / "brought", {"ours": (12 + SPREAD).tolist()}, seed=42)
    for stored in Store(external).load_records()[0]:
        Store(external).save(replace(stored, source="clip.mp4"))
    comparison = compare(old, external)
    assert (comparison.pairs, comparison.rows[0].verdict) == (12, "worse")
    assert comparison.notes[0] == f"{external}: seed 42 is paired with seed 0."


@pytest.mark.slow
def test_a_metric_without_a_margin_says_why_it_was_not_compared(
    old: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folders = [old, write_scored_run(tmp_path / "new", {"ours": (10 + SPREAD + 0.1 * SPREAD[::-1]).tolist()})]
    for folder in folders:
        store = Store(folder)
        run_info, error = store.info(), StoredScore(None, status="failed", reason="out of memory")
        store.open(
            replace(run_info, metrics=(*run_info.metrics, replace(run_info.metrics[0], name="warp", title="Warp")))
        )
        for stored in store.load_records()[0]:
            store.save(replace(stored, scores={**stored.scores, "warp": error}))
    assert compare(*folders).rows[0].smallest == compare(*folders, "wobble").rows[0].smallest
    for options in (("--margin", "wobble=5%"), ("--fail-if-worse", "--allow-missing")):
        assert call("compare", *map(str, folders), *options) == 0
        output = capsys.readouterr().out
        assert output.startswith("PASSES: ")
        assert "\nWarp: scores are missing" in output
        assert "out of memory" in output


def test_all_output_formats_agree(old: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    worse = write_scored_run(tmp_path / "worse", {"ours": (12 + SPREAD).tolist()})
    junit, markdown = tmp_path / "gate.xml", tmp_path / "gate.md"
    files = ("--junit", str(junit), "--markdown", str(markdown))
    assert call("compare", str(old), str(worse), "--fail-if-worse", "--json", *files) == 1
    printed = capsys.readouterr()
    (metric,) = json.loads(printed.out)["metrics"]
    assert (metric["verdict"], metric["difference"]) == ("worse", pytest.approx(2.0))
    assert "FAILS on Wobble: worse by 2" in printed.err
    suite = ElementTree.parse(junit).getroot()
    assert suite.attrib["failures"] == "1"
    failure = suite.find("testcase/failure")
    assert failure.text == failure.attrib["message"]  # GitLab shows the text, others the message
    assert "worse by 2" in failure.text
    assert "| worse (fails) |" in markdown.read_text("utf-8")
    assert compare(old, worse).table.verdict.tolist() == ["worse"]
    assert call("compare", str(old), str(worse), "--junit", str(tmp_path)) == 2


def test_control_characters_are_escaped_in_every_format(old: Path, tmp_path: Path) -> None:
    new = write_scored_run(tmp_path / "new", {"ours": (12 + SPREAD).tolist()})
    comparison = replace(compare(old, new), new="\x1b[31m\x00red\ud800 | *new*")
    suite = ElementTree.fromstring(format_comparison_junit(comparison))
    assert suite.attrib["name"].startswith(r"\x1b[31m\x00red\ud800")
    assert "\x1b" not in format_comparison_markdown(comparison)
    assert r"red\\ud800 \| \*new\*" in format_comparison_markdown(comparison)


@pytest.mark.slow
@pytest.mark.parametrize(("series", "metric"), [("noise", "noise"), ("edge_width", "blur")])
def test_noise_and_blur_are_compared_without_a_metric_of_their_own(tmp_path: Path, series: str, metric: str) -> None:
    runs = []
    for name, more in (("old", 0.0), ("new", 0.5)):
        store = Store(write_scored_run(tmp_path / name, {"ours": [1.0] * 12}))
        for made, level in zip(store.load_records()[0], (SPREAD + 3).tolist(), strict=True):
            measured = {"noise": [level] * 24, "edge_width": [level] * 24}
            measured[series] = [level + more] * 24
            store.save(replace(made, scores={**made.scores, "exposure": StoredScore(0.0, {}, measured, "1")}))
        runs.append(store.path)
    comparison = compare(*runs)
    assert {one.metric: one.verdict for one in comparison.rows if one.verdict != "equal"} == {metric: "worse"}
    assert not comparison.passed
    (note,) = comparison.notes
    assert note.startswith("Neither version has the scores for Breaks, Relative motion and Relative contrast.")
    back = {one.metric: one.verdict for one in compare(*reversed(runs)).rows if one.verdict != "equal"}
    assert back == {metric: "not worse"}, "compression takes noise out, too"


@pytest.mark.parametrize(
    ("old_counts", "new_counts", "width"),
    [
        ((3, 3, 3), (3, 3, 3), 1.5),
        ((3, 2, 3), (3, 3, 3), 1.0),
        ((3, 3, 3), (2, 2, 2), 1.0),
        ((1, 1, 1), (3, 3, 3), 0.5),
        ((2, 3, 1), (2, 2, 2), 0.5),
    ],
)
def test_blur_uses_the_newest_series_that_every_video_has(
    tmp_path: Path, old_counts: tuple, new_counts: tuple, width: float
) -> None:
    """Each count is the number of series of blur that a video has. Every later definition has added one."""
    widths = [("edge_width", 0.5), ("median_edge_width", 1.0), ("salient_edge_width", 1.5)]
    runs = []
    for name, factor, counts in (("old", 1, old_counts), ("new", 2, new_counts)):
        store = Store(write_scored_run(tmp_path / name, {"ours": [1.0] * 3}))
        for stored, count in zip(store.records(), counts, strict=True):
            series = {"noise": [1.0] * 24} | {key: [factor * value] * 24 for key, value in widths[:count]}
            store.save(replace(stored, scores={**stored.scores, "exposure": StoredScore(0.0, {}, series, "1")}))
        runs.append(store.path)
    (blur,) = (row for row in compare(*runs).rows if row.metric == "blur")
    assert (blur.old, blur.new) == (width, 2 * width)


def test_a_note_says_if_no_video_has_noise_scores(old: Path, tmp_path: Path) -> None:
    assert compare(old, old).notes == ()
    store = Store(write_scored_run(tmp_path / "some", {"ours": SPREAD.tolist()}))
    (stored, *_) = store.records()
    store.save(replace(stored, scores={**stored.scores, "exposure": StoredScore(0.0, version="1")}))
    assert "Neither version has the scores for Noise, Blur" in compare(old, store.path).notes[0]


@pytest.mark.slow
def test_the_detectable_difference_has_80_percent_power() -> None:
    rng = np.random.default_rng(0)
    prompts, times, tests = 16, 300, 4
    noise = rng.normal(0, 1, (times, prompts))
    size = detectable_difference(1.0, prompts, tests)
    assert size is not None
    found = paired_tests(noise + size, np.zeros_like(noise), range(prompts))
    assert 0.72 < np.mean([test.p is not None and test.p < 0.05 / tests for test in found]) < 0.88
    assert detectable_difference(1.0, 7, tests) is None


@pytest.mark.parametrize(
    ("low", "high", "counts"), [(0.1, 0.22, False), (0.1, 0.32, False), (1.4, 1.62, True), (0.1, 0.4, True)]
)
def test_the_first_sentence_names_a_gain_only_if_the_same_loss_counts(low, high, counts) -> None:
    degradation = MetricInfo("degradation", "Degradation", "0 to 3", "lower", "2")
    (loss,) = compare_scores([PairedScores(degradation, np.full(6, low), np.full(6, high))], range(6))
    (gain,) = compare_scores([PairedScores(degradation, np.full(6, high), np.full(6, low))], range(6))
    comparison = VersionComparison("old", "new", pd.DataFrame([gain.to_row()]), 6, 6, 0, 0, metrics=(gain,))
    assert gain.verdict == "better"
    assert (loss.verdict == "worse") == counts
    assert ("better on Degradation" in summarize_comparison(comparison)) == counts
    assert ("too small to count" in " ".join(list_comparison_notes(comparison))) != counts


def test_two_of_three_models_in_one_folder_get_a_note_on_its_report(tmp_path: Path, old: Path) -> None:
    run = write_scored_run(tmp_path / "run", {name: (ord(name) + SPREAD).tolist() for name in "abc"})
    assert ALL_PAIRS_NOTE in repr(compare(f"{run}:a", f"{run}/../run:b"))
    assert ALL_PAIRS_NOTE not in repr(compare(f"{run}:a", old))


@pytest.mark.parametrize(
    ("third", "changes", "is_ranked"),
    [("c", {}, True), ("pan", {}, False), ("c", {"flag": "frozen"}, False), ("c", {"status": "failed"}, False)],
)
def test_only_a_third_ranked_model_changes_the_correction_of_the_report(third, changes, is_ranked) -> None:
    values = (9.0, 3.0, 0.0, 30.0)
    videos = [*make_scored_videos("a", values), *make_scored_videos("b", values)]
    report = build_from_videos([*videos, *make_scored_videos(third, values, **changes)])
    assert ("Holm" in set(report.comparisons["correction"])) == is_ranked


def compare_mawe(path, paper, script, **options):
    """Compare with a baseline whose MAWE is about 25, and about 9 by the script. The arguments are the changes."""
    videos = []
    for number in range(12):
        videos.append(make_scored_video("old", number, (20.0 + number, 8.0 + number / 4, 0.0, 30.0)))
        videos.append(make_scored_video("new", number, (20.0 + number + paper, 8.0 + number / 4 + script, 0.0, 30.0)))
    save_run(path, videos)
    return compare(f"{path}:old", f"{path}:new", **options)


@pytest.mark.parametrize(
    ("paper", "script", "options", "failures"),
    [
        (30, -4, {}, ["mawe"]),
        (-9, 4, {}, ["mawe_script"]),
        (4, 4, {"margin": "mawe=20%", "fail_if_worse": True}, []),
        (9, 0, {"margin": "mawe=20%"}, ["mawe"]),
        (4, 4, {"margin": "mawe=20%,mawe_script=20%"}, ["mawe_script"]),
    ],
)
def test_the_gate_tests_each_formula_of_mawe_under_its_own_name(tmp_path, paper, script, options, failures):
    comparison = compare_mawe(tmp_path, paper, script, **options)
    assert comparison.table["metric"].tolist() == ["mawe", "scuts", "clip", "mawe_script"]
    assert list(comparison.failures) == failures


def test_two_margins_for_one_metric_are_refused(tmp_path):
    with pytest.raises(ConfigError, match=r"mawe has two margins.*mawe_script"):
        compare_mawe(tmp_path, 0, 0, margin="mawe=5%,MAWE=20%")
