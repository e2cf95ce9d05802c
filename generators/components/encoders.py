"""Wrappers for the frozen models around a denoiser: CLIP's text encoder, CLIP's image encoder and the VAE."""

from collections.abc import Sequence
from dataclasses import dataclass

import torch
from diffusers import AutoencoderKL
from torch import Tensor
from torch.nn.functional import interpolate
from transformers import CLIPTextModel, CLIPTokenizer, CLIPVisionModelWithProjection

from generators.frames import clamp_finite
from generators.pipelines import encode_text
from generators.transfer import copy_to

CLIP_MEAN = (0.48145466, 0.4578275, 0.40821073)
CLIP_STD = (0.26862954, 0.26130258, 0.27577711)


@dataclass(frozen=True)
class TextEncoder:
    """CLIP's text encoder with its tokenizer."""

    tokenizer: CLIPTokenizer
    model: CLIPTextModel

    def __call__(self, prompts: Sequence[str], fill: str = "tokenizer", *, penultimate: bool = False) -> Tensor:
        """Return the embeddings [len(prompts), N, D]. See `generators.pipelines.encode_text` for the arguments."""
        return encode_text(self.tokenizer, self.model, prompts, self.model.device, fill, penultimate=penultimate)


@dataclass(frozen=True)
class ImageEncoder:
    """CLIP's image encoder. It returns pooled and projected embeddings that are not normalized.

    `mean` and `std` are the pixel statistics that the model was trained with.
    """

    model: CLIPVisionModelWithProjection
    mean: tuple[float, ...] = CLIP_MEAN
    std: tuple[float, ...] = CLIP_STD

    @torch.no_grad()
    def __call__(self, frames: Tensor) -> Tensor:
        """Return the embeddings [N, W] of frames [N, 3, H, W] in -1..1."""
        pixels = clip_pixels(frames, self.model.config.image_size, self.mean, self.std)
        embeddings: Tensor = self.model(pixels.to(self.model.device, self.model.dtype)).image_embeds
        return embeddings


def clip_pixels(
    frames: Tensor,
    size: int,
    mean: tuple[float, ...] = CLIP_MEAN,
    std: tuple[float, ...] = CLIP_STD,
) -> Tensor:
    """Resize and normalize frames [B, 3, H, W] in -1..1 to CLIP's input [B, 3, size, size].

    Resizing is bicubic with aligned corners. The official code blurs before it downscales. That blur has no effect at
    256 pixels, the only resolution that the official code uses, so it is omitted.

    Source: Picsart-AI-Research/StreamingT2V, image_embedder.py.
    """
    if frames.shape[-2:] != (size, size):
        frames = interpolate(frames, size=(size, size), mode="bicubic", align_corners=True)
    offset = torch.tensor(mean, device=frames.device, dtype=frames.dtype)[:, None, None]
    scale = torch.tensor(std, device=frames.device, dtype=frames.dtype)[:, None, None]
    return ((frames + 1) / 2 - offset) / scale


@dataclass(frozen=True)
class LatentCodec:
    """Converter between frames in -1..1 and latents of about unit variance, `batch` frames at a time.

    Attributes:
        device: the device that the VAE runs on; empty for its current device. Set it for an offloaded VAE, which moves
            only when it is called.
    """

    vae: AutoencoderKL
    batch: int = 8
    device: str = ""

    @property
    def factor(self) -> int:
        """The VAE's spatial downsampling factor."""
        return int(2 ** (len(self.vae.config.block_out_channels) - 1))

    def noise(self, frames: Tensor, generator: torch.Generator) -> Tensor:
        """Sample standard normal noise in the shape of the latents of `frames`."""
        sides = (side // self.factor for side in frames.shape[-2:])
        return torch.randn(len(frames), self.vae.config.latent_channels, *sides, generator=generator)

    @torch.no_grad()
    def encode(self, frames: Tensor, noise: Tensor | None = None) -> Tensor:
        """Encode frames [N, 3, H, W] to latents [N, C, h, w].

        Without `noise`, the result is the mode of the posterior. With standard normal `noise`, it is a sample, in the
        precision of the noise if that is higher than the VAE's.
        """
        vae = self.vae
        device = self.device or self.vae.device
        parts = (copy_to(part, device, vae.dtype) for part in torch.split(frames, self.batch))
        posteriors = [vae.encode(part).latent_dist for part in parts]
        latents = torch.cat([posterior.mean for posterior in posteriors])
        if noise is not None:
            std = torch.cat([posterior.std for posterior in posteriors])
            latents = latents + std * copy_to(noise, std.device)
        scaled: Tensor = latents * vae.config.scaling_factor
        return scaled

    @torch.no_grad()
    def decode(self, latents: Tensor) -> Tensor:
        """Decode latents [N, C, h, w] to frames [N, 3, H, W], clamped to -1..1. Overflows become NaN."""
        scaled = (latents / self.vae.config.scaling_factor).to(self.vae.dtype)
        return clamp_finite(torch.cat([self.vae.decode(part).sample for part in torch.split(scaled, self.batch)]))
