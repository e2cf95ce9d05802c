"""The check for videos that are broken from their start."""

import cv2
import numpy as np
import pytest

from metrics import read_frames, score_frames
from metrics.content import ContentCheck, ContentFindings
from metrics.decoding import VideoReader
from tests.conftest import shared_data
from tests.support.synthetic_scenes import FPS, SIZE, draw_scene, make_pan, make_still

FRAMES = round(3 * FPS)
RED_AND_GREEN = np.array([[220, 60, 80], [40, 140, 40]], np.uint8)


def check_content(frames, fps):
    check = ContentCheck(fps)
    check.update(frames)
    return check.compute()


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


def dense_stars(drift):
    generator = np.random.default_rng(0)
    sky = (generator.random((SIZE, SIZE, 1)) < 0.15) * generator.uniform(30, 200, (SIZE, SIZE, 1)) + [3, 4, 12]
    return to_frames([np.roll(sky, round(drift * index), axis=1) for index in range(FRAMES)])


def night_rain(drops):
    frames = np.full((FRAMES, SIZE, SIZE, 3), 5, np.uint8)
    for frame, starts in zip(frames, np.random.default_rng(0).integers(0, SIZE, (FRAMES, drops, 2)), strict=True):
        for x, y in starts.tolist():
            cv2.line(frame, (x, y), (x + 1, y + 8), (140, 150, 170))
    return frames


def mush(color=(110, 100, 70)):
    """Return a gradient with faint blotches, as a generation leaves that does not converge."""
    gradient = np.linspace(-25, 25, SIZE)[:, None, None] + color
    return to_frames(gradient + noise(cells=32, mean=100, std=2, channels=1) - 100)


def hopping_subject():
    frames = to_frames(make_still(0, 3) * 0.1 + 80)
    for frame, center in zip(frames, np.random.default_rng(0).integers(15, SIZE - 15, (FRAMES, 2)), strict=True):
        cv2.circle(frame, center.tolist(), 12, (255, 255, 255), -1)
    return frames


def flickering_details():
    """Return frames that keep their large shapes and colors, but draw new details every time."""
    layout = cv2.GaussianBlur(draw_scene(0), (0, 0), 8)
    return to_frames(2.0 * layout + noise(cells=32, mean=128, std=30, channels=1) - 250)


def with_gap(frames, start, stop, color=0):
    frames = frames.copy()
    frames[round(start * FPS) : round(stop * FPS)] = color
    return frames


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
    "a new picture in every second frame": (stills(2), "unrelated"),
    "a gradient with faint noise": (mush(), "noise"),
    "stills between bars": (letterbox(stills(1)), "unrelated"),
}

