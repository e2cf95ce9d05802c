"""The toy autoencoders: diffusers' `AutoencoderKL`, from 64x64 frames to 8x8 latents with 4 channels.

There are two latent spaces. All 64-pixel U-Nets and OpenSora's temporal autoencoder share the first. A wide autoencoder
defines it, and a narrow one distilled from it is used at inference. The refiner has its own autoencoder and latent
space, which is trained longest for the best reconstruction.
"""

from pathlib import Path
from typing import Any

import numpy as np
import torch
from diffusers import AutoencoderKL
from torch import Tensor, nn

from generators.frames import to_tensor
from generators.mini.denoiser_training import CACHE_DIR, WEIGHTS_DIR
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

# The two highest-resolution levels are narrow. Channels cost most there, and decoding is a third of a video's cost.
LIGHT_CONFIG = CONFIG | {"block_out_channels": (32, 32, 64, 64), "norm_num_groups": 8}


class AutoencoderTask(TrainingTask):
    """Training of the wide autoencoder to reconstruct single frames, with the loss L1 + 2 MSE + 1e-6 KL."""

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
        """Return the reconstruction loss of one batch, and log its PSNR in dB and its KL divergence."""
        rows = torch.as_tensor(random.scenes.integers(len(self.stills), size=self.recipe.batch))
        frames = to_tensor(self.stills[rows]).contiguous(memory_format=torch.channels_last)
        posterior = network.encode(frames).latent_dist
        latents = posterior.sample(generator=random.noise)
        error = network.decode(latents).sample.float() - frames
        mse = error.square().mean()
        divergence = posterior.kl().mean() / latents[0].numel()
        logged_values = {"psnr": 10 * torch.log10(4 / mse.detach()), "kl": divergence.detach()}
        return error.abs().mean() + 2 * mse + 1e-6 * divergence, logged_values

    def export(self, network: Any, weights: Path) -> None:
        """Save the model with a scaling factor that gives its latents unit variance."""
        with torch.no_grad():
            parts = [network.encode(to_tensor(part)).latent_dist.mean for part in torch.split(self.stills[:2048], 64)]
        latents = torch.cat(parts)
        network.register_to_config(scaling_factor=round(1 / latents.std().item(), 5))
        save_half_precision(network, weights / self.folder)


class LightAutoencoderTask(AutoencoderTask):
    """Training of the refiner's autoencoder, which uses the light architecture, to reconstruct single frames."""

    name = "light_autoencoder"
    recipe = Recipe(steps=2700, batch=96, learning_rate=2e-3, ema_decay=0.998, mixed_precision="bf16")
    config = LIGHT_CONFIG
    folder = REFINER_VAE


class NarrowAutoencoderTask(TrainingTask):
    """Distillation of the wide autoencoder into the light architecture, with the same latents at a third of the cost.

    The loss is the reconstruction error (L1 + 2 MSE) plus the squared error of the latents. The decoder gets the wide
    model's latents with a little noise or, for a quarter of the frames, the student's own latents.
    """

    name = "narrow_autoencoder"
    recipe = Recipe(steps=1500, batch=16, learning_rate=1.5e-3, weight_decay=0.0, ema_decay=0.995)
    predicted_fraction = 0.25
    max_noise = 0.05
    """Maximum standard deviation of the noise that is added to the unit-variance latents."""

    def __init__(self) -> None:
        self.library = load_latent_dataset(CACHE_DIR, WEIGHTS_DIR)
        self.frames = load_rendered_dataset(CACHE_DIR).clips

    def build(self) -> nn.Module:
        """Return a light autoencoder that is initialized with the weights of the refiner's autoencoder."""
        network = AutoencoderKL(**LIGHT_CONFIG)
        light = AutoencoderKL.from_pretrained(WEIGHTS_DIR / REFINER_VAE, torch_dtype=torch.float32)
        network.load_state_dict(light.state_dict())
        initialized: nn.Module = network.to(memory_format=torch.channels_last)
        return initialized

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, Tensor]]:
        """Return the loss of one batch, and log its PSNR in dB and the squared error of the latents."""
        clips, times = np.divmod(
            random.scenes.integers(self.library.clips[:, :, 0, 0, 0].numel(), size=self.recipe.batch),
            self.library.clips.shape[1],
        )
        rows = (torch.as_tensor(clips), torch.as_tensor(times))
        frames = to_tensor(self.frames[rows]).contiguous(memory_format=torch.channels_last)
        teacher_latents = self.library.clips[rows].float()
        latents = network.encode(frames).latent_dist.mean * self.library.scaling_factor
        amount, selector = (torch.rand(len(frames), 1, 1, 1, generator=random.noise) for _ in range(2))
        noisy = teacher_latents + self.max_noise * amount * torch.randn(teacher_latents.shape, generator=random.noise)
        decoder_input = torch.where(selector < self.predicted_fraction, latents.detach(), noisy)
        error = network.decode(decoder_input / self.library.scaling_factor).sample - frames
        latent_error = (latents - teacher_latents).square().mean()
        logged_values = {"psnr": 10 * torch.log10(4 / error.detach().square().mean()), "apart": latent_error.detach()}
        return error.abs().mean() + 2 * error.square().mean() + latent_error, logged_values

    def export(self, network: Any, weights: Path) -> None:
        """Save the model in place of the wide autoencoder, with the same scaling factor."""
        network.register_to_config(scaling_factor=self.library.scaling_factor)
        save_half_precision(network, weights / SHARED_VAE)
