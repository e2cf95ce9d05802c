"""`score`, `run` and `compare` agree on which frames a file has, and when they are shown."""

import shutil
import sys
from dataclasses import replace
from pathlib import Path

import av
import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

import bench
from baselines.adapters.program.command import Command
from bench.cli import cli
from bench.store.store import Store
from generators.api import InitialChunk, Request
from generators.video_files import write_clip, write_images
from metrics.decoding import read_frames
from metrics.decoding.delays import Timeline
from tests.support.chunked_videos import write_timed, write_with_gaps

MOVING = np.random.default_rng(0).integers(0, 250, (32, 32, 32, 3), np.uint8)
FROZEN = MOVING[np.minimum(np.arange(32), 15)]


def write_webp(path, frames, duration):
    path.parent.mkdir(exist_ok=True)
    first, *rest = map(Image.fromarray, frames)
    first.save(path, save_all=True, append_images=rest, duration=duration, lossless=True)


def write_mp4(path, frames, fps):
    path.parent.mkdir(exist_ok=True)
    write_clip(path, frames, fps)


def records_of(folder):
    return Store(folder).records()


@pytest.fixture(autouse=True)
def in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))


@pytest.fixture
def earlier_results(tmp_path, monkeypatch):
    """Score a frozen WebP into "old" without expanding held frames, as earlier releases did."""
    write_webp(tmp_path / "model/a.webp", FROZEN, 125)
    with monkeypatch.context() as patch:
        patch.setattr("metrics.decoding.reader.read_timeline", lambda path: Timeline((1,) * 16, 4.0, 4.0))
        patch.setattr("bench.execution.external_scoring.READER_REVISION", 0)
        assert bench.score("model", "a ball", metrics="stillness", out="old").value.item() == 0


def test_merged_frames_are_scored_again_once_and_not_from_the_cache(earlier_results):
    command = ["score", "model", "--prompts", "a ball", "--metrics", "stillness", "--out", "old"]
    assert "scored again, because an earlier release counted each held frame" in CliRunner().invoke(cli, command).output
    (record,) = records_of("old")
    assert (record.num_frames, record.fps) == (32, 8.0)
    assert record.scores["stillness"].value == pytest.approx(100 * 16 / 31)
    assert "scored again" not in CliRunner().invoke(cli, command).output


@pytest.mark.slow
def test_report_warns_about_merged_frames_until_they_are_scored_again(earlier_results, blank_figures):
    def report():
        return CliRunner().invoke(cli, ["report", "old"]).output

    assert "The scores of 1 video of model are outdated: an earlier release counted each held frame" in report()
    assert "Run the same <code>score</code> command again" in Path("old/report/index.html").read_text()
    Path("model").rename("moved")
    assert "The scores of 1 video of model may be outdated" in report()
    Path("moved").rename("model")
    bench.score("model", "a ball", metrics="stillness", out="old")
    assert "outdated" not in report()


@pytest.mark.parametrize("video_is_gone", [False, True])
def test_compare_does_not_mix_merged_and_expanded_frames(earlier_results, video_is_gone):
    bench.score("model", "a ball", metrics="stillness", out="new", frames=16)
    if video_is_gone:
        shutil.rmtree("model")
    comparison = bench.compare("old", "new", "stillness")
    assert not comparison.passed
    assert "an earlier release read some of the videos differently" in comparison.failures["stillness"][0]


def test_breaks_warns_about_a_frame_that_a_variable_rate_video_holds(monkeypatch):
    monkeypatch.setattr("bench.analysis.temporal.single_video.transnet_version", lambda: "missing")
    with av.open("held.mp4", "w") as container:
        stream = container.add_stream("mpeg4", rate=16, width=32, height=32)
        for number, image in enumerate(MOVING[:20]):
            frame = av.VideoFrame.from_ndarray(image)
            frame.pts = number if number < 10 else number + 20
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    output = CliRunner().invoke(cli, ["breaks", "held.mp4"]).output
    assert "warning: held.mp4: states" in output
    assert "holds a frame for 1.3 s" in output  # 21 frames at 16 fps


