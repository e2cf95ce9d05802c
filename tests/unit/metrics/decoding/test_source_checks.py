"""NumPy files, folders with several image series, and metadata that is not UTF-8."""

import numpy as np
import pytest
from PIL import Image

from generators.video_files import write_clip
from metrics.decoding import frame_files, probe, read_frames
from metrics.decoding.headers import read_header
from metrics.decoding.numpy_files import array_videos
from metrics.errors import VideoError
from metrics.features.cache import content_hash

VIDEO = np.random.default_rng(0).integers(0, 256, (6, 8, 10, 3), np.uint8)


def read(path):
    return np.concatenate(list(read_frames(path)))


@pytest.mark.parametrize(
    "stored",
    [
        VIDEO,
        VIDEO[None],
        VIDEO / 255,
        VIDEO / 127.5 - 1,
        (VIDEO / 255).astype(np.float16),
        VIDEO.transpose(0, 3, 1, 2),
        VIDEO.transpose(3, 0, 1, 2),
    ],
    ids=["THWC", "batch of one", "float64", "signed", "float16", "TCHW", "CTHW"],
)
def test_arrays_are_read_in_common_layouts(tmp_path, stored):
    np.save(tmp_path / "a.npy", stored)
    np.savez_compressed(tmp_path / "a.npz", frames=stored, label=np.arange(3))
    for path in (tmp_path / "a.npy", tmp_path / "a.npz"):
        np.testing.assert_array_equal(read(path), VIDEO)
        header = read_header(path)
        assert (header.num_frames, header.height, header.width, header.fps) == (6, 8, 10, 0)


def test_each_video_of_a_file_has_its_own_path_and_hash(tmp_path):
    file = tmp_path / "a.npz"
    np.savez(file, batch=np.stack([VIDEO, 255 - VIDEO]), single=VIDEO[::-1])
    videos = array_videos(file)
    assert videos == [file / "batch_0", file / "batch_1", file / "single"]
    for path, expected in zip(videos, (VIDEO, 255 - VIDEO, VIDEO[::-1]), strict=True):
        np.testing.assert_array_equal(read(path), expected)
    assert len(set(map(content_hash, videos))) == 3
    with pytest.raises(VideoError, match="holds 3 videos: name one of them"):
        read(file)


@pytest.mark.parametrize(
    ("stored", "message"),
    [
        (VIDEO.astype(object), r"holds object \[6, 8, 10, 3\]"),
        (VIDEO[0], r"holds uint8 \[8, 10, 3\]"),
        (np.zeros((3, 3, 8, 8), np.uint8), r"holds uint8 \[3, 3, 8, 8\]"),
        (VIDEO.astype(np.float32), "the values run from 0 to 255"),
        (VIDEO * np.nan, "contain NaN"),
        (np.asfortranarray(VIDEO), "Fortran order"),
    ],
)
def test_arrays_that_are_not_frames_are_rejected(tmp_path, stored, message):
    np.save(tmp_path / "a.npy", stored)
    with pytest.raises(VideoError, match=message):
        read(tmp_path / "a.npy")


@pytest.mark.parametrize(("name", "save"), [("a.npy", np.save), ("a.npz", np.savez)])
def test_truncated_arrays_are_rejected(tmp_path, name, save):
    path = tmp_path / name
    save(path, VIDEO)
    path.write_bytes(path.read_bytes()[:-100])
    with pytest.raises(VideoError, match=r"is truncated|cannot be read as a NumPy file"):
        read(path)


def write_images(folder, patterns):
    names = {pattern.format(index) + ".png" for pattern in patterns for index in range(3)}
    for name in names:
        Image.new("RGB", (4, 4)).save(folder / name)
    return names


@pytest.mark.parametrize(
    "patterns",
    [
        ("20250301101500_{:05d}", "20250301101500_depth_{:05d}"),
        ("20250301101500_{:05d}", "20250301111111_{:05d}"),
        ("{:03d}", "{:03d}_mask"),
        ("gt_{}", "pred_{}"),
        ("cam0_{}", "cam1_{}"),
        ("kite_seed_41_{}", "kite_seed_42_{}"),
        ("frame_{}", "init"),
    ],
)
def test_two_series_of_images_are_not_one_video(tmp_path, patterns):
    write_images(tmp_path, patterns)
    with pytest.raises(VideoError, match="holds 2 series of images"):
        frame_files(tmp_path)


@pytest.mark.parametrize(
    "patterns",
    [("chunk0_{}", "chunk1_{}"), ("context_0{}", "pred_1{}"), ("0{}_key", "1{}"), ("a", "b"), ("170000000{}",)],
)
def test_one_series_may_have_varied_names(tmp_path, patterns):
    names = write_images(tmp_path, patterns)
    assert [file.name for file in frame_files(tmp_path)] == sorted(names)


def test_a_tag_that_is_not_utf8_is_ignored(tmp_path):
    path = tmp_path / "a.mp4"
    write_clip(path, VIDEO, 8)
    assert b"VideoHandler" in path.read_bytes()
    path.write_bytes(path.read_bytes().replace(b"VideoHandler", b"V\xa9deoHandler"))
    np.testing.assert_array_equal(read(path), VIDEO)


def test_lossless_h264_is_recognized(tmp_path):
    write_clip(tmp_path / "a.mp4", VIDEO, 8)
    assert probe(tmp_path / "a.mp4").lossy is False
