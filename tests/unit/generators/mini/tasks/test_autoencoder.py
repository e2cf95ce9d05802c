"""Tests of the distillation of the wide toy autoencoder into the narrow one."""

from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
import torch
from diffusers import AutoencoderKL
from torch import Tensor
from torch.nn.functional import interpolate

from generators.frames import to_tensor
from generators.mini.denoiser_training import WEIGHTS_DIR
from generators.mini.grammar import parse
from generators.mini.latent_dataset import REFINER_VAE, SHARED_VAE, LatentDataset
from generators.mini.rendered_dataset import RenderedDataset
from generators.mini.renderer import Clip
from generators.mini.tasks import autoencoder as tasks
from generators.mini.tasks.refiner_decoder import RefinerDecoderTask
from generators.training import StepRandom
from tests.support.training import run_training

CAPTION = "a red circle sliding left and right on sand"


def fake_latents(frames: Tensor) -> Tensor:
    """Return stand-in latents [N, 4, 8, 8] for frames [N, 3, 64, 64]: the downsampled R, G, B and R, halved."""
    small = interpolate(frames, (8, 8), mode="area") / 2
    return torch.cat([small, small[:, :1]], dim=1)


@pytest.fixture
def clips(monkeypatch: pytest.MonkeyPatch) -> LatentDataset:
    """Return two clips of five frames with stand-in latents."""
    frames = np.stack([Clip(parse(CAPTION), seed).render(0, 5) for seed in (1, 2)])
    latents = fake_latents(to_tensor(frames.reshape(-1, 64, 64, 3))).unflatten(0, (2, 5)).half()
    texts = [CAPTION] * 2
    library = LatentDataset(latents, texts, torch.zeros(2, 1, 96), latents[:, 0], texts, 0.5)
    rendered = RenderedDataset(torch.from_numpy(frames), texts, torch.from_numpy(frames[:, 0]), texts)
    monkeypatch.setattr(tasks, "load_latent_dataset", lambda *_: library)
    monkeypatch.setattr(tasks, "load_rendered_dataset", lambda *_: rendered)
    return library


@pytest.mark.slow
def test_distillation_reduces_both_errors_and_keeps_the_scaling_factor(clips: LatentDataset, tmp_path: Path) -> None:
    task = tasks.NarrowAutoencoderTask()
    task.recipe = tasks.Recipe(steps=12, batch=4, learning_rate=2e-3, ema_decay=0.5)
    _, before = task.loss(task.build(), StepRandom.of("test", 0))
    trained = run_training(task, tmp_path, tmp_path)
    _, after = task.loss(trained, StepRandom.of("test", 0))
    assert float(after["apart"]) < 0.7 * float(before["apart"])
    assert float(after["psnr"]) > float(before["psnr"])
    exported = AutoencoderKL.from_pretrained(tmp_path / SHARED_VAE)
    assert exported.config.scaling_factor == clips.scaling_factor


@pytest.mark.slow
def test_fine_tuning_for_the_refiner_keeps_the_latent_space(tmp_path: Path) -> None:
    task = RefinerDecoderTask()
    task.upscaled_fraction = 1.0
    task.recipe = tasks.Recipe(steps=1, batch=1, learning_rate=1e-2, ema_decay=0.0)
    run_training(task, tmp_path, tmp_path)
    before, after = (AutoencoderKL.from_pretrained(folder / REFINER_VAE) for folder in (WEIGHTS_DIR, tmp_path))
    weights = before.state_dict()
    changed = {name.partition(".")[0] for name, value in after.state_dict().items() if not value.equal(weights[name])}
    assert changed == {"post_quant_conv", "decoder"}
    assert after.config.scaling_factor == before.config.scaling_factor


@dataclass
class ExactEncoder:
    """A network that reproduces the stand-in latents exactly, and decodes everything to gray."""

    factor: float
    decoded: list[Tensor] = field(default_factory=list)

    def encode(self, frames: Tensor) -> Any:
        return SimpleNamespace(latent_dist=SimpleNamespace(mean=fake_latents(frames) / self.factor))

    def decode(self, latents: Tensor) -> Any:
        self.decoded.append(latents * self.factor)
        return SimpleNamespace(sample=torch.zeros(len(latents), 3, 64, 64))


def test_batch_pairs_frames_with_their_own_latents(clips: LatentDataset) -> None:
    task = tasks.NarrowAutoencoderTask()
    network = ExactEncoder(clips.scaling_factor)
    _, logged_values = task.loss(network, StepRandom.of("test", 1))
    assert float(logged_values["apart"]) < 1e-6
    teacher_latents = clips.clips.flatten(0, 1).float()
    nearest = torch.cdist(network.decoded[0].flatten(1), teacher_latents.flatten(1)).min(dim=1).values
    assert 0 < nearest.max() <= 4 * task.max_noise * teacher_latents[0].numel() ** 0.5
