"""The check of the content finds frozen videos, and no calm ones."""

from dataclasses import replace

import numpy as np
import pytest

from bench.analysis.exclusion_rules.flags import detect_static
from metrics.content import ContentCheck
from tests.support.stores import PROMPTS, record

FPS = 8
ROWS, COLUMNS = np.mgrid[:96, :128]


def render(shifts, grain=0.0):
    """Return frames of smooth waves, each shifted by a number of pixels."""
    gray = np.array([128 + 60 * np.sin((COLUMNS + shift) / 9) + 40 * np.cos(ROWS / 13) for shift in shifts])
    gray += np.random.default_rng(0).normal(0, grain, gray.shape)
    return np.repeat(gray.round().astype(np.uint8)[..., None], 3, axis=3)


def check(frames):
    content = ContentCheck(FPS)
    for chunk in np.array_split(frames, 3):
        content.update(chunk)
    video = replace(record("ours", PROMPTS[0], 0.0), num_frames=len(frames), fps=FPS)
    return video.with_findings(content.compute())


@pytest.mark.parametrize(
    ("shifts", "grain", "expected"),
    [
        ([0] * 48, 0, "frozen"),
        ([0] * 48, 1, "frozen"),
        ([0] * 6, 0, "frozen"),
        ([*range(16), *[16] * 48], 0, "frozen"),
        ([*range(64), *[64] * 40], 0, ""),
        (np.arange(64) / 20, 0, ""),
        (np.arange(96) // 16, 0, ""),
    ],
    ids=["still", "grain", "short", "freezes early", "freezes late", "slow motion", "pauses of 2 s"],
)
def test_a_video_is_frozen_if_it_holds_a_picture_for_half_of_its_length(shifts, grain, expected):
    video = check(render(shifts, grain))
    assert (detect_static(video), video.broken) == (expected, "")


def test_a_later_freeze_is_no_part_of_the_first_frames():
    video = check(render([*range(16), *[16] * 48]))
    assert video.frozen_spans == ((16, 64),)
    assert not replace(video, num_frames=24).is_frozen


def test_a_video_without_the_check_is_neither_frozen_nor_moving():
    assert detect_static(record("ours", PROMPTS[0], 0.0)) is None
