"""STDiT3 with the memories of StreamingT2V: the paper's section 6, on OpenSora's transformer.

CAM: a copy of the patch embedding and of the first block pairs reads the latents of the previous frames, clean, as the
network reads given frames. Each of the last block pairs begins by attending to the feature of the copied pair of its
number, per spatial position over time, through a projection that starts at zero (eq. 4 and 5). Nothing in it depends on
the noise, so it runs once per chunk. APM: image tokens of an anchor frame join the text in each text attention (eq. 6).

Given latents are held fixed by the masked rectified flow, as in OpenSora; where fewer latents are given than a stretch
of the autoencoder has, the window is decoded whole and the frames that were given are dropped, so that the join lies
inside of a stretch.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from baselines.networks.text_embeddings import TextEmbedding
from baselines.opensora.continuation import sample_frames, to_video_tensor, with_null_prompt
from baselines.opensora.stdit3 import FrameRotary, PatchEmbedder, STDiT3, STDiT3Config, STDiTBlock, to_boolean_mask
from baselines.opensora.vae import OpenSoraVAE
from generators.api import Frames
from generators.checkpoints import CheckpointError
from generators.components.derived_network import DerivedNetwork, load_derived_network
from generators.streaming_t2v.apm import AnchoredCrossAttention, AnchorTokens
from generators.streaming_t2v.cam import INITIAL_LOGIT, zero_init
from generators.streaming_t2v.network import add_prefix

if TYPE_CHECKING:
    from baselines.video_transformer import VideoTransformer


@dataclass(frozen=True)
class MemoryConfig:
    """Sizes of the network; the defaults are those of the released base model.

    The paper says that the attention stands in the last 14 of 28 layers and that the features come from a copy of the
    first half; what it leaves open is said here.

    Attributes:
        base: sizes of OpenSora's transformer.
        pairs: the last block pairs that attend, and the first ones that are copied.
        known_latents: latents at the start of a window that are given, of those the memory ends with. OpenSora's 5 (17
            frames) make every window begin with a new stretch of the autoencoder, and stretches decode apart. With 3 (9
            frames) the join lies inside of a stretch.
        memory_latents: latents CAM reads: one stretch, the least that is encoded as in training.
        rotary: whether queries and keys are rotated by their frame's number, as in the temporal blocks: STDiT3 knows
            frames by nothing else, so a merger without it would know less than every attention around it.
        image_tokens: tokens made from the anchor frame, as in the released StreamingT2V.
        image_width: width of the CLIP image embedding, as there.
        anchor_hidden_width: hidden width of the anchor MLP, as there.
    """

    base: STDiT3Config = field(default_factory=STDiT3Config)
    pairs: int = 14
    known_latents: int = 3
    memory_latents: int = 5
    rotary: bool = True
    image_tokens: int = 16
    image_width: int = 1024
    anchor_hidden_width: int = 1280

    def __post_init__(self) -> None:
        if not 1 <= self.pairs <= self.base.depth:
            raise ValueError(f"pairs = {self.pairs} must be 1 to {self.base.depth}, the pairs of the transformer")
        if not 1 <= self.known_latents <= self.memory_latents:
            raise ValueError(f"known_latents = {self.known_latents} must be 1 to {self.memory_latents}, the memory's")


def known_frames(known_latents: int) -> int:
    """Returns how many frames the first latents of a stretch stand for: one, and four for each further latent."""
    return 4 * known_latents - 3


class Text(NamedTuple):
    """Text of each sample.

    Attributes:
        tokens: [B, 1, L, caption channels].
        mask: [B, L], 1 for a token, 0 for padding.
    """

    tokens: Tensor
    mask: Tensor


class VideoFormat(NamedTuple):
    """What the network is told of a video: frames per second [B], height and width in pixels."""

    fps: Tensor
    height: float
    width: float


@dataclass(frozen=True)
class Memory:
    """What conditions a window, computed once for all of its denoising steps.

    Attributes:
        features: of each attending pair, [B, K * S, C] from K latents with S tokens each.
        texts: what each text attention reads, spatial and temporal block of every pair in turn, [B, L, C].
        keep: text tokens that are no padding, bool [B, L].
        video: as it was given.
    """

    features: tuple[Tensor, ...]
    texts: tuple[Tensor, ...]
    keep: Tensor
    video: VideoFormat


class LatentMerger(nn.Module):
    """Temporal cross attention of tokens to a feature of the previous frames, per spatial position.

    Tokens are normalised as STDiT3 normalises them, where the paper's U-Net has a group norm; so is the feature, whose
    size grows with depth. The projections start as in `cam.TemporalAttention`: identity, with enlarged
    queries, so that a frame finds its counterpart from the first step on; the last one at zero.

    Source: StreamingT2V eq. 4-5.
    """

    def __init__(self, channels: int, num_heads: int) -> None:
        super().__init__()
        self.num_heads = num_heads
        self.proj_in = nn.Linear(channels, channels)
        self.to_q, self.to_k, self.to_v = (nn.Linear(channels, channels, bias=False) for _ in range(3))
        self.proj_out = nn.Linear(channels, channels)
        for layer in (self.proj_in, self.to_q, self.to_k, self.to_v):
            nn.init.eye_(layer.weight)
        nn.init.zeros_(self.proj_in.bias)
        with torch.no_grad():
            self.to_q.weight.mul_(INITIAL_LOGIT / (channels / num_heads) ** 0.5)
        zero_init(self.proj_out)

    def forward(
        self, tokens: Tensor, feature: Tensor, frames: tuple[int, int], rotary: FrameRotary | None, first: int
    ) -> Tensor:
        """Returns the tokens after they have attended, [B, T * S, C].

        Args:
            frames: (T, K).
            rotary: rotates queries and keys by their frame's number, if given.
            first: number of the first token's frame, counted from the first of the feature.
        """
        query = self._split_heads(self.to_q(self.proj_in(_layer_norm(tokens))), frames[0])
        key, value = (self._split_heads(project(_layer_norm(feature)), frames[1]) for project in (self.to_k, self.to_v))
        if rotary is not None:
            query, key = rotary(query, first), rotary(key)
        attended = F.scaled_dot_product_attention(query, key, value)  # [B, S, heads, T, C / heads]
        merged: Tensor = self.proj_out(attended.permute(0, 3, 1, 2, 4).flatten(3).flatten(1, 2))
        return tokens + merged

    def _split_heads(self, x: Tensor, frames: int) -> Tensor:
        """Returns [B, S, heads, T, C / heads] from [B, T * S, C]."""
        split = torch.unflatten(torch.unflatten(x, 1, (frames, -1)), -1, (self.num_heads, -1))
        return split.permute(0, 2, 3, 1, 4)


def _layer_norm(tokens: Tensor) -> Tensor:
    """Returns tokens of mean 0 and variance 1, as STDiT3's blocks see them before they are modulated."""
    return F.layer_norm(tokens, tokens.shape[-1:], eps=1e-6)


