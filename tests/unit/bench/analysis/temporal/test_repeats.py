"""Resets, loops, reversals and moving stills are found at their time, and natural motion is spared."""

from dataclasses import replace
from functools import cache

import cv2
import numpy as np
import pytest

from bench.analysis.temporal.break_detection import checkable_kinds, drop_newer_series, find_breaks
from bench.store.store import Store
from bench.studies.repeats.edits import KINDS, ONSET_SECONDS, edit_video, find_alarms, move, score_chunks
from bench.validation.invariances import write_h264
from generators.api import TextChange
from generators.mini.grammar import parse
from generators.mini.renderer import Clip
from metrics.continuity import replay_matching, replays
from metrics.failures.rules import ScoredVideo, find_failures
from metrics.failures.switches import Switches
from metrics.failures.time_to_failure import score_failures
from tests.support.commands import call
from tests.support.stores import PROMPTS, record

pytestmark = pytest.mark.usefixtures("shared_image_features")


FPS = 10.0


def make_texture(seed, width=64):
    coarse = np.random.default_rng(seed).integers(30, 226, (10, width // 6, 3), dtype=np.uint8)
    return cv2.resize(coarse, (width, 64), interpolation=cv2.INTER_CUBIC)


@cache
def make_video(fps=FPS, seconds=14):
    """Return a scene that keeps changing: one random texture per second, blended."""
    frames = []
    for frame in range(round(seconds * fps)):
        second, weight = divmod(frame / fps, 1)
        frames.append(cv2.addWeighted(make_texture(int(second)), 1 - weight, make_texture(int(second) + 1), weight, 0))
    return np.stack(frames)


def make_partial_reset():
    frames = make_video().copy()
    for frame, weight in enumerate([0.25, 0.5, 0.75, *np.linspace(0.75, 0, 20)], start=80):
        frames[frame] = cv2.addWeighted(frames[0], weight, frames[frame], 1 - weight, 0)
    return frames


def list_alarms(frames, fps=FPS):
    return sorted((event.kind, event.frame) for event in find_alarms([frames], fps))


@pytest.mark.slow
@pytest.mark.parametrize("fps", [8.0, 30.0])
def test_every_edit_is_found_once_and_in_time(fps):
    assert list_alarms(make_video(fps), fps) == []
    for edit in edit_video(make_video(fps), fps):
        times = [event.seconds for event in find_alarms([edit.frames], fps) if event.kind == edit.kind]
        assert times == [pytest.approx(ONSET_SECONDS, abs=1)], edit.name


@pytest.mark.slow
def test_each_edit_is_the_cause_of_the_first_failure():
    causes = {"loop": "reset", "repeat": "loop", "reversal": "reversal", "moving_still": "moving_still"}
    for edit in edit_video(make_video(), FPS):
        frames = make_partial_reset() if edit.kind == "loop" else edit.frames
        video = ScoredVideo(score_chunks([frames], FPS), len(frames), FPS)
        assert score_failures(find_failures(video)).parts["cause"] == causes[edit.kind], edit.name


@pytest.mark.slow
def test_series_and_onsets_depend_neither_on_later_frames_nor_on_chunks():
    for edit in edit_video(make_video(), FPS):
        whole = score_chunks([edit.frames], FPS)
        for metric, score in score_chunks(np.array_split(edit.frames[:117], 17), FPS).items():
            for name, values in score.series.items():
                assert values == whole[metric].series[name][: len(values)], name
        assert list_alarms(edit.frames[:117]) == [alarm for alarm in list_alarms(edit.frames) if alarm[1] < 117]


def test_a_partial_reset_is_one_break_also_in_the_series_of_earlier_releases():
    scores = score_chunks([make_partial_reset()], FPS)
    earlier = drop_newer_series(scores)
    assert (checkable_kinds(scores), checkable_kinds(earlier), checkable_kinds({})) == (set(KINDS), {"loop"}, set())
    for stored in (scores, earlier):
        (event,) = find_breaks(stored, FPS)
        assert (event.kind, event.label, event.frame) == ("loop", "reset", pytest.approx(81, abs=1))


@pytest.mark.parametrize(
    ("calm_frames", "return_frames", "alarms"),
    [(10, 1, [("loop", 120)]), (60, 1, [("loop", 120)]), (60, 4, [])],
    ids=["a jump after a short opening", "a jump after a long one", "an object leaves again"],
)
def test_a_calm_opening_hides_no_jump_back(calm_frames, return_frames, alarms):
    opening, other = make_texture(0), make_texture(1)
    widths = np.interp(np.arange(140), [calm_frames, calm_frames + 30, 119, 119 + return_frames], [0, 56, 56, 12])
    frames = np.stack([np.where(np.arange(64)[:, None] < width, other, opening) for width in widths])
    frames = frames - 10 + np.random.default_rng(0).integers(0, 13, frames.shape, np.uint8)
    assert list_alarms(frames) == alarms


@pytest.mark.parametrize(("returns", "labels"), [((), ["reset"]), ((78,), [])])
def test_only_a_switch_to_the_first_prompt_excuses_a_reset(returns, labels):
    scores = score_chunks([make_partial_reset()], FPS)
    switches = Switches(frames=(40, 78), cuts=(78,), returns=returns)
    assert [event.label for event in find_breaks(scores, FPS, (), switches)] == labels


@pytest.mark.parametrize("length", [1, 8, 15])
def test_an_object_in_front_of_the_lens_is_not_a_reset(length):
    frames = make_video() // 8 + make_texture(99) // 2
    frames[70 : 70 + length, :, :56] = 10
    assert list_alarms(frames) == []


def test_an_orbit_is_not_a_reset():
    panorama = make_texture(99, width=240)
    views = np.stack([np.roll(panorama, 2 * frame, axis=1)[:, :64] for frame in range(128)])
    assert list_alarms(views // 2 + make_video()[:128] // 6) == []


@pytest.mark.parametrize("motion", ["bouncing up and down", "circling around"])
def test_a_cycle_of_the_subject_is_not_a_replay(motion):
    assert list_alarms(Clip(parse(f"a red circle {motion} on grass"), 5).render(0, 120)) == []


@pytest.mark.parametrize("period", [2, 4, 7, 700])
def test_a_loop_of_any_period_is_one_replay(period, monkeypatch):
    monkeypatch.setattr(replay_matching, "RECENT_FRAMES", 64)
    monkeypatch.setattr(replay_matching, "OPENING_FRAMES", 300)
    cycle = np.random.default_rng(0).integers(0, 256, (period, 8, 8), dtype=np.uint8)
    series = replay_matching.match_earlier_frames(cycle[np.arange(1500) % period], 16.0)
    (replay,) = replays.find_replays(series, 16.0)
    assert (replay.lag, replay.stop, replay.is_reversed) == (period, 1500, False)


@pytest.mark.slow
def test_a_noisy_still_is_found_unless_something_in_it_moves():
    frames = np.stack([move(make_texture(0, 96), 1.3, 0.0015 * frame) for frame in range(80)])
    frames = np.clip(frames + np.random.default_rng(0).normal(0, 4, frames.shape), 0, 255).astype(np.uint8)
    assert list_alarms(frames) == [("moving_still", 0)]
    assert score_chunks([frames], FPS)["stillness"].parts["moving_still_share"] == 1
    for frame, image in enumerate(frames):
        cv2.circle(image, (48, 12 + frame // 2), 3, (255, 255, 255), -1)
    assert list_alarms(frames) == []


@pytest.mark.parametrize("shape", [(1, 1), (2, 300), (9, 9), (64, 64)])
@pytest.mark.parametrize("fps", [0.2, 16.0])
def test_noise_and_blank_videos_of_any_size_have_no_alarm(shape, fps):
    frames = np.random.default_rng(0).integers(0, 256, (50, *shape, 3), dtype=np.uint8)
    assert list_alarms(frames, fps) == list_alarms(0 * frames, fps) == []


def test_a_record_tells_which_switches_return_to_the_first_prompt():
    changes = (TextChange(10, "a fox"), TextChange(20, "a dog"), TextChange(30, "A fox "))
    video = record("ours", replace(PROMPTS[0], text="a fox", changes=changes), 0.0, 60)
    assert Switches.of(video).returns == (30,)


@pytest.mark.slow
def test_scoring_again_adds_the_series_that_an_earlier_release_lacked(tmp_path):
    write_h264(tmp_path / "clip.mp4", make_video()[:30])
    command = ["score", str(tmp_path / "clip.mp4"), "--profile", "gate", "--metrics", "stillness,collapse"]
    command += ["--executor", "serial", "--out", str(tmp_path / "run")]
    assert call(*command) == 0
    (video,) = Store(tmp_path / "run").records()
    earlier = {name: replace(score, parts={}) for name, score in drop_newer_series(video.scores).items()}
    Store(tmp_path / "run").save(replace(video, scores=earlier))
    assert call(*command) == 0
    (video,) = Store(tmp_path / "run").records()
    assert checkable_kinds(video.scores) == set(KINDS)