def psnr(**options):
    table = bench.score("fast", reference="base", metrics="psnr", out="out", **options)
    return table.value.dropna().item()


@pytest.mark.parametrize("options", [{}, {"rate": 24}, {"rate": 8}])
def test_a_webp_with_rounded_delays_matches_its_reference(tmp_path, options):
    write_mp4(tmp_path / "base/a.mp4", MOVING, 24)
    write_webp(tmp_path / "fast/a.webp", MOVING + 2, 41)
    assert psnr(**options) == pytest.approx(42.11, abs=0.01)


def test_an_assumed_frame_rate_does_not_contradict_a_stated_one(tmp_path):
    write_images(tmp_path / "base/a", MOVING)
    write_mp4(tmp_path / "fast/a.mp4", MOVING + 2, 16)
    assert psnr() == pytest.approx(42.11, abs=0.01)


@pytest.mark.slow
def test_a_second_command_keeps_the_resampled_frame_rate(tmp_path):
    write_images(tmp_path / "a", MOVING)
    for _ in range(2):
        bench.score("a", metrics="stillness", out="out", fps=16, rate=8)
    assert [record.fps for record in records_of("out")] == [8]


def test_every_video_in_numpy_files_is_scored(blank_figures):
    np.save("clip.npy", MOVING)
    np.savez("samples.npz", np.stack([MOVING[::-1], FROZEN]))
    table = bench.score(["clip.npy", "samples.npz"], metrics="stillness", out="out", fps=8)
    assert sorted(table.value) == pytest.approx([0, 0, 100 * 16 / 31])
    store = Store("out")
    np.testing.assert_array_equal(np.concatenate(list(store.frames(store.records()[-1]))), FROZEN)


def write_lossy_mp4(path):
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=8)
        stream.codec_context.width, stream.codec_context.height = 32, 32
        stream.codec_context.pix_fmt = "yuv420p"
        for frame in MOVING:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, "rgb24")))
        container.mux(stream.encode())


def generate_by_copying(source, count):
    copy = "copytree" if source.is_dir() else "copy"
    argv = [sys.executable, "-c", f"import shutil, sys; shutil.{copy}(*sys.argv[1:])", str(source), "{out}"]
    return list(
        Command(argv=argv).generate(Request("a ball", 0, count, 32, 32, 8.0), InitialChunk(MOVING[:0], MOVING[:0]))
    )


def test_program_output_is_decoded_as_score_decodes_it(tmp_path):
    write_lossy_mp4(tmp_path / "a.mp4")
    chunks = generate_by_copying(tmp_path / "a.mp4", 32)
    np.testing.assert_array_equal(np.concatenate(chunks), np.concatenate(list(read_frames(tmp_path / "a.mp4"))))


def test_program_output_frames_are_ordered_as_score_orders_them(tmp_path):
    (tmp_path / "frames").mkdir()
    for name, frame in zip(("t0", "t0.25", "t0.5"), MOVING, strict=False):
        Image.fromarray(frame).save(tmp_path / f"frames/{name}.png")
    np.testing.assert_array_equal(np.concatenate(generate_by_copying(tmp_path / "frames", 3)), MOVING[:3])


PROGRAM_PROFILE = """
name = "copies"
[video]
num_frames = 32
height = 32
width = 32
fps = 8.0
[run]
executor = "serial"
workers = 0
threads = 1
dtype = "float32"
device = "cpu"
prompts = "mini"
num_prompts = 1
seeds = [0]
metrics = ["scuts"]
[first_chunk]
weights = "mini:text_to_video"
[methods.lossy]
class = "command"
argv = ["cp", "FOLDER/lossy.mp4", "{out}"]
[methods.lossless]
class = "command"
argv = ["cp", "FOLDER/lossless.mp4", "{out}"]
"""


