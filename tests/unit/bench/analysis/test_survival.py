"""The Kaplan-Meier estimate and its confidence band."""

from __future__ import annotations

import numpy as np
import pytest

from bench.analysis.stats.survival import estimate_survival, median_survival


def test_a_video_that_ends_early_counts_only_until_its_end():
    steps = estimate_survival([2, 4, 4, 6, 9, 9], [True, False, True, True, False, False], prompts=6)
    assert [step.seconds for step in steps] == [0, 2, 4, 6, 9]
    assert [step.at_risk for step in steps] == [6, 6, 5, 3, 2]
    assert [step.fraction for step in steps] == pytest.approx([1, 5 / 6, 2 / 3, 4 / 9, 4 / 9])
    assert median_survival(steps) == 6


def test_without_censoring_the_band_is_wilsons_interval():
    steps = estimate_survival([1.0] * 2 + [5.0] * 8, [True] * 2 + [False] * 8, prompts=10)
    assert (steps[1].low, steps[1].high) == pytest.approx((0.4902, 0.9433), abs=1e-4)


def test_the_band_keeps_a_width_when_no_video_or_every_video_degrades():
    stable, failing = (estimate_survival([3.0] * 4, [degraded] * 4, prompts=4) for degraded in (False, True))
    assert (stable[-1].low, stable[-1].high) == pytest.approx((0.5101, 1.0), abs=1e-4)
    assert (failing[-1].low, failing[-1].high) == pytest.approx((0.0, 0.4899), abs=1e-4)
    assert (median_survival(stable), median_survival(failing)) == (None, 3.0)


def test_more_seeds_of_the_same_prompts_do_not_narrow_the_band():
    seconds, degraded = [2.0, 4.0, 9.0], [True, True, False]
    once, thrice = (estimate_survival(seconds * seeds, degraded * seeds, prompts=3) for seeds in (1, 3))
    assert [step.low for step in thrice] == pytest.approx([step.low for step in once])


def test_an_onset_in_the_first_frame_and_no_video_at_all():
    assert [step.fraction for step in estimate_survival([0.0, 4.0], [True, False], prompts=2)] == [0.5, 0.5]
    assert estimate_survival([], [], prompts=0) == ()


@pytest.mark.parametrize("videos", [4, 30])
def test_the_band_covers_the_true_fraction_with_videos_of_different_lengths(videos):
    generator, covered = np.random.default_rng(0), []
    for _ in range(500):
        onsets, lengths = generator.exponential(20, videos), generator.choice([8.0, 15.0, 60.0], videos)
        steps = estimate_survival(np.minimum(onsets, lengths).tolist(), (onsets < lengths).tolist(), videos)
        step = [step for step in steps if step.seconds <= 12][-1]
        covered.append(step.low <= np.exp(-12 / 20) <= step.high)
    assert np.mean(covered) >= 0.93
