"""The two components of FreeNoise: noise rescheduling and windowed temporal attention.

The first window's noise is repeated in shuffled order for all later frames, which keeps distant frames consistent. Each
temporal attention layer is limited to windows of the training length, and overlapping windows are blended.
"""

from typing import Any

import torch
from diffusers.models.attention_processor import Attention
from diffusers.models.transformers.transformer_temporal import TransformerTemporalModel
from torch import Tensor, nn

from baselines.padding import letterbox
from generators.api import InitialChunk
from generators.components.encoders import LatentCodec
from generators.frames import to_tensor

WINDOW = 16
STRIDE = 4
"""Official window length and stride in frames. Source: FreeNoise scripts/run_text2video_freenoise_512.sh."""


def shuffled_indices(num_frames: int, window: int, stride: int, generator: torch.Generator) -> Tensor:
    """Sample the source frame for the noise of each frame after the first window; integers [K, stride].

    Row k is a permutation of the `stride` indices from k * stride. It applies to the `stride` frames from window + k *
    stride.

    Source: FreeNoise, arXiv:2310.15169, section 3.2 (local noise shuffling).
    """
    groups = _count_windows(num_frames, window, stride) - 1
    rows = [k * stride + torch.randperm(stride, generator=generator) for k in range(groups)]
    return torch.stack(rows) if rows else torch.empty(0, stride, dtype=torch.long)


def reschedule_noise(noise: Tensor, indices: Tensor, window: int) -> Tensor:
    """Return a copy of `noise` in which every frame after the first window repeats an earlier frame.

    Args:
        noise: Independent noise [B, C, N, h, w]. Only its first window is used.
        indices: Source frames [K, stride] from `shuffled_indices`. Later rows may refer to frames set by earlier rows.

    Source: FreeNoise scripts/evaluation/inference_freenoise.py lines 98-102.
    """
    rescheduled = noise.clone()
    stride = indices.shape[1]
    for k, sources in enumerate(indices):
        first = window + k * stride
        rescheduled[:, :, first : first + stride] = rescheduled[:, :, sources]
    return rescheduled


def extend_noise(first: Tensor, num_frames: int, stride: int, generator: torch.Generator) -> Tensor:
    """Extend the first window's noise [1, C, window, h, w] to [1, C, num_frames, h, w] by shuffled repetition."""
    window = first.shape[2]
    noise = torch.cat([first, first.new_zeros(*first.shape[:2], num_frames - window, *first.shape[3:])], dim=2)
    return reschedule_noise(noise, shuffled_indices(num_frames, window, stride, generator), window)


def encode_first_chunk(vae: Any, start: InitialChunk, window: int, height: int, width: int, device: str) -> Tensor:
    """Encode the first `window` frames of the first chunk to scaled latents [1, C, window, height / 8, width / 8]."""
    if len(start.frames) < window:
        raise ValueError(
            f'shared_start = "noised" needs {window} frames, but the first chunk has {len(start.frames)}: set '
            f"context_length = {len(start.frames)}"
        )
    pixels = to_tensor(letterbox(start.frames[:window], height, width))
    return LatentCodec(vae, 1, device).encode(pixels).transpose(0, 1)[None]


class WindowedAttention:
    """Attention processor that attends within windows of frames and blends the outputs of overlapping windows.

    The blending weights rise toward the middle of a window (1, 2, ..., 2, 1) and are normalized per frame. Queries,
    keys and values are computed once for all frames; the windows only limit which frames attend to each other.

    Source: FreeNoise lvdm/modules/attention_freenoise.py lines 21-29, 111-162.
    """

    def __init__(self, window: int = WINDOW, stride: int = STRIDE) -> None:
        self.window = window
        self.stride = stride

    def __call__(
        self,
        attn: Attention,
        hidden_states: Tensor,
        encoder_hidden_states: None = None,
        attention_mask: None = None,
    ) -> Tensor:
        """Apply windowed self-attention to `hidden_states` [N, F, C], which has one row per spatial position."""
        query, key, value = (
            project(hidden_states).unflatten(-1, (attn.heads, -1)).transpose(1, 2)  # [N, heads, F, C / heads]
            for project in (attn.to_q, attn.to_k, attn.to_v)
        )
        ramp = torch.arange(1, self.window + 1, device=query.device)
        weights = torch.minimum(ramp, ramp.flip(0)).to(query.dtype)[:, None]
        blended = torch.zeros_like(query)
        weight_sum = torch.zeros_like(query[0, 0, :, :1])
        for k in range(_count_windows(query.shape[2], self.window, self.stride)):
            window = slice(k * self.stride, k * self.stride + self.window)
            attended = nn.functional.scaled_dot_product_attention(
                query[:, :, window], key[:, :, window], value[:, :, window]
            )
            blended[:, :, window] += weights * attended
            weight_sum[window] += weights
        merged: Tensor = attn.to_out[0]((blended / weight_sum).transpose(1, 2).flatten(2))
        return merged


def enable_windowed_attention(network: nn.Module, window: int = WINDOW, stride: int = STRIDE) -> None:
    """Make all temporal attention layers windowed. The model must be built from diffusers' 3D blocks."""
    for module in network.modules():
        if isinstance(module, TransformerTemporalModel):
            for block in module.transformer_blocks:
                block.attn1.set_processor(WindowedAttention(window, stride))
                block.attn2.set_processor(WindowedAttention(window, stride))


def _count_windows(num_frames: int, window: int, stride: int) -> int:
    extra_frames = num_frames - window
    if extra_frames < 0 or extra_frames % stride:
        next_valid = window + max(0, -(-extra_frames // stride)) * stride
        raise ValueError(
            f"FreeNoise needs {window} frames plus a multiple of {stride}, got {num_frames}: use {next_valid}"
        )
    return extra_frames // stride + 1
