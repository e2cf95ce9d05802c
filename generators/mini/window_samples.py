"""Training samples of the miniature StreamingT2V: windows of latents with their conditioning frames.

At inference the conditioning frames are the network's own output, whose errors accumulate from window to window. In
training they are therefore decoded from latents with noise of random strength, while the target window stays clean: the
network learns to continue imperfect frames without adding to their errors.
Anchor frames lie anywhere in the 220 frames before the window. Everything is computed once and cached.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from generators.api import Frames
from generators.components.loading import load_codec, load_image_encoder
from generators.frames import to_tensor
from generators.mini.denoising import CACHE_DIR, WEIGHTS_DIR, FrozenTextEncoder
from generators.mini.latent_dataset import (
    SHARED_VAE,
    LatentDataset,
    frozen_settings,
    load_latent_dataset,
    load_or_compute,
)
from generators.mini.rendered_dataset import dataset_clip, parallel_map_ranges
from generators.streaming_t2v.network import NetworkConfig
from generators.streaming_t2v.training_samples import Sample
from generators.training import StepRandom

NUM_CACHED_CLIPS, NUM_CACHED_FRAMES = 4000, 24
"""Clips of the library that are decoded, and how many of their first frames are."""

NUM_ANCHORS, MAX_ANCHOR_DISTANCE = 4, 220
"""Anchor frames of each clip, and how many frames before it they may lie."""

MAX_LATENT_NOISE = 0.3
"""Largest standard deviation of what is added to latents (of unit variance) before they are decoded."""


@dataclass(frozen=True)
class ConditioningCache:
    """Outputs of the frozen networks for the first clips of the library.

    Attributes:
        spoilt: [clips, n, 4, 8, 8], latents of the first n frames of each clip with faults added.
        frames: [clips, n, 3, 64, 64] uint8, decoded from them.
        anchors: [clips, ANCHORS, 96], image embeddings of earlier frames.
        grey: [96], image embedding of mid grey, which stands for no anchor.
    """

    spoilt: Tensor
    frames: Tensor
    anchors: Tensor
    grey: Tensor


@dataclass(frozen=True)
class WindowSampler:
    """Training samples of the streaming network from the library of latents.

    Attributes:
        dropout: share of samples without caption and anchor.
    """

    library: LatentDataset
    views: ConditioningCache
    text: FrozenTextEncoder
    config: NetworkConfig
    dropout: float = 0.1

    def sample(self, rng: np.random.Generator) -> Sample:
        """Returns a sample that depends on the generator's state only."""
        clip = int(rng.integers(len(self.views.frames)))
        start = int(rng.integers(self.views.frames.shape[1] - self.config.conditioning_frames + 1))
        anchor, told = self.views.anchors[clip, rng.integers(NUM_ANCHORS)], rng.random() >= self.dropout
        known = slice(start, start + self.config.conditioning_frames)
        return Sample(
            latents=self.library.clips[clip, start : start + self.config.window].float().transpose(0, 1),
            frames=self.views.frames[clip, known].float() / 127.5 - 1,
            known=self.views.spoilt[clip, known].transpose(0, 1),
            text=self.text.encode([self.library.clip_captions[clip] if told else ""])[0],
            anchor=anchor if told else self.views.grey,
        )


def load_window_sampler(config: NetworkConfig) -> WindowSampler:
    """Returns the training samples for a network of these sizes."""
    library, text = load_latent_dataset(CACHE_DIR, WEIGHTS_DIR), FrozenTextEncoder()
    views = load_conditioning_cache(library)
    text.encode(library.clip_captions[: len(views.frames)])  # all at once, so that no step waits for it
    return WindowSampler(library, views, text, config)


def load_conditioning_cache(
    library: LatentDataset, cache: Path = CACHE_DIR, weights: Path = WEIGHTS_DIR
) -> ConditioningCache:
    """Returns the views of the library's clips, made (in some minutes) if not in `cache`."""
    networks = (weights / SHARED_VAE, weights / "svd" / "image_encoder")
    name = f"views_{SHARED_VAE.replace('/', '_')}"
    return ConditioningCache(**load_or_compute(cache, name, networks, partial(_compute_conditioning, library, weights)))


@torch.no_grad()
def _compute_conditioning(library: LatentDataset, weights: Path) -> dict[str, Tensor]:
    codec = load_codec([(weights / SHARED_VAE).parent], frozen_settings(), batch=10 * NUM_CACHED_FRAMES)
    look = load_image_encoder([weights / "svd"], frozen_settings())
    noise = StepRandom.of("views", 0).noise
    spoilt = torch.stack(
        [perturb_latents(clip[:NUM_CACHED_FRAMES].float(), noise) for clip in library.clips[:NUM_CACHED_CLIPS]]
    )
    frames = [
        ((codec.decode(part.flatten(0, 1)) + 1) * 127.5).round().to(torch.uint8) for part in torch.split(spoilt, 10)
    ]
    earlier = np.concatenate(parallel_map_ranges(_render_anchors, len(spoilt)))
    anchors = [look(to_tensor(part)) for part in np.array_split(earlier, len(spoilt))]
    return {
        "spoilt": spoilt,
        "frames": torch.unflatten(torch.cat(frames), 0, spoilt.shape[:2]),
        "anchors": torch.stack(anchors),
        "grey": look(torch.zeros(1, 3, 64, 64))[0],
    }


def _render_anchors(numbers: Sequence[int]) -> Frames:
    """Returns the anchor frames of those clips, [len(numbers) * ANCHORS, 64, 64, 3]."""
    frames = []
    for number in numbers:
        clip, _, begin = dataset_clip(number)
        frames.append(
            clip.render_at(begin - StepRandom.of("anchors", number).scenes.uniform(1, MAX_ANCHOR_DISTANCE, NUM_ANCHORS))
        )
    return np.concatenate(frames)


def perturb_latents(latents: Tensor, noise: torch.Generator) -> Tensor:
    """Returns latents [T, C, h, w] with faults like a generator's: of every frame, of all frames, and of the colour.

    The amount is random, and small for most clips.
    """
    amount = MAX_LATENT_NOISE * torch.rand(1, generator=noise) ** 2
    each, all_alike, colour = (
        torch.randn(shape, generator=noise)
        for shape in (latents.shape, (1, *latents.shape[1:]), (1, latents.shape[1], 1, 1))
    )
    return latents + amount * (each + all_alike + colour) / 3**0.5
