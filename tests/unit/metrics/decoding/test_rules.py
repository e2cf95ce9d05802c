"""The decoding rules on synthetic files: orientation, bit depth, folders, animations, frame rates and paths."""

import os
import struct
import sys
from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import numpy as np
import pytest
from PIL import Image

from metrics.decoding import Probe, VideoReader, probe, read_frames, source_kind
from metrics.errors import VideoError
from metrics.features.cache import content_hash

Video = np.ndarray[Any, np.dtype[np.uint8]]


def read(path: Path) -> Video:
    return np.concatenate(list(read_frames(path)))


def read_error(path: Path) -> VideoError:
    with pytest.raises(VideoError) as caught:
        read(path)
    assert str(path) in str(caught.value)
    return caught.value


def write(
    path: Path, codec: str = "mpeg4", pixels: str = "yuv420p", fps: int = 10, size: tuple[int, int] = (64, 48)
) -> Path:
    rng = np.random.default_rng(0)
    with av.open(str(path), "w") as container:
        stream = container.add_stream(codec, rate=fps)
        stream.codec_context.width, stream.codec_context.height = size
        stream.codec_context.pix_fmt = pixels
        for i in range(6):
            shades = rng.integers(0, 256, (2, 2, 3), dtype=np.uint8)
            image = np.ascontiguousarray(np.kron(shades, np.ones((size[1] // 2, size[0] // 2, 1), np.uint8)))
            frame = av.VideoFrame.from_ndarray(image, format="rgb24")
            frame.pts, frame.time_base = i, Fraction(1, fps)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return path


# -- orientation -------------------------------------------------------------------------------------------------------


def set_display_matrix(path: Path, a: float, b: float, c: float, d: float) -> None:
    data = bytearray(path.read_bytes())
    offset = data.index(b"tkhd") + 4 + 40
    fixed = (round(value * 65536) for value in (a, b, 0, c, d, 0, 0, 0))
    data[offset : offset + 36] = struct.pack(">9i", *fixed, 1 << 30)
    path.write_bytes(data)


@pytest.mark.parametrize(
    ("matrix", "clockwise_turns", "then_mirrored"),
    [
        pytest.param((1, 0, 0, 1), 0, False, id="upright"),
        pytest.param((0, 1, -1, 0), 1, False, id="90 degrees"),
        pytest.param((-1, 0, 0, -1), 2, False, id="180 degrees"),
        pytest.param((0, -1, 1, 0), 3, False, id="270 degrees"),
        pytest.param((-1, 0, 0, 1), 0, True, id="mirrored"),
        pytest.param((0, 1, 1, 0), 1, True, id="90 degrees, mirrored"),
        pytest.param((1, 0, 0, -1), 2, True, id="180 degrees, mirrored"),
        pytest.param((0, -1, -1, 0), 3, True, id="270 degrees, mirrored"),
    ],
)
def test_all_right_angle_rotations_and_mirrors_are_applied(tmp_path, matrix, clockwise_turns, then_mirrored):
    path = write(tmp_path / "a.mp4")
    shown = np.rot90(read(path), -clockwise_turns, axes=(1, 2))
    if then_mirrored:
        shown = np.flip(shown, axis=2)
    set_display_matrix(path, *matrix)
    np.testing.assert_array_equal(read(path), shown)
    assert (probe(path).height, probe(path).width) == shown.shape[1:3]


@pytest.mark.parametrize("degrees", [89.0, 91.5, 45.0, 87.0])
def test_only_rotations_near_a_right_angle_are_accepted(tmp_path: Path, degrees: float) -> None:
    path = write(tmp_path / "a.mp4")
    turn = np.deg2rad(degrees)
    set_display_matrix(path, np.cos(turn), np.sin(turn), -np.sin(turn), np.cos(turn))
    if abs(degrees - 90) <= 2:
        assert read(path).shape == (6, 64, 48, 3)
    else:
        assert read_error(path).reason == "rotated"
        assert f"rotated by {degrees:.0f} degrees" in str(read_error(path))


@pytest.mark.parametrize("orientation", range(1, 9))
def test_exif_orientation_is_applied(tmp_path: Path, orientation: int) -> None:
    upright = np.zeros((6, 8, 3), np.uint8)
    upright[:3, :4] = 255  # the upper left quarter
    corner = {1: (0, 0), 2: (0, 1), 3: (1, 1), 4: (1, 0), 5: (0, 0), 6: (1, 0), 7: (1, 1), 8: (0, 1)}[orientation]
    shape = (6, 8) if orientation < 5 else (8, 6)
    stored = np.zeros((*shape, 3), np.uint8)
    rows, columns = (slice(0, n // 2) if not far else slice(n // 2, n) for n, far in zip(shape, corner, strict=True))
    stored[rows, columns] = 255
    exif = Image.Exif()
    exif[0x0112] = orientation
    for i in range(2):
        Image.fromarray(stored).save(tmp_path / f"{i}.png", exif=exif)
    if orientation in (6, 8):  # a quarter turn brings the corner from below left (6) or above right (8)
        assert read(tmp_path)[0, 0, 0, 0] == 255
    np.testing.assert_array_equal(read(tmp_path)[0], upright)


@pytest.mark.parametrize("kind", [np.uint8, np.uint16])
def test_16_bit_images_are_rotated_like_8_bit_images(tmp_path: Path, kind: type) -> None:
    exif = Image.Exif()
    exif[0x0112] = 6
    stored = np.zeros((4, 6), kind)
    stored[2:, :3] = np.iinfo(kind).max  # below left, which a quarter turn brings to the top left
    for i in range(2):
        Image.fromarray(stored).save(tmp_path / f"{i}.png", exif=exif)
    frame = read(tmp_path)[0]
    assert frame.shape == (6, 4, 3)
    assert frame[:3, :2].min() == 255
    assert frame.sum() == 6 * 3 * 255


# -- depth -------------------------------------------------------------------------------------------------------------


def test_16_bit_images_keep_their_range(tmp_path: Path) -> None:
    ramp = np.linspace(0, 65535, 64).round().astype(np.uint16).reshape(8, 8)
    for suffix in ("png", "tif"):
        Image.fromarray(ramp).save(tmp_path / f"{suffix}0.{suffix}")
    frames = read(tmp_path)
    np.testing.assert_array_equal(frames[..., 0], np.stack([ramp >> 8] * 2))


def test_floats_from_zero_to_one_become_gray_levels(tmp_path: Path) -> None:
    values = np.array([[0.0, 0.25], [0.5, 1.0]], np.float32)
    Image.fromarray(values).save(tmp_path / "0.tif")
    assert read(tmp_path)[0, ..., 0].tolist() == [[0, 64], [128, 255]]


@pytest.mark.parametrize(
    ("values", "seen"),
    [
        (np.array([[0, 300]], np.int32), "0 to 300"),
        (np.array([[-1.0, 3.5]], np.float32), "from -1 to 3.5"),
        (np.array([[0.0, np.nan]], np.float32), "nan"),
    ],
)
def test_unknown_value_range_is_rejected(tmp_path: Path, values: np.ndarray[Any, Any], seen: str) -> None:
    Image.fromarray(values).save(tmp_path / "0.tif")
    assert read_error(tmp_path).reason == "depth"
    assert seen in str(read_error(tmp_path))


# -- folders -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("names", "reason", "words"),
    [
        (["0.tga", "1.tga"], "no-frames", "It contains .tga"),
        (["a.mp4"], "no-frames", "It contains .mp4"),
        ([], "no-frames", "It is empty"),
        (["a/0.png"], "no-frames", "It contains only folders. Use a pattern such as '"),
        (["0.png", "0.jpg"], "order", "keep one file per frame"),
        (["1.png", "01.png"], "order", "have the same number"),
    ],
)
def test_invalid_folder_error_explains_the_problem(tmp_path: Path, names: list[str], reason: str, words: str) -> None:
    for name in names:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        Image.new("RGB", (8, 8)).save(tmp_path / name, format="PNG")
    assert read_error(tmp_path).reason == reason
    assert words in str(read_error(tmp_path))


def test_animated_image_in_a_frame_folder_is_rejected(tmp_path: Path) -> None:
    images = [Image.new("RGB", (8, 8), (60 * i, 0, 0)) for i in range(3)]
    images[0].save(tmp_path / "0.webp", save_all=True, append_images=images[1:])
    assert "contains several images" in str(read_error(tmp_path))


# -- moving pictures ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("suffix", ["webp", "png"])
@pytest.mark.parametrize("default_image", [False, True])
def test_animated_images_use_their_frame_durations(tmp_path: Path, suffix: str, default_image: bool) -> None:
    images = [Image.new("RGB", (8, 6), (60 * i, 0, 0)) for i in range(4)]
    path = tmp_path / f"a.{suffix}"
    options: dict[str, Any] = {"lossless": True} if suffix == "webp" else {"default_image": default_image}
    images[0].save(path, save_all=True, append_images=images[1:], duration=125, **options)
    shown = [60, 120, 180] if suffix == "png" and default_image else [0, 60, 120, 180]
    assert read(path)[:, 0, 0, 0].tolist() == shown
    assert probe(path) == Probe(8.0, 6, 8)
    path.write_bytes(path.read_bytes()[:-30])
    assert read_error(path).reason == "truncated"


# -- rates and structure -----------------------------------------------------------------------------------------------


def test_implausible_average_frame_rate_is_ignored(tmp_path: Path) -> None:
    path = write(tmp_path / "a.dv", "dvvideo", fps=25, size=(720, 576))
    assert probe(path) == Probe(25.0, 576, 720)


@pytest.mark.parametrize(("suffix", "codec", "known"), [("mkv", "mpeg4", True), ("ts", "mpeg2video", False)])
def test_unknown_completeness_is_flagged(tmp_path: Path, suffix: str, codec: str, known: bool) -> None:
    reader = VideoReader(write(tmp_path / f"a.{suffix}", codec))
    assert reader.condition.flags() == ()
    list(reader.frames(num_frames=3))
    assert reader.condition.end_known is None
    list(reader.frames())
    assert reader.condition.end_known is known
    assert reader.condition.flags() == (() if known else ("completeness unknown",))


def test_pipes_and_devices_are_rejected_before_opening(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    for path in (tmp_path / "pipe", Path("/dev/zero"), Path("/dev/stdin")):
        with pytest.raises(VideoError, match="a device, a pipe or a socket"):
            source_kind(path)
        with pytest.raises(VideoError, match="a device, a pipe or a socket"):
            content_hash(path)


@pytest.mark.parametrize(
    "text", ["#EXTM3U\na.mp4\n", "ffconcat version 1.0\nfile a.mp4\n", "<?xml version='1.0'?><MPD/>"]
)
def test_playlists_are_rejected(tmp_path: Path, text: str) -> None:
    (tmp_path / "a.mp4").write_text(text)
    assert "playlist" in str(read_error(tmp_path / "a.mp4"))


@pytest.mark.parametrize("name", ["file:a.mkv", "a: b.mkv", "-i.mkv", "%d.mkv", "http:x.mkv"])
def test_file_names_are_not_interpreted_as_urls_or_patterns(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.chdir(tmp_path)
    write(Path("other.mkv")).rename(name)
    assert read(Path(name)).shape == (6, 48, 64, 3)
    unprintable = Path(os.fsdecode(b"\xff\n.mkv" if sys.platform == "linux" else b"\n.mkv"))  # macOS requires UTF-8.
    Path(name).rename(unprintable)
    assert read(unprintable).shape == (6, 48, 64, 3)
