"""The training tasks of I2VGen-XL, FreeNoise and DynamiCrafter: initialization, training and export."""

import zlib
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from diffusers import UNet2DConditionModel

from baselines.dynamicrafter_xl import training as dynamicrafter_training
from baselines.dynamicrafter_xl.method import DynamiCrafterXl
from baselines.freenoise import training as freenoise_training
from baselines.freenoise.method import FreeNoise
from baselines.i2vgen_xl import training as i2vgen_training
from baselines.i2vgen_xl.method import I2vgenXl
from baselines.train import TASKS
from generators.api import InitialChunk, Request
from generators.mini.denoiser_training import WEIGHTS_DIR
from generators.mini.latent_dataset import LatentDataset
from generators.training import StepRandom
from tests.support.training import run_training

SHARED = "mini:text_to_video"
QUICK: dict[str, Any] = {"height": 0, "width": 0, "num_inference_steps": 1}
NAMES = ["i2vgen_xl", "freenoise", "dynamicrafter_xl"]

pytestmark = pytest.mark.filterwarnings("ignore:__array__ implementation doesn't accept a copy:DeprecationWarning")


@pytest.fixture(autouse=True)
def small_dataset(monkeypatch: pytest.MonkeyPatch) -> LatentDataset:
    """Replace the encoded dataset, which is not part of the repository, with noise."""
    noise = torch.Generator().manual_seed(0)
    small = LatentDataset(
        clips=torch.randn(5, 25, 4, 8, 8, generator=noise).half(),
        clip_captions=["a red circle on grass"] * 5,
        image_embeddings=torch.randn(5, 5, 96, generator=noise).half(),
        stills=torch.zeros(0, 4, 8, 8).half(),
        still_captions=[],
        scaling_factor=0.5,
    )
    monkeypatch.setattr("generators.mini.denoiser_training.load_latent_dataset", lambda *_: small)
    return small


def image_model() -> UNet2DConditionModel:
    folder = WEIGHTS_DIR / "text_to_image" / "unet"
    network = UNet2DConditionModel.from_pretrained(folder, torch_dtype=torch.float32, attention_head_dim=(4, 8))
    return network.eval()


@torch.no_grad()
def test_untrained_video_model_equals_the_image_model_per_frame() -> None:
    clip, text = torch.randn(1, 4, 3, 8, 8), torch.randn(1, 32, 96)
    times, fps = torch.tensor([500]), torch.tensor([10])
    images = image_model()(clip[0].transpose(0, 1), times, text.expand(3, -1, -1)).sample.transpose(0, 1)[None]
    video = freenoise_training.FreeNoiseTask().build().eval()
    torch.testing.assert_close(video(clip, times, text, fps), images, atol=1e-4, rtol=1e-4)
    video = dynamicrafter_training.DynamiCrafterXlTask().build()["unet"].eval()
    image_latents, tokens = torch.randn(1, 4, 3, 8, 8), torch.randn(1, 3 * dynamicrafter_training.FRAME_TOKENS, 96)
    output = video(torch.cat([clip, image_latents], dim=1), times, text, tokens, fps)
    torch.testing.assert_close(output, images, atol=1e-4, rtol=1e-4)


def test_the_image_latents_start_without_effect() -> None:
    kernel = i2vgen_training.I2vgenXlTask().build().get_parameter("conv_in.weight")
    assert torch.equal(kernel[:, :4], image_model().conv_in.weight)
    assert not kernel[:, 4:].any()


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_every_part_is_trained_and_exported(name: str, tmp_path: Path) -> None:
    task = TASKS[name]()
    assert (task.name, task.recipe) == (name, freenoise_training.FreeNoiseTask.recipe)  # the same budget for all
    task.recipe = replace(task.recipe, steps=3, batch=2)
    torch.manual_seed(zlib.crc32(name.encode()))
    initial = task.build().state_dict()
    trained = run_training(task, tmp_path / "cache", tmp_path).state_dict()
    assert [key for key, tensor in trained.items() if torch.equal(tensor, initial[key].to(tensor))] == []
    adapter: Any = {
        "i2vgen_xl": I2vgenXl(
            weights=str(tmp_path / "i2vgen_xl"), text_tower=SHARED, image_tower="mini:svd", vae=f"{SHARED}/vae", **QUICK
        ),
        "freenoise": FreeNoise(
            weights=str(tmp_path / "freenoise"), encoders=SHARED, vae=f"{SHARED}/vae", variant="", **QUICK
        ),
        "dynamicrafter_xl": DynamiCrafterXl(
            weights=str(tmp_path / "dynamicrafter_xl"), encoders=SHARED, image_tower="mini:svd", vae=f"{SHARED}/vae",
            variant="", **QUICK,
        ),
    }[name]  # fmt: skip
    gray = np.full((2, 32, 32, 3), 128, np.uint8)
    video = np.concatenate(
        list(adapter.generate(Request("a red circle", 0, 17, 32, 32, 10.0), InitialChunk(gray, gray)))
    )
    assert video.std() > 0


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_loss_is_deterministic_per_step(name: str) -> None:
    task = TASKS[name]()
    task.recipe = replace(task.recipe, batch=2)
    network = task.build().eval()
    losses = [task.loss(network, StepRandom.of(name, step))[0].item() for step in (0, 0, 1)]
    assert losses[0] == losses[1] != losses[2]


def test_later_frames_hold_their_relative_position() -> None:
    first = torch.randn(2, 4, 1, 8, 8)
    latents = i2vgen_training.append_frame_positions(first, 5)
    assert torch.equal(latents[:, :, :1], first)
    assert latents[0, 0, 1:, 0, 0].tolist() == [0.25, 0.5, 0.75, 1.0]
    assert latents[1, 3, 1:, 7, 7].tolist() == [0.25, 0.5, 0.75, 1.0]
