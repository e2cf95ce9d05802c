"""Measure the peak GPU memory of each model of the `paper` profile, with and without `offload = "model"`.

The methods run unchanged, at the profile's resolution and precision, but on PyTorch's meta device and with one
denoising step. The result counts weights and activations, with fused attention. It is a lower bound, because it omits
the CUDA context, cuDNN's workspace, fragmentation and the metrics' networks. Each model is measured a second time in
the precision that the profile does not use, either half or full.

Example:
    python -m bench.studies.gpu_memory > generators/weights/gpu_memory.toml
    python -m bench.studies.gpu_memory freenoise --set video.num_frames=600
"""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from bench.config.catalog import FIRST_CHUNK, find_plugins
from bench.config.profile import Profile, load_profile
from bench.config.settings import construct, resolve_settings, shared_settings
from bench.planning.estimates.pipeline_memory import name_section
from bench.studies.gpu_memory.full_size import full_size_networks
from bench.studies.gpu_memory.meta_gpu import DEVICE, FusedAttention, MetaGpu
from generators.api import InitialChunk, Request, TextChange
from generators.first_chunk import FirstChunk

METHODS = (
    FIRST_CHUNK, "naive", "streaming_t2v", "svd", "i2vgen_xl", "dynamicrafter_xl", "seine", "sparsectrl", "freenoise",
    "freenoise_animatediff", "opensora", "opensora_plan",
)  # fmt: skip

SHORT_VIDEO = 40
"""Frames that suffice for a method that works chunk by chunk: a full chunk of the refiner, and a second one."""

SECOND_PROMPT = TextChange(24, "a blue square")
"""A text encoder that is loaded for the second prompt must fit next to the other networks."""

FEWEST_STEPS = {"opensora_plan": 4}
"""The number of denoising steps, for samplers that need more than one."""

OTHER_TOY_LOCATIONS = {"refiner": "mini:refiner", "refiner_weights": "mini:refiner", "adapter_lora": "", "variant": ""}
"""Settings that the `mini` profile does not provide. The LoRA is merged into the U-Net, so it needs no memory."""

HEADER = """\
# Peak GPU memory in GB with the settings of the `paper` profile: lower bounds from a simulation.
# Written by `python -m bench.studies.gpu_memory`.
"""


def measure_peak_gb(name: str, offload: str, overrides: Sequence[str] = ()) -> float:
    """Return the peak size in GB of a method's tensors on the GPU."""
    profile = load_profile("paper", overrides)
    method = build_method(name, profile, offload)
    video = profile.video
    request = Request("a red circle", 0, video.num_frames, video.height, video.width, video.fps)
    if getattr(method, "needs_start", True):
        request = replace(request, num_frames=SHORT_VIDEO, changes=(SECOND_PROMPT,))
    base_size = (profile.first_chunk["base_height"], profile.first_chunk["base_width"])
    frames, base = (np.zeros((16, *size, 3), np.uint8) for size in ((video.height, video.width), base_size))
    with full_size_networks(name), FusedAttention(), MetaGpu() as gpu:
        if name == FIRST_CHUNK:
            method.draw(request)
        else:
            list(method.generate(request, InitialChunk(frames, base)))
    return float(gpu.peak_bytes / 1e9)


def build_method(name: str, profile: Profile, offload: str) -> Any:
    """Construct a method with the profile's settings. The toy models' folders supply tokenizers and noise schedules."""
    toy_profile = load_profile("mini")
    cls: type[Any]
    if name == FIRST_CHUNK:
        cls, section, toy_section = FirstChunk, profile.first_chunk, toy_profile.first_chunk
    else:
        cls, section, toy_section = find_plugins().methods[name].cls, profile.methods[name], toy_profile.methods[name]
    settings = resolve_settings(cls, section, shared_settings(profile.run), name)
    steps = FEWEST_STEPS.get(name, 1)
    changes = {
        **{key: value for key, value in toy_section.items() if key == "parts" or str(value).startswith("mini:")},
        **OTHER_TOY_LOCATIONS,
        "device": DEVICE,
        "offload": offload,
        "num_inference_steps": steps,
        "refiner_steps": steps,
        "arguments": {**settings.get("arguments", {}), "num_inference_steps": steps},
    }
    return construct(cls, {key: changes.get(key, value) for key, value in settings.items()}, name)


def main() -> None:
    """Print the results in the format of `generators/weights/gpu_memory.toml`."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("methods", nargs="*", default=METHODS, metavar="METHOD", help="Default: all.")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="Change the profile.")
    arguments = parser.parse_args()
    print(HEADER)
    for name in arguments.methods:
        dtype = build_method(name, load_profile("paper", arguments.set), "none").dtype
        other_dtype = "float16" if dtype == "float32" else "float32"
        with_other_dtype = [*arguments.set, f"{name_section(name)}.dtype={other_dtype}"]
        for key, overrides in ((name, arguments.set), (f'"{name} in {other_dtype}"', with_other_dtype)):
            default, offloaded = (measure_peak_gb(name, offload, overrides) for offload in ("none", "model"))
            print(f"{key} = {{ default_gb = {default:.1f}, offloaded_gb = {offloaded:.1f} }}", flush=True)


if __name__ == "__main__":
    main()
