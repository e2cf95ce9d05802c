"""Tests of the trivial baselines `still` and `pan`, and of the rendered ground truth."""

import subprocess
import sys
from importlib.metadata import entry_points

import numpy as np
import pytest

from baselines.pan import Pan, reflect_indices, shift_image
from baselines.still import Still
from baselines.truth import Truth
from generators.api import InitialChunk, Request, TextChange, UnsupportedRequestError
from generators.mini.grammar import parse
from generators.mini.renderer import Clip


def smooth_chunk(height: int = 40, width: int = 56) -> InitialChunk:
    y, x = np.mgrid[:height, :width] / 6.0
    frame = (127 + 100 * np.sin(x)[..., None] * np.cos(y)[..., None] * np.ones(3)).astype(np.uint8)
    frames = np.repeat(frame[None], 16, axis=0)
    return InitialChunk(frames, frames)


def make_request(num_frames: int = 240, seed: int = 0, prompt: str = "a") -> Request:
    return Request(prompt, seed, num_frames, 40, 56, 8.0)


@pytest.mark.parametrize("method", [Still(), Pan()], ids=["still", "pan"])
@pytest.mark.parametrize("num_frames", [16, 17, 240])
def test_number_and_shape_of_frames(method: Still | Pan, num_frames: int) -> None:
    chunks = list(method.generate(make_request(num_frames), smooth_chunk()))
    assert sum(len(chunk) for chunk in chunks) == num_frames - 16
    assert all(chunk.dtype == np.uint8 and chunk.shape[1:] == (40, 56, 3) for chunk in chunks)


def test_still_is_the_last_frame() -> None:
    start_chunk = smooth_chunk()
    start_chunk.frames[-1] = 7
    assert all((chunk == 7).all() for chunk in Still().generate(make_request(), start_chunk))


def test_pan_moves_evenly_and_never_jumps() -> None:
    start_chunk = smooth_chunk()
    video = np.concatenate([start_chunk.frames[-1:], *Pan().generate(make_request(), start_chunk)]).astype(float)
    steps = np.abs(np.diff(video, axis=0)).mean(axis=(1, 2, 3))
    assert steps.min() > 1
    assert steps.max() < 3 * np.median(steps)


def test_pan_direction_depends_on_seed_and_prompt() -> None:
    def last_frame(request: Request) -> np.ndarray:
        return list(Pan().generate(request, smooth_chunk()))[-1][-1]

    assert (last_frame(make_request()) == last_frame(make_request())).all()
    assert (last_frame(make_request()) != last_frame(make_request(seed=1))).any()
    assert (last_frame(make_request()) != last_frame(make_request(prompt="b"))).any()


def test_pan_does_not_depend_on_the_chunk_length() -> None:
    whole, cut = (
        np.concatenate(list(Pan(chunk=chunk).generate(make_request(100), smooth_chunk()))) for chunk in (84, 5)
    )
    np.testing.assert_array_equal(whole, cut)


def test_shift_image_is_exact_for_whole_pixels_and_mirrors_at_edges() -> None:
    image = np.random.default_rng(0).integers(0, 256, (6, 9, 3)).astype(np.float32)
    np.testing.assert_array_equal(shift_image(image, 0, 0), image)
    np.testing.assert_array_equal(shift_image(image, 2, 3)[:4, :6], image[2:, 3:])
    np.testing.assert_array_equal(shift_image(image, 6, 0), image[::-1])
    np.testing.assert_array_equal(shift_image(image, 12, -18), image)
    halfway = shift_image(image, 0, 0.5)[:, :-1]
    assert np.abs(halfway - (image[:, :-1] + image[:, 1:]) / 2).max() <= 0.5
    assert reflect_indices(np.arange(-3, 6), 2).tolist() == [1, 1, 0, 0, 1, 1, 0, 0, 1]


@pytest.mark.slow
def test_method_modules_import_without_heavy_packages() -> None:
    modules = sorted({entry.module for entry in entry_points(group="bench.methods")})
    heavy = ["torch", "diffusers", "transformers", "cv2", "huggingface_hub", "PIL"]
    code = f"import sys, {', '.join(modules)}; print([m for m in {heavy} if m in sys.modules])"
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "[]"


def test_truth_renders_the_prompt_without_a_first_chunk() -> None:
    prompt = "a red circle bouncing up and down on grass"
    for size in (64, 128):
        frames = np.concatenate(list(Truth().generate(Request(prompt, 3, 20, size, size, 10.0), None)))
        assert (frames == Clip(parse(prompt), 3).render(0, 20, size)).all()


@pytest.mark.parametrize(
    ("prompt", "width", "message"),
    [
        ("An otter dreams", 64, "not a caption of the toy dataset"),
        ("a red circle spinning on sand", 96, "square frames only, got 96 × 64"),
    ],
)
def test_truth_rejects_unsupported_requests(prompt: str, width: int, message: str) -> None:
    with pytest.raises(UnsupportedRequestError, match=message):
        next(Truth().generate(Request(prompt, 0, 8, 64, width, 10.0), None))


def test_truth_follows_prompt_changes() -> None:
    texts = ["a red square bouncing up and down on grass", "a red square bouncing up and down at sea"]
    one, two = (np.concatenate([*Truth().generate(Request(text, 3, 24, 16, 16, 10.0), None)]) for text in texts)
    changing = Request(texts[0], 3, 24, 16, 16, 10.0, (TextChange(10, texts[1]),))
    frames = np.concatenate([*Truth().generate(changing, None)])
    assert np.array_equal(frames, np.concatenate([one[:10], two[10:]]))
