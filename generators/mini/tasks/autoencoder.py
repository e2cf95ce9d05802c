"""The autoencoders of the miniature world: diffusers' `AutoencoderKL`, 64x64 frames to 8x8 latents of 4 channels.

There are two latent spaces. All U-Nets at 64 pixels and OpenSora's temporal autoencoder share the first one; a wide
autoencoder defines it, and a narrow one distilled from it replaces it at inference. The refiner has an autoencoder with
latents of its own, trained longest for the best reconstruction.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import torch
from diffusers import AutoencoderKL
from torch import Tensor, nn

from generators.frames import to_tensor
from generators.mini.denoising import CACHE_DIR, WEIGHTS_DIR
from generators.mini.latent_dataset import REFINER_VAE, SHARED_VAE, load_latent_dataset
from generators.mini.rendered_dataset import load_rendered_dataset
from generators.training import Recipe, StepRandom, TrainingTask, save_half_precision

CONFIG: dict[str, Any] = {
    "in_channels": 3,
    "out_channels": 3,
    "latent_channels": 4,
    "sample_size": 64,
    "layers_per_block": 1,
    "block_out_channels": (64, 64, 64, 64),
    "down_block_types": ("DownEncoderBlock2D",) * 4,
    "up_block_types": ("UpDecoderBlock2D",) * 4,
    "norm_num_groups": 32,
}

# The two finest levels are narrow: there a channel costs most, and decoding is a third of what a video costs.
LIGHT_CONFIG = CONFIG | {"block_out_channels": (32, 32, 64, 64), "norm_num_groups": 8}


class AutoencoderTask(TrainingTask):
    """Reconstruction of single frames: L1 + 2 MSE + 1e-6 KL."""

    name = "autoencoder"
    recipe = Recipe(steps=1900, batch=16, learning_rate=2e-3, ema_decay=0.995, mixed_precision="bf16")
    config = CONFIG
    folder = SHARED_VAE

    def __init__(self) -> None:
        self.stills = load_rendered_dataset(CACHE_DIR).stills

    def build(self) -> nn.Module:
        network: nn.Module = AutoencoderKL(**self.config).to(memory_format=torch.channels_last)
        return network

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, Tensor]]:
        """Returns the reconstruction loss of one batch and its PSNR in dB."""
        rows = torch.as_tensor(random.scenes.integers(len(self.stills), size=self.recipe.batch))
        frames = to_tensor(self.stills[rows]).contiguous(memory_format=torch.channels_last)
        posterior = network.encode(frames).latent_dist
        latents = posterior.sample(generator=random.noise)
        error = network.decode(latents).sample.float() - frames
        mse = error.square().mean()
        divergence = posterior.kl().mean() / latents[0].numel()
        figures = {"psnr": 10 * torch.log10(4 / mse.detach()), "kl": divergence.detach()}
        return error.abs().mean() + 2 * mse + 1e-6 * divergence, figures

    def export(self, network: Any, weights: Path) -> None:
        """Writes the network's folder, with the scaling factor that gives latents unit variance."""
        with torch.no_grad():
            parts = [network.encode(to_tensor(part)).latent_dist.mean for part in torch.split(self.stills[:2048], 64)]
        latents = torch.cat(parts)
        network.register_to_config(scaling_factor=round(1 / latents.std().item(), 5))
        save_half_precision(network, weights / self.folder)


class LightAutoencoderTask(AutoencoderTask):
    """Reconstruction of single frames with the light autoencoder."""

    name = "light_autoencoder"
    recipe = Recipe(steps=2700, batch=96, learning_rate=2e-3, ema_decay=0.998, mixed_precision="bf16")
    config = LIGHT_CONFIG
    folder = REFINER_VAE


class NarrowAutoencoderTask(TrainingTask):
    """Distils the wide autoencoder into the light architecture, at a third of its cost and with the same latents.

    Besides the reconstruction of frames (L1 + 2 MSE), the loss is the squared error of its latents. What it decodes are
    the wide one's latents with a little noise, and in every fourth frame its own.
    """

    name = "narrow_autoencoder"
    recipe = Recipe(steps=1500, batch=16, learning_rate=1.5e-3, weight_decay=0.0, ema_decay=0.995)
    own_share = 0.25
    most_noise = 0.05
    """Standard deviation, in latents of unit variance, up to which noise is added."""

    def __init__(self) -> None:
        self.library = load_latent_dataset(CACHE_DIR, WEIGHTS_DIR)
        self.frames = load_rendered_dataset(CACHE_DIR).clips

    def build(self) -> nn.Module:
        """Returns the light autoencoder as the refiner has it."""
        network = AutoencoderKL(**LIGHT_CONFIG)
        light = AutoencoderKL.from_pretrained(WEIGHTS_DIR / REFINER_VAE, torch_dtype=torch.float32)
        network.load_state_dict(light.state_dict())
        started: nn.Module = network.to(memory_format=torch.channels_last)
        return started

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, Tensor]]:
        """Returns the loss of one batch of frames, the PSNR in dB and the squared error of latents."""
        clips, times = np.divmod(
            random.scenes.integers(self.library.clips[:, :, 0, 0, 0].numel(), size=self.recipe.batch),
            self.library.clips.shape[1],
        )
        rows = (torch.as_tensor(clips), torch.as_tensor(times))
        frames = to_tensor(self.frames[rows]).contiguous(memory_format=torch.channels_last)
        wanted = self.library.clips[rows].float()
        latents = network.encode(frames).latent_dist.mean * self.library.scaling_factor
        amount, draw = (torch.rand(len(frames), 1, 1, 1, generator=random.noise) for _ in range(2))
        noisy = wanted + self.most_noise * amount * torch.randn(wanted.shape, generator=random.noise)
        shown = torch.where(draw < self.own_share, latents.detach(), noisy)
        error = network.decode(shown / self.library.scaling_factor).sample - frames
        apart = (latents - wanted).square().mean()
        figures = {"psnr": 10 * torch.log10(4 / error.detach().square().mean()), "apart": apart.detach()}
        return error.abs().mean() + 2 * error.square().mean() + apart, figures

    def export(self, network: Any, weights: Path) -> None:
        """Writes the network in the place of the wide one, with its scaling factor."""
        network.register_to_config(scaling_factor=self.library.scaling_factor)
        save_half_precision(network, weights / SHARED_VAE)
