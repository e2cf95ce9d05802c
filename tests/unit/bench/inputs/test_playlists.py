"""The segments of a streamed video never count as videos, and the advised command joins them."""

import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

from bench.errors import ConfigError
from bench.inputs.collection import collect
from metrics.decoding.reader import probe, read_frames
from tests.support.chunked_videos import FPS, write_segments, write_with_gaps

pytestmark = pytest.mark.usefixtures("workdir")

needs_ffmpeg = pytest.mark.skipif(not shutil.which("ffmpeg") or not shutil.which("sh"), reason="needs FFmpeg's program")


def write_playlist(segments, first=0, end="#EXT-X-ENDLIST", prefix=""):
    lines = ["#EXTM3U", "#EXT-X-TARGETDURATION:1", f"#EXT-X-MEDIA-SEQUENCE:{first}"]
    lines += [f"#EXTINF:0.5,\n{prefix}{segment.name}" for segment in segments[first:]]
    segments[0].with_name("0.m3u8").write_text("\n".join([*lines, end, ""]))


def read_advice(*paths, manifest=""):
    with pytest.raises(ConfigError, match="playlist of one streamed video") as refusal:
        collect(paths, "a wall", manifest)
    return str(refusal.value).partition("\n")[2]


def assert_joins_into(advice, joined, parts):
    subprocess.run(["sh", "-ec", advice], check=True, capture_output=True, stdin=subprocess.DEVNULL, timeout=60)
    expected = np.concatenate([frames for part in parts for frames in read_frames(part)])
    assert np.array_equal(np.concatenate(list(read_frames(joined))), expected)
    assert probe(joined).fps == FPS
    assert [Path(video.path) for video in collect([str(Path(joined).parent)], "a wall", "")] == [Path(joined)]


@pytest.mark.parametrize("argument", ["ours", "ours/*.ts", "ours/part1.ts", "ours/0.m3u8"])
def test_every_way_to_name_the_segments_gets_the_same_advice(argument):
    write_playlist(write_segments("ours"))
    assert "ffmpeg -i ours/0.m3u8 -an -c copy ours-joined/0.mp4" in read_advice(argument).replace("\\", "/")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_playlist_that_ffmpeg_cannot_read_is_bypassed(encoding):
    write_playlist(write_segments("ours"))
    Path("ours/0.m3u8").write_text(Path("ours/0.m3u8").read_text(), encoding)
    assert "concat:" in read_advice("ours")


def test_dropped_segments_are_found_by_the_number_that_counts():
    segments = [part.rename(f"ours/seg-{index}-v1.ts") for index, part in enumerate(write_segments("ours"))]
    write_playlist(segments, first=2)
    assert "|".join(map(str, segments)) in read_advice("ours")


def test_each_stream_keeps_its_folders_name():
    for folder in ("runs/a/fox", "runs/a/owl", "runs/b/fox"):
        write_playlist(write_segments(folder))
    targets = [line.split()[-1] for line in read_advice("runs").replace("\\", "/").splitlines() if "ffmpeg" in line]
    assert targets == ["runs-joined/a/fox.mp4", "runs-joined/a/owl.mp4", "runs-joined/b/fox.mp4"]


def test_several_bit_rates_and_the_sound_are_one_video():
    for folder in ("audio", "high", "low"):
        write_playlist(write_segments(f"ours/{folder}"))
    Path("ours/fox.m3u8").write_text(
        '#EXTM3U\n#EXT-X-MEDIA:TYPE=AUDIO,URI="audio/0.m3u8"\n'
        "#EXT-X-STREAM-INF:BANDWIDTH=900\nlow/0.m3u8\n#EXT-X-STREAM-INF:BANDWIDTH=2000,CODECS=x\nhigh/0.m3u8\n"
    )
    _, command = read_advice("ours").replace("\\", "/").splitlines()
    assert command.strip() == "ffmpeg -i ours/high/0.m3u8 -an -c copy ours-joined/fox.mp4"


def test_a_manifest_cannot_list_segments():
    write_playlist(write_segments("ours"))
    Path("videos.csv").write_text("path,method\nours/part0.ts,ours\nours/part1.ts,ours\n")
    assert "ffmpeg" in read_advice(manifest="videos.csv")


def test_whole_videos_are_accepted_beside_a_players_list_and_beside_a_stream():
    videos = write_segments("ours")
    Path("ours/all.m3u8").write_text("#EXTM3U\n" + "".join(f"#EXTINF:1,Clip\n{video.name}\n" for video in videos))
    assert len(collect(["ours"], "a wall", "")) == len(videos)
    write_playlist(videos)
    assert len(collect([str(write_with_gaps("ours/whole.mp4", 0))], "a wall", "")) == 1


@needs_ffmpeg
@pytest.mark.slow
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("options", [{}, {"end": ""}, {"first": 2}, {"prefix": "https://example.org/live/"}], ids=str)
def test_the_advice_joins_all_segments_of_an_hls_stream(options, restarts):
    segments = write_segments("my model", restarts)
    write_playlist(segments, **options)
    assert_joins_into(read_advice("my model"), f"my model-joined/0.{'ts' if options else 'mp4'}", segments)


@needs_ffmpeg
@pytest.mark.slow
@pytest.mark.parametrize("folder", ["ours", "ours/0"])
@pytest.mark.parametrize(
    "output",
    [
        "-hls_time 0.5 -hls_segment_type fmp4 -hls_list_size 0 {}/0.m3u8",
        "-hls_time 0.5 -hls_segment_type fmp4 -hls_list_size 2 {}/0.m3u8",
        "-seg_duration 0.5 {}/0.mpd",
        "-seg_duration 0.5 -use_template 0 -media_seg_name part$Number$.mp4 {}/0.mpd",
    ],
)
def test_the_advice_joins_fragmented_mp4_files(output, folder):
    whole = write_with_gaps("whole.mp4", 0)
    Path(folder).mkdir(parents=True)
    subprocess.run(["ffmpeg", "-v", "error", "-i", whole, "-c", "copy", *output.format(folder).split()], check=True)
    assert_joins_into(read_advice("ours"), "ours-joined/0.mp4", [whole])