@pytest.mark.slow
def test_run_records_whether_a_program_compressed_its_output(tmp_path, blank_figures):
    write_lossy_mp4(tmp_path / "lossy.mp4")
    write_mp4(tmp_path / "lossless.mp4", MOVING, 8)
    (tmp_path / "copies.toml").write_text(PROGRAM_PROFILE.replace("FOLDER", str(tmp_path)))
    result = CliRunner().invoke(cli, ["run", "--profile", "copies.toml", "--methods", "lossy,lossless", "--out", "out"])
    assert result.exit_code == 0, result.output
    assert {record.method: record.lossy for record in records_of("out")} == {"lossy": True, "lossless": False}


@pytest.mark.parametrize("reference", ["original", "changed"])
@pytest.mark.parametrize("size", ["64x36", "32x18", "32x32"])
@pytest.mark.parametrize("change", ["stretched", "extended"])
def test_size_aligns_a_video_with_a_reference_of_another_aspect_ratio(tmp_path, reference, size, change):
    levels = np.random.default_rng(0).integers(30, 226, (6, 8), np.uint8)
    scene = Image.fromarray(levels).resize((64, 48), Image.Resampling.BICUBIC).convert("RGB")
    original = scene.crop((0, 6, 64, 42))
    changed = original.resize((64, 48)) if change == "stretched" else scene
    for name, picture in {"original": original, "changed": changed}.items():
        write_mp4(tmp_path / name / "a.mp4", np.stack([picture] * 4), 8)
    video = "changed" if reference == "original" else "original"
    result = CliRunner().invoke(cli, f"score {video} --reference {reference} --metrics psnr --size {size} --out out")
    assert result.exit_code == (size == "32x32"), result.output
    (record,) = (record for record in records_of("out") if record.method == video)
    if size == "32x32":
        assert (record.scores["psnr"].value, record.scores["psnr"].reason.split()[-1]) == (None, "64x36")
        return
    assert record.scores["psnr"].value > 35
    gate = CliRunner().invoke(cli, f"compare out:{reference} out:{video} --reference --margin psnr=35 --fail-if-worse")
    assert gate.exit_code == 0, gate.output


@pytest.mark.parametrize("options", [{}, {"rate": 8}])
def test_only_joined_videos_are_scored_again_and_then_equal_the_whole_video(monkeypatch, options):
    write_with_gaps("joined/a.mp4", 0.023)
    write_with_gaps("whole/a.mp4", 0)
    with monkeypatch.context() as patch:
        patch.setattr("metrics.decoding.joins.MIN_STEADY_STEPS", 10**6)
        bench.score(["joined", "whole"], "a wall", metrics="flickering", out="old", **options)
    for record in records_of("old"):
        Store("old").save(replace(record, is_joined=None))
    bench.score(["joined", "whole"], "a wall", metrics="flickering", out="old", **options)
    joined, whole = sorted(records_of("old"), key=lambda record: record.method)
    assert (joined.is_joined, whole.is_joined) == (True, None)
    assert (joined.fps, joined.flags) == (whole.fps, whole.flags)
    assert joined.scores["flickering"].value == whole.scores["flickering"].value


@pytest.mark.parametrize("options", [{}, {"rate": 8}])
def test_only_videos_that_were_mistaken_for_joined_are_scored_again(options):
    write_with_gaps("joined/a.mp4", 0.023)
    write_with_gaps("whole/a.mp4", 0)
    write_timed("recorded/a.mp4", [index * 64 // 30 / 64 for index in range(48)], keyframe_interval=48)
    models = ["joined", "recorded", "whole"]
    bench.score(models, "a wall", metrics="flickering", out="old", **options)
    expected = {record.method: record.fps for record in records_of("old")}
    for record in records_of("old"):
        misread = {"is_joined": True, "fps": options.get("rate", 32.0)} if record.method == "recorded" else {}
        Store("old").save(replace(record, reader_revision=1, **misread))
    bench.score(models, "a wall", metrics="flickering", out="old", **options)
    assert {record.method: record.fps for record in records_of("old")} == expected
    assert [record.method for record in records_of("old") if record.reader_revision > 1] == ["recorded"]
