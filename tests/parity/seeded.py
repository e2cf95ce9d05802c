"""Small networks with seeded weights and inputs, whose recorded outputs serve as a regression test.

The golden data from the original implementations is too large for the repository. The repository holds the outputs of
our own networks instead. Record them only at a commit where the networks match the original golden data:

    python -m tests.parity.seeded

The recording shows that a network has not changed since that commit. The other tests in `networks/`, `streaming_t2v/`
and `vbench/` show that it matches the original implementation, if their golden data is available.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Mapping
from pathlib import Path

import numpy as np
import torch
from diffusers import I2VGenXLUNet, UNet3DConditionModel
from safetensors.torch import save_file
from torch import Tensor, nn

from baselines.dynamicrafter_xl.network import DynamiCrafterUNet
from baselines.freenoise.windows import enable_windowed_attention
from baselines.i2vgen_xl.network import double_image_latents
from baselines.networks.videocrafter import VideoCrafterUNet
from baselines.opensora.stdit3 import STDiT3, STDiT3Config
from baselines.opensora.vae import TemporalVAE, TemporalVAEConfig
from baselines.opensora_plan.transformer import InpaintTransformer, fold_mask, inpainting_mask
from baselines.opensora_plan.vae import CausalVAE, CausalVAEConfig
from baselines.seine.network import SeineUNet
from generators.streaming_t2v.network import NetworkConfig, StreamingNetwork
from generators.streaming_t2v.refiner import pad_rows_when_downsampling
from generators.streaming_t2v.unet import VideoUNetConfig
from metrics.features.amt import AmtS
from metrics.features.viclip import ViClip, ViClipConfig
from tests.parity.goldens import block_types, resize_temporal_parts

FILE = Path(__file__).resolve().parents[1] / "golden" / "seeded" / "outputs.safetensors"

LEVELS = (True, False)
SMALL = {"block_out_channels": (16, 32), "layers_per_block": 1, "cross_attention_dim": 16}


def seeded_normal(name: str, *shape: int) -> Tensor:
    """Return float32 normal samples that depend only on the name. `RandomState` is stable across NumPy versions."""
    generator = np.random.RandomState(zlib.crc32(name.encode()))
    return torch.from_numpy(generator.standard_normal(shape).astype(np.float32))


def fill_seeded_weights(network: nn.Module, seed: str) -> nn.Module:
    """Randomize all parameters, including zero-initialized ones, and return the network in evaluation mode.

    Matrices and kernels are N(0, 1) / sqrt(fan in), norm scales are 1 + 0.2 N(0, 1), and the rest is 0.1 N(0, 1).
    """
    with torch.no_grad():
        for name, parameter in network.named_parameters():
            normal = seeded_normal(f"{seed}:{name}", *parameter.shape)
            if parameter.ndim > 1:
                normal /= float(np.sqrt(parameter[0].numel()))
            elif name.endswith("weight"):
                normal = 1 + 0.2 * normal
            else:
                normal *= 0.1
            parameter.copy_(normal)
    return network.eval()


def videocrafter() -> VideoCrafterUNet:
    return VideoCrafterUNet(**SMALL, attention_levels=LEVELS, head_channels=8, norm_num_groups=4)


def videocrafter2() -> Tensor:
    network = fill_seeded_weights(videocrafter(), "videocrafter2")
    return network(
        seeded_normal("x", 2, 4, 5, 8, 6),
        torch.tensor([7, 640]),
        seeded_normal("text", 2, 77, 16),
        torch.tensor([8, 16]),
    )


def freenoise() -> Tensor:
    network = fill_seeded_weights(videocrafter(), "videocrafter2")
    enable_windowed_attention(network, 4, 2)
    return network(
        seeded_normal("x", 1, 4, 8, 8, 6), torch.tensor([300]), seeded_normal("text", 1, 77, 16), torch.tensor([8])
    )


def dynamicrafter() -> Tensor:
    sizes = SMALL | {"attention_levels": LEVELS, "head_channels": 8, "norm_num_groups": 4, "frame_tokens": 2}
    network = fill_seeded_weights(DynamiCrafterUNet(**sizes), "dynamicrafter")
    image = seeded_normal("image", 2, 2 * 5, 16)
    return network(seeded_normal("x", 2, 8, 5, 8, 6), torch.tensor([7, 640]), seeded_normal("text", 2, 77, 16), image)


def seine() -> Tensor:
    # A head has 40 channels, as in the original model. The rotary embedding applies to the first 32.
    sizes = SMALL | {"block_out_channels": (40, 80), "attention_levels": LEVELS, "num_attention_heads": (1, 2)}
    network = fill_seeded_weights(SeineUNet(**sizes, norm_num_groups=8, num_frames=5), "seine")
    return network(seeded_normal("x", 2, 9, 5, 8, 6), torch.tensor([7, 640]), seeded_normal("text", 2, 77, 16))


def i2vgen_xl() -> Tensor:
    network = I2VGenXLUNet(**SMALL, **block_types(LEVELS), attention_head_dim=8, norm_num_groups=4)
    double_image_latents(fill_seeded_weights(network, "i2vgen_xl"))
    steps, fps = torch.tensor([7, 640]), torch.tensor([8, 16])
    latents, text = seeded_normal("image latents", 2, 4, 5, 32, 32), seeded_normal("text", 2, 77, 16)
    return network(
        seeded_normal("x", 2, 4, 5, 32, 32),
        steps,
        fps,
        latents,
        seeded_normal("image", 2, 1, 16),
        text,
        return_dict=False,
    )[0]


def refiner() -> Tensor:
    network = UNet3DConditionModel(**SMALL, **block_types(LEVELS), attention_head_dim=8, norm_num_groups=4)
    pad_rows_when_downsampling(fill_seeded_weights(network, "refiner"))
    return network(seeded_normal("x", 2, 4, 5, 10, 6), torch.tensor([7, 640]), seeded_normal("text", 2, 77, 16)).sample


def streaming_t2v() -> Tensor:
    unet = VideoUNetConfig(**SMALL, attention_levels=LEVELS, norm_num_groups=4, attention_head_dim=8)
    config = NetworkConfig(
        unet=unet, window=6, conditioning_frames=3, image_tokens=4, image_width=16, anchor_hidden_width=20,
        merger_head_dim=8, merger_norm_groups=4, frame_encoder_channels=(4, 6, 8, 10),
    )  # fmt: skip
    network = StreamingNetwork(config)
    resize_temporal_parts(network, head_dim=8, heads=2, norm_groups=4, conv_groups=4)
    fill_seeded_weights(network, "streaming_t2v")
    prepared = network.prepare(
        seeded_normal("text", 2, 77, 16), seeded_normal("anchor", 2, 1, 16), seeded_normal("frames", 2, 3, 3, 64, 48)
    )
    return network(seeded_normal("x", 2, 4, 6, 8, 6), torch.tensor(501), prepared)


def stdit3() -> Tensor:
    sizes = {"depth": 2, "hidden_size": 32, "num_heads": 2, "caption_channels": 12, "model_max_length": 6}
    network = fill_seeded_weights(STDiT3(STDiT3Config.from_json(sizes)), "stdit3")
    mask = torch.tensor([[1, 1, 1, 0, 0, 0], [1, 1, 1, 1, 1, 0]])[:, None, None]
    active = torch.tensor([[False, True, True], [True, True, True]])
    text, fps = seeded_normal("text", 2, 1, 6, 12), torch.tensor([8.0, 16.0])
    out = network(seeded_normal("x", 2, 4, 3, 7, 6), torch.tensor([40.5, 700.0]), text, mask, fps, 56.0, 48.0, active)
    return out.transpose(1, 2)[active]


def temporal_vae() -> Tensor:
    sizes = {"filters": 8, "num_res_blocks": 1, "channel_multipliers": [1, 1, 2, 2], "num_groups": 4}
    network = fill_seeded_weights(TemporalVAE(TemporalVAEConfig.from_json(sizes)), "temporal_vae")
    assert isinstance(network, TemporalVAE)
    mean, _ = network.encode(seeded_normal("x", 1, 4, 9, 4, 6))
    return network.decode(mean, 9)


def inpaint() -> Tensor:
    sizes = {
        "num_attention_heads": 2, "attention_head_dim": 24, "num_layers": 2, "cross_attention_dim": 48,
        "caption_channels": 16, "sample_size": [4, 6], "sample_size_t": 3,
    }  # fmt: skip
    network = fill_seeded_weights(InpaintTransformer.from_json(sizes), "inpaint")
    mask = fold_mask(inpainting_mask(9, (0,), 4, 6)).expand(2, -1, -1, -1, -1)
    x = torch.cat([seeded_normal("x", 2, 4, 3, 4, 6), seeded_normal("masked", 2, 4, 3, 4, 6), mask], dim=1)
    text_mask = torch.tensor([[1, 1, 1, 0, 0], [1, 1, 1, 1, 1]])[:, None]
    return network(x, torch.tensor([7, 640]), seeded_normal("text", 2, 1, 5, 16), text_mask)


def causal_vae() -> Tensor:
    sizes = {"hidden_size": 8, "hidden_size_mult": [1, 1, 2, 2], "num_res_blocks": 1, "norm_groups": 4}
    network = fill_seeded_weights(CausalVAE(CausalVAEConfig.from_json(sizes)), "causal_vae")
    assert isinstance(network, CausalVAE)
    mean, _ = network.encode(seeded_normal("x", 1, 3, 5, 16, 24))
    return network.decode(mean)


def amt_s() -> Tensor:
    network = fill_seeded_weights(AmtS(), "amt_s")
    with torch.no_grad():
        for name, parameter in network.named_parameters():
            if name.rpartition(".")[0].endswith(("block.2", "head.2")):
                parameter *= 0.15  # small output layers keep the flow inside the frame and the colors in 0..1
    return network(seeded_normal("before", 1, 3, 128, 144).sigmoid(), seeded_normal("after", 1, 3, 128, 144).sigmoid())[
        ..., ::4, ::4
    ]


def viclip() -> Tensor:
    sizes = ViClipConfig(width=32, layers=2, heads=2, text_width=16, text_layers=2, text_heads=2, features=24)
    network = fill_seeded_weights(ViClip(sizes), "viclip")
    assert isinstance(network, ViClip)
    tokens = torch.zeros(1, 32, dtype=torch.long)
    tokens[0, :5] = torch.tensor([49406, 320, 736, 3360, 49407])
    return torch.cat(
        [network.vision_encoder(seeded_normal("pictures", 1, 8, 3, 224, 224)), network.text_encoder(tokens)]
    )


NETWORKS: Mapping[str, Callable[[], Tensor]] = {
    function.__name__: function
    for function in (
        videocrafter2, freenoise, dynamicrafter, seine, i2vgen_xl, refiner, streaming_t2v, stdit3, temporal_vae,
        inpaint, causal_vae, amt_s, viclip,
    )
}  # fmt: skip


@torch.no_grad()
def compute(name: str) -> Tensor:
    """Return the output of a network in `NETWORKS` for its seeded inputs."""
    return NETWORKS[name]().contiguous()


if __name__ == "__main__":
    FILE.parent.mkdir(parents=True, exist_ok=True)
    save_file({name: compute(name) for name in NETWORKS}, FILE)
