"""Held frames, rounded frame rates, and resampling to a lower rate."""

from fractions import Fraction

import av
import numpy as np
import pytest
from PIL import Image

from bench.formats.common_format import VideoSpec, suggest_format_options
from metrics.decoding import FrameFormat, VideoReader, probe, read_frames
from metrics.decoding.delays import build_timeline
from metrics.decoding.headers import read_frame_times, read_header
from metrics.decoding.rates import GIF_STEP, MILLISECOND_STEP, FrameSelector, same_rate, with_rounding
from metrics.decoding.revisions import change_since_first_revision
from metrics.errors import VideoError


def write_animation(path, levels, duration):
    images = [Image.new("RGB", (16, 16), (level, level, level)) for level in levels]
    options = {"lossless": True} if path.suffix == ".webp" else {}
    images[0].save(path, save_all=True, append_images=images[1:], duration=duration, **options)
    return path


def write_mp4(path, count, fps, jitter_ms=0, dropped=()):
    """Write a lossless MP4 whose gray level is the frame's index."""
    offsets = np.random.default_rng(0).integers(-jitter_ms, jitter_ms + 1, count)
    offsets[0] = 0
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264rgb", rate=fps, options={"qp": "0"})
        stream.codec_context.width, stream.codec_context.height = 16, 16
        stream.codec_context.pix_fmt = "rgb24"
        stream.codec_context.time_base = Fraction(1, 120_000)
        for index in sorted(set(range(count)) - set(dropped)):
            frame = av.VideoFrame.from_ndarray(np.full((16, 16, 3), index, np.uint8), "rgb24")
            frame.pts = round(120_000 * index / fps) + 120 * int(offsets[index])
            frame.time_base = Fraction(1, 120_000)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return path


def read_levels(path, rate=0):
    frame_format = FrameFormat(rate=rate)
    levels = np.concatenate(list(read_frames(path, wanted=frame_format)))[:, 0, 0, 0].tolist()
    fps, times = read_frame_times(path)
    assert len(levels) == (sum(map(FrameSelector(fps, rate).keeps, times)) if rate else read_header(path).num_frames)
    return levels


@pytest.mark.parametrize("extension", ["webp", "png", "gif"])
@pytest.mark.parametrize("fps", [8, 10, 12, 16, 24])
@pytest.mark.parametrize("rounding", [int, float])
def test_held_frames_are_expanded(tmp_path, extension, fps, rounding):
    levels = [0, 0, 0, *range(10, 130, 10), *[200] * 17]
    path = write_animation(tmp_path / f"a.{extension}", levels, rounding(1000 / fps))
    with Image.open(path) as image:
        assert image.n_frames == 14
    assert read_levels(path) == levels
    assert read_header(path).num_frames == 32
    assert same_rate(probe(path).fps, fps)


@pytest.mark.parametrize(
    ("delays", "repeats"),
    [
        ([40, 40, 50, 40, 40, 40, 50], [1] * 7),
        ([20, 10, 20, 20, 10, 20], [1] * 6),
        ([20, 100, 100, 100, 100], [1] * 5),
        ([100, 0, 100, 300], [1, 1, 1, 3]),
        ([100, 3000], [1, 30]),
        ([200, 200, 100, 200, 100, 200], [2, 2, 1, 2, 1, 2]),
    ],
)
def test_only_long_delays_count_as_held(delays, repeats):
    assert list(build_timeline(delays, GIF_STEP).repeats) == repeats


def test_expansion_past_the_limit_is_rejected(tmp_path):
    path = write_animation(tmp_path / "a.webp", [0, 10, 20], [40, 40, 3_600_000])
    with pytest.raises(VideoError, match="adds 89,999 frames, and the limit is 20,000"):
        probe(path)


@pytest.mark.parametrize(
    ("delay", "step", "other", "same"),
    [
        (41, MILLISECOND_STEP, 24, True),
        (41, MILLISECOND_STEP, 25, True),
        (42, MILLISECOND_STEP, 25, False),
        (40, GIF_STEP, 24, True),
        (80, GIF_STEP, 12, True),
        (60, GIF_STEP, 16, True),
        (40, GIF_STEP, 20, False),
        (40, GIF_STEP, 30, False),
        (40, 0, 24, False),
    ],
)
def test_rates_are_equal_only_up_to_the_rounding_of_their_format(delay, step, other, same):
    assert same_rate(with_rounding(1000 / delay, step), other) is same


@pytest.mark.parametrize(("name", "fps", "rate"), [("a.gif", 12, 12), ("a.webp", 24, 24), ("a.gif", 24, 8)])
def test_rounded_delays_lose_no_frames_when_resampled(tmp_path, name, fps, rate):
    path = write_animation(tmp_path / name, range(96), int(1000 / fps))
    assert read_levels(path, rate) == list(range(0, 96, fps // rate))


@pytest.mark.parametrize("rate", [24, 12, 8])
def test_jitter_does_not_change_the_selected_frames(tmp_path, rate):
    path = write_mp4(tmp_path / "a.mp4", 96, 24, jitter_ms=2)
    assert read_levels(path, rate) == list(range(0, 96, 24 // rate))


def test_the_nearest_frame_is_selected_and_irregular_steps_are_flagged(tmp_path):
    path = write_mp4(tmp_path / "a.mp4", 24, 24)
    assert read_levels(path, 10) == [round(tick * 2.4) for tick in range(10)]
    for rate, flags in ((10, ("irregular steps from 24 to 10 fps",)), (8, ())):
        reader = VideoReader(path)
        list(reader.frames(wanted=FrameFormat(rate=rate)))
        assert reader.condition.flags() == flags


def test_a_pause_in_a_variable_rate_video_is_flagged(tmp_path):
    reader = VideoReader(write_mp4(tmp_path / "a.mp4", 96, 24, dropped=range(25, 72)))
    list(reader.frames())
    (flag,) = reader.condition.flags()
    assert flag.endswith("fps, holds a frame for 2.0 s")


def test_an_expanded_gif_is_not_flagged(tmp_path):
    reader = VideoReader(write_animation(tmp_path / "a.gif", [0, 10, *[20] * 20, 30, 40], 100))
    list(reader.frames())
    assert reader.condition.flags() == ()


def test_only_videos_that_read_differently_are_outdated(tmp_path):
    video = write_mp4(tmp_path / "a.mp4", 24, 24)
    assert not change_since_first_revision(video, None)
    assert not change_since_first_revision(video, FrameFormat(rate=8))
    assert "nearest" in change_since_first_revision(video, FrameFormat(rate=10))
    assert not change_since_first_revision(write_animation(tmp_path / "a.gif", [0, 9, 99], 100), None)
    assert "held" in change_since_first_revision(write_animation(tmp_path / "b.gif", [0, 9, 9, 99], 100), None)


@pytest.mark.parametrize(
    ("rates", "advice"),
    [
        ((16, 24), "--rate 8"),
        ((24, 30), "--rate 6"),
        ((8, 16), "--rate 8"),
        ((with_rounding(12.5, GIF_STEP), 24), "--rate 12"),
    ],
)
def test_the_advised_rate_divides_all_rates(rates, advice):
    assert suggest_format_options([VideoSpec(32, 32, rate, 2 * int(rate)) for rate in rates]) == advice


def test_no_rate_is_advised_that_causes_judder():
    assert suggest_format_options([VideoSpec(32, 32, 24, 48), VideoSpec(32, 32, 25, 50)]) == ""
    advice = suggest_format_options([VideoSpec(32, 32, 24, 48), VideoSpec(64, 64, 25, 50)])
    assert advice.startswith("--size 32x32 (no usable --rate divides all frame rates")
