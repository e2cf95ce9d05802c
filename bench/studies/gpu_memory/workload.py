"""The methods of the `paper` profile, and the videos that they generate, for the simulation and for a GPU alike."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import numpy as np

from bench.config.catalog import FIRST_CHUNK, find_plugins
from bench.config.profile import Profile, load_profile
from bench.config.settings import construct, resolve_settings, shared_settings
from generators.api import Frames, InitialChunk, Request, TextChange
from generators.first_chunk import FirstChunk

METHODS = (
    FIRST_CHUNK, "naive", "streaming_t2v", "svd", "i2vgen_xl", "dynamicrafter_xl", "seine", "sparsectrl", "freenoise",
    "freenoise_animatediff", "opensora", "opensora_plan",
)  # fmt: skip

SHORT_VIDEO = 40
"""Frames that suffice for a method that works chunk by chunk: a full chunk of the refiner, and a second one."""

PROMPT = "a red circle"

SECOND_PROMPT = TextChange(24, PROMPT)
"""The short video changes its prompt, because a text encoder that is loaded must fit next to the other networks."""

FEWEST_STEPS = {"opensora_plan": 4}
"""The number of denoising steps, for samplers that need more than one."""

OTHER_TOY_LOCATIONS = {"refiner": "mini:refiner", "refiner_weights": "mini:refiner", "adapter_lora": "", "variant": ""}
"""Settings that the `mini` profile does not provide. The LoRA is merged into the U-Net, so it needs no memory."""


def build_method(name: str, profile: Profile, device: str, offload: str, *, all_steps: bool = False) -> Any:
    """Construct a method with the profile's settings. The toy models' folders supply tokenizers and noise schedules.

    Args:
        all_steps: Keep the profile's denoising steps. One step needs as much memory.
    """
    toy_profile = load_profile("mini")
    cls: type[Any]
    if name == FIRST_CHUNK:
        cls, section, toy_section = FirstChunk, profile.first_chunk, toy_profile.first_chunk
    else:
        cls, section, toy_section = find_plugins().methods[name].cls, profile.methods[name], toy_profile.methods[name]
    settings = resolve_settings(cls, section, shared_settings(profile.run), name)
    changes = {key: value for key, value in toy_section.items() if key == "parts" or str(value).startswith("mini:")}
    changes |= {**OTHER_TOY_LOCATIONS, "device": device, "offload": offload}
    if not all_steps:
        steps = FEWEST_STEPS.get(name, 1)
        arguments = {**settings.get("arguments", {}), "num_inference_steps": steps}
        changes |= {"num_inference_steps": steps, "refiner_steps": steps, "arguments": arguments}
    return construct(cls, {key: changes.get(key, value) for key, value in settings.items()}, name)


def generate_chunks(name: str, method: Any, profile: Profile, *, is_short: bool) -> Iterator[Frames]:
    """Yield the new frames of the profile's video, or of the shortest one that needs as much memory."""
    video = profile.video
    request = Request(PROMPT, 0, video.num_frames, video.height, video.width, video.fps)
    if name == FIRST_CHUNK:
        yield method.draw(request).frames
        return
    if is_short and getattr(method, "needs_start", True):
        request = replace(request, prompt="a blue square", num_frames=SHORT_VIDEO, changes=(SECOND_PROMPT,))
    sizes = ((video.height, video.width), (profile.first_chunk["base_height"], profile.first_chunk["base_width"]))
    random = np.random.default_rng(0)
    frames, base = (random.integers(0, 256, (profile.first_chunk["num_frames"], *size, 3), np.uint8) for size in sizes)
    yield from method.generate(request, InitialChunk(frames, base))
