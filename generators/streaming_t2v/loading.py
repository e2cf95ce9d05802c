"""Load the streaming network and the refiner from weights folders.

A weights folder has one subfolder per model (`network`, `vae`, `text_encoder`, `image_encoder`, …). Components that the
method's folder lacks are loaded from the base model's folder, which has the same frozen models. A folder with an
official checkpoint is converted first (see `generators.weights.checkpoint_conversion`).
"""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import torch
from diffusers import AutoencoderKL, UNet3DConditionModel
from torch import Tensor

from generators.checkpoints import CheckpointError
from generators.components.derived_network import CONFIG_FILE, load_derived_network, required_base_fingerprint
from generators.components.encoders import LatentCodec, TextEncoder
from generators.components.loading import find_component, load_codec, load_text_encoder
from generators.paths import is_file
from generators.pipelines import PipelineSettings, load_network, torch_dtype
from generators.streaming_t2v.ablations import network_class
from generators.streaming_t2v.checkpoint import convert_refiner, convert_streaming
from generators.streaming_t2v.network import NetworkConfig, StreamingNetwork
from generators.streaming_t2v.refiner import pad_rows_when_downsampling
from generators.streaming_t2v.unet import VideoUNetConfig
from generators.weights import resolve_weights
from generators.weights.checkpoint_conversion import find_or_convert

LEGACY_UNET_SETTINGS = {
    "transformer_in_heads": 8,
    "transformer_in_norm_groups": None,
    "temporal_conv_norm_groups": None,
}
"""U-Net settings found in older configuration files. diffusers fixes them at these values, so they are ignored."""


def streaming_folder(location: str, weights_dir: str) -> Path:
    """Return the folder of a streaming network, converting an official checkpoint first if necessary."""
    folder = resolve_weights(location, weights_dir)
    other_parts = ("vae", "text_encoder", "image_encoder")
    return find_or_convert(folder, "network", ("streaming_t2v.ckpt",), convert_streaming, weights_dir, other_parts)


def refiner_folder(location: str, weights_dir: str) -> Path:
    """Return the folder of a refiner, converting an official checkpoint first if necessary."""
    return find_or_convert(
        resolve_weights(location, weights_dir), "unet", ("*.pth", "*.ckpt"), convert_refiner, weights_dir
    )


def streaming_config(folder: Path) -> NetworkConfig:
    """Read the configuration of the network in a weights folder, without loading its weights."""
    return read_config(find_component("network", [folder]) / CONFIG_FILE)


def read_config(path: Path) -> NetworkConfig:
    """Read a network configuration from a JSON file."""
    try:
        values = json.loads(path.read_text(encoding="utf-8"), object_hook=_lists_to_tuples)
        sizes = {
            name: size for name, size in values.pop("unet").items() if (name, size) not in LEGACY_UNET_SETTINGS.items()
        }
        return NetworkConfig(unet=VideoUNetConfig(**sizes), **values)
    except (ValueError, TypeError, KeyError, AttributeError) as error:
        raise CheckpointError(f"{path} is not a valid configuration of a streaming network: {error}") from error


def _lists_to_tuples(values: dict[str, Any]) -> dict[str, Any]:
    return {name: tuple(value) if isinstance(value, list) else value for name, value in values.items()}


def new_network(config: NetworkConfig, base: Mapping[str, Tensor]) -> StreamingNetwork:
    """Create an untrained network whose output equals the base model's. `base` is that model's diffusers state dict."""
    return network_class(config)(config).begin(base)


def read_network(
    folder: Path, dtype: torch.dtype = torch.float32, device: str = "cpu", base: Mapping[str, Tensor] | None = None
) -> StreamingNetwork:
    """Load a network saved by `save_pretrained`. See `load_derived_network` for the arguments."""

    def build(file: Path) -> StreamingNetwork:
        config = read_config(file)
        return network_class(config)(config)

    remedy = (
        "convert the official checkpoint with `python -m generators.streaming_t2v.checkpoint`, or train a network with "
        "`python -m generators.streaming_t2v.train`"
    )
    return load_derived_network(folder, build, remedy, dtype, device, base)


def load_streaming_network(folder: Path, settings: PipelineSettings, base: Sequence[Path] = ()) -> StreamingNetwork:
    """Load the streaming network of a weights folder onto its device, in evaluation mode.

    Args:
        folder: a folder with the subfolder `network`.
        base: folders to search for the base model's `unet`, if the network was saved without the base model's tensors.
    """
    network_folder = find_component("network", [folder])
    base_state = load_base(base, settings) if required_base_fingerprint(network_folder) else None
    return read_network(network_folder, torch_dtype(settings.dtype), settings.device, base_state)


def load_base(folders: Sequence[Path], settings: PipelineSettings) -> dict[str, Tensor]:
    """Load the state dict of the base video model in float32 on the CPU."""
    full_precision = PipelineSettings(variant=settings.variant)
    unet = load_network(UNet3DConditionModel, find_component("unet", folders), full_precision)
    state: dict[str, Tensor] = unet.state_dict()
    return state


def load_refiner_parts(
    folder: Path,
    settings: PipelineSettings,
    vae: Callable[[], AutoencoderKL],
    text: Callable[[], TextEncoder],
    dtype: str = "",
) -> tuple[UNet3DConditionModel, LatentCodec, TextEncoder]:
    """Load the refiner's U-Net, its VAE (set to one frame at a time) and its text encoder.

    Args:
        folder: a folder with `unet`, and optionally `vae` and `text_encoder`.
        vae: function that returns the base model's VAE, used if the refiner has none.
        text: function that returns the base model's text encoder, used if the refiner has none.
        dtype: precision of the U-Net only; empty for `settings.dtype`.
    """

    def has_component(name: str) -> bool:
        return is_file(folder / name / "config.json")

    return (
        load_refiner_unet(folder, replace(settings, dtype=dtype or settings.dtype)),
        LatentCodec(load_codec([folder], settings, 1).vae if has_component("vae") else vae(), batch=1),
        load_text_encoder([folder], settings) if has_component("text_encoder") else text(),
    )


def choose_refiner_text_fill(base_location: str, refiner_location: str) -> str:
    """Return the token that pads the refiner's prompts, one of `generators.pipelines.TEXT_FILLS`.

    The pretrained refiner was trained with open_clip, which pads with 0. The toy models use their tokenizer's token.
    """
    is_toy = base_location.startswith("mini:") or refiner_location.startswith("mini:")
    return "tokenizer" if is_toy else "zero"


def load_refiner_unet(folder: Path, settings: PipelineSettings) -> UNet3DConditionModel:
    """Load the refiner's U-Net and enable its asymmetric downsampling."""
    unet = load_network(UNet3DConditionModel, find_component("unet", [folder]), settings)
    return pad_rows_when_downsampling(unet.to(settings.device).eval())
