"""Verdicts of `degradation` must not depend on the end of the video, its opening, its borders or a requested change."""

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from metrics.api import PromptSchedule
from metrics.stability.degradation import Degradation
from metrics.stability.persistence import classify_persistence
from metrics.stability.severity import build_series, find_onset, summarize_severity
from metrics.stability.stable_time import StableTime
from metrics.stability.stagnation import Stagnation
from metrics.stability.variants import PIXELS, TEXTURE
from tests.support.synthetic_scenes import FAULTS, FPS, SIZE, degrade, make_pan, make_still, score_frames

pytestmark = pytest.mark.usefixtures("shared_image_features")


LOOKAHEAD = 5


def assert_prefix_agrees(whole, prefix, seconds):
    """The verdicts of a prefix must be those of the whole video, except in the prefix's last five seconds."""
    fps = whole["fps"][0]
    settled = (seconds - LOOKAHEAD) * fps
    count = sum(frame < settled for frame in prefix["frame"])
    assert prefix["degraded"][:count] == whole["degraded"][:count]
    onsets = [onset if onset is not None and onset < settled else None for onset in map(find_onset, (whole, prefix))]
    assert onsets[0] == onsets[1]


@pytest.mark.slow
@given(st.lists(st.tuples(st.floats(0, 3), st.integers(1, 14)), min_size=2, max_size=12), st.data())
def test_no_severity_curve_has_a_verdict_that_depends_on_its_end(segments, data):
    severity = np.repeat(*zip(*segments, strict=True))
    count = data.draw(st.integers(1, len(severity)))
    whole, prefix = (build_series(list(range(0, 4 * n, 4)), severity[:n], FPS) for n in (len(severity), count))
    assert_prefix_agrees(whole, prefix, count / 2)
    assert summarize_severity(whole, 0, 4 * count) == summarize_severity(prefix, 0, 4 * count)
    assert (find_onset(whole) is not None) == (summarize_severity(whole, 0, 4 * len(severity)) >= 1.5)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_a_prefix_of_a_video_has_the_same_verdicts(seed):
    generator = np.random.default_rng(seed)
    frames = np.concatenate([make_pan(seed, 7), make_pan(seed + 10, 13)])
    start = generator.uniform(2, 9)
    frames[: 8 * 16] = degrade(frames[: 8 * 16], generator.choice(list(FAULTS)), start, start + 2)
    whole = score_frames(Degradation(), frames).series
    assert any(whole["degraded"])
    for count in generator.integers(48, len(frames), 3):
        assert_prefix_agrees(whole, score_frames(Degradation(), frames[:count]).series, count / FPS)


def black_out(frames, start, stop):
    frames = frames.copy()
    frames[round(start * FPS) : round(stop * FPS)] = 0
    return frames


@pytest.mark.slow
def test_a_failure_counts_at_any_length_and_its_recovery_is_shown():
    frames = black_out(make_still(0, 60), 5, 11)
    assert [score_frames(StableTime(), frames[:count]).value for count in (96, 480)] == [5, 5]
    degraded = score_frames(Degradation(), frames[:160]).series["degraded"]
    assert np.flatnonzero(degraded).tolist() == list(range(10, 22))


@pytest.mark.slow
@pytest.mark.parametrize(("start", "stop", "onset"), [(5, 8, None), (9, 16, 9), (14, 16, 14), (15, 16, None)])
def test_damage_must_last_four_seconds_or_dominate_the_end(start, stop, onset):
    assert score_frames(Degradation(), black_out(make_still(0, 16), start, stop)).parts["onset_seconds"] == onset


@pytest.mark.slow
@given(st.lists(st.tuples(st.floats(0, 3), st.integers(1, 10)), min_size=9, max_size=12))
def test_one_more_sample_moves_the_score_by_at_most_a_seventh_of_the_range(segments):
    severity = np.repeat(*zip(*segments, strict=True))
    series = build_series(list(range(len(severity))), severity, 2.0)
    values = [summarize_severity(series, 0, stop) for stop in range(8, len(severity) + 1)]
    assert np.abs(np.diff(values)).max() <= np.ptp(severity) / 7 + 1e-9


def test_a_series_of_version_3_keeps_its_rule_for_the_end():
    series = build_series(list(range(20)), np.repeat([0.0, 2.0], [16, 4]), 2.0)
    assert (summarize_severity(series, 0, 20), find_onset(series)) == (8 / 7, None)
    del series["version"]
    assert (summarize_severity(series, 0, 20), find_onset(series)) == (2, 16)
    assert summarize_severity(series, 0, 19) == 0
    assert classify_persistence(series, 20) == "only_at_end"


def test_a_video_that_degrades_again_has_not_recovered():
    series = build_series(list(range(48)), np.repeat([0.0, 2.0, 0.0, 2.0], 12), 2.0)
    assert [classify_persistence(series, stop) for stop in (25, 36, 48)] == ["lasting", "recovered", "lasting"]