class CopiedPairs(nn.Module):
    """CAM's own copy of the base model's patch embedding and first block pairs."""

    def __init__(self, config: STDiT3Config, pairs: int) -> None:
        super().__init__()
        self.x_embedder = PatchEmbedder(config)
        self.spatial_blocks = nn.ModuleList(STDiTBlock(config) for _ in range(pairs))
        self.temporal_blocks = nn.ModuleList(STDiTBlock(config) for _ in range(pairs))


class StreamingSTDiT3(DerivedNetwork):
    """OpenSora's transformer with short-term and long-term memory."""

    def __init__(self, config: MemoryConfig) -> None:
        super().__init__()
        self.config = config
        sizes = config.base
        self.base = STDiT3(sizes)
        self.cam = CopiedPairs(sizes, config.pairs)
        self.mergers = nn.ModuleList(LatentMerger(sizes.hidden_size, sizes.num_heads) for _ in range(config.pairs))
        self.anchor_tokens = AnchorTokens(
            config.image_width, config.anchor_hidden_width, sizes.hidden_size, config.image_tokens
        )
        self.projections = nn.ModuleList(
            AnchoredCrossAttention(sizes.model_max_length, config.image_tokens, sizes.hidden_size)
            for _ in range(2 * sizes.depth)
        )

    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        """Returns the transformer's tensors, and for CAM those of what it copies."""
        return add_prefix("base.", base) | add_prefix("cam.", {name: base[name] for name in self.cam.state_dict()})

    def remember(self, latents: Tensor, image: Tensor, text: Text, video: VideoFormat) -> Memory:
        """Returns what conditions a window; call it once per window.

        Args:
            latents: of the previous frames, normalised as the transformer takes them, [B, C, K, h, w].
            image: embedding of the anchor frame, [B, W].
        """
        read, keep = self.base.y_embedder(text.tokens.to(image.dtype)), to_boolean_mask(text.mask)
        texts = self._mix_anchor_into_text(read, keep, image)
        tokens, grid = self.base.embed(latents, video.height, video.width, self.cam.x_embedder)
        modulation = self.base.modulation(self.base.frame_times(torch.zeros_like(video.fps), video.fps, None))
        places = (grid[0], grid[1] * grid[2])
        features = []
        for spatial, temporal in zip(self.cam.spatial_blocks, self.cam.temporal_blocks, strict=True):
            tokens = spatial(tokens, read, keep, modulation, places, None)
            tokens = temporal(tokens, read, keep, modulation, places, self.base.rope)
            features.append(tokens)
        return Memory(tuple(features), texts, keep, video)

    def _mix_anchor_into_text(self, read: Tensor, keep: Tensor, image: Tensor) -> tuple[Tensor, ...]:
        """Returns each text attention's text, [B, L, C]: the plain one and what its projection block mixes in.

        Padding takes no part in the mix, as it takes none in the attention.
        """
        tokens = torch.cat([read * keep[:, :, None], self.anchor_tokens(image[:, None])], dim=1)
        mixes = [projection.mix(tokens) for projection in self.projections]  # type: ignore[operator]
        return tuple(read + mix for mix in mixes)

    def forward(self, x: Tensor, timestep: Tensor, memory: Memory, x_mask: Tensor | None = None) -> Tensor:
        """Returns velocity and unused variance as `STDiT3.forward` does, [B, 2 * in_channels, T, h, w].

        Args:
            memory: from `remember`.
            x_mask: bool [B, T], false for given frames.
        """
        base, video = self.base, memory.video
        tokens, grid = base.embed(x, video.height, video.width)
        places = (grid[0], grid[1] * grid[2])
        time = base.frame_times(timestep, video.fps, x_mask)
        modulation = base.modulation(time)
        rotary = base.rope if self.config.rotary else None
        first = self.config.memory_latents - self.config.known_latents
        plain = self.config.base.depth - self.config.pairs
        for number, (spatial, temporal) in enumerate(zip(base.spatial_blocks, base.temporal_blocks, strict=True)):
            if number >= plain:
                feature = memory.features[number - plain]
                frames = (grid[0], feature.shape[1] // places[1])
                tokens = self.mergers[number - plain](tokens, feature, frames, rotary, first)
            read, read_next = memory.texts[2 * number : 2 * number + 2]
            tokens = spatial(tokens, read, memory.keep, modulation, places, None)
            tokens = temporal(tokens, read_next, memory.keep, modulation, places, base.rope)
        return base.finish(tokens, time, grid, x.shape)

    @classmethod
    def load(
        cls, folder: Path, dtype: torch.dtype, device: str, base: Mapping[str, Tensor] | None = None
    ) -> StreamingSTDiT3:
        """Returns the network `save_pretrained` wrote, in evaluation mode, frozen.

        Args:
            base: tensors of OpenSora's transformer, for a network that was saved without them.
        """
        remedy = "nobody has released such a network; train one with `python -m baselines.streaming_opensora.train`"
        network = load_derived_network(folder, lambda file: cls(read_memory_config(file)), remedy, dtype, device, base)
        return network.requires_grad_(False)


def read_memory_config(path: Path) -> MemoryConfig:
    """Returns the configuration stored as JSON."""
    try:
        values: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
        return MemoryConfig(STDiT3Config.from_json(values.pop("base")), **values)
    except (ValueError, TypeError, KeyError, AttributeError) as error:
        raise CheckpointError(f"{path} is not the configuration of a streaming transformer: {error}") from error


@torch.no_grad()
def continue_history(
    network: StreamingSTDiT3,
    vae: OpenSoraVAE,
    text: TextEmbedding,
    images: Tensor,
    history: Frames,
    settings: VideoTransformer,
    fps: float,
    generator: torch.Generator,
) -> Frames:
    """Returns the new frames of a window, [T, H, W, 3].

    With all of the memory's latents given, and a network at initialisation, these are OpenSora's, bit for bit.

    Args:
        text: the prompt; guidance sets the empty text beside it.
        images: embeddings of the anchor frame and of mid grey, [2, W]; grey stands beside the empty text.
        history: the last 17 frames of the video; H and W multiples of 8.
        generator: all noise of the window, on the CPU.
    """
    sizes, base = network.config, network.base
    weight = base.x_embedder.proj.weight
    known = history[-known_frames(sizes.known_latents) :]
    given = vae.encode(to_video_tensor(known).to(weight), generator).float()
    seen = vae.encode(
        to_video_tensor(history).to(weight)
    )  # the posterior's mean: no draw, so that OpenSora's draws stay
    height, width = history.shape[1:3]
    tokens, keep = with_null_prompt(base, text)
    video = VideoFormat(torch.full((2,), fps, device=weight.device), height, width)
    memory = network.remember(seen.repeat(2, 1, 1, 1, 1), images.to(weight), Text(tokens, keep), video)

    def predict(latents: Tensor, t: Tensor, live: Tensor | None) -> Tensor:
        out: Tensor = network(latents, t, memory, live)
        return out

    made = sample_frames(predict, vae, given, settings, (height, width), generator)
    return made[len(known) - settings.num_frames :]
