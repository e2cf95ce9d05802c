"""Converts released checkpoints of SEINE, DynamiCrafter and VideoCrafter2 for `from_pretrained`.

SEINE, DynamiCrafter and VideoCrafter2 were released as single pickled files with parameter names of their own. The
first use writes their networks as safetensors (`generators.weights.converted`); later uses open those, as they open
miniature weights. Pickles are read as data only, so a file cannot run code.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

import torch
from diffusers import AutoencoderKL
from diffusers.loaders.single_file_utils import convert_ldm_vae_checkpoint
from torch import Tensor

from baselines.dynamicrafter_xl.network import DynamiCrafterUNet
from baselines.dynamicrafter_xl.resampler import Resampler, convert_resampler_keys
from baselines.networks.videocrafter import VideoCrafterUNet, convert_videocrafter_keys
from baselines.seine.network import SeineUNet, convert_seine_keys
from generators.pickles import named_tensors, open_pickle
from generators.streaming_t2v.checkpoint import AUTOENCODER
from generators.streaming_t2v.storage import load_exactly
from generators.weights import MissingWeightsError

UNET, VAE, IMAGE_PROJECTION = "model.diffusion_model.", "first_stage_model.", "image_proj_model."

UNUSED_PARTS = {
    "cond_stage_model.": "OpenCLIP ViT-H text encoder, frozen in training: opened through transformers",
    "embedder.": "OpenCLIP ViT-H image encoder, frozen in training: opened through transformers",
}
"""Parts of lvdm checkpoints that are not converted, with the reason; names without a dot are noise schedule tables."""

DEEPSPEED_PREFIX = "_forward_module."


def write_videocrafter(checkpoint: Path, folder: Path) -> None:
    """Writes `unet/` and `vae/` from VideoCrafter2's `model.ckpt`."""
    parts = split_lvdm(read_state_dict(checkpoint, "state_dict", "module"))
    write_network(VideoCrafterUNet, convert_videocrafter_keys(parts[UNET]), folder / "unet")
    write_autoencoder(parts[VAE], folder / "vae")


def write_dynamicrafter(checkpoint: Path, folder: Path) -> None:
    """Writes `unet/`, `image_projection/` and `vae/` from DynamiCrafter's `model.ckpt`."""
    parts = split_lvdm(read_state_dict(checkpoint, "state_dict", "module"))
    write_network(DynamiCrafterUNet, convert_videocrafter_keys(parts[UNET]), folder / "unet")
    write_network(Resampler, convert_resampler_keys(parts[IMAGE_PROJECTION]), folder / "image_projection")
    write_autoencoder(parts[VAE], folder / "vae")


def write_seine(checkpoint: Path, folder: Path) -> None:
    """Writes `unet/` from `seine.pt`. Source: SEINE sample_scripts/with_mask_sample.py (entry `ema`)."""
    write_network(SeineUNet, convert_seine_keys(read_state_dict(checkpoint, "ema")), folder / "unet")


def split_lvdm(state_dict: Mapping[str, Tensor]) -> dict[str, dict[str, Tensor]]:
    """The tensors of each network of an lvdm checkpoint, by prefix, which is removed from their names."""
    parts: dict[str, dict[str, Tensor]] = {UNET: {}, VAE: {}, IMAGE_PROJECTION: {}}
    unknown = []
    for key, tensor in state_dict.items():
        prefix = next((prefix for prefix in parts if key.startswith(prefix)), None)
        if prefix is not None:
            parts[prefix][key[len(prefix) :]] = tensor
        elif "." in key and not key.startswith(tuple(UNUSED_PARTS)):
            unknown.append(key)
    if unknown:
        raise ValueError(f"{len(unknown)} tensors belong to no known part of an lvdm checkpoint: {unknown[:10]}")
    return parts


def read_state_dict(checkpoint: Path, *entries: str) -> dict[str, Tensor]:
    """Returns the state dict under the first of these entries that there is, or the bare one.

    Names of DeepSpeed's entry, `module`, have a longer prefix, which is removed.
    """
    try:
        state = named_tensors(open_pickle(checkpoint), *entries)
    except ValueError as error:
        raise MissingWeightsError(f"{checkpoint}: it is not the released file: {error}") from error
    return {key.removeprefix(DEEPSPEED_PREFIX): tensor for key, tensor in state.items()}


def write_network(network_class: Any, state_dict: Mapping[str, Tensor], folder: Path) -> None:
    """Saves a network at its released size; the state dict must match it exactly."""
    with torch.device("meta"):
        network = network_class()
    load_exactly(network, state_dict, f"the released checkpoint ({folder.name})")
    network.save_pretrained(folder)


def write_autoencoder(state_dict: Mapping[str, Tensor], folder: Path) -> None:
    """Saves the autoencoder of an lvdm checkpoint, its prefix removed, in diffusers' names."""
    tensors = convert_ldm_vae_checkpoint(dict(state_dict), AUTOENCODER)
    write_network(partial(AutoencoderKL, **AUTOENCODER), tensors, folder)
