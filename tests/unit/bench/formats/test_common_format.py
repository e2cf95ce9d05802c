"""`score --size --rate --frames` converts videos to one resolution, frame rate and length."""

import re
from pathlib import Path

import av
import numpy as np
import pytest

import bench
from bench.cli import main
from bench.config.prompt import Prompt
from bench.formats.common_format import VideoSpec, advise_on_formats, common_spec, suggest_format_options
from bench.store.ffv1 import VideoWriter
from bench.store.records import Record
from bench.store.store import Store
from metrics.decoding import FrameFormat, read_frames
from metrics.errors import VideoError


def film(path: Path, width: int, height: int, fps: int, seconds: int = 2) -> Path:
    """Write a lossless video whose gray level encodes time, with a dark left edge."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream("ffv1", rate=fps)
        stream.codec_context.width, stream.codec_context.height = width, height
        stream.codec_context.pix_fmt = "bgr0"
        for number in range(seconds * fps):
            image = np.full((height, width, 3), 50 + 100 * number // fps, np.uint8)
            image[:, : width // 8] = 0
            container.mux(stream.encode(av.VideoFrame.from_ndarray(image, "rgb24")))
        container.mux(stream.encode(None))
    return path


def test_videos_of_different_formats_are_converted_to_one(tmp_path: Path) -> None:
    frame_format = FrameFormat(width=32, height=32, rate=8)
    wide = np.concatenate([*read_frames(film(tmp_path / "a.mkv", 96, 48, fps=24), wanted=frame_format)])
    tall = np.concatenate([*read_frames(film(tmp_path / "b.mkv", 32, 40, fps=8), wanted=frame_format)])
    assert wide.shape == tall.shape == (16, 32, 32, 3)
    assert wide[:, 16, 16, 0].tolist() == tall[:, 16, 16, 0].tolist() == [50 + 100 * n // 8 for n in range(16)]
    assert wide[0, 16, 0, 0] == 50  # cropped left and right; the tall video is cropped top and bottom
    assert tall[0, 16, 0, 0] == 0


def test_resampling_drops_frames_and_never_adds_any(tmp_path: Path) -> None:
    slow = film(tmp_path / "a.mkv", 32, 32, fps=8)
    with pytest.raises(VideoError, match=r"has 8 fps .* upsampled to 16 fps\. Set --rate to the greatest common div"):
        list(read_frames(slow, wanted=FrameFormat(rate=16)))
    assert sum(map(len, read_frames(slow, wanted=FrameFormat(rate=16, stated_fps=32)))) == 8


@pytest.mark.slow
def test_records_store_the_converted_format(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for name, shape in {"ours": (96, 48, 24), "theirs": (32, 40, 10)}.items():
        (tmp_path / name).mkdir()
        film(tmp_path / name / "a.mkv", *shape)
    words, out = [str(tmp_path / "ours"), str(tmp_path / "theirs")], tmp_path / "out"
    options = ["--metrics", "scuts", "--out", str(out), "--size", "32x32", "--rate", "8", "--frames", "12"]
    with pytest.raises(SystemExit, match="0"):
        main(["score", *words, *options])
    assert "videos are converted to 32x32, 8 fps while decoding" in capsys.readouterr().err
    records = [*Store(str(out)).load_records()[0]]
    assert {(r.width, r.height, r.fps, r.num_frames) for r in records} == {(32, 32, 8.0, 12)}
    shown = np.concatenate([*Store(str(out)).frames(records[0])])[11]
    assert (shown.shape, shown[16, 16, 0]) == ((32, 32, 3), 50 + 100 * 11 // 8)
    plain = bench.score(words, metrics="scuts", out=tmp_path / "plain", cache=False)
    assert "match, pass --size 32x25\n  (no usable --rate divides all frame rates" in capsys.readouterr().err
    same = bench.score(words, metrics="scuts", out=tmp_path / "same", cache=False, size=(32, 32), rate=8, frames=12)
    assert {*same.record.map(lambda path: Path(path).name)} == {f"{record.key}.json" for record in records}
    assert not {*same.record.map(lambda path: Path(path).name)} & {*plain.record.map(lambda path: Path(path).name)}


@pytest.mark.parametrize(
    ("options", "sentence"),
    [
        (["--size", "576"], "--size: '576' is not a valid resolution. Give width and height"),
        (["--rate", "fast"], "--rate: 'fast' is not a valid frame rate"),
        (["--rate", "8", "--seams", "16"], "--seams and --chunk cannot be combined with --rate"),
    ],
)
def test_invalid_format_options_are_rejected(
    tmp_path: Path, options: list[str], sentence: str, capsys: pytest.CaptureFixture[str]
) -> None:
    film(tmp_path / "a.mkv", 32, 32, fps=8)
    with pytest.raises(SystemExit, match="2"):
        main(["score", str(tmp_path / "a.mkv"), "--metrics", "scuts", "--out", str(tmp_path / "out"), *options])
    assert sentence in capsys.readouterr().err


@pytest.mark.slow
def test_corrected_frame_rate_does_not_reuse_cached_frames(tmp_path: Path) -> None:
    film(tmp_path / "a.mkv", 32, 32, fps=16)

    def exposure(out: str, **options: object) -> float:
        table = bench.score(tmp_path / "a.mkv", metrics="exposure", rate=8, frames=12, out=tmp_path / out, **options)
        return table.value.item()

    assert exposure("stated") != exposure("corrected", fps=8) == exposure("uncached", fps=8, cache=False)


def test_videos_without_a_frame_rate_do_not_inherit_the_target_rate() -> None:
    message = suggest_format_options(
        [VideoSpec(32, 32, 16.0, 32), VideoSpec(32, 32, 8.0, 16), VideoSpec(32, 32, 0.0, 16)]
    )
    assert message == "--rate 8 (some videos have no frame rate; give it in the fps column of a manifest)"


@pytest.mark.slow
def test_plan_and_report_name_the_same_options(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], blank_figures: None
) -> None:
    for name, (side, frames) in {"ours/a": (48, 30), "ours/b": (32, 18), "theirs/a": (40, 24)}.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        with VideoWriter(tmp_path / f"{name}.mkv", 8) as video:
            video.write(np.zeros((frames, side, side, 3), np.uint8))
    bench.score([tmp_path / "ours", tmp_path / "theirs"], metrics="scuts", out=tmp_path / "out", cache=False)
    note = "differ in resolution and length. To make them match, pass --size 32x32 --frames 18"
    assert note in capsys.readouterr().err
    page = bench.report(tmp_path / "out").read_text(encoding="utf-8")
    assert "score them with --size 32x32 --frames 18" in page
    assert "≠ Not compared with the other models" in " ".join(page.split())
    assert "No difference is significant" not in page


@pytest.mark.slow
def test_the_plan_suggests_the_remaining_format_options(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for name, (side, fps, frames) in {"ours": (48, 16, 48), "theirs": (32, 8, 20)}.items():
        (tmp_path / name).mkdir()
        with VideoWriter(tmp_path / name / "a.mkv", fps) as video:
            video.write(np.zeros((frames, side, side, 3), np.uint8))
    command = ["score", f"{tmp_path}/ours", f"{tmp_path}/theirs", "--metrics", "scuts", "--out", f"{tmp_path}/out"]
    options = ["--size", "32x32", "--rate", "8", "--frames", "20"]
    for given in (0, 2, 4, 6):
        main([*command, *options[:given], "--dry-run"])
        said = re.findall("To make them match, pass (.*?)(?: \\(.*)?\n", capsys.readouterr().err)
        assert " ".join(said) == " ".join(options[given:])


def test_equal_frame_counts_suggest_a_wrong_frame_rate():
    slow, fast = VideoSpec(96, 64, 16, 81), VideoSpec(96, 64, 24, 81)
    assert "with --fps 16 or --fps 24 instead" in suggest_format_options([slow, fast])
    assert suggest_format_options([fast], generated=[slow]).startswith("--fps 16 (only if a file states a wrong")
    assert suggest_format_options([slow, fast._replace(frames=121)]) == "--rate 8"
    cut = Record("k", "a", "a", Prompt("p", ""), 0, "ok", "", "", 81, 64, 96, 24.0, flags=("first 81 frames",))
    assert "--fps" not in suggest_format_options([slow, VideoSpec.of(cut)])


@pytest.mark.parametrize(
    ("sizes", "advised", "kept"),
    [
        ([(832, 480), (480, 832)], (480, 480), "58%"),
        ([(1280, 720), (480, 832)], (480, 474), "57%"),
        ([(832, 480), (512, 512)], (512, 512), "58%"),
    ],
)
def test_advised_size_keeps_half_of_every_picture_and_states_the_crop(sizes, advised, kept):
    specs = [VideoSpec(*size, 16, 81) for size in sizes]
    assert common_spec(specs)[:2] == advised
    assert f"videos to {kept} of their picture" in suggest_format_options(specs)


def test_a_size_that_generated_videos_dictate_states_the_crop():
    advice = suggest_format_options([VideoSpec(480, 832, 16, 81)], generated=[VideoSpec(832, 480, 16, 81)])
    assert advice.startswith("--size 832x480 (")
    assert "crops the 480x832 videos to 33%" in advice


def test_only_lengths_that_differ_between_models_lead_to_report_frames():
    def advise(first: tuple[int, int], second: tuple[int, int], width: int = 64) -> str:
        videos = [("a", 64, first), ("b", width, second)]
        records = [
            Record("k", name, name, Prompt("p", f"prompt {n}"), 0, "ok", "", "", frames, 64, side, 16.0, source="a.mp4")
            for name, side, lengths in videos
            for n, frames in enumerate(lengths)
        ]
        return advise_on_formats(records, "my results")

    assert advise((81, 161), (81, 161)) == ""
    assert advise((81, 161), (161, 161)).endswith("python -m bench report 'my results' --frames 81")
    assert advise((81, 81), (161, 161), width=72).endswith("score again with --size 64x64 --frames 81")
