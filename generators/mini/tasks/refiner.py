"""The toy refiner: MS-Vid2Vid-XL's architecture on 24 frames of 16x16 latents (128x128 pixels).

Like the pretrained refiner, it has its own autoencoder and text encoder. It learns to recover a clean clip from a
degraded, upscaled and noised one.
"""

from pathlib import Path
from typing import Any

import torch
from diffusers import UNet3DConditionModel
from torch import Tensor, nn

from generators.mini.denoiser_training import CACHE_DIR, WEIGHTS_DIR, FrozenTextEncoder
from generators.mini.refiner_pairs import load_pairs
from generators.mini.tasks.text_to_video import CONFIG as TEXT_TO_VIDEO
from generators.streaming_t2v.refiner import Refiner, pad_rows_when_downsampling
from generators.streaming_t2v.sdedit import refiner_sigmas
from generators.training import Recipe, StepRandom, TrainingTask, save_half_precision

CONFIG = TEXT_TO_VIDEO | {
    "sample_size": 16,
    "down_block_types": ("DownBlock3D", "CrossAttnDownBlock3D"),  # attention only at low resolution, to save time
    "up_block_types": ("CrossAttnUpBlock3D", "UpBlock3D"),
    "block_out_channels": (32, 56),
    "attention_head_dim": 8,
}

MIN_START_TIMESTEP, MAX_START_TIMESTEP = 100, 599
"""Range of timesteps at which a refinement can start. The maximum is the official setting."""


class RefinerTask(TrainingTask):
    """Denoising with v-prediction on the inputs that the solver produces. One caption in ten is dropped.

    Suppose that the solver starts at noise level s and the model has predicted the clean clip so far. At level t, the
    latents then still contain the fraction (sigma_t / sigma_s)^2 of the difference between the degraded and the clean
    clip, with sigma measured relative to the signal.

    Source: the fraction follows from DPM-Solver++'s SDE step (`generators.streaming_t2v.sdedit.SDEdit.advance`).
    """

    name = "refiner"
    recipe = Recipe(steps=317, batch=16, learning_rate=1.5e-3, ema_decay=0.998)

    def __init__(self, clips: int = 2000) -> None:
        self.pairs = load_pairs(clips, CACHE_DIR, WEIGHTS_DIR)
        self.text = FrozenTextEncoder()
        self.sigmas = refiner_sigmas().to(torch.get_default_device())

    def build(self) -> nn.Module:
        network: nn.Module = pad_rows_when_downsampling(UNet3DConditionModel(**CONFIG))
        return network

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        """Return the mean squared error of the v-prediction on one batch."""
        pairs = self.pairs
        count = self.recipe.batch
        rows = random.scenes.integers(len(pairs.clean), size=count)
        keep_caption = random.scenes.random(count) >= 0.1
        starts = random.scenes.integers(MIN_START_TIMESTEP, MAX_START_TIMESTEP + 1, size=count)
        row = torch.as_tensor(rows)
        start = torch.as_tensor(starts)
        time = torch.as_tensor((random.scenes.random(count) * starts).astype(int))
        clean, degraded = (clips[row].float().transpose(1, 2) for clips in (pairs.clean, pairs.degraded))
        noise = torch.randn(clean.shape, generator=random.noise)
        noisy, velocity = solver_input_and_target(clean, degraded, noise, self.sigmas[start], self.sigmas[time])
        prompts = [
            pairs.captions[i] + Refiner.prompt_suffix if keep else ""
            for i, keep in zip(rows, keep_caption, strict=True)
        ]
        v = network(noisy, time, self.text.encode(prompts)).sample
        return (v - velocity).square().mean(), {}

    def export(self, network: Any, weights: Path) -> None:
        save_half_precision(network, weights / "refiner" / "unet")


def solver_input_and_target(
    clean: Tensor, degraded: Tensor, noise: Tensor, start: Tensor, sigma: Tensor
) -> tuple[Tensor, Tensor]:
    """Return the model's input and the target v that leads to the clean latents, both in the shape of `clean`.

    Args:
        degraded: the latents that the refinement starts from, in the same shape.
        start: noise level [B] at which the refinement starts. The variances of the signal and the noise sum to 1.
        sigma: current noise level [B], at most `start`.
    """
    start, sigma = (level.view(-1, *[1] * (clean.ndim - 1)) for level in (start, sigma))
    signal = (1 - sigma.square()).sqrt()
    ratio = start / (1 - start.square()).sqrt()
    # This is fraction * signal² / sigma, in a form that stays finite at sigma = 0.
    target_weight = sigma / ratio.square()
    degradation = degraded - clean
    fraction = (sigma / signal / ratio).square()
    noisy = signal * (clean + fraction * degradation) + sigma * noise
    return noisy, signal * noise - sigma * clean + target_weight * degradation
