"""`stagnation` on synthetic videos whose motion is known."""

import numpy as np
import pytest

from metrics.stability.stagnation import Stagnation
from tests.support.synthetic_scenes import SIZE, degrade, make_pan, make_still, score_frames

pytestmark = pytest.mark.usefixtures("shared_image_features")


@pytest.mark.slow
def test_stagnation_starts_where_the_camera_stops_although_noise_moves():
    moving = make_pan(0, 10)
    frames = degrade(np.concatenate([moving, moving[-1:].repeat(80, axis=0)]), "noise", -2, -1, amount=0.5)
    score = score_frames(Stagnation(), frames)
    assert score.value == pytest.approx(50, abs=6)
    assert score.parts["onset_seconds"] == pytest.approx(10, abs=1)
    assert Stagnation().window(score.series, 0, 64) < 5
    assert Stagnation().window(score.series, 96, 160) > 95


@pytest.mark.slow
def test_a_small_region_that_changes_steadily_is_progress():
    still = make_still(0, 12)
    filling = still.copy()
    for index, frame in enumerate(filling):
        frame[SIZE - 8 - index * SIZE // 160 : SIZE - 8, SIZE // 2 : SIZE // 2 + SIZE // 8] = 255
    assert score_frames(Stagnation(), still).value > 95
    assert score_frames(Stagnation(), filling).value < 50


def test_a_subject_that_moves_in_a_fixed_shot_is_progress():
    frames = make_still(0, 12)
    for index, frame in enumerate(frames):
        left = round(SIZE * (0.4 + 0.3 * np.sin(index / 4)))
        frame[SIZE // 3 : 2 * SIZE // 3, left : left + SIZE // 6] = (230, 70, 200)
    assert score_frames(Stagnation(), frames).parts["onset_seconds"] is None


@pytest.mark.parametrize(("vertical", "crossings"), [(False, 1), (False, 4), (True, 2)])
def test_a_small_subject_that_crosses_the_frame_is_progress(vertical, crossings):
    frames = make_still(0, 12)
    width = SIZE // 8
    for index, frame in enumerate(frames):
        start = round((SIZE - width) * abs(crossings * index / len(frames) % 2 - 1))
        image = frame.swapaxes(0, 1) if vertical else frame
        image[SIZE // 2 : SIZE // 2 + width, start : start + width] = 255
    score = score_frames(Stagnation(), frames)
    assert score.value < 30
    assert score.parts["onset_seconds"] is None


def test_scattered_sparks_and_a_blinking_light_are_no_traveling_subject():
    frames = make_still(0, 12)
    rng = np.random.default_rng(0)
    for index, frame in enumerate(frames):
        frame[*rng.integers(0, SIZE, (2, 20))] = 255
        if index % 24 < 8:
            frame[: SIZE // 12, : SIZE // 12] = 255
    assert score_frames(Stagnation(), frames).value > 90


@pytest.mark.slow
def test_stagnation_has_an_onset_only_for_a_long_segment_at_the_end():
    moving = make_pan(0, 24)
    short_stop = np.concatenate([moving, moving[-1:].repeat(56, axis=0)])
    late_start = np.concatenate([moving[:1].repeat(160, axis=0), moving[:64]])
    for frames in (moving, short_stop, late_start):
        assert score_frames(Stagnation(), frames).parts["onset_seconds"] is None
    assert score_frames(Stagnation(), np.zeros_like(moving)).parts["onset_seconds"] == 0
