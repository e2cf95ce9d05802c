"""Motion amplitude against known motions. Its card compares it with published values."""

import cv2
import numpy as np
import pytest

from metrics import score_frames

TEXTURE = cv2.resize(np.random.default_rng(0).integers(0, 256, (16, 80, 3), np.uint8), (320, 64))


def compute_amplitude(offsets: list[tuple[int, int]]) -> float | None:
    frames = np.stack([np.roll(TEXTURE, offset, axis=(0, 1)) for offset in offsets])
    return score_frames(frames, 16, metrics=["motion_amplitude"])["motion_amplitude"].value


@pytest.mark.parametrize(
    ("offsets", "expected"),
    [
        pytest.param([(0, 0), (0, -1), (0, -2)], 1.0, id="two pixels at twice the width, in one of two components"),
        pytest.param([(0, 0), (1, 1), (2, 2)], 2.0, id="both components"),
        pytest.param([(0, 0), (-1, 1), (-2, 2)], 0.0, id="the components cancel"),
        pytest.param([(0, 0), (0, 1), (0, 0)], 0.0, id="the frame pairs cancel"),
    ],
)
def test_known_motions(offsets: list[tuple[int, int]], expected: float) -> None:
    assert compute_amplitude(offsets) == pytest.approx(expected, abs=0.1)
