"""SEINE's UNet: Stable Diffusion's image UNet with temporal attention and clip-wide normalization.

Every transformer block gets a temporal attention layer between its text cross-attention and its feed-forward layer.
That layer uses a rotary embedding on part of each head, and a learned relative position bias. Every group norm outside
the transformers computes its statistics over the whole clip. The rest is diffusers' `UNet2DConditionModel`, which
processes all frames as one batch.
"""

from collections.abc import Mapping
from typing import Any

import torch
from diffusers import ConfigMixin, ModelMixin, UNet2DConditionModel
from diffusers.configuration_utils import register_to_config
from diffusers.models.attention import BasicTransformerBlock
from torch import Tensor, nn
from transformers.models.t5.modeling_t5 import T5Attention

ROTARY_CHANNELS = 32
"""Channels per head with a rotary embedding. Source: SEINE models/attention.py (TemporalAttention)."""

BIAS_BUCKETS = 32
"""Learned biases per head: 16 distances in each direction. Source: SEINE models/attention.py (RelativePositionBias)."""


class SeineUNet(ModelMixin, ConfigMixin):  # type: ignore[misc]
    """UNet that predicts the noise (or v) of a clip from its prompt and its conditioning frames.

    The defaults match the pretrained model (909.1M parameters, 16 frames).

    Args:
        block_out_channels: Channels per resolution level, starting at the highest resolution.
        attention_levels: For each level, whether it has transformer blocks.
        layers_per_block: Residual blocks per level in the down path. The up path has one more.
        num_attention_heads: Number of attention heads, for all levels or per level.
        num_frames: Frames per clip. It is fixed, because the clip-wide norms must know where a clip ends.
        prediction_type: Training target: "epsilon" as in the pretrained model, or "v_prediction". Only the sampler
            reads it; the computation is the same.

    Source: SEINE models/unet.py, models/resnet.py, models/attention.py (Vchitect/SEINE bd8d519).
    """

    @register_to_config  # type: ignore[untyped-decorator]
    def __init__(
        self,
        block_out_channels: tuple[int, ...] = (320, 640, 1280, 1280),
        attention_levels: tuple[bool, ...] = (True, True, True, False),
        layers_per_block: int = 2,
        cross_attention_dim: int = 768,
        num_attention_heads: int | tuple[int, ...] = 8,
        norm_num_groups: int = 32,
        num_frames: int = 16,
        prediction_type: str = "epsilon",
    ) -> None:
        super().__init__()
        self.unet = UNet2DConditionModel(
            in_channels=9,
            out_channels=4,
            down_block_types=tuple("CrossAttnDownBlock2D" if level else "DownBlock2D" for level in attention_levels),
            up_block_types=tuple("CrossAttnUpBlock2D" if level else "UpBlock2D" for level in attention_levels[::-1]),
            block_out_channels=tuple(block_out_channels),
            layers_per_block=layers_per_block,
            cross_attention_dim=cross_attention_dim,
            attention_head_dim=num_attention_heads,  # the number of heads, despite diffusers' name
            norm_num_groups=norm_num_groups,
        )
        self.num_frames = num_frames
        _use_clip_group_norms(self.unet, num_frames)
        _add_temporal_attention(self.unet, num_frames)

    def forward(self, sample: Tensor, timestep: Tensor, text: Tensor) -> Tensor:
        """Return the prediction [B, 4, F, h, w].

        Args:
            sample: [B, 9, F, h, w]: noisy latents (4 channels), the mask (1 channel; 0 for conditioning frames, 1 for
                frames to generate) and the latents of the masked clip (4 channels; masked frames are mid-gray).
            text: Last hidden states of CLIP's text encoder, [B, 77, cross_attention_dim].
        """
        batch, _, frames = sample.shape[:3]
        if frames != self.num_frames:
            raise ValueError(f"this SEINE model generates {self.num_frames} frames per call, but the clip has {frames}")
        noise = self.unet(
            sample.transpose(1, 2).flatten(0, 1),
            timestep.repeat_interleave(frames),
            text.repeat_interleave(frames, dim=0),
            return_dict=False,
        )[0]
        predicted: Tensor = noise.unflatten(0, (batch, frames)).transpose(1, 2)
        return predicted


class ClipGroupNorm(nn.GroupNorm):
    """Group norm over the channels, height, width *and frames* of a clip."""

    def __init__(self, groups: int, channels: int, eps: float, num_frames: int) -> None:
        super().__init__(groups, channels, eps)
        self.num_frames = num_frames

    def forward(self, frames: Tensor) -> Tensor:
        """Normalize frames [B*F, C, h, w], in which the frames of each clip are adjacent."""
        clips = torch.unflatten(frames, 0, (-1, self.num_frames)).transpose(1, 2)
        return super().forward(clips).transpose(1, 2).flatten(0, 1)


