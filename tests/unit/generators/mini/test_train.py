"""The toy models that all methods share can be trained again, into files with the layout of the bundled ones."""

from dataclasses import replace

import pytest
import torch
from safetensors.torch import load_file

from generators.mini import tasks
from generators.mini.latent_dataset import LatentDataset
from generators.mini.train import PACKAGE_DIR, find_tasks
from generators.training import train


def read_shapes(file):
    return {name: tensor.shape for name, tensor in load_file(file).items()}


@pytest.mark.parametrize("name", ["scorer", "image_encoder", "svd", "text_to_image", "text_to_video"])
def test_a_training_step_exports_the_layout_of_the_bundled_weights(name, tmp_path, monkeypatch):
    clips = torch.randn(2, 32, 4, 8, 8, generator=torch.Generator().manual_seed(0)).half()
    captions = ["a striped red square spinning on sand, the camera pans left"] * 2
    dataset = LatentDataset(
        clips=clips,
        clip_captions=captions,
        image_embeddings=torch.ones(2, 5, 96).half(),
        stills=clips[:, 0],
        still_captions=captions,
        scaling_factor=0.5,
    )
    monkeypatch.setattr("generators.mini.denoiser_training.load_latent_dataset", lambda *_: dataset)
    task = find_tasks(tasks)[name]()
    task.recipe = replace(task.recipe, steps=1, batch=4 if name in ("scorer", "image_encoder") else 1)
    weights = tmp_path / "weights"
    ((_, loss),) = train(task, tmp_path / "cache", weights)
    assert 0 < loss < float("inf")
    files = [file.relative_to(weights) for file in weights.rglob("*.safetensors")]
    assert files
    for file in files:
        assert read_shapes(weights / file) == read_shapes(PACKAGE_DIR / "weights" / file), file
