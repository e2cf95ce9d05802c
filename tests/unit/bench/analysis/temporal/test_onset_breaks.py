"""Breaks from `degradation` and `stagnation`, and flashes."""

from dataclasses import replace

import pytest

from bench import compare
from bench.analysis.temporal.break_detection import find_breaks
from bench.analysis.temporal.onset_breaks import BREAK_KINDS
from bench.analysis.temporal.single_video import score_and_find_breaks
from bench.store.records import StoredScore
from bench.store.store import Store
from bench.validation.breaks import detect_toy_breaks
from generators.mini.faults import Fault, FaultyClip
from generators.mini.grammar import parse
from metrics.stability.kinds import KINDS
from tests.conftest import shared_data
from tests.support.series.onsets import degradation, events
from tests.support.stores import PROMPTS, info, record

SCENE = parse("a red circle bouncing up and down on grass, the camera pans left")
BRIGHTENING = StoredScore(1.0, series={"luma": [0.4] * 20 + [0.4 + 0.002 * frame for frame in range(1, 41)]})
"""An `exposure` score in which the rules of release 0.2.0 find a drift."""


def stagnation(onset):
    return StoredScore(50.0, {"onset_frame": onset}, {"frame": [0.0], "stagnant": [1.0]})


@pytest.fixture(scope="module")
def clean():
    return FaultyClip(SCENE, 5, Fault("freeze", 0.0), 64).render(0, 64)


def test_only_degradation_finds_drifts_of_the_image():
    assert find_breaks({"exposure": BRIGHTENING, "degradation": degradation()}, 10.0) == []
    scores = {"exposure": BRIGHTENING, "degradation": degradation(35, "blur,oversaturation,color_cast")}
    assert events(find_breaks(scores, 10.0)) == [("sharpness", 35), ("colour", 35)]
    assert set(BREAK_KINDS) == set(KINDS)


@pytest.mark.parametrize("score", [StoredScore(None, status="failed"), StoredScore(0.5)], ids=["failed", "plugin"])
def test_an_unusable_degradation_score_gives_no_break(score):
    assert find_breaks({"exposure": BRIGHTENING, "degradation": score}, 10.0) == []


def test_stagnation_is_a_break_unless_the_video_never_moved_or_froze():
    scores = {"degradation": degradation(), "stagnation": stagnation(30)}
    assert events(find_breaks(scores, 10.0)) == [("stagnation", 30)]
    assert find_breaks({**scores, "stagnation": stagnation(0)}, 10.0) == []
    frozen = StoredScore(50.0, series={"frozen": [0.0] * 29 + [1.0] * 30})
    assert events(find_breaks({**scores, "stillness": frozen}, 10.0)) == [("freeze", 30)]


def test_compare_counts_breaks_by_the_same_rules_on_both_sides(tmp_path):
    moving = StoredScore(0.0, series={"difference": [5.0] * 59, "frozen": [0.0] * 59})
    scores = {
        "scuts": StoredScore(0.0, series={"cuts": []}),
        "stillness": moving,
        "exposure": BRIGHTENING,
        "collapse": StoredScore(0.0, series={"distance": [0.0] * 60}),
    }
    for name, added in (("earlier", {}), ("current", {"degradation": degradation(35, "blur")})):
        store = Store(tmp_path / name)
        store.open(info(name, ("ours",), frames=60))
        for prompt in PROMPTS:
            video = record("ours", prompt, 0.0, 60)
            store.save(replace(video, scores={**video.scores, **scores, **added}))
    (mixed,) = compare(tmp_path / "earlier", tmp_path / "current", "breaks").rows
    assert (mixed.old, mixed.new) == (0, 0)
    (current,) = compare(tmp_path / "current", tmp_path / "current", "breaks").rows
    assert (current.old, current.new) == (1, 1)


@pytest.mark.parametrize("length", [1, 24], ids=["one frame", "until the end"])
@pytest.mark.parametrize(("gain", "offset"), [(1.8, 0), (1.0, 45)], ids=["contrast", "brightness"])
def test_a_change_of_tone_in_the_same_scene_is_one_flash(clean, length, gain, offset):
    frames = clean.copy()
    changed = (frames[40 : 40 + length] - clean[40].mean()) * gain + clean[40].mean() + offset
    frames[40 : 40 + length] = changed.clip(0, 255)
    assert [event for event in events(detect_toy_breaks(frames, "")) if event[0] in ("cut", "flash")] == [("flash", 40)]


def test_another_scene_is_still_a_cut():
    frames = FaultyClip(SCENE, 5, Fault("cut", 1.0, at=40), 64).render(0, 64)
    assert ("cut", 40) in events(detect_toy_breaks(frames, ""))


@pytest.mark.slow
def test_the_flash_in_a_real_video_is_not_a_cut():
    _, breaks = score_and_find_breaks(
        shared_data("real", "videos", "memrope", "longlive", "freckles.mp4"), networks=False
    )
    assert [event for event in events(breaks) if event[0] in ("cut", "flash")] == [("flash", 477)]
