"""A method's frames are converted by the rules of `score_frames`, from a `ChunkModel`, a loop or `generate`."""

from dataclasses import dataclass

import numpy as np
import pytest
import torch
from PIL import Image

from baselines.autoregressive import ChunkModel, continue_video
from bench.errors import MethodFailure
from bench.execution.contracts import generate_checked_chunks
from generators.api import InitialChunk, Request

REQUEST = Request("a fox", 0, 9, 8, 10, 8.0)
DARK = np.random.default_rng(0).integers(0, 256, (1, 8, 10, 3), np.uint8)
BRIGHT = DARK // 8 + 200  # From -1 to 1, it has no negative value.


def to_images(frames):
    return [Image.fromarray(frame) for frame in frames]


def with_outlier(frames):
    floats = frames / 255
    floats[-1].flat[frames[-1].argmin()] -= 0.3 * (frames.min() == 0)
    return floats


FORMS = {
    "images": to_images,
    "diffusers output": lambda frames: {"frames": [to_images(frames)]},
    "floats": lambda frames: np.float32(frames / 255),
    "floats with an outlier": with_outlier,
    "signed floats": lambda frames: frames / 127.5 - 1,
    "list of tensors": lambda frames: list(torch.from_numpy(frames).permute(0, 3, 1, 2) / 255),
    "signed batch": lambda frames: (torch.from_numpy(frames).permute(3, 0, 1, 2)[None] / 127.5 - 1).requires_grad_(),
}


@dataclass(kw_only=True)
class Chunks(ChunkModel):
    form: object
    num_frames: int = 5
    conditioning_frames: int = 1

    def begin(self, prompt):
        return lambda conditioning, seed: self.form(conditioning.repeat(self.num_frames, axis=0))


@dataclass
class Loop:
    form: object

    def generate(self, request, start):
        def make(prompt, history, seed, num_missing):
            return self.form(history.repeat(4, axis=0))

        return continue_video(make, request, start.frames, (8, 10), keep=1, pad="once", unpad=True)


@dataclass
class Plain:
    form: object

    def generate(self, request, start):
        for _ in range(2):
            yield self.form(start.frames.repeat(4, axis=0))


def generate(method, first=DARK):
    return list(generate_checked_chunks(method, "ours", REQUEST, InitialChunk(first, first), 1))


@pytest.mark.parametrize("kind", [Chunks, Loop, Plain])
@pytest.mark.parametrize("form", FORMS)
def test_every_form_gives_the_same_frames_and_seams(kind, form):
    for first in (DARK, BRIGHT):
        expected = first.repeat(4, axis=0)
        np.testing.assert_array_equal(generate(kind(form=FORMS[form]), first), [expected, expected], strict=True)


@pytest.mark.parametrize("kind", [Chunks, Plain])
def test_an_unclear_range_is_an_error_until_the_method_states_it(kind):
    method = kind(form=lambda frames: frames.astype(np.float32))
    with pytest.raises(MethodFailure, match=r"returned float32 \[., 8, 10, 3\]: .* to 255.* uint8.*`value_range`"):
        generate(method)
    method.value_range = (0, 255)
    np.testing.assert_array_equal(generate(method)[-1][-1:], DARK)


def test_black_frames_do_not_hide_a_range_of_0_to_255():
    levels = iter([0.0, 200.0])
    with pytest.raises(MethodFailure, match="seemed to range from 0 to 1"):
        generate(Plain(lambda frames: frames + next(levels)), np.zeros_like(DARK))


@pytest.mark.parametrize(
    ("form", "message"),
    [
        (lambda frames: None, "returned NoneType: .*arrays, tensors or PIL images"),
        (lambda frames: frames.astype(np.int64), "returned int64 .*not uint8 or float"),
        (lambda frames: frames * np.nan, "NaN"),
        (lambda frames: np.stack([frames, frames]), "batch of 2 videos"),
        (lambda frames: frames[:3].transpose(0, 3, 1, 2), r"\[3, 3, 8, 10\].*ambiguous.*\[T, H, W, 3\]"),
        (lambda frames: [frames[0], frames[0, :4]], "8 x 10 and 4 x 10 pixels"),
        (lambda frames: [], "the chunk is empty"),
    ],
)
def test_errors_name_what_arrived_and_what_is_expected(form, message):
    with pytest.raises(MethodFailure, match=message):
        generate(Chunks(form=form))