INTACT = {
    "pan": make_pan(0, 3),
    "fast pan": make_pan(0, 24)[::8],
    "still image": make_still(0, 3),
    "night with grain": to_frames(make_pan(0, 3) * 0.08 + noise(mean=10, std=2) - 10),
    "fog with grain": to_frames(make_pan(0, 3) * 0.1 + noise(mean=190, std=3)),
    "stars": stars(),
    "dense stars": dense_stars(0),
    "dense drifting stars": dense_stars(0.2),
    "light rain at night": night_rain(40),
    "heavy rain at night": night_rain(300),
    "a subject that hops through a fixed shot": hopping_subject(),
    "flickering details": flickering_details(),
    "a clean gradient that brightens": to_frames(
        np.linspace(60, 150, SIZE)[:, None, None]
        + np.linspace(0, 40, FRAMES)[:, None, None, None]
        + np.zeros((SIZE, 3))
    ),
    "whip pan": make_pan(0, 48)[::16],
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


@pytest.mark.slow
@pytest.mark.parametrize("name", BROKEN)
def test_broken_videos_are_found_at_any_length(name):
    frames, kind = BROKEN[name]
    assert check_content(frames, FPS) == check_content(frames[:16], FPS) == ContentFindings(kind)


@pytest.mark.parametrize("name", INTACT)
def test_difficult_content_is_not_flagged(name):
    findings = check_content(INTACT[name], FPS)
    assert (findings.broken, findings.suspect) == ("", "")


@pytest.mark.parametrize(
    ("frames", "fps", "expected"),
    [
        (stills(4), 16, ContentFindings("unrelated")),  # a new picture in every latent frame
        (stills(4), 8, ContentFindings("", suspect="unrelated")),  # a montage of half-second shots
        (stills(1), 2, ContentFindings("", suspect="unrelated")),  # a time-lapse
        (mush((215, 215, 215)), FPS, ContentFindings("", suspect="noise")),  # fog
        (mush((90, 140, 210)), FPS, ContentFindings("", suspect="noise")),  # a hazy sky
    ],
)
def test_weak_evidence_only_makes_a_video_suspect(frames, fps, expected):
    assert check_content(frames, fps) == expected


@pytest.mark.parametrize("color", [0, 255, (0, 135, 0)])
@pytest.mark.parametrize("frame_in", [np.asarray, letterbox])
def test_a_blank_stretch_is_named_with_its_time(color, frame_in):
    findings = check_content(frame_in(with_gap(make_pan(0, 10), 5, 8, color)), FPS)
    assert (findings.broken, findings.list_warnings(FPS)) == ("", ["is blank from 5.0 to 8.0 s"])


@pytest.mark.parametrize(("start", "stop"), [(0, 0.5), (2, 2.125), (3.5, 4)])
def test_fades_and_flashes_are_no_blank_stretches(start, stop):
    assert check_content(with_gap(make_pan(0, 4), start, stop), FPS) == ContentFindings("")


def test_the_result_of_score_frames_shows_what_the_check_found():
    with pytest.warns(UserWarning, match=r"broken from the start \(noise\)"):
        scores = score_frames(noise(), FPS, metrics="degradation,stable_time")
    assert (scores.broken, scores["degradation"].value, scores["stable_time"].value) == ("noise", 3.0, 0.0)
    assert scores["degradation"].parts["broken"] == "noise"
    assert "broken from the start" in repr(scores)
    assert score_frames(noise(), FPS, metrics="flickering").broken == "noise"
    scores = score_frames(with_gap(make_pan(0, 4), 2, 3), FPS, metrics="flickering")
    assert (scores.broken, scores.warnings) == ("", ("is blank from 2.0 to 3.0 s",))


@pytest.mark.parametrize("chunk", [1, 5, 100])
def test_the_result_depends_neither_on_the_chunks_nor_on_the_end_of_the_video(chunk):
    for parts, kind in (((noise(), make_pan(0, 9)), "noise"), ((make_pan(0, 3), *[noise()] * 3), "")):
        frames = np.concatenate(parts)
        check = ContentCheck(FPS)
        passed_on = [*check.watch(frames[start : start + chunk] for start in range(0, len(frames), chunk))]
        assert check.compute().broken == kind
        assert np.array_equal(np.concatenate(passed_on), frames)


def test_a_clip_of_two_frames_is_checked_but_thumbnails_are_not():
    assert check_content(noise()[:2], FPS).broken == "noise"
    assert check_content(noise()[:, :32], FPS).broken is None


@pytest.mark.slow
def test_no_real_opening_is_flagged():
    paths = sorted(shared_data("real", "videos").rglob("*.mp4"))
    assert paths
    for path in paths:
        fps = VideoReader(path).probe().fps
        opening = np.concatenate([*read_frames(path, num_frames=round(fps) + 1)])
        assert check_content(opening, fps).broken == "", path


@pytest.mark.slow
def test_a_real_failed_generation_is_found():
    frames = read_frames(shared_data("clips", "kandinsky5_failed_noise_121f.mp4"), num_frames=72)
    assert check_content(np.concatenate([*frames]), 24).broken == "noise"


@pytest.mark.parametrize("side", [16, 64])
def test_a_short_blank_continuation_is_no_fade(side):
    frames = np.zeros((24, side, side, 3), np.uint8)
    frames[:16, : side // 2] = 200
    frames[:16, :, : side // 2, 1] = 90
    for num_given, spans in ((16, ((16, 24),)), (0, ())):
        check = ContentCheck(10.0, num_given)
        check.update(frames)
        assert check.compute().blank_spans == spans


@pytest.mark.parametrize("chunk_size", [1, 7, 1000])
@pytest.mark.parametrize(("continuation", "kind"), [(noise, "noise"), (lambda: 0 * noise(), "blank"), (None, "")])
def test_the_frames_after_the_given_ones_get_their_own_verdict(continuation, kind, chunk_size):
    given = freeze(stills(1))
    frames = np.concatenate([given, continuation() if continuation else given])
    check = ContentCheck(FPS, len(given))
    for start in range(0, len(frames), chunk_size):
        check.update(frames[start : start + chunk_size])
    assert (check.compute().broken, check.compute().broken_continuation) == ("", kind)
