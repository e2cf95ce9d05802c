"""Conversion of the official SEINE, DynamiCrafter and VideoCrafter2 checkpoints for `from_pretrained`.

Each checkpoint is a single pickle file with its own parameter names. On first use, its models are written as
safetensors (see `generators.weights.checkpoint_conversion`). Later runs load those files like toy weights.
"""

from pathlib import Path

import torch
from diffusers import AutoencoderKL
from diffusers.loaders.single_file_utils import convert_ldm_vae_checkpoint

from baselines.dynamicrafter_xl.network import DynamiCrafterUNet
from baselines.dynamicrafter_xl.resampler import Resampler, convert_resampler_keys
from baselines.networks.videocrafter import VideoCrafterUNet, convert_videocrafter_keys
from baselines.seine.network import SeineUNet, convert_seine_keys
from generators.checkpoints import (
    CheckpointError,
    Tensors,
    group_by_network,
    read_tensors,
    rename_tensors,
    write_networks,
)
from generators.streaming_t2v.checkpoint import AUTOENCODER_CONFIG
from generators.weights import MissingWeightsError

LVDM_COMPONENTS: dict[str, str | tuple[str, ...]] = {
    r"model\.diffusion_model": "unet",
    "first_stage_model": "vae",
    "image_proj_model": "image_projection",
    "cond_stage_model|embedder": (),  # OpenCLIP ViT-H was frozen in training, and is loaded through transformers.
    r"[^.]+$": (),  # Buffers of the noise schedule.
}
"""Mapping from the key prefixes of an lvdm checkpoint to component names. An empty tuple drops the tensors."""


def write_videocrafter(checkpoint: Path, folder: Path) -> None:
    """Convert VideoCrafter2's `model.ckpt` to `unet/` and `vae/` in `folder`."""
    tensors = read_lvdm(checkpoint)
    with torch.device("meta"):
        networks = {"unet": VideoCrafterUNet(), "vae": AutoencoderKL(**AUTOENCODER_CONFIG)}
    write_networks(networks, tensors, checkpoint, folder)


def write_dynamicrafter(checkpoint: Path, folder: Path) -> None:
    """Convert DynamiCrafter's `model.ckpt` to `unet/`, `image_projection/` and `vae/` in `folder`."""
    tensors = read_lvdm(checkpoint)
    with torch.device("meta"):
        networks = {
            "unet": DynamiCrafterUNet(),
            "image_projection": Resampler(),
            "vae": AutoencoderKL(**AUTOENCODER_CONFIG),
        }
    write_networks(networks, tensors, checkpoint, folder)


def write_seine(checkpoint: Path, folder: Path) -> None:
    """Convert `seine.pt` to `unet/` in `folder`. Source: SEINE sample_scripts/with_mask_sample.py (entry `ema`)."""
    tensors = convert_seine_keys(_read_official_checkpoint(checkpoint, "ema"))
    with torch.device("meta"):
        unet = SeineUNet()
    write_networks({"unet": unet}, {"unet": tensors}, checkpoint, folder)


def read_lvdm(checkpoint: Path) -> dict[str, Tensors]:
    """Read an lvdm checkpoint in Lightning or DeepSpeed format, and return each component's tensors with our keys."""
    tensors = _read_official_checkpoint(checkpoint, "state_dict", "module")
    parts = group_by_network(rename_tensors(tensors, LVDM_COMPONENTS, "an lvdm checkpoint"))
    return {
        "unet": convert_videocrafter_keys(parts["unet"]),
        "image_projection": convert_resampler_keys(parts["image_projection"]),
        "vae": convert_ldm_vae_checkpoint(parts["vae"], AUTOENCODER_CONFIG),
    }


def _read_official_checkpoint(checkpoint: Path, *entries: str) -> Tensors:
    try:
        return read_tensors(checkpoint, *entries)
    except CheckpointError as error:
        raise MissingWeightsError(f"not the official checkpoint: {error}") from error
