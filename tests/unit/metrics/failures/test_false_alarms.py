"""Each guard against false alarms is needed by a real video, and real failures pass all guards.

The series in `tests/golden/false_alarms` are those of the videos in `FALSE_ALARMS` and `FAILURES`.
"""

import numpy as np
import pytest

from metrics.api import Score
from metrics.continuity import replays
from metrics.failures import encoding, freezes, resets, rules
from metrics.failures.jumps import count_encoding_cuts, find_jumps
from metrics.failures.rules import ScoredVideo, find_failures
from metrics.motion import moving_stills
from metrics.motion.stillness import Stillness
from metrics.scoring import VideoScorer
from metrics.stability.severity import build_series, find_onset
from tests.conftest import golden

FALSE_ALARMS = [
    ("camera_nears_lizard", "reset", resets, "MAX_CLOSER_FRACTION", 1.0),
    ("lap_with_similar_view", "reset", resets, "MIN_PIXEL_DROP", -np.inf),
    ("lap_at_steady_speed", "reset", resets, "MIN_SPEEDUP", 0.0),
    ("lap_without_thumbnails", "reset", resets, "MIN_SLOWDOWN", 0.0),
    ("lap_at_8_fps_stored_at_24", "reset", resets, "TRAVEL_SPEED", np.inf),
    ("swinging_leaf", "reset", resets, "MIN_VISIBLE_STEP", 0.0),
    ("swinging_leaf", "reset", resets, "MIN_VISIBLE_FADE", 0.0),
    ("similar_laps", "loop", replays, "MAX_REVISIT_DISTANCE", replays.MAX_DISTANCE),
    ("similar_laps", "loop", replays, "TRAVEL_SPEED", np.inf),
    ("forest_in_slow_motion", "moving_still", moving_stills, "MAX_RESIDUAL_PER_SHIFT", 1.0),
    ("quiet_forest", "freeze", freezes, "VISIBLE_CHANGE", np.inf),
    ("platform_at_crf_23", "freeze", freezes, "QUIET_FREEZE_SECONDS", freezes.FREEZE_SECONDS),
    ("platform_at_crf_23", "freeze", freezes, "MIN_MOVING_FRACTION", 0.0),
    ("platform_at_crf_23", "freeze", freezes, "ROUNDING_CHANGE", np.inf),
    ("plaza_calms_down", "freeze", freezes, "STANDSTILL_RATIO", 10.0),
    ("forest_with_keyframes", "cuts", encoding, "SAME_LAYOUT_CORRELATION", np.inf),
    ("lap_at_8_fps_stored_at_24", "cuts", encoding, "REPEAT_RATIO", 0.0),
    ("zoom", "degradation", rules, "MILD_SEVERITY", 0.0),
]
"""A clean video, its false alarm, and the guard that prevents the alarm, with a value that disables the guard."""

FAILURES = [
    ("freeze_with_noise_and_keyframes", "freeze", 5.3),
    ("freeze_under_a_timer", "freeze", 3.0),
    ("faint_reset", "reset", 50.1),
    ("faded_return", "reset", 12.2),
    ("reset_at_8_fps_stored_at_24", "reset", 32.9),
]


def load_series(name):
    series = {}
    with np.load(golden("false_alarms", f"{name}.npz")) as arrays:
        for key in set(arrays) - {"fps"}:
            metric, column = key.split(".")
            series.setdefault(metric, {})[column] = arrays[key].astype(float).tolist()
        return series, float(arrays["fps"])


def time_failures(series, fps):
    """Return the first second of each kind of failure."""
    if "degradation" in series:
        num_frames = int(series["degradation"]["frame"][-1]) + 1
    else:
        num_frames = max(len(values) for columns in series.values() for values in columns.values())
    scores = {metric: Score(0.0, {"onset_frame": find_onset(columns)}, columns) for metric, columns in series.items()}
    first_frames = find_failures(ScoredVideo(scores, num_frames, fps)).first_frames
    return {cause: round(frame / fps, 1) for cause, frame in first_frames.items()}


@pytest.mark.parametrize(
    ("video", "alarm", "module", "guard", "disabled"),
    FALSE_ALARMS,
    ids=[f"{case[0]}-{case[3]}" for case in FALSE_ALARMS],
)
def test_a_real_video_needs_each_guard(video, alarm, module, guard, disabled, monkeypatch):
    assert time_failures(*load_series(video)) == {}
    monkeypatch.setattr(module, guard, disabled)
    assert alarm in time_failures(*load_series(video))


@pytest.mark.parametrize(("video", "cause", "seconds"), FAILURES)
def test_a_failure_near_the_thresholds_is_kept(video, cause, seconds):
    assert time_failures(*load_series(video)) == {cause: seconds}


