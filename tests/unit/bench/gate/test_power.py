"""The gate fails a collapse, spares equal versions, and does not hide a large loss that is not significant."""

import itertools
import json
from dataclasses import replace
from xml.etree import ElementTree

import numpy as np
import pytest

from bench import compare
from bench.analysis.stats.joint_test import PairedScores
from bench.analysis.stats.significance import holm, paired_tests, sign_flip_p
from bench.analysis.stats.westfall_young import correct_jointly
from bench.config.prompt import Prompt
from bench.gate.verdicts import compare_scores
from bench.store.records import StoredScore
from bench.store.store import Store
from bench.studies.regression_gate import RealVideos, resample_outcome
from metrics.api import MetricInfo
from metrics.cards import load_cards
from tests.support.commands import call
from tests.support.stores import info, record

DEGRADATION = MetricInfo("degradation", "Degradation", "0 to 3", "lower", "2")
OTHERS = [MetricInfo(f"metric_{number}", f"Metric {number}", "px", "lower", "1") for number in range(8)]


def make_scores(rng, videos, degraded):
    """Return noisy scores of nine metrics. The first `degraded` videos of the new version degrade."""
    old, new = rng.uniform(0, 1.2, (2, videos))
    new[:degraded] = rng.uniform(1.5, 3, degraded)
    return [PairedScores(DEGRADATION, old, new), *(PairedScores(m, *rng.normal(10, 1, (2, videos))) for m in OTHERS)]


def write_versions(folder, scores):
    """Write a run with the models old and new, and return the arguments of `compare`."""
    prompts = [Prompt(f"p{number}", f"prompt {number}") for number in range(len(scores[0].old))]
    store = Store(folder)
    store.open(replace(info("run", ("old", "new"), prompts=prompts), metrics=tuple(s.metric for s in scores)))
    for side, (number, prompt) in itertools.product(("old", "new"), enumerate(prompts)):
        stored = {s.metric.name: StoredScore(float(getattr(s, side)[number]), version=s.metric.version) for s in scores}
        store.save(replace(record(side, prompt, 0.0), scores=stored))
    return f"{folder}:old", f"{folder}:new"


