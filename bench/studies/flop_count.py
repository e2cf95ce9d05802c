"""Count the network calls, FLOPs and memory traffic of StreamingT2V at its published size.

Everything runs on PyTorch's meta device, so neither weights nor a GPU are needed. FLOPs cover matrix products and
convolutions, with a multiply-add counted as two. Memory traffic is a lower bound: the weights in half precision, read
once per call.

Example:
    python -m bench.studies.flop_count
"""

from collections.abc import Callable, Mapping

import numpy as np
import pandas as pd
import torch
from numpy.typing import NDArray
from torch import nn
from torch.utils.flop_counter import FlopCounterMode

from bench.validation.templating import markdown_table
from generators.streaming_t2v.checkpoint import refiner_module, released_modules
from generators.streaming_t2v.network import StreamingNetwork
from generators.streaming_t2v.refiner import pad_rows_when_downsampling
from generators.streaming_t2v.unet import decode, encode, share_text_between_frames, text_attentions

STEPS = 50
REFINER_STEPS = 30
GUIDANCE_BRANCHES = 2
BYTES_PER_WEIGHT = 2
NEW_FRAMES = 8
REFINED_FRAMES = 16


Cost = NDArray[np.float64]
"""A vector of three numbers: network calls, FLOPs, and bytes of weights read."""


def count_operations(module: nn.Module, call: Callable[[], object]) -> Cost:
    """Return the cost of `call`, which runs all or part of `module` on the meta device."""
    with torch.no_grad(), FlopCounterMode(display=False) as counter:
        call()
    weights = sum(parameter.numel() for parameter in module.parameters())
    return np.array([1.0, counter.get_total_flops(), weights * BYTES_PER_WEIGHT])


def count_text_flops(network: StreamingNetwork) -> float:
    """Return the FLOPs of the key, value and projection layers for one prompt in one network call.

    The official code repeats this work for every frame.
    """
    config = network.config
    width = config.unet.cross_attention_dim
    total = 0.0
    tokens = config.text_tokens + config.image_tokens
    for subnetwork, mixes_image_tokens in ((network.unet, True), (network.cam.encoder, False)):
        for _, attention in text_attentions(subnetwork):
            total += 2 * 2 * config.text_tokens * width * attention.to_k.out_features
            total += mixes_image_tokens * 2 * config.text_tokens * tokens * 3 * width
    return total


def streaming_costs() -> tuple[Mapping[str, Cost], Mapping[str, Cost]]:
    """Return the cost of one window by component, for this implementation and for the official one."""
    modules = released_modules()
    network = modules["network"].eval()
    vae = modules["vae"]
    assert isinstance(network, StreamingNetwork)
    cam = network.cam
    with torch.device("meta"):
        text, images = torch.empty(GUIDANCE_BRANCHES, 77, 1024), torch.empty(GUIDANCE_BRANCHES, 1, 1024)
        frames, latents = torch.empty(1, 8, 3, 256, 256), torch.empty(1, 4, 16, 32, 32)
        timestep = torch.empty((), dtype=torch.long)
        pixels = torch.empty(2, 3, 224, 224)
        token_ids = torch.empty(2, 77).long()
    shared = network.prepare(text, images, frames)
    doubled = network.prepare(text, images, frames.repeat(2, 1, 1, 1, 1))
    step = count_operations(network, lambda: network(latents, timestep, shared))
    doubled_step = count_operations(network, lambda: network(latents.repeat(2, 1, 1, 1, 1), timestep, doubled))
    embed = count_operations(cam.controlnet_cond_embedding, lambda: cam.embed(frames))
    decode_frame = count_operations(vae.decoder, lambda: vae.decode(latents[:, :, 0]))  # type: ignore[operator,arg-type]
    encode_frame = count_operations(vae.encoder, lambda: vae.encode(frames[0, :1]))  # type: ignore[operator,arg-type]
    encode_image = count_operations(modules["image_encoder"], lambda: modules["image_encoder"](pixels))
    encode_text = count_operations(modules["text_encoder"], lambda: modules["text_encoder"](token_ids))
    per_frame = 15 * GUIDANCE_BRANCHES * count_text_flops(network)
    ours = {
        "UNet + CAM": STEPS * step,
        "frame encoder": embed,
        "decoder (frames)": 8 * decode_frame,
    }
    official = {
        "UNet + CAM": STEPS * (doubled_step + np.array([0, per_frame, 0])),
        "frame encoder": STEPS * embed * np.array([1, 2, 1]),
        "decoder (frames)": 16 * decode_frame,
        "encoder (frames)": 16 * encode_frame,
        "image encoder": encode_image,
        "text encoder": encode_text,
    }
    return ours, official


def refiner_costs() -> Mapping[str, Cost]:
    """Return the cost of refining one chunk of 24 frames, by component."""
    unet = pad_rows_when_downsampling(refiner_module())
    share_text_between_frames(unet)
    vae = released_modules()["vae"]
    with torch.device("meta"):
        latents, text = torch.empty(1, 4, 24, 90, 160), torch.empty(GUIDANCE_BRANCHES, 77, 1024)
        timestep, frame = torch.empty((), dtype=torch.long), torch.empty(1, 3, 720, 1280)
    step = count_operations(unet, lambda: decode(unet, encode(unet, latents, timestep, text), text))
    decoder = count_operations(vae.decoder, lambda: vae.decode(latents[:, :, 0]))  # type: ignore[operator,arg-type]
    encoder = count_operations(vae.encoder, lambda: vae.encode(frame))  # type: ignore[operator,arg-type]
    return {
        "refiner UNet": REFINER_STEPS * step,
        "decoder (frames)": REFINED_FRAMES * decoder,
        "encoder (frames)": REFINED_FRAMES * encoder,
    }


def format_cost_table(title: str, costs: Mapping[str, Cost], frames: int) -> str:
    """Format the costs as a Markdown table whose last row is the total per new frame."""
    table = pd.DataFrame(costs, ["calls", "TFLOP", "GB of weights read"]).T / [1, 1e12, 1e9]
    table.loc["**per new frame**"] = table.sum() / frames
    return markdown_table(table.round(2).rename_axis(title))


def main() -> None:
    """Print the costs of a window in both implementations, and the cost of a refiner chunk."""
    ours, official = streaming_costs()
    print(format_cost_table("window, ours", ours, NEW_FRAMES), end="\n\n")
    print(format_cost_table("window, released", official, NEW_FRAMES), end="\n\n")
    print(format_cost_table("refiner chunk", refiner_costs(), REFINED_FRAMES))


if __name__ == "__main__":
    main()
