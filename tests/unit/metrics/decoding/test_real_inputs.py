"""Files modeled on bug reports of other tools are decoded as FFmpeg decodes them, or are rejected."""

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from metrics.decoding import Probe, VideoReader, probe, read_frames
from metrics.errors import VideoError
from tests.conftest import shared_data

INPUTS = shared_data("inputs")
EXPECTED: dict[str, dict[str, Any]] = json.loads((INPUTS / "expected.json").read_text())
BY_FFMPEG = {name: facts for name, facts in EXPECTED.items() if "frames_ffmpeg" in facts}
VALID_FILES = sorted(name for name, facts in BY_FFMPEG.items() if facts["sound"])
ALL_FILES = {path.name for path in INPUTS.iterdir() if path.is_file()} - {"README.md", "expected.json"}

TOLERANCE = 2.0
TOLERANCE_HDR = 6.0
FLAGS = {
    "dmg_flip_base.mp4": ("2 damaged frames",),
    "dropped.avi": ("states 60 fps, shows 14.2",),
    "raw.h264": ("completeness unknown",),
    "trim_033.mp4": ("states 30 fps, shows 24.4",),
    "vfr_cuts.mkv": ("states 30 fps, shows 25.3",),
    "vp8.ivf": ("completeness unknown",),
}


def read(path: Path) -> np.ndarray[Any, np.dtype[np.uint8]]:
    return np.concatenate(list(read_frames(path)))


def test_every_file_is_expected() -> None:
    assert set(EXPECTED) == ALL_FILES


@pytest.mark.parametrize("name", VALID_FILES)
def test_frame_count_size_and_colors_match_ffmpeg(name: str) -> None:
    expected = BY_FFMPEG[name]
    reader = VideoReader(INPUTS / name)
    frames = np.concatenate(list(reader.frames()))
    assert frames.shape == (expected["frames_ffmpeg"], expected["height"], expected["width"], 3)
    assert reader.condition.flags() == FLAGS.get(name, ())
    assert (probe(INPUTS / name).height, probe(INPUTS / name).width) == frames.shape[1:3]
    shown = frames[expected["index"]].astype(float)
    tolerance = TOLERANCE_HDR if "hdr" in name else TOLERANCE
    np.testing.assert_allclose(shown.mean(axis=(1, 2)), expected["mean_rgb"], atol=tolerance)
    corners = [
        shown[:, y, x].mean(axis=(1, 2)) for y in (slice(8), slice(-8, None)) for x in (slice(8), slice(-8, None))
    ]
    np.testing.assert_allclose(np.stack(corners, axis=1), expected["corners_rgb_8x8"], atol=tolerance)


@pytest.mark.parametrize("name", sorted(set(BY_FFMPEG) - set(VALID_FILES)))
def test_truncated_files_are_rejected(name: str) -> None:
    with pytest.raises(VideoError, match="is truncated") as caught:
        read(INPUTS / name)
    assert caught.value.reason == "truncated"


def test_corrupt_frames_are_counted_and_limited() -> None:
    list(VideoReader(INPUTS / "dmg_flip_base.mp4", max_damaged=2).frames())
    for allowed in (0, 1):
        with pytest.raises(VideoError, match=f"than the {allowed} allowed") as caught:
            list(VideoReader(INPUTS / "dmg_flip_base.mp4", max_damaged=allowed).frames())
        assert caught.value.reason == "damaged"
    list(VideoReader(INPUTS / "base.mp4", max_damaged=0).frames())


def test_animated_webp_uses_its_frame_durations() -> None:
    frames = read(INPUTS / "anim.webp")
    assert frames.shape == (16, 48, 64, 3)
    assert probe(INPUTS / "anim.webp") == Probe(10.0, 48, 64)
    # The AVIF shows the same film.
    np.testing.assert_allclose(frames.mean(axis=(1, 2)), read(INPUTS / "anim.avif").mean(axis=(1, 2)), atol=3)


def test_16_bit_gray_images_keep_their_high_byte() -> None:
    frames = read(INPUTS / "grey16_tiff")
    from PIL import Image

    for frame, file in zip(frames, sorted((INPUTS / "grey16_tiff").iterdir()), strict=True):
        with Image.open(file) as image:
            values = np.asarray(image)
        assert values.max() > 255
        np.testing.assert_array_equal(frame, np.repeat((values >> 8)[..., None], 3, axis=2))


def test_images_are_returned_upright() -> None:
    assert read(INPUTS / "exif6").shape == (6, 64, 48, 3)


def test_frames_named_by_seconds_come_in_order() -> None:
    from PIL import Image

    names = ["t0", "t0.25", "t0.5", "t0.75", "t1", "t1.25", "t1.5", "t1.75"]
    for frame, name in zip(read(INPUTS / "decimal_seconds"), names, strict=True):
        with Image.open(INPUTS / "decimal_seconds" / f"{name}.png") as image:
            np.testing.assert_array_equal(frame, np.asarray(image.convert("RGB")))


def test_duplicate_frame_numbers_are_rejected() -> None:
    with pytest.raises(VideoError, match=r"'frame_01.png' and 'frame_1.png' have the same number") as caught:
        read(INPUTS / "ties")
    assert caught.value.reason == "order"


@pytest.mark.parametrize(("name", "rate"), [("raw.h264", None), ("offset5.webm", 30), ("dropped.avi", 60)])
def test_frame_rate_is_read_or_reported_as_unknown(name: str, rate: float | None) -> None:
    result = probe(INPUTS / name)
    assert (result.fps if result.fps_known else None) == rate


def test_scuts_does_not_depend_on_timestamps() -> None:
    """The rule: scenes of 15 frames, never of half a second, so the same frames at another rate have the same cuts."""
    from metrics.continuity.scuts import SceneCuts

    cuts = []
    for name in ("vfr_cuts.mkv", "cfr_cuts.mkv"):
        accumulator = SceneCuts().begin("", probe(INPUTS / name).fps)
        for frames in read_frames(INPUTS / name):
            accumulator.update(frames)
        cuts.append(accumulator.compute().series["cuts"])
    assert cuts[0] == cuts[1] == [20, 50, 80, 110]
