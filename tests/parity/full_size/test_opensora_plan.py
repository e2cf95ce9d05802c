"""OpenSoraPlan matches the official code at full size, when it is loaded from files in the official layout."""

import pytest
import torch

from baselines.opensora_plan.vae import Tiling
from tests.parity.full_size.recordings import Recording, paper_method

pytestmark = pytest.mark.by_hand


def compute_in_float32(transformer):
    """Cast each block to float32 only while it runs, because the whole transformer would take 11 GB."""

    def upcast(block, inputs):
        block.float()

    def downcast(block, inputs, output):
        block.bfloat16()

    for name, child in transformer.named_children():
        if name != "transformer_blocks":
            child.float()
    for block in transformer.transformer_blocks:
        block.register_forward_pre_hook(upcast)
        block.register_forward_hook(downcast)


@pytest.fixture(scope="module")
def networks(weights_dir):
    """Load both networks in bfloat16, which holds the seeded weights exactly."""
    method = paper_method("opensora_plan", weights=str(weights_dir), dtype="bfloat16")
    Recording("opensora_plan_inpaint").write_model_folder(
        weights_dir / "93x480p_i2v", "diffusion_pytorch_model.safetensors"
    )
    vae = Recording("opensora_plan_vae")
    vae.write_config(weights_dir / "vae")
    torch.save({"ema_state_dict": vae.weights()}, weights_dir / "vae" / "checkpoint.ckpt")
    return method.networks


def test_transformer(networks):
    recording = Recording("opensora_plan_inpaint")
    io = recording.io
    transformer, _ = networks
    compute_in_float32(transformer)
    recording.check("out", transformer(io["sample"], io["timestep"], io["text"], io["text_mask"]))


@pytest.mark.parametrize("clip", ["long", "wide"])
def test_autoencoder_with_two_tiles(networks, clip):
    recording = Recording("opensora_plan_vae")
    io = recording.io
    vae = networks[1].float()
    scale = vae.config.scaling_factor
    mean, _ = vae.encode(io[f"{clip}.video"], Tiling())
    recording.check(f"{clip}.encoded", mean * scale)
    recording.check(f"{clip}.decoded", vae.decode(io[f"{clip}.latents"] / scale, Tiling()))
