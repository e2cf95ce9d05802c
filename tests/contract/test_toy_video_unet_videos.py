"""I2VGen-XL, FreeNoise and DynamiCrafter with toy weights: chunk lengths, and the inputs that affect the video."""

from typing import Any

import numpy as np
import pytest

from baselines.dynamicrafter_xl.method import DynamiCrafterXl
from baselines.freenoise.method import FreeNoise
from baselines.i2vgen_xl.method import I2vgenXl
from bench.config.profile import load_profile
from bench.config.settings import construct, resolve_settings, shared_settings
from bench.errors import ConfigError
from generators.api import Frames, InitialChunk, Request

METHODS = {"i2vgen_xl": I2vgenXl, "freenoise": FreeNoise, "dynamicrafter_xl": DynamiCrafterXl}

pytestmark = pytest.mark.filterwarnings("ignore:__array__ implementation doesn't accept a copy:DeprecationWarning")


def build_method(name: str, **settings: object) -> Any:
    """Build a method with the settings of the mini profile and two denoising steps."""
    profile = load_profile("mini")
    overrides = {**profile.methods[name], "num_inference_steps": 2, **settings}
    section = f"methods.{name}"
    return construct(
        METHODS[name], resolve_settings(METHODS[name], overrides, shared_settings(profile.run), section), section
    )


def first_chunk(color: tuple[int, int, int] = (200, 40, 40)) -> InitialChunk:
    frames = np.full((16, 32, 32, 3), (80, 140, 60), np.uint8)
    frames[:, 10:20, 10:20] = color
    return InitialChunk(frames, frames)


def generate_chunks(
    model: Any,
    prompt: str = "a red circle on grass",
    start_chunk: InitialChunk | None = None,
    num_frames: int = 20,
) -> list[Frames]:
    return list(model.generate(Request(prompt, 0, num_frames, 32, 32, 10.0), start_chunk or first_chunk()))


@pytest.mark.slow
@pytest.mark.parametrize(("name", "lengths"), [("i2vgen_xl", [15, 15, 2]), ("dynamicrafter_xl", [15, 15, 2])])
def test_fifteen_new_frames_per_chunk(name: str, lengths: list[int]) -> None:
    assert [len(chunk) for chunk in generate_chunks(build_method(name), num_frames=48)] == lengths


@pytest.mark.slow
@pytest.mark.parametrize(("shared_start", "length"), [("none", 48), ("continue", 32)])
def test_freenoise_generates_one_chunk(shared_start: str, length: int) -> None:
    model = build_method("freenoise", shared_start=shared_start)
    assert [len(chunk) for chunk in generate_chunks(model, num_frames=48)] == [length]


@pytest.mark.slow
@pytest.mark.parametrize("name", METHODS)
def test_frames_depend_on_prompt_and_first_chunk(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """`test_methods_registered.py` checks that they otherwise depend only on the seed."""
    for module in ("autoregressive", "freenoise.method"):  # Make the noise independent of the prompt.
        monkeypatch.setattr(f"baselines.{module}.chunk_seed", lambda seed, prompt, chunk: 10 * seed + chunk)
    model = build_method(name)
    video = np.concatenate(generate_chunks(model))
    assert (video != np.concatenate(generate_chunks(model, "a blue square on sand"))).any()
    other = np.concatenate(generate_chunks(model, start_chunk=first_chunk((40, 40, 200))))
    assert (video != other).any() == model.info.continues_start


def test_freenoise_rejects_a_noised_first_chunk_with_zero_terminal_snr() -> None:
    with pytest.raises(ConfigError, match="starts from pure noise"):
        build_method("freenoise", shared_start="noised")
