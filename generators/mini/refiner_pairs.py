"""Training pairs for the toy refiner: full-resolution clips and degraded copies of them.

Each clip is rendered at 128 pixels (the target) and at 64 pixels. The small version is blurred, gets grain and latent
noise, and is then upscaled. Rendering uses all CPU cores, and the models run on the default device. Both versions are
cached as latents.
"""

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
"""Height and width of a refined frame in pixels."""

CHUNK_FRAMES = 24
"""Number of frames in a refiner chunk."""

MAX_BLUR, MAX_GRAIN = 1.2, 0.1
"""Maximum standard deviation of the blur, in low-resolution pixels, and of the grain, for pixel values in -1..1."""

BLUR_KERNEL = 11
"""Size of the blur kernel in pixels. It covers four times `MAX_BLUR` on each side."""


@dataclass(frozen=True)
class RefinerPairs:
    """Unit-variance latents of both versions of the clips, on the default device.

    Attributes:
        clean: [clips, CHUNK_FRAMES, 4, REFINED_SIZE / 8, REFINED_SIZE / 8] float16, of the full-resolution clips.
        degraded: the same shape, of the degraded and upscaled clips.
    """

    clean: Tensor
    degraded: Tensor
    captions: list[str]


def load_pairs(clips: int, cache: Path, weights: Path) -> RefinerPairs:
    """Load `clips` pairs onto the default device, computing them first if they are not in `cache`."""
    tensors = load_or_compute(cache, f"pairs_{clips}", (weights / REFINER_VAE,), partial(_encode_pairs, clips, weights))
    captions = [random_clip(StepRandom.of("pairs", number).scenes)[1] for number in range(clips)]
    return RefinerPairs(tensors["clean"], tensors["spoilt"], captions)


def render_pair(number: int) -> tuple[Frames, Frames]:
    """Render clip `number` at the high and the low resolution, each [CHUNK_FRAMES, size, size, 3]."""
    rng = StepRandom.of("pairs", number).scenes
    clip, _ = random_clip(rng)
    times = np.arange(CHUNK_FRAMES) + rng.uniform(0, 200)
    return clip.render_at(times, REFINED_SIZE), clip.render_at(times)


def degrade_frames(frames: Tensor, codec: LatentCodec, random: StepRandom) -> Tensor:
    """Add the typical defects of generated video to frames [T, 3, h, w] in -1..1. Most clips change only slightly."""
    blur, grain = np.array([MAX_BLUR, MAX_GRAIN]) * random.scenes.random(2) ** 2
    frames = gaussian_blur(frames, BLUR_KERNEL, max(float(blur), 1e-3))
    frames = frames + float(grain) * torch.randn(frames.shape, generator=random.noise, device=random.noise.device)
    decoded = codec.decode(perturb_latents(codec.encode(frames.clamp(-1, 1)), random.noise))
    return ((decoded + 1) * 127.5).round() / 127.5 - 1


def upscale_frames(frames: Tensor, random: StepRandom) -> Tensor:
    """Upscale frames in -1..1 to `REFINED_SIZE`, choosing bicubic (as the refiner does) or bilinear at random."""
    mode = "bicubic" if random.scenes.random() < 0.5 else "bilinear"
    return interpolate(frames, size=(REFINED_SIZE, REFINED_SIZE), mode=mode, antialias=True).clamp(-1, 1)


@torch.no_grad()
def _encode_pairs(clips: int, weights: Path) -> dict[str, Tensor]:
    codec = load_codec([(weights / REFINER_VAE).parent], frozen_settings(), batch=CHUNK_FRAMES)
    device = torch.get_default_device()
    noise = torch.Generator(device).manual_seed(0)
    clean = []
    degraded = []
    for number, (large, small) in enumerate(parallel_map(render_pair, range(clips))):
        random = StepRandom(number, StepRandom.of("pairs-spoilt", number).scenes, noise)
        clean.append(codec.encode(to_tensor(large)).half().cpu())
        upscaled = upscale_frames(degrade_frames(to_tensor(small).to(device), codec, random), random)
        degraded.append(codec.encode(upscaled).half().cpu())
    return {"clean": torch.stack(clean), "spoilt": torch.stack(degraded)}
