"""The segments of a streamed video never count as videos, and a command is advised only if it joins them all."""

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
    return str(refusal.value)


def read_commands(*paths):
    return [line.strip() for line in read_advice(*paths).splitlines() if line.startswith("  ")]


def assert_asks_for_a_whole_file(argument, reason):
    advice = read_advice(argument)
    assert (reason in advice, "one whole file" in advice, "ffmpeg " in advice) == (True, True, False)


def assert_joins_into(commands, joined, parts):
    script = "\n".join(commands)
    subprocess.run(["sh", "-ec", script], check=True, capture_output=True, stdin=subprocess.DEVNULL, timeout=60)
    expected = np.concatenate([frames for part in parts for frames in read_frames(part)])
    assert np.array_equal(np.concatenate(list(read_frames(joined))), expected)
    assert probe(joined).fps == FPS
    assert [Path(video.path) for video in collect([str(Path(joined).parent)], "a wall", "")] == [Path(joined)]


@pytest.mark.parametrize("argument", ["ours", "ours/*.ts", "ours/part1.ts", "ours/0.m3u8"])
def test_every_way_to_name_the_segments_gets_the_same_advice(argument):
    write_playlist(write_segments("ours"))
    assert "ffmpeg -i ours/0.m3u8 -an -c copy ours-joined/0.mp4" in read_advice(argument).replace("\\", "/")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_playlist_in_another_encoding_gets_no_command(encoding):
    write_playlist(write_segments("ours"))
    Path("ours/0.m3u8").write_text(Path("ours/0.m3u8").read_text(), encoding)
    assert_asks_for_a_whole_file("ours", "UTF-8")


@pytest.mark.parametrize(
    ("options", "reason"),
    [({"first": 1}, "the start"), ({"end": ""}, "the end"), ({"prefix": "https://example.org/live/"}, "not here")],
)
@pytest.mark.parametrize("argument", ["ours", "ours/part0.ts", "ours/0.m3u8"])
def test_an_incomplete_playlist_gets_no_command(options, reason, argument):
    write_playlist(write_segments("ours"), **options)
    assert_asks_for_a_whole_file(argument, reason)


def test_a_missing_segment_or_a_list_of_whole_mp4_files_gets_no_command():
    segments = [segment.rename(segment.with_suffix(".mp4")) for segment in write_segments("ours")]
    write_playlist(segments)
    assert_asks_for_a_whole_file("ours", "#EXT-X-MAP")
    segments[1].unlink()
    assert_asks_for_a_whole_file("ours", "not here")


def test_a_playlist_that_states_that_it_is_complete_may_start_at_any_number():
    write_playlist(write_segments("ours"), first=1, end="#EXT-X-PLAYLIST-TYPE:VOD\n#EXT-X-ENDLIST")
    assert len(read_commands("ours")) == 2


def test_each_video_gets_either_one_command_or_a_reason():
    write_playlist(write_segments("ours/fox"))
    shutil.copy("ours/fox/0.m3u8", "ours/fox/1.m3u8")
    write_playlist(write_segments("ours/owl"), end="")
    (command,) = (command for command in read_commands("ours") if command.startswith("ffmpeg"))
    assert "fox" in command
    assert "ours/owl/0.m3u8 lacks the end" in read_advice("ours").replace("\\", "/")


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
    _, command = read_commands("ours")
    assert command.replace("\\", "/") == "ffmpeg -i ours/high/0.m3u8 -an -c copy ours-joined/fox.mp4"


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
def test_the_advice_joins_all_segments_of_an_hls_stream(restarts):
    segments = write_segments("my model", restarts)
    write_playlist(segments)
    assert_joins_into(read_commands("my model"), "my model-joined/0.mp4", segments)


@needs_ffmpeg
@pytest.mark.slow
@pytest.mark.parametrize("folder", ["ours", "ours/0"])
@pytest.mark.parametrize(
    ("output", "reason"),
    [
        ("-hls_time 0.5 -hls_segment_type fmp4 -hls_list_size 0 {}/0.m3u8", ""),
        ("-hls_time 0.5 -hls_segment_type fmp4 -hls_list_size 2 {}/0.m3u8", "the start"),
        ("-seg_duration 0.5 {}/0.mpd", "DASH"),
        ("-seg_duration 0.5 -use_template 0 -media_seg_name part$Number$.mp4 {}/0.mpd", "DASH"),
    ],
)
def test_fragmented_mp4_files_are_joined_only_from_a_complete_hls_playlist(output, reason, folder):
    whole = write_with_gaps("whole.mp4", 0)
    Path(folder).mkdir(parents=True)
    subprocess.run(["ffmpeg", "-v", "error", "-i", whole, "-c", "copy", *output.format(folder).split()], check=True)
    if reason:
        assert_asks_for_a_whole_file("ours", reason)
    else:
        assert_joins_into(read_commands("ours"), "ours-joined/0.mp4", [whole])
