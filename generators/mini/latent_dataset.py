"""The toy dataset encoded to latents, computed once and cached for training the video models.

The cache has two sets: whole clips for learning motion, and single frames from many more clips for learning appearance.
"""

import hashlib
import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import torch
from safetensors.torch import load_file, save_file
from torch import Tensor
from torch.nn.functional import interpolate

from generators.components.encoders import LatentCodec, clip_pixels
from generators.components.loading import load_codec, load_image_encoder
from generators.frames import to_tensor
from generators.mini.rendered_dataset import NUM_CLIPS, NUM_STILLS, load_captions, load_rendered_dataset
from generators.pipelines import PipelineSettings

SHARED_VAE, REFINER_VAE = "text_to_video/vae", "refiner/vae"
"""Subfolders of the two VAEs in `weights/` (see `generators.mini.tasks.autoencoder`)."""

EMBEDDING_STRIDE = 5
"""An image embedding is cached for every n-th frame of a clip."""


@dataclass(frozen=True)
class LatentDataset:
    """Unit-variance latents (the posterior mean times the scaling factor) and their captions, on the default device.

    Attributes:
        clips: [NUM_CLIPS, CLIP_FRAMES, 4, 8, 8] float16.
        image_embeddings: [NUM_CLIPS, n, 96] float16, for every `EMBEDDING_STRIDE`-th frame of each clip.
        stills: [NUM_STILLS, 4, 8, 8] float16.
        scaling_factor: the VAE's scaling factor. Dividing the latents by it gives the encoder's raw output.
    """

    clips: Tensor
    clip_captions: list[str]
    image_embeddings: Tensor
    stills: Tensor
    still_captions: list[str]
    scaling_factor: float


def load_or_compute(
    cache: Path, name: str, networks: tuple[Path, ...], make: Callable[[], Mapping[str, Tensor]]
) -> dict[str, Tensor]:
    """Load tensors from the cache onto the default device, computing them with `make` first if necessary.

    The file name includes a hash of the weights in `networks`, so retraining one of those models invalidates the cache.
    """
    digest = hashlib.sha256()
    for file in sorted(file for folder in networks for file in folder.glob("*.safetensors")):
        digest.update(file.read_bytes())
    path = cache / f"{name}_{digest.hexdigest()[:8]}.safetensors"
    if not path.exists():
        computed = {part: tensor.contiguous() for part, tensor in make().items()}
        cache.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(dir=cache) as folder:  # Other trainings may be filling the same cache.
            temporary = Path(folder, "tensors.tmp")
            save_file(computed, temporary)
            temporary.replace(path)
    tensors: dict[str, Tensor] = load_file(path, str(torch.get_default_device()))
    return tensors


def load_latent_dataset(cache: Path, weights: Path) -> LatentDataset:
    """Load the latent dataset, computing it from the rendered frames if it is not in `cache`."""
    networks = (weights / SHARED_VAE, weights / "svd" / "image_encoder")
    tensors = load_or_compute(
        cache, f"latents_{SHARED_VAE.replace('/', '_')}", networks, partial(_encode_dataset, cache, weights)
    )
    config = json.loads((weights / SHARED_VAE / "config.json").read_text(encoding="utf-8"))
    return LatentDataset(
        tensors["clips"],
        load_captions(cache, "clip", NUM_CLIPS),
        tensors["looks"],
        tensors["stills"],
        load_captions(cache, "still", NUM_STILLS),
        config["scaling_factor"],
    )


def frozen_settings() -> PipelineSettings:
    """Return the settings for loading frozen models during training: float32, on the default device."""
    return PipelineSettings(device=str(torch.get_default_device()))


def load_shared_codec(weights: Path, batch: int = 8) -> LatentCodec:
    """Load the frozen autoencoder that all 64-pixel models share. It processes `batch` frames at a time."""
    return load_codec([(weights / SHARED_VAE).parent], frozen_settings(), batch)


@torch.no_grad()
def _encode_dataset(cache: Path, weights: Path) -> dict[str, Tensor]:
    codec = load_shared_codec(weights, batch=204)
    encoder = load_image_encoder([weights / "svd"], frozen_settings()).model
    rendered = load_rendered_dataset(cache)
    clips = []
    embeddings = []
    for part in torch.split(rendered.clips, 4):
        frames = to_tensor(part)
        clips.append(torch.unflatten(codec.encode(frames.flatten(0, 1)).half(), 0, frames.shape[:2]))
        embedded_frames = frames[:, ::EMBEDDING_STRIDE]
        resized = interpolate(embedded_frames.flatten(0, 1), size=(224, 224), mode="bicubic", antialias=True)
        embeddings.append(
            encoder(clip_pixels(resized, 224)).image_embeds.half().unflatten(0, embedded_frames.shape[:2])
        )
    stills = [codec.encode(to_tensor(part)).half() for part in torch.split(rendered.stills, 200)]
    return {"clips": torch.cat(clips), "looks": torch.cat(embeddings), "stills": torch.cat(stills)}
