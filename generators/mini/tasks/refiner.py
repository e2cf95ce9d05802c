"""The refiner of the miniature world: MS-Vid2Vid-XL's class on 16x16 latents of 24 frames, which are 128x128 pixels.

It has an autoencoder and a text encoder of its own, as the released one has, and learns to recover a clean clip from a
noised, enlarged and degraded one.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import torch
from diffusers import UNet3DConditionModel
from torch import Tensor, nn

from generators.mini.denoising import CACHE_DIR, WEIGHTS_DIR, FrozenTextEncoder
from generators.mini.refiner_pairs import load_pairs
from generators.streaming_t2v.refiner import Refiner, pad_rows_when_downsampling
from generators.streaming_t2v.sdedit import refiner_sigmas
from generators.training import Recipe, StepRandom, TrainingTask, save_half_precision

CONFIG = {
    "sample_size": 16,
    "in_channels": 4,
    "out_channels": 4,
    "down_block_types": ("DownBlock3D", "CrossAttnDownBlock3D"),  # attention where frames are small, for its price
    "up_block_types": ("CrossAttnUpBlock3D", "UpBlock3D"),
    "block_out_channels": (32, 56),
    "layers_per_block": 1,
    "norm_num_groups": 8,
    "cross_attention_dim": 96,
    "attention_head_dim": 8,
}

MIN_START_TIMESTEP, MAX_START_TIMESTEP = 100, 599
"""Levels a refinement may start from: the highest is the released one."""


class RefinerTask(TrainingTask):
    """Denoising with v-prediction what a solver would show the network; one caption in ten is left out.

    A solver that starts from level s has still (sigma_t / sigma_s)^2 of the difference between the spoilt and the clean
    clip in its latents at level t, with sigma in units of the signal, if the network has seen the clean clip so far.

    Source: the share follows from DPM-Solver++'s SDE step (`generators.streaming_t2v.sdedit.SDEdit.advance`).
    """

    name = "refiner"
    recipe = Recipe(steps=317, batch=16, learning_rate=1.5e-3, ema_decay=0.998)

    def __init__(self, clips: int = 2000) -> None:
        self.pairs = load_pairs(clips, CACHE_DIR, WEIGHTS_DIR)
        self.text, self.sigmas = FrozenTextEncoder(), refiner_sigmas().to(torch.get_default_device())

    def build(self) -> nn.Module:
        network: nn.Module = pad_rows_when_downsampling(UNet3DConditionModel(**CONFIG))
        return network

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        """Returns the mean squared error of v on one batch."""
        pairs, count = self.pairs, self.recipe.batch
        rows = random.scenes.integers(len(pairs.clean), size=count)
        told = random.scenes.random(count) >= 0.1
        starts = random.scenes.integers(MIN_START_TIMESTEP, MAX_START_TIMESTEP + 1, size=count)
        row, start = torch.as_tensor(rows), torch.as_tensor(starts)
        time = torch.as_tensor((random.scenes.random(count) * starts).astype(int))
        clean, spoilt = (clips[row].float().transpose(1, 2) for clips in (pairs.clean, pairs.spoilt))
        noise = torch.randn(clean.shape, generator=random.noise)
        noisy, velocity = solver_input_and_target(clean, spoilt, noise, self.sigmas[start], self.sigmas[time])
        texts = [pairs.captions[i] + Refiner.prompt_suffix if tell else "" for i, tell in zip(rows, told, strict=True)]
        v = network(noisy, time, self.text.encode(texts)).sample
        return (v - velocity).square().mean(), {}

    def export(self, network: Any, weights: Path) -> None:
        save_half_precision(network, weights / "refiner" / "unet")


def solver_input_and_target(
    clean: Tensor, spoilt: Tensor, noise: Tensor, start: Tensor, sigma: Tensor
) -> tuple[Tensor, Tensor]:
    """Returns the network's input and the v that leads to the clean clip, both shaped like it.

    Args:
        spoilt: latents the refinement starts from, likewise.
        start: noise level the refinement starts from [B]; signal and noise have a variance of 1 together.
        sigma: noise level of the call [B], no higher.
    """
    start, sigma = (level.view(-1, *[1] * (clean.ndim - 1)) for level in (start, sigma))
    signal, ratio = (1 - sigma.square()).sqrt(), start / (1 - start.square()).sqrt()
    left = sigma / ratio.square()  # share of the fault times signal² / sigma; finite at sigma = 0, where both vanish
    fault = spoilt - clean
    share = (sigma / signal / ratio).square()
    noisy = signal * (clean + share * fault) + sigma * noise
    return noisy, signal * noise - sigma * clean + left * fault