def garble(frames):
    frames[0] = np.random.default_rng(0).integers(0, 256, frames[0].shape)


def discolor(frames):
    frames[:6] = np.clip((frames[:6] - 128.0) * 1.5 + 128 + (44, 16, -20), 0, 255)


def fade_in_under_a_caption(frames):
    frames[:16] = frames[:16] * np.linspace(0, 1, 16, endpoint=False)[:, None, None, None]
    frames[:, 108:116, 20:100:3] = 255


def fade_in_from_white(frames):
    frames[:24] = 255 - (255 - frames[:24]) * np.linspace(0, 1, 24, endpoint=False)[:, None, None, None]


@pytest.mark.slow
@pytest.mark.parametrize("edit", [garble, discolor, fade_in_under_a_caption, fade_in_from_white])
def test_an_unusual_opening_is_no_failure_and_hides_none(edit):
    frames = make_pan(0, 12)
    edit(frames)
    score = score_frames(Degradation(), frames)
    assert (score.parts["onset_seconds"], score.parts["notes"]) == (None, "opening")
    assert 6 <= score_frames(Degradation(), degrade(frames, "blur", 6, 7)).parts["onset_seconds"] <= 7


@pytest.mark.parametrize("level", [0, 255])
def test_a_video_that_goes_blank_at_once_keeps_its_first_frames_as_the_reference(level):
    frames = make_pan(0, 8)
    frames[8:] = level
    assert score_frames(Degradation(), frames).parts["onset_seconds"] == 1


BORDERS = {
    "letterbox": ("bars", lambda frames: np.pad(frames, ((0, 0), (40, 40), (0, 0), (0, 0)))),
    "white frame": ("bars", lambda frames: np.pad(frames, ((0, 0), (20, 20), (30, 30), (0, 0)), constant_values=255)),
    "input image": ("fixed_region", lambda frames: np.concatenate([frames[:1].repeat(len(frames), 0), frames], 2)),
    "image below": ("fixed_region", lambda frames: np.concatenate([frames, make_still(5, len(frames) / FPS)], 1)),
}


@pytest.mark.slow
@pytest.mark.parametrize(("note", "add_border"), BORDERS.values(), ids=BORDERS)
def test_fixed_parts_of_the_frame_are_left_out(note, add_border):
    frames = degrade(make_pan(0, 12), "darkening", 6, 8)
    for metric, tolerance in ((Degradation(), 0.2), (Stagnation(), 5)):
        plain, framed = score_frames(metric, frames), score_frames(metric, add_border(frames))
        assert (plain.parts["notes"], framed.parts["notes"]) == ("", note)
        assert framed.value == pytest.approx(plain.value, abs=tolerance)


def test_a_grid_of_videos_gets_a_note():
    gap = np.full((48, SIZE, 6, 3), 255, np.uint8)
    frames = np.concatenate([make_pan(0, 6), gap, make_pan(1, 6)], axis=2)
    assert score_frames(Degradation(), frames).parts["notes"] == "grid"


def score_with_switches(frames, *seconds, model=TEXTURE):
    accumulator = Degradation(model).begin(PromptSchedule("day", tuple((int(s * FPS), "next") for s in seconds)), FPS)
    accumulator.update(frames)
    return accumulator.compute()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("model", "kind", "seconds"),
    # The texture network ignores only the exposure. It takes a strong cast or haze for damage, as its card says.
    [(TEXTURE, "darkening", 0.1), (TEXTURE, "darkening", 7), (PIXELS, "color_cast", 3), (PIXELS, "washing_out", 3)],
)
def test_a_new_prompt_may_bring_a_new_look(model, kind, seconds):
    frames = degrade(make_pan(0, 16), kind, 5, 5 + seconds)
    assert score_with_switches(frames, 5, model=model).parts["onset_seconds"] is None
    assert score_with_switches(frames, 15.5, 99, model=model).parts["onset_seconds"] is not None


@pytest.mark.parametrize("kind", ["blur", "noise", "black"])
def test_damage_that_starts_at_a_switch_is_found(kind):
    clean = make_pan(0, 12)
    frames = black_out(clean, 5, 12) if kind == "black" else degrade(clean, kind, 4.9, 5)
    assert score_with_switches(frames, 5).parts["onset_seconds"] == 5


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["darkening", "oversaturation", "blur"])
def test_damage_that_builds_up_across_switches_is_found(kind):
    frames = degrade(make_still(0, 44), kind, 0, 40)
    assert score_with_switches(frames, 10, 20, 30).parts["onset_seconds"] is not None


@pytest.mark.slow
def test_a_steady_pan_has_the_same_stagnation_at_every_length():
    scene = make_pan(0, 16)
    frames = scene[np.arange(128) // 5]
    values = [score_frames(Stagnation(), frames[: 8 * seconds]).value for seconds in (5, 6, 10, 16)]
    assert values[0] is None
    assert np.ptp(values[1:]) < 5
