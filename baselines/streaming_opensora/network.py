"""OpenSora's STDiT3 with the two memories of StreamingT2V (section 6 of the StreamingT2V paper).

The conditional attention module (CAM) is the short-term memory. A copy of the patch embedding and of the first block
pairs encodes the clean latents of the previous frames at timestep 0. Each of the last block pairs first attends to the
features of the copied pair with the same index, as the U-Net's decoder uses the feature of the same depth. This
attention runs over time at each spatial position, and has a zero-initialized output projection (eq. 4 and 5). Its
rotary positions count across the memory and the window. The features do not depend on the noise, so they are computed
once per chunk.

The appearance preservation module (APM) is the long-term memory. It mixes the image tokens of an anchor frame into the
text of each cross-attention layer (eq. 6).

As in OpenSora, masked rectified flow keeps the conditioning latents fixed. If they are fewer than one autoencoder
segment, the whole window is decoded and the conditioning frames are dropped, so that the seam is inside a segment.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from baselines.networks.text_embeddings import TextEmbedding
from baselines.opensora.continuation import sample_frames, to_video_tensor, with_null_prompt
from baselines.opensora.stdit3 import FrameRotary, PatchEmbedder, STDiT3, STDiT3Config, STDiTBlock, to_boolean_mask
from baselines.opensora.vae import OpenSoraVAE
from baselines.video_transformer import VideoTransformer
from generators.api import Frames
from generators.checkpoints import CheckpointError
from generators.components.derived_network import DerivedNetwork, load_derived_network
from generators.streaming_t2v.apm import AnchoredCrossAttention, AnchorTokens
from generators.streaming_t2v.cam import INITIAL_LOGIT, zero_init
from generators.streaming_t2v.network import add_prefix


@dataclass(frozen=True)
class MemoryConfig:
    """Configuration of the streaming transformer. The defaults match the pretrained base model.

    The paper specifies that the last 14 of 28 layers attend to features from a copy of the first half. The other values
    are our choices.

    Attributes:
        base: Configuration of OpenSora's transformer.
        pairs: Number of final block pairs that attend to the memory, and of initial pairs that are copied.
        known_latents: Number of fixed latents at the start of a window; they cover the end of the memory. With
            OpenSora's 5 (17 frames), the new frames start a new autoencoder segment, which is decoded independently.
            With 3 (9 frames), the seam is inside a segment.
        memory_latents: Number of latents that CAM reads. One segment is the shortest input that is encoded as in
            training.
        rotary: Apply the rotary embedding to CAM's queries and keys, as in the temporal blocks. It is STDiT3's only
            encoding of frame order.
        image_tokens: Number of tokens computed from the anchor frame, as in the official StreamingT2V.
        image_width: Size of the CLIP image embedding, as in the official StreamingT2V.
        anchor_hidden_width: Hidden size of the anchor MLP, as in the official StreamingT2V.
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
            raise ValueError(f"pairs = {self.pairs} must be 1 to {self.base.depth}, the depth of the transformer")
        if not 1 <= self.known_latents <= self.memory_latents:
            raise ValueError(
                f"known_latents = {self.known_latents} must be 1 to {self.memory_latents} (memory_latents)"
            )


def known_frames(known_latents: int) -> int:
    """Return the number of frames in the first latents of a segment: one for the first, four for each further one."""
    return 4 * known_latents - 3


class Text(NamedTuple):
    """A batch of text embeddings.

    Attributes:
        tokens: [B, 1, L, caption_channels].
        mask: [B, L]: 1 for a token, 0 for padding.
    """

    tokens: Tensor
    mask: Tensor


class VideoFormat(NamedTuple):
    """The format that the model is conditioned on: frame rates [B], and height and width in pixels."""

    fps: Tensor
    height: float
    width: float


@dataclass(frozen=True)
class Memory:
    """The conditioning of a window, computed once for all of its denoising steps.

    Attributes:
        features: CAM features [B, K * S, C] for each attending pair, from K latents with S tokens each.
        texts: Text tokens [B, L, C] for each cross-attention layer, alternating between spatial and temporal blocks.
        keep: Text mask, bool [B, L]; false for padding.
        video: The video's format.
    """

    features: tuple[Tensor, ...]
    texts: tuple[Tensor, ...]
    keep: Tensor
    video: VideoFormat


