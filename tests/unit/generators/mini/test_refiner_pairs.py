"""Tests of the toy refiner's training data: clean and degraded clips, and the solver inputs derived from them."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import torch
from diffusers import AutoencoderKL
from torch import Tensor

from generators.components.encoders import LatentCodec
from generators.frames import to_tensor
from generators.mini import refiner_pairs as pairs_module
from generators.mini.latent_dataset import REFINER_VAE
from generators.mini.refiner_pairs import (
    CHUNK_FRAMES,
    REFINED_SIZE,
    RefinerPairs,
    degrade_frames,
    load_pairs,
    render_pair,
    upscale_frames,
)
from generators.mini.renderer import random_clip
from generators.mini.tasks import refiner as module
from generators.mini.tasks.refiner import RefinerTask, solver_input_and_target
from generators.pipelines import PipelineSettings
from generators.streaming_t2v.blending import LatentChunk
from generators.streaming_t2v.loading import load_refiner_unet
from generators.streaming_t2v.sdedit import SDEdit, refiner_sigmas
from generators.training import StepRandom
from tests.support.training import run_training


def tiny_vae() -> AutoencoderKL:
    torch.manual_seed(0)
    return AutoencoderKL(
        block_out_channels=(8,) * 4, down_block_types=("DownEncoderBlock2D",) * 4,
        up_block_types=("UpDecoderBlock2D",) * 4, norm_num_groups=4, sample_size=64, layers_per_block=1,
    ).eval()  # fmt: skip


def zero_noise(step: int, chunk: LatentChunk) -> Tensor:
    return torch.zeros_like(chunk.latents)


def test_both_sizes_show_the_same_clip() -> None:
    large, small = render_pair(3)
    assert large.shape == (CHUNK_FRAMES, REFINED_SIZE, REFINED_SIZE, 3)
    assert small.shape == (CHUNK_FRAMES, REFINED_SIZE // 2, REFINED_SIZE // 2, 3)
    halved = large.reshape(CHUNK_FRAMES, REFINED_SIZE // 2, 2, REFINED_SIZE // 2, 2, 3).mean(axis=(2, 4))
    assert np.abs(halved - small).mean() < 1
    assert (render_pair(3)[0] == large).all()


def test_high_resolution_frames_are_sharper_than_upscaled_ones() -> None:
    """A frame rendered at twice the size is sharper than one upscaled to that size."""
    large, small = render_pair(3)
    upscaled = upscale_frames(to_tensor(small[:1]), StepRandom.of("test", 0))
    steepest = [float(frame.diff(dim=-1).abs().amax()) for frame in (to_tensor(large[:1]), upscaled)]
    assert steepest[0] > 1.2 * steepest[1]


def test_degraded_frames_are_8_bit_and_deterministic() -> None:
    frames = to_tensor(render_pair(0)[1][:3])
    codec = LatentCodec(tiny_vae())
    first, same, other = (degrade_frames(frames, codec, StepRandom.of("test", step)) for step in (0, 0, 1))
    assert first.shape == frames.shape
    assert torch.equal(first, same)
    assert not torch.equal(first, other)
    levels = (first + 1) * 127.5
    assert torch.allclose(levels, levels.round(), atol=1e-3)
    assert float(first.abs().max()) <= 1


@pytest.mark.slow
def test_pairs_are_cached(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pairs_module, "parallel_map", map)  # run in this process
    tiny_vae().save_pretrained(tmp_path / REFINER_VAE)
    pairs = load_pairs(2, tmp_path / "cache", tmp_path)
    assert pairs.clean.shape == pairs.degraded.shape == (2, CHUNK_FRAMES, 4, REFINED_SIZE // 8, REFINED_SIZE // 8)
    assert pairs.captions == [random_clip(StepRandom.of("pairs", number).scenes)[1] for number in range(2)]
    assert not torch.equal(pairs.clean, pairs.degraded)
    (tmp_path / REFINER_VAE / "config.json").unlink()
    assert torch.equal(load_pairs(2, tmp_path / "cache", tmp_path).degraded, pairs.degraded)


@pytest.mark.parametrize("start", [250, 400, 599])
def test_velocity_target_recovers_the_clean_clip(start: int) -> None:
    clean, degraded, noise = torch.randn(3, 2, 4, 3, 5, 5, generator=torch.Generator().manual_seed(0)).double()
    sigmas = refiner_sigmas().double()
    levels = sigmas[torch.tensor([start, start // 2])]
    noisy, velocity = solver_input_and_target(clean, degraded, noise, sigmas[torch.tensor([start, start])], levels)
    level = levels.view(-1, 1, 1, 1, 1)
    assert torch.allclose((1 - level**2).sqrt() * noisy - level * velocity, clean, atol=1e-9)


def test_training_input_matches_the_solver_with_a_perfect_network() -> None:
    """After each noise-free solver step, the remaining degradation is the fraction that training assumes."""
    clean, degraded = torch.randn(2, 4, 6, 5, 5, generator=torch.Generator().manual_seed(0))
    solver = SDEdit(lambda chunk, latents, time: (latents, latents), zero_noise, refiner_sigmas(), start=400, steps=6)
    chunk = LatentChunk(0, 0, degraded)  # in the solver's variable, latents / alpha
    start = solver.schedule[400][None]
    for step in range(solver.num_steps - 1):
        chunk = solver.advance(replace(chunk, latents=clean, noisy=chunk.latents), step)
        ratio = torch.tensor(solver.sigmas[step + 1])
        sigma = (ratio / (1 + ratio**2).sqrt())[None]
        noisy, _ = solver_input_and_target(clean[None], degraded[None], torch.zeros(1, *clean.shape), start, sigma)
        assert torch.allclose(chunk.latents / (1 + ratio**2).sqrt(), noisy[0], atol=1e-5)


@pytest.mark.parametrize("start", [250, 400, 599])
def test_training_input_matches_the_first_solver_call(start: int) -> None:
    """At the official start timestep the solver scales the input by sigma, like the official code. Otherwise not."""
    clean, degraded, noise = torch.randn(3, 4, 6, 5, 5, generator=torch.Generator().manual_seed(0))
    solver = SDEdit(lambda chunk, latents, time: (latents, latents), lambda step, chunk: noise, refiner_sigmas(), start)
    chunk = solver.begin(LatentChunk(0, 0, degraded))
    level = solver.schedule[start][None]
    noisy, _ = solver_input_and_target(clean[None], degraded[None], noise[None], level, level)
    scale = float(level) if start == 599 else 1.0
    assert torch.allclose(chunk.latents / (1 + solver.sigmas[0] ** 2) ** 0.5, scale * noisy[0], atol=1e-5)


@pytest.mark.slow
def test_training_reduces_the_loss_and_exports_a_loadable_refiner(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    generator = torch.Generator().manual_seed(0)
    clean = torch.randn(2, 1, 4, 16, 16, generator=generator).expand(-1, 2, -1, -1, -1)  # nothing moves
    degraded = clean + 0.3 * torch.randn(clean.shape, generator=generator)
    pairs = RefinerPairs(clean.half(), degraded.half(), ["a red circle spinning on grass"] * 2)
    monkeypatch.setattr(module, "load_pairs", lambda *args: pairs)
    task = RefinerTask(clips=2)
    task.recipe = replace(task.recipe, steps=24, batch=2, ema_decay=0.5)
    run_training(task, tmp_path / "cache", tmp_path / "weights")
    losses = [task.loss(network, StepRandom.of("held out", 0))[0].item() for network in (
        task.build(), load_refiner_unet(tmp_path / "weights" / "refiner", PipelineSettings())
    )]  # fmt: skip
    assert losses[1] < 0.9 * losses[0]
    size = (tmp_path / "weights" / "refiner" / "unet" / "diffusion_pytorch_model.safetensors").stat().st_size
    assert size <= 3e6