class TemporalBlock(BasicTransformerBlock):  # type: ignore[misc]
    """SEINE's transformer block: residual spatial attention, text attention, temporal attention and feed-forward."""

    def __init__(
        self, channels: int, heads: int, head_channels: int, cross_attention_dim: int, num_frames: int
    ) -> None:
        super().__init__(channels, heads, head_channels, cross_attention_dim=cross_attention_dim)
        self.norm_temp = nn.LayerNorm(channels)
        self.attn_temp = TemporalAttention(channels, heads)
        self.num_frames = num_frames

    def forward(
        self,
        hidden_states: Tensor,
        attention_mask: None = None,
        encoder_hidden_states: Tensor | None = None,
        encoder_attention_mask: None = None,
        timestep: None = None,
        cross_attention_kwargs: dict[str, Any] | None = None,
        class_labels: None = None,
    ) -> Tensor:
        """Return the updated hidden states [B*F, h*w, C].

        Args:
            hidden_states: [B*F, h*w, C], with the frames of each clip adjacent.
            encoder_hidden_states: Text embeddings [B*F, 77, D], repeated for each frame.
        """
        states = hidden_states + self.attn1(self.norm1(hidden_states))
        states = states + self.attn2(self.norm2(states), encoder_hidden_states=encoder_hidden_states)
        pixels = states.unflatten(0, (-1, self.num_frames)).transpose(1, 2)  # [B, h*w, F, C]
        temporal = self.attn_temp(self.norm_temp(pixels).flatten(0, 1)).unflatten(0, pixels.shape[:2])
        states = states + temporal.transpose(1, 2).flatten(0, 1)
        result: Tensor = states + self.ff(self.norm3(states))
        return result


class TemporalAttention(nn.Module):
    """Temporal self-attention at each spatial position, with a rotary embedding and a relative position bias."""

    def __init__(self, channels: int, heads: int) -> None:
        super().__init__()
        self.heads = heads
        self.to_q = nn.Linear(channels, channels, bias=False)
        self.to_k = nn.Linear(channels, channels, bias=False)
        self.to_v = nn.Linear(channels, channels, bias=False)
        self.to_out = nn.ModuleList([nn.Linear(channels, channels)])
        self.time_rel_pos_bias = RelativeBias(heads)
        self.rotary_emb = Rotary(min(ROTARY_CHANNELS, channels // heads))

    def forward(self, states: Tensor) -> Tensor:
        """Attend along the frame axis of `states` [N, F, C]."""
        query, key, value = (
            project(states).unflatten(-1, (self.heads, -1)).transpose(1, 2)  # [N, heads, F, C / heads]
            for project in (self.to_q, self.to_k, self.to_v)
        )
        attended = nn.functional.scaled_dot_product_attention(
            self.rotary_emb(query),
            self.rotary_emb(key),
            value,
            attn_mask=self.time_rel_pos_bias(states.shape[1], states.device).to(query.dtype)[None],
        )
        merged: Tensor = self.to_out[0](attended.transpose(1, 2).flatten(2))
        return merged


class Rotary(nn.Module):
    """Rotary position embedding over time, applied to adjacent pairs of the first channels of each head.

    Source: Su et al., "RoFormer", arXiv:2104.09864, equation 15. The checkpoint stores its own frequencies.
    """

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.freqs = nn.Parameter(10000.0 ** (-torch.arange(0, channels, 2) / channels), requires_grad=False)

    def forward(self, states: Tensor) -> Tensor:
        """Rotate `states` [..., F, C]. The remaining channels pass through unchanged."""
        times = torch.arange(states.shape[-2], device=states.device, dtype=torch.float32)
        angles = times[:, None] * self.freqs.float()
        cos, sin = angles.cos().to(states.dtype), angles.sin().to(states.dtype)
        rotary_part, passthrough = states.tensor_split([2 * len(self.freqs)], dim=-1)
        even, odd = rotary_part[..., ::2], rotary_part[..., 1::2]
        rotated = torch.stack([even * cos - odd * sin, odd * cos + even * sin], dim=-1).flatten(-2)
        return torch.cat([rotated, passthrough], dim=-1)


class RelativeBias(nn.Module):
    """T5-style relative position bias: a learned value per head and per bucket of frame distances."""

    def __init__(self, heads: int) -> None:
        super().__init__()
        self.relative_attention_bias = nn.Embedding(BIAS_BUCKETS, heads)

    def forward(self, num_frames: int, device: torch.device) -> Tensor:
        """Return the attention bias [heads, F, F] on `device`. Rows are queries and columns are keys."""
        times = torch.arange(num_frames, device=device)  # The layer's own device is unusable while it is offloaded.
        distances = times[None, :] - times[:, None]
        buckets = T5Attention._relative_position_bucket(distances, num_buckets=BIAS_BUCKETS, max_distance=32)
        biases: Tensor = self.relative_attention_bias(buckets).permute(2, 0, 1)
        return biases.contiguous()  # CUDA's fused attention kernels require a last stride of 1.


def convert_seine_keys(state_dict: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Rename all tensors in the `ema` entry of `seine.pt` to the keys of `SeineUNet`."""
    return {f"unet.{key}": tensor for key, tensor in state_dict.items()}


def _use_clip_group_norms(unet: UNet2DConditionModel, num_frames: int) -> None:
    """Replace the group norms of the residual blocks and the output. The transformers keep their per-frame norms."""
    for name, old in list(unet.named_modules()):
        # A name that ends in ".norm" is the input norm of a spatial transformer.
        if isinstance(old, nn.GroupNorm) and not name.endswith(".norm"):
            unet.set_submodule(name, ClipGroupNorm(old.num_groups, old.num_channels, old.eps, num_frames))


def _add_temporal_attention(unet: UNet2DConditionModel, num_frames: int) -> None:
    for name, old in list(unet.named_modules()):
        if isinstance(old, BasicTransformerBlock):
            sizes = (old.dim, old.num_attention_heads, old.attention_head_dim, old.cross_attention_dim)
            unet.set_submodule(name, TemporalBlock(*sizes, num_frames))