@pytest.mark.parametrize(
    ("levels", "seconds", "expected"),
    [
        ((0, 1.7, 0), (10, 6, 20), {}),
        ((0, 3.0, 0), (10, 6, 20), {"degradation": 10}),
        ((0, 1.7), (10, 26), {"degradation": 10}),
        ((0, 1.7, 0, 1.7), (10, 6, 12, 8), {"degradation": 28}),
        ((0, 1.7, 0, 1.7), (10, 20, 6, 8), {"degradation": 10}),
        ((0, 1.7, 0), (10, 27, 3), {"degradation": 10}),
        ((0, 1.7, 0), (10, 34, 16), {}),
    ],
    ids=["mild and passing", "collapse", "lasting", "later onset", "relapse", "last-second recovery", "long recovery"],
)
def test_only_a_mild_degradation_that_passes_is_spared(levels, seconds, expected):
    severity = np.repeat(np.array(levels, float), 2 * np.array(seconds))
    series = build_series(list(range(0, 4 * len(severity), 4)), severity, fps=8.0)
    assert time_failures({"degradation": series}, 8.0) == expected


def score_stillness(frames):
    scorer = VideoScorer({"stillness": Stillness(flow="")}, "", 8.0)
    scorer.update(frames)
    return {"stillness": dict(scorer.compute()["stillness"].series)}


def test_a_small_moving_object_is_no_freeze_unless_the_series_is_missing():
    frames = np.random.default_rng(0).integers(0, 128, (1, 96, 96, 3), np.uint8).repeat(64, axis=0)
    assert time_failures(score_stillness(frames), 8.0) == {"freeze": 0}
    for index, frame in enumerate(frames):
        frame[40:43, 10 + index : 13 + index] = 255
    series = score_stillness(frames)
    assert time_failures(series, 8.0) == {}
    del series["stillness"]["local_change"]
    assert time_failures(series, 8.0) == {"freeze": 0}


def test_a_timer_does_not_hide_that_a_moving_video_freezes():
    frames = np.random.default_rng(0).integers(0, 128, (1, 96, 96, 3), np.uint8).repeat(64, axis=0)
    for index, frame in enumerate(frames):
        frame[:] = np.roll(frame, min(index, 16), axis=1)
        frame[:3, :3] = 30 * (index // 8)
    series = score_stillness(frames)
    assert time_failures(series, 8.0) == {"freeze": 2.1}
    assert [freeze.frame for freeze in freezes.find_freezes(series, 8.0)] == [17]


@pytest.mark.parametrize(("repeats", "flag"), [(3, ""), (12, "frozen")])
def test_a_converted_frame_rate_is_not_flagged_as_frozen_but_a_slide_show_is(repeats, flag):
    frames = np.random.default_rng(0).integers(0, 256, (96 // repeats, 32, 32, 3), np.uint8).repeat(repeats, axis=0)
    scorer = VideoScorer({"stillness": Stillness(flow="")}, "", 24.0)
    scorer.update(frames)
    score = scorer.compute()["stillness"]
    assert (score.value > 60, score.parts["flag"]) == (True, flag)


def make_jumps(frames, correlation, size=60.0):
    """Return the series of 20 s of steady motion at 10 fps, with jumps at some frames."""
    is_jump = np.isin(np.arange(1, 200), frames)
    difference = np.where(is_jump, size, 4.0).tolist()
    correlations = np.where(is_jump, correlation, 0.99).tolist()
    return {"stillness": {"difference": difference, "frozen": [0.0] * 199, "correlation": correlations}}


@pytest.mark.parametrize(("correlation", "labels"), [(0.2, ["cut"]), (0.9, ["jump"]), (0.99, [])])
def test_a_jump_is_called_a_cut_only_if_the_scene_changes(correlation, labels):
    assert [jump.label for jump in find_jumps(make_jumps([50], correlation), 10.0, ())] == labels


@pytest.mark.parametrize(("still_pairs", "is_conversion"), [(range(1, 96, 3), True), ([47, 48], False)])
def test_frames_count_as_repeated_only_if_they_recur_regularly(still_pairs, is_conversion):
    is_still = np.isin(np.arange(96), still_pairs)
    repeated = encoding.mark_repeated_frames({"difference": np.where(is_still, 0.1, 6.0).tolist()}, fps=24.0)
    assert repeated.tolist() == (is_still & is_conversion).tolist()


def test_rapid_changes_of_scene_need_no_cut_detector():
    assert time_failures(make_jumps(range(50, 200, 5), 0.1), 10.0) == {"cuts": 7}


@pytest.mark.parametrize("detector", ["scuts", "tcuts"])
def test_the_verdict_does_not_depend_on_a_cut_detector(detector):
    series = make_jumps([50, 55, 100, 105, 150, 155], 0.9, size=12.0)
    detected = series | {detector: {"cuts": [50.0, 100.0, 150.0]}}
    assert len(list(find_jumps(detected, 10.0, ()))) == 3
    assert time_failures(detected, 10.0) == time_failures(series, 10.0) == {}


def test_cuts_from_keyframes_and_repeated_frames_are_counted_and_real_cuts_are_not():
    series, fps = load_series("cuts_on_keyframes")
    assert count_encoding_cuts(series, fps) == len(series["scuts"]["cuts"]) == 7
    assert list(find_jumps(series, fps, ())) == []
    series, fps = load_series("lap_at_8_fps_stored_at_24")
    assert count_encoding_cuts(series | {"scuts": {"cuts": [300.0, 315.0]}}, fps) == 2
    assert count_encoding_cuts(make_jumps([50], 0.2) | {"scuts": {"cuts": [50.0, 120.0]}}, 10.0) == 0
