"""Seams and stillness on videos with known defects."""

import numpy as np
import pytest

from metrics.continuity.seam_search import guess_boundaries
from metrics.continuity.seams import Seams
from metrics.features.cache import FeatureCache
from metrics.files import score_file
from metrics.motion.stillness import Stillness
from metrics.scoring import VideoScorer
from tests.conftest import shared_data

WITHOUT_CLIP = Seams(flow="dis", size=128, clip_model="")


def make_pan(num_frames, jump_every=0, jump=24, side=96):
    """A texture panning two pixels per frame, which jumps at every multiple of `jump_every`."""
    rng = np.random.default_rng(1)
    texture = rng.integers(0, 256, (40, 400, 3), dtype=np.uint8).repeat(4, 0).repeat(4, 1)
    x = 2 * np.arange(num_frames)
    if jump_every:
        x += jump * (np.arange(num_frames) // jump_every)
    return np.stack([texture[20 : 20 + side, i : i + side] for i in x])


def score(metric, frames, seams=()):
    scorer = VideoScorer({"it": metric}, "", fps=8.0)
    scorer.update(frames)
    return scorer.compute(seams)["it"]


@pytest.mark.slow
def test_seam_contrast_is_high_only_with_a_jump():
    jumping = score(WITHOUT_CLIP, make_pan(48, jump_every=16), seams=(16, 32))
    smooth = score(WITHOUT_CLIP, make_pan(48), seams=(16, 32))
    assert jumping.value > 3
    assert smooth.value == pytest.approx(1, abs=0.25)
    assert set(jumping.series) >= {"seam", "contrast", "warp_error", "flow_change", "luminance", "colour"}
    assert jumping.parts["worst_frame"] in (16, 32)


def test_invalid_boundaries_give_an_undefined_score():
    assert score(WITHOUT_CLIP, make_pan(12), seams=(0, 12, 40)).value is None
    single = score(WITHOUT_CLIP, make_pan(2), seams=(1,))
    assert single.value is None
    assert single.series["contrast"] == [None]


def test_undeclared_boundaries_are_suggested_as_a_guess():
    result = score(WITHOUT_CLIP, make_pan(48, jump_every=12))
    assert result.value is None
    assert result.reason.startswith("no chunk boundaries are declared")
    assert (result.parts["guess"], result.parts["guess_period"]) == ("boundaries 12,24,36", 12)
    assert score(WITHOUT_CLIP, make_pan(48)).parts["guess"] == "none found"


def test_periodic_jumps_are_found_in_an_hour_long_video():
    signal = np.exp(np.random.default_rng(3).uniform(-0.5, 0.5, 36_000))
    signal[99::240] *= 30
    result = guess_boundaries({"warp_error": signal}, {"warp_error": 0.5})
    assert result.period == 240
    assert result.boundaries[:2] == (100, 340)


def test_noise_gives_no_boundary_guess():
    rng = np.random.default_rng(0)
    guesses = [guess_boundaries({"warp_error": rng.gamma(4.0, size=239)}, {"warp_error": 1.0}) for _ in range(20)]
    assert sum(guess is not None for guess in guesses) <= 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "seams", "control"),
    [
        ("seine_long_panda_swing_100f.mp4", (30, 44, 58, 72, 86), (24, 37, 51, 65, 79)),
        ("genlvideo_car_isolated_32f.gif", (16,), (8, 24)),
    ],
)
def test_known_seams_of_real_videos_show_clearly(file, seams, control, tmp_path):
    cache = FeatureCache(tmp_path)  # one flow pass for all three scores
    at_seams, elsewhere, undeclared = (
        score_file(shared_data("clips") / file, {"seams": WITHOUT_CLIP}, seams=s, cache=cache).scores["seams"]
        for s in (seams, control, ())
    )
    assert min(at_seams.series["contrast"]) > 1.8
    assert at_seams.value > 2 * elsewhere.value
    assert undeclared.parts["guess"] == "boundaries " + ",".join(map(str, seams))


@pytest.mark.slow
def test_stillness_distinguishes_frozen_looping_and_moving_videos():
    still = Stillness(flow="dis", size=96)
    frozen = score(still, make_pan(1).repeat(24, axis=0))
    assert (frozen.value, frozen.parts["flag"], frozen.parts["longest_frozen_span"]) == (100.0, "frozen", 23)
    assert (frozen.parts["motion_floor"], frozen.parts["period"]) == (0.0, None)
    looping = score(still, np.tile(make_pan(12), (4, 1, 1, 1)))
    assert (looping.value, looping.parts["flag"], looping.parts["period"]) == (0.0, "loop", 12)
    moving = score(still, make_pan(48))
    assert (moving.value, moving.parts["flag"]) == (0.0, "")
    assert moving.parts["motion_floor"] == pytest.approx(2, abs=0.3)


def test_half_frozen_video_scores_fifty():
    frames = np.concatenate([make_pan(25), make_pan(25)[-1:].repeat(24, axis=0)])
    half = score(Stillness(flow=""), frames)
    assert half.value == 50.0
    assert "motion_floor" not in half.parts
    assert Stillness(flow="").window(half.series, 24, 49) == 100.0