class LatentMerger(nn.Module):
    """Temporal cross-attention from the video tokens to the features of the previous frames, per spatial position.

    The tokens get STDiT3's layer norm, where the paper's UNet has a group norm. The features are normalized too,
    because their magnitude grows with depth. As in `cam.TemporalAttention`, the input projections start as the identity
    with scaled-up queries, so that each frame attends to similar frames from the first training step. The output
    projection starts at zero.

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
        """Add the attention output to `tokens` [B, T * S, C].

        Args:
            feature: Features of the previous frames, [B, K * S, C].
            frames: (T, K).
            rotary: Optional rotary embedding for the queries and keys.
            first: Frame index of the first token, counted from the first frame of `feature`.
        """
        query = self._split_heads(self.to_q(self.proj_in(_layer_norm(tokens))), frames[0])
        key, value = (self._split_heads(project(_layer_norm(feature)), frames[1]) for project in (self.to_k, self.to_v))
        if rotary is not None:
            query, key = rotary(query, first), rotary(key)
        attended = F.scaled_dot_product_attention(query, key, value)  # [B, S, heads, T, C / heads]
        merged: Tensor = self.proj_out(attended.permute(0, 3, 1, 2, 4).flatten(3).flatten(1, 2))
        return tokens + merged

    def _split_heads(self, x: Tensor, frames: int) -> Tensor:
        """Rearrange [B, T * S, C] to [B, S, heads, T, C / heads]."""
        split = torch.unflatten(torch.unflatten(x, 1, (frames, -1)), -1, (self.num_heads, -1))
        return split.permute(0, 2, 3, 1, 4)


def _layer_norm(tokens: Tensor) -> Tensor:
    """Apply a layer norm without learned parameters, as STDiT3's blocks do before modulation."""
    return F.layer_norm(tokens, tokens.shape[-1:], eps=1e-6)


