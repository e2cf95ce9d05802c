"""A video begins with a first chunk after compression and resizing, but not if it only shows the same scene."""

import cv2
import numpy as np
import pytest

from bench.formats.openings import compare_opening
from metrics.vbench.clips import EncodedVideo

SCENE = cv2.resize(np.random.default_rng(0).integers(30, 225, (8, 16, 3), np.uint8), (192, 96))
PAN = np.stack([SCENE[:, step : step + 128] for step in range(16)])
CHUNK = PAN[:8]


def compress(frames):
    video = EncodedVideo(fps=8)
    for frame in frames:
        video.write(frame)
    return np.concatenate(list(video.read()))


def resize(frames, size):
    return np.stack([cv2.resize(frame, size, interpolation=cv2.INTER_AREA) for frame in frames])


OPENINGS = {
    "copied": (CHUNK, "chunk"),
    "smaller": (resize(CHUNK, (64, 48)), "chunk"),
    "stretched": (resize(CHUNK, (160, 160)), "chunk"),
    "cropped": (CHUNK[:, :, 16:-16], "chunk"),
    "padded": (np.pad(CHUNK, ((0, 0), (16, 16), (0, 0), (0, 0))), "chunk"),
    "from the last frame": (PAN[7:15], "last frame"),
    "late": (PAN[2:10], "other"),
    "frozen": (PAN[[0] * 8], "other"),
    "mirrored": (CHUNK[:, :, ::-1], "other"),
}


@pytest.mark.parametrize("name", OPENINGS)
def test_only_the_frames_of_the_chunk_count_as_the_chunk(name):
    frames, expected = OPENINGS[name]
    assert compare_opening(compress(frames), CHUNK) == expected
