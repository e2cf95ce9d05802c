"""The frozen networks around the streaming network: text encoder, image encoder and autoencoder."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import torch
from diffusers import AutoencoderKL
from torch import Tensor
from torch.nn.functional import interpolate
from transformers import CLIPTextModel, CLIPTokenizer, CLIPVisionModelWithProjection

from generators.pipelines import encode_text

__all__ = ["CLIP_MEAN", "CLIP_STD", "ImageEncoder", "LatentCodec", "TextEncoder", "clip_pixels"]

CLIP_MEAN = (0.48145466, 0.4578275, 0.40821073)
CLIP_STD = (0.26862954, 0.26130258, 0.27577711)


@dataclass(frozen=True)
class TextEncoder:
    """CLIP's text encoder with its tokenizer."""

    tokenizer: CLIPTokenizer
    model: CLIPTextModel

    def __call__(self, prompts: Sequence[str], fill: str = "tokenizer", *, penultimate: bool = False) -> Tensor:
        """Tokens [len(prompts), N, D]; arguments as `generators.pipelines.encode_text`."""
        return encode_text(self.tokenizer, self.model, prompts, self.model.device, fill, penultimate=penultimate)


@dataclass(frozen=True)
class ImageEncoder:
    """Frames -> pooled and projected CLIP embeddings, not normalised; `mean` and `std` are those of its training."""

    model: CLIPVisionModelWithProjection
    mean: tuple[float, ...] = CLIP_MEAN
    std: tuple[float, ...] = CLIP_STD

    @torch.no_grad()
    def __call__(self, frames: Tensor) -> Tensor:
        """Embeddings [N, W] of frames [N, 3, H, W] in -1..1."""
        pixels = clip_pixels(frames, self.model.config.image_size, self.mean, self.std)
        embeddings: Tensor = self.model(pixels.to(self.model.device, self.model.dtype)).image_embeds
        return embeddings


def clip_pixels(
    frames: Tensor,
    size: int,
    mean: tuple[float, ...] = CLIP_MEAN,
    std: tuple[float, ...] = CLIP_STD,
) -> Tensor:
    """Frames [B, 3, size, size] as CLIP reads them, from frames [B, 3, H, W] in -1..1.

    Bicubic with corners aligned. The released code blurs before it shrinks; at its 256 pixels that blur changes
    nothing, and other sizes are ours.

    Source: Picsart-AI-Research/StreamingT2V, image_embedder.py.
    """
    if frames.shape[-2:] != (size, size):
        frames = interpolate(frames, size=(size, size), mode="bicubic", align_corners=True)
    offset = torch.tensor(mean, device=frames.device, dtype=frames.dtype)[:, None, None]
    scale = torch.tensor(std, device=frames.device, dtype=frames.dtype)[:, None, None]
    return ((frames + 1) / 2 - offset) / scale


@dataclass(frozen=True)
class LatentCodec:
    """Frames in -1..1 <-> latents of about unit variance, `batch` frames at a time.

    Attributes:
        device: where the autoencoder computes; empty for where it is, which an offloaded one leaves for it.
    """

    vae: AutoencoderKL
    batch: int = 8
    device: str = ""

    @property
    def factor(self) -> int:
        """Pixels per latent cell along each side."""
        return int(2 ** (len(self.vae.config.block_out_channels) - 1))

    def noise(self, frames: Tensor, generator: torch.Generator) -> Tensor:
        """Unit noise shaped like the latents of frames."""
        sides = (side // self.factor for side in frames.shape[-2:])
        return torch.randn(len(frames), self.vae.config.latent_channels, *sides, generator=generator)

    @torch.no_grad()
    def encode(self, frames: Tensor, noise: Tensor | None = None) -> Tensor:
        """Latents [N, C, h, w] of frames [N, 3, H, W]: the posterior's mode, or a sample made with unit noise.

        The sample has the precision of the noise, if that is finer than the autoencoder's.
        """
        vae, device = self.vae, self.device or self.vae.device
        parts = (part.to(device, vae.dtype, non_blocking=True) for part in torch.split(frames, self.batch))
        posteriors = [vae.encode(part).latent_dist for part in parts]
        latents = torch.cat([posterior.mean for posterior in posteriors])
        if noise is not None:
            std = torch.cat([posterior.std for posterior in posteriors])
            latents = latents + std * noise.to(std.device, non_blocking=True)
        scaled: Tensor = latents * vae.config.scaling_factor
        return scaled

    @torch.no_grad()
    def decode(self, latents: Tensor) -> Tensor:
        """Frames [N, 3, H, W] in -1..1, clamped, of latents [N, C, h, w]."""
        scaled = (latents / self.vae.config.scaling_factor).to(self.vae.dtype)
        return torch.cat([self.vae.decode(part).sample for part in torch.split(scaled, self.batch)]).clamp(-1, 1)
