"""STDiT3, the transformer of Open-Sora 1.2: alternating spatial and temporal blocks, with a timestep per frame.

To continue a video, the conditioning frames enter as clean latents and are modulated with timestep 0, while the other
frames are denoised (`x_mask`). Parameter names match the official checkpoint.

Source of every formula: Open-Sora branch opensora/v1.2, opensora/models/stdit/stdit3.py and layers/blocks.py. The
outputs are tested against the golden data `opensora12_stdit3`.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass

import torch
import torch.nn.functional as F
from diffusers.models.embeddings import get_timestep_embedding
from torch import Tensor, nn

from baselines.networks.checkpoint_files import JsonConfig


def grid_positions(
    rows: int, columns: int, channels: int, scale: float, base_size: int, device: torch.device, dtype: torch.dtype
) -> Tensor:
    """Return 2D sinusoidal position embeddings [rows * columns, channels], with the column channels first.

    Coordinates are divided by `scale` (the resolution relative to the training resolution). They are also normalized to
    `base_size` tokens per side, so that their range does not depend on the aspect ratio.

    Source: blocks.py, PositionEmbedding2D.
    """
    half = channels // 2
    frequencies = 1.0 / 10000.0 ** (torch.arange(0, half, 2, dtype=torch.float32, device=device) / half)
    frequencies = frequencies.to(dtype).float()  # The original keeps them in a buffer, which has the model's dtype.

    def encode(count: int) -> Tensor:
        coordinates = torch.arange(count, dtype=torch.float32, device=device) / scale * base_size / count
        angles = coordinates[:, None] * frequencies
        return torch.cat([angles.sin(), angles.cos()], dim=-1)

    column_embedding = encode(columns)[None].expand(rows, -1, -1)
    row_embedding = encode(rows)[:, None].expand(-1, columns, -1)
    return torch.cat([column_embedding, row_embedding], dim=-1).reshape(rows * columns, channels).to(dtype)


class FrameRotary(nn.Module):
    """Rotary position embedding over time, which rotates the channel pairs (0, 1), (2, 3), ... by the frame index."""

    def __init__(self, head_dim: int) -> None:
        super().__init__()
        exponents = torch.arange(0, head_dim, 2, dtype=torch.float32) / head_dim
        self.freqs = nn.Parameter(1.0 / 10000.0**exponents, requires_grad=False)

    def forward(self, x: Tensor, first: int = 0) -> Tensor:
        """Rotate x [..., T, head_dim]. Frame indices start at `first`.

        Source: rotary_embedding_torch 0.5.3, defaults.
        """
        frames = torch.arange(first, first + x.shape[-2], dtype=torch.float32, device=x.device)
        angles = frames[:, None] * self.freqs.float()
        cos, sin = angles.cos(), angles.sin()
        even, odd = torch.unflatten(x.float(), -1, (-1, 2)).unbind(-1)
        rotated = torch.stack([even * cos - odd * sin, odd * cos + even * sin], dim=-1)
        return rotated.flatten(-2).to(x.dtype)


class SelfAttention(nn.Module):
    """Multi-head self-attention with RMS-normalized queries and keys, and an optional rotary embedding."""

    def __init__(self, channels: int, num_heads: int) -> None:
        super().__init__()
        self.num_heads = num_heads
        self.qkv = nn.Linear(channels, 3 * channels)
        self.q_norm = nn.RMSNorm(channels // num_heads, eps=1e-6)
        self.k_norm = nn.RMSNorm(channels // num_heads, eps=1e-6)
        self.proj = nn.Linear(channels, channels)

    def forward(self, x: Tensor, rotary: FrameRotary | None) -> Tensor:
        """Attend along the second axis: [N, L, C] -> [N, L, C]."""
        heads = torch.unflatten(self.qkv(x), -1, (3, self.num_heads, -1))
        query, key, value = heads.permute(2, 0, 3, 1, 4)
        query, key = self.q_norm(query), self.k_norm(key)
        if rotary is not None:
            query, key = rotary(query), rotary(key)
        attended = F.scaled_dot_product_attention(query, key, value)
        out: Tensor = self.proj(attended.transpose(1, 2).flatten(2))
        return out


class TextAttention(nn.Module):
    """Cross-attention from unnormalized video tokens to the text. Padding tokens are masked."""

    def __init__(self, channels: int, num_heads: int) -> None:
        super().__init__()
        self.num_heads = num_heads
        self.q_linear = nn.Linear(channels, channels)
        self.kv_linear = nn.Linear(channels, 2 * channels)
        self.proj = nn.Linear(channels, channels)

    def forward(self, x: Tensor, text: Tensor, text_mask: Tensor) -> Tensor:
        """Attend from x [B, N, C] to text [B, L, C]. `text_mask` is bool [B, L] and false for padding."""
        query = torch.unflatten(self.q_linear(x), -1, (self.num_heads, -1)).transpose(1, 2)
        key, value = torch.unflatten(self.kv_linear(text), -1, (2, self.num_heads, -1)).permute(2, 0, 3, 1, 4)
        attended = F.scaled_dot_product_attention(query, key, value, attn_mask=text_mask[:, None, None])
        out: Tensor = self.proj(attended.transpose(1, 2).flatten(2))
        return out


class FeedForward(nn.Module):
    """Two linear layers with tanh-approximated GELU between them."""

    def __init__(self, channels: int, hidden: int, out_channels: int) -> None:
        super().__init__()
        self.fc1 = nn.Linear(channels, hidden)
        self.fc2 = nn.Linear(hidden, out_channels)

    def forward(self, x: Tensor) -> Tensor:
        out: Tensor = self.fc2(F.gelu(self.fc1(x), approximate="tanh"))
        return out


_FREQUENCY_WIDTH = 256
"""Size of the sinusoidal features of the timestep and the frame rate. Source: blocks.py, TimestepEmbedder."""


@dataclass(frozen=True)
class STDiT3Config(JsonConfig):
    """Configuration of the transformer. The defaults match the pretrained STDiT3-XL/2.

    Attributes:
        num_heads: Number of attention heads. `hidden_size / num_heads` must be even.
        in_channels: Latent channels. The output has twice as many, and its first half is the velocity.
        model_max_length: Number of text tokens, and the length of the null prompt.
        patch_size: Latent frames, rows and columns per token.
        input_sq_size: Resolution in pixels at which position embeddings have scale 1.
    """

    depth: int = 28
    hidden_size: int = 1152
    num_heads: int = 16
    in_channels: int = 4
    caption_channels: int = 4096
    model_max_length: int = 300
    patch_size: tuple[int, int, int] = (1, 2, 2)
    input_sq_size: int = 512
    mlp_ratio: float = 4.0


class STDiTBlock(nn.Module):
    """Self-attention, text cross-attention and an MLP.

    The timestep embedding shifts, scales and gates the self-attention and the MLP.
    """

    def __init__(self, config: STDiT3Config) -> None:
        super().__init__()
        channels = config.hidden_size
        self.attn = SelfAttention(channels, config.num_heads)
        self.cross_attn = TextAttention(channels, config.num_heads)
        self.mlp = FeedForward(channels, int(channels * config.mlp_ratio), channels)
        self.scale_shift_table = nn.Parameter(torch.randn(6, channels) / channels**0.5)

    def forward(
        self,
        x: Tensor,
        text: Tensor,
        text_mask: Tensor,
        modulation: Tensor,
        grid: tuple[int, int],
        rotary: FrameRotary | None,
    ) -> Tensor:
        """Apply the block: [B, T * S, C] -> [B, T * S, C].

        Args:
            x: Tokens of T frames with S tokens each.
            text: Text tokens [B, L, C].
            text_mask: Bool [B, L], false for padding.
            modulation: [B, T or 1, 6, C], computed from the timestep of each frame.
            grid: (T, S).
            rotary: Rotary embedding for a temporal block, which attends along T. None for a spatial block (along S).
        """
        frames, spatial_tokens = grid
        table = (self.scale_shift_table + modulation)[:, :, :, None]
        shift_attn, scale_attn, gate_attn, shift_mlp, scale_mlp, gate_mlp = table.unbind(2)
        x = torch.unflatten(x, 1, (frames, spatial_tokens))
        modulated = F.layer_norm(x, x.shape[-1:], eps=1e-6) * (1 + scale_attn) + shift_attn
        if rotary is None:
            attended = self.attn(modulated.flatten(0, 1), None).view_as(x)
        else:
            columns = modulated.transpose(1, 2).flatten(0, 1)
            attended = torch.unflatten(self.attn(columns, rotary), 0, (-1, spatial_tokens)).transpose(1, 2)
        x = x + gate_attn * attended
        x = x + self.cross_attn(x.flatten(1, 2), text, text_mask).view_as(x)
        modulated = F.layer_norm(x, x.shape[-1:], eps=1e-6) * (1 + scale_mlp) + shift_mlp
        out: Tensor = x + gate_mlp * self.mlp(modulated)
        return out.flatten(1, 2)


class FinalLayer(nn.Module):
    """Output layer that modulates tokens with the timestep embedding and projects each token to its patch."""

    def __init__(self, channels: int, patch_channels: int) -> None:
        super().__init__()
        self.linear = nn.Linear(channels, patch_channels)
        self.scale_shift_table = nn.Parameter(torch.randn(2, channels) / channels**0.5)

    def forward(self, x: Tensor, time: Tensor, grid: tuple[int, int]) -> Tensor:
        """Map tokens [B, T * S, C] to patches [B, T * S, P], given the timestep embedding [B, T or 1, C].

        For conditioning frames, the official code normalizes an already modulated tensor. The sampler discards those
        outputs, so this implementation treats all frames alike.
        """
        shift, scale = (self.scale_shift_table + time[:, :, None])[:, :, :, None].unbind(2)
        normed = torch.unflatten(F.layer_norm(x, x.shape[-1:], eps=1e-6), 1, grid)
        out: Tensor = self.linear((normed * (1 + scale) + shift).flatten(1, 2))
        return out


class FeatureEmbedder(nn.Module):
    """Embedding of one scalar per sample: the timestep or the frame rate."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.mlp = nn.Sequential(nn.Linear(_FREQUENCY_WIDTH, channels), nn.SiLU(), nn.Linear(channels, channels))

    def forward(self, values: Tensor) -> Tensor:
        """Embed [B] to [B, C]. The sinusoidal features are always computed in float32."""
        weight: Tensor = self.mlp[0].weight  # type: ignore[assignment]
        features = get_timestep_embedding(values, _FREQUENCY_WIDTH, flip_sin_to_cos=True, downscale_freq_shift=0)
        out: Tensor = self.mlp(features.to(weight.dtype))
        return out


