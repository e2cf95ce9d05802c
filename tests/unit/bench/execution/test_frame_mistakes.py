"""`check` names wrongly converted frames, and accepts motion, cuts and fades."""

import numpy as np
import pytest

from bench.config.profile import VideoSettings
from bench.execution.check import sample_first_chunk
from bench.execution.frame_mistakes import describe_frame_mistake
from bench.inputs.prompt_lists import load_prompts
from generators.mini.grammar import parse
from generators.mini.renderer import Clip

SHARED = sample_first_chunk(VideoSettings(27, 64, 64, 10.0)).frames
MOVED = np.roll(SHARED[-1:], 1, axis=2).astype(float)
SIGNED = MOVED / 127.5 - 1


def describe(frames):
    return describe_frame_mistake(frames.astype(int).astype(np.uint8), SHARED)


@pytest.mark.parametrize(
    ("frames", "words"),
    [
        (MOVED / 255, "blank"),
        (255 - MOVED, "inverted"),
        (MOVED * 255, "inverted"),
        ((MOVED / 255 + 1) * 127.5, "read as -1 to 1"),
        (SIGNED.clip(0, 1) * 255, "-1 to 1 were clipped"),
        (SIGNED * 255, "multiplied by 255"),
        (SIGNED * 127.5, "not shifted"),
        (SIGNED, "-1 to 1 were cast"),
        (MOVED.clip(0, 1) * 255, "0 to 255 were clipped"),
        (MOVED[..., ::-1], "BGR"),
    ],
)
def test_a_mistake_is_named(frames, words):
    assert words in describe(frames)


def test_motion_fades_and_hard_cuts_are_no_mistakes():
    dot = np.zeros_like(MOVED)
    dot[:, 5:9, 5:9] = 255
    noise = np.random.default_rng(0).integers(0, 256, MOVED.shape)
    scenes = [Clip(parse(prompt.text), 0).render(0, 1) for prompt in load_prompts("mini").prompts[:6]]
    changed = [MOVED, MOVED / 2, (MOVED + 30).clip(0, 255), MOVED[:, ::-1], np.roll(MOVED, 32, axis=2)]
    assert {describe(frames) for frames in (*changed, dot, 255 - dot, noise, *scenes)} == {""}
