"""Training of the toy StreamingT2V on OpenSora: both memories, and the base model's blocks that read them.

At inference, the conditioning frames are the model's own output. To simulate this, training passes them through the
temporal autoencoder one extra time and adds noise of random strength, while the target stays clean. The model thus
learns to continue imperfect frames without accumulating their errors.
"""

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
from baselines.opensora.training import NUM_FRAMES, flow_loss, load_toy_vae
from baselines.opensora.vae import SEGMENT_FRAMES, OpenSoraVAE
from baselines.streaming_opensora.network import MemoryConfig, StreamingSTDiT3, Text, VideoFormat, known_frames
from generators.api import Frames
from generators.frames import to_tensor
from generators.mini.denoiser_training import CACHE_DIR, WEIGHTS_DIR
from generators.mini.latent_dataset import SHARED_VAE, frozen_settings, load_latent_dataset, load_or_compute
from generators.mini.rendered_dataset import dataset_clip, parallel_map_ranges
from generators.mini.renderer import FPS, SIZE
from generators.mini.window_samples import load_conditioning_cache
from generators.pipelines import load_network
from generators.training import Recipe, StepRandom, TrainingTask, trainable_parameters

ENCODING_BATCH_SIZE = 100
"""Number of clips encoded per batch."""

MAX_CONDITIONING_NOISE = 0.2
"""Maximum standard deviation of the noise added to the unit-variance conditioning latents."""


def toy_memory_config(base: STDiT3Config) -> MemoryConfig:
    """Return the toy configuration: half of the block pairs (two of three), and the toy UNet's image token sizes."""
    return MemoryConfig(base, pairs=(base.depth + 1) // 2, image_tokens=4, image_width=96, anchor_hidden_width=96)


def freeze_base_model(network: StreamingSTDiT3) -> None:
    """Freeze the base model, except for the temporal blocks that follow CAM's attention.

    Those blocks and both memories are trained, as in the toy StreamingT2V UNet.
    """
    depth = network.config.base.depth
    trainable_blocks = tuple(f"base.temporal_blocks.{index}." for index in range(depth - network.config.pairs, depth))
    for name, parameter in network.named_parameters():
        parameter.requires_grad_(not name.startswith("base.") or name.startswith(trainable_blocks))


class VelocityPredictor(nn.Module):
    """Wrapper that computes the memory and the velocity in one forward pass, as multi-GPU training requires."""

    def __init__(self, network: StreamingSTDiT3) -> None:
        super().__init__()
        self.network = network

    def forward(
        self,
        noisy: Tensor,
        times: Tensor,
        active: Tensor,
        latents: Tensor,
        image: Tensor,
        text: Text,
        video: VideoFormat,
    ) -> Tensor:
        """Predict the velocity. For the arguments, see `StreamingSTDiT3.remember` and `StreamingSTDiT3.forward`."""
        velocity: Tensor = self.network(noisy, times, self.network.remember(latents, image, text, video), active)
        return velocity


class StreamingOpenSoraTask(TrainingTask):
    """Masked rectified flow on windows with conditioning frames. For 10 % of them, caption and anchor are dropped."""

    name = "streaming_opensora"
    recipe = Recipe(steps=3000, batch=64, learning_rate=1e-3, warmup=60, ema_decay=0.998)

    def __init__(
        self, known_latents: int = MemoryConfig.known_latents, cache: Path = CACHE_DIR, weights: Path = WEIGHTS_DIR
    ) -> None:
        base = load_stdit3(weights / "opensora" / "transformer", "cpu", torch.float32)
        self.base = base.state_dict()
        self.config = replace(toy_memory_config(base.config), known_latents=known_latents)
        self.data = load_windows(self.config, cache, weights)
        self.null_prompt = self.base["y_embedder.y_embedding"].to(torch.get_default_device())

    def build(self) -> nn.Module:
        network = StreamingSTDiT3(self.config).begin(self.base)
        freeze_base_model(network)
        return VelocityPredictor(network)

    def groups(self, network: nn.Module) -> list[dict[str, Any]]:
        """Return a single parameter group, so that weight decay applies to all parameters, as in StreamingT2V."""
        return [{"params": trainable_parameters(network)}]

    def sizes(self) -> dict[str, Any]:
        return asdict(self.config)

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float | Tensor]]:
        data = self.data
        batch = self.recipe.batch
        rows = torch.as_tensor(random.scenes.integers(len(data.latents), size=batch))
        anchors = torch.as_tensor(random.scenes.integers(data.anchors.shape[1], size=batch))
        clean = data.latents[rows].float()
        known, memory = perturb_conditioning(data.known[rows].float(), data.memory[rows].float(), random.noise)
        clean[:, :, : known.shape[2]] = known
        active = (torch.arange(clean.shape[2]) >= known.shape[2]).expand(batch, -1)
        video = VideoFormat(torch.full((batch,), FPS), SIZE, SIZE)

        def predict(noisy: Tensor, times: Tensor) -> Any:
            dropped = torch.rand(batch, generator=random.noise) < 0.1
            tokens = torch.where(dropped[:, None, None], self.null_prompt, data.tokens[rows])[:, None]
            image = torch.where(dropped[:, None], data.gray, data.anchors[rows, anchors])
            return network(noisy, times, active, memory, image, Text(tokens, data.mask[rows]), video)

        return flow_loss(predict, clean, active, random.noise), {}

    def export(self, network: VelocityPredictor, weights: Path) -> None:
        """Export the tensors that differ from OpenSora's transformer."""
        network.network.save_pretrained(weights / "streaming_opensora" / "network", torch.float16, self.base)