class TextEmbedder(nn.Module):
    """Projection of the text tokens. The buffer `y_embedding` [L, caption_channels] is the null prompt for guidance."""

    y_embedding: Tensor

    def __init__(self, config: STDiT3Config) -> None:
        super().__init__()
        null_prompt = torch.randn(config.model_max_length, config.caption_channels) / config.caption_channels**0.5
        self.register_buffer("y_embedding", null_prompt)
        self.y_proj = FeedForward(config.caption_channels, config.hidden_size, config.hidden_size)

    def forward(self, text: Tensor) -> Tensor:
        """Project [B, 1, L, caption_channels] to [B, L, C]."""
        out: Tensor = self.y_proj(text.squeeze(1))
        return out


class PatchEmbedder(nn.Module):
    """Patch embedding that zero-pads the latents at the end to a whole number of patches."""

    def __init__(self, config: STDiT3Config) -> None:
        super().__init__()
        self.patch_size = config.patch_size
        self.proj = nn.Conv3d(config.in_channels, config.hidden_size, config.patch_size, stride=config.patch_size)

    def forward(self, x: Tensor) -> Tensor:
        """Embed latents [B, channels, T, h, w] to patches [B, C, T', rows, columns]."""
        missing = [-size % patch for size, patch in zip(x.shape[2:], self.patch_size, strict=True)]
        out: Tensor = self.proj(F.pad(x, (0, missing[2], 0, missing[1], 0, missing[0])))
        return out


