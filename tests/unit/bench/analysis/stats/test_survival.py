"""The Kaplan-Meier estimate and its confidence band."""

import numpy as np
import pytest

from bench.analysis.stats.intervals import summarize
from bench.analysis.stats.survival import RestrictedMean, estimate_survival, median_survival


def test_a_video_that_ends_early_counts_only_until_its_end():
    steps = estimate_survival([2, 4, 4, 6, 9, 9], [True, False, True, True, False, False], prompts=range(6))
    assert [step.seconds for step in steps] == [0, 2, 4, 6, 9]
    assert [step.at_risk for step in steps] == [6, 6, 5, 3, 2]
    assert [step.fraction for step in steps] == pytest.approx([1, 5 / 6, 2 / 3, 4 / 9, 4 / 9])
    assert median_survival(steps) == 6


def test_without_censoring_the_band_is_wilsons_interval():
    steps = estimate_survival([1.0] * 2 + [5.0] * 8, [True] * 2 + [False] * 8, prompts=range(10))
    assert (steps[1].low, steps[1].high) == pytest.approx((0.4902, 0.9433), abs=1e-4)


def test_the_band_keeps_a_width_when_no_video_or_every_video_degrades():
    stable, failing = (estimate_survival([3.0] * 4, [degraded] * 4, prompts=range(4)) for degraded in (False, True))
    assert (stable[-1].low, stable[-1].high) == pytest.approx((0.5101, 1.0), abs=1e-4)
    assert (failing[-1].low, failing[-1].high) == pytest.approx((0.0, 0.4899), abs=1e-4)
    assert (median_survival(stable), median_survival(failing)) == (None, 3.0)


def test_more_seeds_of_the_same_prompts_do_not_narrow_the_band():
    seconds, degraded = [2.0, 4.0, 9.0], [True, True, False]
    once, thrice = (estimate_survival(seconds * seeds, degraded * seeds, prompts="abc" * seeds) for seeds in (1, 3))
    assert [step.low for step in thrice] == pytest.approx([step.low for step in once])


def test_an_onset_in_the_first_frame_and_no_video_at_all():
    assert [step.fraction for step in estimate_survival([0.0, 4.0], [True, False], prompts=range(2))] == [0.5, 0.5]
    assert estimate_survival([], [], prompts=range(0)) == ()


@pytest.mark.parametrize("videos", [4, 30])
def test_the_band_covers_the_true_fraction_with_videos_of_different_lengths(videos):
    generator, covered = np.random.default_rng(0), []
    for _ in range(500):
        onsets, lengths = generator.exponential(20, videos), generator.choice([8.0, 15.0, 60.0], videos)
        steps = estimate_survival(np.minimum(onsets, lengths).tolist(), (onsets < lengths).tolist(), range(videos))
        step = [step for step in steps if step.seconds <= 12][-1]
        covered.append(step.low <= np.exp(-12 / 20) <= step.high)
    assert np.mean(covered) >= 0.93


def test_a_prompt_with_many_seeds_counts_once():
    sample = [10.5] * 8 + [30.0] * 5, [True] * 8 + [False] * 5, "a" * 8 + "bcdef"
    steps = estimate_survival(*sample)
    assert steps[1].fraction == pytest.approx(5 / 6)
    assert (steps[1].low, steps[1].high) == pytest.approx((0.4365, 0.9699), abs=1e-4)  # Wilson's interval for 5 of 6
    assert median_survival(steps) is None
    assert RestrictedMean(*sample).seconds == pytest.approx((10.5 + 5 * 30) / 6)


def test_the_band_covers_the_true_fraction_with_unequal_seeds():
    generator, covered = np.random.default_rng(0), []
    prompts = [0] * 20 + [*range(1, 10)]
    for _ in range(300):
        fails = (generator.random(10) < 0.4)[prompts]
        step = estimate_survival(np.where(fails, 5.0, 30.0).tolist(), fails.tolist(), prompts)[-1]
        covered.append(step.low <= 0.6 <= step.high)
    assert np.mean(covered) >= 0.93


@pytest.mark.parametrize(
    ("seconds", "degraded", "median"),
    [
        ([10.0] * 7 + [20.5], [False] * 7 + [True], None),
        ([3.0, 4.0, *[10.0] * 5, 20.5], [True, True, *[False] * 5, True], None),
        ([3.0, 12.0], [True, False], None),
        ([3.0], [True], None),
        ([3.0, 5.0, 12.0], [True, True, False], 5.0),
        ([10.0] * 4 + [20.0, 30.0, 40.0, 50.0], [False] * 4 + [True] * 4, 30.0),
    ],
)
def test_no_median_rests_on_one_video(seconds, degraded, median):
    assert median_survival(estimate_survival(seconds, degraded, range(len(seconds)))) == median


@pytest.mark.parametrize(("short", "long", "mean"), [(4, 4, 40.5), (7, 1, (7 * 10 + 40.5) / 8)])
def test_long_videos_stand_in_for_short_ones_only_if_there_are_several(short, long, mean):
    sample = [10.0] * short + [40.5] * long, [False] * short + [True] * long, range(short + long)
    assert RestrictedMean(*sample).seconds == pytest.approx(mean)


def test_with_one_length_the_restricted_mean_and_its_interval_are_those_of_the_plain_mean():
    seconds = np.minimum(np.random.default_rng(0).exponential(20, 24), 30.0)
    prompts = [*range(12)] * 2
    mean, plain = RestrictedMean(seconds, seconds < 30, prompts), summarize(seconds.tolist(), prompts)
    assert (mean.seconds, *mean.interval) == pytest.approx((plain.mean, plain.low, plain.high))
