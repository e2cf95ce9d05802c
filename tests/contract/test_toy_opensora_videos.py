"""OpenSora, StreamingT2V on OpenSora and OpenSoraPlan with toy weights: chunk lengths, inputs and continuity."""

from typing import Any

import numpy as np
import pytest

from baselines.opensora.method import OpenSora
from baselines.opensora_plan.method import OpenSoraPlan
from baselines.streaming_opensora.method import StreamingOpenSora
from bench.config.profile import load_profile
from bench.config.settings import construct, resolve_settings, shared_settings
from generators.api import Frames, InitialChunk, Request
from generators.frames import resize

METHODS = {"opensora": OpenSora, "opensora_plan": OpenSoraPlan, "streaming_opensora": StreamingOpenSora}

FEWEST_STEPS = {
    "opensora": {"num_inference_steps": 1},
    "opensora_plan": {},
    "streaming_opensora": {"num_inference_steps": 1},
}
"""The minimum number of denoising steps, for tests that do not depend on visual quality."""

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore:__array__ implementation doesn't accept a copy:DeprecationWarning"),
]


def build_method(name: str, **settings: object) -> Any:
    """Build a method with the settings of the mini profile and few denoising steps."""
    profile = load_profile("mini")
    overrides = {**profile.methods[name], "num_inference_steps": 4, **settings}
    section = f"methods.{name}"
    return construct(
        METHODS[name], resolve_settings(METHODS[name], overrides, shared_settings(profile.run), section), section
    )


def first_chunk(color: tuple[int, int, int] = (200, 40, 40)) -> InitialChunk:
    frames = np.full((16, 64, 64, 3), (80, 140, 60), np.uint8)
    frames[:, 20:40, 20:40] = color
    return InitialChunk(frames, frames)


def generate_chunks(
    model: Any,
    prompt: str = "a red square on grass",
    start_chunk: InitialChunk | None = None,
    num_frames: int = 20,
    size: int = 32,
) -> list[Frames]:
    """Generate a video. The default size is half of the one that the models were trained on."""
    frames = resize((start_chunk or first_chunk()).frames, size, size)
    return list(model.generate(Request(prompt, 0, num_frames, size, size, 10.0), InitialChunk(frames, frames)))


@pytest.mark.parametrize(
    ("name", "lengths"), [("opensora", [34, 20]), ("opensora_plan", [48, 6]), ("streaming_opensora", [42, 12])]
)
def test_new_frames_per_chunk(name: str, lengths: list[int]) -> None:
    assert [len(chunk) for chunk in generate_chunks(build_method(name, **FEWEST_STEPS[name]), num_frames=70)] == lengths


@pytest.mark.parametrize("name", METHODS)
def test_frames_depend_on_prompt_and_first_chunk(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """`test_methods_registered.py` checks that they otherwise depend only on the seed."""
    # Make the noise independent of the prompt.
    monkeypatch.setattr("baselines.autoregressive.chunk_seed", lambda seed, prompt, chunk: 10 * seed + chunk)
    short = FEWEST_STEPS[name] | {"num_frames": 5 if name == "opensora_plan" else 34}
    model = build_method(name, **short)
    video = np.concatenate(generate_chunks(model))
    for other in (
        generate_chunks(model, "a blue cross at sea"),
        generate_chunks(model, start_chunk=first_chunk((40, 40, 200))),
    ):
        assert (video != np.concatenate(other)).any()


@pytest.mark.parametrize("name", METHODS)
def test_first_new_frame_continues_the_first_chunk(name: str) -> None:
    """The frame is closer to its own first chunk than to a first chunk of another color."""
    red, blue = first_chunk(), first_chunk((40, 40, 200))
    first = generate_chunks(build_method(name), start_chunk=red, size=64)[0][0].astype(float)
    distances = [np.abs(first - start_chunk.frames[-1]).mean() for start_chunk in (red, blue)]
    assert distances[0] < distances[1]


def test_opensora_keeps_full_segments_and_rerenders_a_single_frame() -> None:
    conditioning = first_chunk().frames[:1].repeat(17, axis=0)
    chunk = build_method("opensora").begin("a red square")(conditioning, 0)
    np.testing.assert_array_equal(chunk[:17], conditioning)
    rerendered = build_method("opensora", conditioning_frames=1).begin("a red square")(conditioning[:1], 0)[:1]
    assert 0 < np.abs(rerendered.astype(float) - conditioning[:1]).mean() < 40
