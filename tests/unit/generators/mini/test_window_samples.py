"""Tests of the toy StreamingT2V's training windows and of the noise in their conditioning frames."""

import numpy as np
import pytest
import torch
from torch import Tensor

from generators.mini.latent_dataset import LatentDataset
from generators.mini.window_samples import (
    MAX_LATENT_NOISE,
    NUM_ANCHORS,
    ConditioningCache,
    WindowSampler,
    perturb_latents,
)
from generators.streaming_t2v.loading import read_config
from tests.conftest import REPOSITORY

CONFIG = REPOSITORY / "generators" / "mini" / "streaming_t2v.json"


class FakeTextEncoder:
    """A text encoder that returns ones for a caption and zeros for the empty prompt."""

    def encode(self, captions: list[str]) -> Tensor:
        return torch.full((1, 32, 96), float(bool(captions[0])))


@pytest.fixture
def source() -> WindowSampler:
    """Return a sampler over two clips whose latents and frames have the value 100 * clip + time."""
    number = 100 * torch.arange(2)[:, None] + torch.arange(25)[None]
    latents = number[:, :, None, None, None].expand(-1, -1, 4, 8, 8).half()
    frames = number[:, :17, None, None, None].expand(-1, -1, 3, 64, 64).to(torch.uint8)
    dataset = LatentDataset(latents, ["a", "b"], torch.zeros(2, 96), latents[:, 0], ["a", "b"], 1.0)
    anchors = torch.arange(2.0 * NUM_ANCHORS).reshape(2, NUM_ANCHORS, 1).expand(-1, -1, 96)
    cache = ConditioningCache(latents[:, :17].float() + 0.5, frames, anchors, torch.full((96,), -1.0))
    return WindowSampler(dataset, cache, FakeTextEncoder(), read_config(CONFIG), dropout=0.3)  # type: ignore[arg-type]


def test_windows_match_the_layout_at_inference(source: WindowSampler) -> None:
    starts = set()
    anchors = set()
    dropped = 0
    for seed in range(200):
        sample = source.sample(np.random.default_rng(seed))
        times = sample.latents[0, :, 0, 0]
        clip, start = divmod(int(times[0]), 100)
        assert torch.equal(times, times[0] + torch.arange(16))
        assert torch.equal(((sample.frames[:, 0, 0, 0] + 1) * 127.5).round(), times[:8])
        assert torch.equal(sample.known[0, :, 0, 0], times[:8] + 0.5)
        assert bool((sample.text == 0).all()) == bool((sample.anchor == -1).all())
        if (sample.text == 0).all():
            dropped += 1
        else:
            anchors.add(int(sample.anchor[0]))
            assert int(sample.anchor[0]) // NUM_ANCHORS == clip
        starts.add(start)
    assert starts == set(range(10))
    assert anchors == set(range(2 * NUM_ANCHORS))
    assert 35 < dropped < 85


def test_latent_perturbation_is_bounded() -> None:
    random = torch.Generator().manual_seed(0)
    latents = torch.randn(17, 4, 8, 8, generator=random)
    amounts = []
    for _ in range(50):
        added = perturb_latents(latents, random) - latents
        amounts.append(float(added.std()))
        # Two thirds of the variance are the same in all frames, which gives about 0.82. Independent noise gives 1.41.
        assert float((added[1:] - added[:-1]).std()) < float(added.std()) * 1.1
    assert max(amounts) < 1.5 * MAX_LATENT_NOISE
    assert np.median(amounts) < MAX_LATENT_NOISE / 2
