"""Training samples for the toy StreamingT2V: windows of latents with their conditioning frames.

At inference, the conditioning frames are the model's own output, so errors accumulate from window to window. In
training, they are therefore decoded from latents with noise of random strength, while the target window stays clean.
The model thus learns to continue imperfect frames without amplifying their errors.

Anchor frames are sampled from the 220 frames before the clip. Everything is computed once and cached.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from generators.api import Frames
from generators.components.loading import load_image_encoder
from generators.frames import to_tensor
from generators.mini.denoiser_training import CACHE_DIR, WEIGHTS_DIR, FrozenTextEncoder
from generators.mini.latent_dataset import (
    SHARED_VAE,
    LatentDataset,
    frozen_settings,
    load_latent_dataset,
    load_or_compute,
    load_shared_codec,
)
from generators.mini.rendered_dataset import dataset_clip, parallel_map_ranges
from generators.streaming_t2v.network import NetworkConfig
from generators.streaming_t2v.training_samples import Sample
from generators.training import StepRandom

NUM_CACHED_CLIPS, NUM_CACHED_FRAMES = 4000, 24
"""Number of dataset clips that are decoded, and number of frames decoded from the start of each."""

NUM_ANCHORS, MAX_ANCHOR_DISTANCE = 4, 220
"""Number of anchor frames per clip, and their maximum distance in frames before the clip."""

MAX_LATENT_NOISE = 0.3
"""Maximum standard deviation of the noise that is added to the unit-variance latents before decoding."""


@dataclass(frozen=True)
class ConditioningCache:
    """Precomputed outputs of the frozen models for the first clips of the dataset.

    Attributes:
        perturbed: [clips, n, 4, 8, 8], the perturbed latents of the first n frames of each clip.
        frames: [clips, n, 3, 64, 64] uint8, decoded from those latents.
        anchors: [clips, NUM_ANCHORS, 96], image embeddings of earlier frames.
        grey: [96], the image embedding of a mid-gray image, which represents a dropped anchor.
    """

    perturbed: Tensor
    frames: Tensor
    anchors: Tensor
    grey: Tensor


@dataclass(frozen=True)
class WindowSampler:
    """Source of training samples for the streaming network, backed by the latent dataset.

    Attributes:
        dropout: fraction of samples without a caption and an anchor.
    """

    library: LatentDataset
    cache: ConditioningCache
    text: FrozenTextEncoder
    config: NetworkConfig
    dropout: float = 0.1

    def sample(self, rng: np.random.Generator) -> Sample:
        """Return a random sample that depends only on the state of `rng`."""
        clip = int(rng.integers(len(self.cache.frames)))
        start = int(rng.integers(self.cache.frames.shape[1] - self.config.conditioning_frames + 1))
        anchor = self.cache.anchors[clip, rng.integers(NUM_ANCHORS)]
        conditioned = rng.random() >= self.dropout
        conditioning_range = slice(start, start + self.config.conditioning_frames)
        return Sample(
            latents=self.library.clips[clip, start : start + self.config.window].float().transpose(0, 1),
            frames=self.cache.frames[clip, conditioning_range].float() / 127.5 - 1,
            known=self.cache.perturbed[clip, conditioning_range].transpose(0, 1),
            text=self.text.encode([self.library.clip_captions[clip] if conditioned else ""])[0],
            anchor=anchor if conditioned else self.cache.grey,
        )


def load_window_sampler(config: NetworkConfig) -> WindowSampler:
    """Return the source of training samples for a network with this configuration."""
    library = load_latent_dataset(CACHE_DIR, WEIGHTS_DIR)
    text = FrozenTextEncoder()
    cache = load_conditioning_cache(library)
    text.encode(library.clip_captions[: len(cache.frames)])  # fill the cache in one batch before training
    return WindowSampler(library, cache, text, config)


def load_conditioning_cache(
    library: LatentDataset, cache: Path = CACHE_DIR, weights: Path = WEIGHTS_DIR
) -> ConditioningCache:
    """Load the conditioning cache, computing it first (in a few minutes) if it is not in `cache`."""
    networks = (weights / SHARED_VAE, weights / "svd" / "image_encoder")
    name = f"views_{SHARED_VAE.replace('/', '_')}"
    tensors = load_or_compute(cache, name, networks, partial(_compute_conditioning, library, weights))
    return ConditioningCache(tensors["spoilt"], tensors["frames"], tensors["anchors"], tensors["grey"])


@torch.no_grad()
def _compute_conditioning(library: LatentDataset, weights: Path) -> dict[str, Tensor]:
    codec = load_shared_codec(weights, batch=10 * NUM_CACHED_FRAMES)
    encode_image = load_image_encoder([weights / "svd"], frozen_settings())
    noise = StepRandom.of("views", 0).noise
    perturbed = torch.stack(
        [perturb_latents(clip[:NUM_CACHED_FRAMES].float(), noise) for clip in library.clips[:NUM_CACHED_CLIPS]]
    )
    frames = [
        ((codec.decode(part.flatten(0, 1)) + 1) * 127.5).round().to(torch.uint8) for part in torch.split(perturbed, 10)
    ]
    anchor_frames = np.concatenate(parallel_map_ranges(_render_anchors, len(perturbed)))
    anchors = [encode_image(to_tensor(part)) for part in np.array_split(anchor_frames, len(perturbed))]
    return {
        "spoilt": perturbed,
        "frames": torch.unflatten(torch.cat(frames), 0, perturbed.shape[:2]),
        "anchors": torch.stack(anchors),
        "grey": encode_image(torch.zeros(1, 3, 64, 64))[0],
    }


def _render_anchors(numbers: Sequence[int]) -> Frames:
    """Render the anchor frames of the given clips, [len(numbers) * NUM_ANCHORS, 64, 64, 3]."""
    frames = []
    for number in numbers:
        clip, _, start_time = dataset_clip(number)
        distances = StepRandom.of("anchors", number).scenes.uniform(1, MAX_ANCHOR_DISTANCE, NUM_ANCHORS)
        frames.append(clip.render_at(start_time - distances))
    return np.concatenate(frames)


def perturb_latents(latents: Tensor, noise: torch.Generator) -> Tensor:
    """Add noise to latents [T, C, h, w] that imitates a generator's errors: per frame, per clip and per channel.

    The strength is random, and small for most clips.
    """
    amount = MAX_LATENT_NOISE * torch.rand(1, generator=noise) ** 2
    per_frame, per_clip, per_channel = (
        torch.randn(shape, generator=noise)
        for shape in (latents.shape, (1, *latents.shape[1:]), (1, latents.shape[1], 1, 1))
    )
    return latents + amount * (per_frame + per_clip + per_channel) / 3**0.5