class STDiT3(nn.Module):
    """The denoising transformer of Open-Sora 1.2."""

    def __init__(self, config: STDiT3Config) -> None:
        super().__init__()
        self.config = config
        channels = config.hidden_size
        self.rope = FrameRotary(channels // config.num_heads)
        self.x_embedder = PatchEmbedder(config)
        self.t_embedder = FeatureEmbedder(channels)
        self.fps_embedder = FeatureEmbedder(channels)
        self.t_block = nn.Sequential(nn.SiLU(), nn.Linear(channels, 6 * channels))
        self.y_embedder = TextEmbedder(config)
        self.spatial_blocks = nn.ModuleList(STDiTBlock(config) for _ in range(config.depth))
        self.temporal_blocks = nn.ModuleList(STDiTBlock(config) for _ in range(config.depth))
        self.final_layer = FinalLayer(channels, math.prod(config.patch_size) * 2 * config.in_channels)

    def forward(
        self,
        x: Tensor,
        timestep: Tensor,
        y: Tensor,
        mask: Tensor,
        fps: Tensor,
        height: float,
        width: float,
        x_mask: Tensor | None = None,
    ) -> Tensor:
        """Predict the velocity and an unused variance, concatenated: [B, 2 * in_channels, T, h, w].

        Args:
            x: Latents [B, in_channels, T, h, w]. An odd h or w is zero-padded and cropped again.
            timestep: [B] in 0..1000; may be fractional.
            y: Text embeddings [B, 1, L, caption_channels].
            mask: Text mask [B, ..., L]: 1 for a token, 0 for padding. Every sample needs at least one token.
            fps: Frame rates [B].
            height: Video height in pixels.
            width: Video width in pixels.
            x_mask: Bool [B, T], false for conditioning frames. These use timestep 0, and their outputs are meaningless.
        """
        tokens, grid = self.embed(x, height, width)
        frames, spatial_tokens = grid[0], grid[1] * grid[2]
        time = self.frame_times(timestep, fps, x_mask)
        modulation = self.modulation(time)
        text = self.y_embedder(y.to(tokens.dtype))
        text_mask = to_boolean_mask(mask)
        for spatial, temporal in zip(self.spatial_blocks, self.temporal_blocks, strict=True):
            tokens = spatial(tokens, text, text_mask, modulation, (frames, spatial_tokens), None)
            tokens = temporal(tokens, text, text_mask, modulation, (frames, spatial_tokens), self.rope)
        return self.finish(tokens, time, grid, x.shape)

    def embed(
        self, x: Tensor, height: float, width: float, embedder: PatchEmbedder | None = None
    ) -> tuple[Tensor, tuple[int, int, int]]:
        """Return the tokens [B, T * S, C] of latents, with position embeddings, and their grid (T, rows, columns).

        Args:
            embedder: Patch embedding to use instead of the model's own.
        """
        embedder = embedder or self.x_embedder
        patches = embedder(x.to(embedder.proj.weight.dtype))
        frames, rows, columns = patches.shape[2:]
        spatial_tokens = rows * columns
        scale = math.sqrt(height * width) / self.config.input_sq_size
        base_size = round(math.sqrt(spatial_tokens))
        positions = grid_positions(
            rows, columns, self.config.hidden_size, scale, base_size, patches.device, patches.dtype
        )
        tokens = (patches.flatten(3).permute(0, 2, 3, 1) + positions).flatten(1, 2)
        return tokens, (frames, rows, columns)

    def modulation(self, time: Tensor) -> Tensor:
        """Compute the blocks' shifts, scales and gates [B, T or 1, 6, C] from the output of `frame_times`."""
        return torch.unflatten(self.t_block(time), -1, (6, -1))

    def finish(self, tokens: Tensor, time: Tensor, grid: tuple[int, int, int], shape: torch.Size) -> Tensor:
        """Apply the output layer and unpatchify to float32 velocity and variance, cropped to the latent `shape`."""
        out = self.final_layer(tokens, time, (grid[0], grid[1] * grid[2]))
        latents = unpatchify(out, grid, self.config.patch_size)
        return latents[:, :, : shape[2], : shape[3], : shape[4]].float()

    def frame_times(self, timestep: Tensor, fps: Tensor, x_mask: Tensor | None) -> Tensor:
        """Return the sum of the timestep and frame rate embeddings: [B, 1, C], or [B, T, C] with an `x_mask`.

        As in the official training and inference, the timestep is first rounded to the precision of the weights.
        """
        timestep = timestep.to(self.x_embedder.proj.weight.dtype)
        fps_embedding = self.fps_embedder(fps)
        time: Tensor = (self.t_embedder(timestep) + fps_embedding)[:, None]
        if x_mask is None:
            return time
        clean = (self.t_embedder(torch.zeros_like(timestep)) + fps_embedding)[:, None]
        return torch.where(x_mask[:, :, None], time, clean)


def unpatchify(patches: Tensor, grid: tuple[int, int, int], patch_size: tuple[int, int, int]) -> Tensor:
    """Rearrange patches [B, T' * rows * columns, pt * ph * pw * C] to latents [B, C, T, h, w]."""
    latents = torch.unflatten(torch.unflatten(patches, -1, (*patch_size, -1)), 1, grid)
    return latents.permute(0, 7, 1, 4, 2, 5, 3, 6).flatten(6, 7).flatten(4, 5).flatten(2, 3)


def to_boolean_mask(mask: Tensor) -> Tensor:
    """Convert a text mask [B, ..., L] of ones and zeros to bool [B, L]."""
    return mask.reshape(mask.shape[0], -1) != 0


def drop_duplicate_freqs(state: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Remove the copies of `rope.freqs` that some checkpoints store under each temporal block."""
    duplicates = {name for name in state if name.startswith("temporal_blocks.") and name.endswith(".freqs")}
    for name in sorted(duplicates):
        if not torch.equal(state[name], state["rope.freqs"]):
            raise ValueError(f"{name} differs from rope.freqs; this is not an Open-Sora 1.2 checkpoint")
    return {name: value for name, value in state.items() if name not in duplicates}
