"""Training pairs of the miniature refiner: clips at full size and degraded copies of them.

Each clip is rendered at 128 pixels, the target, and at 64 pixels. The small one is blurred, gets grain and errors in
its latents, and is enlarged. Rendering uses all cores; the networks run on the device. Both versions are cached as
latents.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
import torch
from torch import Tensor
from torch.nn.functional import interpolate
from torchvision.transforms.functional import gaussian_blur

from generators.api import Frames
from generators.components.encoders import LatentCodec
from generators.components.loading import load_codec
from generators.frames import to_tensor
from generators.mini.latent_dataset import REFINER_VAE, frozen_settings, load_or_compute
from generators.mini.rendered_dataset import parallel_map
from generators.mini.renderer import random_clip
from generators.mini.window_samples import perturb_latents
from generators.training import StepRandom

REFINED_SIZE = 128
"""Side of a refined frame in pixels."""

CHUNK_FRAMES = 24
"""Frames of a refiner's chunk."""

MAX_BLUR, MAX_GRAIN = 1.2, 0.1
"""Largest standard deviation of the blur, in pixels of a small frame, and of its grain, in units of -1..1."""

BLUR_KERNEL = 11
"""Side of its kernel in pixels: four times the largest deviation to either side."""


@dataclass(frozen=True)
class RefinerPairs:
    """Latents of both versions at unit variance, on the default device.

    Attributes:
        clean: [clips, FRAMES, 4, LARGE / 8, LARGE / 8] float16, of the clip rendered at full size.
        spoilt: the same shape, of the spoilt small clip enlarged.
    """

    clean: Tensor
    spoilt: Tensor
    captions: list[str]


def load_pairs(clips: int, cache: Path, weights: Path) -> RefinerPairs:
    """Returns the pairs on the default device, made if not in `cache`."""
    tensors = load_or_compute(cache, f"pairs_{clips}", (weights / REFINER_VAE,), partial(_encode_pairs, clips, weights))
    captions = [random_clip(StepRandom.of("pairs", number).scenes)[1] for number in range(clips)]
    return RefinerPairs(tensors["clean"], tensors["spoilt"], captions)


def render_pair(number: int) -> tuple[Frames, Frames]:
    """Returns clip `number` of the pairs at both sizes, [FRAMES, side, side, 3]."""
    rng = StepRandom.of("pairs", number).scenes
    clip, _ = random_clip(rng)
    times = np.arange(CHUNK_FRAMES) + rng.uniform(0, 200)
    return clip.render_at(times, REFINED_SIZE), clip.render_at(times)


def degrade_frames(frames: Tensor, codec: LatentCodec, random: StepRandom) -> Tensor:
    """Returns small frames [T, 3, h, w] in -1..1 as a generator would draw them; most are spoilt a little only."""
    blur, grain = np.array([MAX_BLUR, MAX_GRAIN]) * random.scenes.random(2) ** 2
    frames = gaussian_blur(frames, BLUR_KERNEL, max(float(blur), 1e-3))
    frames = frames + float(grain) * torch.randn(frames.shape, generator=random.noise, device=random.noise.device)
    decoded = codec.decode(perturb_latents(codec.encode(frames.clamp(-1, 1)), random.noise))
    return ((decoded + 1) * 127.5).round() / 127.5 - 1


def upscale_frames(frames: Tensor, random: StepRandom) -> Tensor:
    """Returns frames [T, 3, LARGE, LARGE] in -1..1, by the refiner's bicubic filter or a bilinear one."""
    mode = "bicubic" if random.scenes.random() < 0.5 else "bilinear"
    return interpolate(frames, size=(REFINED_SIZE, REFINED_SIZE), mode=mode, antialias=True).clamp(-1, 1)


@torch.no_grad()
def _encode_pairs(clips: int, weights: Path) -> dict[str, Tensor]:
    codec, device = (
        load_codec([(weights / REFINER_VAE).parent], frozen_settings(), batch=CHUNK_FRAMES),
        torch.get_default_device(),
    )
    noise = torch.Generator(device).manual_seed(0)
    clean, spoilt = [], []
    for number, (large, small) in enumerate(parallel_map(render_pair, range(clips))):
        random = StepRandom(number, StepRandom.of("pairs-spoilt", number).scenes, noise)
        clean.append(codec.encode(to_tensor(large)).half().cpu())
        worse = upscale_frames(degrade_frames(to_tensor(small).to(device), codec, random), random)
        spoilt.append(codec.encode(worse).half().cpu())
    return {"clean": torch.stack(clean), "spoilt": torch.stack(spoilt)}
