"""A video that was joined from chunks reads like a whole one, and real faults are still noticed."""

import av
import numpy as np
import pytest

from metrics.decoding.headers import read_frame_times
from metrics.decoding.reader import FrameFormat, VideoReader
from tests.support.chunked_videos import CHUNK_FRAMES, FPS, NUM_FRAMES, write_appended, write_timed, write_with_gaps

TS_PACKET_BYTES = 188


def read(path, rate=0.0):
    reader = VideoReader(path)
    fps = reader.probe().fps
    return fps, np.concatenate(list(reader.frames(wanted=FrameFormat(rate=rate)))), reader.condition


def assert_reads_as_whole(path, fps=FPS):
    actual_fps, frames, condition = read(path)
    assert (len(frames), condition.damaged, condition.uneven, condition.is_joined) == (NUM_FRAMES, 0, None, True)
    assert actual_fps == pytest.approx(fps, rel=1e-9)
    assert np.array_equal(read(path, rate=fps / 3)[1], frames[::3])
    assert read_frame_times(path)[1] == pytest.approx(np.arange(NUM_FRAMES) / fps, abs=0.002)


def assert_keeps_its_times(path, times):
    fps, _, condition = read(path)
    with av.open(str(path)) as container:
        assert fps == float(container.streams.video[0].average_rate) != FPS
    assert (condition.is_joined, condition.seconds) == (False, pytest.approx(times[-1], abs=1e-4))


@pytest.mark.parametrize("restarts", [False, True])
def test_appended_segments(tmp_path, restarts):
    assert_reads_as_whole(write_appended(tmp_path / "a.ts", restarts))


@pytest.mark.parametrize(
    ("name", "gap", "fps"),
    [
        ("a.mp4", 0.023, 24),
        ("a.mp4", 0.064, 24000 / 1001),
        ("a.mp4", -0.01, 16),
        ("a.mkv", 0.023, 24),
        ("a.mp4", 0.0005, 16),
        ("a.mp4", 0.0213, 50),
    ],
)
def test_gaps_at_the_joins(tmp_path, name, gap, fps):
    assert_reads_as_whole(write_with_gaps(tmp_path / name, gap, fps), fps)


@pytest.mark.parametrize("keyframe_interval", [1, 15, NUM_FRAMES])
@pytest.mark.parametrize(
    "times",
    [
        pytest.param([index * 64 // 30 / 64 for index in range(NUM_FRAMES)], id="a clock with 64 ticks per second"),
        pytest.param([index / FPS + index // 10 * 0.02 for index in range(NUM_FRAMES)], id="short stalls"),
    ],
)
def test_uneven_timestamps_are_no_joins_even_if_some_gaps_fall_on_keyframes(tmp_path, times, keyframe_interval):
    assert_keeps_its_times(write_timed(tmp_path / "a.mp4", times, keyframe_interval=keyframe_interval), times)


def test_tiny_gaps_between_keyframes_are_no_joins(tmp_path):
    times = [index / FPS + index // 10 * 0.0005 for index in range(NUM_FRAMES)]
    assert_keeps_its_times(write_timed(tmp_path / "a.mp4", times), times)


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param([1] * 11 + [2], id="a frame is dropped before each keyframe"),
        pytest.param([1] * 11 + [6.5], id="long gaps"),
        pytest.param([1, 1.3, 1.7], id="variable"),
        pytest.param([1, 1, 1, 1.7], id="stutter"),
        pytest.param([1] * 23 + [1.4] * 24, id="slows down"),
    ],
)
def test_other_timing_keeps_its_mean_rate(tmp_path, steps):
    times = np.cumsum([0, *np.resize(steps, NUM_FRAMES - 1)]) / FPS
    assert_keeps_its_times(write_timed(tmp_path / "a.mp4", times), times)


@pytest.mark.parametrize("skipped", [0, 1])
@pytest.mark.parametrize("frame", [5, CHUNK_FRAMES - 1, CHUNK_FRAMES, CHUNK_FRAMES + 1])
def test_a_lost_packet_is_damage_also_beside_a_join(tmp_path, frame, skipped):
    path = write_appended(tmp_path / "a.ts", restarts=True)
    with av.open(str(path)) as container:
        start = [packet.pos for packet in container.demux(video=0)][frame]
    content = path.read_bytes()
    lost = start + TS_PACKET_BYTES * skipped
    path.write_bytes(content[:lost] + content[lost + TS_PACKET_BYTES :])
    assert read(path)[2].damaged
