"""Loads the networks of the streaming stage and of the refiner from folders of weights.

A folder of weights holds one sub-folder per network (`network`, `vae`, `text_encoder`, `image_encoder`, …). What the
method's own folder lacks is loaded from the base model's, which has the same frozen networks. A folder with the
released checkpoint is converted first (`generators.weights.conversion`).
"""

from __future__ import annotations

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
from generators.pipelines import PipelineSettings, load_network, torch_dtype
from generators.streaming_t2v.ablations import network_class
from generators.streaming_t2v.checkpoint import convert_refiner, convert_streaming
from generators.streaming_t2v.network import NetworkConfig, StreamingNetwork
from generators.streaming_t2v.refiner import pad_rows_when_downsampling
from generators.streaming_t2v.unet import VideoUNetConfig
from generators.weights import resolve_weights
from generators.weights.conversion import find_or_convert

__all__ = [
    "LEGACY_UNET_SETTINGS",
    "load_base",
    "load_refiner_parts",
    "load_refiner_unet",
    "load_streaming_network",
    "new_network",
    "read_config",
    "read_network",
    "refiner_folder",
    "streaming_config",
    "streaming_folder",
]


LEGACY_UNET_SETTINGS = {
    "transformer_in_heads": 8,
    "transformer_in_norm_groups": None,
    "temporal_conv_norm_groups": None,
}
"""What earlier configurations also said of the UNet: sizes that diffusers gives it."""


def streaming_folder(location: str, weights_dir: str) -> Path:
    """The folder of a streaming network; a released checkpoint found there is converted first."""
    folder = resolve_weights(location, weights_dir)
    return find_or_convert(folder, "network", ("streaming_t2v.ckpt",), convert_streaming, weights_dir)


def refiner_folder(location: str, weights_dir: str) -> Path:
    """The folder of a refiner; a released file found there is converted first."""
    return find_or_convert(
        resolve_weights(location, weights_dir), "unet", ("*.pth", "*.ckpt"), convert_refiner, weights_dir
    )


def streaming_config(folder: Path) -> NetworkConfig:
    """Sizes and memories of the network in a folder, which is not loaded for it."""
    return read_config(find_component("network", [folder]) / CONFIG_FILE)


def read_config(path: Path) -> NetworkConfig:
    """The configuration of a network in a JSON file."""
    try:
        values = json.loads(path.read_text(encoding="utf-8"), object_hook=_lists_to_tuples)
        sizes = {
            name: size for name, size in values.pop("unet").items() if (name, size) not in LEGACY_UNET_SETTINGS.items()
        }
        return NetworkConfig(unet=VideoUNetConfig(**sizes), **values)
    except (ValueError, TypeError, KeyError, AttributeError) as error:
        raise CheckpointError(f"{path} is not the configuration of a streaming network: {error}") from error


def _lists_to_tuples(values: dict[str, Any]) -> dict[str, Any]:
    return {name: tuple(value) if isinstance(value, list) else value for name, value in values.items()}


def new_network(config: NetworkConfig, base: Mapping[str, Tensor]) -> StreamingNetwork:
    """A network whose output equals that of its base video model, whose tensors are given under diffusers' names."""
    return network_class(config)(config).begin(base)


def read_network(
    folder: Path, dtype: torch.dtype = torch.float32, device: str = "cpu", base: Mapping[str, Tensor] | None = None
) -> StreamingNetwork:
    """The network that `save_pretrained` wrote into a folder; arguments and errors as `storage.read_stored`."""

    def build(file: Path) -> StreamingNetwork:
        config = read_config(file)
        return network_class(config)(config)

    remedy = (
        "convert the released checkpoint with `python -m generators.streaming_t2v.checkpoint`, or train a network with "
        "`python -m generators.streaming_t2v.train`"
    )
    return load_derived_network(folder, build, remedy, dtype, device, base)


def load_streaming_network(folder: Path, settings: PipelineSettings, base: Sequence[Path] = ()) -> StreamingNetwork:
    """The network of a folder, on its device, in evaluation mode.

    Args:
        folder: holds `network`.
        base: folders of which one holds the base model's `unet`, for a network stored without what it shares with it.
    """
    place = find_component("network", [folder])
    shared = load_base(base, settings) if required_base_fingerprint(place) else None
    return read_network(place, torch_dtype(settings.dtype), settings.device, shared)


def load_base(folders: Sequence[Path], settings: PipelineSettings) -> dict[str, Tensor]:
    """The tensors of the base video model in full precision on the CPU, under diffusers' names."""
    exact = PipelineSettings(variant=settings.variant)
    unet = load_network(UNet3DConditionModel, find_component("unet", folders), exact)
    state: dict[str, Tensor] = unet.state_dict()
    return state


def load_refiner_parts(
    folder: Path,
    settings: PipelineSettings,
    vae: Callable[[], AutoencoderKL],
    text: Callable[[], TextEncoder],
    dtype: str = "",
) -> tuple[UNet3DConditionModel, LatentCodec, TextEncoder]:
    """The refiner's network, its autoencoder one frame at a time, and its text encoder.

    Args:
        folder: holds `unet`, and `vae` or `text_encoder` where the refiner has its own.
        vae: gives the base model's autoencoder, for a refiner without one.
        text: gives the base model's text encoder, for a refiner without one.
        dtype: precision of the network alone; empty for that of the settings.
    """

    def own(name: str) -> bool:
        return (folder / name / "config.json").is_file()

    return (
        load_refiner_unet(folder, replace(settings, dtype=dtype or settings.dtype)),
        LatentCodec(load_codec([folder], settings, 1).vae if own("vae") else vae(), batch=1),
        load_text_encoder([folder], settings) if own("text_encoder") else text(),
    )


def load_refiner_unet(folder: Path, settings: PipelineSettings) -> UNet3DConditionModel:
    """The refiner's network with its asymmetric downsampling."""
    unet = load_network(UNet3DConditionModel, find_component("unet", [folder]), settings)
    return pad_rows_when_downsampling(unet.to(settings.device).eval())
