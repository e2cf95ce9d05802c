"""The check for videos that are broken from their start."""

import cv2
import numpy as np
import pytest

from metrics import read_frames
from metrics.content import ContentCheck, check_content
from metrics.decoding import VideoReader
from tests.conftest import shared_data
from tests.support.synthetic_scenes import FPS, SIZE, draw_scene, make_pan, make_still

FRAMES = round(3 * FPS)
RED_AND_GREEN = np.array([[220, 60, 80], [40, 140, 40]], np.uint8)


def to_frames(values):
    return np.clip(values, 0, 255).round().astype(np.uint8)


def noise(cells=SIZE, mean=120, std=30, channels=3, interpolation=cv2.INTER_CUBIC):
    """Return Gaussian noise that is drawn on a grid of `cells` x `cells` and scaled up."""
    grids = np.random.default_rng(0).normal(mean, std, (FRAMES, cells, cells, channels)) * np.ones(3)
    return to_frames([cv2.resize(grid, (SIZE, SIZE), interpolation=interpolation) for grid in grids])


def freeze(frames):
    return frames[:1].repeat(len(frames), axis=0)


def stills(hold):
    return np.stack([draw_scene(index // hold) for index in range(FRAMES)])


def letterbox(frames):
    return np.pad(frames, ((0, 0), (30, 30), (0, 0), (0, 0)))


def stars():
    sky = (np.random.default_rng(0).random((SIZE, SIZE, 1)) < 0.01) * np.full(3, 255)
    return to_frames(sky)[None].repeat(FRAMES, axis=0)


def moving_gravel(speed):
    ground = noise(channels=1, cells=64)[0]
    return np.stack([np.roll(ground, round(speed * index), axis=1) for index in range(FRAMES)])


def with_flash(frames):
    frames = frames.copy()
    frames[6] = 255
    return frames


BROKEN = {
    "black": (np.zeros((FRAMES, SIZE, SIZE, 3), np.uint8), "blank"),
    "flashing colors": (noise(cells=1), "blank"),
    "very faint noise": (noise(std=1), "blank"),
    "black after a conditioning image": (make_pan(0, 3) * (np.arange(FRAMES) == 0)[:, None, None, None], "blank"),
    "noise": (noise(), "noise"),
    "faint noise": (noise(std=5), "noise"),
    "dark noise": (noise(mean=0), "noise"),
    "gray noise": (noise(channels=1), "noise"),
    "blurred noise": (noise(cells=32), "noise"),
    "latent blocks": (noise(cells=16, interpolation=cv2.INTER_NEAREST), "noise"),
    "frozen noise": (freeze(noise(channels=1)), "noise"),
    "frozen blurred noise": (freeze(noise(cells=24)), "noise"),
    "noise between bars": (letterbox(noise()), "noise"),
    "very coarse noise": (noise(cells=8), "unrelated"),
    "coarse gray noise": (noise(cells=16, channels=1), "unrelated"),
    "a new picture in every frame": (stills(1), "unrelated"),
    "a new picture in every latent frame": (stills(4), "unrelated"),
    "stills between bars": (letterbox(stills(1)), "unrelated"),
}

INTACT = {
    "pan": make_pan(0, 3),
    "fast pan": make_pan(0, 24)[::8],
    "still image": make_still(0, 3),
    "night with grain": to_frames(make_pan(0, 3) * 0.08 + noise(mean=10, std=2) - 10),
    "fog with grain": to_frames(make_pan(0, 3) * 0.1 + noise(mean=190, std=3)),
    "stars": stars(),
    "red berries on a still hedge": freeze(np.where(noise(cells=16, channels=1) > 130, *RED_AND_GREEN)),
    "gravel under a slow camera": moving_gravel(0.5),
    "gravel under a fast camera": moving_gravel(12),
    "fade-in after a second of black": to_frames(
        make_pan(0, 3) * np.clip(np.arange(FRAMES) / FPS - 1, 0, 1)[:, None, None, None]
    ),
    "black after one second": make_pan(0, 3) * (np.arange(FRAMES) < FPS)[:, None, None, None],
    "a cut every second": stills(8),
    "a flash in a short clip": with_flash(make_pan(0, 1)),
}


@pytest.mark.parametrize("name", BROKEN)
def test_broken_videos_are_found_at_any_length(name):
    frames, kind = BROKEN[name]
    assert check_content(frames, FPS) == check_content(frames[:16], FPS) == kind


@pytest.mark.parametrize("name", INTACT)
def test_difficult_content_is_not_flagged(name):
    assert check_content(INTACT[name], FPS) == ""


@pytest.mark.parametrize("chunk", [1, 5, 100])
def test_the_result_depends_neither_on_the_chunks_nor_on_the_end_of_the_video(chunk):
    for parts, kind in (((noise(), make_pan(0, 9)), "noise"), ((make_pan(0, 3), *[noise()] * 3), "")):
        frames = np.concatenate(parts)
        check = ContentCheck(FPS)
        passed_on = [*check.watch(frames[start : start + chunk] for start in range(0, len(frames), chunk))]
        assert check.compute() == kind
        assert np.array_equal(np.concatenate(passed_on), frames)


def test_a_clip_of_two_frames_is_checked_but_thumbnails_are_not():
    assert check_content(noise()[:2], FPS) == "noise"
    assert check_content(noise()[:, :32], FPS) is None


@pytest.mark.slow
def test_no_real_opening_is_flagged():
    paths = sorted(shared_data("real", "videos").rglob("*.mp4"))
    assert paths
    for path in paths:
        fps = VideoReader(path).probe().fps
        opening = np.concatenate([*read_frames(path, num_frames=round(fps) + 1)])
        assert check_content(opening, fps) == "", path