class CopiedPairs(nn.Module):
    """CAM's encoder: a copy of the base model's patch embedding and first block pairs."""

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
        base_config = config.base
        self.base = STDiT3(base_config)
        self.cam = CopiedPairs(base_config, config.pairs)
        self.mergers = nn.ModuleList(
            LatentMerger(base_config.hidden_size, base_config.num_heads) for _ in range(config.pairs)
        )
        self.anchor_tokens = AnchorTokens(
            config.image_width, config.anchor_hidden_width, base_config.hidden_size, config.image_tokens
        )
        self.projections = nn.ModuleList(
            AnchoredCrossAttention(base_config.model_max_length, config.image_tokens, base_config.hidden_size)
            for _ in range(2 * base_config.depth)
        )

    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        """Return the tensors that are initialized from the base model: the transformer itself and CAM's copy."""
        return add_prefix("base.", base) | add_prefix("cam.", {name: base[name] for name in self.cam.state_dict()})

    def remember(self, latents: Tensor, image: Tensor, text: Text, video: VideoFormat) -> Memory:
        """Compute the conditioning of a window. Call this once per window.

        Args:
            latents: Normalized latents of the previous frames, [B, C, K, h, w].
            image: Image embedding of the anchor frame, [B, W].
        """
        text_tokens = self.base.y_embedder(text.tokens.to(image.dtype))
        text_mask = to_boolean_mask(text.mask)
        texts = self._mix_anchor_into_text(text_tokens, text_mask, image)
        tokens, grid = self.base.embed(latents, video.height, video.width, self.cam.x_embedder)
        modulation = self.base.modulation(self.base.frame_times(torch.zeros_like(video.fps), video.fps, None))
        token_grid = (grid[0], grid[1] * grid[2])
        features = []
        for spatial, temporal in zip(self.cam.spatial_blocks, self.cam.temporal_blocks, strict=True):
            tokens = spatial(tokens, text_tokens, text_mask, modulation, token_grid, None)
            tokens = temporal(tokens, text_tokens, text_mask, modulation, token_grid, self.base.rope)
            features.append(tokens)
        return Memory(tuple(features), texts, text_mask, video)

    def _mix_anchor_into_text(self, text_tokens: Tensor, text_mask: Tensor, image: Tensor) -> tuple[Tensor, ...]:
        """Return the text tokens [B, L, C] for each cross-attention layer, with that layer's APM output added.

        Padding tokens are zeroed before the mix, because the attention ignores them too.
        """
        tokens = torch.cat([text_tokens * text_mask[:, :, None], self.anchor_tokens(image[:, None])], dim=1)
        mixes = [projection.mix(tokens) for projection in self.projections]  # type: ignore[operator]
        return tuple(text_tokens + mix for mix in mixes)

    def forward(self, x: Tensor, timestep: Tensor, memory: Memory, x_mask: Tensor | None = None) -> Tensor:
        """Predict the velocity and an unused variance [B, 2 * in_channels, T, h, w], like `STDiT3.forward`.

        Args:
            memory: The output of `remember`.
            x_mask: Bool [B, T], false for conditioning frames.
        """
        base = self.base
        video = memory.video
        tokens, grid = base.embed(x, video.height, video.width)
        token_grid = (grid[0], grid[1] * grid[2])
        time = base.frame_times(timestep, video.fps, x_mask)
        modulation = base.modulation(time)
        rotary = base.rope if self.config.rotary else None
        first = self.config.memory_latents - self.config.known_latents
        first_attending = self.config.base.depth - self.config.pairs
        for index, (spatial, temporal) in enumerate(zip(base.spatial_blocks, base.temporal_blocks, strict=True)):
            if index >= first_attending:
                feature = memory.features[index - first_attending]
                frames = (grid[0], feature.shape[1] // token_grid[1])
                tokens = self.mergers[index - first_attending](tokens, feature, frames, rotary, first)
            spatial_text, temporal_text = memory.texts[2 * index : 2 * index + 2]
            tokens = spatial(tokens, spatial_text, memory.keep, modulation, token_grid, None)
            tokens = temporal(tokens, temporal_text, memory.keep, modulation, token_grid, base.rope)
        return base.finish(tokens, time, grid, x.shape)

    @classmethod
    def load(
        cls, folder: Path, dtype: torch.dtype, device: str, base: Mapping[str, Tensor] | None = None
    ) -> StreamingSTDiT3:
        """Load a model that `save_pretrained` wrote, frozen and in evaluation mode.

        Args:
            base: State dict of OpenSora's transformer, for a model that was saved without these tensors.
        """
        remedy = "no pretrained weights exist; set `memories` to a folder with your own, saved by `save_pretrained`"
        network = load_derived_network(folder, lambda file: cls(read_memory_config(file)), remedy, dtype, device, base)
        return network.requires_grad_(False)


def read_memory_config(path: Path) -> MemoryConfig:
    """Read the configuration from a JSON file."""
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
    """Generate one window and return its new frames [T, H, W, 3].

    With `known_latents == memory_latents` and untrained memories, the result is bit-identical to OpenSora's.

    Args:
        text: The prompt's embedding. Guidance pairs it with the null prompt.
        images: Image embeddings [2, W] of the anchor frame and, for the unconditional branch, of a mid-gray image.
        history: The last 17 frames of the video. H and W are multiples of 8.
        generator: CPU generator for all noise of the window.
    """
    base = network.base
    weight = base.x_embedder.proj.weight
    fixed_frames = history[-known_frames(network.config.known_latents) :]
    fixed_latents = vae.encode(to_video_tensor(fixed_frames).to(weight), generator).float()
    # Use the posterior's mean, so that the random stream stays the same as OpenSora's.
    memory_latents = vae.encode(to_video_tensor(history).to(weight))
    height, width = history.shape[1:3]
    tokens, text_mask = with_null_prompt(base, text)
    video = VideoFormat(torch.full((2,), fps, device=weight.device), height, width)
    memory = network.remember(memory_latents.repeat(2, 1, 1, 1, 1), images.to(weight), Text(tokens, text_mask), video)

    def predict(latents: Tensor, t: Tensor, active: Tensor | None) -> Tensor:
        out: Tensor = network(latents, t, memory, active)
        return out

    frames = sample_frames(predict, vae, fixed_latents, settings, (height, width), generator)
    return frames[len(fixed_frames) - settings.num_frames :]
