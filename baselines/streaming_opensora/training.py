"""Training of StreamingT2V on OpenSora in miniature: the memories, and what reads them of OpenSora's transformer.

At inference the given frames are the network's own output. In training they therefore pass through the temporal
autoencoder once more than the window and get noise of random strength in every step, while the target stays clean: the
network learns to continue imperfect frames without adding to their errors.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn
from transformers import T5EncoderModel

from baselines.networks.toy_t5 import build_t5_tokenizer, encode_captions
from baselines.opensora.continuation import load_stdit3
from baselines.opensora.stdit3 import STDiT3Config
from baselines.opensora.training import FPS, NUM_FRAMES, SIZE, flow_loss, load_toy_vae
from baselines.opensora.vae import SEGMENT_FRAMES, OpenSoraVAE
from baselines.streaming_opensora.network import MemoryConfig, StreamingSTDiT3, Text, VideoFormat, known_frames
from generators.api import Frames
from generators.frames import to_tensor
from generators.mini.denoising import CACHE_DIR, WEIGHTS_DIR
from generators.mini.latent_dataset import SHARED_VAE, frozen_settings, load_latent_dataset, load_or_compute
from generators.mini.rendered_dataset import dataset_clip, parallel_map_ranges
from generators.mini.window_samples import load_conditioning_cache
from generators.pipelines import load_network
from generators.training import Recipe, StepRandom, TrainingTask, trainable_parameters

ENCODING_BATCH_SIZE = 100
"""Clips that are encoded together."""

MAX_CONDITIONING_NOISE = 0.2
"""Largest standard deviation of what is added to given latents (of unit variance) in a training step."""


def toy_memory_config(base: STDiT3Config) -> MemoryConfig:
    """Returns the miniature's sizes: half of the pairs (two of three), and image tokens as in the U-Net's miniature."""
    return MemoryConfig(base, pairs=(base.depth + 1) // 2, image_tokens=4, image_width=96, anchor_hidden_width=96)


def freeze_base_model(network: StreamingSTDiT3) -> None:
    """Freezes what is not trained.

    Both memories learn, and of the base model the temporal blocks of the attending pairs, which read what CAM brings,
    as in the U-Net's miniature.
    """
    first = network.config.base.depth - network.config.pairs
    own = {f"temporal_blocks.{number}" for number in range(first, network.config.base.depth)}
    for name, parameter in network.named_parameters():
        part, _, rest = name.partition(".")
        parameter.requires_grad_(part != "base" or ".".join(rest.split(".")[:2]) in own)


class VelocityPredictor(nn.Module):
    """The network with its conditioning in one call, so that wrappers for several GPUs see every parameter."""

    def __init__(self, network: StreamingSTDiT3) -> None:
        super().__init__()
        self.network = network

    def forward(
        self, noisy: Tensor, times: Tensor, live: Tensor, latents: Tensor, image: Tensor, text: Text, video: VideoFormat
    ) -> Tensor:
        """Returns what the network does; arguments as `StreamingSTDiT3.remember` and `.forward`."""
        velocity: Tensor = self.network(noisy, times, self.network.remember(latents, image, text, video), live)
        return velocity


class StreamingOpenSoraTask(TrainingTask):
    """The masked rectified flow of windows that go on from given frames; one in ten has no caption and no anchor."""

    name = "streaming_opensora"
    recipe = Recipe(steps=3000, batch=64, learning_rate=1e-3, warmup=60, ema_decay=0.998)

    def __init__(
        self, known_latents: int = MemoryConfig.known_latents, cache: Path = CACHE_DIR, weights: Path = WEIGHTS_DIR
    ) -> None:
        base = load_stdit3(weights / "opensora" / "transformer", "cpu", torch.float32)
        self.base, self.config = base.state_dict(), replace(toy_memory_config(base.config), known_latents=known_latents)
        self.data = load_windows(self.config, cache, weights)
        self.empty = self.base["y_embedder.y_embedding"].to(torch.get_default_device())

    def build(self) -> nn.Module:
        network = StreamingSTDiT3(self.config).begin(self.base)
        freeze_base_model(network)
        return VelocityPredictor(network)

    def groups(self, network: nn.Module) -> list[dict[str, Any]]:
        """All parameters decay, as those of StreamingT2V."""
        return [{"params": trainable_parameters(network)}]

    def sizes(self) -> dict[str, Any]:
        return asdict(self.config)

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        data, batch = self.data, self.recipe.batch
        rows = torch.as_tensor(random.scenes.integers(len(data.latents), size=batch))
        anchors = torch.as_tensor(random.scenes.integers(data.anchors.shape[1], size=batch))
        clean = data.latents[rows].float()
        known, memory = perturb_conditioning(data.known[rows].float(), data.memory[rows].float(), random.noise)
        clean[:, :, : known.shape[2]] = known
        live = (torch.arange(clean.shape[2]) >= known.shape[2]).expand(batch, -1)
        video = VideoFormat(torch.full((batch,), FPS), SIZE, SIZE)

        def predict(noisy: Tensor, times: Tensor) -> Any:
            dropped = torch.rand(batch, generator=random.noise) < 0.1
            tokens = torch.where(dropped[:, None, None], self.empty, data.tokens[rows])[:, None]
            image = torch.where(dropped[:, None], data.grey, data.anchors[rows, anchors])
            return network(noisy, times, live, memory, image, Text(tokens, data.mask[rows]), video)

        return flow_loss(predict, clean, live, random.noise), {}

    def export(self, network: VelocityPredictor, weights: Path) -> None:
        """Writes what differs from OpenSora's transformer."""
        network.network.save_pretrained(weights / "streaming_opensora" / "network", torch.float16, self.base)


