"""Clips of the miniature world encoded to latents once and cached for the training of the video models.

The file holds two sets: whole clips for motion, and single frames of many more clips for looks.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import torch
from safetensors.torch import load_file, save_file
from torch import Tensor
from torch.nn.functional import interpolate

from generators.components.encoders import clip_pixels
from generators.components.loading import load_codec, load_image_encoder
from generators.frames import to_tensor
from generators.mini.rendered_dataset import NUM_CLIPS, NUM_STILLS, load_captions, load_rendered_dataset
from generators.pipelines import PipelineSettings

SHARED_VAE, REFINER_VAE = "text_to_video/vae", "refiner/vae"
"""Folders of the two autoencoders in `weights/` (see `generators.mini.tasks.autoencoder`)."""

EMBEDDING_STRIDE = 5
"""Every how many frames of a clip its image embedding is kept."""


@dataclass(frozen=True)
class LatentDataset:
    """Latents at unit variance (posterior mean times the scaling factor) with their captions, on the default device.

    Attributes:
        clips: [CLIPS, CLIP_FRAMES, 4, 8, 8] float16.
        looks: [CLIPS, n, 96] float16, image embeddings of frames 0, LOOK_EVERY, 2 LOOK_EVERY ... of each clip.
        stills: [STILLS, 4, 8, 8] float16.
        scaling_factor: of the autoencoder; latents divided by it are what the encoder gives.
    """

    clips: Tensor
    clip_captions: list[str]
    looks: Tensor
    stills: Tensor
    still_captions: list[str]
    scaling_factor: float


def load_or_compute(
    cache: Path, name: str, networks: tuple[Path, ...], make: Callable[[], Mapping[str, Tensor]]
) -> dict[str, Tensor]:
    """Returns what these networks give for the rendered frames, on the default device; made if not in `cache`.

    The file's name ends in a hash of the weights, so a retrained network gets a new one.
    """
    digest = hashlib.sha256()
    for file in sorted(file for folder in networks for file in folder.glob("*.safetensors")):
        digest.update(file.read_bytes())
    path = cache / f"{name}_{digest.hexdigest()[:8]}.safetensors"
    if not path.exists():
        made = {part: tensor.contiguous() for part, tensor in make().items()}
        cache.mkdir(parents=True, exist_ok=True)
        save_file(made, path.with_suffix(".tmp"))
        path.with_suffix(".tmp").replace(path)
    tensors: dict[str, Tensor] = load_file(path, str(torch.get_default_device()))
    return tensors


def load_latent_dataset(cache: Path, weights: Path) -> LatentDataset:
    """Returns the latents, computed from rendered frames if not in `cache`."""
    networks = (weights / SHARED_VAE, weights / "svd" / "image_encoder")
    made = load_or_compute(
        cache, f"latents_{SHARED_VAE.replace('/', '_')}", networks, partial(_encode_dataset, cache, weights)
    )
    config = json.loads((weights / SHARED_VAE / "config.json").read_text(encoding="utf-8"))
    return LatentDataset(
        made["clips"],
        load_captions(cache, "clip", NUM_CLIPS),
        made["looks"],
        made["stills"],
        load_captions(cache, "still", NUM_STILLS),
        config["scaling_factor"],
    )


def frozen_settings() -> PipelineSettings:
    """Returns the settings with which networks are loaded that others learn from: exact, on the default device."""
    return PipelineSettings(device=str(torch.get_default_device()))


@torch.no_grad()
def _encode_dataset(cache: Path, weights: Path) -> dict[str, Tensor]:
    codec = load_codec([(weights / SHARED_VAE).parent], frozen_settings(), batch=204)
    encoder = load_image_encoder([weights / "svd"], frozen_settings()).model
    rendered = load_rendered_dataset(cache)
    clips, looks = [], []
    for part in torch.split(rendered.clips, 4):
        frames = to_tensor(part)
        clips.append(torch.unflatten(codec.encode(frames.flatten(0, 1)).half(), 0, frames.shape[:2]))
        seen = frames[:, ::EMBEDDING_STRIDE]
        large = interpolate(seen.flatten(0, 1), size=(224, 224), mode="bicubic", antialias=True)
        looks.append(encoder(clip_pixels(large, 224)).image_embeds.half().unflatten(0, seen.shape[:2]))
    stills = [codec.encode(to_tensor(part)).half() for part in torch.split(rendered.stills, 200)]
    return {"clips": torch.cat(clips), "looks": torch.cat(looks), "stills": torch.cat(stills)}