def perturb_conditioning(known: Tensor, memory: Tensor, random: torch.Generator) -> tuple[Tensor, Tensor]:
    """Add noise that imitates generation errors: per latent frame, shared by all frames, and as a color shift.

    The strength is random, and small for most samples. `known` and `memory` get the same shared noise, because they
    encode the same frames. This is a batched version of `generators.mini.window_samples.perturb_latents`.
    """
    batch, channels = memory.shape[:2]

    def randn(*shape: int) -> Tensor:
        return torch.randn(shape, generator=random, device=random.device)

    uniform = torch.rand(batch, 1, 1, 1, 1, generator=random, device=random.device)
    amount = MAX_CONDITIONING_NOISE * uniform.square() / 3**0.5
    shared = randn(batch, channels, 1, *memory.shape[3:]) + randn(batch, channels, 1, 1, 1)
    return known + amount * (randn(*known.shape) + shared), memory + amount * (randn(*memory.shape) + shared)


@dataclass(frozen=True)
class FlowWindows:
    """The training windows. All tensors are on the default device, and all latents are normalized.

    Attributes:
        latents: Target latents [N, 4, T, 8, 8].
        known: Conditioning latents of each window's first frames, [N, 4, known_latents, 8, 8].
        memory: Latents of the previous frames for CAM, [N, 4, memory_latents, 8, 8].
        tokens: Caption embeddings [N, L, C].
        mask: Caption mask [N, L]: 1 for a token, 0 for padding.
        anchors: Image embeddings of earlier frames, [N, anchors, W].
        gray: Image embedding [W] of a mid-gray image, which replaces a dropped anchor.
    """

    latents: Tensor
    known: Tensor
    memory: Tensor
    tokens: Tensor
    mask: Tensor
    anchors: Tensor
    gray: Tensor


def load_windows(sizes: MemoryConfig, cache: Path, weights: Path) -> FlowWindows:
    """Load one window for each dataset clip that has anchors. The latents are computed once and stored in `cache`.

    The dataset contains only the window itself, so the preceding frames are rendered and encoded here.
    """
    dataset = load_latent_dataset(cache, weights)
    conditioning = load_conditioning_cache(dataset, cache, weights)
    count = len(conditioning.anchors)
    vae_folders = (weights / "opensora" / "vae", weights / SHARED_VAE)
    num_preceding = SEGMENT_FRAMES - known_frames(sizes.known_latents)
    encode = partial(_encode_dataset, weights, dataset.clips[:count], num_preceding)
    latents = load_or_compute(cache, f"streaming_opensora_{sizes.known_latents}", vae_folders, encode)
    settings = frozen_settings()
    encoder = load_network(T5EncoderModel, weights / "opensora" / "text_encoder", settings)
    encoder = encoder.requires_grad_(False).to(settings.device)
    tokens, mask = encode_captions(encoder, build_t5_tokenizer(), dataset.clip_captions[:count])
    return FlowWindows(
        **latents, tokens=tokens, mask=mask, anchors=conditioning.anchors.float(), gray=conditioning.grey.float()
    )


def render_preceding_frames(numbers: Sequence[int], frames: int) -> Frames:
    """Render the frames that precede each of the dataset clips `numbers`: [len(numbers), frames, 64, 64, 3]."""
    return np.stack([clip.render_at(start + np.arange(-frames, 0)) for clip, _, start in map(dataset_clip, numbers)])


@torch.no_grad()
def _encode_dataset(weights: Path, clips: Tensor, before: int) -> dict[str, Tensor]:
    vae = load_toy_vae(weights)
    preceding = None
    if before:
        preceding = np.concatenate(parallel_map_ranges(partial(render_preceding_frames, frames=before), len(clips)))
    parts: dict[str, list[Tensor]] = {"latents": [], "known": [], "memory": []}
    for start in range(0, len(clips), ENCODING_BATCH_SIZE):
        batch = slice(start, start + ENCODING_BATCH_SIZE)
        images = clips[batch, :NUM_FRAMES].float().transpose(1, 2)
        if preceding is not None:
            images = torch.cat([encode_preceding_frames(vae, torch.as_tensor(preceding[batch])), images], dim=2)
        for name, value in encode_window(vae, images, before).items():
            parts[name].append(value.half())
    return {name: torch.cat(values) for name, values in parts.items()}


def encode_preceding_frames(vae: OpenSoraVAE, frames: Tensor) -> Tensor:
    """Encode uint8 frames [B, T, 64, 64, 3] in one batch to image latents [B, 4, T, 8, 8], as in the dataset."""
    image_vae = vae.spatial_vae
    mean: Tensor = image_vae.module.encode(to_tensor(frames).flatten(0, 1)).latent_dist.mean
    return torch.unflatten(mean * image_vae.module.config.scaling_factor, 0, frames.shape[:2]).transpose(1, 2)


def encode_window(vae: OpenSoraVAE, images: Tensor, before: int) -> dict[str, Tensor]:
    """Encode image latents [B, 4, T, h, w] to `latents`, `known` and `memory`. The window starts at frame `before`."""
    reconstructed = vae.temporal_vae.decode(vae.temporal_vae.encode(images[:, :, :SEGMENT_FRAMES])[0], SEGMENT_FRAMES)
    parts = {"latents": images[:, :, before:], "known": reconstructed[:, :, before:], "memory": reconstructed}
    return {name: vae.compress(part) for name, part in parts.items()}