@pytest.mark.parametrize(("degraded", "videos", "seeds"), [(7, 8, 1), (8, 9, 1), (8, 12, 1), (8, 12, 2), (21, 24, 3)])
def test_a_collapse_always_fails(degraded, videos, seeds):
    rng = np.random.default_rng(0)
    for _ in range(15):
        degradation, *_ = compare_scores(make_scores(rng, videos, degraded), np.arange(videos) // seeds)
        assert degradation.verdict == "worse"
        assert degradation.failures


@pytest.mark.parametrize(("degraded", "videos"), [(7, 8), (8, 9), (7, 12)])
def test_degradation_is_significant_where_holm_is_not(degraded, videos):
    old = np.full(videos, 0.3)
    new = np.where(np.arange(videos) < degraded, 2.5, 0.1)
    _, *others = make_scores(np.random.default_rng(0), videos, 0)
    degradation, *_ = compare_scores([PairedScores(DEGRADATION, old, new), *others], range(videos))
    assert degradation.test.p_adjusted < 0.05 < degradation.test.p_holm
    assert degradation.test.low > 0


@pytest.mark.slow
def test_a_collapse_fails_although_another_video_recovers(tmp_path, capsys):
    scores = [PairedScores(DEGRADATION, np.array([1.0] * 7 + [3.0]), np.array([1.8] * 7 + [0.0]))]
    versions = write_versions(tmp_path, scores)
    assert call("compare", *versions, "--fail-if-worse") == 1
    assert "FAILS on Degradation: 7 of 8 videos newly degrade" in capsys.readouterr().out
    assert call("compare", *versions) == 0
    assert "\nDegradation: 7 of 8 videos newly degrade" in capsys.readouterr().out


def test_videos_that_barely_cross_the_threshold_are_no_collapse():
    (degradation,) = compare_scores([PairedScores(DEGRADATION, np.full(9, 1.45), np.full(9, 1.55))], range(9))
    assert (degradation.verdict, degradation.failures) == ("not worse", ())


@pytest.mark.parametrize(("old", "verdict"), [(0.3, "not worse"), (1.4, "worse")])
def test_a_rise_that_reencoding_can_cause_counts_only_if_a_video_newly_degrades(old, verdict):
    scores = np.array([0.3] * 8 + [old])
    (degradation,) = compare_scores([PairedScores(DEGRADATION, scores, scores + 0.23)], range(9))
    assert degradation.verdict == verdict


@pytest.mark.parametrize("primary", [None, 0])
@pytest.mark.parametrize("prompts", [6, 7, 8])
def test_at_most_2_5_percent_of_equal_versions_show_a_loss(prompts, primary):
    """Equal versions make all sign patterns equally likely, so the count over all of them is the exact error rate."""
    losses = np.random.default_rng(prompts).standard_t(3, (6, prompts))
    losses[1] = 0.1 * losses[1] - losses[0]  # A gain on one metric comes with a loss on another.
    losses[2] = np.sign(losses[2])
    losses[3, :2] = np.nan
    alarms = 0
    for signs in itertools.product((1, -1), repeat=prompts):
        is_significant = np.array(correct_jointly(losses * signs, primary).p_values) < 0.05
        alarms += np.any(is_significant & (np.nansum(losses * signs, axis=1) > 0))
    assert 0 < alarms / 2**prompts <= 0.025


@pytest.mark.parametrize("prompts", [6, 11, 20])
def test_copies_of_a_metric_cost_nothing(prompts):
    losses = np.random.default_rng(1).normal(0.5, 1, (1, prompts))
    (p,), _ = sign_flip_p(losses)
    assert correct_jointly(losses * np.arange(1, 6)[:, None]).p_values == pytest.approx([p] * 5)


def test_the_strongest_result_is_at_least_as_significant_as_with_holm():
    rng = np.random.default_rng(2)
    for _ in range(20):
        losses = rng.standard_t(2, (5, 10)) + 1
        assert min(correct_jointly(losses).p_values) <= min(holm(sign_flip_p(losses)[0]))


@pytest.mark.parametrize("primary", [None, 0])
def test_an_interval_excludes_zero_exactly_if_the_result_is_significant(primary):
    rng = np.random.default_rng(3)
    verdicts = set()
    for prompts in [7, 8, 10, 12] * 5:
        losses = rng.normal(rng.uniform(-2, 2, (5, 1)), 1, (5, prompts))
        for test in paired_tests(losses, 0 * losses, range(prompts), correct=lambda d: correct_jointly(d, primary)):
            excludes_zero = test.low is not None and test.low * test.high > 0
            assert excludes_zero == (test.p_adjusted < 0.05)
            verdicts.add(excludes_zero)
    assert verdicts == {True, False}


def test_a_small_change_of_degradation_takes_no_power_from_other_metrics():
    rng = np.random.default_rng(4)
    old = rng.uniform(0, 1, 9)
    worse = PairedScores(OTHERS[0], old, old + rng.uniform(1, 2, 9))
    _, other = compare_scores([PairedScores(DEGRADATION, old, old + rng.normal(0, 0.02, 9)), worse], range(9))
    assert other.test.p_adjusted == other.test.p


def test_a_large_loss_that_is_not_significant_is_inconclusive(tmp_path, capsys):
    new = np.array([2.7] * 4 + [0.1] * 4)
    versions = write_versions(tmp_path, [PairedScores(DEGRADATION, np.full(8, 0.2), new)])
    assert call("compare", *versions, "--fail-if-worse", "--json", "--junit", str(tmp_path / "gate.xml")) == 5
    output = capsys.readouterr()
    content = json.loads(output.out)
    assert (content["passed"], content["inconclusive"], content["metrics"][0]["inconclusive"]) == (False, True, True)
    verdict = "INCONCLUSIVE: new looks worse on Degradation, but not significantly (8 prompts)."
    advice = f"Deciding takes about {content['metrics'][0]['prompts_needed']} prompts."
    verdict += f" {advice}"
    assert verdict in output.err.splitlines()
    suite = ElementTree.parse(tmp_path / "gate.xml").getroot()
    assert suite.get("failures") == "1"
    assert suite.find("testcase/failure").text.endswith(advice)
    assert not compare(*versions).passed
    assert call("compare", *versions) == 0
    assert verdict in capsys.readouterr().out.splitlines()
    assert not compare(*reversed(versions)).inconclusive
    assert not compare(*versions, margin={"degradation": 0.5}).passed


@pytest.mark.parametrize(("loss", "inconclusive"), [(0.3, False), (5.0, True)])
def test_a_loss_on_another_metric_is_large_relative_to_the_spread_between_prompts(loss, inconclusive):
    old = np.linspace(8, 12, 8)
    new = old + loss * np.array([1, 1, 1, 1, 1, 0, 0, 0])
    (comparison,) = compare_scores([PairedScores(OTHERS[0], old, new)], range(8))
    assert (comparison.verdict, comparison.inconclusive) == ("no difference shown", inconclusive)


def test_the_study_resamples_changed_and_unchanged_prompts():
    scores = np.array([[0.1, 0.2, 2.5]])
    videos = RealVideos([DEGRADATION], scores, np.array([[0, 1], [1, 0]]), np.array([0, 1]), np.array([2]))
    rng = np.random.default_rng(0)
    outcomes = [resample_outcome(videos, 8, degraded, rng) for degraded in (0, 3, 7)]
    assert outcomes == ["passes", "inconclusive", "fails"]


@pytest.mark.parametrize(("loss", "verdict"), [(0.00015, "not worse"), (0.02, "worse")])
def test_the_resolution_of_any_card_or_plugin_applies(monkeypatch, loss, verdict):
    cards = {"flickering": replace(load_cards()["flickering"], resolution=0.01)}
    monkeypatch.setattr("metrics.cards._read_cards", lambda: cards)
    built_in = MetricInfo("flickering", "Flicker-free", "", "higher", "1")
    plugin = MetricInfo("glow", "Glow", "", "higher", "1", resolution=0.01, is_plugin=True)
    namesake = replace(built_in, is_plugin=True)
    old = np.linspace(0.9, 1, 8)
    scores = [PairedScores(metric, old, old - loss) for metric in (built_in, plugin, namesake)]
    assert [comparison.verdict for comparison in compare_scores(scores, range(8))] == [verdict, verdict, "worse"]


def test_a_met_margin_states_the_failure_rate_that_the_prompts_cannot_exclude(tmp_path):
    old, new = np.random.default_rng(0).normal(0.4, 0.05, (2, 12))
    versions = write_versions(tmp_path, [PairedScores(DEGRADATION, old, new)])
    met = compare(*versions, margin="degradation=0.2")
    assert met.passed
    assert (1 - met.rows[0].unseen_failure_rate) ** 12 == pytest.approx(0.05)
    assert "12 prompts cannot exclude a failure that affects up to 22%" in repr(met).partition("PASSES: ")[2]
    assert compare(*reversed(versions), margin="degradation=0.001").rows[0].unseen_failure_rate is None


def test_estimates_beyond_the_scale_or_any_budget_are_dropped():
    old = np.array([0.0, 3.0] * 3)
    (comparison,) = compare_scores([PairedScores(DEGRADATION, old, 0.99 * old[::-1])], range(6))
    assert (comparison.verdict, comparison.smallest, comparison.prompts_needed) == ("no difference shown", None, None)