def perturb_conditioning(known: Tensor, memory: Tensor, random: torch.Generator) -> tuple[Tensor, Tensor]:
    """Returns both with faults like a generator's: of every latent frame, of all of them alike, and of the colour.

    The amount is random, and small for most samples; what all frames share is the same in both, as both are the same
    frames. As `generators.mini.window_samples.perturb_latents`, for a batch.
    """
    batch, channels = memory.shape[:2]

    def draw(*shape: int) -> Tensor:
        return torch.randn(shape, generator=random, device=random.device)

    amount = (
        MAX_CONDITIONING_NOISE * torch.rand(batch, 1, 1, 1, 1, generator=random, device=random.device).square() / 3**0.5
    )
    shared = draw(batch, channels, 1, *memory.shape[3:]) + draw(batch, channels, 1, 1, 1)
    return known + amount * (draw(*known.shape) + shared), memory + amount * (draw(*memory.shape) + shared)


@dataclass(frozen=True)
class FlowWindows:
    """Training windows, all tensors on the default device.

    Attributes:
        latents: windows [N, 4, T, 8, 8], normalised as the transformer takes them.
        known: what is given of their first frames, likewise, [N, 4, known latents, 8, 8].
        memory: what CAM reads of the frames before, likewise, [N, 4, memory latents, 8, 8].
        tokens: captions [N, L, C].
        mask: [N, L], 1 for a token, 0 for padding.
        anchors: [N, ANCHORS, W], image embeddings of earlier frames.
        grey: [W], image embedding of mid grey, which stands for no anchor.
    """

    latents: Tensor
    known: Tensor
    memory: Tensor
    tokens: Tensor
    mask: Tensor
    anchors: Tensor
    grey: Tensor


def load_windows(sizes: MemoryConfig, cache: Path, weights: Path) -> FlowWindows:
    """Returns the windows of the library's clips that have anchors; their latents are made if not in `cache`.

    A window is the library's clip, and what lies before it is rendered and encoded here.
    """
    library = load_latent_dataset(cache, weights)
    views = load_conditioning_cache(library, cache, weights)
    count = len(views.anchors)
    networks = (weights / "opensora" / "vae", weights / SHARED_VAE)
    make = partial(_encode_dataset, weights, library.clips[:count], SEGMENT_FRAMES - known_frames(sizes.known_latents))
    state = load_or_compute(cache, f"streaming_opensora_{sizes.known_latents}", networks, make)
    encoder = load_network(T5EncoderModel, weights / "opensora" / "text_encoder", frozen_settings()).requires_grad_(
        False
    )
    tokens, mask = encode_captions(
        encoder.to(frozen_settings().device), build_t5_tokenizer(), library.clip_captions[:count]
    )
    return FlowWindows(**state, tokens=tokens, mask=mask, anchors=views.anchors.float(), grey=views.grey.float())


def render_preceding_frames(numbers: Sequence[int], frames: int) -> Frames:
    """Returns the `frames` frames before each of those clips of the library, [len(numbers), frames, 64, 64, 3]."""
    return np.stack([clip.render_at(begin + np.arange(-frames, 0)) for clip, _, begin in map(dataset_clip, numbers)])


@torch.no_grad()
def _encode_dataset(weights: Path, clips: Tensor, before: int) -> dict[str, Tensor]:
    vae = load_toy_vae(weights)
    earlier = (
        np.concatenate(parallel_map_ranges(partial(render_preceding_frames, frames=before), len(clips)))
        if before
        else None
    )
    parts: dict[str, list[Tensor]] = {"latents": [], "known": [], "memory": []}
    for begin in range(0, len(clips), ENCODING_BATCH_SIZE):
        images = clips[begin : begin + ENCODING_BATCH_SIZE, :NUM_FRAMES].float().transpose(1, 2)
        if earlier is not None:
            images = torch.cat(
                [encode_preceding_frames(vae, torch.as_tensor(earlier[begin : begin + ENCODING_BATCH_SIZE])), images],
                dim=2,
            )
        for name, value in encode_window(vae, images, before).items():
            parts[name].append(value.half())
    return {name: torch.cat(values) for name, values in parts.items()}


def encode_preceding_frames(vae: OpenSoraVAE, frames: Tensor) -> Tensor:
    """Returns image latents [B, 4, T, 8, 8], as in the library, of uint8 frames [B, T, 64, 64, 3]; all at once."""
    half = vae.spatial_vae
    mean: Tensor = half.module.encode(to_tensor(frames).flatten(0, 1)).latent_dist.mean
    return torch.unflatten(mean * half.module.config.scaling_factor, 0, frames.shape[:2]).transpose(1, 2)


def encode_window(vae: OpenSoraVAE, images: Tensor, before: int) -> dict[str, Tensor]:
    """Returns `latents`, `known` and `memory` of image latents [B, 4, T, h, w], whose window begins at `before`."""
    shown = vae.temporal_vae.decode(vae.temporal_vae.encode(images[:, :, :SEGMENT_FRAMES])[0], SEGMENT_FRAMES)
    parts = {"latents": images[:, :, before:], "known": shown[:, :, before:], "memory": shown}
    return {name: vae.compress(part) for name, part in parts.items()}
